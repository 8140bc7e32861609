//! The built-in models by name, for callers that choose a model at run time.

use std::fmt;
use std::str::FromStr;

use thiserror::Error;

use super::check::check_in;
use super::duplicates::{Adds, Duplicate, same_id};
use super::search::partition::split;
use super::search::space::Space;
use super::story::retell::retell_in;
use super::{Budget, Retold, Verdict};
use crate::consistency::{self, Anomaly, Consistency, Finding};
use crate::history::{Brief, Event, EventType, Format, History, Operation, Outcome, Value};
use crate::rules::{
    CheckedDeletes, Consensus, Counter, Directory, FencedLock, KeyValue, Log, Membership, Mutex,
    Namespace, NotInModel, OwnedMutex, PriorityQueue, Queue, Register, Semaphore, Set, Stack,
    UniqueIds,
};

/// A built-in model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Kind {
    /// [`KeyValue`].
    KeyValue,
    /// [`KeyValue`], where a missing key reads as empty text.
    KeyText,
    /// [`Register`].
    Register,
    /// [`Register`] under the name that Jepsen gives it.
    CasRegister,
    /// [`Register::knossos`].
    Knossos,
    /// [`Counter`].
    Counter,
    /// [`Set`]. A `read` must not return an element more often than it was added.
    Set,
    /// [`Queue`].
    Queue,
    /// [`Stack`].
    Stack,
    /// [`PriorityQueue`].
    PriorityQueue,
    /// [`Mutex`], or [`OwnedMutex`] where operations name their owners.
    Mutex,
    /// [`Semaphore`] with this many permits; by name `semaphore` (two) or `semaphore:N`.
    Semaphore(u32),
    /// [`FencedLock`].
    FencedLock,
    /// [`Log`].
    Log,
    /// [`Namespace`], or [`Directory`] where files are renamed.
    Namespace,
    /// [`UniqueIds`].
    UniqueIds,
    /// [`Consensus`].
    Consensus,
}

/// No built-in model has this name.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("no model is called `{0}`; there are: {all}", all = Kind::names())]
pub struct UnknownModel(pub String);

impl Kind {
    /// All built-in models.
    pub const ALL: [Kind; 17] = [
        Kind::KeyValue,
        Kind::KeyText,
        Kind::Register,
        Kind::CasRegister,
        Kind::Knossos,
        Kind::Counter,
        Kind::Set,
        Kind::Queue,
        Kind::Stack,
        Kind::PriorityQueue,
        Kind::Mutex,
        Kind::Semaphore(2),
        Kind::FencedLock,
        Kind::Log,
        Kind::Namespace,
        Kind::UniqueIds,
        Kind::Consensus,
    ];

    /// The name, as in `--model`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Kind::KeyValue => "kv",
            Kind::KeyText => "kv-text",
            Kind::Register => "register",
            Kind::CasRegister => "cas-register",
            Kind::Knossos => "knossos-cas-register",
            Kind::Counter => "counter",
            Kind::Set => "set",
            Kind::Queue => "queue",
            Kind::Stack => "stack",
            Kind::PriorityQueue => "priority-queue",
            Kind::Mutex => "mutex",
            Kind::Semaphore(_) => "semaphore",
            Kind::FencedLock => "fenced-lock",
            Kind::Log => "log",
            Kind::Namespace => "namespace",
            Kind::UniqueIds => "unique-ids",
            Kind::Consensus => "consensus",
        }
    }

    /// Suggests a model for a history, from its operations. `None` if the operations or their
    /// results fit no model.
    #[must_use]
    pub fn detect(format: Format, history: &History) -> Option<Kind> {
        let traits = Traits::of(history);
        traits.suggest(format).filter(|kind| traits.misfit(*kind).is_none())
    }

    /// Why the results of a history fit no model, if this is the reason.
    #[must_use]
    pub fn misfit(format: Format, history: &History) -> Option<String> {
        let traits = Traits::of(history);
        traits.misfit(traits.suggest(format)?)
    }

    /// Decides whether the history is linearizable with respect to this model.
    ///
    /// # Errors
    /// [`NotInModel`] if the model does not have one of the operations.
    pub fn check(self, history: &History, budget: &Budget<'_>) -> Result<Verdict, NotInModel> {
        self.linearize(None, history, budget)
    }

    /// Like [`check`](Kind::check), for registers and key/value stores that hold a value at first.
    ///
    /// # Errors
    /// [`NotInModel`] if the model does not have one of the operations.
    pub fn check_from(
        self,
        initial: &Value,
        history: &History,
        budget: &Budget<'_>,
    ) -> Result<Verdict, NotInModel> {
        self.linearize(Some(initial), history, budget)
    }

    fn linearize(
        self,
        initial: Option<&Value>,
        history: &History,
        budget: &Budget<'_>,
    ) -> Result<Verdict, NotInModel> {
        if let Some(duplicate) = self.duplicate(history, Adds::Earlier)? {
            return Ok(Verdict::Invalid(Box::new(duplicate.violation())));
        }
        let check = |space: Space<'_>| check_in(&space, history, budget);
        Ok(match self.with_checked_deletes(initial, history, check)? {
            Verdict::Invalid(found) if self == Kind::UniqueIds => {
                Verdict::Invalid(same_id(history, &found).map_or(found, Box::new))
            }
            verdict => verdict,
        })
    }

    /// The first read of a set that returned an element too often.
    fn duplicate(self, history: &History, adds: Adds) -> Result<Option<Duplicate<'_>>, NotInModel> {
        let found = (self == Kind::Set).then(|| Duplicate::find(history, adds)).flatten();
        if found.is_some() {
            // An operation that the model lacks could explain the copy.
            split(&Space::new(&Set), history)?;
        }
        Ok(found)
    }

    /// Whether the objects can hold a value at first.
    #[must_use]
    pub fn has_initial(self) -> bool {
        let stores = [Kind::KeyValue, Kind::KeyText];
        let registers = [Kind::Register, Kind::CasRegister, Kind::Knossos];
        stores.contains(&self) || registers.contains(&self)
    }

    /// Explains the violation of one object with all attempts to order its operations. `key` is the
    /// key of the violation that [`check`](Kind::check) found. `None` if there is no violation, or
    /// the budget does not suffice.
    ///
    /// # Errors
    /// [`NotInModel`] if the model does not have one of the operations.
    pub fn retell(
        self,
        history: &History,
        key: Option<&Value>,
        budget: &Budget<'_>,
    ) -> Result<Option<Retold>, NotInModel> {
        let duplicate = self.duplicate(history, Adds::Earlier)?;
        if let Some(duplicate) = duplicate.filter(|duplicate| duplicate.key() == key) {
            return Ok(Some(duplicate.violation().retold()));
        }
        self.with_checked_deletes(None, history, |space| retell_in(&space, history, key, budget))
    }

    /// Checks the history against a consistency model that is weaker than linearizability.
    /// Linearizability implies all of them, so it is checked first.
    ///
    /// # Errors
    /// [`NotInModel`] if the model does not have one of the operations.
    pub fn check_consistency(
        self,
        history: &History,
        level: Consistency,
        budget: &Budget<'_>,
    ) -> Result<Finding, NotInModel> {
        self.check_consistency_from(None, history, level, budget)
    }

    /// The same for objects that may hold a value at first, as in [`check_from`](Kind::check_from).
    ///
    /// # Errors
    /// [`NotInModel`] if the model does not have one of the operations.
    pub fn check_consistency_from(
        self,
        initial: Option<&Value>,
        history: &History,
        level: Consistency,
        budget: &Budget<'_>,
    ) -> Result<Finding, NotInModel> {
        if let Some(duplicate) = self.duplicate(history, Adds::All)? {
            return Ok(Finding::Invalid(Box::new(Anomaly::without_cycle(duplicate.sentence()))));
        }
        if self.linearize(initial, history, budget)?.is_valid() {
            return Ok(Finding::Valid);
        }
        self.with_space(initial, history, |space| {
            consistency::check_in(space, history, level, budget)
        })
    }

    /// Like [`with_space`](Kind::with_space), for linearizability. Weaker levels need deletes that are plain writes.
    pub(super) fn with_checked_deletes<T>(
        self,
        initial: Option<&Value>,
        history: &History,
        work: impl FnOnce(Space<'_>) -> T,
    ) -> T {
        let has_results = || history.operations().iter().any(|one| one.found().is_some());
        let missing = match self {
            Kind::KeyValue if has_results() => Value::Nil,
            Kind::KeyText if has_results() => "".into(),
            _ => return self.with_space(initial, history, work),
        };
        let first = initial.unwrap_or(&missing).clone();
        work(Space::new(&CheckedDeletes(KeyValue::with_missing(missing).starting_with(first))))
    }

    /// Runs `work` with the model. Sets and namespaces have a better model for histories without certain
    /// operations, and mutexes for those with owners.
    pub(super) fn with_space<T>(
        self,
        initial: Option<&Value>,
        history: &History,
        work: impl FnOnce(Space<'_>) -> T,
    ) -> T {
        let has = |f| has(history, f);
        let store = |store: KeyValue| match initial {
            Some(initial) => store.starting_with(initial.clone()),
            None => store,
        };
        let first = initial.cloned().unwrap_or_default();
        match self {
            Kind::KeyValue => work(Space::new(&store(KeyValue::default()))),
            Kind::KeyText => work(Space::new(&store(KeyValue::with_missing("".into())))),
            Kind::Register | Kind::CasRegister => work(Space::new(&Register::with_initial(first))),
            Kind::Knossos => work(Space::new(&Register::knossos().starting_with(first))),
            Kind::Counter => work(Space::new(&Counter)),
            Kind::Set if !has("read") => work(Space::new(&Membership::each())),
            Kind::Set => work(Space::new(&Set)),
            Kind::Queue => work(Space::new(&Queue)),
            Kind::Stack => work(Space::new(&Stack)),
            Kind::PriorityQueue => work(Space::new(&PriorityQueue)),
            Kind::Mutex if OwnedMutex::fits(history) => work(Space::new(&OwnedMutex)),
            Kind::Mutex => work(Space::new(&Mutex)),
            Kind::Semaphore(permits) => work(Space::new(&Semaphore::new(permits))),
            Kind::FencedLock => work(Space::new(&FencedLock)),
            Kind::Log => work(Space::new(&Log)),
            Kind::Namespace if has("rename") => work(Space::new(&Directory)),
            Kind::Namespace => work(Space::new(&Namespace)),
            Kind::UniqueIds => work(Space::new(&UniqueIds)),
            Kind::Consensus => work(Space::new(&Consensus)),
        }
    }

    fn names() -> String {
        Kind::ALL.map(Kind::name).join(", ")
    }
}

/// Whether the operation wrote a list, or a `cas` replaced something with one.
fn writes_list(operation: &Operation) -> bool {
    match (operation.f.as_str(), &operation.input) {
        ("read" | "get", _) => false,
        ("cas", input) => input.as_pair().is_some_and(|(_, to)| to.as_list().is_some()),
        (_, input) => input.as_list().is_some(),
    }
}

fn has(history: &History, f: &str) -> bool {
    history.operations().iter().any(|operation| operation.f == *f)
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Kind {
    type Err = UnknownModel;

    fn from_str(name: &str) -> Result<Kind, UnknownModel> {
        if let Some(permits) = name.strip_prefix("semaphore:").and_then(|text| text.parse().ok()) {
            return Ok(Kind::Semaphore(permits));
        }
        let found = Kind::ALL.into_iter().find(|kind| kind.name() == name);
        found.ok_or_else(|| UnknownModel(name.to_owned()))
    }
}

/// What the suggestion of a model depends on: the names of the operations and a few of their
/// results.
#[derive(Clone, Debug, Default)]
pub struct Traits {
    names: Vec<String>,
    /// A `read` returned a list, or something else than a list or nil.
    lists: bool,
    plain: bool,
    /// The first operation that wrote a list, and the first that returned one.
    list_written: bool,
    list_returned: Option<String>,
    /// An `acquire` returned a token.
    tokens: bool,
    /// A `get` returned nil, or empty text.
    nils: bool,
    empties: bool,
}

impl Traits {
    /// The traits of a history.
    #[must_use]
    pub fn of(history: &History) -> Traits {
        let mut traits = Traits::default();
        for operation in history.operations() {
            traits.called(&operation.f);
            traits.list_written |= writes_list(operation);
            if operation.outcome == Outcome::Ok {
                traits.returned(&operation.f, &operation.output);
            }
        }
        traits
    }

    /// Adds the next event.
    pub fn note(&mut self, event: &Event) {
        match event.kind {
            EventType::Invoke => self.called(&event.f),
            EventType::Ok => self.returned(&event.f, &event.value),
            EventType::Fail | EventType::Info => {}
        }
    }

    fn called(&mut self, f: &str) {
        if !self.has(f) {
            self.names.push(f.to_owned());
        }
    }

    fn returned(&mut self, f: &str, value: &Value) {
        let is_list = value.as_list().is_some();
        if is_list && self.list_returned.is_none() && matches!(f, "read" | "get") {
            self.list_returned = Some(format!("`{f}` returned {}", Brief(value)));
        }
        match f {
            "read" => {
                self.lists |= is_list;
                self.plain |= !is_list && !value.is_nil();
            }
            "acquire" => self.tokens |= value.as_int().is_some(),
            "get" => {
                self.nils |= value.is_nil();
                self.empties |= matches!(value, Value::Text(text) if text.is_empty());
            }
            _ => {}
        }
    }

    fn has(&self, f: &str) -> bool {
        self.names.iter().any(|name| name == f)
    }

    /// Suggests a model. It is the same in every format, so that the format cannot change a verdict.
    #[must_use]
    pub fn suggest(&self, _format: Format) -> Option<Kind> {
        let has = |f: &str| self.has(f);
        let any = |names: &[&str]| names.iter().any(|f| has(f));
        match () {
            () if any(&["create", "stat"]) => Some(Kind::Namespace),
            () if has("propose") => Some(Kind::Consensus),
            () if any(&["get", "put", "delete"]) => Some(self.kv()),
            () if has("cas") => Some(Kind::CasRegister),
            () if any(&["enqueue", "dequeue", "enq", "deq"]) => Some(Kind::Queue),
            () if any(&["push", "pop"]) => Some(Kind::Stack),
            () if any(&["poll"]) => Some(Kind::PriorityQueue),
            () if has("acquire") && self.tokens => Some(Kind::FencedLock),
            () if any(&["acquire", "release", "lock", "unlock"]) => Some(Kind::Mutex),
            () if has("generate") => Some(Kind::UniqueIds),
            () if any(&["contains", "remove", "insert"]) => Some(Kind::Set),
            () if has("add") && (self.lists || !has("read")) => Some(Kind::Set),
            () if has("add") => Some(Kind::Counter),
            () if has("append") && has("read") => Some(Kind::Log),
            () if has("append") => Some(self.kv()),
            () if any(&["read", "write"]) => Some(Kind::Register),
            () => None,
        }
    }

    /// Why a model that the names suggest does not fit the results.
    fn misfit(&self, kind: Kind) -> Option<String> {
        match (kind, &self.list_returned) {
            (_, Some(returned)) if kind.has_initial() && !self.list_written => {
                Some(format!("{returned}, but nothing like it was written"))
            }
            (Kind::Counter, Some(returned)) => {
                Some(format!("{returned}, but a counter has numbers"))
            }
            (Kind::Set | Kind::Log, _) if self.plain && self.has("read") => {
                Some(format!("`read` did not always return a list, as it does from a {kind}"))
            }
            _ => None,
        }
    }

    /// If a store returns empty text and never nil, empty text stands for a missing key.
    fn kv(&self) -> Kind {
        if self.empties && !self.nils { Kind::KeyText } else { Kind::KeyValue }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_suggest_a_model_one_by_one() {
        let mut traits = Traits::default();
        let mut suggest = |kind, f, value| {
            traits.note(&crate::testing::event(0, 0, kind, f, value));
            traits.suggest(Format::JsonLines)
        };
        suggest(EventType::Invoke, "add", Value::Int(1));
        assert_eq!(suggest(EventType::Invoke, "read", Value::Nil), Some(Kind::Counter));
        assert_eq!(suggest(EventType::Ok, "read", Value::list([])), Some(Kind::Set));
    }

    #[test]
    fn every_name_reads_back() {
        for kind in Kind::ALL {
            assert_eq!(kind.name().parse(), Ok(kind));
        }
        let error = "cassandra".parse::<Kind>().unwrap_err().to_string();
        assert!(error.contains("there are: kv, "), "{error}");
    }
}
