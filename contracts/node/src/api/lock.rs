//! `lock`: locks, one per key, that know their owner.

use super::{Api, Operation, Outcome, Profile, Returns, Route, Step, Turn, Workflow};
use crate::{Nanos, Op, Value};
use std::collections::BTreeMap;

/// Locks, one per key. A client that got a lock holds it for a moment, and releases it.
pub const LOCK: Profile = Profile {
    name: "lock",
    operations: &[
        // Its argument is a new name for the owner. Returns false if the lock is held.
        Operation::new("acquire", 100, |values, _| Value::Text(values.fresh().to_string())),
        // Follows each `acquire` that may have succeeded, with the same owner.
        Operation::new("release", 0, |_, _| Value::Nil),
        // Shows that the cluster serves.
        Operation::read("holder", 0).unmodelled(),
    ],
    read: "holder",
    write: None,
    model: Some("mutex"),
    checks: &["linearizable", "no-crash", "recovery"],
    spare: None,
};

pub(super) const APIS: &[Api] = &[Api {
    workflow: Some(Owners::start),
    handle: Some(("acquire", "release")),
    required: &["acquire", "release"],
    creating: &["acquire"],
    ..Api::new(
        LOCK,
        &[
            ("acquire", Returns::Whether),
            ("release", Returns::Returned),
            ("holder", Returns::Anything),
        ],
    )
}];

/// How long an owner holds its lock, so that others contend for it.
const HOLD: Nanos = Nanos::from_millis(20);

/// Each client releases the lock that it may have acquired. One without a response to that tries again instead of
/// its next `acquire`.
#[derive(Default)]
struct Owners(BTreeMap<usize, Owner>);

/// Each state has the release that the client owes.
enum Owner {
    Acquiring(Op),
    Holding(Op),
    Releasing(Op),
    Unreleased(Op),
}

impl Owners {
    fn start(can: &dyn Fn(&str) -> bool) -> Option<Box<dyn Workflow>> {
        can("release").then(|| Box::new(Owners::default()) as _)
    }

    fn release(&mut self, client: usize, release: Op) -> Step {
        self.0.insert(client, Owner::Releasing(release.clone()));
        Step::Send(release, Route::AsPlanned)
    }
}

impl Workflow for Owners {
    fn begin(&mut self, turn: &mut Turn<'_>, op: &Op) -> Step {
        if op.f == "acquire" {
            if let Some(Owner::Unreleased(release)) = self.0.remove(&turn.client) {
                return self.release(turn.client, release);
            }
            self.0.insert(
                turn.client,
                Owner::Acquiring(Op { f: "release".to_owned(), ..op.clone() }),
            );
        }
        Step::Send(op.clone(), Route::AsPlanned)
    }

    fn resume(&mut self, turn: &mut Turn<'_>, outcome: Outcome<'_>) -> Step {
        let (state, step) = match (self.0.remove(&turn.client), outcome) {
            (Some(Owner::Acquiring(release)), Outcome::Unknown) => {
                (Owner::Holding(release), Step::Wait(HOLD))
            }
            (Some(Owner::Acquiring(release)), Outcome::Ok { value, .. })
                if *value != Value::Bool(false) =>
            {
                (Owner::Holding(release), Step::Wait(HOLD))
            }
            (Some(Owner::Holding(release)), _) => return self.release(turn.client, release),
            (Some(Owner::Releasing(release)), Outcome::Unknown | Outcome::NotExecuted)
            | (Some(Owner::Unreleased(release)), _) => (Owner::Unreleased(release), Step::Done),
            _ => return Step::Done,
        };
        self.0.insert(turn.client, state);
        step
    }
}
