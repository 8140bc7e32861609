//! A plan in parts, for a run whose past must not depend on its future.
//!
//! The head has what a run needs from the start. Operations, faults and the end follow shortly before their times. So
//! two plans that differ only from some time on have the same head, and the same parts until then. Even how long a
//! fault lasts comes at its end, because shortening a plan shortens the faults under way.

use super::{ClientPlan, Plan, PlannedFault, PlannedOperation};
use crate::faults::NodeSpec;
use chaos_node::{Nanos, NodeId};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// The `duration` of a head, and what a fault of a part `lasts`.
pub const OPEN_ENDED: Nanos = Nanos::MAX;

/// What a plan has for one interval of time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Part {
    /// Each with its client.
    pub operations: Vec<(usize, PlannedOperation)>,
    pub faults: Vec<PlannedFault>,
    /// How long faults of this or an earlier part last, by their index in the plan.
    pub lengths: Vec<(usize, Nanos)>,
    /// Nothing follows it.
    pub ending: Option<Ending>,
}

/// When the faults end, and what follows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ending {
    pub duration: Nanos,
    pub drill: Vec<NodeSpec>,
    pub tour: Vec<Vec<NodeId>>,
}

/// What is left of a plan, each item with the time at which a run needs it.
#[derive(Debug, Default)]
pub struct Parts {
    operations: VecDeque<(Nanos, (usize, PlannedOperation))>,
    faults: VecDeque<(Nanos, PlannedFault)>,
    lengths: VecDeque<(Nanos, (usize, Nanos))>,
    ending: Option<Ending>,
}

impl Plan {
    /// Its head and the rest. Neither has its noise or its machine. A plan with a script is all head.
    pub fn split(&self) -> (Plan, Parts) {
        use std::mem::{replace, take};
        let mut head =
            Plan { noise: Vec::new(), machine: None, focus: None, lineage: None, ..self.clone() };
        if !head.script.is_empty() {
            return (head, Parts::default());
        }
        let mut operations = Vec::new();
        for (client, ClientPlan { operations: own }) in head.clients.iter_mut().enumerate() {
            let own = take(own).into_iter().map(|operation| (operation.at, (client, operation)));
            operations.extend(in_order(own.collect()));
        }
        let (mut faults, mut lengths) = (Vec::new(), Vec::new());
        for (index, fault) in take(&mut head.faults).into_iter().enumerate() {
            lengths.push((fault.at + fault.lasts, (index, fault.lasts)));
            faults.push((fault.at, PlannedFault { lasts: OPEN_ENDED, ..fault }));
        }
        operations.sort_by_key(|(at, _)| *at);
        lengths.sort_by_key(|(at, _)| *at);
        let ending = Ending {
            duration: replace(&mut head.duration, OPEN_ENDED),
            drill: take(&mut head.drill),
            tour: take(&mut head.tour),
        };
        let (operations, faults) = (operations.into(), in_order(faults).into());
        (head, Parts { operations, faults, lengths: lengths.into(), ending: Some(ending) })
    }
}

/// An edited plan may list an item after a later one. That one then comes early, so that the list keeps its order.
fn in_order<T>(mut items: Vec<(Nanos, T)>) -> Vec<(Nanos, T)> {
    for index in (1..items.len()).rev() {
        items[index - 1].0 = items[index - 1].0.min(items[index].0);
    }
    items
}

impl Parts {
    /// Removes what a run needs before this time.
    pub fn before(&mut self, time: Nanos) -> Part {
        fn due<T>(items: &mut VecDeque<(Nanos, T)>, is_due: impl Fn(Nanos) -> bool) -> Vec<T> {
            let count = items.partition_point(|(at, _)| is_due(*at));
            items.drain(..count).map(|(_, item)| item).collect()
        }
        let ending = self.ending.take_if(|ending| ending.duration < time);
        let is_due = |at| at < time || ending.is_some();
        Part {
            operations: due(&mut self.operations, is_due),
            faults: due(&mut self.faults, is_due),
            lengths: due(&mut self.lengths, is_due),
            ending,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.ending.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::{Part, Plan};
    use crate::plan::Noise;
    use crate::targets::Targets;
    use crate::workload::{draw, load};
    use chaos_node::{Nanos, Rng};

    const STEP: Nanos = Nanos::from_millis(100);

    fn plan(seed: u64) -> Plan {
        let workload = load("w.yaml", "target: raft\nduration: 2s", &Targets::own()).unwrap();
        draw::plan(&workload, seed)
    }

    fn split(plan: &Plan) -> (Plan, Vec<Part>) {
        let (head, mut rest) = plan.split();
        let parts = (1..).map_while(|step| (!rest.is_empty()).then(|| rest.before(STEP * step)));
        (head, parts.collect())
    }

    #[test]
    fn the_parts_add_up_to_the_plan_even_if_it_is_out_of_order() {
        for seed in 0..30 {
            let (mut plan, mut rng) = (plan(seed), Rng::new(seed));
            if seed % 2 == 1 {
                rng.shuffle(&mut plan.faults);
                rng.shuffle(&mut plan.clients[0].operations);
                plan.clients[0].operations[0].at = plan.duration * 2;
            }
            let (mut whole, parts) = split(&plan);
            for (part, step) in parts.into_iter().zip(0..) {
                for (client, operation) in part.operations {
                    assert!(operation.at >= STEP * step, "seed {seed}: an operation comes late");
                    whole.clients[client].operations.push(operation);
                }
                assert!(part.faults.iter().all(|fault| fault.at >= STEP * step), "seed {seed}");
                whole.faults.extend(part.faults);
                for (fault, lasts) in part.lengths {
                    assert!(whole.faults[fault].at + lasts >= STEP * step, "seed {seed}");
                    whole.faults[fault].lasts = lasts;
                }
                if let Some(it) = part.ending {
                    (whole.duration, whole.drill, whole.tour) = (it.duration, it.drill, it.tour);
                }
            }
            assert_eq!(whole, plan);
        }
    }

    #[test]
    fn late_changes_keep_the_head_and_the_early_parts() {
        let (late, mut cut_short) = (STEP * 12, 0);
        for whole in (0..30).map(plan) {
            let mut less = Plan { duration: late, drill: vec![], tour: vec![], ..whole.clone() };
            less.noise.push(Noise { at: late, seed: 1, keep: None });
            less.clients.iter_mut().for_each(|it| it.operations.retain(|it| it.at < late));
            less.faults.retain(|fault| fault.at < late);
            for fault in less.faults.iter_mut().filter(|it| it.at + it.lasts > late) {
                fault.lasts = late - fault.at;
                cut_short += 1;
            }
            let (whole, less) = (split(&whole), split(&less));
            assert_eq!((whole.0, &whole.1[..12]), (less.0, &less.1[..12]));
            assert_ne!(whole.1[12], less.1[12]);
        }
        assert!(cut_short > 0);
    }
}
