//! Shortens scripts.
//!
//! If a script led to the violation of another property, its steps are removed like faults. If the
//! script itself failed, its steps must stay: without a `heal`, for example, the next step would fail
//! with every system. Then only the steps after the failure are removed.

use super::Search;
use super::moves::without_idle_steps;
use crate::plan::Plan;
use crate::plan::script::Act;
use chaos_node::Nanos;

/// Waits are not made shorter than this.
const SHORT: Nanos = Nanos::from_millis(1);

/// Removes steps.
pub(super) fn remove(search: &mut Search<'_>) {
    if search.plan.is_derived_script() {
        // A step of a loop goes from all rounds.
        let (script, length) = (search.plan.script.clone(), search.plan.round().len());
        search.thin_parts((0..length).collect(), &|plan, kept| {
            let steps = script
                .chunks(length)
                .flat_map(|round| kept.iter().map(|index| round[*index].clone()));
            Plan { script: without_idle_steps(steps.collect()), ..plan.clone() }
        });
    } else {
        search.thin(|plan| &mut plan.script);
    }
}

/// Removes steps at the end.
pub(super) fn end(search: &mut Search<'_>) {
    search.fixpoint(&|plan| {
        let steps = plan.script.len();
        let lengths = [steps / 2, steps * 3 / 4, steps * 7 / 8, steps.saturating_sub(1)];
        let ended = |length: usize| {
            let script = plan.script[..length].to_vec();
            Plan { script, ..plan.clone() }
        };
        lengths.into_iter().filter(|length| (1..steps).contains(length)).map(ended).collect()
    });
}

/// Halves waits and the numbers of submitted operations.
pub(super) fn simplify(search: &mut Search<'_>) {
    halve(search, less);
}

/// Halves only the numbers of submitted operations.
pub(super) fn submit_less(search: &mut Search<'_>) {
    halve(search, |act| less(act).filter(|act| matches!(act, Act::Submit { .. })));
}

fn halve(search: &mut Search<'_>, less: fn(&Act) -> Option<Act>) {
    search.fixpoint(&|plan| {
        let round = plan.round();
        let simpler = |(index, act): (usize, Option<Act>)| {
            let (act, mut plan) = (act?, plan.clone());
            for steps in plan.script.chunks_mut(round.len()) {
                steps[index].act = act.clone();
            }
            Some(plan)
        };
        round.iter().map(|step| less(&step.act)).enumerate().filter_map(simpler).collect()
    });
}

fn less(act: &Act) -> Option<Act> {
    match act {
        Act::Submit { to, operations } if operations.len() > 1 => {
            let operations = operations[..operations.len() / 2].to_vec();
            Some(Act::Submit { to: to.clone(), operations })
        }
        Act::Load { operations, to, retry } if operations.len() > 1 => {
            let operations = operations[..operations.len() / 2].to_vec();
            Some(Act::Load { operations, to: to.clone(), retry: *retry })
        }
        Act::Wait { time } if *time / 2 >= SHORT => Some(Act::Wait { time: *time / 2 }),
        _ => None,
    }
}
