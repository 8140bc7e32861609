//! Shortens scripts.
//!
//! If a script led to the violation of another property, its steps are removed like faults. If the
//! script itself failed, its steps must stay: without a `heal`, for example, the next step would fail
//! with every system. Then only the steps after the failure are removed.

use super::Search;
use super::moves::without_idle_steps;
use crate::plan::Plan;
use crate::plan::rounds::MIN_REPETITIONS;
use crate::plan::script::Act;
use chaos_node::Nanos;

/// Waits are not made shorter than this.
const SHORT: Nanos = Nanos::from_millis(1);

/// Removes steps.
pub(super) fn remove(search: &mut Search<'_>) {
    if search.plan.is_derived_script() {
        search.fixpoint(&fewer_rounds);
        let (script, length) = (search.plan.script.clone(), search.plan.round().len());
        // A step of a loop goes from all rounds. An end goes only with its fault, or later rounds would test nothing.
        let stays =
            |index: &usize| length < script.len() && matches!(script[*index].act, Act::End { .. });
        let (ends, others): (Vec<_>, Vec<_>) = (0..length).partition(stays);
        search.thin_parts(others, &|plan, mut kept| {
            kept.extend(&ends);
            kept.sort_unstable();
            let steps = script
                .chunks(length)
                .flat_map(|round| kept.iter().map(|index| round[*index].clone()));
            Plan { script: without_idle_steps(steps.collect()), ..plan.clone() }
        });
    } else {
        search.thin(|plan| &mut plan.script);
    }
}

fn fewer_rounds(plan: &Plan) -> Vec<Plan> {
    let Some(rounds) = plan.rounds() else { return Vec::new() };
    let first = |rounds: usize| Plan {
        script: plan.script[..rounds * plan.round().len()].to_vec(),
        ..plan.clone()
    };
    vec![first(1), first(MIN_REPETITIONS.max(rounds / 2))]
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

#[cfg(test)]
mod tests {
    use super::super::{Failure, Oracle, Search, Shrinker};
    use super::{Act, Nanos, Plan};
    use crate::plan::script::ScriptStep;
    use serde_json::json;

    /// The failure needs 25 pauses.
    struct Pauses;

    impl Oracle for Pauses {
        fn first(&self, count: usize, plan: &(dyn Fn(usize) -> Plan + Sync)) -> Option<Failure> {
            let index = (0..count).find(|index| plan(*index).all_faults().count() >= 25)?;
            Some(Failure { index, seen: Nanos::ZERO })
        }
    }

    #[test]
    fn a_loop_loses_rounds_and_steps_but_not_the_end_of_a_fault() {
        let pause = json!({ "inject": { "fault": { "pause": { "victims": "n1" } }, "draw": 0, "name": "old" } });
        let (wait, end) = (Act::Wait { time: Nanos(1) }, Act::End { name: "old".into() });
        let round =
            [serde_json::from_value(pause).unwrap(), wait, end].map(|act| ScriptStep::new(0, act));
        let plan = Plan {
            script: vec![&round[..]; 100].concat(),
            faults: Vec::new(),
            ..crate::testing::plan()
        };
        let (seen, progress) = (Nanos::ZERO, &mut |_: &Plan| ());
        let shrinker = Shrinker {
            oracle: &Pauses,
            expired: &|| false,
            seen,
            progress,
            promised: false,
            is_quick: false,
        };
        let mut search =
            Search { plan, seen, shrinker, trials: 0, seeds: 1, pieces: usize::MAX, turn: 0 };
        super::remove(&mut search);
        assert_eq!(search.plan.round(), [round[0].clone(), round[2].clone()]);
        assert_eq!(search.plan.rounds(), Some(25));
    }
}
