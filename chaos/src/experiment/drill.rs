//! Drills are re-executions that keep some replicas down. They check that a cluster which survives a dead peer also
//! survives a silent (paused or partitioned) peer, and that it replaces a dead leader.
//!
//! If a cluster stops serving during a fault, the fault ends too soon to show whether its failover was slow or stuck. So a drill
//! takes the same nodes away from a fresh cluster, and waits for the maximum time. First a control kills those nodes, because a
//! system need not serve without them at all, unless its workload checks `availability`.
//!
//! If a fresh cluster survives both, earlier faults may have left another replica stuck. So the run is repeated, and ends
//! with a drill that kills those victims.

use super::lab::{Lab, Purpose};
use super::spent::Probe;
use super::vary::on_behalf_of;
use crate::check::control::without_faults;
use crate::check::{self, Property, Status, absent, with_run};
use crate::faults::NodeSpec;
use crate::faults::kill::Kill;
use crate::faults::{before_drill, pause};
use crate::finding::Case;
use crate::plan::script::{
    Act, Condition, ELECTION_LIMIT, NodeRef, ScriptStep, Selection, except, measured_failover,
};
use crate::plan::{Baseline, Plan, ReadNodes, Schedule, Silence, Wait};
use crate::properties::availability;
use chaos_node::{Nanos, NodeId};
use chaos_property::{Execution, FaultRecord, ScriptEnd, Timeline, Verdict};
use std::collections::BTreeSet;
use std::ops::ControlFlow::{self, Break, Continue};
use std::ops::Range;

/// The number of controls per replica in real time, where each boot may choose a different indispensable node, such as a permanent
/// primary. The probability that no control kills that node is below e^-6.
const CONTROLS_PER_NODE: usize = 6;

/// A drill on a fresh cluster, which takes away the nodes that were unreachable when a run stopped serving.
struct Drill {
    plan: Plan,
    victims: Vec<NodeId>,
    /// The number of nodes that have the same role as the victims.
    replicas: u16,
    /// How long the original run waited for the cluster to serve.
    waited: Nanos,
}

/// If the cluster stopped serving during a fault, tests a fresh cluster with the same nodes down (a drill). A failed
/// drill is [kept](Lab::kept) as a failure of the run. Returns the reason if a drill was inconclusive.
pub(super) async fn probe(lab: &Lab, run: &Case) -> Option<String> {
    let drill = drill(lab, run)?;
    let is_minority = drill.victims.len() <= NodeSpec::Minority.count(drill.replicas).into();
    let repetition = if is_minority { ending_with(run, &drill) } else { None };
    let probe = Probe::Drill {
        victims: drill.plan.drill().to_vec(),
        silence: drill.plan.schedule.silence,
        repetition: repetition.as_ref().map(|plan| plan.drill().to_vec()),
    };
    let (began, mut is_repeated) = (lab.begin_probe(&probe)?, false);
    let is_promised = is_minority
        && drill.victims[0].0 <= run.plan.serving()
        && run.plan.oracle.checks.contains(&Property::AVAILABILITY);
    let has_control = !is_promised && drill.plan.schedule.silence.is_some();
    let trials = async {
        if run.plan.target.is_election() {
            return replace_leader(lab, drill, is_minority).await;
        } else if is_promised {
            silence(lab, drill.plan.clone()).await?;
        } else if has_control {
            control(lab, &drill, drill.plan.drill()).await?;
            let mut plan = drill.plan.clone();
            plan.baseline.survives_death = true;
            silence(lab, plan).await?;
        }
        if let Some(repetition) = repetition {
            if !has_control || repetition.drill() != drill.plan.drill() {
                control(lab, &drill, repetition.drill()).await?;
            }
            is_repeated = true;
            execute(lab, repetition).await?;
        }
        Continue(())
    };
    let doubt = trials.await.break_value().flatten();
    // Let later runs skip this test only if it did not involve repeating this run, which says nothing about them.
    if doubt.is_none() && !is_repeated {
        lab.end_probe(probe, began);
    }
    doubt
}

/// Whether the next trial of a drill runs: `Continue` after a pass, or else `Break`, with a reason if the trial was inconclusive.
type Next = ControlFlow<Option<String>>;

impl Drill {
    /// The plan of the drill's control. It omits checks and most run-specific settings, so that runs can share its result.
    fn control(&self) -> Plan {
        let mut plan = self.plan.clone().with_checks(Vec::new()).edited(|new| {
            new.oracle.recovery = Nanos::from_secs(self.waited.as_millis().div_ceil(1000));
            new.load.max_value_size = 0;
            new.exact.noise = Vec::new();
        });
        plan.id.seed = plan.exact.boot.as_ref().map_or(0, |boot| boot.seed);
        (plan.schedule.silence, plan.schedule.wait.overtime, plan.baseline.values_above) =
            (None, None, 0);
        plan
    }
}

/// Kills `victims` in a fresh cluster, as a control, and continues only if the cluster serves without them.
async fn control(lab: &Lab, drill: &Drill, victims: &[NodeSpec]) -> Next {
    let names_nodes = victims.iter().any(|victim| matches!(victim, NodeSpec::Node(_)));
    let is_random = names_nodes && !lab.context.world.is_deterministic();
    let count = if is_random { CONTROLS_PER_NODE * usize::from(drill.replicas) } else { 1 };
    let plan = drill.control().with_drill(victims.to_vec());
    require(lab, plan, count, |control| control.execution.phases.drilled.is_some()).await
}

async fn require(lab: &Lab, plan: Plan, count: usize, passes: fn(&Case) -> bool) -> Next {
    match lab.shared_control(Purpose::Control, plan, count, passes).await {
        Some(control) if passes(&control) => Continue(()),
        control => Break(control.and_then(|control| control.execution.trouble.clone())),
    }
}

/// The drill for a system that only elects a leader. It kills the leader, because a silent one may rightly keep a lock that is tied
/// to its connection. If the survivors are no majority, a control first checks that they can elect a leader when they start alone.
async fn replace_leader(lab: &Lab, drill: Drill, is_minority: bool) -> Next {
    if !is_minority {
        let kill = |victims: NodeSpec, among: Selection, name: &str| Act::Inject {
            fault: Kill { victims }.into(),
            draw: 0,
            on: Some(Selection { nodes: vec![NodeRef::Spec(victims)], ..among }),
            lasts: None,
            name: Some(name.to_owned()),
        };
        let mut plan = drill.control().with_drill(Vec::new());
        let others = (plan.serving() + 1..=plan.nodes)
            .map(|node| NodeRef::Spec(NodeSpec::Node(NodeId(node))));
        let mut survivors = except(&["old"]);
        survivors.not.extend(others);
        let acts = [
            kill(NodeSpec::Leader, Selection::default(), "old"),
            kill(NodeSpec::All, survivors.clone(), "rest"),
            Act::Wait { time: plan.schedule.duration },
            Act::End { name: "rest".to_owned() },
            Act::Await {
                condition: Condition::Leader,
                of: survivors,
                within: plan.oracle.recovery,
                optional: false,
            },
        ];
        plan.set_script(acts.map(|act| ScriptStep::new(0, act)).into());
        plan.schedule.duration = plan.oracle.recovery * 2;
        require(lab, plan, 1, |control| {
            control
                .execution
                .script
                .as_ref()
                .is_some_and(|end| !matches!(end, ScriptEnd::Failed(_)))
        })
        .await?;
    }
    let mut plan = drill
        .plan
        .with_drill(vec![NodeSpec::Leader])
        .with_checks(vec![Property::TERMINATION])
        .edited(|new| new.oracle.settle = Nanos::ZERO);
    plan.schedule.silence.take_if(|silence| *silence != Silence::Vanish);
    execute(lab, plan).await
}

async fn silence(lab: &Lab, mut plan: Plan) -> Next {
    execute(lab, plan.clone()).await?;
    // Repeat the drill with a pause: TCP eventually times out on a partitioned peer, but never on a paused one, whose kernel still acks.
    let spares = |victim: &NodeSpec| matches!((victim, plan.target.server()), (NodeSpec::Node(node), Some(server)) if !server.exposes(*node, pause::KIND.name));
    if lab.context.may_pause
        && !plan.drill().iter().any(spares)
        && plan.schedule.silence.replace(Silence::Pause) == Some(Silence::Partition)
    {
        execute(lab, plan).await?;
    }
    Continue(())
}

async fn execute(lab: &Lab, drill: Plan) -> Next {
    let Some(trial) = lab.execute(Purpose::Drill, drill).await else { return Break(None) };
    if trial.status() == Status::Valid {
        return Continue(());
    }
    Break(trial.outcomes.into_iter().find_map(|outcome| match outcome.verdict {
        check::Verdict::Unknown(reason) => Some(reason),
        check::Verdict::Valid | check::Verdict::Invalid(_) => None,
    }))
}

/// The run's plan, ending with a test that the cluster serves while the same victims stay dead. `None` unless a step of
/// a generated script timed out, and all nodes have the same role.
fn ending_with(Case { plan, execution, .. }: &Case, drill: &Drill) -> Option<Plan> {
    let has_waited =
        plan.has_generated_steps() && matches!(execution.script, Some(ScriptEnd::Failed(_)));
    if plan.target.has_roles() || !has_waited || !plan.tour().is_empty() {
        return None;
    }
    let victims = drill.victims.iter().copied().map(NodeSpec::Node).collect();
    let steps = plan.script().iter().filter(|step| !matches!(step.act, Act::Drill { .. }));
    let Plan { load, schedule, oracle, .. } = drill.plan.clone();
    let mut repetition = plan
        .clone()
        .with_script(steps.cloned().collect())
        .with_drill(victims)
        .with_checks(oracle.checks);
    (repetition.load.write, repetition.load.final_reads) = (load.write, load.final_reads);
    if repetition.reads_each_node() {
        repetition.load.read_nodes = ReadNodes::Any;
    }
    (repetition.schedule.silence, repetition.schedule.wait.overtime) =
        (None, schedule.wait.overtime);
    Some(on_behalf_of(plan, "drill", repetition))
}

/// A time at which the cluster was not serving during a fault, and how long the run waited for it to serve.
fn outage(Case { plan, execution, .. }: &Case) -> Option<(Nanos, Nanos)> {
    if let Some(ScriptEnd::Failed(step)) = &execution.script
        && plan.has_generated_steps()
    {
        return Some((step.time, step.time - step.entered));
    }
    if plan.oracle.checks.contains(&Property::AVAILABILITY)
        && let Verdict::Invalid(late) =
            with_run(plan, execution, |run| availability::with_writes(plan, run))
    {
        return Some((late.time?, plan.oracle.recovery));
    }
    let span = unserved(plan, execution)?;
    Some((span.end, plan.oracle.recovery.max(span.end - span.start)))
}

/// The time span of the longest fault during which no operation succeeded, although enough replicas were left. In a churn run it
/// must have lasted longer than the wait for an election. For backend replicas, which clients do not talk to, it must have lasted
/// longer than the timeout of a request.
fn unserved(plan: &Plan, execution: &Execution) -> Option<Range<Nanos>> {
    let is_churn = plan.script().iter().any(|step| step.scaled);
    if plan.target.is_clientless()
        || !(is_churn || (plan.serving() < plan.nodes && !plan.has_written_steps()))
    {
        return None;
    }
    let (faults, operations) = (before_drill(execution), Timeline::of(execution).operations);
    let limit = if is_churn {
        measured_failover(faults.first()?)? * ELECTION_LIMIT
    } else {
        plan.load.policy.timeouts.operation
    };
    let has_served = |span: &Range<Nanos>| {
        let mut begun =
            operations.iter().filter(|operation| span.contains(&Nanos(operation.call.time.0)));
        begun.any(|operation| operation.ok().is_some_and(|end| span.contains(&Nanos(end.time.0))))
    };
    let leaves_enough = |time: Nanos| {
        let away: BTreeSet<_> =
            open_at(faults, time).flat_map(|fault| absent(fault, plan.nodes)).collect();
        let away = Vec::from_iter(away);
        replicas(plan, &away).is_some_and(|all| {
            away[0].0 > plan.serving()
                || (is_churn && away.len() <= NodeSpec::Minority.count(all).into())
        })
    };
    let silences = faults.iter().filter(|fault| Silence::of(&fault.kind).is_some());
    let spans = silences.filter_map(|fault| Some(fault.attempted..fault.ended?));
    spans
        .filter(|span| {
            span.start + limit <= span.end && leaves_enough(span.end) && !has_served(span)
        })
        .max_by_key(|span| span.end - span.start)
}

/// The number of nodes in the victims' role. `None` unless all victims have the same role, and at least one node of it survives.
fn replicas(plan: &Plan, victims: &[NodeId]) -> Option<u16> {
    let job = |node: NodeId| {
        if node.0 <= plan.serving() { None } else { plan.target.server()?.role_of(node) }
    };
    let first = job(*victims.first()?);
    let count = (1..=plan.nodes).filter(|node| job(NodeId(*node)) == first).count();
    (victims.len() < count && victims.iter().all(|node| job(*node) == first))
        .then_some(count as u16)
}

fn open_at(faults: &[FaultRecord], time: Nanos) -> impl Iterator<Item = &FaultRecord> {
    faults.iter().filter(move |fault| fault.attempted < time && fault.ended >= Some(time))
}

fn drill(lab: &Lab, run: &Case) -> Option<Drill> {
    let Case { plan, execution, .. } = run;
    let demands: &[Property] = if plan.target.is_election() {
        &[Property::TERMINATION]
    } else {
        &[Property::RECOVERY, Property::AVAILABILITY]
    };
    let must_serve = demands.iter().any(|check| plan.oracle.checks.contains(check));
    if !lab.context.may_drill || !must_serve || run.status() != Status::Valid {
        return None;
    }
    let (mut overtime, (time, waited)) = (plan.schedule.wait.whole_overtime()?, outage(run)?);
    // The workload's `recovery` deadline does not apply to a failover, so the drill waits for the maximum time.
    overtime.has_deadline = false;
    let mut drill = without_faults(plan)
        .with_clients(Vec::new())
        .with_checks(vec![Property::RECOVERY])
        .edited(|new| {
            new.load.write = plan
                .load
                .write
                .clone()
                .filter(|f| plan.operations().any(|planned| planned.op.f == *f));
        });
    drill.load.final_reads.truncate(1);
    (drill.load.read_nodes, drill.load.timed_keys) = (ReadNodes::Any, None);
    let wait =
        Wait { startup: plan.schedule.wait.startup, overtime: Some(overtime), ..Wait::default() };
    drill.schedule = Schedule { duration: Nanos::from_millis(100), wait, ..Schedule::default() };
    drill.baseline = Baseline {
        keys: plan.baseline.keys.iter().take(1).cloned().collect(),
        // Write and read before the drill, so that nodes are connected to each other, and a write is known to have worked.
        operations: drill.load.write.iter().chain([&plan.load.read]).cloned().collect(),
        values_above: plan.baseline.values_above,
        ..Baseline::default()
    };
    let (timeline, mut victims) = (Timeline::of(execution), Vec::<NodeId>::new());
    let mut deaths = Vec::new();
    for fault in open_at(&execution.faults, time) {
        for node in absent(fault, plan.nodes) {
            let has_led = node.0 <= plan.serving()
                && timeline.leaders_before(fault.attempted).any(|leader| leader == node);
            if !victims.contains(&node) {
                victims.push(node);
                deaths.push(if has_led { NodeSpec::Leader } else { NodeSpec::Node(node) });
                drill.schedule.silence = drill.schedule.silence.or(Silence::of(&fault.kind));
            }
        }
    }
    let replicas = replicas(plan, &victims)?;
    let suits = !plan.target.is_election() || deaths == [NodeSpec::Leader];
    drill.set_drill(deaths);
    suits.then(|| Drill { plan: on_behalf_of(plan, "drill", drill), victims, replicas, waited })
}
