//! Linearizability of a store that writes behind.
//!
//! **The definition.** At one instant of each [`Crash`], each object may return to a state that it had since the start of
//! that crash's window. Apart from that it is linearizable. Each element of a set or a log is an object of its own, and
//! the elements that need no rollback must also be linearizable together.
//!
//! This is *buffered durable linearizability* (Izraelevitz, Mendes & Scott, DISC 2016) for each object, with a bound on the
//! age of what is lost. `tests/rollback.rs` compares the check with the definition.

mod elements;
mod narrowing;
mod observed;

use super::search::limits::{Limits, Stop};
use super::search::partition::split;
use super::search::space::Space;
use super::{Budget, Kind};
use crate::history::{History, Nanos, Operation};
use crate::rules::{KeyValue, NotInModel};
use narrowing::first_impossible;
use observed::Observed;

/// An opportunity to lose recent operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Crash {
    /// The start of its window. An operation that returned earlier cannot be lost.
    pub since: Nanos,
    /// The earliest time of the loss. The events of that time precede it.
    pub from: Nanos,
    /// The latest time of the loss.
    pub to: Nanos,
}

/// The result of [`check`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Explained {
    /// Rollbacks explain all results.
    All,
    /// The first operation whose result they do not explain.
    Not(Box<Operation>),
    /// The budget did not suffice.
    Unknown,
}

impl Explained {
    fn of(found: Result<Option<&Operation>, Stop>) -> Explained {
        match found {
            Ok(None) => Explained::All,
            Ok(Some(operation)) => Explained::Not(Box::new(operation.clone())),
            Err(_) => Explained::Unknown,
        }
    }

    fn and(self, other: Explained) -> Explained {
        std::cmp::min_by_key(self, other, |explained| match explained {
            Explained::Not(operation) => (0, operation.complete_index),
            Explained::Unknown => (1, None),
            Explained::All => (2, None),
        })
    }
}

/// Decides whether a history meets the definition.
///
/// # Errors
/// [`NotInModel`] if the model does not have one of the operations.
///
/// # Panics
/// If a crash begins before the previous one has ended.
pub fn check(
    kind: Kind,
    history: &History,
    crashes: &[Crash],
    budget: &Budget<'_>,
) -> Result<Explained, NotInModel> {
    assert!(crashes.array_windows().all(|[one, next]| one.to <= next.from), "crashes are in order");
    budget.spend(|budget| {
        let check = |space: Space<'_>| each_object(&space, history, crashes, budget);
        let store = |store| check(Space::new(&Observed::new(store, history)));
        match kind {
            Kind::Set | Kind::Log => elements::check(kind, history, crashes, budget),
            Kind::KeyValue => store(KeyValue::default()),
            Kind::KeyText => store(KeyValue::with_missing("".into())),
            _ => kind.with_space(None, history, check),
        }
    })
}

fn each_object(
    space: &Space<'_>,
    history: &History,
    crashes: &[Crash],
    budget: &Budget<'_>,
) -> Result<Explained, NotInModel> {
    let objects = split(space, history)?.into_iter();
    Ok(objects.fold(Explained::All, |all, object| {
        all.and(Explained::of(first_impossible(object, crashes, Limits::of(budget))))
    }))
}
