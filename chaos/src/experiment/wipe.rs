//! The positive control, which erases the files of all nodes. If the checks still pass, the workload cannot detect a loss of data.
//!
//! The violation that this control causes is expected, and is not reported as a finding.

use super::lab::{Lab, Purpose};
use crate::check::control::without_faults;
use crate::check::{Property, PropertyExt, Trait, Verdict, foremost};
use crate::diagnostic::Diagnostic;
use crate::faults::NodeSpec;
use crate::faults::wipe::Wipe;
use crate::finding::Case;
use crate::plan::script::{Act, Condition, ScriptStep, Selection};
use crate::plan::{AllowedLoss, ClientPlan, Plan, PlannedOperation};
use chaos_checker::EventType;
use chaos_node::{APIS, LOCK, Nanos, Op, Profile, Rng, Value, Values};
use chaos_property::Phases;

const WRITES: usize = 8;
const TIME_TO_WRITE: Nanos = Nanos::from_secs(30);

/// The plan of the positive control, derived from an ordinary plan. `None` unless clients store data in a user's server.
pub fn plan(ordinary: &Plan) -> Option<Plan> {
    let server = ordinary.target.server().filter(|server| !server.client.is_none())?;
    if ordinary.oracle.allowed_loss == Some(AllowedLoss::Messages) {
        return None;
    }
    // A lock API has no data to lose, because clients release their locks.
    let api = APIS.iter().find(|api| api.name == server.api && api.name != LOCK.name)?;
    let mut operations: Vec<_> = ordinary.operations().cloned().collect();
    if operations.is_empty() {
        operations = without_clients(ordinary, api);
    }
    let is_planned = |f| operations.iter().any(|planned| planned.op.f == f);
    let write = api.operations.iter().find(|known| !known.reads && is_planned(known.f))?;
    // Keep only positive increments of a counter, so that they cannot sum to zero.
    operations
        .retain(|planned| planned.op.f == write.f && !matches!(planned.op.value, Value::Int(..=0)));
    operations.sort_by_key(|operation| operation.at);
    operations.truncate(WRITES);
    for operation in &mut operations {
        (operation.at, operation.stays) = (Nanos::ZERO, false);
    }
    let mut plan = without_faults(ordinary).edited(|new| new.oracle.allowed_loss = None);
    if !chaos_node::is_transaction(write.f) {
        plan.load.final_reads.retain(|key| operations.iter().any(|planned| planned.op.key == *key));
        plan.baseline.keys.retain(|key| plan.load.final_reads.contains(key));
    }
    let acts = [
        Act::Load { operations, to: Selection::default(), retry: false },
        Act::Await {
            condition: Condition::Idle,
            of: Selection::default(),
            within: TIME_TO_WRITE,
            optional: true,
        },
        Act::Inject {
            fault: Wipe { victims: NodeSpec::All }.into(),
            draw: 0,
            on: None,
            lasts: None,
            name: None,
        },
        Act::Wait { time: Nanos::from_millis(10) },
    ];
    plan.set_script(acts.map(|act| ScriptStep::new(0, act)).into());
    (plan.load.clients, plan.schedule.duration) =
        (vec![ClientPlan { operations: Vec::new() }], TIME_TO_WRITE * 2);
    plan.oracle.recovery = plan.oracle.recovery.min(server.patience);
    plan.baseline.operations.clear();
    (plan.schedule.ignores_roles, plan.schedule.wait.awaits_convergence) = (true, false);
    plan.oracle.checks.retain(|check| !is_about_nodes(*check));
    plan.oracle.invariants.retain(|invariant| invariant.never_logged.is_none());
    if plan.oracle.invariants.is_empty() {
        plan.oracle.checks.retain(|check| *check != Property::INVARIANTS);
    }
    Some(plan)
}

/// Operations for a plan without planned clients: those that its script submits, or else samples of its health checks.
fn without_clients(plan: &Plan, api: &Profile) -> Vec<PlannedOperation> {
    let mut all = Vec::new();
    for step in plan.script() {
        if let Act::Submit { operations, .. } = &step.act {
            all.extend_from_slice(operations);
        }
    }
    if all.is_empty()
        && let Some(key) = plan.load.final_reads.first()
    {
        let (values, rng) =
            (&mut Values::new(plan.nodes, 1), &mut Rng::stream(plan.id.seed, "wipe"));
        for known in plan.baseline.operations.iter().filter_map(|f| api.operation(f)) {
            let sample = |_| Op {
                f: known.f.to_owned(),
                key: key.clone(),
                value: (known.argument)(values, rng),
            };
            all.extend((0..WRITES).map(sample));
        }
    }
    all.into_iter().map(|op| PlannedOperation { op, ..plan.read_of(&Value::Nil) }).collect()
}

/// Whether a property checks the nodes rather than clients' data. A wipe may violate it, for example by resetting terms, without
/// showing that a loss of data is detected.
fn is_about_nodes(property: Property) -> bool {
    let others = [
        Property::ELECTION_SAFETY,
        Property::ONE_LEADER,
        Property::LEADERSHIP,
        Property::AVAILABILITY,
        Property::NO_CRASH,
        Property::HEALTH,
        Property::RECOVERY,
        Property::SCRIPT,
        Property::ASSERTIONS,
    ];
    let groups = [&others[..], &Property::OF_OUTCOME, &Property::OF_PROMISES];
    property.has(Trait::LimitsRate) || groups.iter().any(|group| group.contains(&property))
}

/// Executes the positive control. Returns a warning if no check noticed the loss, or if the control was inconclusive.
pub async fn control(lab: Lab, plan: Plan) -> Option<Diagnostic> {
    let mut trial = lab.execute(Purpose::Control, plan.clone()).await?;
    // A restart with an empty directory may take as long as the first boot, so retry with a longer timeout if needed.
    let Phases { ready, recovered, .. } = trial.execution.phases;
    if let (Some(boot), None) = (ready.filter(|boot| *boot > plan.oracle.recovery), recovered) {
        trial = lab
            .execute(Purpose::Control, plan.edited(|new| new.oracle.recovery = boot * 2))
            .await?;
    }
    conclusion(&trial)
}

pub fn conclusion(trial: &Case) -> Option<Diagnostic> {
    let Case { execution, outcomes, .. } = trial;
    let mut doubts = outcomes.iter().filter_map(|outcome| match &outcome.verdict {
        Verdict::Unknown(reason) => Some(reason.as_str()),
        Verdict::Valid | Verdict::Invalid(_) => None,
    });
    let wiped = execution.faults.iter().find_map(|fault| fault.applied);
    let reason = if let Some(violation) = foremost(outcomes) {
        if wiped.is_some_and(|wiped| violation.time.is_none_or(|time| time >= wiped)) {
            return None;
        }
        "a check failed before any node was wiped"
    } else if !execution
        .history
        .iter()
        .any(|event| event.process == 0 && event.kind == EventType::Ok)
    {
        "none of its writes was acknowledged"
    } else if execution.phases.recovered.is_none() {
        "the cluster did not serve soon after all nodes were wiped"
    } else if let Some(reason) = doubts.next() {
        reason
    } else {
        return Some(Diagnostic::LossUnnoticed);
    };
    Some(Diagnostic::LossUntested { reason: reason.to_owned() })
}
