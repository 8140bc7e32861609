//! What a guest reads during a run, and when.
//!
//! It reads a part of its plan at each checkpoint. Their times are the same for all plans, so plans that differ only
//! late give the same inputs until then. Other noise is an input of its own, at its exact time: all that the guest
//! knows of it before is when to read next. Generated steps follow when the guest asks for them.

use super::prefixes::Prefix;
use super::protocol::{Input, Report, Time};
use chaos_backend_process::cluster::Change;
use chaos_node::Nanos;
use chaos_plan::plan::{Parts, Plan};
use chaos_run::driver::Keep;
use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};
use std::collections::VecDeque;

/// The time between checkpoints. Each costs the guest five system calls.
const STEP: Nanos = Nanos::from_millis(100);

/// Later steps are this fraction of the time so far, so that a run of a day has fewer than 700 checkpoints.
const FRACTION: u64 = 64;

/// How many inputs of each kind a guest has read.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Position {
    checkpoints: usize,
    steps: usize,
}

/// The inputs of a run as JSON, for a guest at any position.
pub(super) struct Schedule {
    /// With their times. It grows on demand, because checkpoints have no end.
    checkpoints: Vec<(Nanos, Box<RawValue>)>,
    later: Checkpoints,
    /// The last group is empty.
    steps: Vec<Box<RawValue>>,
    /// Whether similar runs differ in their steps, rather than at a checkpoint.
    branches_at_steps: bool,
}

impl Schedule {
    /// Also returns the head of the plan. The run stops at `end`.
    pub(super) fn of(plan: &Plan, end: Option<Nanos>) -> (Plan, Schedule) {
        let (head, mut parts) = plan.split();
        let steps =
            std::mem::take(&mut parts.steps).iter().chain([&Vec::new()]).map(json).collect();
        let later = Checkpoints::new(plan, parts, end);
        let branches_at_steps = later.is_exhausted() && plan.has_generated_steps();
        let mut schedule = Schedule { checkpoints: Vec::new(), later, steps, branches_at_steps };
        while !schedule.later.is_exhausted() {
            schedule.extend();
        }
        (head, schedule)
    }

    /// For each point where runs may branch, all that the guest has read by then. It includes all steps if runs branch at
    /// checkpoints, because the times of steps are unknown.
    pub(super) fn prefixes(&self, mut prefix: Prefix) -> Vec<Prefix> {
        let mut read = |input: &RawValue| {
            let next = prefix.then(input.get().as_bytes());
            std::mem::replace(&mut prefix, next)
        };
        if self.branches_at_steps {
            return self.steps.iter().map(|input| read(input)).collect();
        }
        for input in &self.steps {
            read(input);
        }
        self.checkpoints.iter().map(|(_, input)| read(input)).collect()
    }

    /// The report of a guest that waits at one of the [prefixes](Schedule::prefixes).
    pub(super) fn report_at_branch(&self) -> Report {
        if self.branches_at_steps { Report::NeedsSteps } else { Report::Checkpoint }
    }

    /// The index of the prefix at which a guest with this report waits.
    pub(super) fn branch(&self, report: &Report, position: Position) -> Option<usize> {
        match (report, self.branches_at_steps) {
            (Report::NeedsSteps, true) => Some(position.steps),
            (Report::Checkpoint, false) => Some(position.checkpoints),
            _ => None,
        }
    }

    /// The plan's time of the next checkpoint.
    pub(super) fn time(&mut self, position: Position) -> Nanos {
        self.checkpoint(position.checkpoints).0
    }

    /// The input that this report asks for, if it is a part of the plan.
    pub(super) fn input(&mut self, report: &Report, position: &mut Position) -> Option<&RawValue> {
        match report {
            Report::Checkpoint => {
                position.checkpoints += 1;
                Some(&self.checkpoint(position.checkpoints - 1).1)
            }
            Report::NeedsSteps => {
                position.steps += 1;
                Some(self.steps.get(position.steps - 1)?)
            }
            _ => None,
        }
    }

    fn checkpoint(&mut self, index: usize) -> &(Nanos, Box<RawValue>) {
        while self.checkpoints.len() <= index {
            self.extend();
        }
        &self.checkpoints[index]
    }

    fn extend(&mut self) {
        self.checkpoints.push((self.later.time(), json(&self.later.next())));
    }
}

fn json(input: &impl Serialize) -> Box<RawValue> {
    to_raw_value(input).expect("all parts of a plan are JSON")
}

/// The inputs that have a time, without end.
struct Checkpoints {
    parts: Parts,
    /// The time of the next part.
    checkpoint: Nanos,
    changes: VecDeque<(Nanos, Change)>,
}

impl Checkpoints {
    fn new(plan: &Plan, parts: Parts, end: Option<Nanos>) -> Checkpoints {
        let noise = plan.exact.noise.iter().filter(|it| end.is_none_or(|end| it.at <= end));
        let mut changes: VecDeque<_> = noise
            .map(|it| (it.at, Change::Branch { seed: it.seed, keep: it.keep.unwrap_or(Keep::All) }))
            .collect();
        changes.extend(end.map(|end| (end, Change::End)));
        Checkpoints { parts, checkpoint: Nanos::ZERO, changes }
    }

    /// Whether only empty parts follow.
    fn is_exhausted(&self) -> bool {
        self.parts.is_empty() && self.changes.is_empty()
    }

    /// The plan's time of the next input.
    fn time(&self) -> Nanos {
        self.changes.front().map_or(self.checkpoint, |(at, _)| self.checkpoint.min(*at))
    }

    fn next(&mut self) -> Input {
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
    use super::{Nanos, Plan, Prefix, Schedule};
    use chaos_plan::plan::Noise;
    use chaos_plan::plan::script::{Act, ScriptStep};
    use chaos_plan::testing::plan;

    fn inputs(plan: &Plan) -> Vec<(Nanos, String)> {
        let inputs = Schedule::of(plan, None).1.checkpoints.into_iter();
        inputs.map(|(time, input)| (time, input.get().to_owned())).collect()
    }

    #[test]
    fn other_noise_changes_only_digits_before_its_time() {
        let plain = plan().with_duration(Nanos::from_secs(1));
        for at in [0, 300, 345].map(Nanos::from_millis) {
            let noisy = inputs(
                &plain
                    .clone()
                    .edited(|new| new.exact.noise = vec![Noise { at, seed: 7, keep: None }]),
            );
            let (plain, place) = (inputs(&plain), at.as_millis() as usize / 100);
            assert_eq!(noisy[..place], plain[..place]);
            assert_eq!(noisy[place].1.len(), plain[place].1.len());
            assert!(noisy[place + 1].0 == at && noisy[place + 1].1.contains("\"seed\":7"));
            assert_eq!(noisy[place + 2..], plain[place + 1..]);
        }
    }

    #[test]
    fn scripts_share_their_first_steps_unless_they_differ_at_a_time() {
        let prefixes = |waits: [u64; 4], end| {
            let wait = |time| ScriptStep::new(0, Act::Wait { time: Nanos::from_secs(time) });
            let plan = plan().with_script(waits.map(wait).into());
            Schedule::of(&plan, end).1.prefixes(Prefix::default())
        };
        let shared = |end| {
            let pairs = prefixes([1, 2, 3, 4], end).into_iter().zip(prefixes([1, 2, 5, 4], end));
            pairs.filter(|(one, other)| one == other).count()
        };
        assert_eq!([None, Some(Nanos::from_secs(9))].map(shared), [2, 0]);
    }

    #[test]
    fn the_longest_run_has_few_checkpoints() {
        assert!(inputs(&plan().with_duration(Nanos::from_secs(24 * 3600))).len() < 700);
    }
}
