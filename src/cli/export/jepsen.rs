//! The history as EDN, one operation map per line, as Jepsen writes `history.edn` and its checker Knossos reads it.
//!
//! Reads and writes have Jepsen's names. A write that succeeded repeats its argument, and a `cas` that found another
//! value failed. If there are several keys, each value is the tuple `[key value]` of `jepsen.independent`.

use super::Format;
use crate::report::folder::{lines, read_plan};
use chaos::plan::NO_MODEL;
use chaos_checker::{Event, EventType, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io::Write;
use std::path::Path;

pub(super) const JEPSEN: Format = Format {
    name: "jepsen",
    about: "The operations of clients as EDN, like Jepsen's history.edn",
    write,
};

fn write(run: &Path, out: &mut dyn Write) -> anyhow::Result<Option<String>> {
    let plan = read_plan(&run.join("plan.json"))?;
    let history = run.join("history.jsonl");
    let (mut keys, mut appends) = (BTreeSet::new(), false);
    for event in lines::<Event>(&history)? {
        let event = event?;
        appends |= event.f == "append";
        keys.extend(event.key);
    }
    let words = Words { has_keys: keys.len() > 1, is_register: !appends };
    let (mut left_out, mut open) = (BTreeSet::new(), BTreeMap::new());
    for event in lines::<Event>(&history)? {
        let event = event?;
        // A checker with the run's model would take them for violations.
        if plan.oracle.model != NO_MODEL && plan.load.unmodelled.contains(&event.f) {
            left_out.insert(event.f);
            continue;
        }
        if event.kind == EventType::Invoke {
            open.insert(event.process, event.clone());
        }
        let call = open.get(&event.process).unwrap_or(&event);
        writeln!(out, "{}", operation(words, &event, call))?;
    }
    let mut notes = Vec::new();
    if !left_out.is_empty() {
        let names = left_out.into_iter().collect::<Vec<_>>().join(", ");
        notes.push(format!(
            "left out {names}, which the model `{}` does not contain",
            plan.oracle.model
        ));
    }
    if appends && plan.oracle.model.starts_with("kv") {
        notes.push("Knossos has no register with `append`: run clients without it".to_owned());
    }
    Ok((!notes.is_empty()).then(|| notes.join("; ")))
}

/// How operations are named.
#[derive(Clone, Copy)]
struct Words {
    /// Whether values are tuples.
    has_keys: bool,
    /// Whether Knossos' register has all operations. Otherwise they keep their names and results.
    is_register: bool,
}

/// An event with the call of its operation.
fn operation(words: Words, event: &Event, call: &Event) -> String {
    let Words { has_keys, is_register } = words;
    let differed = is_register && super::differed(event);
    let kind = match event.kind {
        EventType::Invoke => "invoke",
        EventType::Ok if differed => "fail",
        EventType::Ok => "ok",
        EventType::Fail => "fail",
        EventType::Info => "info",
    };
    let f = match &*event.f {
        "get" if is_register => "read",
        "put" | "delete" if is_register => "write",
        f => f,
    };
    let repeats =
        is_register && f == "cas" || event.value.is_nil() && !["get", "read"].contains(&f);
    let value = if event.kind == EventType::Ok && !repeats { &event.value } else { &call.value };
    let value = match &call.key {
        Some(key) if has_keys => format!("[{} {}]", edn(key), edn(value)),
        _ => edn(value),
    };
    let Event { process, time, index, .. } = event;
    let mut map = format!(
        "{{:type :{kind}, :f {}, :value {value}, :process {process}, :time {}, :index {index}",
        name(f),
        time.0
    );
    for (field, text) in [("node", &event.node), ("error", &event.error)] {
        if let Some(text) = text {
            // Writing into text does not fail.
            let _ = write!(map, ", :{field} {}", quoted(text));
        }
    }
    map + "}"
}

/// A keyword, or text if the name cannot be one.
fn name(name: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_.?!*+".contains(c);
    let starts = name.starts_with(|c: char| c.is_ascii_alphabetic());
    if starts && name.chars().all(plain) { format!(":{name}") } else { quoted(name) }
}

fn edn(value: &Value) -> String {
    match value {
        Value::Nil | Value::Bool(_) | Value::Int(_) => value.to_string(),
        Value::Text(text) => quoted(text),
        Value::List(values) => {
            format!("[{}]", values.iter().map(edn).collect::<Vec<_>>().join(" "))
        }
    }
}

/// Text in quotes, on one line.
pub(super) fn quoted(text: &str) -> String {
    let mut quoted = String::with_capacity(text.len() + 2);
    quoted.push('"');
    for c in text.chars() {
        match c {
            '"' | '\\' => quoted.extend(['\\', c]),
            '\n' => quoted.push_str("\\n"),
            '\t' => quoted.push_str("\\t"),
            '\r' => quoted.push_str("\\r"),
            // All of them have at most four hexadecimal digits.
            c if c.is_control() || matches!(c, '\u{2028}' | '\u{2029}') => {
                let _ = write!(quoted, "\\u{:04x}", u32::from(c));
            }
            c => quoted.push(c),
        }
    }
    quoted.push('"');
    quoted
}
