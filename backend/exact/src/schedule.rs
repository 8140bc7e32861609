//! What a guest reads during a run, and when.
//!
//! It reads a part of its plan at each checkpoint. Their times are the same for all plans, so plans that differ only
//! late give the same inputs until then. Other noise is an input of its own, at its exact time: all that the guest
//! knows of it before is when to read next.

use super::protocol::{Input, Time};
use chaos_backend_process::process::cluster::Change;
use chaos_node::Nanos;
use chaos_plan::plan::{Parts, Plan};
use chaos_run::driver::Keep;
use std::collections::VecDeque;

/// The time between checkpoints. Each costs the guest five system calls.
const STEP: Nanos = Nanos::from_millis(100);

/// Later steps are this fraction of the time so far, so that a run of a day has fewer than 700 checkpoints.
const FRACTION: u64 = 64;

/// The inputs of a run, without end.
pub(super) struct Schedule {
    parts: Parts,
    /// The time of the next part.
    checkpoint: Nanos,
    changes: VecDeque<(Nanos, Change)>,
}

impl Schedule {
    /// Also returns the head of the plan. The run stops at `end`.
    pub(super) fn of(plan: &Plan, end: Option<Nanos>) -> (Plan, Schedule) {
        let (head, parts) = plan.split();
        let noise = plan.noise.iter().filter(|it| end.is_none_or(|end| it.at <= end));
        let mut changes: VecDeque<_> = noise
            .map(|it| (it.at, Change::Branch { seed: it.seed, keep: it.keep.unwrap_or(Keep::All) }))
            .collect();
        changes.extend(end.map(|end| (end, Change::End)));
        (head, Schedule { parts, checkpoint: Nanos::ZERO, changes })
    }

    /// Whether only empty parts follow.
    pub(super) fn is_exhausted(&self) -> bool {
        self.parts.is_empty() && self.changes.is_empty()
    }

    /// The plan's time of the next input.
    pub(super) fn time(&self) -> Nanos {
        self.changes.front().map_or(self.checkpoint, |(at, _)| self.checkpoint.min(*at))
    }

    pub(super) fn next(&mut self) -> Input {
        let change = match self.changes.pop_front_if(|(at, _)| *at < self.checkpoint) {
            Some((_, change)) => change,
            None => {
                self.checkpoint += STEP.max(self.checkpoint / FRACTION);
                Change::Part(self.parts.before(self.checkpoint))
            }
        };
        Input { change, next: Time(self.time()) }
    }
}

#[cfg(test)]
mod tests {
    use super::{Nanos, Plan, Schedule};
    use chaos_plan::plan::Noise;
    use chaos_plan::testing::plan;

    fn inputs(plan: &Plan) -> Vec<(Nanos, String)> {
        let (mut schedule, mut inputs) = (Schedule::of(plan, None).1, Vec::new());
        while !schedule.is_exhausted() {
            inputs.push((schedule.time(), serde_json::to_string(&schedule.next()).unwrap()));
        }
        inputs
    }

    #[test]
    fn other_noise_changes_only_digits_before_its_time() {
        let plain = Plan { duration: Nanos::from_secs(1), ..plan() };
        for at in [0, 300, 345].map(Nanos::from_millis) {
            let noisy =
                inputs(&Plan { noise: vec![Noise { at, seed: 7, keep: None }], ..plain.clone() });
            let (plain, place) = (inputs(&plain), at.as_millis() as usize / 100);
            assert_eq!(noisy[..place], plain[..place]);
            assert_eq!(noisy[place].1.len(), plain[place].1.len());
            assert!(noisy[place + 1].0 == at && noisy[place + 1].1.contains("\"seed\":7"));
            assert_eq!(noisy[place + 2..], plain[place + 1..]);
        }
    }

    #[test]
    fn the_longest_run_has_few_checkpoints() {
        assert!(inputs(&Plan { duration: Nanos::from_secs(24 * 3600), ..plan() }).len() < 700);
    }
}
