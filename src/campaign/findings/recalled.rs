//! A resumed campaign keeps the failures that it had finished analyzing and shrinking, and continues with the others.

use crate::campaign::config::replay_command::ReplayCommand;
use crate::campaign::config::spec::Spec;
use crate::campaign::store::folders;
use crate::campaign::store::results::Results;
use crate::record::{Cause, Remark, ShrunkRun};
use crate::report::Journal;
use crate::report::folder::read_plan;
use chaos::diagnostic::{Diagnostic, Step};
use chaos::plan::Plan;
use chaos::shrink::{Goal, Trials, is_short, reproduce};
use chaos::world::WorldKind;

/// A finding whose shrinking or measurement was interrupted, or had used up its budget.
pub struct Interrupted {
    /// The faults that the finding needs, with the smallest failing plan that was found before the interruption.
    pub cause: Cause,
    pub needs_shrinking: bool,
    pub is_minimal: bool,
}

/// Restores the finished analyses and counterexamples from `runs.jsonl`. Returns the findings that are unfinished.
pub fn recall(
    journal: Journal,
    spec: &Spec,
    trials: Trials<'_>,
    results: &mut Results,
) -> Vec<Interrupted> {
    let Journal { shrunk, causes, controls, remarks, ended, .. } = journal;
    let is_unfinished = |workload: &str, run: u64, of: Step| {
        remarks.iter().any(|remark| {
            remark.workload == workload
                && matches!(remark.diagnostic, Diagnostic::Unfinished { step, seed, .. } if (step, seed) == (of, run))
        })
    };
    let (mut finished, mut interrupted) = (Vec::new(), Vec::new());
    for mut run in shrunk {
        let Some(folder) = run.folder.as_deref().filter(|folder| folders::inside(folder)) else {
            continue;
        };
        let folder = spec.start.out.join(folder);
        let own = run.suspected.as_ref().map(|id| (&*run.workload, run.seed, id));
        let is_own = |cause: &&Cause| Some(cause.key()) == own;
        let (Some(cause), Ok(plan)) =
            (causes.iter().find(is_own), read_plan(&folder.join("plan.json")))
        else {
            continue;
        };
        let needs_shrinking = is_unfinished(&run.workload, run.seed, Step::Shrinking);
        let is_deterministic = trials.world.kind().is_deterministic();
        if ended || (run.rate.is_some() && (is_deterministic || !needs_shrinking)) {
            if can_shrink_further(&run, &plan, trials) {
                let cause = Cause { plan: Some(Box::new(plan)), ..cause.clone() };
                interrupted.push(Interrupted { cause, needs_shrinking: true, is_minimal: false });
            }
            run.replay = ReplayCommand::of_folder(&folder, &spec.options.world).to_string();
            finished.push(cause.key());
            results.shrunk(run, None);
        } else {
            let is_minimal = !run.unfinished;
            interrupted.push(Interrupted { cause: cause.clone(), needs_shrinking, is_minimal });
        }
    }
    // An ended campaign keeps its results on which faults are needed: the program may have been fixed since.
    for cause in &causes {
        let is_final = ended && !is_unfinished(&cause.workload, cause.seed, Step::Needs);
        if is_final || finished.contains(&cause.key()) {
            results.examined(cause.clone());
        }
    }
    if ended {
        controls.into_iter().for_each(|control| results.controlled(control));
    }
    for Remark { workload, diagnostic } in remarks {
        let still_holds = match &diagnostic {
            Diagnostic::Unfinished { seed, .. } => {
                let mut kept = results.so_far().shrunk.iter();
                let mut repeated = interrupted.iter().map(|finding| &finding.cause);
                kept.any(|run| (&run.workload, run.seed) == (&workload, *seed))
                    && !repeated.any(|cause| (&cause.workload, cause.seed) == (&workload, *seed))
            }
            Diagnostic::TrialFailed { .. } => true,
            _ => false,
        };
        if still_holds {
            results.remark(&workload, diagnostic);
        }
    }
    interrupted
}

/// Whether another budget may shrink a counterexample. One that no longer fails is kept, because the program has been fixed since.
fn can_shrink_further(run: &ShrunkRun, plan: &Plan, trials: Trials<'_>) -> bool {
    let is_enough = match trials.world.kind() {
        WorldKind::Sim => false,
        WorldKind::Exact => !run.is_test && is_short(plan),
        WorldKind::Processes => true,
    };
    run.unfinished
        && !is_enough
        && reproduce(plan, &Goal::new(run.kind.clone(), None), trials).execution.is_some()
}
