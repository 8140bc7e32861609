//! Compares the isolation check with brute force on small random histories.
//!
//! `CHAOS_TEST_FACTOR` multiplies their number. This checks a million of each kind:
//!
//! ```sh
//! CHAOS_TEST_FACTOR=10 cargo test --release -p chaos-checker --test main transactions::
//! ```

use crate::common::cases;
use crate::common::transactions::{Writes, events, explained, explained_by_snapshots};
use chaos_checker::transactions::{
    AnomalyKind, Isolation, Level, Standing, Workload, check_transactions,
};
use chaos_checker::{Budget, History, write_jsonl};
use std::collections::BTreeMap;

const HISTORIES: u64 = if cfg!(debug_assertions) { 5_000 } else { 100_000 };

/// Judges a random history, and compares three levels with their definitions.
fn trial(seed: u64, writes: Writes, longest: u64) -> Isolation {
    let events = events(seed, writes, longest);
    let history = History::from_events(events.clone()).expect("a well-formed history");
    let workload = match writes {
        Writes::Append => Workload::ListAppend,
        Writes::Register => Workload::RwRegister,
    };
    let isolation =
        check_transactions(&history, workload, &Budget::default()).expect("transactions");
    let agree = |level, valid: bool| match isolation.judge(level) {
        Standing::Holds => valid,
        Standing::Broken(_) => !valid,
        // Only one order of all writes is tried.
        Standing::Unknown => level == Level::SnapshotIsolation,
    };
    let serializable = explained(&history, writes, false);
    let snapshots = serializable || explained_by_snapshots(&history, writes);
    let strict = serializable && explained(&history, writes, true);
    let levels = [
        (Level::SnapshotIsolation, snapshots),
        (Level::Serializable, serializable),
        (Level::StrictSerializable, strict),
    ];
    for (level, valid) in levels {
        if !agree(level, valid) {
            let mut text = Vec::new();
            write_jsonl(&mut text, &events).expect("memory");
            let text = String::from_utf8_lossy(&text);
            let found = isolation.broken().map(ToString::to_string);
            let held = isolation.holds;
            panic!("seed {seed}: {level} is {valid}, but {held:?} was found, {found:?}\n{text}");
        }
    }
    isolation
}

/// Each kind of anomaly must occur.
fn check(writes: Writes, kinds: &[AnomalyKind]) {
    let (mut found, mut strict, mut undecided) = (BTreeMap::new(), 0, 0);
    let histories = cases(HISTORIES);
    for isolation in (0..histories).map(|seed| trial(seed, writes, 6)) {
        strict += u64::from(isolation.holds == Some(Level::StrictSerializable));
        undecided += u64::from(isolation.judge(Level::SnapshotIsolation) == Standing::Unknown);
        for anomaly in isolation.anomalies {
            found.entry((anomaly.kind, anomaly.form)).or_insert((0_u64, anomaly)).0 += 1;
        }
    }
    println!("{strict} of {histories} are strictly serializable, {undecided} undecided");
    found.values().for_each(|(times, first)| println!("{times} times {first}"));
    for kind in kinds {
        assert!(found.keys().any(|(found, _)| found == kind), "no {kind} in any history");
    }
    assert!((10..95).contains(&(strict * 100 / histories)), "almost all have the same verdict");
    assert!(undecided * 500 <= histories, "{undecided} are undecided");
}

#[test]
fn lists_agree_with_the_definition() {
    check(Writes::Append, &[AnomalyKind::G0, AnomalyKind::G1a, AnomalyKind::G1b, AnomalyKind::G1c]);
}

#[test]
fn registers_agree_with_the_definition() {
    check(Writes::Register, &[AnomalyKind::G1a]);
}

#[test]
fn a_later_read_that_shows_the_order_of_appends_is_evidence() {
    let transactions = [
        (r#"[["append","k",1]]"#, r#"[["append","k",1]]"#),
        (r#"[["append","k",2]]"#, r#"[["append","k",2]]"#),
        (r#"[["r","k",null]]"#, r#"[["r","k",[2,1]]]"#),
    ];
    let events = transactions.iter().flat_map(|(call, result)| [("invoke", call), ("ok", result)]);
    let text = String::from_iter(events.enumerate().map(|(time, (kind, value))| {
        format!(r#"{{"time":{time},"process":0,"type":"{kind}","f":"txn","value":{value}}}"#) + "\n"
    }));
    let history = chaos_checker::read_jsonl(text.as_bytes()).unwrap();
    let isolation = check_transactions(&history, Workload::ListAppend, &Budget::default()).unwrap();
    let anomaly = isolation.broken().unwrap();
    assert_eq!(anomaly.transactions.len(), 3);
    assert!(anomaly.sentence.contains(", as T3 read"), "{}", anomaly.sentence);
}
