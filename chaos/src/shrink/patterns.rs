//! Shrinks a plan with patterns to those that it needs, and then to a timetable.
//!
//! A pattern still works when those before it are gone, because it waits for the system. So whole patterns go first.
//! The timetable of what is left is short, and likely to fail too. If it does not, the steps stay.

use super::guided::First;
use super::witness::Failed;
use crate::experiment::vary::{Fork, reschedule};
use crate::nemesis::PATTERN;
use crate::plan::Plan;
use crate::plan::script::{Act, ScriptStep};
use chaos_node::Nanos;

/// How often the timetable is tried, each time with other noise.
const TRIES: u64 = 4;

pub(super) fn search(
    plan: &Plan,
    mut failed: Failed,
    first: &First<'_>,
    progress: &mut dyn FnMut(&Plan),
) -> Plan {
    let mut plan = plan.clone();
    while plan.has_patterns() {
        let mut candidates = fewer(&plan, &failed);
        // After the first two, a candidate costs about as much as it can save.
        let timetable = plan.as_executed(&failed.execution);
        candidates.insert(candidates.len().min(2), timetable.clone());
        candidates.extend(
            (1..TRIES).map(|seed| reschedule(timetable.clone(), Fork::At(Nanos::ZERO, None), seed)),
        );
        let Some((index, next)) = first(candidates.len(), &|index| candidates[index].clone())
        else {
            break;
        };
        (plan, failed) = (candidates.swap_remove(index), next);
        progress(&plan);
    }
    plan
}

/// Plans with fewer patterns: the last one or two before the violation, all up to it, and those without one.
fn fewer(plan: &Plan, Failed { execution, evidence }: &Failed) -> Vec<Plan> {
    let marks = execution.trace.iter().filter(|it| it.observation.event() == PATTERN);
    let begun = marks.filter(|it| evidence.time.is_none_or(|seen| it.time <= seen)).count();
    let patterns = plan.script.chunk_by(|_, next| !matches!(next.act, Act::Pattern { .. }));
    let mut patterns: Vec<&[ScriptStep]> = patterns.take(begun.max(1)).collect();
    // The first pattern measures the unit of later times.
    let is_scaled = patterns[1..].iter().any(|steps| steps.iter().any(|step| step.scaled));
    let kept = if is_scaled { patterns.remove(0) } else { &[] };
    let last = |count: usize| patterns[patterns.len().saturating_sub(count)..].concat();
    let without = |index: usize| [&patterns[..index], &patterns[index + 1..]].concat().concat();
    let mut plans = Vec::new();
    for script in
        [1, 2, patterns.len()].map(last).into_iter().chain((0..patterns.len()).map(without))
    {
        let candidate = Plan { script: [kept, &script].concat(), ..plan.clone() };
        if candidate.has_patterns() && candidate != *plan && !plans.contains(&candidate) {
            plans.push(candidate);
        }
    }
    plans
}
