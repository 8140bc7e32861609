//! Sequential consistency of histories whose results do not show which write they observed.

use std::collections::BTreeMap;

use chaos_checker::consistency::Undecided;
use chaos_checker::rules::{Counter, KeyValue, Queue, Register, Rules};
use chaos_checker::{Budget, Consistency, EventType, Finding, History, Operation, Outcome, Value};
use chaos_checker::{check_consistency, read};

use crate::common::cases;
use crate::common::random::{Rng, Shape, events};

fn check(model: &impl Rules, history: &History, budget: &Budget<'_>) -> Finding {
    check_consistency(model, history, Consistency::Sequential, budget).expect("in the model")
}

/// Tries every order.
fn has_order<M: Rules>(
    model: &M,
    left: &[&Operation],
    states: &BTreeMap<Option<Value>, M::State>,
) -> bool {
    let is_next = |(at, one): (usize, &&Operation)| {
        if left[..at].iter().any(|it| it.process == one.process && it.outcome == Outcome::Ok) {
            return false;
        }
        let state = states.get(&one.key).cloned().unwrap_or_else(|| model.initial());
        model.step(&state, &model.action(one).expect("in the model")).into_iter().any(|state| {
            let mut states = states.clone();
            states.insert(one.key.clone(), state);
            has_order(model, &[&left[..at], &left[at + 1..]].concat(), &states)
        })
    };
    left.iter().all(|one| one.outcome == Outcome::Info) || left.iter().enumerate().any(is_next)
}

fn compare(model: &impl Rules, names: &[&'static str], values: &[Value]) {
    let (histories, mut valid) = (cases(2_000), 0);
    let value = |rng: &mut Rng, from: usize| {
        values[from + rng.below((values.len() - from) as u64) as usize].clone()
    };
    for seed in 0..histories {
        let rng = &mut Rng(seed);
        let unknown = [0, 15, 35][rng.below(3) as usize];
        let shape = Shape { clients: 1 + rng.below(3), operations: 3 + rng.below(7), unknown };
        let call = |rng: &mut Rng| match names[rng.below(names.len() as u64) as usize] {
            "cas" => ("cas", Value::list([value(rng, 0), value(rng, 1)])),
            f @ ("read" | "get" | "dequeue") => (f, Value::Nil),
            f => (f, value(rng, 1)),
        };
        let mut events = events(rng, &shape, call, |rng, (f, input)| {
            rng.chance(95).then(|| match *f {
                "cas" => Value::Bool(rng.chance(70)),
                _ if input.is_nil() => value(rng, 0),
                _ => input.clone(),
            })
        });
        let keys = 1 + rng.below(2);
        for event in events.iter_mut().filter(|event| event.kind == EventType::Invoke) {
            event.key = Some(Value::Int(rng.below(keys) as i64));
        }
        let history = History::from_events(events).expect("well-formed");
        let all: Vec<_> =
            history.operations().iter().filter(|it| it.outcome != Outcome::Fail).collect();
        let expected = has_order(model, &all, &BTreeMap::new());
        let found = check(model, &history, &Budget::default());
        let right = if expected { found.is_valid() } else { found.is_invalid() };
        let listed = all.iter().map(|one| format!("{}: {one}\n", one.process));
        assert!(right, "seed {seed}: {found}\n{}", listed.collect::<String>());
        valid += u64::from(expected);
    }
    assert!((histories / 10..histories * 9 / 10).contains(&valid), "{valid} are valid");
}

const NUMBERS: [Value; 3] = [Value::Nil, Value::Int(1), Value::Int(2)];

#[test]
fn repeated_values_agree_with_brute_force() {
    compare(&Register::default(), &["write", "read"], &NUMBERS);
    compare(&Register::default(), &["write", "read", "cas"], &NUMBERS);
}

#[test]
fn repeated_appends_agree_with_brute_force() {
    let texts = [Value::Nil, "a".into(), "aa".into()];
    compare(&KeyValue::default(), &["put", "append", "get", "get", "cas", "delete"], &texts);
}

#[test]
fn counters_and_queues_agree_with_brute_force() {
    compare(&Counter, &["add", "read"], &NUMBERS);
    compare(&Queue, &["enqueue", "dequeue"], &NUMBERS);
}

/// Five clients of a register with five values. Writes overlap, and reads lag behind.
fn lagging(operations: u64, end: &[&str]) -> History {
    let (rng, mut log, mut seen) = (&mut Rng(1), vec![0], [0; 5]);
    let mut text = "client,f,value,call,return\n0,write,0,0,1\n".to_owned();
    for turn in 1..operations {
        let (client, f) = (turn as usize % 5, if rng.chance(50) { "write" } else { "read" });
        log.extend((f == "write").then(|| rng.below(5)));
        let lag = if f == "write" { 0 } else { rng.below(6) as usize };
        seen[client] = seen[client].max(log.len().saturating_sub(1 + lag));
        let (call, ret) = (10 * turn, 10 * turn + 1 + rng.below(40));
        text += &format!("{client},{f},{},{call},{ret}\n", log[seen[client]]);
    }
    text.extend(
        end.iter().zip(operations + 9..).map(|(it, turn)| format!("{it},{turn}0,{turn}1\n")),
    );
    read(text.as_bytes()).expect("well-formed").1
}

#[test]
fn rare_values_refute_a_history_that_is_too_long_to_search() {
    let history = lagging(500, &["0,write,7", "0,write,7", "0,write,8", "1,read,8", "1,read,7"]);
    let budget = Budget { configurations: 1_000, ..Budget::default() };
    let found = check(&Register::default(), &history, &budget).to_string();
    assert!(found.starts_with("violated: no order of these 5 operations"), "{found}");
}

#[test]
fn a_long_history_is_decided_if_the_budget_allows() {
    let (history, full) = (lagging(5_000, &[]), Budget::default());
    for (budget, finding) in [
        (Budget { configurations: 20_000, ..full }, Finding::Valid),
        (Budget { configurations: 10, ..full }, Finding::Unknown(Undecided::Space)),
        (Budget { bytes: 10_000, ..full }, Finding::Unknown(Undecided::Space)),
        (Budget { expired: &|| true, ..full }, Finding::Unknown(Undecided::Time)),
    ] {
        assert_eq!(check(&Register::default(), &history, &budget), finding);
    }
}
