//! Scales up the writes and waits of a plan, to catch an incomplete fix that only raises the threshold at which the bug occurs.

use crate::plan::Plan;
use crate::plan::script::Act;
use chaos_node::{Nanos, Value};
use std::ops::Range;

/// The factor by which a number of writes or a duration grows in one step, here and in the search.
pub(crate) const FACTOR: u64 = 4;
/// The numbers of writes and the waits that are scaled up. Smaller ones occur in ordinary runs, and larger ones would take too long.
const WRITES: Range<usize> = 500..20_000;
const WAITS: Range<Nanos> = Nanos::from_secs(30)..Nanos::from_secs(900);

/// The plan with more writes and longer waits. `None` unless its script is generated, and has many writes in a row or a long wait.
pub fn larger(original: &Plan) -> Option<Plan> {
    let (mut plan, above) = (original.clone(), original.baseline.values_above);
    let mut follows_writes = false;
    for step in plan.script_mut().iter_mut().filter(|step| !step.scaled) {
        match (&mut step.act, std::mem::take(&mut follows_writes)) {
            (Act::Load { operations, .. }, _)
                if WRITES.contains(&operations.len())
                    && operations
                        .iter()
                        .all(|planned| original.load.write.as_ref() == Some(&planned.op.f)) =>
            {
                let first = operations.clone();
                for round in 1..FACTOR {
                    for mut write in first.iter().cloned() {
                        let number: u64 = write.op.value.plain().parse().ok()?;
                        write.op.value = Value::Text((number + round * above).to_string());
                        operations.push(write);
                    }
                }
                follows_writes = true;
            }
            (Act::Await { within, .. }, true) => *within = *within * FACTOR,
            (Act::Wait { time }, _) if WAITS.contains(time) => *time = *time * FACTOR,
            _ => {}
        }
    }
    (plan.baseline.values_above, plan.schedule.duration) =
        (above * FACTOR, plan.schedule.duration * FACTOR);
    (original.has_generated_steps() && plan.script() != original.script()).then_some(plan)
}

#[cfg(test)]
mod tests {
    use super::{Act, Nanos, Value, larger};
    use crate::plan::script::{ScriptStep, Selection};
    use std::collections::BTreeSet;

    #[test]
    fn only_large_amounts_grow_and_values_stay_unique() {
        let with = |writes: u64, seconds| {
            let mut plan =
                crate::testing::plan().edited(|new| new.load.write = Some("put".to_owned()));
            let write = |number: u64| {
                let mut write = plan.read_of(&"x".into());
                (write.op.f, write.op.value) = ("put".to_owned(), Value::Text(number.to_string()));
                write
            };
            let (operations, to) = ((1..=writes).map(write).collect(), Selection::default());
            let time = Nanos::from_secs(seconds);
            let acts = [Act::Load { operations, to, retry: false }, Act::Wait { time }];
            plan.set_script(acts.map(|act| ScriptStep::new(0, act)).into());
            plan.baseline.values_above = 1000;
            larger(&plan)
        };
        assert!(with(96, 12).is_none());
        assert_eq!(
            with(96, 40).unwrap().script()[1].act,
            Act::Wait { time: Nanos::from_secs(160) }
        );
        let plan = with(800, 1).unwrap();
        assert_eq!(BTreeSet::from_iter(plan.operations().map(|write| &write.op.value)).len(), 3200);
    }
}
