//! The results in a history that its model does not check.

use super::transactions::Subject;
use super::{Answer, Model, Options, Promise};
use chaos_checker::{History, Kind, Operation, Outcome, Value};
use std::collections::BTreeSet;

/// The names of the operations with such results.
pub(super) fn operations(model: Model, history: &History, options: &Options) -> BTreeSet<String> {
    let linearizes = options.promises.contains(&Promise::Linearizable);
    let is_ignored = |operation: &&Operation| {
        operation.outcome == Outcome::Ok
            && !is_acknowledgement(operation)
            && !is_checked(model, operation, linearizes)
    };
    history
        .operations()
        .iter()
        .filter(is_ignored)
        .map(|operation| operation.f.to_string())
        .collect()
}

pub(super) fn note(operations: &BTreeSet<String>) -> Option<Answer> {
    let names = Vec::from_iter(operations.iter().map(|f| format!("`{f}`"))).join(", ");
    let text = format!("the model does not check the results of {names}");
    (!operations.is_empty()).then(|| super::note(&text))
}

/// Whether the result only says that the operation happened.
fn is_acknowledgement(operation: &Operation) -> bool {
    match (operation.f.as_str(), &operation.output) {
        ("holder", _) | ("delete", Value::Bool(_)) => false,
        (_, Value::Nil | Value::Bool(true)) => true,
        (_, Value::Text(text)) if text.is_empty() || text.eq_ignore_ascii_case("ok") => true,
        (_, output) => *output == operation.input,
    }
}

fn is_checked(model: Model, operation: &Operation, linearizes: bool) -> bool {
    let (f, output) = (operation.f.as_str(), &operation.output);
    let kind = match model {
        Model::Sequential(kind) => kind,
        Model::Transactions(Subject::Isolation(_)) | Model::Program => return true,
        Model::Transactions(Subject::Invariant(_)) => return f != "transfer",
        Model::Maelstrom(_) => return !matches!(f, "add" | "broadcast"),
    };
    let is_flag = matches!(output, Value::Bool(_));
    match (kind, f) {
        (Kind::Namespace | Kind::Consensus | Kind::UniqueIds, _)
        | (Kind::FencedLock, "acquire" | "holder")
        | (_, "get" | "read" | "contains" | "dequeue" | "deq" | "pop" | "poll" | "peek") => true,
        (Kind::Set, _) | (_, "cas" | "acquire" | "release" | "lock" | "unlock" | "renew") => {
            is_flag
        }
        (Kind::Log, "append") => output.as_int().is_some(),
        (_, "delete") => linearizes && is_flag && operation.found().is_some(),
        _ => false,
    }
}
