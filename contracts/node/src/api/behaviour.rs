//! What a client API does besides its [`Profile`]: the types of its results, its probe, and its follow-up operations.

pub use super::kafka::POLL;
pub use super::lock::{ACQUIRE, LockTerms, RELEASE, RENEW, is_final_owner};
use super::{FILES, Profile};
use crate::{Nanos, NodeId, Op, Value};

/// A client API.
#[derive(Clone, Copy, Debug)]
pub struct Api {
    /// Its operations and checks.
    pub profile: Profile,
    pub(super) results: &'static [(&'static str, Returns)],
    /// It is tried on every server of the user's, whose client may be described wrongly.
    pub probe: Option<Probe>,
    pub(super) workflow: Option<StartWorkflow>,
    pub(super) variant: Option<Variant>,
    /// An operation whose response may have the server's id for an element, a message or a lock, and the one that
    /// refers to it by that id.
    pub handle: Option<(&'static str, &'static str)>,
    /// Operations that every client needs besides the profile's `read`.
    pub required: &'static [&'static str],
    /// Operations that also work on a key that does not exist, so that "not found" is no result of theirs.
    pub creating: &'static [&'static str],
    pub(super) long_values: &'static [(&'static str, LongValues)],
}

/// How an operation works when clients pad their values to test long ones.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LongValues {
    /// It stores its argument, which is padded.
    Stores,
    /// Its argument refers to stored values, and is padded like them.
    Refers,
    /// Its argument stays as it is, and its result is the same.
    Unaffected,
}

impl LongValues {
    /// None if no API declares this operation. A workload that writes with it keeps short values.
    #[must_use]
    pub fn of(f: &str) -> Option<LongValues> {
        let mut declared = Api::all().flat_map(|api| api.long_values);
        declared.find(|(name, _)| *name == f).map(|(_, handling)| *handling)
    }
}

/// An operation of plans that the workflow sends as another one.
#[derive(Clone, Copy, Debug)]
pub struct Variant {
    /// Its name in plans.
    pub planned: &'static str,
    /// Its name in requests and histories.
    pub sent: &'static str,
    /// It only makes sense for clients that can do this operation.
    pub needs: &'static str,
}

/// Gets which operations clients can do, and returns nothing if the workflow needs others.
type StartWorkflow = fn(&dyn Fn(&str) -> bool) -> Option<Box<dyn Workflow>>;

impl Api {
    /// # Panics
    /// At compile time, if an operation has no result type.
    pub(super) const fn new(profile: Profile, results: &'static [(&'static str, Returns)]) -> Api {
        assert!(results.len() >= profile.operations.len(), "each operation needs a result type");
        Api { results, ..Api::plain(profile) }
    }

    const fn plain(profile: Profile) -> Api {
        Api {
            profile,
            results: &[],
            probe: None,
            workflow: None,
            variant: None,
            handle: None,
            required: &[],
            creating: &[],
            long_values: &[],
        }
    }

    /// The APIs that several systems share.
    pub fn all() -> impl Iterator<Item = &'static Api> {
        FILES.iter().copied().flatten()
    }

    /// The behaviour of a profile: that of the shared API with its name, or else with its operations. A profile that
    /// plans an operation which that API only sends as a follow-up has none.
    #[must_use]
    pub fn of(profile: &Profile) -> Api {
        let operations = |of: &Profile| {
            let required = of.operations.iter().filter(|operation| operation.f != RENEW);
            required.map(|operation| (operation.f, operation.weight == 0))
        };
        let is_planned = |f| profile.operation(f).is_some_and(|it| it.weight > 0);
        let fits = |api: &&Api| {
            api.workflow.is_none()
                || !api.handle.is_some_and(|(_, follow_up)| is_planned(follow_up))
        };
        let named = Api::all().filter(fits).find(|api| api.profile.name == profile.name);
        let known = named
            .or_else(|| Api::all().find(|api| operations(&api.profile).eq(operations(profile))));
        known.map_or(Api::plain(*profile), |api| Api { profile: *profile, ..*api })
    }

    /// Whether an operation takes or releases a lock, which must succeed unless the lock is contended.
    #[must_use]
    pub fn is_lock(&self, f: &str) -> bool {
        self.handle.is_some() && self.required.contains(&f)
    }

    /// The result type of an operation.
    #[must_use]
    pub fn returns(&self, f: &str) -> Option<Returns> {
        self.results.iter().find(|(name, _)| *name == f).map(|(_, returns)| *returns)
    }

    /// The probe, or else one with the profile's `write`.
    #[must_use]
    pub fn probe(&self) -> Option<Probe> {
        self.probe.or(self.profile.write.map(Probe::writing))
    }

    /// The follow-up operations of one run, whose clients can do the operations that `can` accepts.
    pub fn workflow(&self, can: impl Fn(&str) -> bool) -> Option<Box<dyn Workflow>> {
        self.workflow?(&|f| self.profile.operation(f).is_some() && can(f))
    }

    /// Whether an operation of a plan may have this name in a history.
    #[must_use]
    pub fn is_recorded_as(planned: &str, recorded: &str) -> bool {
        planned == recorded || Api::variant(planned).is_some_and(|variant| variant.sent == recorded)
    }

    /// What an operation of a plan is a variant of, if anything.
    #[must_use]
    pub fn variant(planned: &str) -> Option<Variant> {
        Api::all().filter_map(|api| api.variant).find(|variant| variant.planned == planned)
    }
}

/// Whether a node may execute an operation twice without harm.
#[must_use]
pub fn is_idempotent(profile: &Profile, f: &str) -> bool {
    profile.operation(f).is_some_and(|operation| operation.reads && !operation.once)
}

/// What an operation returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Returns {
    /// Nothing.
    Nothing,
    /// Nothing, and it does not matter whether there was anything.
    Anything,
    /// A text, or nil.
    Text,
    /// A text; an empty response is none.
    Message,
    /// Whether it happened.
    Whether,
    /// Nothing, or false if there was nothing to remove.
    Removed,
    /// Nothing; it fails if the client does not hold what it gives back.
    Returned,
    /// A number.
    Sum,
    /// The token of a lock, or false.
    Token,
    /// The token of a lock, or nil.
    Holder,
    /// A list of texts.
    Texts,
    /// A list of numbers.
    Numbers,
    /// The position of a record, or nothing.
    Offset,
    /// A list of texts, each of which may come in a pair with its offset.
    Records,
    /// Pairs of an account and its balance.
    Balances,
    /// A node and its epoch.
    Leader,
    /// JSON in the form that client programs use.
    Verbatim,
}

/// A write that a read must show, on a key that no other client uses.
#[derive(Clone, Copy, Debug)]
pub struct Probe {
    /// The operation.
    pub write: &'static str,
    /// Its argument.
    pub value: fn() -> Value,
    /// Whether a read's result shows that argument.
    pub shows: fn(&Value, &Value) -> bool,
    /// An operation that takes the write back, and returns false if it finds nothing.
    pub undo: Option<&'static str>,
}

impl Probe {
    /// No plan has this key.
    pub const KEY: &str = "k0";

    pub(super) const fn writing(write: &'static str) -> Probe {
        let shows = |found: &Value, value: &Value| match found {
            Value::List(all) => all.contains(value),
            one => one == value,
        };
        Probe { write, value: || Value::from("0"), shows, undo: None }
    }
}

/// The operations that a plan cannot contain because they depend on responses. One value serves all clients of a run.
pub trait Workflow {
    /// Takes what the workload says about locks, before the first operation.
    fn configure(&mut self, _terms: LockTerms) {}

    /// The first step for an operation of the plan.
    fn begin(&mut self, turn: &mut Turn<'_>, op: &Op) -> Step;

    /// The step after the client's last one.
    fn resume(&mut self, turn: &mut Turn<'_>, outcome: Outcome<'_>) -> Step;

    /// Whether runs end with [`Workflow::drain`].
    fn drains(&self) -> bool {
        false
    }

    /// The first step of the last client, when the cluster has recovered and all others are done.
    fn drain(&mut self, _turn: &mut Turn<'_>) -> Step {
        Step::Done
    }

    /// Adds a message or job that was acknowledged during a pause of the drain.
    fn add_work(&mut self, _sent: &Op) {}

    /// Whether the drain no longer has to wait for this message or job.
    fn is_finished(&self, _message: &Value) -> bool {
        true
    }

    /// Whether the drain has ended although accepted work is not done. Then it may be started again, with more time.
    fn has_pending_work(&self) -> bool {
        false
    }
}

/// What a client does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// An operation of the history.
    Send(Op, Route),
    /// Nothing for so long.
    Wait(Nanos),
    /// Its next operation of the plan.
    Done,
}

/// The node that gets an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    /// The one that the plan's operation would go to.
    AsPlanned,
    /// This one first.
    Prefer(NodeId),
    /// This one and no other.
    Only(NodeId),
}

/// How a step ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome<'a> {
    /// The operation was executed.
    Ok {
        /// Its result.
        value: &'a Value,
        /// The node that responded.
        node: NodeId,
    },
    /// A node responded that it failed.
    Failed,
    /// No node accepted it.
    NotExecuted,
    /// It may have been executed.
    Unknown,
    /// The wait is over.
    Waited,
}

/// The run, as the client whose turn it is sees it.
#[derive(Debug)]
pub struct Turn<'a> {
    /// The client's number.
    pub client: usize,
    /// The time of the run.
    pub now: Nanos,
    /// Whether all faults are over.
    pub is_healed: bool,
    /// All keys.
    pub keys: &'a [Value],
    /// How many nodes clients talk to.
    pub nodes: u16,
    /// The workload's time to recover.
    pub recovery: Nanos,
    /// Set it to close the client's connections before its next step.
    pub disconnects: bool,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{LOCK, Operation};

    #[test]
    fn each_operation_has_a_result_type() {
        for api in Api::all() {
            let missing = api.profile.operations.iter().find(|it| api.returns(it.f).is_none());
            assert!(missing.is_none(), "{}: {missing:?}", api.profile.name);
        }
    }

    #[test]
    fn a_profile_gets_follow_ups_unless_it_plans_them() {
        const PLANNED: &[Operation] =
            &[LOCK.operations[0], Operation { weight: 1, ..LOCK.operations[1] }];
        let follows_up = |profile| Api::of(&profile).workflow(|_| true).is_some();
        assert!(follows_up(LOCK));
        assert!(follows_up(Profile { name: "mine", ..LOCK }));
        assert!(!follows_up(Profile { operations: PLANNED, ..LOCK }));
    }
}
