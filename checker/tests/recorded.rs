//! Simulated histories in the formats of other tools, with known verdicts. The example `compare` checks histories
//! that those tools published.

use chaos_checker::transactions::{Anomaly, Invariant, Level, Workload, check_transactions};
use chaos_checker::{Budget, Event, EventType, Format, History, Kind, Value, read};

use crate::common::cases;
use crate::common::simulated::{
    Load, cas_register, growing_text, history, make_stale, priority_queue, queue, stack,
    unique_register,
};

fn kind(event: &Event) -> String {
    format!(":{:?}", event.kind).to_lowercase()
}

fn etcd_log(events: &[Event]) -> String {
    let line = |event: &Event| {
        let (kind, value) = match (event.kind, &event.value) {
            (EventType::Ok, Value::Bool(false)) => (":fail".into(), "[0 0]".into()),
            (EventType::Info, _) => (kind(event), ":timed-out".into()),
            (_, value) => (kind(event), value.to_string()),
        };
        format!("INFO  jepsen.util - {}\t{kind}\t:{}\t{value}\n", event.process, event.f)
    };
    events.iter().map(line).collect()
}

fn maps(events: &[Event]) -> String {
    let line = |event: &Event| {
        let (kind, Event { process, f, value, .. }) = (kind(event), event);
        let key = event.key.as_ref().map_or(String::new(), |key| format!(", :key \"{key}\""));
        format!("{{:process {process}, :type {kind}, :f :{f}{key}, :value {value}}}\n")
    };
    events.iter().map(line).collect()
}

/// A list with a comment and a nemesis.
fn knossos(events: &[Event]) -> String {
    let nemesis = r#"{:process :nemesis, :type :info, :f :start, :value {"n1" #{"n2"}}}"#;
    format!("; A simulated register\n({nemesis}\n{})\n", maps(events))
}

fn intervals(events: &[Event]) -> String {
    let line = |one: &chaos_checker::Operation| {
        let value = one.input.as_int().or(one.output.as_int()).unwrap_or(-1);
        let f = one.f.replace("queue", "q").replace("qq", "q");
        format!("{f} {value} {} {}\n", one.invoke_index, one.complete_index.expect("a return"))
    };
    history(events.to_vec()).operations().iter().map(line).collect()
}

/// Asserts the format and the model that are detected, and returns whether the history is linearizable.
fn is_valid(text: &str, expected: (Format, Kind)) -> bool {
    let (format, history) = read(text.as_bytes()).expect("a history");
    let kind = Kind::detect(format, &history).expect("a model");
    assert_eq!((format, kind), expected);
    let verdict = kind.check(&history, &Budget::default()).expect("in the model");
    assert!(verdict.is_valid() || verdict.is_invalid(), "{verdict}");
    verdict.is_valid()
}

/// Changes the last result of one of these operations to a value that nobody wrote.
fn corrupted(events: &[Event], names: &[&str], value: Value) -> Vec<Event> {
    let mut events = events.to_vec();
    let returns = |event: &&mut Event| event.kind == EventType::Ok && names.contains(&&*event.f);
    events.iter_mut().rfind(returns).expect("a result").value = value;
    events
}

#[test]
fn registers_in_the_logs_of_jepsen_get_their_verdicts() {
    type Write = fn(&[Event]) -> String;
    let formats: [(Write, _, _); 2] =
        [(etcd_log, Format::EtcdLog, Kind::CasRegister), (knossos, Format::Edn, Kind::CasRegister)];
    for (write, format, kind) in formats {
        for seed in 0..cases(30) {
            let load = Load { operations: 100, clients: 5, keys: 1, unknown: 20 };
            let events = cas_register(seed, &load, 5);
            assert!(is_valid(&write(&events), (format, kind)), "seed {seed}");
            let wrong = corrupted(&events, &["read"], 9.into());
            assert!(!is_valid(&write(&wrong), (format, kind)), "seed {seed}");
        }
    }
    let mut stale =
        unique_register(1, &Load { operations: 2_000, clients: 5, keys: 1, unknown: 5 });
    stale.iter_mut().for_each(make_stale(2_000));
    assert!(!is_valid(&etcd_log(&stale), (Format::EtcdLog, Kind::Register)));
    assert!(!is_valid(&knossos(&stale), (Format::Edn, Kind::Register)));
}

#[test]
fn appends_in_the_format_of_porcupine_get_their_verdicts() {
    for (seed, clients) in (0..cases(10)).zip([1, 10].into_iter().cycle()) {
        let events = growing_text(seed, &Load { operations: 300, clients, keys: 10, unknown: 0 });
        let write = |events: &[Event]| maps(events).replace(":value nil", ":value \"\"");
        assert!(is_valid(&write(&events), (Format::Edn, Kind::KeyText)), "seed {seed}");
        let wrong = corrupted(&events, &["get"], "a2;a1;a2;".into());
        assert!(!is_valid(&write(&wrong), (Format::Edn, Kind::KeyText)), "seed {seed}");
    }
}

#[test]
fn collections_as_intervals_get_their_verdicts() {
    type Simulate = fn(u64, &Load, u64) -> Vec<Event>;
    let all: [(Simulate, _); 3] =
        [(queue, Kind::Queue), (stack, Kind::Stack), (priority_queue, Kind::PriorityQueue)];
    for (simulate, kind) in all {
        for seed in 0..cases(10) {
            let events =
                simulate(seed, &Load { operations: 40, clients: 4, keys: 1, unknown: 0 }, 10);
            assert!(is_valid(&intervals(&events), (Format::Intervals, kind)), "seed {seed}");
            let wrong = corrupted(&events, &["dequeue", "pop", "poll"], 3.into());
            assert!(!is_valid(&intervals(&wrong), (Format::Intervals, kind)), "seed {seed}");
        }
    }
}

/// Operations one after another, each by a client of its own.
fn in_turn(operations: &[(&str, &str)]) -> History {
    let lines = operations.iter().enumerate().flat_map(|(process, (f, value))| {
        ["invoke", "ok"]
            .map(|kind| format!("{{:process {process} :type :{kind} :f :{f} :value {value}}}\n"))
    });
    read(lines.collect::<String>().as_bytes()).expect("a history").1
}

#[test]
fn a_mutex_in_edn_gets_its_verdict() {
    for (second, valid) in [("release", true), ("acquire", false)] {
        let history = in_turn(&[("acquire", "nil"), (second, "nil")]);
        assert_eq!(Kind::detect(Format::Edn, &history), Some(Kind::Mutex));
        assert_eq!(Kind::Mutex.check(&history, &Budget::default()).unwrap().is_valid(), valid);
    }
}

#[test]
fn transactions_in_the_format_of_elle_get_their_anomalies() {
    let cases: [(&[&str], _, _); 4] = [
        (&["[[:append :a 1]]", "[[:r :a [1]]]"], Some(Level::StrictSerializable), None),
        (
            &["[[:append :a 1] [:append :b 1]]", "[[:r :a [1]] [:r :b []]]", "[[:r :b [1]]]"],
            Some(Level::ReadCommitted),
            Some("G-single"),
        ),
        (
            &[
                "[[:r :a []] [:append :b 1]]",
                "[[:r :b []] [:append :a 1]]",
                "[[:r :a [1]] [:r :b [1]]]",
            ],
            Some(Level::SnapshotIsolation),
            Some("G2-item"),
        ),
        (&["[[:w :a 10]]", "[[:r :a 11]]"], None, Some("garbage-read")),
    ];
    for (steps, holds, anomaly) in cases {
        let history = in_turn(&steps.iter().map(|steps| ("txn", *steps)).collect::<Vec<_>>());
        let workload = Workload::detect(&history).expect("transactions");
        let found = check_transactions(&history, workload, &Budget::default()).unwrap();
        let broken = found.broken().map(Anomaly::name);
        assert_eq!((found.holds, broken.as_deref()), (holds, anomaly), "{steps:?}");
    }
}

#[test]
fn invariants_in_the_format_of_jepsen_get_their_verdicts() {
    let check = |invariant: &str, first, second| {
        let invariant: Invariant = invariant.parse().unwrap();
        let found = invariant.check(&in_turn(&[("read", first), ("read", second)]));
        found.map(|breach| breach.map(|breach| breach.kind))
    };
    let (start, one) = ("{0 30, 1 30}", "[[:r :a 1] [:r :b nil]]");
    assert_eq!(check("bank", start, "{0 25, 1 35}"), Ok(None));
    assert_eq!(check("bank", start, "{0 25, 1 30}"), Ok(Some("total-changed")));
    assert_eq!(check("bank", start, "{0 -5, 1 65}"), Ok(Some("negative-balance")));
    assert_eq!(check("bank:debts", start, "{0 -5, 1 65}"), Ok(None));
    assert!(check("bank", start, "{0 0.5, 1 30}").is_err());
    assert_eq!(check("long-fork", one, "[[:r :b 1] [:r :a 1]]"), Ok(None));
    assert_eq!(check("long-fork", one, "[[:r :b 1] [:r :a nil]]"), Ok(Some("long-fork")));
}
