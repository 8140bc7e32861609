//! One function per model: draws a random history from a seed, asserts that the checker agrees with
//! [`oracle`], and returns whether the history is linearizable.

use chaos_checker::rules::{
    Consensus, Counter, Directory, FencedLock, Hint, KeyValue, Log, Makes, Membership, Mutex,
    Namespace, Needs, NotInModel, PriorityQueue, Queue, Register, Semaphore, Set, Stack, UniqueIds,
};
use chaos_checker::{
    Budget, Event, EventType, History, Operation, Outcome, Rules, Value, Verdict, check,
};
use std::any::type_name;

use super::oracle;
use super::random::{Call, Rng, Shape, history};
use super::simulated::{self, Load, growing_set, unique_texts};

fn shape(rng: &mut Rng) -> Shape {
    let unknown = [0, 0, 20, 40][rng.below(4) as usize];
    Shape { clients: 2 + rng.below(4), operations: 2 + rng.below(11), unknown }
}

/// Asserts that the checker and the oracle agree on the history, and on the counterexample if there
/// is one. Returns whether the history is linearizable.
pub fn agree<M: Rules>(model: &M, seed: u64, history: &History) -> bool {
    let verdict = check(model, history, &Budget::default()).expect("in the model");
    let expected = oracle::linearizable(model, history.operations());
    assert!(
        verdict.is_valid() == expected && verdict.is_invalid() != expected,
        "{}, seed {seed}: {verdict}, expected {expected}:\n{}",
        type_name::<M>(),
        listed(history.operations())
    );
    if let Verdict::Invalid(violation) = verdict {
        let small = &violation.counterexample;
        assert!(
            !oracle::linearizable(model, small),
            "{}, seed {seed}: the counterexample is linearizable:\n{}of\n{}",
            type_name::<M>(),
            listed(small),
            listed(history.operations())
        );
    }
    expected
}

fn listed(operations: &[Operation]) -> String {
    let line = |at: &Operation| {
        format!("{at} [{}, {:?}]\n", at.invoke_index, at.ret.and(at.complete_index))
    };
    operations.iter().map(line).collect()
}

/// [`agree`] on a small random history.
fn trial<M: Rules>(
    model: &M,
    seed: u64,
    call: impl FnMut(&mut Rng) -> Call,
    result: impl FnMut(&mut Rng, &Call) -> Option<Value>,
) -> bool {
    let mut rng = Rng(seed);
    let shape = shape(&mut rng);
    agree(model, seed, &history(&mut rng, &shape, call, result))
}

fn value(rng: &mut Rng, values: u64) -> Value {
    Value::Int(rng.below(values) as i64)
}

fn one_of<T: Copy>(rng: &mut Rng, all: &[T]) -> T {
    all[rng.below(all.len() as u64) as usize]
}

fn zero() -> Value {
    Value::Int(0)
}

pub fn register(seed: u64) -> bool {
    trial(
        &Register::with_initial(zero()),
        seed,
        |rng| if rng.chance(50) { ("read", Value::Nil) } else { ("write", value(rng, 4)) },
        |rng, call| Some(if call.0 == "read" { value(rng, 4) } else { call.1.clone() }),
    )
}

pub fn unique_register(seed: u64) -> bool {
    let mut next = 0;
    trial(
        &Register::with_initial(zero()),
        seed,
        |rng| {
            if rng.chance(55) {
                return ("read", Value::Nil);
            }
            next += 1;
            ("write", Value::Int(next))
        },
        |rng, call| Some(if call.0 == "read" { value(rng, 5) } else { call.1.clone() }),
    )
}

fn cas_call(rng: &mut Rng, values: u64, cas: u64) -> Call {
    if rng.chance(cas) {
        return ("cas", Value::list([value(rng, values), value(rng, values)]));
    }
    if rng.chance(50) { ("read", Value::Nil) } else { ("write", value(rng, values)) }
}

fn cas_result(rng: &mut Rng, call: &Call, values: u64) -> Option<Value> {
    match call.0 {
        "read" => Some(value(rng, values)),
        "cas" if rng.chance(50) => rng.chance(80).then_some(Value::Bool(false)),
        _ => Some(call.1.clone()),
    }
}

pub fn cas_register(seed: u64) -> bool {
    let model = Register::with_initial(zero());
    trial(&model, seed, |rng| cas_call(rng, 3, 33), |rng, call| cas_result(rng, call, 3))
}

pub fn rare_cas_register(seed: u64) -> bool {
    let model = Register::with_initial(zero());
    trial(&model, seed, |rng| cas_call(rng, 5, 12), |rng, call| cas_result(rng, call, 5))
}

pub fn unique_cas_register(seed: u64) -> bool {
    let mut next = 0;
    trial(
        &Register::with_initial(zero()),
        seed,
        |rng| match rng.below(4) {
            0 | 1 => ("read", Value::Nil),
            2 => {
                next += 1;
                ("write", Value::Int(next))
            }
            _ => {
                next += 1;
                let from = rng.below(next as u64) as i64;
                ("cas", Value::list([Value::Int(from), Value::Int(next)]))
            }
        },
        |rng, call| match call.0 {
            "read" => Some(value(rng, 5)),
            "cas" if rng.chance(40) => Some(Value::Bool(false)),
            _ => Some(call.1.clone()),
        },
    )
}

/// A register with `unless [not, to]`, which writes `to` unless the value is `not`. No built-in
/// model has an action with this combination of hints, but models of users may.
struct GuardedRegister;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum GuardedAction {
    Read(Value),
    Write(Value),
    Guarded(Value, Value),
    Nothing,
}

impl Rules for GuardedRegister {
    type State = Value;
    type Action = GuardedAction;

    fn initial(&self) -> Value {
        zero()
    }

    fn action(&self, operation: &Operation) -> Result<GuardedAction, NotInModel> {
        Ok(match (operation.f.as_str(), operation.input.as_pair()) {
            ("write", _) => GuardedAction::Write(operation.input.clone()),
            ("unless", Some((not, to))) => GuardedAction::Guarded(not.clone(), to.clone()),
            _ if operation.outcome == Outcome::Ok => GuardedAction::Read(operation.output.clone()),
            _ => GuardedAction::Nothing,
        })
    }

    fn step(&self, state: &Value, action: &GuardedAction) -> Vec<Value> {
        match action {
            GuardedAction::Read(value) if value != state => vec![],
            GuardedAction::Guarded(not, _) if not == state => vec![],
            GuardedAction::Read(_) | GuardedAction::Nothing => vec![state.clone()],
            GuardedAction::Write(to) | GuardedAction::Guarded(_, to) => vec![to.clone()],
        }
    }

    fn hint(&self, action: &GuardedAction) -> Hint<Value> {
        let (needs, makes) = match action {
            GuardedAction::Read(value) => (Needs::Is(value.clone()), Makes::Same),
            GuardedAction::Write(to) => (Needs::Any, Makes::Is(to.clone())),
            GuardedAction::Guarded(not, to) => (Needs::Not(not.clone()), Makes::Is(to.clone())),
            GuardedAction::Nothing => (Needs::Any, Makes::Same),
        };
        Hint { needs, makes }
    }
}

pub fn guarded_register(seed: u64) -> bool {
    trial(
        &GuardedRegister,
        seed,
        |rng| match rng.below(4) {
            0 | 1 => ("read", Value::Nil),
            2 => ("write", value(rng, 3)),
            _ => ("unless", Value::list([value(rng, 3), value(rng, 3)])),
        },
        |rng, call| Some(if call.0 == "read" { value(rng, 3) } else { call.1.clone() }),
    )
}

pub fn key_value(seed: u64) -> bool {
    let text = |rng: &mut Rng| Value::from(one_of(rng, &["a", "b"]));
    trial(
        &KeyValue::default(),
        seed,
        |rng| match rng.below(6) {
            0 | 1 => ("get", Value::Nil),
            2 => ("put", text(rng)),
            3 => ("append", text(rng)),
            4 => ("cas", Value::list([text(rng), text(rng)])),
            _ => ("delete", Value::Nil),
        },
        |rng, call| match call.0 {
            "get" if rng.chance(30) => Some(Value::Nil),
            "get" => Some(Value::from(one_of(rng, &["a", "b", "ab", "ba", "aa"]))),
            "cas" if rng.chance(60) => Some(Value::Bool(false)),
            _ => Some(call.1.clone()),
        },
    )
}

pub fn key_value_append(seed: u64) -> bool {
    trial(
        &KeyValue::default(),
        seed,
        |rng| match rng.below(20) {
            0..9 => ("get", Value::Nil),
            9 => ("put", Value::from("c")),
            _ => ("append", Value::from(one_of(rng, &["a", "b"]))),
        },
        |rng, call| match call.0 {
            "get" => Some(Value::from(one_of(rng, &["a", "b", "ab", "ba", "aab", "abb", "cb"]))),
            _ => Some(call.1.clone()),
        },
    )
}

/// A correct history of one key and unique texts, mostly with a changed result of a read or `cas`.
/// Some texts can be the result of different operations.
pub fn key_value_with_mistakes(seed: u64) -> bool {
    let mut rng = Rng(seed ^ 0x5eed);
    let unknown = [0, 20, 40, 60][rng.below(4) as usize];
    let (operations, clients) = (3 + rng.below(8), 2 + rng.below(4));
    let load = Load { operations, clients, keys: 1, unknown };
    let mut events = unique_texts(seed, &load);
    let ends = |at: &usize, f: &str| events[*at].kind == EventType::Ok && events[*at].f == f;
    let gets: Vec<usize> = (0..events.len()).filter(|at| ends(at, "get")).collect();
    let swaps: Vec<usize> = (0..events.len()).filter(|at| ends(at, "cas")).collect();
    let mut results: Vec<Value> = gets.iter().map(|at| events[*at].value.clone()).collect();
    results.extend(["1", "12", "12,", "1,", "2,1,", "21,", "112,", "22,1,"].map(Value::from));
    for _ in 0..rng.below(3) {
        if let Some(at) = gets.get(rng.below(gets.len() as u64 + 1) as usize) {
            events[*at].value = results[rng.below(results.len() as u64) as usize].clone();
        }
        if let Some(at) = swaps.get(rng.below(2 * swaps.len() as u64 + 1) as usize) {
            events[*at].value = Value::Bool(rng.chance(50));
        }
    }
    agree(&KeyValue::default(), seed, &History::from_events(events).expect("a well-formed history"))
}

pub fn counter(seed: u64) -> bool {
    trial(
        &Counter,
        seed,
        |rng| match rng.below(2) {
            0 => ("read", Value::Nil),
            _ => ("add", Value::Int(rng.below(4) as i64 - 1)),
        },
        |rng, call| Some(if call.0 == "read" { value(rng, 4) } else { call.1.clone() }),
    )
}

pub fn set(seed: u64) -> bool {
    trial(
        &Set,
        seed,
        |rng| {
            let f = one_of(rng, &["add", "remove", "contains", "read"]);
            (f, if f == "read" { Value::Nil } else { value(rng, 2) })
        },
        |rng, call| match call.0 {
            "read" => Some(Value::list((0..2).filter(|_| rng.chance(50)).map(Value::Int))),
            "contains" => Some(Value::Bool(rng.chance(50))),
            _ if rng.chance(40) => Some(Value::Bool(rng.chance(60))),
            _ => Some(call.1.clone()),
        },
    )
}

/// A set without `read`. `Membership` and `Set` must give the same verdict.
pub fn membership(seed: u64) -> bool {
    let mut rng = Rng(seed);
    let shape = shape(&mut rng);
    let history = history(
        &mut rng,
        &shape,
        |rng| (one_of(rng, &["add", "remove", "contains"]), value(rng, 2)),
        |rng, call| match call.0 {
            "contains" => Some(Value::Bool(rng.chance(50))),
            _ if rng.chance(60) => Some(Value::Bool(rng.chance(60))),
            _ => Some(call.1.clone()),
        },
    );
    let whole = oracle::linearizable(&Set, history.operations());
    assert_eq!(
        agree(&Membership::each(), seed, &history),
        whole,
        "{}",
        listed(history.operations())
    );
    whole
}

/// Random results; every third seed has equal elements.
fn collection<M: Rules>(model: &M, seed: u64, put: &'static str, take: &'static str) -> bool {
    let (mut next, mut taken) = (0, 0);
    trial(
        model,
        seed,
        |rng| match rng.below(20) {
            0..10 => {
                next += 1;
                (put, if seed.is_multiple_of(3) { value(rng, 3) } else { Value::Int(next) })
            }
            10 => ("peek", Value::Nil),
            _ => (take, Value::Nil),
        },
        |rng, call| match call.0 {
            f if f == put => Some(call.1.clone()),
            _ if rng.chance(15) => Some(Value::Nil),
            _ if rng.chance(60) => {
                taken += 1;
                Some(Value::Int(taken))
            }
            _ => Some(value(rng, 5)),
        },
    )
}

pub fn queue(seed: u64) -> bool {
    collection(&Queue, seed, "enqueue", "dequeue")
}

pub fn stack(seed: u64) -> bool {
    collection(&Stack, seed, "push", "pop")
}

pub fn priority_queue(seed: u64) -> bool {
    collection(&PriorityQueue, seed, "insert", "poll")
}

/// A correct history of a collection with different elements, mostly with one or two changed
/// results. The checker has faster algorithms for such histories.
fn collection_with_mistakes<M: Rules>(
    model: &M,
    seed: u64,
    simulate: fn(u64, &Load, u64) -> Vec<Event>,
) -> bool {
    let mut rng = Rng(!seed);
    let (operations, clients) = (3 + rng.below(7), 2 + rng.below(4));
    let peeks = [0, 0, 30][rng.below(3) as usize];
    let unknown = [0, 0, 20, 40][rng.below(4) as usize];
    let mut events = simulate(seed, &Load { operations, clients, keys: 1, unknown }, peeks);
    let reads = |event: &Event| !["enqueue", "push", "insert"].contains(&event.f.as_str());
    swap_some_results(&mut rng, &mut events, reads);
    agree(model, seed, &History::from_events(events).expect("a well-formed history"))
}

/// Swaps the results of up to two pairs of the `chosen` completions, or sets some to nil.
fn swap_some_results(rng: &mut Rng, events: &mut [Event], chosen: impl Fn(&Event) -> bool) {
    let completed = |event: &Event| event.kind == EventType::Ok && chosen(event);
    let found: Vec<usize> = (0..events.len()).filter(|at| completed(&events[*at])).collect();
    for _ in 0..rng.below(3) {
        let Some(first) = found.get(rng.below(found.len() as u64 + 1) as usize) else { break };
        let second = found[rng.below(found.len() as u64) as usize];
        let value = std::mem::take(&mut events[*first].value);
        events[*first].value = std::mem::replace(&mut events[second].value, value);
        if rng.chance(10) {
            events[second].value = Value::Nil;
        }
    }
}

/// A correct history of a set from which nothing is removed, mostly with swapped results or missing
/// elements.
pub fn set_with_mistakes(seed: u64) -> bool {
    let mut rng = Rng(!seed);
    let (operations, clients) = (3 + rng.below(10), 2 + rng.below(4));
    let unknown = [0, 0, 20, 40][rng.below(4) as usize];
    let load = Load { operations, clients, keys: 1, unknown };
    let mut events = growing_set(seed, &load, 2 + rng.below(8));
    let f = one_of(&mut rng, &["read", "contains"]);
    swap_some_results(&mut rng, &mut events, |event| event.f == f);
    for event in &mut events {
        let misses = event.kind == EventType::Ok && rng.chance(10);
        if let Some(all) = event.value.as_list().filter(|all| misses && !all.is_empty()) {
            let missing = rng.below(all.len() as u64) as usize;
            let rest = all.iter().enumerate().filter(|(at, _)| *at != missing);
            event.value = Value::list(rest.map(|(_, element)| element.clone()));
        } else if event.f == "contains" && event.value.is_nil() && event.kind == EventType::Ok {
            event.value = Value::Bool(false);
        }
    }
    agree(&Set, seed, &History::from_events(events).expect("a well-formed history"))
}

/// A correct history of a log with different elements, mostly with swapped results.
pub fn log_with_mistakes(seed: u64) -> bool {
    let mut rng = Rng(!seed);
    let (operations, clients) = (3 + rng.below(10), 2 + rng.below(4));
    let unknown = [0, 0, 20, 40][rng.below(4) as usize];
    let (whole, with_offset) = (one_of(&mut rng, &[0, 20, 100]), one_of(&mut rng, &[0, 50, 100]));
    let load = Load { operations, clients, keys: 1, unknown };
    let mut events = simulated::log(seed, &load, whole, with_offset);
    let (all, offsets) = (rng.chance(30), rng.chance(30));
    swap_some_results(&mut rng, &mut events, |event| match event.f.as_str() {
        "read" => !offsets && event.value.as_list().is_some() == all,
        _ => offsets && event.value.as_int().is_some(),
    });
    agree(&Log, seed, &History::from_events(events).expect("a well-formed history"))
}

pub fn queue_with_mistakes(seed: u64) -> bool {
    collection_with_mistakes(&Queue, seed, simulated::queue)
}

pub fn stack_with_mistakes(seed: u64) -> bool {
    collection_with_mistakes(&Stack, seed, simulated::stack)
}

pub fn priority_queue_with_mistakes(seed: u64) -> bool {
    collection_with_mistakes(&PriorityQueue, seed, simulated::priority_queue)
}

fn lock<M: Rules>(model: &M, seed: u64, most: u64) -> bool {
    let call = |rng: &mut Rng| {
        let permits = if most == 1 { Value::Nil } else { Value::Int(1 + rng.below(most) as i64) };
        (one_of(rng, &["acquire", "release"]), permits)
    };
    trial(model, seed, call, |rng, call| match rng.below(4) {
        0 => None,
        1 => Some(Value::Bool(false)),
        _ => Some(call.1.clone()),
    })
}

pub fn mutex(seed: u64) -> bool {
    lock(&Mutex, seed, 1)
}

pub fn semaphore(seed: u64) -> bool {
    lock(&Semaphore::new(3), seed, 2)
}

pub fn fenced_lock(seed: u64) -> bool {
    let mut token = 0;
    trial(
        &FencedLock,
        seed,
        |rng| match rng.below(3) {
            0 => ("release", value(rng, 4)),
            1 => ("release", Value::Nil),
            _ => ("acquire", Value::Nil),
        },
        |rng, call| match call.0 {
            _ if rng.chance(20) => Some(Value::Bool(false)),
            "acquire" => {
                token += rng.below(3) as i64;
                Some(Value::Int(token))
            }
            _ => rng.chance(75).then(|| call.1.clone()),
        },
    )
}

pub fn log(seed: u64) -> bool {
    trial(
        &Log,
        seed,
        |rng| match rng.below(4) {
            0 => ("read", Value::Nil),
            1 => ("read", value(rng, 3)),
            _ => ("append", Value::from(one_of(rng, &["a", "b"]))),
        },
        |rng, call| match (call.0, &call.1) {
            ("append", _) if rng.chance(50) => Some(value(rng, 3)),
            ("append", _) => Some(call.1.clone()),
            (_, Value::Nil) => {
                let length = rng.below(4);
                Some(Value::list((0..length).map(|_| one_of(rng, &["a", "b"]).into())))
            }
            _ => {
                let value = one_of(rng, &["a", "b"]).into();
                rng.chance(100).then_some(value)
            }
        },
    )
}

pub fn namespace(seed: u64) -> bool {
    trial(
        &Namespace,
        seed,
        |rng| (one_of(rng, &["create", "create", "delete", "stat"]), Value::Nil),
        |rng, call| match call.0 {
            "create" => Some(if rng.chance(50) { value(rng, 3) } else { Value::Bool(false) }),
            "delete" => Some(Value::Bool(rng.chance(75))),
            _ => Some(if rng.chance(50) { value(rng, 3) } else { Value::Nil }),
        },
    )
}

pub fn directory(seed: u64) -> bool {
    trial(
        &Directory,
        seed,
        |rng| match one_of(rng, &["create", "create", "delete", "stat", "rename", "rename"]) {
            "rename" => ("rename", one_of(rng, &["a", "b"]).into()),
            other => (other, Value::Nil),
        },
        |rng, call| match call.0 {
            "create" => Some(if rng.chance(60) { value(rng, 3) } else { Value::Bool(false) }),
            "delete" | "rename" => Some(Value::Bool(rng.chance(60))),
            _ => Some(if rng.chance(50) { value(rng, 3) } else { Value::Nil }),
        },
    )
}

pub fn unique_ids(seed: u64) -> bool {
    trial(&UniqueIds, seed, |_| ("generate", Value::Nil), |rng, _| Some(value(rng, 40)))
}

pub fn consensus(seed: u64) -> bool {
    trial(
        &Consensus,
        seed,
        |rng| match rng.below(3) {
            0 => ("get", Value::Nil),
            _ => ("propose", value(rng, 3)),
        },
        |rng, call| match call.0 {
            "get" if rng.chance(25) => Some(Value::Nil),
            _ => Some(value(rng, 3)),
        },
    )
}
