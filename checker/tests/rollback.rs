//! Compares the check of stores that write behind with a brute-force reading of its definition.

use std::collections::BTreeSet;

use chaos_checker::linearizable::rollback::{Crash, Explained, check};
use chaos_checker::rules::{Counter, KeyValue, Log, Membership, Set};
use chaos_checker::{Budget, History, Kind, Nanos, Operation, Outcome, Rules, Value};

use crate::common::cases;
use crate::common::oracle::linearizable;
use crate::common::random::{Call, Rng, Shape};

/// Between two events of a generated history.
const TICK: u64 = 1_000_000;

/// Tries each instant for each operation and each crash, and each state to return to.
fn meets_definition<M: Rules>(model: &M, operations: &[Operation], crashes: &[Crash]) -> bool {
    let operations = Vec::from_iter(operations.iter().filter(|one| one.outcome != Outcome::Fail));
    let end = operations.iter().filter_map(|one| one.ret).max().unwrap_or(Nanos(0)).0;
    // The time is half a tick after an event. `held` has the states in the window of each crash that is still to come.
    let mut todo = vec![(TICK / 2, 0_u32, model.initial(), vec![Vec::new(); crashes.len()])];
    let mut seen = rustc_hash::FxHashSet::default();
    while let Some((now, done, state, mut held)) = todo.pop() {
        let coming = &crashes[crashes.len() - held.len()..];
        for (crash, states) in coming.iter().zip(&mut held) {
            if crash.since.0 <= now && !states.contains(&state) {
                states.push(state.clone());
            }
        }
        if now > end {
            return true;
        }
        if !seen.insert((now, done, state.clone(), held.clone())) {
            continue;
        }
        let mut may_wait = coming.first().is_none_or(|crash| now < crash.to.0);
        for (number, one) in operations.iter().enumerate() {
            if done >> number & 1 == 0 && one.call.0 < now {
                may_wait &= one.ret.is_none_or(|ret| now + TICK < ret.0);
                for next in model.step(&state, &model.action(one).expect("the model has it")) {
                    todo.push((now, done | 1 << number, next, held.clone()));
                }
            }
        }
        if coming.first().is_some_and(|crash| crash.from.0 <= now) {
            todo.extend(held[0].iter().map(|old| (now, done, old.clone(), held[1..].to_vec())));
        }
        if may_wait {
            todo.push((now + TICK, done, state, held));
        }
    }
    false
}

fn elements_meet_definition<M: Rules>(model: &M, all: &[Operation], crashes: &[Crash]) -> bool {
    let mut kept = all.to_vec();
    let writes = all.iter().filter(|one| one.f != *"read");
    for element in BTreeSet::from_iter(writes.map(|one| &one.input)) {
        let mut own = all.to_vec();
        own.retain(|one| one.f == *"read" || one.input == *element);
        for one in own.iter_mut().filter(|one| one.f == *"append") {
            one.f = "add".into();
        }
        let member = Membership::of(element.clone());
        if !meets_definition(&member, &own, crashes) {
            return false;
        }
        if !linearizable(&member, &own) {
            kept.retain(|one| one.input != *element);
            for read in kept.iter_mut().filter(|one| one.f == *"read") {
                let found = read.output.as_list().unwrap_or_default().iter();
                read.output = Value::list(found.filter(|other| *other != element).cloned());
            }
        }
    }
    linearizable(model, &kept)
}

fn call(kind: Kind, rng: &mut Rng, last: &mut u64) -> Call {
    *last += 1;
    let (new, old) = (last.to_string().into(), rng.below(*last).to_string().into());
    match (kind, rng.below(10)) {
        (Kind::KeyValue, 0..4) => ("get", Value::Nil),
        (Kind::KeyValue, 4..6) => ("put", if rng.chance(80) { new } else { old }),
        (Kind::KeyValue, 6..8) => ("append", new),
        (Kind::KeyValue, 8) => ("cas", Value::list([old, new])),
        (Kind::KeyValue, _) => ("delete", Value::Nil),
        (_, number) if number < 5 => ("read", Value::Nil),
        (Kind::Counter, _) => ("add", Value::Int(1 + rng.below(2) as i64)),
        (Kind::Set, 5) => ("remove", old),
        (Kind::Set, _) => ("add", new),
        _ => ("append", new),
    }
}

/// A store that returns to any earlier state at any time. Returns the result of the operation.
fn execute(rng: &mut Rng, states: &mut Vec<Value>, (f, input): &Call) -> Value {
    let back = if rng.chance(35) { rng.below(states.len() as u64) } else { 0 };
    let state = states[states.len() - 1 - back as usize].clone();
    let (next, result) = match (*f, &state, input) {
        ("get" | "read", ..) => (state.clone(), state),
        ("cas", _, Value::List(pair)) if pair[0] == state => (pair[1].clone(), Value::Bool(true)),
        ("cas", ..) => (state, Value::Bool(false)),
        ("append", Value::Text(old), Value::Text(new)) => {
            (format!("{old}{new}").into(), Value::Nil)
        }
        ("add", Value::Int(sum), Value::Int(more)) => (Value::Int(sum + more), Value::Nil),
        ("remove", Value::List(all), _) => {
            (Value::list(all.iter().filter(|one| *one != input).cloned()), Value::Nil)
        }
        (_, Value::List(all), _) => (Value::list(all.iter().chain([input]).cloned()), Value::Nil),
        _ => (input.clone(), Value::Nil),
    };
    states.push(next);
    result
}

fn generate(kind: Kind, initial: &Value, rng: &mut Rng) -> (History, Vec<Crash>) {
    let shape = Shape { clients: 1 + rng.below(3), operations: 5 + rng.below(5), unknown: 0 };
    let (mut last, mut states) = (0, vec![initial.clone()]);
    let mut events = crate::common::random::events(
        rng,
        &shape,
        |rng| call(kind, rng, &mut last),
        |rng, call| Some(execute(rng, &mut states, call)),
    );
    // An operation that took effect loses its response, and its client gets a new number.
    for at in 0..events.len() {
        if events[at].kind == chaos_checker::EventType::Ok && rng.chance(12) {
            events[at].kind = chaos_checker::EventType::Info;
            let process = events[at].process;
            for later in events[at + 1..].iter_mut().filter(|later| later.process == process) {
                later.process += shape.clients;
            }
        }
    }
    let (mut crashes, mut to) = (Vec::new(), 0);
    for _ in 0..=rng.below(4) {
        let from = to + rng.below(8);
        to = from + if rng.chance(25) { rng.below(5) } else { 0 };
        let times = [from.saturating_sub(rng.below(9)), from, to];
        let [since, from, to] = times.map(|event| Nanos(event * TICK + TICK / 2));
        crashes.push(Crash { since, from, to });
    }
    (History::from_events(events).expect("it is well formed"), crashes)
}

/// 10,000 histories by default, and 100,000 in the nightly workflow.
#[test]
fn the_check_agrees_with_the_definition() {
    type Definition = fn(&[Operation], &[Crash]) -> bool;
    let models: [(Kind, Value, u64, Definition); 4] = [
        (Kind::KeyValue, Value::Nil, 5_000, |all, at| {
            meets_definition(&KeyValue::default(), all, at)
        }),
        (Kind::Counter, Value::Int(0), 2_000, |all, at| meets_definition(&Counter, all, at)),
        (Kind::Set, Value::list([]), 2_000, |all, at| elements_meet_definition(&Set, all, at)),
        (Kind::Log, Value::list([]), 1_000, |all, at| elements_meet_definition(&Log, all, at)),
    ];
    for (kind, initial, count, definition) in models {
        let (mut excused, mut violated, count) = (0, 0, cases(count));
        for seed in 0..count {
            let (history, crashes) = generate(kind, &initial, &mut Rng(seed));
            let found = check(kind, &history, &crashes, &Budget::default()).unwrap();
            let is_valid = definition(history.operations(), &crashes);
            assert!(
                found != Explained::Unknown && is_valid == (found == Explained::All),
                "{kind}, seed {seed}: {found:?} with {crashes:?} for {:#?}",
                history.operations()
            );
            violated += u64::from(!is_valid);
            excused += u64::from(is_valid && !definition(history.operations(), &[]));
        }
        println!("{kind}: {count} histories, {excused} need a rollback, {violated} are violated");
        assert!(excused.min(violated) > count / 20, "{kind}: {excused}, {violated}");
    }
}
