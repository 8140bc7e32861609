//! Repeats a run whose verdict is in doubt because of the machine, of chaos's own requests, or of its boot.
//!
//! Such a run has no violation, so its repetition cannot hide one. The repetition has the verdict, even if it is unknown
//! too, and the first execution is kept as a trial.

use super::lab::{Lab, Purpose};
use super::vary::{self, on_behalf_of};
use crate::check::control::without_faults;
use crate::check::{Property, Status, Verdict, check};
use crate::diagnostic::Diagnostic;
use crate::facts::probe::{Probe, Sample, Samples, Stage, lost};
use crate::finding::Case;
use crate::plan::Plan;
use crate::world::WorldKind;
use chaos_checker::Budget;
use chaos_node::{Nanos, NodeId};

/// The number of other boots in which a node must have exited too, before its workload is blamed.
const BOOTS: usize = 8;

pub(super) async fn after_stall(lab: &Lab, run: Case) -> (Case, Option<Diagnostic>) {
    if is_only_stalled(&run, lab.context.world)
        && let Some(repetition) = lab.repeat(Purpose::AfterStall, &run, run.plan.clone()).await
    {
        return (repetition, Some(Diagnostic::RepeatedAfterStall { runs: 1 }));
    }
    (run, None)
}

/// The same plan with the smallest baseline, if the run is unknown after most of its requests were those of the baseline.
pub(super) fn with_fewer_probes(run: &Case) -> Option<Plan> {
    let baseline = &run.plan.baseline;
    let probes = baseline.operations.len() * baseline.streak as usize
        + 3 * usize::from(baseline.concurrency.unwrap_or(0));
    if run.status() != Status::Unknown || run.plan.operations().count() >= probes {
        return None;
    }
    let ready = run.execution.phases.ready?;
    let has_error =
        run.execution.history.iter().any(|event| event.time.0 >= ready.0 && event.error.is_some());
    let mut plan = run.plan.clone();
    (plan.baseline.streak, plan.baseline.concurrency) = (0, None);
    has_error.then_some(plan)
}

/// A node that exits in this first boot, and serves in another, has crashed. One that always exits is described wrongly.
pub(super) async fn after_boot(lab: &Lab, mut run: Case) -> Case {
    if run.status() != Status::Unknown || !run.plan.checks.contains(&Property::NO_CRASH) {
        return run;
    }
    let Some(exited) = boot_samples(&run, false).first().copied() else { return run };
    let plan = only_boot(&run.plan, Vec::new());
    let mut boots = lab.series(Purpose::AnotherBoot, BOOTS, move |number| {
        let seed = vary::seed(plan.seed, &format!("boot {number}"));
        on_behalf_of(&plan, "boot", Plan { seed, ..plan.clone().with_boot(seed) })
    });
    while let Some((_, boot)) = boots.next().await {
        if boot.execution.phases.ready.is_some() || boot_samples(&boot, true).contains(&exited) {
            run.plan.baseline.can_boot = true;
            return Case::check(run.plan, run.execution, &lab.context.accepted, &Budget::default());
        }
    }
    run
}

/// A fault during the boot precedes the baseline, so a node that it has broken for good would be no loss. If more works after
/// a boot without faults, the run is repeated with that baseline.
pub(super) async fn after_startup_faults(lab: &Lab, run: Case) -> Case {
    let samples = |case: &Case| Some(Samples::of(&case.execution, Stage::Operations)?.1);
    let is_in_doubt = run.status() == Status::Valid
        && run.plan.has_startup_faults()
        && run.plan.checks.contains(&Property::RECOVERY)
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

pub(super) fn only_boot(plan: &Plan, checks: Vec<Property>) -> Plan {
    Plan { clients: Vec::new(), checks, duration: Nanos::from_millis(100), ..without_faults(plan) }
}

/// The nodes that listened when a boot failed, or else those that had exited.
fn boot_samples(case: &Case, listens: bool) -> Vec<NodeId> {
    let samples =
        Samples::of(&case.execution, Stage::Boot).into_iter().flat_map(|(_, boot)| boot.after);
    samples
        .filter(|sample| (sample.probe == Probe::Listens) == listens)
        .map(|sample| sample.node)
        .collect()
}

/// Whether each unknown property would have a verdict without the waits for a CPU and the frames that chaos lost.
pub fn is_only_stalled(run: &Case, world: WorldKind) -> bool {
    // A run that was cut short may have another cause beside the stall, such as a crash during the boot.
    if world.is_deterministic()
        || run.status() != Status::Unknown
        || run.execution.trouble.is_some()
    {
        return false;
    }
    let is_unknown = |verdict: &Verdict| matches!(verdict, Verdict::Unknown(_));
    let unknown = run.outcomes.iter().filter(|outcome| is_unknown(&outcome.verdict));
    let checks: Vec<Property> = unknown.map(|outcome| outcome.property).collect();
    // No stall excuses these, and they may be slow or run a program.
    if checks.contains(&Property::INVARIANTS) || checks.contains(&Property::LINEARIZABLE) {
        return false;
    }
    let mut punctual = run.execution.clone();
    (punctual.lag, punctual.lost) = (Nanos::ZERO, 0);
    let no_search = Budget { expired: &|| true, ..Budget::default() };
    let outcomes = check(&Plan { checks, ..run.plan.clone() }, &punctual, &no_search);
    !outcomes.iter().any(|outcome| is_unknown(&outcome.verdict))
}
