//! The test body of client APIs.

use crate::reference::{FORGETFUL, Reference};
use crate::setup::{Check, Run, Setup, ensure};
use chaos_checker::{Event, EventType, Value};
use chaos_node::{Profile, Target, is_transaction};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

const NODES: usize = 2;

/// Whether a result has the right type.
type Type = fn(&Value) -> bool;

const NIL: Type = Value::is_nil;
const BOOL: Type = |it| matches!(it, Value::Bool(_));
const INT: Type = |it| matches!(it, Value::Int(_));
const TEXT: Type = |it| matches!(it, Value::Text(_));
const TEXTS: Type = |it| is_list_of(it, TEXT);
const INTS: Type = |it| is_list_of(it, INT);
const LISTS: Type = |it| is_list_of(it, |item| item.as_list().is_some());
const POLLED: Type = |it| matches!(it.as_list(), Some([from, all]) if INT(from) && LISTS(all));

fn is_list_of(value: &Value, item: Type) -> bool {
    value.as_list().is_some_and(|all| !all.is_empty() && all.iter().all(item))
}

struct Case {
    /// For each operation, a result that a run must show.
    results: &'static [(&'static str, Type)],
    /// What clients must do beyond their plan.
    follow_ups: fn(&Run) -> Check,
}

fn case(api: &str) -> Option<Case> {
    let results: &[(&str, Type)] = match api {
        "kv" => &[("get", TEXT), ("put", NIL), ("append", NIL), ("cas", BOOL), ("delete", NIL)],
        "set" => &[("add", NIL), ("remove", BOOL), ("read", TEXTS)],
        "counter" | "g-counter" | "pn-counter" => &[("add", NIL), ("read", INT)],
        "queue" => &[("enqueue", NIL), ("dequeue", TEXT), ("ack", NIL)],
        "pop-queue" => &[("enqueue", NIL), ("dequeue", TEXT)],
        "lock" => &[("acquire", BOOL), ("release", BOOL), ("holder", |it| NIL(it) || TEXT(it))],
        "fenced-lock" => &[("acquire", INT), ("release", BOOL), ("holder", INT)],
        "bank" => &[("transfer", NIL), ("balances", LISTS)],
        "consensus" => &[("propose", TEXT), ("get", TEXT)],
        "log" => &[("append", NIL), ("read", TEXTS)],
        "records" => &[("append", INT), ("read", LISTS)],
        "txn" => &[("txn", LISTS), ("get", INTS)],
        "rw-txn" => &[("rw-txn", LISTS), ("get", INT)],
        "unique-ids" => &[("generate", TEXT)],
        "echo" => &[("echo", TEXT)],
        "broadcast" => &[("broadcast", NIL), ("read", INTS)],
        "g-set" => &[("add", NIL), ("read", INTS)],
        "kafka" => &[("send", INT), ("poll", POLLED), ("commit", NIL), ("read", POLLED)],
        "submit" => &[("submit", NIL), ("confirm", BOOL)],
        _ => return None,
    };
    let follow_ups = match api {
        "lock" => every_lock_is_released,
        "queue" => |run: &Run| is_drained(run, "ack").and_then(|()| is_redelivered(run)),
        "pop-queue" => |run: &Run| is_drained(run, "dequeue"),
        _ => |_: &Run| Ok(()),
    };
    Some(Case { results, follow_ups })
}

/// The correct server is valid and does all operations, and its mutant violates the API's own property.
pub(crate) fn conforms(api: &'static Profile, setup: Setup) -> Check {
    let case = case(api.name).ok_or("this API has no case in tests/conformance/apis.rs")?;
    // Histories record an `abandon` as the `dequeue` that it is. Only leases are renewed, which the matrix has.
    for f in api
        .operations
        .iter()
        .map(|operation| operation.f)
        .filter(|f| !["abandon", "renew"].contains(f))
    {
        ensure!(case.results.iter().any(|(known, _)| *known == f), "the case lacks `{f}`");
    }
    let run = setup.run(workload(api, setup, None), 1);
    run.exited_with(0)?;
    run.is_checked_again(api.checks[0], 0)?;
    let operations = completed(&run);
    for (f, has_type) in case.results {
        let mut results = operations.iter().filter(|(call, _)| call.f == *f);
        ensure!(results.any(|(_, end)| has_type(&end.value)), "no `{f}` had the right result");
    }
    has_final_reads(&run, api)?;
    (case.follow_ups)(&run)?;
    let run = setup.run(workload(api, setup, Some(FORGETFUL.name)), 1);
    run.exited_with(1)?;
    ensure!(run.violates(api.checks[0]), "`{}` missed the bug: {}", api.checks[0], run.ended);
    run.is_checked_again(api.checks[0], 1)
}

fn workload(api: &'static Profile, setup: Setup, mutant: Option<&str>) -> serde_json::Value {
    let scale = setup.scale();
    // Producers outpace consumers, so that the final drain has work.
    let weight = |f| if f == "enqueue" { 4 } else { 1 };
    // Workloads may still ask for `get` beside transactions.
    let planned =
        api.operations.iter().filter(|operation| operation.weight > 0 || operation.f == "get");
    let operations: BTreeMap<_, _> = planned.map(|it| (it.f, weight(it.f))).collect();
    json!({
        "target": setup.target(Reference::of(api).name(), api, mutant),
        "nodes": NODES,
        "clients": 2,
        "keys": 2,
        "operations": operations,
        "rate": format!("{}/s", 100 / scale),
        "duration": format!("{}ms", 300 * scale),
        "settle": "1ms",
        // A drain waits so long for a lost message.
        "recovery": if mutant.is_some() { format!("{}ms", 500 * scale * scale) } else { "60s".to_owned() },
        "faults": [],
    })
}

/// The calls and results of the operations that succeeded.
fn completed(run: &Run) -> Vec<(Event, Event)> {
    let (mut calls, mut completed) = (BTreeMap::new(), Vec::new());
    for event in run.history() {
        match event.kind {
            EventType::Invoke => drop(calls.insert(event.process, event)),
            EventType::Ok => completed.push((calls.remove(&event.process).unwrap(), event)),
            _ => {}
        }
    }
    completed
}

/// Each key is read at the end, at each node if nodes respond from their own state.
fn has_final_reads(run: &Run, api: &Profile) -> Check {
    let transaction = api.operations.iter().find(|operation| is_transaction(operation.f));
    let read = transaction.or(api.operation(api.read)).unwrap();
    let healed = run.phases().healed.unwrap();
    let mut reads = completed(run);
    reads.retain(|(call, _)| call.f == read.f && call.time.0 >= healed.0);
    let place = |(call, end): (Event, Event)| (call.key, end.node.filter(|_| read.own_state));
    let places: BTreeSet<_> = reads.into_iter().map(place).collect();
    let expected = if read.keyless { 1 } else { 2 } * if read.own_state { NODES } else { 1 };
    ensure!(places.len() == expected, "expected {expected} final reads, found {places:?}");
    Ok(())
}

fn every_lock_is_released(run: &Run) -> Check {
    let owners = |f: &str| -> BTreeSet<_> {
        let granted = |(call, end): &(Event, Event)| call.f == f && end.value == Value::Bool(true);
        completed(run).into_iter().filter(granted).map(|(call, _)| call.value).collect()
    };
    let (acquired, released) = (owners("acquire"), owners("release"));
    ensure!(acquired.len() > 2, "no lock changed hands: {acquired:?}");
    assert_eq!(acquired, released, "owners that acquired a lock, and those that released it");
    Ok(())
}

/// The operation `finish` removed every message, and some of them after the final reads.
fn is_drained(run: &Run, finish: &str) -> Check {
    let operations = completed(run);
    let of = |f| operations.iter().filter(move |(call, _)| call.f == f);
    let message = |(call, end): &(Event, Event)| match call.value.is_nil() {
        true => end.value.clone(),
        false => call.value.clone(),
    };
    let sent: BTreeSet<_> = of("enqueue").map(message).collect();
    let finished: BTreeSet<_> = of(finish).map(message).filter(|it| !it.is_nil()).collect();
    assert_eq!(sent, finished, "messages that were enqueued, and those that were finished");
    let recovered = run.phases().recovered.unwrap();
    let mut drained = of(finish).filter(|(call, _)| call.time.0 >= recovered.0).map(message);
    ensure!(drained.any(|it| !it.is_nil()), "the final drain found no message");
    Ok(())
}

fn is_redelivered(run: &Run) -> Check {
    let mut deliveries = completed(run);
    deliveries.retain(|(call, end)| call.f == "dequeue" && !end.value.is_nil());
    let acks = completed(run).iter().filter(|(call, _)| call.f == "ack").count();
    ensure!(acks < deliveries.len(), "no consumer abandoned a message");
    Ok(())
}
