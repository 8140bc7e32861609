//! Compares `chaos check` with a brute-force search, on histories with tied timestamps, in each format.

use crate::cli_support::Home;
use chaos_checker::history::{Renames, read_renamed};
use chaos_checker::{Format, Outcome};
use chaos_node::Rng;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

/// `CHAOS_TEST_FACTOR=20` tries 20 times as many histories.
fn cases(usual: u64) -> u64 {
    usual * std::env::var("CHAOS_TEST_FACTOR").map_or(1, |factor| factor.parse().unwrap())
}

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
        let mut time = 1 + u64::from(rng.chance(200_000));
        for _ in 0..2 + rng.below(2) {
            let (key, is_write) = (rng.below(keys), rng.chance(550_000));
            let (call, ret) = (time, time + u64::from(rng.chance(700_000)));
            let outcome = match rng.below(12) {
                0 => Outcome::Fail,
                1 => Outcome::Info,
                _ => Outcome::Ok,
            };
            all.push(Op { client, key, is_write, value: 1 + rng.below(3), call, ret, outcome });
            time = ret + u64::from(rng.chance(100_000));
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

/// The texts of histories, each with whether the search has found an order. None means that chaos must refuse it.
#[derive(Default)]
struct Histories(Vec<(String, Option<bool>)>);

impl Histories {
    /// Leaves out a history in which nothing succeeded, because that is unknown.
    fn add(&mut self, all: &[Op], format: Format, text: String, is_valid: impl Into<Option<bool>>) {
        if all.iter().any(|op| op.outcome == Outcome::Ok) {
            let (found, _) = read_renamed(text.as_bytes(), &Renames::standard()).expect(&text);
            assert_eq!(found, format, "{text}");
            self.0.push((text, is_valid.into()));
        }
    }

    fn check(self) {
        let valid = self.0.iter().filter(|(_, is_valid)| *is_valid == Some(true)).count();
        assert!(valid > self.0.len() / 10 && valid < self.0.len() * 9 / 10, "{valid}");
        for batch in self.0.chunks(2_000) {
            let (home, names) =
                (Home::new(), Vec::from_iter((0..batch.len()).map(|n| format!("h{n}"))));
            for (name, (text, _)) in names.iter().zip(batch) {
                home.write(name, text);
            }
            let args =
                Vec::from_iter(["check"].into_iter().chain(names.iter().map(String::as_str)));
            let ended = home.chaos(&args);
            // A history without real time has two verdicts, and the stronger one is last.
            let verdicts =
                BTreeMap::from_iter(ended.out.lines().filter_map(|line| line.split_once(": ")));
            for (name, (text, is_valid)) in names.iter().zip(batch) {
                let verdict = verdicts.get(name.as_str());
                assert!(verdict.is_none_or(|own| !own.starts_with("unknown")), "{text}");
                assert_eq!(verdict.map(|own| !own.starts_with("NOT ")), *is_valid, "{text}");
                let refusal = format!("error: {name}: the time decreases");
                assert!(is_valid.is_some() || ended.err.contains(&refusal), "{text}");
            }
        }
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
    let mut histories = Histories::default();
    let (mut valid, mut by_own_order) = (0, 0);
    for seed in 0..cases(1_500) {
        let mut rng = Rng::new(seed);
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
            histories.add(&all, format, text, expected);
        }
        // Events thread by thread are sorted by time. If the returns are in order, the lines may be in real-time order
        // too, so they must not have another verdict.
        let moments = (0..all.len()).flat_map(|at| [(at, false), (at, true)]);
        let events = Vec::from_iter(moments.map(|moment| event(&all, moment)));
        if all.windows(2).any(|pair| pair[1].call < pair[0].ret) {
            let by_lines = has_order(&all, &|one, other| one < other, 0, [0; 2]);
            let known = all.iter().filter(|op| op.outcome != Outcome::Info);
            let is_in_real_time = known.map(|op| op.ret).is_sorted();
            let expected = (by_lines == expected || !is_in_real_time).then_some(expected);
            for format in [Format::JsonLines, Format::Json, Format::Csv] {
                let text = text(format, &events);
                histories.add(&all, format, text, expected);
            }
        }
    }
    assert!(valid > cases(300) && by_own_order > cases(100), "{valid} {by_own_order}");
    histories.check();
}

#[test]
fn shuffled_records_keep_the_order_that_their_times_prove() {
    let mut histories = Histories::default();
    for seed in 0..cases(1_500) {
        let mut rng = Rng::new(seed);
        let mut all = operations(&mut rng, 1 + seed % 2);
        // An operation of unknown outcome has no return that could place it.
        all.retain(|op| op.outcome != Outcome::Info);
        all.sort_by_cached_key(|_| rng.next_u64());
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
            histories.add(&all, Format::JsonLines, text, has_order(&all, &precedes, 0, [0; 2]));
        }
    }
    histories.check();
}

#[test]
fn the_lines_order_events_with_equal_times() {
    let mut histories = Histories::default();
    for seed in 0..cases(300) {
        let mut rng = Rng::new(seed);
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
            histories.add(&all, format, text, expected);
        }
    }
    histories.check();
}

#[test]
fn an_interval_that_ends_precedes_one_that_starts_at_that_time() {
    let mut histories = Histories::default();
    for seed in 0..cases(300) {
        let mut all = operations(&mut Rng::new(seed), 1);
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
            histories.add(&all, Format::EtcdOperations, text, expected);
        }
    }
    histories.check();
}

#[test]
fn transactions_keep_each_clients_order() {
    let mut histories = Histories::default();
    for seed in 0..cases(1_000) {
        let mut all = operations(&mut Rng::new(seed), 2);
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
        // Reads alone fit several models.
        if !all.iter().any(|op| op.is_write) {
            continue;
        }
        let text = String::from_iter(all.iter().map(|op| record(op).to_string() + "\n"));
        histories.add(&all, Format::JsonLines, text, has_order(&all, &precedes, 0, [0; 2]));
        // These formats have no times, so only each client's order binds.
        let own_order =
            |one: usize, other: usize| all[one].client == all[other].client && one < other;
        let expected = has_order(&all, &own_order, 0, [0; 2]);
        let name = |op: &Op| if op.is_write { "w" } else { "r" };
        let line = |(number, op): (usize, &Op)| {
            format!("{}({},{},{},{number})\n", name(op), op.key, op.value, op.client)
        };
        histories.add(&all, Format::Plume, all.iter().enumerate().map(line).collect(), expected);
        let transaction =
            |op: &Op| json!({"events": [[name(op), op.key, op.value]], "committed": true});
        let session =
            |client| Vec::from_iter(all.iter().filter(|op| op.client == client).map(transaction));
        let text = json!({"data": [session(0), session(1), session(2)]}).to_string();
        histories.add(&all, Format::DbCop, text, expected);
    }
    histories.check();
}

/// Whether the operations that are not `done` have an order in which a queue returns their values.
fn has_queue_order(all: &[Op], done: u32, queue: &[u64]) -> bool {
    let open = || (0..all.len()).filter(|at| done >> at & 1 == 0);
    open().next().is_none()
        || open().any(|next| {
            let op = all[next];
            let after = match (op.is_write, queue) {
                (true, _) => [queue, &[op.value]].concat(),
                (false, [first, rest @ ..]) if *first == op.value => rest.to_vec(),
                (false, []) if op.value == 0 => Vec::new(),
                (false, _) => return false,
            };
            open().all(|other| other == next || all[other].ret > op.call)
                && has_queue_order(all, done | 1 << next, &after)
        })
}

#[test]
fn intervals_of_a_queue_that_touch_are_in_order() {
    let mut histories = Histories::default();
    for seed in 0..cases(500) {
        let mut all = operations(&mut Rng::new(seed), 1);
        all.retain(|op| op.outcome == Outcome::Ok && op.call < op.ret);
        let line = |op: &Op| match (op.is_write, op.value) {
            (true, value) => format!("enq {value} {} {}\n", op.call, op.ret),
            (false, 0) => format!("deq -1 {} {}\n", op.call, op.ret),
            (false, value) => format!("deq {value} {} {}\n", op.call, op.ret),
        };
        let text = format!("# queue\n{}", String::from_iter(all.iter().map(line)));
        histories.add(&all, Format::Intervals, text, has_queue_order(&all, 0, &[]));
    }
    histories.check();
}
