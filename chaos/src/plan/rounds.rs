//! The loop of a derived script.
//!
//! A plan has every step of every round, as it has those of a workload's `repeat`. Rounds differ only in the values that
//! they write, so the loop can be recognized, and a reader sees one round.

use super::Plan;
use super::script::{Act, ScriptStep};
use chaos_node::Value;

/// A script with fewer equal parts is no loop: its values may matter.
pub(crate) const MIN_ROUNDS: usize = 20;

impl Plan {
    /// The steps of the first round, which are all steps unless the script is a loop.
    pub(crate) fn round(&self) -> &[ScriptStep] {
        let steps = &self.script;
        if !self.is_derived_script() {
            return steps;
        }
        let acts: Vec<_> = steps.iter().map(|step| step.act.without_value()).collect();
        let is_period =
            |length: &usize| acts.chunks(*length).all(|round| *round == acts[..*length]);
        &steps[..(1..=steps.len() / MIN_ROUNDS).find(is_period).unwrap_or(steps.len())]
    }

    /// How often the script repeats its [round](Plan::round). None if it is no loop.
    pub(crate) fn rounds(&self) -> Option<usize> {
        self.script.len().checked_div(self.round().len()).filter(|rounds| *rounds > 1)
    }
}

impl Act {
    /// In a workload, such a step writes a new value each time.
    pub(crate) fn without_value(&self) -> Act {
        let mut act = self.clone();
        if let Act::Send { operation, .. } = &mut act {
            operation.op.value = Value::Nil;
        }
        act
    }
}
