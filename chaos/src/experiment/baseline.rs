//! Repeats a run whose baseline could not show what must work again after the faults.
//!
//! The baseline is missing or incomplete if a fault preceded it, or if it has no writes. The repetition's verdict replaces the run's.

use super::lab::{Lab, Purpose};
use super::repetition::only_boot;
use super::vary::{labelled, on_behalf_of};
use crate::check::{Property, Status};
use crate::facts::probe::{Sample, Samples, Stage, lost};
use crate::finding::Case;
use crate::plan::Plan;
use chaos_checker::{Event, EventType};
use std::collections::BTreeSet;

pub(super) async fn complete(lab: &Lab, mut run: Case) -> Case {
    if let Some(plan) = with_writes(&run) {
        run = repeat(lab, run, plan).await;
    }
    if lacks_baseline(&run) && run.plan.has_startup_faults() {
        run = after_startup_faults(lab, run).await;
    }
    if lacks_baseline(&run)
        && run.plan.schedule.start.is_empty
        && run.status() == Status::Unknown
        && let Some(plan) = with_clean_baseline(lab, &run.plan).await
    {
        run = repeat(lab, run, plan).await;
    }
    run
}

fn lacks_baseline(run @ Case { plan, .. }: &Case) -> bool {
    run.status() != Status::Invalid
        && plan.oracle.checks.contains(&Property::RECOVERY)
        && plan.baseline.required.is_empty()
}

async fn repeat(lab: &Lab, run: Case, plan: Plan) -> Case {
    lab.repeat(Purpose::CleanBaseline, &run, plan).await.unwrap_or(run)
}

fn samples(case: &Case) -> Option<Samples> {
    Some(Samples::of(&case.execution, Stage::Operations)?.1)
}

/// A control that only boots the cluster and takes the baseline of `plan`.
fn clean_boot(run: &Plan, plan: &Plan) -> Plan {
    on_behalf_of(run, "control", only_boot(plan, vec![Property::RECOVERY]))
}

/// A baseline without writes does not make a run wait until writes succeed again. This adds them, if the run is unknown and has no
/// acknowledged write.
fn with_writes(run: &Case) -> Option<Plan> {
    let (tried, writes) = (&run.plan.baseline.operations, writes(&run.plan));
    let is_acknowledged = |event: &Event| event.kind == EventType::Ok && writes.contains(&event.f);
    if run.status() != Status::Unknown
        || run.execution.phases.healed.is_none()
        || tried.is_empty()
        || writes.iter().all(|write| tried.contains(write))
        || run.execution.history.iter().any(is_acknowledged)
    {
        return None;
    }
    let mut plan = run.plan.clone();
    plan.baseline.operations.extend(writes.into_iter().filter(|write| !tried.contains(write)));
    Some(labelled(&run.plan, plan))
}

/// A fault during the boot precedes the baseline, so a node that it broke for good would go unnoticed. If more operations succeed
/// after a clean boot, the run is repeated, and must pass those too.
async fn after_startup_faults(lab: &Lab, run: Case) -> Case {
    let Some(own) = samples(&run).filter(|own| !own.after.iter().all(Sample::works)) else {
        return run;
    };
    let control = lab.execute(Purpose::Control, clean_boot(&run.plan, &run.plan)).await;
    if let Some(clean) = control.as_ref().and_then(samples) {
        if lost(&clean.before, &own.after).is_empty() {
            return run;
        }
        let plan = run.plan.clone().edited(|plan| plan.baseline.required = clean.before);
        if let Some(repetition) = lab.repeat(Purpose::CleanBaseline, &run, plan).await {
            return repetition;
        }
    }
    let reason = "a node fails after a fault in the first boot, and the control without that fault is inconclusive";
    run.doubting(&[Property::RECOVERY], reason, &lab.context.accepted)
}

/// A run with a fault before the first write has no baseline, so it cannot tell a broken store from a wrong description. This gives
/// it the baseline of a clean boot.
async fn with_clean_baseline(lab: &Lab, run: &Plan) -> Option<Plan> {
    let mut plan = run.clone();
    plan.baseline.operations = writes(run).into_iter().chain([run.load.read.clone()]).collect();
    plan.baseline.concurrency = None;
    let mut control = clean_boot(run, &plan);
    control.schedule.start.is_empty = false;
    let clean = lab.execute(Purpose::Control, control).await;
    let clean = clean.filter(|clean| clean.status() == Status::Valid)?;
    plan.baseline.required = samples(&clean)?.before;
    // The repetition has no baseline of its own from which to learn how many successes in a row it may demand.
    if fails_at_times(&clean) {
        plan.baseline.streak = 1;
    }
    Some(plan)
}

/// Whether an operation both succeeded and failed at one node.
fn fails_at_times(Case { execution, .. }: &Case) -> bool {
    let ends = |kinds: &[EventType]| {
        let events = execution.history.iter().filter(|event| kinds.contains(&event.kind));
        BTreeSet::from_iter(events.map(|event| (&event.f, &event.node)))
    };
    !ends(&[EventType::Ok]).is_disjoint(&ends(&[EventType::Fail, EventType::Info]))
}

/// The names of the operations with which a baseline tests that the cluster accepts writes.
fn writes(plan: &Plan) -> BTreeSet<String> {
    if let Some(write) = &plan.load.write {
        return BTreeSet::from([write.clone()]);
    }
    let all = plan.operations().map(|planned| &planned.op.f);
    all.filter(|f| **f != plan.load.read).cloned().collect()
}
