//! `submit`: work that a service accepts and must finish, such as orders and jobs.

use super::{Api, Operation, Outcome, Profile, Returns, Route, Step, Turn, Workflow};
use crate::{Nanos, NodeId, Op, Value};
use std::collections::{BTreeMap, VecDeque};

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

/// How often the drain asks for submissions that are not done.
const POLL: Nanos = Nanos::from_millis(200);

/// Gives each `confirm` a submission that was acknowledged.
#[derive(Default)]
struct Submissions {
    /// As their `confirm`.
    acknowledged: Vec<Op>,
    confirms: usize,
    submitting: BTreeMap<usize, Op>,
    drain: Option<Drain>,
}

/// Rounds of a `confirm` for each submission that the drain has not seen done, at one node after the other.
struct Drain {
    node: NodeId,
    /// The first is under way.
    round: VecDeque<Op>,
    undone: Vec<Op>,
    round_began: Nanos,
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
        if let Some(confirm) = self.round.front() {
            return Step::Send(confirm.clone(), Route::Prefer(self.node));
        } else if self.undone.is_empty() || self.round_began >= self.progress + turn.recovery {
            return Step::Done;
        }
        self.round = std::mem::take(&mut self.undone).into();
        (self.node, self.round_began) = (NodeId(self.node.0 % turn.nodes + 1), turn.now + POLL);
        Step::Wait(POLL)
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
            (Outcome::Ok { value: Value::Bool(true), .. }, _) => drain.progress = turn.now,
            (_, confirm) => drain.undone.extend(confirm),
        }
        drain.step(turn)
    }

    fn drains(&self) -> bool {
        true
    }

    fn drain(&mut self, turn: &mut Turn<'_>) -> Step {
        let drain = self.drain.insert(Drain {
            node: NodeId(1),
            round: self.acknowledged.clone().into(),
            undone: Vec::new(),
            round_began: turn.now,
            progress: turn.now,
        });
        drain.step(turn)
    }
}
