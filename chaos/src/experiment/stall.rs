//! Executes a run once more if it is unknown only because the machine stalled.
//!
//! Such a run has no violation, so its repetition cannot hide one. The repetition has the verdict, even if it is unknown
//! too, and the first execution is kept as a trial.

use super::lab::{Lab, Purpose};
use crate::check::{Property, Status, Verdict, check};
use crate::diagnostic::Diagnostic;
use crate::finding::Case;
use crate::plan::Plan;
use crate::world::WorldKind;
use chaos_checker::Budget;
use chaos_node::Nanos;

pub(super) async fn repeat(lab: &Lab, run: Case) -> (Case, Option<Diagnostic>) {
    if !is_only_stalled(&run, lab.context.world) {
        return (run, None);
    }
    let Some(repetition) = lab.execute(Purpose::AfterStall, run.plan.clone()).await else {
        return (run, None);
    };
    lab.supersede(&run, &repetition);
    (repetition, Some(Diagnostic::RepeatedAfterStall { runs: 1 }))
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
