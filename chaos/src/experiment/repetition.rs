//! Repeats a run whose verdict is in doubt because the host stalled, chaos advanced the wall clock, or the boot failed.
//!
//! Such a run has no definite violation that a passing repetition could hide. The repetition's verdict replaces the run's, and the
//! first execution is kept as a trial.

use super::lab::{Lab, Purpose};
use super::vary::{self, on_behalf_of};
use crate::check::control::without_faults;
use crate::check::{Property, PropertyExt, Status, Trait, Verdict, Violation, check};
use crate::diagnostic::Diagnostic;
use crate::driver::DAY;
use crate::facts::Payload;
use crate::facts::notes::Note;
use crate::facts::probe::{Probe, Samples, Stage};
use crate::faults::date_jump::DateJump;
use crate::finding::Case;
use crate::plan::{ClientPlan, Moment, Plan, PlannedFault};
use crate::world::WorldKind;
use chaos_checker::Budget;
use chaos_node::{Nanos, NodeId};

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
