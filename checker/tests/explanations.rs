//! Explanations of violations are short, however large the object and the history are.

use chaos_checker::{Budget, Event, EventType, History, Kind, Nanos, Value, Verdict, Violation};

use crate::common::cases;
use crate::common::random::Rng;
use crate::common::simulated::{Load, cas_register, growing_set, history, log};

/// An operation: its name, its argument, and its result if known.
type Done<'a> = (&'a str, Value, Option<Value>);

/// The violation in a sequence of operations, each by a client of its own.
fn violation(kind: Kind, done: &[Done<'_>]) -> Violation {
    let events = done.iter().enumerate().flat_map(|(at, (f, input, output))| {
        let event = |index: usize, kind, value: &Value| Event {
            index: index as u64,
            time: Nanos(index as u64 * 1_000_000),
            process: at as u64,
            kind,
            f: (*f).to_owned(),
            key: None,
            value: value.clone(),
            error: None,
            node: None,
        };
        let end = match output {
            Some(output) => event(2 * at + 1, EventType::Ok, output),
            None => event(2 * at + 1, EventType::Info, &Value::Nil),
        };
        [event(2 * at, EventType::Invoke, input), end]
    });
    let history = History::from_events(events.collect::<Vec<_>>()).expect("a well-formed history");
    match kind.check(&history, &Budget::default()).expect("in the model") {
        Verdict::Invalid(violation) => *violation,
        other => panic!("{other}"),
    }
}

fn numbers(numbers: impl IntoIterator<Item = i64>) -> Value {
    Value::list(numbers.into_iter().map(Value::Int))
}

fn ok<'a>(f: &'a str, input: Value) -> Done<'a> {
    (f, input, Some(Value::Nil))
}

#[test]
fn names_the_element_that_a_large_set_lost() {
    let mut done: Vec<Done<'_>> = (0..1_000).map(|at| ok("add", Value::Int(at))).collect();
    done.push(ok("remove", Value::Int(3)));
    done.push(("contains", Value::Int(4), Some(true.into())));
    done.push(("read", Value::Nil, Some(numbers((0..1_000).filter(|at| ![3, 700].contains(at))))));
    let violation = violation(Kind::Set, &done);
    assert_eq!(
        violation.sentence,
        "read by client 1002 returned [0 1 2 4 5 6 …(986)… 994 995 996 997 998 999] at 2.005 s \
         although, apart from 999 other elements, only the set with 700 was possible"
    );
    assert_eq!(violation.counterexample.len(), 2, "{violation}");
}

#[test]
fn names_the_most_similar_of_many_possible_states() {
    let mut done = vec![ok("put", "text ".into())];
    done.extend((0..4).map(|at| ("append", format!("{at},").as_str().into(), None)));
    done.push(("get", Value::Nil, Some("text 2,0,4,".into())));
    let violation = violation(Kind::KeyValue, &done);
    assert_eq!(violation.states.len(), 65);
    let end = "only \"text 2,0,\" or \"text \" or \"text 0,\" or one of 62 others was possible";
    assert!(violation.sentence.ends_with(end), "{violation}");
    assert!(violation.to_string().len() < 2_000, "{violation}");
}

#[test]
fn names_the_single_wrong_element_if_many_sets_are_possible() {
    let mut done: Vec<Done<'_>> = (0..20).map(|at| ok("add", Value::Int(at))).collect();
    done.extend((0..6).map(|at| ("remove", Value::Int(at), None)));
    done.push(("read", Value::Nil, Some(numbers([1, 3, 6, 7, 8].into_iter().chain(10..20)))));
    let violation = violation(Kind::Set, &done);
    assert_eq!(
        violation.sentence,
        "read by client 26 returned [1 3 6 7 8 10 …(3)… 14 15 16 17 18 19] at 0.053 s although, apart \
         from 19 other elements, only the set with 9 was possible"
    );
    assert_eq!(violation.counterexample.len(), 2, "{violation}");
}

#[test]
fn names_the_position_at_which_a_long_text_differs() {
    let mut done: Vec<Done<'_>> =
        (0..500).map(|at| ok("append", format!("{at};").as_str().into())).collect();
    let text = |of: &dyn Fn(i64) -> bool| -> String {
        (0..500).filter(|at| of(*at)).map(|at| format!("{at};")).collect()
    };
    done.push(("get", Value::Nil, Some(text(&|at| at != 490).as_str().into())));
    let violation = violation(Kind::KeyValue, &done);
    let end = "which continues with \"0;491;492;493;494;495;496;497;498;499;\" after 1852 equal \
               characters";
    assert!(violation.sentence.ends_with(end), "{violation}");
    assert!(violation.to_string().len() < 4_000, "{violation}");
}

#[test]
fn counts_the_other_elements_of_a_queue() {
    let mut done: Vec<Done<'_>> = (0..50).map(|at| ok("enqueue", Value::Int(at))).collect();
    done.push(("dequeue", Value::Nil, Some(Value::Int(0))));
    done.push(("dequeue", Value::Nil, Some(Value::Int(2))));
    let violation = violation(Kind::Queue, &done);
    assert_eq!(
        violation.sentence,
        "dequeue by client 51 returned 2 at 0.103 s although, apart from 48 other elements, only 1 \
         was possible"
    );
    assert_eq!(violation.left_out, 48);
}

const LOAD: Load = Load { operations: 2_000, clients: 10, keys: 1, unknown: 0 };

fn violation_in(kind: Kind, events: Vec<Event>) -> Violation {
    let budget = Budget { configurations: 50_000, ..Budget::default() };
    match kind.check(&history(events), &budget).expect("in the model") {
        Verdict::Invalid(violation) => *violation,
        other => panic!("{kind}: {other}"),
    }
}

/// The last result of the operation `f` other than nil.
fn last_result<'a>(events: &'a mut [Event], f: &str) -> &'a mut Value {
    let of =
        |event: &&mut Event| event.f == f && event.kind == EventType::Ok && !event.value.is_nil();
    &mut events.iter_mut().rev().find(of).expect("one").value
}

#[test]
fn a_lost_element_needs_two_operations() {
    let mut events = growing_set(7, &LOAD, 1_000_000);
    let found = last_result(&mut events, "read");
    let rest = found.as_list().expect("a list").iter().skip(1).cloned();
    *found = Value::list(rest);
    let violation = violation_in(Kind::Set, events);
    let names: Vec<&str> = violation.counterexample.iter().map(|of| &*of.f).collect();
    assert_eq!(names, ["add", "read"], "{violation}");
    assert!(violation.left_out > 1_000 && violation.sentence.contains("apart from"));
}

#[test]
fn an_element_that_was_never_added_needs_one_operation() {
    let mut events = growing_set(7, &LOAD, 1_000_000);
    let found = last_result(&mut events, "read");
    let more = found.as_list().expect("a list").iter().cloned().chain([Value::Int(-1)]);
    *found = Value::list(more);
    let violation = violation_in(Kind::Set, events);
    assert_eq!(violation.counterexample.len(), 1, "{violation}");
    assert_eq!(violation.operation.output, Value::list([Value::Int(-1)]));
}

#[test]
fn reads_that_disagree_on_the_order_of_a_log_need_two_elements() {
    let mut events = log(7, &LOAD, 100, 0);
    let found = last_result(&mut events, "read");
    let mut all = found.as_list().expect("a list").to_vec();
    all.swap(100, 101);
    *found = Value::list(all);
    let violation = violation_in(Kind::Log, events);
    let puts = violation.counterexample.iter().filter(|of| of.f == "append").count();
    assert!(puts <= 2 && violation.counterexample.len() <= 4, "{violation}");
}

#[test]
fn two_offsets_of_an_element_need_two_operations() {
    let mut events = log(7, &LOAD, 0, 100);
    let first = events.iter().find(|event| event.f == "append").expect("one").value.clone();
    *last_result(&mut events, "read") = first;
    let violation = violation_in(Kind::Log, events);
    let names: Vec<&str> = violation.counterexample.iter().map(|of| &*of.f).collect();
    assert_eq!(names, ["append", "read"], "{violation}");
}

/// The checker must not allocate memory for offsets in the file, which may be wrong.
#[test]
fn a_huge_offset_takes_no_memory() {
    for at in [1_000_000, i64::from(u32::MAX) - 1, i64::from(u32::MAX), i64::MAX, -1] {
        let mut events = log(7, &LOAD, 0, 100);
        let has_offset = |event: &&mut Event| event.f == "append" && event.value.as_int().is_some();
        events.iter_mut().rev().find(has_offset).expect("one").value = Value::Int(at);
        let last = violation_in(Kind::Log, events).counterexample.pop();
        assert!(last.is_some_and(|last| last.output == Value::Int(at)), "{at}");
    }
}

#[test]
fn an_offset_beyond_all_earlier_appends_is_a_violation() {
    let mut events = log(7, &LOAD, 0, 100);
    let appends: Vec<usize> = (0..events.len())
        .filter(|at| events[*at].f == "append" && events[*at].value.as_int().is_some())
        .collect();
    let (early, late) = (appends[10], appends[appends.len() - 10]);
    let value = events[early].value.clone();
    events[early].value = std::mem::replace(&mut events[late].value, value);
    let violation = violation_in(Kind::Log, events);
    assert!(violation.counterexample.len() <= 100, "{violation}");
}

/// Objects are searched only up to the earliest violation so far, which must not change the result.
#[test]
fn the_violation_of_several_objects_is_the_earliest_of_each_alone() {
    let mut several = 0;
    for seed in 0..cases(200) {
        let load = Load { operations: 120, clients: 6, keys: 4, unknown: 5 };
        let (mut events, mut rng) = (cas_register(seed, &load, 4), Rng(seed));
        let reads = events.iter_mut().filter(|it| it.f == "read" && it.kind == EventType::Ok);
        reads.filter(|_| rng.chance(20)).for_each(|read| read.value = Value::Int(0));
        let (model, history) = (chaos_checker::rules::Register::default(), history(events));
        let parts = chaos_checker::partitions(&model, &history).expect("in the model");
        let alone: Vec<_> = parts.into_iter().map(|part| part.check(&Budget::default())).collect();
        several += u64::from(alone.iter().filter(|verdict| verdict.is_invalid()).count() > 1);
        let expected = alone.into_iter().reduce(Verdict::and);
        for threads in [1, 3] {
            let found = Kind::Register.check(&history, &Budget { threads, ..Budget::default() });
            assert_eq!(found.ok(), expected, "seed {seed}");
        }
    }
    assert!(several > cases(50), "{several}");
}

/// Twelve events that clients of etcd saw. The returned value was possible, but not at that moment.
#[test]
fn a_value_that_was_possible_is_not_said_to_be_impossible() {
    let text = r#"
{"process":2,"type":"invoke","f":"put","key":"k1","value":"99"}
{"process":0,"type":"invoke","f":"put","key":"k1","value":"101"}
{"process":4,"type":"invoke","f":"cas","key":"k1","value":["99","100"]}
{"process":2,"type":"ok","f":"put","key":"k1"}
{"process":2,"type":"invoke","f":"get","key":"k1"}
{"process":0,"type":"ok","f":"put","key":"k1"}
{"process":0,"type":"invoke","f":"get","key":"k1"}
{"process":0,"type":"ok","f":"get","key":"k1","value":"99"}
{"process":4,"type":"ok","f":"cas","key":"k1","value":true}
{"process":2,"type":"ok","f":"get","key":"k1","value":"101"}
"#;
    let history = chaos_checker::read_jsonl(text.as_bytes()).expect("a history");
    let verdict = Kind::KeyValue.check(&history, &Budget::default()).expect("in the model");
    let Verdict::Invalid(violation) = verdict else { panic!("{verdict}") };
    assert!(violation.sentence.ends_with("although no order of the operations allows it"));
}
