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
use chaos_property::Execution;

/// How often the timetable is tried, each time with other noise.
const TRIES: u64 = 4;
/// A timetable names its victims, so without one election the later faults hit the wrong nodes. Longer runs keep their steps.
const MOST_FAULTS: usize = 20;

pub(super) fn has_timetable(plan: &Plan, execution: &Execution) -> bool {
    !plan.has_patterns() || timetable(plan, execution).is_some()
}

fn timetable(plan: &Plan, execution: &Execution) -> Option<Plan> {
    Some(plan.as_executed(execution)).filter(|timetable| timetable.faults.len() <= MOST_FAULTS)
}

pub(super) fn search(
    plan: &Plan,
    mut failed: Failed,
    first: &First<'_>,
    progress: &mut dyn FnMut(&Plan),
) -> Plan {
    let mut plan = plan.clone();
    while plan.has_patterns() && !plan.is_derived_script() {
        let mut candidates = fewer(&plan, &failed);
        if let Some(timetable) = timetable(&plan, &failed.execution) {
            // After the first two, a candidate costs about as much as it can save.
            candidates.insert(candidates.len().min(2), timetable.clone());
            let reseeded = |seed| reschedule(timetable.clone(), Fork::At(Nanos::ZERO, None), seed);
            candidates.extend((1..TRIES).map(reseeded));
        }
        let Some((index, next)) = first(candidates.len(), &|index| candidates[index].clone())
        else {
            break;
        };
        (plan, failed) = (candidates.swap_remove(index), next);
        progress(&plan);
    }
    plan
}

/// Plans with fewer patterns: the last one or two before the violation, all up to it, each alone, and those without one.
fn fewer(plan: &Plan, Failed { execution, evidence }: &Failed) -> Vec<Plan> {
    let marks = execution.trace.iter().filter(|it| it.observation.event() == PATTERN);
    let begun = marks.filter(|it| evidence.time.is_none_or(|seen| it.time <= seen)).count();
    // With the times that this execution has measured, the pattern that measures them can go too.
    let resolve =
        |step: &ScriptStep| ScriptStep::new(step.line, step.resolve(execution.faults.first()));
    let script: Vec<_> = plan.script.iter().map(resolve).collect();
    let patterns = script.chunk_by(|_, next| !matches!(next.act, Act::Pattern { .. }));
    let patterns: Vec<&[ScriptStep]> = patterns.take(begun.max(1)).collect();
    let last = |count: usize| patterns[patterns.len().saturating_sub(count)..].concat();
    let without = |index: usize| [&patterns[..index], &patterns[index + 1..]].concat().concat();
    let mut plans = Vec::new();
    let alone = patterns.iter().rev().map(|steps| steps.to_vec());
    let scripts = [1, 2, patterns.len()].map(last).into_iter().chain(alone);
    for script in scripts.chain((0..patterns.len()).map(without)) {
        let candidate = Plan { script, ..plan.clone() };
        if candidate.has_patterns() && candidate != *plan && !plans.contains(&candidate) {
            plans.push(candidate);
        }
    }
    plans
}
