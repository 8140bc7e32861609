//! Compares the readers and the checker with a brute-force search, on histories with tied timestamps.

use std::collections::BTreeMap;

use chaos_checker::history::{Renames, read_renamed};
use chaos_checker::transactions::{Level, Standing, Workload, check_transactions};
use chaos_checker::{Budget, Format, History, Kind, Outcome, Verdict};
use serde_json::{Value as Json, json};

use crate::common::cases;
use crate::common::random::Rng;
use crate::common::simulated::{Load, cas_register, growing_text, history, unique_register};

/// An operation on a register. A list of them has each client's in their order.
#[derive(Clone, Copy, Debug)]
struct Op {
    client: u64,
    key: u64,
    is_write: bool,
    /// What it wrote or read; 0 stands for nil.
    value: u64,
    call: u64,
    ret: u64,
    outcome: Outcome,
}

/// Two or three clients that mostly call at the time at which their previous operation returned.
fn operations(rng: &mut Rng, keys: u64) -> Vec<Op> {
    let mut all: Vec<Op> = Vec::new();
    for client in 0..2 + rng.below(2) {
        let mut time = 1 + u64::from(rng.chance(20));
        for _ in 0..2 + rng.below(2) {
            let (key, is_write) = (rng.below(keys), rng.chance(55));
            let (call, ret) = (time, time + u64::from(rng.chance(70)));
            let outcome = match rng.below(12) {
                0 => Outcome::Fail,
                1 => Outcome::Info,
                _ => Outcome::Ok,
            };
            all.push(Op { client, key, is_write, value: 1 + rng.below(3), call, ret, outcome });
            time = ret + u64::from(rng.chance(10));
        }
    }
    for at in 0..all.len() {
        let writes =
            all.iter().filter(|op| op.is_write && op.key == all[at].key && op.call <= all[at].ret);
        let values = Vec::from_iter(writes.map(|op| op.value).chain([0]));
        if !all[at].is_write {
            all[at].value = values[rng.below(values.len() as u64) as usize];
        }
    }
    all
}

/// Whether the first operation of a list must take effect before the second.
type Precedes<'a> = &'a dyn Fn(usize, usize) -> bool;

/// Whether the operations that are not `done` have an order, by trying all orders of all keys together.
fn has_order(all: &[Op], precedes: Precedes<'_>, done: u32, state: [u64; 2]) -> bool {
    let open = || (0..all.len()).filter(|at| done >> at & 1 == 0);
    let due = || open().filter(|at| all[*at].outcome == Outcome::Ok);
    due().next().is_none()
        || open().any(|next| {
            let (op, mut after) = (all[next], state);
            after[op.key as usize] = op.value;
            op.outcome != Outcome::Fail
                && (op.is_write || after == state)
                && due().all(|other| other == next || !precedes(other, next))
                && has_order(all, precedes, done | 1 << next, after)
        })
}

/// Named fields.
type Record = Vec<(&'static str, Json)>;

fn request(op: &Op, has_value: bool) -> Record {
    let value = if has_value && op.value > 0 { json!(op.value) } else { Json::Null };
    let f = if op.is_write { "write" } else { "read" };
    vec![("process", json!(op.client)), ("f", json!(f)), ("key", json!(op.key)), ("value", value)]
}

fn whole(op: &Op) -> Record {
    let rest = [("status", json!(op.outcome)), ("call", json!(op.call)), ("return", json!(op.ret))];
    [request(op, true), rest.into()].concat()
}

/// An operation, by its place, and whether this is its completion.
type Moment = (usize, bool);

fn event(all: &[Op], (at, is_end): Moment) -> Record {
    let op = &all[at];
    let (kind, time) =
        if is_end { (json!(op.outcome), op.ret) } else { (json!("invoke"), op.call) };
    [request(op, is_end || op.is_write), vec![("type", kind), ("time", json!(time))]].concat()
}

fn text(format: Format, records: &[Record]) -> String {
    let word = |value: &Json| match (format, value) {
        (Format::Json | Format::JsonLines, _) => value.to_string(),
        (Format::Csv, Json::Null) => String::new(),
        (Format::Csv, Json::String(word)) => word.clone(),
        (_, Json::Null) => "nil".to_owned(),
        (_, Json::String(word)) => format!(":{word}"),
        _ => value.to_string(),
    };
    let line = |record: &Record| {
        let fields = |name: fn(&str) -> String| {
            Vec::from_iter(record.iter().map(|(field, value)| name(field) + &word(value))).join(",")
        };
        let columns = || [0, 4, 1, 3].map(|column| word(&record[column].1)).join("\t");
        match format {
            Format::Csv => fields(|_| String::new()),
            Format::Edn => format!("{{{}}}", fields(|name| format!(":{name} "))),
            Format::HistoryTxt => columns(),
            Format::EtcdLog => format!("INFO  jepsen.util - {}", columns()),
            _ => format!("{{{}}}", fields(|name| format!("\"{name}\":"))),
        }
    };
    let lines = Vec::from_iter(records.iter().map(line));
    let names = Vec::from_iter(records[0].iter().map(|(name, _)| *name));
    match format {
        Format::Json => format!("[{}]\n", lines.join(",\n")),
        Format::Csv => format!("{}\n{}\n", names.join(","), lines.join("\n")),
        _ => lines.join("\n") + "\n",
    }
}

/// Reads a text as `chaos check` does.
fn read(format: Format, text: &str) -> History {
    let (found, history) = read_renamed(text.as_bytes(), &Renames::standard()).expect(text);
    assert_eq!(found, format, "{text}");
    history
}

fn is_valid(format: Format, history: &History) -> bool {
    let kind = Kind::detect(format, history).expect("a model");
    match kind.check(history, &Budget::default()).expect("in the model") {
        Verdict::Unknown(why) => panic!("{why}"),
        verdict => verdict.is_valid(),
    }
}

/// Merges the clients' things in a random order that keeps each client's own, and that of `rank`.
fn interleaved<T>(rng: &mut Rng, all: Vec<T>, rank: impl Fn(&T) -> (u64, u64)) -> Vec<T> {
    let (mut last, mut all) = (BTreeMap::<u64, u64>::new(), all);
    all.sort_by_cached_key(|thing| {
        let (time, client) = rank(thing);
        let place = last.entry(client).or_default();
        *place += 1 + rng.below(5);
        (time, *place)
    });
    all
}

const TABLES: [Format; 4] = [Format::JsonLines, Format::Json, Format::Csv, Format::Edn];

#[test]
fn records_of_operations_keep_each_clients_order() {
    let (mut valid, mut by_own_order) = (0, 0);
    for seed in 0..cases(1_500) {
        let mut rng = Rng(seed);
        let all = operations(&mut rng, 1 + seed % 2);
        let by_time = |one: usize, other: usize| all[one].ret < all[other].call;
        let precedes =
            |one, other| by_time(one, other) || all[one].client == all[other].client && one < other;
        let expected = has_order(&all, &precedes, 0, [0; 2]);
        valid += u64::from(expected);
        by_own_order += u64::from(!expected && has_order(&all, &by_time, 0, [0; 2]));
        let merged = interleaved(&mut rng, all.clone(), |op| (0, op.client));
        for format in TABLES {
            let text = text(format, &Vec::from_iter(merged.iter().map(whole)));
            assert_eq!(is_valid(format, &read(format, &text)), expected, "seed {seed}\n{text}");
        }
        // Events thread by thread are sorted by time, unless the times never decrease.
        let moments = (0..all.len()).flat_map(|at| [(at, false), (at, true)]);
        let events = Vec::from_iter(moments.map(|moment| event(&all, moment)));
        if all.windows(2).any(|pair| pair[1].call < pair[0].ret) {
            for format in [Format::JsonLines, Format::Json, Format::Csv] {
                let text = text(format, &events);
                assert_eq!(is_valid(format, &read(format, &text)), expected, "seed {seed}\n{text}");
            }
        }
    }
    assert!(valid > cases(300) && by_own_order > cases(100), "{valid} {by_own_order}");
}

#[test]
fn shuffled_records_keep_the_order_that_their_times_prove() {
    for seed in 0..cases(1_500) {
        let mut rng = Rng(seed);
        let mut all = operations(&mut rng, 1 + seed % 2);
        // An operation of unknown outcome has no return that could place it.
        all.retain(|op| op.outcome != Outcome::Info);
        all.sort_by_cached_key(|_| rng.next());
        let span = |op: &Op| (op.call, op.ret);
        let is_sorted = |client| all.iter().filter(|op| op.client == client).map(span).is_sorted();
        let precedes = |one: usize, other: usize| {
            let (first, second) = (&all[one], &all[other]);
            let is_listed_first = is_sorted(first.client) && one < other;
            first.ret < second.call
                || first.client == second.client && (span(first) < span(second) || is_listed_first)
        };
        if !all.is_empty() {
            let text = text(Format::JsonLines, &Vec::from_iter(all.iter().map(whole)));
            let found = is_valid(Format::JsonLines, &read(Format::JsonLines, &text));
            assert_eq!(found, has_order(&all, &precedes, 0, [0; 2]), "seed {seed}\n{text}");
        }
    }
}

#[test]
fn the_lines_order_events_with_equal_times() {
    for seed in 0..cases(300) {
        let mut rng = Rng(seed);
        let all = operations(&mut rng, 1);
        let moments = Vec::from_iter((0..all.len()).flat_map(|at| [(at, false), (at, true)]));
        let moments = interleaved(&mut rng, moments, |&(at, is_end)| {
            (if is_end { all[at].ret } else { all[at].call }, all[at].client)
        });
        let line = |moment: Moment| moments.iter().position(|other| *other == moment);
        let expected =
            has_order(&all, &|one, other| line((one, true)) < line((other, false)), 0, [0; 2]);
        let events = Vec::from_iter(moments.iter().map(|moment| event(&all, *moment)));
        for format in TABLES.into_iter().chain([Format::HistoryTxt, Format::EtcdLog]) {
            let text = text(format, &events);
            assert_eq!(is_valid(format, &read(format, &text)), expected, "seed {seed}\n{text}");
        }
    }
}

#[test]
fn an_interval_that_ends_precedes_one_that_starts_at_that_time() {
    for seed in 0..cases(300) {
        let mut all = operations(&mut Rng(seed), 1);
        all.retain(|op| op.outcome == Outcome::Ok && op.call < op.ret);
        let expected = has_order(&all, &|one, other| all[one].ret <= all[other].call, 0, [0; 2]);
        let robustness = |op: &Op| {
            let value = json!({"Value": op.value.to_string()});
            let put = json!({"Type": "put-operation", "Put": {"Key": "k", "Value": value}});
            let found = Vec::from_iter((op.value > 0).then(|| json!({"Key": "k", "Value": value})));
            let (input, output) = match op.is_write {
                true => (
                    json!({"Type": "txn", "Txn": {"OperationsOnSuccess": [put]}}),
                    json!({"Txn": {"Results": [{}]}}),
                ),
                false => (
                    json!({"Type": "range", "Range": {"Start": "k"}}),
                    json!({"Range": {"KVs": found}}),
                ),
            };
            json!({"ClientId": op.client, "Input": input, "Call": op.call, "Output": output, "Return": op.ret})
        };
        if !all.is_empty() {
            let text = String::from_iter(all.iter().map(|op| robustness(op).to_string() + "\n"));
            let format = Format::EtcdOperations;
            assert_eq!(is_valid(format, &read(format, &text)), expected, "seed {seed}\n{text}");
        }
    }
}

#[test]
fn transactions_keep_each_clients_order() {
    for seed in 0..cases(1_000) {
        let mut all = operations(&mut Rng(seed), 2);
        all.retain(|op| op.outcome == Outcome::Ok);
        // No value may be written twice.
        let mut seen = Vec::new();
        all.retain(|op| {
            let is_new = !op.is_write || !seen.contains(&(op.key, op.value));
            seen.extend(op.is_write.then_some((op.key, op.value)));
            is_new
        });
        let precedes = |one: usize, other: usize| {
            all[one].ret < all[other].call || all[one].client == all[other].client && one < other
        };
        let record = |op: &Op| {
            let step = json!([
                if op.is_write { "w" } else { "r" },
                op.key,
                (op.value > 0).then_some(op.value)
            ]);
            json!({"process": op.client, "f": "txn", "value": [step], "call": op.call, "return": op.ret})
        };
        if all.is_empty() {
            continue;
        }
        let text = String::from_iter(all.iter().map(|op| record(op).to_string() + "\n"));
        let history = read(Format::JsonLines, &text);
        let found =
            check_transactions(&history, Workload::RwRegister, &Budget::default()).expect(&text);
        let holds = matches!(found.judge(Level::StrictSerializable), Standing::Holds);
        assert_eq!(holds, has_order(&all, &precedes, 0, [0; 2]), "seed {seed}\n{text}");
    }
}

/// Clients that call at once after each return tie all the time. The budget allows only a few dead ends for each operation.
#[test]
fn a_long_correct_history_with_a_coarse_clock_is_valid() {
    let line = |one: &chaos_checker::Operation| {
        let record = json!({
            "process": one.process, "f": one.f, "key": one.key, "input": one.input, "output": one.output,
            "status": one.outcome, "call": one.call.0, "return": one.ret.map(|ret| ret.0),
        });
        record.to_string() + "\n"
    };
    for seed in 0..cases(2) {
        let load = Load { operations: 1_000, clients: 6, keys: 1 + seed % 2 * 4, unknown: 0 };
        for (kind, mut events) in [
            (Kind::Register, unique_register(seed, &Load { unknown: 1, ..load })),
            (Kind::KeyValue, growing_text(seed, &load)),
            (Kind::CasRegister, cas_register(seed, &load, 5)),
        ] {
            for (place, event) in (0..).zip(&mut events) {
                event.time.0 = 1 + place / 12;
            }
            let text = String::from_iter(history(events).operations().iter().map(line));
            let budget = Budget { configurations: 200_000, ..Budget::default() };
            let verdict =
                kind.check(&read(Format::JsonLines, &text), &budget).expect("in the model");
            assert!(verdict.is_valid(), "{kind}, seed {seed}: {verdict}");
        }
    }
}
