//! A violation for display: a few operations, and how far each attempt to order them gets.

use serde::Serialize;

use super::explain::{explain, needed};
use super::ground::Grounded;
use super::orders::{Stuck, attempts};
use super::violation::Violation;
use crate::history::{History, Operation, Value};
use crate::linearizable::Budget;
use crate::linearizable::search::limits::Limits;
use crate::linearizable::search::partition::{Partition, split};
use crate::linearizable::search::passes::{End, MOST_SLOTS};
use crate::linearizable::search::space::Space;
use crate::rules::{NotInModel, Rules};

/// A counterexample with every attempt to order it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Retold {
    /// The operations, in the order of their calls.
    pub operations: Vec<Operation>,
    /// The initial state, in which they begin; `None` if they have no order from any state.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub start: Option<String>,
    /// The attempts: first those that fail at the operation to blame, then by length. Without a
    /// [`start`](Retold::start), they begin with the operation that establishes the state. Empty if
    /// there are too many operations.
    pub attempts: Vec<Attempt>,
}

/// An order that cannot be continued.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Attempt {
    /// The operations that it could place, in order.
    pub placed: Vec<Placed>,
    /// The operation that had to be next but was impossible, as an index into
    /// [`Retold::operations`].
    pub stuck: usize,
    /// The state that it needed, if the model says so.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needed: Option<String>,
    /// How the last state differs from the needed one, if they are long. It continues a sentence after "which".
    #[serde(skip_serializing_if = "Option::is_none")]
    pub difference: Option<String>,
}

/// An operation of an attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Placed {
    /// Its index in [`Retold::operations`].
    pub operation: usize,
    /// The state after it.
    pub state: String,
}

impl Violation {
    /// Its counterexample, without attempts to order it.
    #[must_use]
    pub fn retold(&self) -> Retold {
        let start = (!self.is_for_any_start).then(|| self.start.clone());
        Retold { operations: self.counterexample.clone(), start, attempts: Vec::new() }
    }
}

/// Explains the violation of the object with this key.
///
/// # Errors
/// [`NotInModel`] if the model does not have one of the operations.
pub fn retell<M: Rules>(
    model: &M,
    history: &History,
    key: Option<&Value>,
    budget: &Budget<'_>,
) -> Result<Option<Retold>, NotInModel> {
    retell_in(&Space::new(model), history, key, budget)
}

/// Like [`retell`], with a model that is already behind numbers.
pub(crate) fn retell_in(
    space: &Space<'_>,
    history: &History,
    key: Option<&Value>,
    budget: &Budget<'_>,
) -> Result<Option<Retold>, NotInModel> {
    let parts = split(space, history)?.into_iter();
    let mut parts = parts.filter(|part| part.key() == key);
    Ok(budget.spend(|budget| parts.find_map(|part| of_partition(part, Limits::of(budget)))))
}

fn of_partition(mut part: Partition<'_>, limits: Limits<'_>) -> Option<Retold> {
    if part.case.concurrency() > MOST_SLOTS {
        return None;
    }
    let End::Dead(death) = part.search(limits) else { return None };
    explain(&mut part, &death, limits, |violation, part, grounded| {
        // No order shows why a log with gaps is wrong.
        let found = match part.others.have_places {
            true => Vec::new(),
            false => attempts(&mut part.space, &grounded.case, limits),
        };
        let attempts = found.iter().map(|stuck| attempt(&part.space, &grounded, stuck)).collect();
        Retold { attempts, ..violation.retold() }
    })
}

fn attempt(space: &Space<'_>, grounded: &Grounded, stuck: &Stuck) -> Attempt {
    let (Grounded { anchor, case }, all) = (grounded, grounded.steps());
    let first = anchor.iter().map(|anchor| (anchor.operation, case.initial));
    let later = stuck.placed.iter().map(|(step, state)| (case.steps[*step].operation, *state));
    let place = |operation: u32| all.partition_point(|step| step.operation < operation);
    let placed = first.chain(later).map(|(operation, state)| Placed {
        operation: place(operation),
        state: space.describe(state),
    });
    let (step, last) = (case.steps[stuck.step], stuck.placed.last());
    let state = last.map_or(case.initial, |(_, state)| *state);
    Attempt {
        placed: placed.collect(),
        stuck: place(step.operation),
        needed: needed(space, step.code),
        difference: step.code.needed().and_then(|needed| space.difference(state, needed)),
    }
}

#[cfg(test)]
mod tests;
