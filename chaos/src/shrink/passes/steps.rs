//! Shortens scripts.
//!
//! If a script led to the violation of another property, its steps are removed like faults. If the
//! script itself failed, its steps must stay: without a `heal`, for example, the next step would fail
//! with every system. Then only the steps after the failure are removed.

use super::Shrinker;
use super::moves::without_idle_steps;
use super::time::SHORT;
use crate::plan::Plan;
use crate::plan::rounds::MIN_REPETITIONS;
use crate::plan::script::Act;

pub(super) fn remove(shrinker: &mut Shrinker<'_>) {
    if shrinker.plan.is_derived_script() {
        shrinker.fixpoint(&fewer_rounds);
        let (script, length) = (shrinker.plan.script().to_vec(), shrinker.plan.round().len());
        // Remove a step from all rounds of a loop at once. Keep steps that end a fault, or later rounds test nothing.
        let stays =
            |index: &usize| length < script.len() && matches!(script[*index].act, Act::End { .. });
        let (ends, others): (Vec<_>, Vec<_>) = (0..length).partition(stays);
        shrinker.thin_parts(others, &|plan, mut kept| {
            kept.extend(&ends);
            kept.sort_unstable();
            let steps = script
                .chunks(length)
                .flat_map(|round| kept.iter().map(|index| round[*index].clone()));
            plan.clone().with_script(without_idle_steps(steps.collect()))
        });
    } else {
        shrinker.thin(Plan::script, Plan::with_script);
    }
}

fn fewer_rounds(plan: &Plan) -> Vec<Plan> {
    let Some(rounds) = plan.rounds() else { return Vec::new() };
    let first = |rounds: usize| {
        plan.clone().with_script(plan.script()[..rounds * plan.round().len()].to_vec())
    };
    vec![first(1), first(MIN_REPETITIONS.max(rounds / 2))]
}

/// Removes steps from the end of the script.
pub(super) fn end(shrinker: &mut Shrinker<'_>) {
    shrinker.fixpoint(&|plan| {
        let steps = plan.script().len();
        let lengths = [steps / 2, steps * 3 / 4, steps * 7 / 8, steps.saturating_sub(1)];
        let ended = |length: usize| {
            let script = plan.script()[..length].to_vec();
            plan.clone().with_script(script)
        };
        lengths.into_iter().filter(|length| (1..steps).contains(length)).map(ended).collect()
    });
}

/// Halves waits and the numbers of submitted operations.
pub(super) fn simplify(shrinker: &mut Shrinker<'_>) {
    shrinker.fixpoint(&|plan| {
        let round = plan.round();
        let simpler = |(index, act): (usize, Option<Act>)| {
            let (act, mut plan) = (act?, plan.clone());
            for steps in plan.script_mut().chunks_mut(round.len()) {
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
