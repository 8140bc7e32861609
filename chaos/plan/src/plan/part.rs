//! Splits a plan into parts that a run receives over time, so that its execution so far cannot depend on the rest of the plan.
//!
//! The *head* has what a run needs from the start. Operations, faults and the ending follow shortly before
//! they are due. So two plans that differ only from some time on have the same head, and the same parts until
//! then. Even a fault's duration arrives only when the fault ends, because shortening a plan shortens the
//! active faults. The steps of a script have no times, so the run asks for the next ones when it needs them.

use super::rounds::MIN_REPETITIONS;
use super::script::{Act, ScriptStep};
use super::{ClientPlan, Ending, Faults, Plan, PlannedFault, PlannedOperation};
use crate::faults::NodeSpec;
use chaos_node::{Nanos, NodeId};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// Stands for a duration that the run has not been told yet: the plan's `duration`, or a fault's `lasts`.
pub const OPEN_ENDED: Nanos = Nanos::MAX;

/// The operations and faults of a plan that fall into one interval of time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Part {
    /// Each operation with the index of its client.
    pub operations: Vec<(usize, PlannedOperation)>,
    pub faults: Vec<PlannedFault>,
    /// How long faults of this or an earlier part last, by their index in the plan.
    pub lengths: Vec<(usize, Nanos)>,
    /// The ending of the plan. Only the last part has it.
    pub ending: Option<LastPart>,
}

/// The end of a plan: when its faults end, and the final test with nodes killed (`drill`) or cut off (`tour`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastPart {
    pub duration: Nanos,
    pub drill: Vec<NodeSpec>,
    pub tour: Vec<Vec<NodeId>>,
}

/// The items of a plan that a run has not received yet, each with the time at which the run needs it.
#[derive(Debug, Default)]
pub struct Parts {
    operations: VecDeque<(Nanos, (usize, PlannedOperation))>,
    faults: VecDeque<(Nanos, PlannedFault)>,
    lengths: VecDeque<(Nanos, (usize, Nanos))>,
    ending: Option<LastPart>,
    /// The script's steps that the run did not get at its start, in the groups in which it requests them.
    pub steps: Vec<Vec<ScriptStep>>,
}

/// A group of steps is about `1 / STEP_FRACTION` as long as all steps before it, so that a long script has few groups.
const STEP_FRACTION: usize = 64;

impl Plan {
    /// Splits the plan into its *head*, which a run needs at its start, and the rest. Both omit `noise` and `machine`.
    pub fn split(&self) -> (Plan, Parts) {
        use std::mem::{replace, take};
        let mut head = self.clone().with_lineage(None);
        (head.exact.noise, head.exact.machine, head.load.focus) = (Vec::new(), None, None);
        if !head.script().is_empty() {
            let mut steps = self.groups_of_steps();
            head.set_script(steps.remove(0));
            return (head, Parts { steps, ..Parts::default() });
        }
        let mut operations = Vec::new();
        for (client, ClientPlan { operations: own }) in head.load.clients.iter_mut().enumerate() {
            let own = take(own).into_iter().map(|operation| (operation.at, (client, operation)));
            operations.extend(in_order(own.collect()));
        }
        let (mut faults, mut lengths) = (Vec::new(), Vec::new());
        for (index, fault) in self.faults().iter().cloned().enumerate() {
            lengths.push((fault.at + fault.lasts, (index, fault.lasts)));
            faults.push((fault.at, PlannedFault { lasts: OPEN_ENDED, ..fault }));
        }
        operations.sort_by_key(|(at, _)| *at);
        lengths.sort_by_key(|(at, _)| *at);
        let ending = LastPart {
            duration: replace(&mut head.schedule.duration, OPEN_ENDED),
            drill: self.drill().to_vec(),
            tour: self.tour().to_vec(),
        };
        (head.schedule.faults, head.schedule.ending) = (Faults::None, Ending::None);
        let (operations, faults) = (operations.into(), in_order(faults).into());
        let (lengths, ending) = (lengths.into(), Some(ending));
        (head, Parts { operations, faults, lengths, ending, steps: Vec::new() })
    }

    /// Splits the script into the groups that a run receives. A `watch` stays in one group with the fault it triggers.
    fn groups_of_steps(&self) -> Vec<Vec<ScriptStep>> {
        let (mut groups, mut group) = (Vec::new(), Vec::new());
        let (mut length, mut is_watching) = (self.steps_in_head(), false);
        for (index, step) in self.script().iter().enumerate() {
            group.push(step.clone());
            match step.act {
                Act::Watch { .. } => is_watching = true,
                Act::Inject { .. } => is_watching = false,
                _ => {}
            }
            if (group.len() >= length && !is_watching) || index + 1 == self.script().len() {
                groups.push(std::mem::take(&mut group));
                length = 1 + index / STEP_FRACTION;
            }
        }
        groups
    }

    /// How many steps a run gets at its start: enough to recognize a loop, and all that the boot must prepare for.
    fn steps_in_head(&self) -> usize {
        let needs_preparation = |step: &ScriptStep| match &step.act {
            Act::Inject { fault, .. } => fault.affects_syncs(),
            act => matches!(act, Act::Submit { .. } | Act::Count),
        };
        if self.has_written_steps() {
            self.script().len()
        } else {
            let prepared = self.script().iter().rposition(needs_preparation).unwrap_or(0) + 1;
            let round = self.round().len();
            if round < self.script().len() {
                prepared.next_multiple_of(round).max(round * MIN_REPETITIONS)
            } else {
                prepared
            }
        }
    }
}

/// Makes the times ascending without reordering the items, which an edited plan may list out of order. Times only move earlier.
fn in_order<T>(mut items: Vec<(Nanos, T)>) -> Vec<(Nanos, T)> {
    for index in (1..items.len()).rev() {
        items[index - 1].0 = items[index - 1].0.min(items[index].0);
    }
    items
}

impl Parts {
    /// Removes and returns the items that a run needs before this time.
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
