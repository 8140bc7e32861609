//! A counter.

use super::{Hint, Makes, Needs, NotInModel, Rules, result_of};
use crate::history::{Operation, Value};

/// A counter, initially 0: `add` takes an integer, `read` returns the sum. Nil is 0: the counter
/// does not exist yet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counter;

/// An operation on a counter, with its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CounterAction {
    /// Added this number.
    Add(i64),
    /// Returned this sum.
    Read(i64),
    /// A `read` with an unknown result.
    Nothing,
}

impl Rules for Counter {
    type State = i64;
    type Action = CounterAction;

    fn initial(&self) -> i64 {
        0
    }

    fn action(&self, operation: &Operation) -> Result<CounterAction, NotInModel> {
        let refuse = |reason: &str| Err(NotInModel::new("counter", operation, reason));
        match (operation.f.as_str(), &operation.input, result_of(operation)) {
            ("add", Value::Int(amount), _) => Ok(CounterAction::Add(*amount)),
            ("add", _, _) => refuse("add takes an integer"),
            ("read", _, None) => Ok(CounterAction::Nothing),
            ("read", _, Some(Value::Int(sum))) => Ok(CounterAction::Read(*sum)),
            ("read", _, Some(Value::Nil)) => Ok(CounterAction::Read(0)),
            ("read", _, Some(_)) => refuse("read returns an integer"),
            _ => refuse("expected add or read"),
        }
    }

    fn step(&self, state: &i64, action: &CounterAction) -> Vec<i64> {
        match action {
            CounterAction::Add(amount) => vec![state.wrapping_add(*amount)],
            CounterAction::Read(sum) if sum != state => vec![],
            CounterAction::Read(_) | CounterAction::Nothing => vec![*state],
        }
    }

    fn hint(&self, action: &CounterAction) -> Hint<i64> {
        let (needs, makes) = match action {
            CounterAction::Add(0) | CounterAction::Nothing => (Needs::Any, Makes::Same),
            CounterAction::Add(_) => (Needs::Any, Makes::Unsaid),
            CounterAction::Read(sum) => (Needs::Is(*sum), Makes::Same),
        };
        Hint { needs, makes }
    }
}
