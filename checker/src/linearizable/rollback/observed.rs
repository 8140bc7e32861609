//! A key/value store whose values are all alike unless some operation distinguishes them.
//!
//! A window may have thousands of writes, and concurrent appends have many orders. Few of those values are ever observed.

use std::collections::BTreeSet;

use crate::history::{History, Operation, Value};
use crate::rules::{CellAction, Hint, KeyValue, NotInModel, Rules};

pub(super) struct Observed {
    store: KeyValue,
    /// The values that reads returned, and that a `cas` compared with.
    values: BTreeSet<Value>,
    /// Stands for all values from which no appends lead to one of those.
    other: Value,
}

impl Observed {
    pub(super) fn new(store: KeyValue, history: &History) -> Observed {
        use CellAction::{Differs, Read, Swap};
        let observed = |operation| match store.action(operation) {
            Ok(Read(value) | Swap(value, _) | Differs(value)) => Some(value),
            _ => None,
        };
        let values = history.operations().iter().filter_map(observed).collect();
        let mut this = Observed { store, values, other: "?".into() };
        while this.matters(&this.other) {
            this.other = append(&this.other, "?");
        }
        this
    }

    fn matters(&self, value: &Value) -> bool {
        let start = append(value, "");
        let is_prefix = match (self.values.range(&start..).next(), &start) {
            (Some(Value::Text(next)), Value::Text(start)) => next.starts_with(start.as_str()),
            _ => false,
        };
        is_prefix || self.values.contains(value)
    }

    fn class(&self, value: Value) -> Value {
        if self.matters(&value) { value } else { self.other.clone() }
    }
}

fn append(value: &Value, text: &str) -> Value {
    CellAction::Append(text.into()).apply(value).expect("an append is always possible")
}

impl Rules for Observed {
    type State = Value;
    type Action = CellAction;

    fn initial(&self) -> Value {
        self.store.initial()
    }

    fn action(&self, operation: &Operation) -> Result<CellAction, NotInModel> {
        Ok(match self.store.action(operation)? {
            CellAction::Write(value) => CellAction::Write(self.class(value)),
            CellAction::Swap(from, to) => CellAction::Swap(from, self.class(to)),
            // Those of unknown outcome stay possible for ever, and cost little only if they are interchangeable.
            CellAction::Append(part)
                if operation.ret.is_none()
                    && !self.values.iter().any(
                        |value| matches!(value, Value::Text(text) if text.contains(part.as_str())),
                    ) =>
            {
                CellAction::Write(self.other.clone())
            }
            action => action,
        })
    }

    fn step(&self, state: &Value, action: &CellAction) -> Vec<Value> {
        action.apply(state).map(|value| self.class(value)).into_iter().collect()
    }

    fn hint(&self, action: &CellAction) -> Hint<Value> {
        action.hint()
    }

    fn heap(&self, state: &Value) -> usize {
        state.heap()
    }
}
