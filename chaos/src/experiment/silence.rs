//! What survives a dead peer must survive a silent one.
//!
//! A fault ends before anybody knows whether a cluster that has stopped serving is late or stuck. So its victims get
//! a drill of their own, which waits for the whole overtime. First a control kills them, because a system need not serve
//! without them at all, unless its workload checks `availability`.

use super::lab::{Lab, Purpose};
use super::vary::on_behalf_of;
use crate::check::control::without_faults;
use crate::check::{self, Property, Status, absent, with_run};
use crate::faults::NodeSpec;
use crate::finding::Case;
use crate::plan::{Baseline, Plan, Silence};
use crate::properties::availability;
use chaos_node::{Nanos, NodeId};
use chaos_property::{FaultRecord, ScriptEnd, Timeline, Verdict};

/// The drill is [kept](Lab::kept) if it fails. Returns the reason if it was inconclusive.
pub(super) async fn probe(lab: &Lab, run: &Case) -> Option<String> {
    let (mut drill, waited) = drill(lab, run)?;
    let is_promised = run.plan.checks.contains(&Property::AVAILABILITY)
        && drill.drill.len() <= NodeSpec::Minority.count(drill.serving()).into();
    if !is_promised {
        drill.baseline.silence?;
        let mut control = Plan { recovery: waited, checks: Vec::new(), ..drill.clone() };
        (control.baseline.silence, control.baseline.overtime) = (None, None);
        let control = lab.execute(Purpose::Control, control).await?;
        if control.execution.phases.drilled.is_none() {
            return control.execution.trouble.clone();
        }
    }
    let mut trial = lab.execute(Purpose::Drill, drill.clone()).await?;
    // The kernel gives up on an isolated peer in the end, but never on a paused one.
    if trial.status() == Status::Valid
        && lab.context.may_pause
        && drill.baseline.silence.replace(Silence::Pause) == Some(Silence::Partition)
    {
        trial = lab.execute(Purpose::Drill, drill).await?;
    }
    trial.outcomes.into_iter().find_map(|outcome| match outcome.verdict {
        check::Verdict::Unknown(reason) => Some(reason),
        check::Verdict::Valid | check::Verdict::Invalid(_) => None,
    })
}

/// When the cluster had stopped serving, and for how long the run has waited.
fn outage(Case { plan, execution, .. }: &Case) -> Option<(Nanos, Nanos)> {
    if let Some(ScriptEnd::Failed(step)) = &execution.script
        && plan.has_patterns()
    {
        return Some((step.time, step.time - step.entered));
    }
    if plan.checks.contains(&Property::AVAILABILITY)
        && let Verdict::Invalid(late) =
            with_run(plan, execution, |run| availability::with_writes(run))
    {
        return Some((late.time?, plan.recovery));
    }
    None
}

fn drill(lab: &Lab, run: &Case) -> Option<(Plan, Nanos)> {
    let Case { plan, execution, .. } = run;
    let must_serve = [Property::RECOVERY, Property::AVAILABILITY]
        .iter()
        .any(|check| plan.checks.contains(check));
    if !lab.context.may_drill || !must_serve || plan.read_each_node || run.status() != Status::Valid
    {
        return None;
    }
    let (mut overtime, (time, waited)) = (plan.baseline.overtime?, outage(run)?);
    // A deadline for the recovery says nothing about the time of a failover.
    overtime.has_deadline = false;
    let mut drill = Plan {
        clients: Vec::new(),
        duration: Nanos::from_millis(100),
        checks: vec![Property::RECOVERY],
        write: plan.write.clone().filter(|f| plan.operations().any(|planned| planned.op.f == *f)),
        ..without_faults(plan)
    };
    drill.final_reads.truncate(1);
    drill.baseline = Baseline {
        keys: plan.baseline.keys.iter().take(1).cloned().collect(),
        // The nodes must have connections to each other, and a write must have worked before.
        operations: drill.write.iter().chain([&plan.read]).cloned().collect(),
        values_above: plan.baseline.values_above,
        startup: plan.baseline.startup,
        overtime: Some(overtime),
        ..Baseline::default()
    };
    let is_open = |fault: &&FaultRecord| fault.attempted < time && fault.ended >= Some(time);
    let (timeline, mut victims) = (Timeline::of(execution), Vec::<NodeId>::new());
    for fault in execution.faults.iter().filter(is_open) {
        for node in absent(fault, plan.nodes) {
            let has_led = timeline.leaders_before(fault.attempted).any(|leader| leader == node);
            if !victims.contains(&node) {
                victims.push(node);
                drill.drill.push(if has_led { NodeSpec::Leader } else { NodeSpec::Node(node) });
                drill.baseline.silence = drill.baseline.silence.or(Silence::of(&fault.kind));
            }
        }
    }
    let leaves_replica = (1..plan.serving().into()).contains(&victims.len())
        && victims.iter().all(|node| node.0 <= plan.serving());
    leaves_replica.then(|| (on_behalf_of(plan, "drill", drill), waited))
}
