//! The fuzz targets: one per format, and one for the checker. Each panics if a property does not
//! hold. `checker/fuzz/run` feeds them by coverage, `tests/fuzz.rs` with mutated seeds.

use std::any::type_name;
use std::io::BufReader;
use std::sync::atomic::{AtomicU32, Ordering};

use chaos_checker::history::{Events, Format, Renames, read_renamed};
use chaos_checker::rules::{
    Consensus, Counter, FencedLock, KeyValue, Log, Mutex, Namespace, OwnedMutex, PriorityQueue,
    Queue, Register, Semaphore, Set, Stack, UniqueIds, audit_hints,
};
use chaos_checker::{
    Budget, Consistency, Event, EventType, History, HistoryError, Kind, Nanos, Operation, Outcome,
    Rules, Value, check_consistency, read, write_jsonl,
};

use super::models;

/// The name of a target, and its function.
pub type Target = (&'static str, fn(&[u8]));

pub const TARGETS: [Target; 8] = [
    ("json_lines", json_lines),
    ("jepsen_edn", |bytes| read_format(Format::Edn, bytes)),
    ("jepsen_json", |bytes| read_format(Format::Json, bytes)),
    ("etcd_log", |bytes| read_format(Format::EtcdLog, bytes)),
    ("intervals", |bytes| read_format(Format::Intervals, bytes)),
    ("any_format", any_format),
    ("operations", operations),
    ("checker", checker),
];

pub fn run(target: &str, bytes: &[u8]) {
    let found = TARGETS.iter().find(|(name, _)| *name == target);
    found.expect("a target").1(bytes);
}

/// Written events read back as the same events.
fn json_lines(bytes: &[u8]) {
    read_format(Format::JsonLines, bytes);
    let Ok(events) = Events::new(bytes).collect::<Result<Vec<Event>, _>>() else { return };
    let mut text = Vec::new();
    write_jsonl(&mut text, &events).expect("memory");
    let again = Events::new(&text[..]).collect::<Result<Vec<Event>, _>>();
    assert_eq!(again.expect("written by us"), events);
}

/// The result does not depend on the size of the reader's buffer. Errors are short and name an
/// existing line. Histories can be checked.
fn read_format(format: Format, bytes: &[u8]) {
    const SMALL_BUFFER: usize = 5;
    let result = format.read(bytes);
    match (&result, format.read(BufReader::with_capacity(SMALL_BUFFER, bytes))) {
        (Ok(one), Ok(other)) => assert_eq!(one.operations(), other.operations()),
        (Err(one), Err(other)) => assert_eq!(one.to_string(), other.to_string()),
        (one, other) => panic!("{one:?}, but with a small buffer {other:?}"),
    }
    let _ = read(bytes);
    match &result {
        Ok(history) => check_with_all_models(history),
        Err(error) => check_message(error, bytes),
    }
}

/// The same for a file whose format is detected.
fn any_format(bytes: &[u8]) {
    const SMALL_BUFFER: usize = 5;
    match (read(bytes), read(BufReader::with_capacity(SMALL_BUFFER, bytes))) {
        (Ok((format, history)), Ok((other, again))) => {
            assert_eq!((format, history.operations()), (other, again.operations()));
            check_with_all_models(&history);
        }
        (Err(one), Err(other)) => {
            assert_eq!(one.to_string(), other.to_string());
            let message = one.to_string();
            assert!(message.len() < 1_000, "a message of {} bytes", message.len());
        }
        (one, other) => panic!("{one:?}, but with a small buffer {other:?}"),
    }
}

/// A history that was ordered by its times is well-formed in each of its readings.
fn operations(bytes: &[u8]) {
    any_format(bytes);
    let mut renames = Renames::standard();
    for rename in ["incr=add", "who=process", "503=info"] {
        renames.add(rename).expect("a rename");
    }
    let Ok((_, history)) = read_renamed(bytes, &renames) else { return };
    for history in history.alternative().map(|(other, _)| other).into_iter().chain([&history]) {
        assert!(history.operations().is_sorted_by(|a, b| a.invoke_index < b.invoke_index));
        for one in history.operations().iter().filter(|one| one.outcome == Outcome::Ok) {
            assert!(one.complete_index > Some(one.invoke_index), "{one}");
        }
        check_with_all_models(history);
    }
}

fn check_message(error: &HistoryError, bytes: &[u8]) {
    const LONGEST: usize = 600;
    let line = error.line();
    let lines = bytes.split(|byte| *byte == b'\n').count() as u64;
    assert!((1..=lines).contains(&line), "line {line} of {lines}: {error}");
    let message = error.to_string();
    assert!(message.len() < LONGEST, "a message of {} bytes", message.len());
}

/// Every check ends within its budget, and its result can be displayed.
fn check_with_all_models(history: &History) {
    const LONGEST: usize = 200;
    const CLOCK_READS: u32 = 200;
    if history.len() > LONGEST {
        return;
    }
    for kind in Kind::ALL {
        let reads = AtomicU32::new(0);
        let expired = || reads.fetch_add(1, Ordering::Relaxed) > CLOCK_READS;
        let budget = Budget { configurations: 2_000, expired: &expired, ..Budget::default() };
        let _ = kind.check(history, &budget).map(|verdict| verdict.to_string());
        for level in Consistency::ALL {
            let _ = kind.check_consistency(history, level, &budget).map(|found| found.to_string());
        }
    }
}

/// On a small history, all ways to check it agree with the oracle.
fn checker(bytes: &[u8]) {
    let (kind, events) = small_history(bytes);
    match kind {
        Kind::KeyValue => compare(kind, &KeyValue::default(), &events),
        Kind::KeyText => compare(kind, &KeyValue::with_missing("".into()), &events),
        Kind::Register => compare(kind, &Register::default(), &events),
        Kind::CasRegister => compare(kind, &Register::default(), &events),
        Kind::Knossos => compare(kind, &Register::knossos(), &events),
        Kind::Counter => compare(kind, &Counter, &events),
        Kind::Set => compare(kind, &Set, &events),
        Kind::Queue => compare(kind, &Queue, &events),
        Kind::Stack => compare(kind, &Stack, &events),
        Kind::PriorityQueue => compare(kind, &PriorityQueue, &events),
        Kind::Mutex
            if History::from_events(events.clone()).is_ok_and(|all| OwnedMutex::fits(&all)) =>
        {
            compare(kind, &OwnedMutex::default(), &events);
        }
        Kind::Mutex => compare(kind, &Mutex, &events),
        Kind::Semaphore(permits) => compare(kind, &Semaphore::new(permits), &events),
        Kind::FencedLock => compare(kind, &FencedLock, &events),
        Kind::Log => compare(kind, &Log, &events),
        Kind::Namespace => compare(kind, &Namespace, &events),
        Kind::UniqueIds => compare(kind, &UniqueIds, &events),
        Kind::Consensus => compare(kind, &Consensus, &events),
        other => panic!("{other} has no test"),
    }
}

fn compare<M: Rules>(kind: Kind, model: &M, events: &[Event]) {
    let history = History::from_events(events.to_vec()).expect("a well-formed history");
    let not_failed = |operation: &&Operation| operation.outcome != Outcome::Fail;
    if history.operations().iter().filter(not_failed).any(|one| model.action(one).is_err()) {
        let rejected = kind.check(&history, &Budget::default()).is_err();
        assert!(rejected, "{kind} accepts an operation that {} rejects", type_name::<M>());
        return;
    }
    check_hints(model, history.operations());
    let repeats = kind == Kind::Set && has_extra_copy(history.operations());
    let expected = models::agree(model, 0, &history) && !repeats;
    let found = kind.check(&history, &Budget::default()).expect("in the model");
    assert_eq!(found.is_valid(), expected, "{kind}: {found}");
    for level in Consistency::ALL {
        let found = check_consistency(model, &history, level, &Budget::default());
        let found = found.expect("in the model");
        assert!(!(expected && found.is_invalid()), "{kind}, {level}: {found}");
    }
}

/// Whether a read returned an element more often than it was added before.
fn has_extra_copy(operations: &[Operation]) -> bool {
    operations.iter().filter(|read| read.f == "read").any(|read| {
        let elements = read.output.as_list().unwrap_or_default();
        elements.iter().any(|element| {
            let adds = operations.iter().filter(|add| {
                (add.f.as_str(), &add.key, &add.input) == ("add", &read.key, element)
                    && add.outcome != Outcome::Fail
                    && Some(add.invoke_index) < read.complete_index
            });
            elements.iter().filter(|other| *other == element).count() > adds.count()
        })
    })
}

/// Audits the hints of all actions, in the initial state and in all states one action later.
fn check_hints<M: Rules>(model: &M, operations: &[Operation]) {
    let actions: Vec<M::Action> =
        operations.iter().filter_map(|operation| model.action(operation).ok()).collect();
    let first = model.initial();
    let mut states: Vec<M::State> =
        actions.iter().flat_map(|action| model.step(&first, action)).collect();
    states.push(first);
    for (state, action) in states.iter().flat_map(|state| actions.iter().map(move |at| (state, at)))
    {
        audit_hints(model, state, action).expect("a true hint");
    }
}

/// Turns any bytes into a well-formed history: the first byte selects the model, each further pair
/// an event.
fn small_history(bytes: &[u8]) -> (Kind, Vec<Event>) {
    /// The oracle tries all orders, which takes too long for more operations.
    const OPERATIONS: usize = 10;
    let (first, rest) = bytes.split_first().unwrap_or((&0, &[]));
    let kind = Kind::ALL[*first as usize % Kind::ALL.len()];
    let (names, values) = (names(kind), values());
    let mut clients: Vec<Client> =
        (0..CLIENTS as u64).map(|process| Client { process, open: None }).collect();
    let (mut events, mut operations) = (Vec::new(), 0);
    for pair in rest.as_chunks::<2>().0 {
        let (what, value) = (pair[0] as usize, &values[pair[1] as usize % values.len()]);
        let client = &mut clients[what % CLIENTS];
        let event = match client.open.take() {
            Some(open) => client.complete(open, what / CLIENTS, value),
            None if operations == OPERATIONS => continue,
            None => {
                operations += 1;
                let key = (pair[1] >= 0xc0).then(|| Value::Int(i64::from(pair[1] & 1)));
                let name = names[what / CLIENTS % names.len()];
                client.invoke(name, key, value)
            }
        };
        let index = events.len() as u64;
        events.push(Event { index, time: Nanos(index * 1_000_000), ..event });
    }
    (kind, events)
}

const CLIENTS: usize = 4;

struct Client {
    process: u64,
    /// The invocation of its open operation.
    open: Option<Event>,
}

impl Client {
    fn invoke(&mut self, f: &str, key: Option<Value>, value: &Value) -> Event {
        let (f, value, process) = (f.to_owned(), value.clone(), self.process);
        let (kind, error, node) = (EventType::Invoke, None, None);
        let event = Event { index: 0, time: Nanos(0), process, kind, f, key, value, error, node };
        self.open = Some(event.clone());
        event
    }

    fn complete(&mut self, open: Event, how: usize, value: &Value) -> Event {
        match how % 8 {
            0 => Event { kind: EventType::Fail, ..open },
            1 => {
                self.process += CLIENTS as u64;
                Event { kind: EventType::Info, ..open }
            }
            // Returns the argument, which some models treat specially.
            2 | 3 => Event { kind: EventType::Ok, ..open },
            _ => Event { kind: EventType::Ok, value: value.clone(), ..open },
        }
    }
}

fn names(kind: Kind) -> &'static [&'static str] {
    match kind {
        Kind::KeyValue | Kind::KeyText => &["get", "put", "append", "cas", "delete"],
        Kind::Register => &["read", "write"],
        Kind::CasRegister | Kind::Knossos => &["read", "write", "cas"],
        Kind::Counter => &["add", "read"],
        Kind::Set => &["add", "remove", "contains", "read"],
        Kind::Queue => &["enqueue", "dequeue", "peek"],
        Kind::Stack => &["push", "pop", "peek"],
        Kind::PriorityQueue => &["insert", "poll", "peek"],
        Kind::Mutex | Kind::Semaphore(_) => &["acquire", "release"],
        Kind::FencedLock => &["acquire", "release", "holder"],
        Kind::Log => &["append", "read"],
        Kind::Namespace => &["create", "delete", "stat"],
        Kind::UniqueIds => &["generate"],
        Kind::Consensus => &["propose", "get"],
        other => panic!("{other} has no operations here"),
    }
}

fn values() -> Vec<Value> {
    let pair = |first: i64, second: i64| Value::list([Value::Int(first), Value::Int(second)]);
    let mut values = vec![Value::Nil, Value::Bool(false), Value::Bool(true)];
    values.extend([0, 1, 2, 3, -1, i64::MAX, i64::MIN].map(Value::Int));
    values.extend(["", "a", "b", "ab", "aa", "1"].map(Value::from));
    values.extend([(0, 1), (1, 0), (1, 2), (2, 2)].map(|(first, second)| pair(first, second)));
    values.push(Value::list([Value::Nil, "a".into()]));
    values.push(Value::list(["a".into(), "b".into()]));
    values.push(Value::list([]));
    values.push(Value::list([Value::Int(1)]));
    values
}
