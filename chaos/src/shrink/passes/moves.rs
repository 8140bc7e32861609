//! Shortens a generated script by removing whole *moves*.
//!
//! A move is a fault or a load, with the waits that follow it. Removing single steps would mostly waste executions on
//! senseless scripts, in which a fault never ends or a step waits for operations that nobody sends.

use super::Shrinker;
use crate::plan::PlanKind;
use crate::plan::script::{Act, Condition, NodeRef, ScriptStep};
use std::collections::BTreeSet;

pub(super) fn remove(shrinker: &mut Shrinker<'_>) {
    if shrinker.plan.kind() == PlanKind::Generated {
        remove_moves(shrinker);
        remove_operations(shrinker);
    }
}

fn remove_moves(shrinker: &mut Shrinker<'_>) {
    let script = shrinker.plan.script().to_vec();
    let moves: Vec<_> = script.chunk_by(|_, next| !begins_move(&next.act)).collect();
    thin(shrinker, (0..moves.len()).collect(), &|kept| {
        let mut steps = Vec::new();
        for (index, own) in moves.iter().enumerate() {
            // Keep each step that ends a fault. `without_idle_steps` drops it if the fault itself was removed.
            let stays =
                |step: &&ScriptStep| kept.contains(&index) || matches!(step.act, Act::End { .. });
            steps.extend(own.iter().filter(stays).cloned());
        }
        steps
    });
}

/// Removes operations from the script. They are sorted by key, because a violation seldom involves two keys.
fn remove_operations(shrinker: &mut Shrinker<'_>) {
    let script = shrinker.plan.script().to_vec();
    let mut places = Vec::new();
    for (number, step) in script.iter().enumerate() {
        if let Act::Load { operations, .. } = &step.act {
            places.extend(
                operations
                    .iter()
                    .zip(0..)
                    .map(|(planned, index)| (&planned.op.key, (number, index))),
            );
        }
    }
    places.sort();
    thin(shrinker, places.into_iter().map(|(_, place)| place).collect(), &|kept| {
        let mut steps = script.clone();
        for (number, step) in steps.iter_mut().enumerate() {
            if let Act::Load { operations, .. } = &mut step.act {
                let all = std::mem::take(operations).into_iter().zip(0_usize..);
                operations.extend(
                    all.filter(|(_, index)| kept.contains(&(number, *index)))
                        .map(|(planned, _)| planned),
                );
            }
        }
        steps
    });
}

fn begins_move(act: &Act) -> bool {
    match act {
        Act::Load { operations, .. } => !operations.is_empty(),
        Act::Inject { .. } | Act::Watch { .. } | Act::Drill { .. } => true,
        _ => false,
    }
}

/// A function that builds the script from the moves or operations that are kept.
type Assemble<'a, T> = dyn Fn(&BTreeSet<T>) -> Vec<ScriptStep> + Sync + 'a;

fn thin<T: Copy + Ord + Sync>(
    shrinker: &mut Shrinker<'_>,
    parts: Vec<T>,
    assemble: &Assemble<'_, T>,
) {
    shrinker.thin_parts(parts, &|plan, kept| {
        plan.clone().with_script(without_idle_steps(assemble(&kept.into_iter().collect())))
    });
}

/// Drops the steps that refer to a fault or a load that has been removed.
pub(super) fn without_idle_steps(mut steps: Vec<ScriptStep>) -> Vec<ScriptStep> {
    let (mut named, mut open, mut has_load) = (BTreeSet::new(), BTreeSet::new(), false);
    steps.retain_mut(|step| {
        let is_unknown =
            |node: &NodeRef| matches!(node, NodeRef::Named(name) if !named.contains(name));
        if step.act.selection().is_some_and(|selection| selection.nodes.iter().any(is_unknown)) {
            return false;
        }
        if let Act::Inject { on: Some(among), .. }
        | Act::Await { of: among, .. }
        | Act::Send { to: among, .. } = &mut step.act
        {
            among.not.retain(|node| !is_unknown(node));
        }
        match &step.act {
            Act::Inject { name, .. } => {
                named.extend(name.clone());
                open.extend(name.clone());
                true
            }
            Act::End { name } => open.remove(name),
            Act::Load { operations, .. } => {
                let replaces_one = std::mem::replace(&mut has_load, !operations.is_empty());
                replaces_one || has_load
            }
            Act::Await { condition: Condition::Idle, .. } => std::mem::take(&mut has_load),
            Act::Await { condition: Condition::Operations(_) | Condition::Writes(_), .. } => {
                has_load
            }
            _ => true,
        }
    });
    steps
}

#[cfg(test)]
mod tests {
    use super::{ScriptStep, without_idle_steps};
    use serde_json::{Value, json};

    #[test]
    fn steps_go_with_the_fault_or_the_load_that_they_refer_to() {
        let script = |acts: &[&Value]| -> Vec<ScriptStep> {
            acts.iter()
                .map(|&act| ScriptStep::new(0, serde_json::from_value(act.clone()).unwrap()))
                .collect()
        };
        let pause = json!({ "inject": { "fault": { "pause": { "victims": "n1" } }, "draw": 0, "name": "old" } });
        let read = json!({ "at": 0, "op": { "f": "get", "key": "k1" } });
        let load =
            json!({ "load": { "operations": [read], "to": { "nodes": ["old"] }, "retry": false } });
        let idle =
            json!({ "await": { "condition": "idle", "of": {}, "within": 1, "optional": true } });
        let (end, wait) = (json!({ "end": { "name": "old" } }), json!({ "wait": { "time": 1 } }));

        let whole = script(&[&pause, &load, &idle, &wait, &end]);
        assert_eq!(without_idle_steps(whole.clone()), whole);
        assert_eq!(without_idle_steps(script(&[&load, &idle, &wait, &end])), script(&[&wait]));
        assert_eq!(
            without_idle_steps(script(&[&pause, &idle, &end, &end])),
            script(&[&pause, &end])
        );
    }
}
