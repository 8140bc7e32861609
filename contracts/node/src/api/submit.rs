//! `submit`: work that a service accepts and must finish, such as orders and jobs.

use super::{Api, Operation, Outcome, Profile, Returns, Route, Step, Turn, Workflow};
use crate::{Nanos, NodeId, Op, Value};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// All values have as many digits, so that a search for one in a page finds no other.
const FIRST: u64 = 100_000;

/// Submissions, each of which is confirmed later. At the end of a run all are confirmed once more.
pub const SUBMIT: Profile = Profile {
    name: "submit",
    operations: &[
        // It may return the id that the service chose.
        Operation::new("submit", 50, |values, _| Value::Text((FIRST + values.fresh()).to_string()))
            .unmodelled(),
        // Returns whether the submission of its argument is done. With nil it only shows that the service responds.
        Operation::read("confirm", 50).unmodelled(),
    ],
    read: "confirm",
    write: None,
    model: None,
    checks: &["confirmation", "no-crash", "recovery"],
    spare: None,
};

pub(super) const APIS: &[Api] = &[Api {
    workflow: Some(|_| Some(Box::<Submissions>::default())),
    required: &["submit"],
    creating: &["submit"],
    ..Api::new(SUBMIT, &[("submit", Returns::Nothing), ("confirm", Returns::Whether)])
}];

/// The pause between two rounds is this fraction of the drain's time so far, within these bounds.
const FRACTION: u64 = 8;
const PAUSES: (Nanos, Nanos) = (Nanos::from_millis(200), Nanos::from_secs(10));
/// Most rounds end after a few submissions that are not done, because asking for a whole backlog would keep the service
/// from working it off. That number doubles while nothing gets done, so that lost ones hide no others.
const MISSES: (usize, usize) = (2, 20);
/// Its limit in a drain that was started again, which may last for minutes.
const LATE_MISSES: usize = 4;

/// Gives each `confirm` a submission that was acknowledged.
#[derive(Default)]
struct Submissions {
    /// As their `confirm`.
    acknowledged: Vec<Op>,
    confirms: usize,
    submitting: BTreeMap<usize, Op>,
    drain: Option<Drain>,
    /// The values that a drain has seen done.
    finished: BTreeSet<Value>,
}

/// Rounds of a `confirm` for each submission that the drain has not seen done, at one node after the other.
struct Drain {
    node: NodeId,
    /// The first is under way.
    round: VecDeque<Op>,
    undone: Vec<Op>,
    round_began: Nanos,
    began: Nanos,
    misses: usize,
    most_misses: usize,
    /// Whether the round asks for all, as the first does and any that may be the last.
    is_complete: bool,
    /// When a submission was last found done.
    progress: Nanos,
}

impl Submissions {
    /// By turns a recent one, and any.
    fn next_to_confirm(&mut self) -> Option<Op> {
        self.confirms += 1;
        let newest = self.acknowledged.len().checked_sub(1)?;
        let age =
            if self.confirms.is_multiple_of(2) { self.confirms / 2 } else { self.confirms % 7 };
        self.acknowledged.get(newest - age * 5 % (newest + 1)).cloned()
    }
}

impl Drain {
    /// It ends when all are done, or after a round that began when none had become done for the time to recover.
    fn step(&mut self, turn: &Turn<'_>) -> Step {
        if !self.is_complete && self.undone.len() >= self.misses {
            self.undone.extend(self.round.drain(..));
        }
        if let Some(confirm) = self.round.front() {
            return Step::Send(confirm.clone(), Route::Prefer(self.node));
        } else if self.undone.is_empty()
            || (self.is_complete && self.round_began >= self.progress + turn.recovery)
        {
            return Step::Done;
        }
        self.round = std::mem::take(&mut self.undone).into();
        let has_progressed = self.progress >= self.round_began;
        self.misses =
            if has_progressed { MISSES.0 } else { (self.misses * 2).min(self.most_misses) };
        let left = (self.progress + turn.recovery).saturating_sub(turn.now);
        let pause = ((turn.now - self.began) / FRACTION)
            .min(turn.recovery / 2)
            .min(left)
            .clamp(PAUSES.0, PAUSES.1);
        (self.node, self.round_began) = (NodeId(self.node.0 % turn.nodes + 1), turn.now + pause);
        self.is_complete = self.round_began >= self.progress + turn.recovery;
        Step::Wait(pause)
    }
}

impl Workflow for Submissions {
    fn begin(&mut self, turn: &mut Turn<'_>, op: &Op) -> Step {
        let confirm = if op.f == SUBMIT.read {
            self.next_to_confirm()
        } else {
            self.submitting.insert(turn.client, op.clone());
            None
        };
        Step::Send(confirm.unwrap_or_else(|| op.clone()), Route::AsPlanned)
    }

    fn resume(&mut self, turn: &mut Turn<'_>, outcome: Outcome<'_>) -> Step {
        if let (Some(op), Outcome::Ok { .. }) = (self.submitting.remove(&turn.client), outcome) {
            self.acknowledged.push(Op { f: SUBMIT.read.to_owned(), ..op });
        }
        let Some(drain) = &mut self.drain else { return Step::Done };
        match (outcome, drain.round.pop_front_if(|_| outcome != Outcome::Waited)) {
            (Outcome::Ok { value: Value::Bool(true), .. }, confirm) => {
                drain.progress = turn.now;
                self.finished.extend(confirm.map(|op| op.value));
            }
            (_, confirm) => drain.undone.extend(confirm),
        }
        drain.step(turn)
    }

    fn add_work(&mut self, sent: &Op) {
        if let Some(drain) = &mut self.drain {
            drain.round.push_front(Op { f: SUBMIT.read.to_owned(), ..sent.clone() });
        }
    }

    fn is_finished(&self, message: &Value) -> bool {
        self.finished.contains(message)
    }

    fn has_pending_work(&self) -> bool {
        self.drain.as_ref().is_some_and(|drain| !drain.undone.is_empty())
    }

    fn drains(&self) -> bool {
        true
    }

    fn drain(&mut self, turn: &mut Turn<'_>) -> Step {
        let most_misses = if self.drain.is_some() { LATE_MISSES } else { MISSES.1 };
        let pending = self.drain.take().map_or_else(|| self.acknowledged.clone(), |it| it.undone);
        let drain = self.drain.insert(Drain {
            node: NodeId(1),
            round: pending.into(),
            began: turn.now,
            misses: MISSES.0,
            most_misses,
            undone: Vec::new(),
            round_began: turn.now,
            is_complete: true,
            progress: turn.now,
        });
        drain.step(turn)
    }
}

#[cfg(test)]
mod tests {
    use super::{Nanos, NodeId, Op, Outcome, Step, Submissions, Turn, Value, Workflow};

    /// Drains 500 submissions, each of which is done at the given time. Returns how many it saw done, and its requests.
    fn drain(done_at: impl Fn(u64) -> Option<Nanos>) -> (usize, usize) {
        let confirm = |it| Op { f: "confirm".to_owned(), key: Value::Nil, value: Value::Int(it) };
        let mut all =
            Submissions { acknowledged: (0..500).map(confirm).collect(), ..Submissions::default() };
        let mut turn = Turn {
            client: 0,
            now: Nanos::ZERO,
            is_healed: true,
            keys: &[],
            nodes: 1,
            recovery: Nanos::from_secs(3),
            disconnects: false,
        };
        let (mut step, mut done, mut requests) = (all.drain(&mut turn), 0, 0);
        loop {
            step = match step {
                Step::Send(Op { value: Value::Int(number), .. }, _) => {
                    let is_done = done_at(number as u64).is_some_and(|at| at <= turn.now);
                    (done, requests) = (done + usize::from(is_done), requests + 1);
                    let value = &Value::Bool(is_done);
                    all.resume(&mut turn, Outcome::Ok { value, node: NodeId(1) })
                }
                Step::Wait(time) => {
                    turn.now += time;
                    all.resume(&mut turn, Outcome::Waited)
                }
                _ => return (done, requests),
            };
        }
    }

    #[test]
    fn a_backlog_is_not_asked_for_in_every_round() {
        let (done, requests) = drain(|number| Some(Nanos::from_millis(100 * number)));
        assert!(done == 500 && requests < 1200, "{done} in {requests} requests");
    }

    #[test]
    fn lost_submissions_hide_no_others() {
        let done_at = |number| (number >= 100).then(|| Nanos::from_millis(20 * number));
        assert_eq!(drain(done_at).0, 400);
    }
}
