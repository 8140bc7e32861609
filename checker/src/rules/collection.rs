//! Collections: [`Queue`], [`Stack`] and [`PriorityQueue`]. They differ in which element is taken
//! next, and in the operations' names.

use super::{Hint, Makes, Needs, NotInModel, Rules, result_of};
use crate::history::{Brief, Operation, Value, brief_elements, is_decimal};

/// A FIFO queue, initially empty: `enqueue`, `dequeue`, and `peek`, which returns the next element
/// without removing it. `dequeue` and `peek` return nil if the queue is empty.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Queue;

/// A stack, initially empty: `push`, `pop`, `peek`. `pop` and `peek` return nil if the stack is
/// empty.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stack;

/// A priority queue, initially empty: `insert`, and `poll` and `peek` for the greatest element, or
/// nil.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PriorityQueue;

/// Which element of a collection is taken next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Discipline {
    /// The oldest: a queue.
    Fifo,
    /// The newest: a stack.
    Lifo,
    /// The greatest: a priority queue.
    Priority,
}

/// An operation on a collection, with its result.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum CollectionAction {
    /// Added the element.
    Put(Value),
    /// Removed and returned this element, or nil from an empty collection; `None` if the result is
    /// unknown.
    Take(Option<Value>),
    /// Returned the next element, or nil from an empty collection.
    Peek(Value),
    /// A `peek` with an unknown result.
    Nothing,
}

macro_rules! collection_model {
    ($model:ident, $discipline:expr) => {
        impl Rules for $model {
            /// The elements. The next one is first in a queue, and last in a stack and a priority
            /// queue.
            type State = Vec<Value>;
            type Action = CollectionAction;

            fn initial(&self) -> Vec<Value> {
                Vec::new()
            }

            fn action(&self, operation: &Operation) -> Result<CollectionAction, NotInModel> {
                if $discipline == Discipline::Priority && is_decimal(&operation.input) {
                    let reason = "decimals would be ordered as text: scale them to integers";
                    return Err(NotInModel::new("priority-queue", operation, reason));
                }
                $discipline.names().action(operation)
            }

            fn step(&self, elements: &Vec<Value>, action: &CollectionAction) -> Vec<Vec<Value>> {
                $discipline.step(elements, action).into_iter().collect()
            }

            fn hint(&self, action: &CollectionAction) -> Hint<Vec<Value>> {
                hint(action)
            }

            fn as_collection<'a>(
                &self,
                action: &'a CollectionAction,
            ) -> Option<(Discipline, &'a CollectionAction)> {
                Some(($discipline, action))
            }

            fn answer(&self, elements: &Vec<Value>, _: &CollectionAction) -> Option<String> {
                let next = $discipline.next(elements).map(|next| &elements[next]);
                Some(Brief(next.unwrap_or(&Value::Nil)).to_string())
            }

            fn heap(&self, elements: &Vec<Value>) -> usize {
                size_of_val(&**elements)
            }

            fn describe(&self, elements: &Vec<Value>) -> String {
                $discipline.describe(elements)
            }
        }
    };
}

collection_model!(Queue, Discipline::Fifo);
collection_model!(Stack, Discipline::Lifo);
collection_model!(PriorityQueue, Discipline::Priority);

/// The operations' names. Errors suggest the first of each.
struct Names {
    model: &'static str,
    put: &'static [&'static str],
    take: &'static [&'static str],
}

impl Names {
    fn action(&self, operation: &Operation) -> Result<CollectionAction, NotInModel> {
        let f = operation.f.as_str();
        let result = result_of(operation).cloned();
        if self.put.contains(&f) {
            Ok(CollectionAction::Put(operation.input.clone()))
        } else if self.take.contains(&f) {
            Ok(CollectionAction::Take(result))
        } else if f == "peek" {
            Ok(result.map_or(CollectionAction::Nothing, CollectionAction::Peek))
        } else {
            let expected = format!("expected {}, {} or peek", self.put[0], self.take[0]);
            Err(NotInModel::new(self.model, operation, expected))
        }
    }
}

impl Discipline {
    fn names(self) -> Names {
        let (model, put, take): (_, &[_], &[_]) = match self {
            Discipline::Fifo => ("queue", &["enqueue", "enq"], &["dequeue", "deq"]),
            Discipline::Lifo => ("stack", &["push"], &["pop"]),
            Discipline::Priority => ("priority-queue", &["insert"], &["poll"]),
        };
        Names { model, put, take }
    }

    /// The index of the element that is taken next.
    fn next(self, elements: &[Value]) -> Option<usize> {
        match self {
            Discipline::Fifo => (!elements.is_empty()).then_some(0),
            Discipline::Lifo | Discipline::Priority => elements.len().checked_sub(1),
        }
    }

    /// The elements after the action, or `None` if its result is impossible.
    fn step(self, elements: &[Value], action: &CollectionAction) -> Option<Vec<Value>> {
        let next = self.next(elements);
        let is_next = |value: &Value| next.map_or(value.is_nil(), |next| elements[next] == *value);
        match action {
            CollectionAction::Put(element) => {
                let at = match self {
                    Discipline::Fifo | Discipline::Lifo => elements.len(),
                    Discipline::Priority => elements.partition_point(|other| other <= element),
                };
                Some([&elements[..at], std::slice::from_ref(element), &elements[at..]].concat())
            }
            CollectionAction::Take(taken) => taken.as_ref().is_none_or(is_next).then(|| {
                next.map_or(Vec::new(), |next| [&elements[..next], &elements[next + 1..]].concat())
            }),
            CollectionAction::Peek(value) => is_next(value).then(|| elements.to_vec()),
            CollectionAction::Nothing => Some(elements.to_vec()),
        }
    }

    fn describe(self, elements: &[Value]) -> String {
        match (self, elements) {
            (Discipline::Fifo, [first, ..]) => {
                format!("{} ({} first)", listed("queue", elements), Brief(first))
            }
            (Discipline::Lifo, [.., last]) => {
                format!("{} ({} on top)", listed("stack", elements), Brief(last))
            }
            (Discipline::Fifo, []) => listed("queue", elements),
            (Discipline::Lifo, []) => listed("stack", elements),
            (Discipline::Priority, _) => listed("priority queue", elements),
        }
    }
}

fn hint<S>(action: &CollectionAction) -> Hint<S> {
    match action {
        CollectionAction::Put(_) => Hint { needs: Needs::Any, makes: Makes::Unsaid },
        CollectionAction::Nothing => Hint { needs: Needs::Any, makes: Makes::Same },
        CollectionAction::Peek(_) => Hint { needs: Needs::Unsaid, makes: Makes::Same },
        CollectionAction::Take(_) => Hint::default(),
    }
}

/// `an empty queue`, or `the queue [1 2]`. Long collections are abbreviated.
pub(super) fn listed<'a>(
    name: &str,
    elements: impl IntoIterator<Item = &'a Value, IntoIter: ExactSizeIterator>,
) -> String {
    let elements = elements.into_iter();
    match elements.len() {
        0 => format!("an empty {name}"),
        _ => format!("the {name} [{}]", brief_elements(elements)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn describes_collections_briefly() {
        let described = |length: i64| {
            let elements: Vec<Value> = (0..length).map(Value::Int).collect();
            listed("queue", &elements)
        };
        assert_eq!(
            (described(0), described(2)),
            ("an empty queue".into(), "the queue [0 1]".into())
        );
        assert_eq!(described(12), "the queue [0 1 2 3 4 5 6 7 8 9 10 11]");
        assert_eq!(described(99), "the queue [0 1 2 3 4 5 …(87)… 93 94 95 96 97 98]");
    }

    #[test]
    fn takes_elements_in_the_order_of_the_discipline() {
        let order = |discipline: Discipline| {
            let put = |elements: Vec<Value>, element: i64| {
                discipline.step(&elements, &CollectionAction::Put(Value::Int(element))).unwrap()
            };
            let mut elements = [2, 3, 1].into_iter().fold(Vec::new(), put);
            let mut order = Vec::new();
            while let Some(next) = (1..=3).find(|value| {
                discipline.step(&elements, &CollectionAction::Peek(Value::Int(*value))).is_some()
            }) {
                order.push(next);
                let take = CollectionAction::Take(Some(Value::Int(next)));
                elements = discipline.step(&elements, &take).unwrap();
            }
            assert!(
                discipline.step(&elements, &CollectionAction::Take(Some(Value::Nil))).is_some()
            );
            order
        };
        assert_eq!(order(Discipline::Fifo), [2, 3, 1]);
        assert_eq!(order(Discipline::Lifo), [1, 3, 2]);
        assert_eq!(order(Discipline::Priority), [3, 2, 1]);
    }
}
