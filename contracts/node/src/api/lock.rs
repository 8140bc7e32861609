//! `lock`: locks, one per key, that know their owner and may expire.
//!
//! A client releases each lock that it may have acquired. With a lease, some owners hold their lock for most of it,
//! renew it, return after it has expired, or die. In the end the reader acquires each lock.

use super::{Api, Operation, Outcome, Profile, Returns, Route, Step, Turn, Workflow};
use crate::{Nanos, Op, Rng, Value};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The operation that takes a lock.
pub const ACQUIRE: &str = "acquire";
/// The operation that gives it back.
pub const RELEASE: &str = "release";
/// The operation that extends its lease.
pub const RENEW: &str = "renew";

/// Locks, one per key. A client that got a lock holds it for a moment, and releases it.
pub const LOCK: Profile = Profile {
    name: "lock",
    operations: &[
        // Its argument is a new name for the owner. Returns false if the lock is held.
        Operation::new(ACQUIRE, 100, |values, _| Value::Text(values.fresh().to_string())),
        // Follows each `acquire` that may have succeeded, with the same owner.
        Operation::new(RELEASE, 0, |_, _| Value::Nil),
        // Shows that the cluster serves.
        Operation::read("holder", 0).unmodelled(),
        // Starts the lease of its owner anew. Returns false if that no longer holds the lock.
        Operation::new(RENEW, 0, |_, _| Value::Nil),
    ],
    read: "holder",
    write: None,
    model: Some("mutex"),
    checks: &["mutual-exclusion", "lock-liveness", "no-crash", "recovery"],
    spare: None,
};

pub(super) const APIS: &[Api] = &[Api {
    workflow: Some(Owners::start),
    handle: Some((ACQUIRE, RELEASE)),
    required: &[ACQUIRE, RELEASE],
    creating: &[ACQUIRE],
    ..Api::new(
        LOCK,
        &[
            (ACQUIRE, Returns::Whether),
            (RELEASE, Returns::Returned),
            ("holder", Returns::Anything),
            (RENEW, Returns::Whether),
        ],
    )
}];

/// How long an owner holds its lock, so that others contend for it.
const HOLD: Nanos = Nanos::from_millis(20);

/// The least pause between two rounds of the drain.
const POLL: Nanos = Nanos::from_millis(200);
/// The owners of the drain have higher numbers, which no client reaches.
const FINAL_OWNERS: u64 = 20_000_000;

/// Whether this owner was to acquire its lock after all clients had finished.
#[must_use]
pub fn is_final_owner(owner: &str) -> bool {
    owner.parse().is_ok_and(|number: u64| number > FINAL_OWNERS)
}

/// What a plan says about its locks.
#[derive(Clone, Copy, Debug, Default)]
pub struct LockTerms {
    /// How long a lock is held without a renewal.
    pub lease: Option<Nanos>,
    /// The number of the plan's own clients.
    pub clients: usize,
    /// Whether each lock is acquired in the end.
    pub drains: bool,
    /// Whether a release needs an id from the response to its `acquire`.
    pub releases_by_id: bool,
    /// Whether a client goes on acquiring locks while its release is refused. A lock may refuse a former owner for ever.
    pub defers_releases: bool,
    /// Whether the reader renews each lock that it gets, to show that renewals work.
    pub tries_renewal: bool,
}

/// A client without a response to its release tries that again instead of its next `acquire`, unless the lock expires.
#[derive(Default)]
struct Owners {
    terms: LockTerms,
    renews: bool,
    clients: BTreeMap<usize, Owner>,
    /// By key, the owners that got the lock and have not certainly released it.
    unreleased: BTreeMap<Value, BTreeSet<Value>>,
    /// Those without a response to their `acquire`, which may take effect even after its release.
    indeterminate: BTreeMap<Value, BTreeSet<Value>>,
    /// By client, the refused releases. It tries one again after each `acquire`.
    deferred: BTreeMap<usize, Deferred>,
    drain: Option<Drain>,
}

#[derive(Default)]
struct Deferred {
    releases: VecDeque<Op>,
    is_due: bool,
}

/// Each state has the release that the client owes.
enum Owner {
    Acquiring(Op),
    /// With the steps before that release.
    Holding(Op, VecDeque<Step>),
    Releasing(Op),
    Unreleased(Op),
}

/// Rounds of one `acquire` for each pending lock. After a refusal, all of its possible owners release it. A lease must
/// expire instead, and the first owner dies to show that.
#[derive(Default)]
struct Drain {
    pending: BTreeSet<Value>,
    round: VecDeque<Op>,
    sent: Option<Op>,
    /// The first round that begins after this time is the last.
    deadline: Nanos,
    is_last_round: bool,
    owners: u64,
    has_abandoned: bool,
}

fn operation(f: &str, key: &Value, owner: &Value) -> Op {
    Op { f: f.to_owned(), key: key.clone(), value: owner.clone() }
}

fn has_succeeded(outcome: Outcome<'_>) -> bool {
    matches!(outcome, Outcome::Ok { value, .. } if *value != Value::Bool(false))
}

impl Owners {
    fn start(can: &dyn Fn(&str) -> bool) -> Option<Box<dyn Workflow>> {
        can(RELEASE).then(|| Box::new(Owners { renews: can(RENEW), ..Owners::default() }) as _)
    }

    fn release(&mut self, client: usize, release: Op) -> Step {
        self.clients.insert(client, Owner::Releasing(release.clone()));
        Step::Send(release, Route::AsPlanned)
    }

    fn tries_renewal(&self, client: usize) -> bool {
        self.terms.tries_renewal && client > self.terms.clients
    }

    /// What an owner does after its first moment. That depends only on its name, so shrinking does not change it.
    fn tenure(&self, client: usize, Op { key, value, .. }: &Op) -> VecDeque<Step> {
        let renew = || {
            Vec::from_iter(
                self.renews.then(|| Step::Send(operation(RENEW, key, value), Route::AsPlanned)),
            )
        };
        if self.tries_renewal(client) {
            return renew().into();
        }
        // One client always contends.
        let (Some(lease), true) = (self.terms.lease, (1..self.terms.clients).contains(&client))
        else {
            return VecDeque::new();
        };
        let quarters = |count| vec![Step::Wait(lease / 4); count];
        match Rng::stream(0, &value.plain()).below(8) {
            0 => quarters(3),
            1 => [quarters(2), renew(), quarters(3)].concat(),
            2 => [quarters(5), renew(), quarters(1)].concat(),
            3 => vec![Step::Done],
            _ => Vec::new(),
        }
        .into()
    }

    fn acquired(&mut self, op: &Op, outcome: Outcome<'_>) {
        let owners = match outcome {
            Outcome::Unknown => &mut self.indeterminate,
            _ if has_succeeded(outcome) => &mut self.unreleased,
            _ => return,
        };
        owners.entry(op.key.clone()).or_default().insert(op.value.clone());
    }

    /// Whether nobody can free a lock, because the response with its id may have been lost.
    fn is_orphaned(&self, key: &Value) -> bool {
        self.terms.releases_by_id
            && self.terms.lease.is_none()
            && self.indeterminate.contains_key(key)
    }

    fn continue_drain(
        &mut self,
        drain: &mut Drain,
        turn: &mut Turn<'_>,
        outcome: Outcome<'_>,
    ) -> Step {
        if let Some(sent) = drain.sent.take()
            && sent.f == ACQUIRE
        {
            self.acquired(&sent, outcome);
            let release = |owner| operation(RELEASE, &sent.key, owner);
            if has_succeeded(outcome)
                && !drain.has_abandoned
                && let Some(lease) = self.terms.lease
            {
                (drain.has_abandoned, drain.is_last_round, turn.disconnects) = (true, false, true);
                drain.deadline = turn.now + turn.recovery + lease;
            } else if has_succeeded(outcome) {
                drain.pending.remove(&sent.key);
                drain.round.push_front(release(&sent.value));
            } else if outcome == Outcome::Unknown {
                drain.round.push_front(release(&sent.value));
            } else if self.terms.lease.is_none() {
                for owners in [&self.unreleased, &self.indeterminate] {
                    drain.round.extend(owners.get(&sent.key).into_iter().flatten().map(release));
                }
            }
        }
        if outcome == Outcome::Waited {
            drain.is_last_round = turn.now > drain.deadline;
            for key in &drain.pending {
                drain.owners += 1;
                let owner = Value::Text((FINAL_OWNERS + drain.owners).to_string());
                drain.round.push_back(operation(ACQUIRE, key, &owner));
            }
        }
        match drain.round.pop_front() {
            Some(op) => Step::Send(drain.sent.insert(op).clone(), Route::AsPlanned),
            None if drain.pending.is_empty() || drain.is_last_round => Step::Done,
            None => Step::Wait(POLL.max(self.terms.lease.unwrap_or_default() / 8)),
        }
    }
}

impl Workflow for Owners {
    fn configure(&mut self, terms: LockTerms) {
        self.terms = terms;
    }

    fn begin(&mut self, turn: &mut Turn<'_>, op: &Op) -> Step {
        if op.f == ACQUIRE {
            if let Some(Owner::Unreleased(release)) = self.clients.remove(&turn.client) {
                return self.release(turn.client, release);
            }
            let deferred = self.deferred.entry(turn.client).or_default();
            if std::mem::replace(&mut deferred.is_due, true)
                && let Some(release) = deferred.releases.pop_front()
            {
                deferred.is_due = false;
                return self.release(turn.client, release);
            }
            self.clients
                .insert(turn.client, Owner::Acquiring(operation(RELEASE, &op.key, &op.value)));
        }
        Step::Send(op.clone(), Route::AsPlanned)
    }

    fn resume(&mut self, turn: &mut Turn<'_>, outcome: Outcome<'_>) -> Step {
        if let Some(mut drain) = self.drain.take() {
            let step = self.continue_drain(&mut drain, turn, outcome);
            self.drain = Some(drain);
            return step;
        }
        let (state, step) = match (self.clients.remove(&turn.client), outcome) {
            (Some(Owner::Acquiring(release)), _) => {
                self.acquired(&release, outcome);
                let steps = match outcome {
                    Outcome::Unknown => VecDeque::new(),
                    _ if has_succeeded(outcome) => self.tenure(turn.client, &release),
                    _ => return Step::Done,
                };
                (Owner::Holding(release, steps), Step::Wait(HOLD))
            }
            (Some(Owner::Holding(release, mut steps)), _) => match steps.pop_front() {
                // A library may renew its lock for as long as its process lives.
                Some(Step::Done) => {
                    turn.disconnects = true;
                    return Step::Done;
                }
                Some(step) if !turn.is_healed || self.tries_renewal(turn.client) => {
                    (Owner::Holding(release, steps), step)
                }
                _ => return self.release(turn.client, release),
            },
            (Some(Owner::Releasing(release)), Outcome::NotExecuted)
                if self.terms.defers_releases && self.terms.lease.is_none() =>
            {
                self.deferred.entry(turn.client).or_default().releases.push_back(release);
                return Step::Done;
            }
            (Some(Owner::Releasing(release)), Outcome::Unknown | Outcome::NotExecuted)
            | (Some(Owner::Unreleased(release)), _)
                if self.terms.lease.is_none() =>
            {
                (Owner::Unreleased(release), Step::Done)
            }
            (Some(Owner::Releasing(release)), _) if has_succeeded(outcome) => {
                self.unreleased.entry(release.key).or_default().remove(&release.value);
                return Step::Done;
            }
            _ => return Step::Done,
        };
        self.clients.insert(turn.client, state);
        step
    }

    fn drains(&self) -> bool {
        self.terms.drains
    }

    fn drain(&mut self, turn: &mut Turn<'_>) -> Step {
        if !self.terms.drains {
            return Step::Done;
        }
        let pending = turn.keys.iter().filter(|key| !self.is_orphaned(key)).cloned().collect();
        let drain = self.drain.get_or_insert(Drain { pending, ..Drain::default() });
        drain.deadline = turn.now + turn.recovery + self.terms.lease.unwrap_or_default();
        self.resume(turn, Outcome::Waited)
    }

    fn has_pending_work(&self) -> bool {
        self.drain.as_ref().is_some_and(|drain| !drain.pending.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::{ACQUIRE, LockTerms, Outcome, Owners, RELEASE, Step, Turn, Workflow, operation};
    use crate::{Nanos, Value};

    #[test]
    fn a_release_that_is_always_refused_leaves_every_second_turn_to_an_acquire() {
        let mut owners = Owners::default();
        owners.configure(LockTerms { defers_releases: true, ..LockTerms::default() });
        let turn = &mut Turn {
            client: 0,
            now: Nanos::ZERO,
            is_healed: false,
            keys: &[],
            nodes: 1,
            recovery: Nanos::ZERO,
            disconnects: false,
        };
        let acquire = operation(ACQUIRE, &Value::Int(1), &Value::Int(1));
        owners.begin(turn, &acquire);
        for outcome in [Outcome::Unknown, Outcome::Waited, Outcome::NotExecuted] {
            owners.resume(turn, outcome);
        }
        for expected in [RELEASE, ACQUIRE, RELEASE, ACQUIRE] {
            assert!(matches!(owners.begin(turn, &acquire), Step::Send(op, _) if op.f == expected));
            owners.resume(turn, Outcome::NotExecuted);
        }
    }
}
