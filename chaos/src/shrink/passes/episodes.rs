//! Removes episodes (script sections that each heal their own faults), and then turns the script into a fixed schedule.
//!
//! An episode waits for the system, so it still works when earlier episodes are gone. The fixed schedule of the
//! remaining episodes is short, and likely to fail too. If it passes, the plan keeps its script.

use super::Shrinker;
use crate::experiment::vary::episodes_begun;
use crate::plan::script::{Act, ScriptStep};
use crate::plan::{Plan, PlanKind};
use crate::shrink::failed::Failed;
use crate::shrink::shrinker::SCHEDULES;

/// A run with more faults keeps its script: in a fixed schedule, one changed election misdirects later faults.
const MOST_FAULTS: usize = 20;

pub(super) fn remove(shrinker: &mut Shrinker<'_>) {
    while shrinker.plan.kind() == PlanKind::Generated {
        let timetable = shrinker.plan.as_executed(&shrinker.failed.execution);
        let attempts = if timetable.faults().len() <= MOST_FAULTS { SCHEDULES } else { 0 };
        let plans = fewer(&shrinker.plan, &shrinker.failed);
        // Only the first two candidates save much more than they cost, so try the others after the fixed schedule.
        let (likely, rest) = plans.split_at(plans.len().min(2));
        if shrinker.first_of(likely).is_none()
            && shrinker.consider(1, attempts, &|_| timetable.clone()).is_none()
            && shrinker.first_of(rest).is_none()
        {
            return;
        }
    }
}

/// Plans with fewer script sections: the last one or two before the violation, all up to it, each alone, all but one.
fn fewer(plan: &Plan, Failed { execution, evidence }: &Failed) -> Vec<Plan> {
    let begun = episodes_begun(execution, evidence.time);
    // Substitute the measured failover time into all steps, so that the section that measures it can be removed too.
    let resolve =
        |step: &ScriptStep| ScriptStep::new(step.line, step.resolve(execution.faults.first()));
    let script: Vec<_> = plan.script().iter().map(resolve).collect();
    let episodes = script.chunk_by(|_, next| !matches!(next.act, Act::Episode { .. }));
    let episodes: Vec<&[ScriptStep]> = episodes.take(begun.max(1)).collect();
    let last = |count: usize| episodes[episodes.len().saturating_sub(count)..].concat();
    let without = |index: usize| [&episodes[..index], &episodes[index + 1..]].concat().concat();
    let mut plans = Vec::new();
    let alone = episodes.iter().rev().map(|steps| steps.to_vec());
    let scripts = [1, 2, episodes.len()].map(last).into_iter().chain(alone);
    for script in scripts.chain((0..episodes.len()).map(without)) {
        let candidate = plan.clone().with_script(script);
        if candidate.has_generated_steps() && candidate != *plan && !plans.contains(&candidate) {
            plans.push(candidate);
        }
    }
    plans
}
