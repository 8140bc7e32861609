//! The built-in models: sequential specifications. A model defines how an object behaves when one
//! client at a time uses it.
//!
//! [`Rules`] have a state, and convert an [`Operation`] to an action. Their [`step`](Rules::step)
//! returns the possible states after an action: none if the operation's result is impossible,
//! several if the object is nondeterministic.
//!
//! They also state facts about actions, such as a [`Hint`]. These do not change verdicts, but the checker
//! prunes its search with them. A wrong fact makes verdicts wrong, so this trait is for the built-in models
//! alone, and `tests/hints.rs` compares them with the steps. For any other object there is [`Model`](crate::Model).

mod audit;
mod collection;
mod consensus;
mod counter;
mod difference;
mod hint;
mod lock;
mod log;
mod namespace;
mod register;
mod set;
mod unique_ids;

use std::fmt::Debug;
use std::hash::Hash;

use thiserror::Error;

pub use audit::audit_hints;
pub use collection::{CollectionAction, Discipline, PriorityQueue, Queue, Stack};
pub use consensus::{Consensus, ConsensusAction};
pub use counter::{Counter, CounterAction};
pub use hint::{Grown, Growth, Hint, Makes, Needs};
pub use lock::{Fence, FenceAction, FencedLock, LockAction, Mutex, OwnedMutex, Semaphore};
pub use log::{Log, LogAction};
pub use namespace::{Directory, DirectoryAction, NameAction, NameState, Namespace};
pub(crate) use register::CheckedDeletes;
pub use register::{CellAction, KeyValue, Register};
pub use set::{Membership, Set, SetAction};
pub use unique_ids::{IdAction, UniqueIds};

use crate::history::{Operation, Outcome, Value};

/// A sequential specification.
///
/// Only the first three methods are required.
pub trait Rules: Sync {
    /// The state of the object between operations.
    type State: Clone + Eq + Hash + Debug + Send;
    /// An operation with its result. The checker treats equal actions as interchangeable.
    type Action: Clone + Eq + Hash + Debug + Send;

    /// The state before the first operation.
    fn initial(&self) -> Self::State;

    /// Converts an operation to an action. For the outcome [`Outcome::Info`], return the action of
    /// an operation that took effect with any result. The checker also tries that it had no effect.
    ///
    /// # Errors
    /// [`NotInModel`] if the model does not have the operation, or not with these arguments.
    fn action(&self, operation: &Operation) -> Result<Self::Action, NotInModel>;

    /// The possible states after the action; none if it is impossible in this state.
    fn step(&self, state: &Self::State, action: &Self::Action) -> Vec<Self::State>;

    /// The object that the operation belongs to. The checker checks each object on its own, because
    /// linearizability is local (Herlihy & Wing 1990, theorem 1).
    fn partition(&self, operation: &Operation) -> Option<Value> {
        operation.key.clone()
    }

    /// Facts about the action that hold in every state.
    fn hint(&self, _action: &Self::Action) -> Hint<Self::State> {
        Hint::default()
    }

    /// All states that the action turns into `state`; `None` if not stated. The checker calls this
    /// only for actions that are possible in every state and deterministic, such as appends. From
    /// the values that reads returned it then infers to which value each was appended.
    fn sources(&self, _action: &Self::Action, _state: &Self::State) -> Option<Vec<Self::State>> {
        None
    }

    /// The action on a queue, stack or priority queue that is initially empty, if the object is
    /// one. The checker has faster algorithms for these.
    fn as_collection<'a>(
        &self,
        _action: &'a Self::Action,
    ) -> Option<(Discipline, &'a CollectionAction)> {
        None
    }

    /// The action on a set or log, if it removes nothing and does not read all of it. The checker
    /// has a faster algorithm for sets and logs that only grow.
    fn as_growth<'a>(&self, _action: &'a Self::Action) -> Option<Growth<'a>> {
        None
    }

    /// The elements of a set or log.
    fn grown<'a>(&self, _state: &'a Self::State) -> Option<Grown<'a>> {
        None
    }

    /// If the object is a set and the action concerns a single element: the element, and the action
    /// on a register that is true while the element is a member.
    fn as_membership<'a>(&self, _action: &'a Self::Action) -> Option<(&'a Value, CellAction)> {
        None
    }

    /// A distance between two states, in any unit; `None` if not stated. Explanations show the
    /// possible states that are nearest to the observed one first.
    fn distance(&self, _from: &Self::State, _to: &Self::State) -> Option<usize> {
        None
    }

    /// The size of the state on the heap in bytes, for the memory budget.
    fn heap(&self, _state: &Self::State) -> usize {
        0
    }

    /// Describes the state in messages. Abbreviate long states.
    fn describe(&self, state: &Self::State) -> String {
        format!("{state:?}")
    }

    /// The result that the operation would have in this state, if the state does not tell it.
    fn answer(&self, _state: &Self::State, _action: &Self::Action) -> Option<String> {
        None
    }

    /// Describes how a possible state differs from the observed one, if their descriptions do not
    /// show it. The text continues a sentence after "which", such as `also has 12`.
    fn difference(&self, _possible: &Self::State, _found: &Self::State) -> Option<String> {
        None
    }
}

/// An operation that does not fit the model.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("event {index}: `{operation}` does not fit the model `{model}`: {reason}")]
pub struct NotInModel {
    /// Position of its invocation among the history's events, from 0.
    pub index: u64,
    /// The operation.
    pub operation: String,
    /// The model's name.
    pub model: &'static str,
    /// What the model expects.
    pub reason: String,
}

impl NotInModel {
    /// `reason` says what the model expects instead.
    pub fn new(model: &'static str, operation: &Operation, reason: impl Into<String>) -> Self {
        let (index, reason) = (operation.invoke_index, reason.into());
        NotInModel { index, operation: operation.to_string(), model, reason }
    }
}

/// The partition key for models that check each element on its own. It includes the operation's
/// key, so that the same element of different objects gets different keys.
fn element_key(operation: &Operation, element: &Value) -> Value {
    match (&operation.key, element) {
        (Some(key), _) => Value::list([key.clone(), element.clone()]),
        (None, Value::List(_)) => Value::list([element.clone()]),
        (None, _) => element.clone(),
    }
}

/// The result of the operation, if it is known.
pub(crate) fn result_of(operation: &Operation) -> Option<&Value> {
    (operation.outcome == Outcome::Ok).then_some(&operation.output)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::history::{EventType, History};
    use crate::testing::event;

    #[test]
    fn different_elements_have_different_partition_keys() {
        let simple = [Value::Nil, Value::Int(1), Value::Int(2), Value::Bool(true), "1".into()];
        let lists =
            [vec![], vec![0], vec![1, 2], vec![2, 2], vec![0, 2]].into_iter().map(|places| {
                Value::list(places.into_iter().map(|place: usize| simple[place].clone()))
            });
        let values: Vec<Value> = simple.iter().cloned().chain(lists).collect();
        let nested = values.iter().map(|value| Value::list([value.clone()]));
        let values: BTreeSet<Value> = values.iter().cloned().chain(nested).collect();
        let mut partitions = Vec::new();
        for key in values.iter().cloned().map(Some).chain([None]) {
            for element in &values {
                let mut call = event(0, 0, EventType::Invoke, "add", element.clone());
                call.key.clone_from(&key);
                let history = History::from_events([call]).unwrap();
                partitions.push(Membership::each().partition(&history.operations()[0]));
            }
        }
        let distinct: BTreeSet<_> = partitions.iter().collect();
        assert_eq!(distinct.len(), partitions.len());
    }
}
