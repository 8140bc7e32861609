//! Reads the excerpt of a longer history of registers, which begins within an operation.
//!
//! What happened before it is unknown. So each value that it cannot explain gets a write with an unknown outcome, which
//! began before its first line. Those writes are a guess, so the history without them is its alternative.

use super::pairing::Moment;
use super::{Event, EventType, History, Lines, Nanos, Operation, Outcome, Value};
use std::collections::{BTreeMap, BTreeSet};

const READS: [&str; 2] = ["read", "get"];
const WRITES: [&str; 2] = ["write", "put"];

/// Whether any state of its object can come from one earlier write.
fn is_of_register(f: &str) -> bool {
    READS.contains(&f) || WRITES.contains(&f) || f == "cas"
}

/// Gives each operation that began before these events an invocation at their start. A completion that does not repeat its
/// argument is left out. Returns whether there was such an operation.
pub(super) fn invoke_begun(events: &mut Vec<(u64, Event)>) -> bool {
    if !events.iter().all(|(_, event)| is_of_register(&event.f)) {
        return false;
    }
    let (mut processes, mut calls, count) = (BTreeSet::new(), Vec::new(), events.len());
    events.retain(|(line, event)| {
        if !processes.insert(event.process) || event.kind == EventType::Invoke {
            return true;
        }
        let is_known = match &event.value {
            Value::Nil | Value::Bool(_) => false,
            Value::Text(text) if text.eq_ignore_ascii_case("ok") => false,
            _ => !READS.contains(&event.f.as_str()),
        };
        calls.extend(
            is_known.then(|| {
                (*line, Event { kind: EventType::Invoke, time: Nanos(0), ..event.clone() })
            }),
        );
        is_known
    });
    if calls.is_empty() && events.len() == count {
        return false;
    }
    events.splice(..0, calls);
    for (index, (_, event)) in (0..).zip(events) {
        event.index = index;
    }
    true
}

/// Adds a write for each value that was seen before the first write of its key had ended, or before its own began.
pub(super) fn with_earlier_state(history: History) -> History {
    let (mut first_ends, mut first_calls) = (BTreeMap::new(), BTreeMap::new());
    let operations = history.operations();
    for write in operations
        .iter()
        .filter(|one| !READS.contains(&one.f.as_str()) && one.outcome != Outcome::Fail)
    {
        let value = write.input.as_list().and_then(<[Value]>::last).unwrap_or(&write.input);
        first_calls.entry((&write.key, value)).or_insert(write.invoke_index);
        if write.outcome == Outcome::Ok && write.output != Value::Bool(false) {
            first_ends.entry(&write.key).or_insert(write.complete_index);
        }
    }
    let is_kv = operations.iter().any(|one| ["get", "put"].contains(&one.f.as_str()));
    let (mut known, mut writes) = (BTreeSet::new(), Vec::new());
    for one in operations {
        let seen = match (one.f.as_str(), one.input.as_list()) {
            ("cas", Some([from, _])) if one.outcome != Outcome::Fail => from,
            (f, _) if READS.contains(&f) && one.outcome == Outcome::Ok => &one.output,
            _ => continue,
        };
        let is_early = first_ends.get(&one.key).is_none_or(|end| Some(one.invoke_index) < *end)
            || first_calls
                .get(&(&one.key, seen))
                .is_none_or(|call| Some(*call) > one.complete_index);
        if is_early && !seen.is_nil() && known.insert((&one.key, seen)) {
            writes.push(Operation {
                f: WRITES[usize::from(is_kv)].into(),
                input: seen.clone(),
                output: Value::Nil,
                found: None,
                lines: Lines::default(),
                ..one.clone()
            });
        }
    }
    let mut note = "it begins within an operation, so it is read as an excerpt".to_owned();
    if let Some(first) = writes.first() {
        note += &format!(
            ". Values that are taken to come from before it: {}, such as {}",
            writes.len(),
            super::Brief(&first.input)
        );
    }
    if writes.is_empty() {
        return history.with_note(note);
    }
    let question = "it begins within an operation, and its verdict depends on what happened before its first line: \
        check the whole history, or give the earlier state with `--initial`";
    prepend(history.clone(), writes).with_note(note).with_alternative(history, question.to_owned())
}

fn prepend(history: History, mut all: Vec<Operation>) -> History {
    let (count, last) =
        (all.len(), history.operations().iter().map(|one| one.process).max().unwrap_or(0));
    for (index, one) in (0..).zip(&mut all) {
        (one.process, one.client) =
            (last.wrapping_add(index + 1), Some("before the excerpt".into()));
        (one.outcome, one.call, one.ret) = (Outcome::Info, Nanos(0), None);
        (one.invoke_index, one.complete_index) = (index, None);
    }
    all.extend(history.operations().iter().map(|one| Operation {
        invoke_index: one.invoke_index + count as u64,
        complete_index: one.complete_index.map(|index| index + count as u64),
        ..one.clone()
    }));
    let shifted = history.moments().iter().map(|moment| match moment.is_return() {
        true => Moment::ret(moment.operation() + count),
        false => Moment::call(moment.operation() + count),
    });
    let moments = (0..count).map(Moment::call).chain(shifted).collect();
    history.with_operations_of(History::of(all, moments))
}
