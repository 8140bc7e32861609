//! Checks a history while it is recorded or read.
//!
//! The operations so far are checked at intervals, with the open ones as operations of unknown outcome. Whatever
//! happens later only narrows down their outcomes, so a violation in such a prefix is final.
//!
//! A write that overlaps no other operation on its object hides all that happened before it. That part is
//! forgotten after its check, unless a change of unknown outcome could still take effect. Everything else stays in
//! memory, and the intervals grow with it, so that all checks together cost a small multiple of the last one.

use std::fmt;

use rustc_hash::FxHashMap;
use thiserror::Error;

use super::{Budget, Kind, Unknown, Verdict, check};
use crate::history::{Bare, Dishonest, Event, EventType, History, Moment, Operation, Order};
use crate::history::{Outcome, Value};
use crate::rules::{Hint, Makes, Needs, NotInModel, Rules};

/// The fewest events between two checks.
const WINDOW: usize = 2048;

/// What is known so far.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The events up to the last check are linearizable.
    Sound,
    /// They are not, whatever happens later.
    Refuted(Box<Refuted>),
    /// An object could not be decided.
    Unknown(Unknown),
}

/// Where the check found no linearization. [`check`] explains the violation if it gets the same events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refuted {
    /// The key of the object, if the model has several.
    pub key: Option<Value>,
    /// The event, counted from 0, that invoked the operation to blame.
    pub call: u64,
    /// How many events had been pushed. They have no linearization.
    pub events: u64,
}

/// Why an event is refused.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum OnlineError {
    /// It contradicts those before it.
    #[error("event {event}: {reason}")]
    Dishonest {
        /// The event, counted from 1.
        event: u64,
        /// The contradiction.
        reason: Dishonest,
    },
    /// The model does not have an operation.
    #[error(transparent)]
    NotInModel(#[from] NotInModel),
}

/// Why [`Kind::follow`] stopped.
#[derive(Debug, Error)]
pub enum FollowError<E> {
    /// The source of the events failed.
    #[error(transparent)]
    Event(E),
    /// An event was refused.
    #[error(transparent)]
    Online(#[from] OnlineError),
}

/// A check that takes one event at a time.
///
/// ```
/// use chaos_checker::history::Events;
/// use chaos_checker::{Budget, Online, Standing, rules::Register};
///
/// let log = r#"
/// {"process":0,"type":"invoke","f":"read"}
/// {"process":0,"type":"ok","f":"read","value":7}
/// "#;
/// let model = Register::default();
/// let mut online = Online::new(&model, Budget::default());
/// for event in Events::new(log.as_bytes()) {
///     online.push(event?)?;
/// }
/// assert!(matches!(online.finish()?, Standing::Refuted(_)));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub struct Online<'m, M: Rules> {
    model: &'m M,
    prefix: Prefix<'m>,
}

impl<'m, M: Rules> Online<'m, M> {
    /// Starts with no events. The budget holds for each check.
    #[must_use]
    pub fn new(model: &'m M, budget: Budget<'m>) -> Online<'m, M> {
        Online { model, prefix: Prefix::new(budget) }
    }

    /// Checks after so many events, or after as many as are in memory if those are more.
    #[must_use]
    pub fn with_window(mut self, moments: usize) -> Online<'m, M> {
        self.prefix.window = moments.max(1);
        self
    }

    /// Adds the next event. Once the standing is not [`Standing::Sound`], further events are ignored.
    ///
    /// # Errors
    /// [`OnlineError`] if the event contradicts those before it, or the model does not have an operation.
    pub fn push(&mut self, event: Event) -> Result<&Standing, OnlineError> {
        self.prefix.push(&ByRules(self.model), event)
    }

    /// Ends the history. Open operations have an unknown outcome.
    ///
    /// # Errors
    /// [`OnlineError::NotInModel`] if the model does not have an operation.
    pub fn finish(self) -> Result<Standing, OnlineError> {
        self.prefix.finish(&ByRules(self.model))
    }
}

impl Kind {
    /// Checks events as they come, like [`Online`], and stops reading after a violation.
    ///
    /// # Errors
    /// [`FollowError`] if the source fails or an event is refused.
    pub fn follow<E>(
        self,
        events: impl IntoIterator<Item = Result<Event, E>>,
        budget: &Budget<'_>,
    ) -> Result<Standing, FollowError<E>> {
        let mut prefix = Prefix::new(*budget);
        for event in events {
            if *prefix.push(&self, event.map_err(FollowError::Event)?)? != Standing::Sound {
                break;
            }
        }
        Ok(prefix.finish(&self)?)
    }
}

/// What an operation does to the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Effect {
    None,
    /// It replaces any state with the same one.
    Overwrite,
    Other,
}

/// A model, given by its rules or by its name.
trait Checker {
    fn verdict(&self, history: &History, budget: &Budget<'_>) -> Result<Verdict, NotInModel>;
    fn object(&self, operation: &Operation) -> Option<Value>;
    fn effect(&self, operation: &Operation) -> Effect;
}

struct ByRules<'m, M>(&'m M);

impl<M: Rules> Checker for ByRules<'_, M> {
    fn verdict(&self, history: &History, budget: &Budget<'_>) -> Result<Verdict, NotInModel> {
        check(self.0, history, budget)
    }

    fn object(&self, operation: &Operation) -> Option<Value> {
        self.0.partition(operation)
    }

    fn effect(&self, operation: &Operation) -> Effect {
        match self.0.action(operation).map(|action| self.0.hint(&action)) {
            Ok(Hint { makes: Makes::Same, .. }) => Effect::None,
            Ok(Hint { needs: Needs::Any, makes: Makes::Is(_) }) => Effect::Overwrite,
            _ => Effect::Other,
        }
    }
}

impl Checker for Kind {
    fn verdict(&self, history: &History, budget: &Budget<'_>) -> Result<Verdict, NotInModel> {
        self.check(history, budget)
    }

    fn object(&self, operation: &Operation) -> Option<Value> {
        operation.key.clone()
    }

    fn effect(&self, operation: &Operation) -> Effect {
        match operation.f.as_str() {
            "read" | "get" if self.has_initial() => Effect::None,
            "write" | "put" | "delete" if self.has_initial() => Effect::Overwrite,
            _ => Effect::Other,
        }
    }
}

/// The part of a history that is not forgotten.
struct Prefix<'b> {
    budget: Budget<'b>,
    window: usize,
    completed: Vec<Operation>,
    open: FxHashMap<u64, Operation>,
    order: Order,
    events: u64,
    /// The events since the last check, and about as many as it kept.
    unchecked: usize,
    kept: usize,
    standing: Standing,
}

impl<'b> Prefix<'b> {
    fn new(budget: Budget<'b>) -> Prefix<'b> {
        Prefix {
            budget,
            window: WINDOW,
            completed: Vec::new(),
            open: FxHashMap::default(),
            order: Order::default(),
            events: 0,
            unchecked: 0,
            kept: 0,
            standing: Standing::Sound,
        }
    }

    fn push(&mut self, model: &dyn Checker, event: Event) -> Result<&Standing, OnlineError> {
        if self.standing == Standing::Sound {
            self.events += 1;
            let number = self.events;
            self.pair(event).map_err(|reason| OnlineError::Dishonest { event: number, reason })?;
            self.unchecked += 1;
            if self.unchecked >= self.window.max(self.kept) {
                self.check(model)?;
            }
        }
        Ok(&self.standing)
    }

    fn finish(mut self, model: &dyn Checker) -> Result<Standing, OnlineError> {
        if self.standing == Standing::Sound {
            self.check(model)?;
        }
        Ok(self.standing)
    }

    fn pair(&mut self, event: Event) -> Result<(), Dishonest> {
        self.order.check(&event)?;
        let (process, index) = (event.process, self.events - 1);
        match (self.open.get_mut(&process), event.kind) {
            (Some(open), EventType::Invoke) => {
                return Err(Dishonest::TwoOpen { process, open: open.f.to_string(), f: event.f });
            }
            (None, EventType::Invoke) => {
                let f = event.f.as_str().into();
                self.open.insert(process, Operation::invoked(event, f, None, index));
            }
            (None, _) => return Err(Dishonest::NoInvocation { process, f: event.f }),
            (Some(open), _) => {
                open.check_same(&event)?;
                open.complete(event, index);
                let done = self.open.remove(&process);
                self.completed.extend(done.filter(|done| done.outcome != Outcome::Fail));
            }
        }
        Ok(())
    }

    fn check(&mut self, model: &dyn Checker) -> Result<(), NotInModel> {
        let history = self.history();
        match model.verdict(&history, &self.budget)? {
            Verdict::Valid(_) => self.forget(model, &history),
            Verdict::Invalid(violation) => {
                let (key, call) = (violation.key, violation.operation.invoke_index);
                let refuted = Refuted { key, call, events: self.events };
                self.standing = Standing::Refuted(Box::new(refuted));
            }
            Verdict::Unknown(unknown) => self.standing = Standing::Unknown(unknown),
        }
        (self.unchecked, self.kept) = (0, 2 * self.completed.len());
        Ok(())
    }

    #[allow(clippy::disallowed_methods, reason = "the open operations are sorted")]
    fn history(&self) -> History {
        let mut all: Vec<_> = self.completed.iter().chain(self.open.values()).cloned().collect();
        all.sort_unstable_by_key(|operation| operation.invoke_index);
        let mut moments = Vec::with_capacity(2 * all.len());
        for (number, operation) in all.iter().enumerate() {
            moments.push((operation.invoke_index, Moment::call(number)));
            let returned = operation.complete_index.filter(|_| operation.outcome == Outcome::Ok);
            moments.extend(returned.map(|index| (index, Moment::ret(number))));
        }
        moments.sort_unstable_by_key(|(index, _)| *index);
        History::of(all, moments.into_iter().map(|(_, moment)| moment).collect())
    }

    /// Drops the operations of each object before its last overwrite that overlaps no other.
    fn forget(&mut self, model: &dyn Checker, history: &History) {
        #[derive(Default)]
        struct Object {
            /// The last event at which an operation so far can take effect.
            busy_until: Option<u64>,
            /// The call of the previous operation, if it is an overwrite that began alone.
            candidate: Option<u64>,
            cut: u64,
        }

        let is_useless = |one: &Operation| {
            let is_over = one.outcome == Outcome::Info && one.complete_index.is_some();
            is_over && model.effect(one) == Effect::None
        };
        let mut objects = FxHashMap::<Option<Value>, Object>::default();
        for one in history.operations().iter().filter(|one| !is_useless(one)) {
            let object = objects.entry(model.object(one)).or_default();
            let is_alone = object.busy_until < Some(one.invoke_index);
            object.cut = object.candidate.filter(|_| is_alone).unwrap_or(object.cut);
            let overwrites = is_alone && model.effect(one) == Effect::Overwrite;
            object.candidate = overwrites.then_some(one.invoke_index);
            let end = one.complete_index.filter(|_| one.outcome == Outcome::Ok);
            object.busy_until = object.busy_until.max(Some(end.unwrap_or(u64::MAX)));
        }
        self.completed
            .retain(|one| !is_useless(one) && one.invoke_index >= objects[&model.object(one)].cut);
    }
}

impl<M: Rules> fmt::Debug for Online<'_, M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Prefix { events, standing, .. } = &self.prefix;
        let mut shown = f.debug_struct("Online");
        shown.field("events", events).field("standing", standing).finish_non_exhaustive()
    }
}

impl fmt::Display for Standing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Standing::Sound => f.write_str("linearizable so far"),
            Standing::Unknown(unknown) => write!(f, "unknown: {unknown}"),
            Standing::Refuted(refuted) => {
                if let Some(key) = &refuted.key {
                    write!(f, "key {}: ", Bare(key))?;
                }
                write!(f, "the first {} events are NOT linearizable", refuted.events)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rules::Register;
    use crate::testing::event;
    use EventType::{Info, Invoke, Ok};

    fn push(online: &mut Online<'_, Register>, at: u64, f: &str, end: EventType, value: i64) {
        online.push(event(2 * at, at, Invoke, f, value.into())).unwrap();
        online.push(event(2 * at + 1, at, end, f, value.into())).unwrap();
    }

    #[test]
    fn the_past_is_forgotten_and_a_violation_shows_within_a_window() {
        let model = Register::default();
        let mut online = Online::new(&model, Budget::default()).with_window(8);
        for at in 0..1_000 {
            push(&mut online, at, "write", Ok, at as i64);
            assert!(online.prefix.completed.len() < 8);
        }
        (1_000..1_004).for_each(|at| push(&mut online, at, "read", Ok, 5));
        let refuted = Refuted { key: None, call: 2_000, events: 2_008 };
        assert_eq!(online.prefix.standing, Standing::Refuted(Box::new(refuted)));
    }

    #[test]
    fn a_write_of_unknown_outcome_may_take_effect_much_later() {
        let model = Register::default();
        let mut online = Online::new(&model, Budget::default()).with_window(1);
        push(&mut online, 0, "write", Info, -1);
        (1..100).for_each(|at| push(&mut online, at, "write", Ok, 1));
        push(&mut online, 100, "read", Ok, -1);
        assert_eq!(online.finish().unwrap(), Standing::Sound);
    }

    #[test]
    fn contradictions_and_unknown_operations_are_refused() {
        let model = Register::default();
        let mut online = Online::new(&model, Budget::default());
        online.push(event(0, 7, Invoke, "frob", Value::Nil)).unwrap();
        let twice = online.push(event(1, 7, Invoke, "read", Value::Nil)).unwrap_err().to_string();
        assert_eq!(twice, "event 2: process 7 invokes `read`, but its `frob` is still open");
        assert!(matches!(online.finish(), Err(OnlineError::NotInModel(_))));
    }
}
