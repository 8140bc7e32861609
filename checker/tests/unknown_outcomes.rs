//! Histories with many unknown outcomes are decided, and within few configurations.
#![allow(clippy::disallowed_methods, reason = "the recorded histories are files")]

use std::fs;

use chaos_checker::{Budget, Event, EventType, Kind, Value, Verdict};

use crate::common::cases;
use crate::common::simulated::{
    self, Load, cas_register, changing_set, growing_set, growing_text, history, make_stale,
    record_unique_cas, swap_results,
};

/// Recorded by a correct system; see `testdata/raft-kv/README.md`.
const SEEDS: [u64; 3] = [9018, 9026, 9034];

fn recorded(seed: u64) -> Vec<Event> {
    let path = format!("{}/testdata/raft-kv/{seed}.jsonl", env!("CARGO_MANIFEST_DIR"));
    let text = fs::read_to_string(path).expect("the file");
    text.lines().map(|line| serde_json::from_str(line).expect("an event")).collect()
}

fn check(kind: Kind, events: Vec<Event>) -> Verdict {
    let budget = Budget { configurations: 50_000, ..Budget::default() };
    kind.check(&history(events), &budget).expect("in the model")
}

/// Each percentage of unknown outcomes with the given number of seeds.
fn each<const N: usize>(unknown: [u64; N], seeds: u64) -> impl Iterator<Item = (u64, u64)> {
    unknown.into_iter().flat_map(move |unknown| (1..=seeds).map(move |seed| (unknown, seed)))
}

/// The positions of reads that returned a value.
fn reads(events: &[Event]) -> Vec<usize> {
    let found = |event: &Event| event.f == "get" && event.kind == EventType::Ok;
    let all = 0..events.len();
    all.filter(|at| found(&events[*at]) && !events[*at].value.is_nil()).collect()
}

#[test]
fn recorded_histories_are_linearizable() {
    for seed in SEEDS {
        let verdict = check(Kind::KeyValue, recorded(seed));
        assert!(verdict.is_valid(), "{seed}: {verdict}");
    }
}

#[test]
fn decides_a_growing_text() {
    for unknown in [0, 5] {
        let load = Load { operations: 3_000, clients: 10, keys: 1, unknown };
        let verdict = check(Kind::KeyValue, growing_text(7, &load));
        assert!(verdict.is_valid(), "{unknown} % unknown: {verdict}");
    }
}

#[test]
fn finds_a_read_of_a_value_that_was_never_written() {
    for seed in SEEDS {
        for read in reads(&recorded(seed)) {
            let mut changed = recorded(seed);
            changed[read].value = "never".into();
            let verdict = check(Kind::KeyValue, changed);
            assert!(verdict.is_invalid(), "{seed}, event {read}: {verdict}");
        }
    }
}

#[test]
fn finds_a_read_of_an_overwritten_value() {
    let events = recorded(9018);
    let reads = reads(&events);
    let (first, last) = (reads[0], reads[reads.len() - 1]);
    let mut changed = events.clone();
    changed[last].value = events[first].value.clone();
    let verdict = check(Kind::KeyValue, changed);
    assert!(verdict.is_invalid(), "event {last}: {verdict}");
}

/// Checks histories of a collection, as they are and with two results swapped.
fn decides(kind: Kind, simulate: fn(u64, &Load, u64) -> Vec<Event>, peeks: &[u64]) {
    let (mut valid, mut invalid) = (0, 0);
    let all = peeks.iter().flat_map(|peeks| each([5, 20, 50], cases(30)).map(|of| (*peeks, of)));
    for (peeks, (unknown, seed)) in all {
        let load = Load { operations: 300, clients: 10, keys: 1, unknown };
        let mut events = simulate(seed, &load, peeks);
        let case = format!("{kind}, seed {seed}, {unknown} % unknown, {peeks} % peeks");
        let verdict = check(kind, events.clone());
        assert!(verdict.is_valid(), "{case}: {verdict}");
        swap_results(&mut events);
        match check(kind, events) {
            Verdict::Valid(_) => valid += 1,
            Verdict::Invalid(_) => invalid += 1,
            unknown @ Verdict::Unknown(_) => panic!("{case}, swapped: {unknown}"),
        }
    }
    assert!(valid.min(invalid) > 10, "{valid} valid, {invalid} invalid");
}

#[test]
fn decides_queues() {
    decides(Kind::Queue, simulated::queue, &[0, 20]);
}

/// Without `peek`: with it, one in a hundred histories stays undecided.
#[test]
fn decides_stacks() {
    decides(Kind::Stack, simulated::stack, &[0]);
}

#[test]
fn decides_priority_queues() {
    decides(Kind::PriorityQueue, simulated::priority_queue, &[0, 20]);
}

/// With many values, many sequences of operations lead to each.
#[test]
fn decides_a_cas_register_of_fifty_values() {
    for (unknown, seed) in each([1, 5, 20, 50], cases(2)) {
        let load = Load { operations: 10_000, clients: 10, keys: 1, unknown };
        let verdict = check(Kind::CasRegister, cas_register(seed, &load, 50));
        assert!(verdict.is_valid(), "{unknown} % unknown, seed {seed}: {verdict}");
    }
}

/// A budget of one configuration allows no search.
#[test]
fn decides_a_cas_register_of_unique_values_without_a_search() {
    for (unknown, seed) in each([1, 5, 20], cases(2)) {
        let load = Load { operations: 20_000, clients: 10, keys: 1, unknown };
        let mut events = Vec::new();
        record_unique_cas(seed, &load, |event| events.push(event));
        let budget = Budget { configurations: 1, ..Budget::default() };
        let verdict =
            Kind::Register.check(&history(events.clone()), &budget).expect("in the model");
        assert!(verdict.is_valid(), "{unknown} % unknown, seed {seed}: {verdict}");
        let right = events.clone();
        events.iter_mut().for_each(make_stale(load.operations));
        let stale = events.iter().zip(&right).position(|(one, other)| one.value != other.value);
        let Verdict::Invalid(violation) = check(Kind::Register, events) else { panic!("{seed}") };
        assert_eq!(violation.operation.complete_index, stale.map(|at| at as u64), "{violation}");
        assert!(violation.counterexample.len() <= 4, "{violation}");
    }
}

/// A search of all sets that the elements can form would need far more memory.
#[test]
fn decides_a_long_history_of_a_set_in_little_memory() {
    for (elements, seed) in each([3, 30, 300], cases(1)) {
        let load = Load { operations: 10_000, clients: 10, keys: 1, unknown: 1 };
        let budget = Budget { bytes: 1 << 20, ..Budget::default() };
        let history = history(changing_set(seed, &load, elements));
        let verdict = Kind::Set.check(&history, &budget).expect("in the model");
        assert!(verdict.is_valid(), "{elements} elements, seed {seed}: {verdict}");
    }
}

/// A read of the whole set shows which unknown additions and removals took effect.
#[test]
fn decides_a_set_with_removals() {
    for (unknown, seed) in each([1, 2, 5], cases(1)) {
        let load = Load { operations: 5_000, clients: 10, keys: 1, unknown };
        let verdict = check(Kind::Set, changing_set(seed, &load, 30));
        assert!(verdict.is_valid(), "{unknown} % unknown, seed {seed}: {verdict}");
    }
}

#[test]
fn finds_an_element_that_a_set_with_removals_lost() {
    let mut invalid = 0;
    // With 20 % unknown outcomes there are too many possible sets to enumerate: the check must
    // still end.
    for (unknown, seed) in each([1, 5], cases(2)).chain([(20, 2)]) {
        let load = Load { operations: 5_000, clients: 10, keys: 1, unknown };
        let mut events = changing_set(seed, &load, 30);
        let is_read = |event: &Event| event.f == "read" && event.kind == EventType::Ok;
        let read = events.iter().rposition(is_read).expect("a read");
        let found = events[read].value.as_list().expect("a list").iter().skip(1).cloned();
        events[read].value = Value::list(found);
        // Some histories stay valid, because an unknown removal may have removed the element.
        if let Verdict::Invalid(violation) = check(Kind::Set, events) {
            assert_eq!(violation.left_out, 29, "{unknown} % unknown, seed {seed}: {violation}");
            invalid += 1;
        }
    }
    assert!(invalid > cases(2), "{invalid}");
}

#[test]
fn decides_sets_and_logs_without_removals() {
    for (unknown, seed) in each([0, 1, 5, 20, 50], cases(2)) {
        let load = Load { operations: 2_000, clients: 10, keys: 1, unknown };
        for elements in [20, 1_000_000] {
            let set = check(Kind::Set, growing_set(seed, &load, elements));
            assert!(set.is_valid(), "{elements} elements, {unknown} % unknown, seed {seed}: {set}");
        }
        for (whole, offsets) in [(0, 0), (0, 100), (0, 50), (100, 0), (20, 50)] {
            let log = check(Kind::Log, simulated::log(seed, &load, whole, offsets));
            assert!(
                log.is_valid(),
                "{whole} % whole reads, {offsets} % offsets, {unknown} % unknown, seed {seed}: {log}"
            );
        }
    }
}
