//! Whether clients saw their own data. A server that stores nothing satisfies every model if nobody writes, and weak
//! levels of isolation in any case.

use crate::client::INITIAL_STATE;
use chaos_checker::transactions::reads_a_value;
use chaos_checker::{Event, EventType, Value};
use chaos_node::is_transaction;

/// Whether reads succeeded, but no write did, or all reads were empty.
pub fn reads_nothing(history: &[Event]) -> bool {
    let (mut has_read, mut has_found, mut has_written) = (false, false, false);
    let is_own = |event: &&Event| event.node.as_deref() != Some(INITIAL_STATE);
    for event in history.iter().filter(|event| event.kind == EventType::Ok).filter(is_own) {
        if is_transaction(&event.f) {
            (has_read, has_written) = (true, true);
            has_found |= reads_a_value(&event.value);
        } else if matches!(event.f.as_str(), "get" | "read") {
            has_read = true;
            has_found |= !is_empty(&event.value);
        } else {
            has_written = true;
        }
        if has_found && has_written {
            return false;
        }
    }
    has_read
}

fn is_empty(value: &Value) -> bool {
    value.is_nil() || value.as_list().is_some_and(<[Value]>::is_empty)
}

#[cfg(test)]
mod tests {
    use super::reads_nothing;

    #[test]
    fn a_write_and_a_read_that_is_not_empty_are_needed() {
        let (put, found) = (("put", "1"), ("get", "1"));
        for (operations, expected) in [
            (&[found][..], true),
            (&[put, ("get", "null")], true),
            (&[("add", "1"), ("read", "[]")], true),
            (&[("txn", r#"[["w",1,2],["r",1,null]]"#)], true),
            (&[put, ("get", "null"), found], false),
            (&[("txn", r#"[["append",1,2],["r",1,[2]]]"#)], false),
            (&[("generate", "7")], false),
        ] {
            let event = |(f, value): &(&str, &str)| {
                let line = format!(
                    r#"{{"index":0,"time":0,"process":0,"type":"ok","f":"{f}","value":{value}}}"#
                );
                serde_json::from_str(&line).unwrap()
            };
            let history: Vec<_> = operations.iter().map(event).collect();
            assert_eq!(reads_nothing(&history), expected, "{operations:?}");
        }
    }
}
