//! The history of a key/value store as Porcupine's own tests read it (`parseKvLog` in
//! `porcupine_test.go`):
//!
//! ```text
//! {:process 4, :type :invoke, :f :put, :key "k1", :value "7"}
//! ```
//!
//! That format has less than ours. Wherever something is missing, the exported history allows more than
//! the original one, so Porcupine never reports a violation that the run does not have:
//!
//! * Porcupine ends an open operation with an empty result. That is right for a write with an unknown
//!   outcome, but not for a read, which is left out.
//! * An operation that failed did not happen. It is left out, too.
//! * A missing key is empty text, so `delete` becomes a `put` of empty text.
//! * There is no `cas`. One that replaced the value becomes a `put`.

use super::Format;
use super::jepsen::quoted;
use crate::report::folder::{lines, read_plan};
use anyhow::bail;
use chaos_checker::{Event, EventType, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::Path;

pub(super) const PORCUPINE: Format = Format {
    name: "porcupine",
    about: "The operations of a key/value store, as Porcupine's tests read them",
    write,
};

fn write(run: &Path, out: &mut dyn Write) -> anyhow::Result<Option<String>> {
    let plan = read_plan(&run.join("plan.json"))?;
    if !matches!(&*plan.oracle.model, "kv" | "kv-text") {
        let place = run.display();
        bail!(
            "{place}: Porcupine's tests read only key/value stores, and this run has the model \
             `{}`: use `--as jepsen`",
            plan.oracle.model
        );
    }
    let history = run.join("history.jsonl");
    let kept = kept(lines(&history)?)?;
    let mut open = BTreeMap::new();
    let mut swaps = false;
    for event in lines::<Event>(&history)? {
        let event = event?;
        let process = event.process;
        match event.kind {
            EventType::Invoke if kept.contains(&event.index) => {
                swaps |= event.f == "cas";
                let Some((f, value)) = operation(&event) else { continue };
                let key = quoted(&text(&event.key.unwrap_or_default()));
                let argument = if f == "get" { "nil" } else { &value };
                writeln!(
                    out,
                    "{{:process {process}, :type :invoke, :f :{f}, :key {key}, :value {argument}}}"
                )?;
                open.insert(process, (f, key, value));
            }
            EventType::Ok => {
                let Some((f, key, written)) = open.remove(&process) else { continue };
                let value = if f == "get" { quoted(&text(&event.value)) } else { written };
                writeln!(
                    out,
                    "{{:process {process}, :type :ok, :f :{f}, :key {key}, :value {value}}}"
                )?;
            }
            EventType::Invoke | EventType::Fail | EventType::Info => {}
        }
    }
    Ok(swaps.then(|| {
        "Porcupine's tests have no `cas`: each became a put, so they may miss a violation that only \
         a `cas` shows"
            .to_owned()
    }))
}

/// The indexes of the calls to export. Whether a call belongs to them depends on its outcome.
fn kept<E>(history: impl Iterator<Item = Result<Event, E>>) -> Result<BTreeSet<u64>, E> {
    let (mut open, mut kept) = (BTreeMap::new(), BTreeSet::new());
    for event in history {
        let event = event?;
        if event.kind == EventType::Invoke {
            if event.f != "get" {
                kept.insert(event.index);
            }
            open.insert(event.process, event.index);
            continue;
        }
        let Some(call) = open.remove(&event.process) else { continue };
        let differed = super::differed(&event);
        match event.kind {
            EventType::Ok if !differed => kept.insert(call),
            EventType::Ok | EventType::Fail => kept.remove(&call),
            EventType::Info | EventType::Invoke => false,
        };
    }
    Ok(kept)
}

/// The name and the argument in Porcupine's words. `None` for operations that the model does not contain.
fn operation(call: &Event) -> Option<(&'static str, String)> {
    let written = |value: &Value| quoted(&text(value));
    Some(match &*call.f {
        "get" => ("get", String::new()),
        "put" => ("put", written(&call.value)),
        "append" => ("append", written(&call.value)),
        "delete" => ("put", written(&Value::Nil)),
        "cas" => ("put", written(call.value.as_pair()?.1)),
        _ => return None,
    })
}

/// Porcupine's store holds only text.
fn text(value: &Value) -> String {
    match value {
        Value::Nil => String::new(),
        Value::Text(text) => text.as_str().to_owned(),
        Value::Bool(_) | Value::Int(_) | Value::List(_) => value.to_string(),
    }
}
