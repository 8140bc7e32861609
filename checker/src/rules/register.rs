//! Objects that hold one value: [`Register`], and [`KeyValue`], where each key is an object of its own.
//!
//! `cas` takes `[from, to]`. If it returns `false`, it found another value than `from`, which the
//! checker uses like the result of a read. With any other result it replaced `from` with `to`.

use super::{Hint, Makes, Needs, NotInModel, Rules, difference, result_of};
use crate::history::{Brief, Operation, Outcome, Text, Value};

/// A register with `read`, `write` and `cas` (compare and swap).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Register {
    initial: Value,
    nil_is_unknown: bool,
}

impl Register {
    /// A register with an initial value other than nil.
    #[must_use]
    pub fn with_initial(initial: Value) -> Register {
        Register { initial, nil_is_unknown: false }
    }

    /// The register of Knossos, Jepsen's checker: a read that returned nil has an unknown result.
    #[must_use]
    pub fn knossos() -> Register {
        Register { initial: Value::Nil, nil_is_unknown: true }
    }

    /// The same register with another initial value.
    #[must_use]
    pub fn starting_with(self, initial: Value) -> Register {
        Register { initial, ..self }
    }
}

/// A key/value store with `get`, `put`, `append`, `cas` and `delete`.
///
/// * A missing key reads as nil, and `cas` compares it as nil.
/// * `append` adds text. It treats a missing key as empty, and a number as its decimal digits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyValue {
    missing: Value,
    initial: Option<Value>,
}

impl KeyValue {
    /// A store in which a missing key reads as the given value, such as empty text.
    #[must_use]
    pub fn with_missing(missing: Value) -> KeyValue {
        KeyValue { missing, initial: None }
    }

    /// The same store, in which each key has this value at first.
    #[must_use]
    pub fn starting_with(self, initial: Value) -> KeyValue {
        KeyValue { initial: Some(initial), ..self }
    }
}

/// An operation on a single value, with its result.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum CellAction {
    /// Returned this value.
    Read(Value),
    /// Replaced the value.
    Write(Value),
    /// Added this text at the end.
    Append(Text),
    /// Found the first value and replaced it with the second.
    Swap(Value, Value),
    /// Found any value but this one.
    Differs(Value),
    /// A read with an unknown result.
    Nothing,
}

impl CellAction {
    /// The value after the action, or `None` if its result is impossible.
    #[must_use]
    pub fn apply(&self, value: &Value) -> Option<Value> {
        match self {
            CellAction::Read(found) => (found == value).then(|| value.clone()),
            CellAction::Write(written) => Some(written.clone()),
            CellAction::Append(text) => Some(append(value, text)),
            CellAction::Swap(from, to) => (from == value).then(|| to.clone()),
            CellAction::Differs(from) => (from != value).then(|| value.clone()),
            CellAction::Nothing => Some(value.clone()),
        }
    }

    pub(crate) fn hint(&self) -> Hint<Value> {
        let (needs, makes) = match self {
            CellAction::Read(found) => (Needs::Is(found.clone()), Makes::Same),
            CellAction::Write(written) => (Needs::Any, Makes::Is(written.clone())),
            CellAction::Append(_) => (Needs::Any, Makes::Unsaid),
            CellAction::Swap(from, to) => (Needs::Is(from.clone()), Makes::Is(to.clone())),
            CellAction::Differs(from) => (Needs::Not(from.clone()), Makes::Same),
            CellAction::Nothing => (Needs::Any, Makes::Same),
        };
        Hint { needs, makes }
    }

    /// All values that the append turns into `value`; `None` for other actions, or if there may be
    /// more.
    pub(crate) fn sources(&self, value: &Value) -> Option<Vec<Value>> {
        let CellAction::Append(text) = self else { return None };
        let Value::Text(whole) = value else { return Some(Vec::new()) };
        let Some(before) = whole.as_str().strip_suffix(text.as_str()) else {
            return Some(Vec::new());
        };
        if before.starts_with('[') {
            // Appending to a list first converts it to text, which looks like this.
            return None;
        }
        let mut sources = vec![Value::from(before)];
        match before {
            "" => sources.push(Value::Nil),
            "true" | "false" => sources.push(Value::Bool(before == "true")),
            _ => {
                let number = before.parse().ok();
                let number = number.filter(|number: &i64| number.to_string() == before);
                sources.extend(number.map(Value::Int));
            }
        }
        Some(sources)
    }
}

fn append(value: &Value, text: &Text) -> Value {
    match value {
        Value::Nil => Value::Text(text.clone()),
        Value::Text(before) => Value::from([before.as_str(), text.as_str()].concat()),
        Value::Bool(_) | Value::Int(_) | Value::List(_) => Value::from(format!("{value}{text}")),
    }
}

/// The methods that all models of a single value share.
macro_rules! single_value {
    () => {
        type State = Value;
        type Action = CellAction;

        fn step(&self, state: &Value, action: &CellAction) -> Vec<Value> {
            action.apply(state).into_iter().collect()
        }

        fn hint(&self, action: &CellAction) -> Hint<Value> {
            action.hint()
        }

        fn describe(&self, state: &Value) -> String {
            Brief(state).to_string()
        }

        fn distance(&self, from: &Value, to: &Value) -> Option<usize> {
            Some(difference::between_values(from, to))
        }

        fn difference(&self, possible: &Value, found: &Value) -> Option<String> {
            difference::of_values(possible, found)
        }
    };
}

impl Rules for Register {
    single_value!();

    fn initial(&self) -> Value {
        self.initial.clone()
    }

    fn action(&self, operation: &Operation) -> Result<CellAction, NotInModel> {
        match operation.f.as_str() {
            "read" if self.nil_is_unknown && operation.output.is_nil() => Ok(CellAction::Nothing),
            "read" => Ok(read(operation)),
            "write" => Ok(CellAction::Write(operation.input.clone())),
            "cas" => compare_and_swap("register", operation),
            _ => Err(NotInModel::new("register", operation, "expected read, write or cas")),
        }
    }
}

impl Rules for KeyValue {
    single_value!();

    fn initial(&self) -> Value {
        self.initial.as_ref().unwrap_or(&self.missing).clone()
    }

    fn action(&self, operation: &Operation) -> Result<CellAction, NotInModel> {
        let refuse = |reason: &str| Err(NotInModel::new("kv", operation, reason));
        match (operation.f.as_str(), &operation.input) {
            ("get", _) => Ok(read(operation)),
            ("put", value) => Ok(CellAction::Write(value.clone())),
            ("append", Value::Text(text)) => Ok(CellAction::Append(text.clone())),
            ("append", Value::Int(number)) => Ok(CellAction::Append(number.to_string().into())),
            ("append", _) => refuse("append takes text"),
            ("cas", _) => compare_and_swap("kv", operation),
            ("delete", _) => Ok(CellAction::Write(self.missing.clone())),
            _ => refuse("expected get, put, append, cas or delete"),
        }
    }

    fn sources(&self, action: &CellAction, state: &Value) -> Option<Vec<Value>> {
        action.sources(state)
    }

    fn heap(&self, state: &Value) -> usize {
        state.heap()
    }
}

/// A [`KeyValue`] whose deletes say whether they [found](Operation::found) their key.
pub(crate) struct CheckedDeletes(pub(crate) KeyValue);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum StoreAction {
    /// Deleted a key that existed.
    Removed,
    Other(CellAction),
}

impl Rules for CheckedDeletes {
    type State = Value;
    type Action = StoreAction;

    fn initial(&self) -> Value {
        self.0.initial()
    }

    fn action(&self, operation: &Operation) -> Result<StoreAction, NotInModel> {
        Ok(match operation.found() {
            Some(true) => StoreAction::Removed,
            Some(false) => StoreAction::Other(CellAction::Read(self.0.missing.clone())),
            None => StoreAction::Other(self.0.action(operation)?),
        })
    }

    fn step(&self, state: &Value, action: &StoreAction) -> Vec<Value> {
        match action {
            StoreAction::Removed if *state == self.0.missing => Vec::new(),
            StoreAction::Removed => vec![self.0.missing.clone()],
            StoreAction::Other(action) => self.0.step(state, action),
        }
    }

    fn hint(&self, action: &StoreAction) -> Hint<Value> {
        match action {
            StoreAction::Removed => Hint::default(),
            StoreAction::Other(action) => action.hint(),
        }
    }

    fn heap(&self, state: &Value) -> usize {
        state.heap()
    }

    fn describe(&self, state: &Value) -> String {
        self.0.describe(state)
    }
}

fn read(operation: &Operation) -> CellAction {
    result_of(operation).map_or(CellAction::Nothing, |value| CellAction::Read(value.clone()))
}

fn compare_and_swap(model: &'static str, operation: &Operation) -> Result<CellAction, NotInModel> {
    let Some((from, to)) = operation.input.as_pair() else {
        return Err(NotInModel::new(model, operation, "cas takes [from, to]"));
    };
    let differed = operation.outcome == Outcome::Ok && operation.output == Value::Bool(false);
    Ok(match differed {
        true => CellAction::Differs(from.clone()),
        false => CellAction::Swap(from.clone(), to.clone()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn append_concatenates_text() {
        let append = CellAction::Append("b".into());
        assert_eq!(append.apply(&Value::Nil), Some("b".into()));
        assert_eq!(append.apply(&"a".into()), Some("ab".into()));
        assert_eq!(append.apply(&Value::Int(7)), Some("7b".into()));
    }

    #[test]
    fn sources_are_exactly_the_values_that_an_append_turns_into_another() {
        let mut values = vec![Value::Nil, Value::Int(7), Value::Int(-7), Value::Bool(true)];
        values.extend(
            ["", "a", "7", "07", "true", "7a", "07a", "-7a", "truea", "aa"].map(Value::from),
        );
        for text in ["", "a", "7"] {
            let append = CellAction::Append(text.into());
            for to in &values {
                let sources = append.sources(to).unwrap();
                for from in &values {
                    let leads = append.apply(from).as_ref() == Some(to);
                    assert_eq!(sources.contains(from), leads, "{from} and {text} to {to}");
                }
            }
        }
        assert_eq!(CellAction::Append("a".into()).sources(&"[1]a".into()), None);
    }
}
