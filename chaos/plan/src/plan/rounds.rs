//! The repetitions in a script that chaos derived from a failure: a loop around all steps, and bursts of one operation.
//!
//! A plan lists every step of every repetition, as it does for a workload's `repeat`. Repetitions differ only in the values that they
//! write, so they can be recognized, and reports print just one. A *round* is one iteration of the loop.

use super::Plan;
use super::script::{Act, ScriptStep};
use chaos_node::Value;

/// The minimum number of repetitions that reports fold. Fewer are printed one by one, because their values may matter.
pub const MIN_REPETITIONS: usize = 20;

impl Plan {
    /// The steps of the first iteration if the script is a loop, and otherwise all steps.
    pub fn round(&self) -> &[ScriptStep] {
        let steps = self.script();
        if !self.is_derived_script() {
            return steps;
        }
        let acts: Vec<_> = steps.iter().map(|step| step.act.without_value()).collect();
        let is_period =
            |length: &usize| acts.chunks(*length).all(|round| *round == acts[..*length]);
        &steps[..(1..=steps.len() / MIN_REPETITIONS).find(is_period).unwrap_or(steps.len())]
    }

    /// How often the script repeats its [round](Plan::round), the body of its loop. None if the script is not a loop.
    pub fn rounds(&self) -> Option<usize> {
        self.script().len().checked_div(self.round().len()).filter(|rounds| *rounds > 1)
    }

    /// One iteration of the script, grouped as reports print it. Each group is a single step, or a burst of equal sends.
    pub fn folded_round(&self) -> Vec<&[ScriptStep]> {
        let round = self.round();
        if !self.is_derived_script() {
            return round.chunks(1).collect();
        }
        let is_loop = round.len() < self.script().len();
        let is_same_send = |one: &ScriptStep, next: &ScriptStep| {
            matches!(one.act, Act::Send { .. })
                && one.act.without_value() == next.act.without_value()
        };
        let mut parts = Vec::new();
        for equal in round.chunk_by(is_same_send) {
            if is_loop || equal.len() >= MIN_REPETITIONS {
                parts.push(equal);
            } else {
                parts.extend(equal.chunks(1));
            }
        }
        parts
    }
}

impl Act {
    /// This step without the value that it writes. In a workload, such a step writes a new value each time.
    pub fn without_value(&self) -> Act {
        let mut act = self.clone();
        if let Act::Send { operation, .. } = &mut act {
            operation.op.value = Value::Nil;
        }
        act
    }
}
