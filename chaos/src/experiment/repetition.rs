//! Repeats a run whose verdict is in doubt because the host stalled, chaos advanced the wall clock, or the boot failed.
//!
//! Such a run has no definite violation that a passing repetition could hide. The repetition's verdict replaces the run's, and the
//! first execution is kept as a trial.

use super::lab::{Lab, Purpose};
use super::vary::{self, labelled, on_behalf_of};
use crate::check::control::without_faults;
use crate::check::{Property, PropertyExt, Status, Trait, Verdict, Violation, check};
use crate::diagnostic::Diagnostic;
use crate::driver::DAY;
use crate::facts::Payload;
use crate::facts::notes::Note;
use crate::facts::probe::{Probe, Sample, Samples, Stage, lost};
use crate::faults::date_jump::DateJump;
use crate::finding::Case;
use crate::plan::{ClientPlan, Moment, Plan, PlannedFault};
use crate::world::WorldKind;
use chaos_checker::{Budget, Event, EventType};
use chaos_node::{Nanos, NodeId};
use std::collections::BTreeSet;

/// The number of further boots in which a node must also exit, before the exit is attributed to an error in the workload.
const BOOTS: usize = 8;

pub(super) async fn after_stall(lab: &Lab, run: Case) -> (Case, Option<Diagnostic>) {
    if is_only_stalled(&run, lab.context.world)
        && let Some(repetition) = lab.repeat(Purpose::AfterStall, &run, run.plan.clone()).await
    {
        return (repetition, Some(Diagnostic::RepeatedAfterStall { runs: 1 }));
    }
    (run, None)
}

/// Resolves failures that began after chaos advanced the wall clock. Such a failure counts if it also occurs in a control without
/// the jump, which equals the run up to that point. Data may expire during that control's wait too, so a violation about data needs
/// the opposite control: the jump without the faults.
pub(super) async fn after_date_jump(lab: &Lab, run: Case) -> Case {
    let (mut of_data, others): (Vec<_>, Vec<_>) =
        doubted_by_date(&run).into_iter().partition(|violation| !violation.events.is_empty());
    // Only the final reads look at old data again after the control's jump.
    of_data.retain(|violation| violation.property.has(Trait::ComparesData));
    if !of_data.is_empty() && keeps_data_for_a_day(lab, &run, &of_data).await {
        let plan = run.plan.edited(|plan| plan.schedule.wait.survives_date_jump = true);
        return Case::check(plan, run.execution, &lab.context.accepted, &Budget::default());
    }
    let doubted = Vec::from_iter(others.iter().map(Violation::kind));
    if doubted.is_empty() {
        return run;
    }
    let mut plan = on_behalf_of(&run.plan, "same date", run.plan.clone());
    plan.schedule.wait.keeps_date = true;
    let Some(control) = lab.execute(Purpose::SameDate, plan).await else { return run };
    lab.discard(Purpose::SameDate);
    let recurs = |property: Property| {
        control.violations().any(|own| own.property == property && doubted.contains(&own.kind()))
    };
    if !control.violations().any(|own| recurs(own.property)) {
        let mut unseen = Vec::from_iter(&control.failures);
        unseen.retain(|failure| run.find(&failure.signature()).is_none());
        lab.forget(&unseen);
        return run;
    }
    // The control may time out on a lease that only the jump let expire, so violations that only the control has become unknown.
    let mut waited = Vec::from_iter(control.violations().map(|own| own.property));
    waited.retain(|property| !recurs(*property) && !run.violates(*property));
    let reason =
        "it holds only if chaos advances the date, which the control of another failure did not";
    let control = control.doubting(&waited, reason, &lab.context.accepted);
    lab.supersede(&run, &control);
    control
}

/// Whether the run's load passes without faults, if chaos then waits as long as the run did, and advances the date.
async fn keeps_data_for_a_day(lab: &Lab, run: &Case, doubted: &[Violation]) -> bool {
    let phases = run.execution.phases;
    let mut plan = without_faults(&run.plan.as_executed(&run.execution));
    if run.plan.has_written_steps() {
        // The control has no steps, so a client sends their operations.
        let operations = run.plan.script().iter().flat_map(|step| step.act.operations());
        plan.load.clients.push(ClientPlan { operations: operations.cloned().collect() });
    }
    let at =
        plan.schedule.duration + phases.end.saturating_sub(phases.healed.unwrap_or(phases.end));
    let (fault, lasts) = (DateJump { by: DAY }.into(), Nanos::from_secs(60));
    plan.set_faults(vec![PlannedFault { at, when: Moment::Anytime, lasts, fault, draw: 0 }]);
    let checks = doubted.iter().map(|violation| violation.property).collect();
    // The minute after the jump lets a periodic cleanup run.
    let plan =
        on_behalf_of(&run.plan, "later date", plan.with_duration(at + lasts).with_checks(checks));
    let control = lab.execute(Purpose::SameDate, plan).await;
    lab.discard(Purpose::SameDate);
    if let Some(control) = &control {
        lab.forget(&Vec::from_iter(&control.failures));
    }
    control.is_some_and(|control| control.status() == Status::Valid)
}

/// The violations that were reported as unknown because they followed a jump of the wall clock.
fn doubted_by_date(run: &Case) -> Vec<Violation> {
    let is_jump = |payload: &Payload| {
        matches!(payload, Payload::Note(Note::Diagnostic(Diagnostic::DateAdvanced { .. })))
    };
    let checks = unknown_properties(run);
    if checks.is_empty() || !run.execution.facts.entries.iter().any(|(_, fact)| is_jump(fact)) {
        return Vec::new();
    }
    let mut execution = run.execution.clone();
    execution.facts.entries.retain(|(_, fact)| !is_jump(fact));
    let outcomes = check(&run.plan.clone().with_checks(checks), &execution, &Budget::default());
    outcomes.iter().filter_map(|outcome| outcome.violation()).cloned().collect()
}

fn unknown_properties(run: &Case) -> Vec<Property> {
    let unknown = run.outcomes.iter().filter(|own| matches!(own.verdict, Verdict::Unknown(_)));
    unknown.map(|outcome| outcome.property).collect()
}

/// Resolves a run in which a node exited during the first boot. If the node starts in a boot with another seed, its exit was a
/// crash. If it always exits, the workload describes it wrongly, and the verdict stays unknown.
pub(super) async fn after_boot(lab: &Lab, mut run: Case) -> Case {
    if run.status() != Status::Unknown || !run.plan.oracle.checks.contains(&Property::NO_CRASH) {
        return run;
    }
    let Some(exited) = boot_samples(&run, false).first().copied() else { return run };
    let plan = only_boot(&run.plan, Vec::new());
    let mut boots = lab.series(Purpose::AnotherBoot, BOOTS, move |number| {
        let seed = vary::seed(plan.id.seed, &format!("boot {number}"));
        on_behalf_of(&plan, "boot", plan.clone().with_boot(seed).with_seed(seed))
    });
    while let Some((_, boot)) = boots.next().await {
        if boot.execution.phases.ready.is_some() || boot_samples(&boot, true).contains(&exited) {
            run.plan.baseline.can_boot = true;
            return Case::check(run.plan, run.execution, &lab.context.accepted, &Budget::default());
        }
    }
    run
}

/// A fault during the boot precedes the check of what works before the faults, so a node that it broke for good would
/// go unnoticed. If more operations succeed after a fault-free boot, the run is repeated, and must pass those too.
pub(super) async fn after_startup_faults(lab: &Lab, run: Case) -> Case {
    let samples = |case: &Case| Some(Samples::of(&case.execution, Stage::Operations)?.1);
    let is_in_doubt = run.status() != Status::Invalid
        && run.plan.has_startup_faults()
        && run.plan.oracle.checks.contains(&Property::RECOVERY)
        && run.plan.baseline.required.is_empty();
    let own = is_in_doubt.then(|| samples(&run)).flatten();
    let Some(own) = own.filter(|own| !own.after.iter().all(Sample::works)) else { return run };
    let control =
        on_behalf_of(&run.plan, "control", only_boot(&run.plan, vec![Property::RECOVERY]));
    if let Some(clean) = lab.execute(Purpose::Control, control).await.as_ref().and_then(samples) {
        if lost(&clean.before, &own.after).is_empty() {
            return run;
        }
        let mut plan = run.plan.clone();
        plan.baseline.required = clean.before;
        if let Some(repetition) = lab.repeat(Purpose::CleanBaseline, &run, plan).await {
            return repetition;
        }
    }
    let reason = "a node fails after a fault in the first boot, and the control without that fault is inconclusive";
    run.doubting(&[Property::RECOVERY], reason, &lab.context.accepted)
}

/// A run with a fault before the first write has no baseline, so it cannot tell a broken store from a wrong description. If it is
/// unknown, it is repeated, and must pass the baseline of a boot without faults.
pub(super) async fn after_empty_start(lab: &Lab, run: Case) -> Case {
    let Plan { schedule, load, oracle, baseline, .. } = &run.plan;
    if run.status() != Status::Unknown
        || !schedule.start.is_empty
        || !oracle.checks.contains(&Property::RECOVERY)
        || !baseline.required.is_empty()
    {
        return run;
    }
    let mut plan = run.plan.clone();
    plan.baseline.operations = writes(&plan).into_iter().chain([load.read.clone()]).collect();
    plan.baseline.concurrency = None;
    let mut control =
        on_behalf_of(&run.plan, "control", only_boot(&plan, vec![Property::RECOVERY]));
    control.schedule.start.is_empty = false;
    let clean = lab.execute(Purpose::Control, control).await;
    let clean = clean.filter(|clean| clean.status() == Status::Valid);
    let Some((_, samples)) =
        clean.as_ref().and_then(|clean| Samples::of(&clean.execution, Stage::Operations))
    else {
        return run;
    };
    plan.baseline.required = samples.before;
    // The repetition has no baseline of its own from which to learn how many successes in a row it may demand.
    if clean.as_ref().is_some_and(fails_at_times) {
        plan.baseline.streak = 1;
    }
    lab.repeat(Purpose::CleanBaseline, &run, plan).await.unwrap_or(run)
}

/// Whether an operation both succeeded and failed at one node.
fn fails_at_times(Case { execution, .. }: &Case) -> bool {
    let ends = |kinds: &[EventType]| {
        let events = execution.history.iter().filter(|event| kinds.contains(&event.kind));
        BTreeSet::from_iter(events.map(|event| (&event.f, &event.node)))
    };
    !ends(&[EventType::Ok]).is_disjoint(&ends(&[EventType::Fail, EventType::Info]))
}

/// A baseline without writes does not make a run wait until writes succeed again. If such a run is unknown and has no
/// acknowledged write, it is repeated with writes in its baseline.
pub(super) async fn after_read_only_baseline(lab: &Lab, run: Case) -> Case {
    let (tried, writes) = (&run.plan.baseline.operations, writes(&run.plan));
    let is_acknowledged = |event: &Event| event.kind == EventType::Ok && writes.contains(&event.f);
    if run.status() != Status::Unknown
        || run.execution.phases.healed.is_none()
        || tried.is_empty()
        || writes.iter().all(|write| tried.contains(write))
        || run.execution.history.iter().any(is_acknowledged)
    {
        return run;
    }
    let mut plan = run.plan.clone();
    plan.baseline.operations.extend(writes.into_iter().filter(|write| !tried.contains(write)));
    lab.repeat(Purpose::CleanBaseline, &run, labelled(&run.plan, plan)).await.unwrap_or(run)
}

/// The names of the operations with which a baseline tests that the cluster accepts writes.
fn writes(plan: &Plan) -> BTreeSet<String> {
    if let Some(write) = &plan.load.write {
        return BTreeSet::from([write.clone()]);
    }
    let all = plan.operations().map(|planned| &planned.op.f);
    all.filter(|f| **f != plan.load.read).cloned().collect()
}

pub(super) fn only_boot(plan: &Plan, checks: Vec<Property>) -> Plan {
    without_faults(plan)
        .with_clients(Vec::new())
        .with_checks(checks)
        .with_duration(Nanos::from_millis(100))
}

/// The nodes that were listening when a boot failed, or, if `listens` is false, the nodes that had exited.
fn boot_samples(case: &Case, listens: bool) -> Vec<NodeId> {
    let samples =
        Samples::of(&case.execution, Stage::Boot).into_iter().flat_map(|(_, boot)| boot.after);
    samples
        .filter(|sample| (sample.probe == Probe::Listens) == listens)
        .map(|sample| sample.node)
        .collect()
}

/// Whether a run is unknown only because of the host: without scheduling lag and dropped network frames, each property has a verdict.
pub fn is_only_stalled(run: &Case, world: WorldKind) -> bool {
    // A run that was cut short may have another cause beside the stall, such as a crash during the boot.
    if world.is_deterministic()
        || run.status() != Status::Unknown
        || run.execution.trouble.is_some()
    {
        return false;
    }
    let is_unknown = |verdict: &Verdict| matches!(verdict, Verdict::Unknown(_));
    let checks = unknown_properties(run);
    // A stall never makes these two properties unknown, and checking them again may be slow or run a user's program.
    if checks.contains(&Property::INVARIANTS) || checks.contains(&Property::LINEARIZABLE) {
        return false;
    }
    let mut punctual = run.execution.clone();
    (punctual.lag, punctual.lost) = (Nanos::ZERO, 0);
    let no_search = Budget { expired: &|| true, ..Budget::default() };
    let outcomes = check(&run.plan.clone().with_checks(checks), &punctual, &no_search);
    !outcomes.iter().any(|outcome| is_unknown(&outcome.verdict))
}
