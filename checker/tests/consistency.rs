//! Compares the checks of weaker consistency models with brute force: try every order and every
//! view.
//!
//! The brute-force definitions at the end of this file share no code with the checker. They support
//! registers that are initially nil, values that are written once, and appended texts of one
//! letter.

use std::collections::BTreeMap;

use chaos_checker::rules::{KeyValue, Register, Rules};
use chaos_checker::{Budget, Consistency, Event, EventType, Finding, History, Kind, Operation};
use chaos_checker::{Nanos, Outcome, Value, check_consistency, write_jsonl};

use crate::common::cases;
use crate::common::random::{Rng, Shape, events};

/// A small history of one or two registers to which each value is written once. Most reads return a
/// recent value.
fn registers(seed: u64) -> Vec<Event> {
    let rng = &mut Rng(seed);
    let unknown = [0, 0, 20, 40][rng.below(4) as usize];
    let shape = Shape { clients: 2 + rng.below(2), operations: 2 + rng.below(7), unknown };
    let mut writes = 0;
    let call = |rng: &mut Rng| {
        writes += 1;
        match rng.below(8) {
            0..=2 if writes <= 5 => ("write", Value::Int(writes)),
            3 if writes <= 5 => ("cas", Value::list([Value::Nil, Value::Int(writes)])),
            _ => ("read", Value::Nil),
        }
    };
    let mut events = events(rng, &shape, call, |rng, call| rng.chance(95).then(|| call.1.clone()));
    let keys = 1 + rng.below(2);
    fill_in(rng, keys, &mut events);
    events
}

/// Adds keys, the results of reads, and the expected values of `cas`.
fn fill_in(rng: &mut Rng, keys: u64, events: &mut [Event]) {
    let mut written: BTreeMap<u64, Vec<Value>> = BTreeMap::new();
    let mut open: BTreeMap<u64, (u64, Value)> = BTreeMap::new();
    for event in events {
        let found = |rng: &mut Rng, written: &BTreeMap<u64, Vec<Value>>, key: u64| {
            let values = written.get(&key).map_or(&[][..], |values| values);
            let back = if rng.chance(60) { 0 } else { rng.below(3) as usize };
            values.len().checked_sub(back + 1).map_or(Value::Nil, |at| values[at].clone())
        };
        if event.kind == EventType::Invoke {
            let key = rng.below(keys);
            if let Some((_, to)) = event.value.as_pair() {
                event.value = Value::list([found(rng, &written, key), to.clone()]);
            }
            let wrote = event.value.as_pair().map_or(&event.value, |(_, to)| to);
            written.entry(key).or_default().extend((event.f != "read").then(|| wrote.clone()));
            open.insert(event.process, (key, event.value.clone()));
        } else if event.kind == EventType::Ok {
            let (key, value) = open[&event.process].clone();
            event.value = if event.f == "read" { found(rng, &written, key) } else { value };
        }
        event.key = Some(Value::Int(open[&event.process].0 as i64));
    }
}

/// A small history of one or two keys to which each letter is put or appended once. Most reads
/// return a recent text.
fn texts(seed: u64) -> Vec<Event> {
    let rng = &mut Rng(seed);
    let unknown = [0, 0, 20, 40][rng.below(4) as usize];
    let shape = Shape { clients: 2 + rng.below(2), operations: 2 + rng.below(6), unknown };
    let mut letters = ["a", "b", "c", "d", "e"].into_iter();
    let call = |rng: &mut Rng| {
        let f = ["put", "append", "append", "get", "get", "get"][rng.below(6) as usize];
        match letters.next().filter(|_| f != "get") {
            Some(letter) => (f, Value::from(letter)),
            None => ("get", Value::Nil),
        }
    };
    let mut events = events(rng, &shape, call, |rng, call| rng.chance(95).then(|| call.1.clone()));
    let keys = 1 + rng.below(2);
    let mut held = [vec![Value::Nil], vec![Value::Nil]];
    let mut open: BTreeMap<u64, u64> = BTreeMap::new();
    for event in &mut events {
        if event.kind == EventType::Invoke {
            open.insert(event.process, rng.below(keys));
        }
        let key = open[&event.process];
        event.key = Some(Value::Int(key as i64));
        let held = &mut held[key as usize];
        let recent = |rng: &mut Rng, chance: u64, far: u64| {
            let back = if rng.chance(chance) { 0 } else { rng.below(far) as usize };
            held[held.len().saturating_sub(back + 1)].clone()
        };
        match (event.kind, event.f.as_str()) {
            (EventType::Invoke, "append") => {
                let text = format!("{}{}", bare(&recent(rng, 50, 2)), bare(&event.value));
                held.push(Value::from(text));
            }
            (EventType::Invoke, "put") => held.push(event.value.clone()),
            (EventType::Ok, "get") => event.value = recent(rng, 60, 3),
            _ => {}
        }
    }
    events
}

fn bare(value: &Value) -> &str {
    if let Value::Text(text) = value { text.as_str() } else { "" }
}

fn compare<M: Rules>(model: &M, draw: impl Fn(u64) -> Vec<Event>) {
    let histories = cases(5_000);
    for level in Consistency::ALL {
        let mut valid = 0;
        for seed in 0..histories {
            let events = draw(seed);
            let history = History::from_events(events.clone()).expect("well-formed");
            let expected = is_valid(level, history.operations());
            let found = check_consistency(model, &history, level, &Budget::default());
            let found = found.expect("in the model");
            let right = if expected { found.is_valid() } else { found.is_invalid() };
            assert!(right, "{level}, seed {seed}: {found}, not {expected}:\n{}", listed(&events));
            valid += u64::from(expected);
        }
        let balanced = histories / 100..histories * 99 / 100;
        assert!(balanced.contains(&valid), "{level}: {valid} of {histories} are valid");
    }
}

#[test]
fn all_models_agree_with_brute_force_on_registers() {
    compare(&Register::default(), registers);
}

#[test]
fn all_models_agree_with_brute_force_on_appended_texts() {
    compare(&KeyValue::default(), texts);
}

fn listed(events: &[Event]) -> String {
    let mut text = Vec::new();
    write_jsonl(&mut text, events).expect("memory");
    String::from_utf8_lossy(&text).into_owned()
}

#[test]
fn stronger_models_imply_weaker_ones() {
    for seed in 0..cases(5_000) {
        let history = History::from_events(registers(seed)).expect("well-formed");
        let of = |level| {
            Kind::CasRegister.check_consistency(&history, level, &Budget::default()).expect("known")
        };
        let linearizable = Kind::CasRegister.check(&history, &Budget::default()).expect("known");
        let mut strongest = linearizable.is_valid();
        for level in [Consistency::Sequential, Consistency::Causal] {
            let found = of(level).is_valid();
            assert!(found || !strongest, "{level}, seed {seed}");
            strongest = found;
        }
        let single = Consistency::ALL[2..].iter();
        assert!(single.clone().all(|level| of(*level).is_valid() || !strongest), "{seed}");
    }
}

/// Checks a script of sequential operations such as `0 w1; 1 r1; 1 r`: client 0 writes 1, client 1
/// reads 1 and then nil.
fn check_script(level: Consistency, script: &str) -> Finding {
    let mut events = Vec::new();
    for operation in script.split(';') {
        let (process, operation) = operation.trim().split_once(' ').expect("a client");
        let (f, value) = operation.split_at(1);
        let process = process.parse().expect("a client");
        let value = value.trim().parse().map_or(Value::Nil, Value::Int);
        let f = if f == "w" { "write" } else { "read" }.to_owned();
        for kind in [EventType::Invoke, EventType::Ok] {
            let is_request = kind == EventType::Invoke && f == "read";
            let value = if is_request { Value::Nil } else { value.clone() };
            let (index, f) = (events.len() as u64, f.clone());
            let (time, key, error, node) = (Nanos(index), None, None, None);
            events.push(Event { index, time, process, kind, f, key, value, error, node });
        }
    }
    let history = History::from_events(events).expect("well-formed");
    Kind::Register.check_consistency(&history, level, &Budget::default()).expect("in the model")
}

#[test]
fn each_guarantee_has_a_history_that_violates_it() {
    use Consistency as C;
    let violated = |script: &str| -> Vec<C> {
        C::ALL.into_iter().filter(|level| check_script(*level, script).is_invalid()).collect()
    };
    let all = |single: C| vec![C::Sequential, C::Causal, single];
    assert_eq!(violated("0 w1; 0 r"), all(C::ReadYourWrites));
    assert_eq!(
        violated("0 w1; 1 r1; 1 r")[2..],
        [C::MonotonicReads, C::MonotonicWrites, C::WritesFollowReads]
    );
    assert_eq!(violated("0 w1; 0 w2; 1 r2; 1 r1")[2..], [C::MonotonicWrites]);
    assert_eq!(violated("0 w1; 1 r1; 1 w2; 2 r2; 2 r1")[2..], [C::WritesFollowReads]);
    assert_eq!(
        violated("0 w1; 1 w2; 2 r1; 2 r2; 3 r2; 3 r1"),
        [C::Sequential, C::Causal, C::MonotonicReads, C::MonotonicWrites, C::WritesFollowReads]
    );
    // A stale read of another client's write violates only linearizability.
    assert_eq!(violated("0 w1; 0 w2; 1 r1"), []);
}

#[test]
fn a_counterexample_with_repeated_values_keeps_every_possible_source() {
    let check = |script| check_script(Consistency::Sequential, script).to_string();
    assert_eq!(check("0 w1; 0 w2; 0 w1; 1 r1; 1 r2"), "valid");
    assert_eq!(
        check("0 w1; 0 w2; 0 w1; 2 w3; 2 r1; 1 r2; 1 r1; 1 r2"),
        "violated: no order of these 6 operations keeps the order of each client and explains their results
    client 0: write 1  [0.000 s, 1 ns]
    client 0: write 2  [2 ns, 3 ns]
    client 0: write 1  [4 ns, 5 ns]
    client 1: read → 2  [10 ns, 11 ns]
    client 1: read → 1  [12 ns, 13 ns]
    client 1: read → 2  [14 ns, 15 ns]
  they cannot have observed any other write
"
    );
}

#[test]
fn undecided_findings_give_the_reason() {
    let twice = check_script(Consistency::Causal, "0 w1; 0 w1; 1 r1; 1 r");
    assert_eq!(twice.to_string(), "unknown: the value 1 was read and may come from several writes");
    let unwritten = check_script(Consistency::MonotonicReads, "0 w1; 1 r7");
    assert_eq!(
        unwritten.to_string().trim(),
        "violated: client 1: read → 7 observed a value that was never written"
    );
    let late = Budget { expired: &|| true, ..Budget::default() };
    let history = History::from_events(registers(11)).expect("well-formed");
    for level in Consistency::ALL {
        let found = check_consistency(&Register::default(), &history, level, &late);
        assert!(!found.expect("in the model").is_valid(), "{level}");
    }
}

/// Whether the operations satisfy the consistency model, by its definition.
fn is_valid(level: Consistency, operations: &[Operation]) -> bool {
    let known = operations.iter().filter(|operation| operation.outcome != Outcome::Fail);
    let matters =
        |at: &&Operation| !matches!(at.f.as_str(), "read" | "get") || at.outcome == Outcome::Ok;
    let all: Vec<&Operation> = known.filter(matters).collect();
    let unknown: Vec<usize> =
        (0..all.len()).filter(|at| all[*at].outcome == Outcome::Info).collect();
    (0..1u32 << unknown.len()).any(|chosen| {
        let dropped = |at: usize| {
            unknown.iter().position(|other| *other == at).is_some_and(|bit| chosen >> bit & 1 == 0)
        };
        let happened: Vec<&Operation> =
            (0..all.len()).filter(|at| !dropped(*at)).map(|at| all[at]).collect();
        match level {
            Consistency::Sequential => extend(&happened, 0, &BTreeMap::new()),
            _ => some_order(level, &happened, &mut Vec::new()),
        }
    })
}

/// Whether the first operation precedes the second in the same session.
fn in_session(operations: &[&Operation], first: usize, second: usize) -> bool {
    let (one, other) = (operations[first], operations[second]);
    one.process == other.process && first < second && one.outcome == Outcome::Ok
}

/// The values that an operation read and wrote.
fn access(operation: &Operation) -> (Option<&Value>, Option<&Value>) {
    match operation.f.as_str() {
        "read" | "get" => (Some(&operation.output), None),
        "write" | "put" | "append" => (None, Some(&operation.input)),
        _ => operation.input.as_pair().map_or((None, None), |(from, to)| (Some(from), Some(to))),
    }
}

/// The value after a write.
fn after(write: &Operation, before: &Value) -> Value {
    match (access(write).1, before) {
        (Some(Value::Text(more)), Value::Text(text)) if write.f == "append" => {
            Value::from(format!("{}{}", text.as_str(), more.as_str()))
        }
        (wrote, _) => wrote.unwrap_or(before).clone(),
    }
}

/// Whether the value that was read contains the one that was written.
fn shows(found: &Value, wrote: &Value) -> bool {
    match (found, wrote) {
        (Value::Text(found), Value::Text(wrote)) => found.as_str().contains(wrote.as_str()),
        _ => found == wrote,
    }
}

type State = BTreeMap<Option<Value>, Value>;

/// Whether the operations that are not `done` can follow in some order.
fn extend(operations: &[&Operation], done: u64, state: &State) -> bool {
    let open = |at: usize| done >> at & 1 == 0;
    if !(0..operations.len()).any(open) {
        return true;
    }
    (0..operations.len()).filter(|at| open(*at)).any(|at| {
        let key = &operations[at].key;
        let (found, wrote) = access(operations[at]);
        let first =
            (0..operations.len()).all(|other| !open(other) || !in_session(operations, other, at));
        let held = state.get(key).unwrap_or(&Value::Nil);
        if !first || found.is_some_and(|found| found != held) {
            return false;
        }
        let mut next = state.clone();
        wrote.map(|_| next.insert(key.clone(), after(operations[at], held)));
        extend(operations, done | 1 << at, &next)
    })
}

/// Whether some order of all writes, which begins with `order`, explains all reads.
fn some_order(level: Consistency, operations: &[&Operation], order: &mut Vec<usize>) -> bool {
    let writes = |at: &usize| access(operations[*at]).1.is_some();
    let left: Vec<usize> =
        (0..operations.len()).filter(writes).filter(|at| !order.contains(at)).collect();
    if left.is_empty() {
        return explains(level, operations, order);
    }
    left.into_iter().any(|write| {
        order.push(write);
        let found = some_order(level, operations, order);
        order.pop();
        found
    })
}

/// Whether every read has a view, given this order of the writes.
fn explains(level: Consistency, operations: &[&Operation], order: &[usize]) -> bool {
    use Consistency as C;
    let place = |write: usize| order.iter().position(|other| *other == write);
    let sources = |read: usize| {
        let found = access(operations[read]).0;
        let shown = move |write: &usize| {
            operations[*write].key == operations[read].key
                && found.zip(access(operations[*write]).1).is_some_and(|(f, wrote)| shows(f, wrote))
        };
        order.iter().copied().filter(shown)
    };
    // Pairs of writes: a view that contains the second must contain the first, earlier in the
    // order.
    let mut needs: Vec<(usize, usize)> = Vec::new();
    for write in order.iter().copied() {
        for other in 0..operations.len() {
            let before = in_session(operations, other, write);
            if before && place(other).is_some() && matches!(level, C::Causal | C::MonotonicWrites) {
                needs.push((other, write));
            }
            let read =
                (before || other == write) && matches!(level, C::Causal | C::WritesFollowReads);
            needs.extend(sources(other).filter(|_| read).map(|source| (source, write)));
        }
    }
    if needs.iter().any(|(first, second)| place(*first) >= place(*second)) {
        return false;
    }
    let reads = (0..operations.len()).filter(|at| access(operations[*at]).0.is_some());
    let fits = |read: usize| {
        (0..1u32 << order.len()).any(|view| {
            let sees = |write: usize| place(write).is_some_and(|bit| view >> bit & 1 == 1);
            let closed = needs.iter().all(|(first, second)| !sees(*second) || sees(*first));
            let seen = order.iter().copied();
            let seen = seen.filter(|at| sees(*at) && operations[*at].key == operations[read].key);
            let value = seen.fold(Value::Nil, |value, at| after(operations[at], &value));
            let session = (0..operations.len()).filter(|at| in_session(operations, *at, read));
            closed
                && access(operations[read]).0 == Some(&value)
                && session.into_iter().all(|before| {
                    let own = matches!(level, C::Causal | C::ReadYourWrites)
                        && place(before).is_some()
                        && !sees(before);
                    let seen =
                        level != C::ReadYourWrites && sources(before).any(|source| !sees(source));
                    !own && !seen
                })
        })
    };
    reads.into_iter().all(fits)
}
