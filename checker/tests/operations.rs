//! Histories whose order comes from timestamps, and other forms in which their owners write them.

use chaos_checker::history::{Renames, read_renamed};
use chaos_checker::{Budget, Event, EventType, History, Kind, Operation, Outcome, Value, Verdict};
use serde_json::json;

use crate::common::cases;
use crate::common::random::Rng;
use crate::common::simulated::{Load, cas_register, history};

fn read(text: &str, renames: &[&str]) -> Result<History, String> {
    let mut all = Renames::standard();
    renames.iter().for_each(|rename| all.add(rename).expect("a rename"));
    read_renamed(text.as_bytes(), &all).map(|(_, it)| it).map_err(|error| error.to_string())
}

/// What `chaos check` makes of a text: `valid`, the sentence of a violation, or the error.
fn judge(text: &str, renames: &[&str]) -> String {
    let verdict = |history: &History| {
        let kind = Kind::detect(chaos_checker::Format::Json, history).expect("a model");
        match kind.check(history, &Budget::default()) {
            Ok(Verdict::Valid(_)) => "valid".to_owned(),
            Ok(other) => format!("{other}"),
            Err(error) => error.to_string(),
        }
    };
    let history = match read(text, renames) {
        Ok(history) => history,
        Err(error) => return error,
    };
    let found = verdict(&history);
    match history.alternative() {
        Some((other, why)) if (verdict(other) == "valid") != (found == "valid") => why.to_owned(),
        _ => found,
    }
}

/// Asserts a part of the result for each text, in which `'` stands for `"`.
fn assert_all(cases: &[(&str, &[&str], &str)]) {
    for (text, renames, expected) in cases {
        let found = judge(&(text.replace('\'', "\"") + "\n"), renames);
        let agrees = if *expected == "valid" { found == "valid" } else { found.contains(expected) };
        assert!(agrees, "{text}\n{renames:?}\nexpected {expected}, found {found}");
    }
}

fn lines(
    all: &[Operation],
    record: fn(&Operation, u64, Option<u64>) -> serde_json::Value,
) -> String {
    let line = |one: &Operation| record(one, one.call.0, one.ret.map(|ret| ret.0)).to_string();
    all.iter().map(|one| line(one) + "\n").collect()
}

fn nested(one: &Operation, call: u64, ret: Option<u64>) -> serde_json::Value {
    let (expected, value) = one.input.as_pair().unwrap_or((&Value::Nil, &one.input));
    let found = if one.f == "read" { &one.output } else { &Value::Nil };
    let swapped = one.output != Value::Bool(false);
    json!({
        "ClientId": one.process,
        "Input": {"Op": one.f.to_uppercase(), "Key": one.key, "Expected": expected, "Value": value},
        "Output": {"Value": found, "Found": !found.is_nil(), "Swapped": swapped},
        "Call": call,
        "Return": ret.unwrap_or(i64::MAX as u64),
    })
}

fn flat(one: &Operation, call: u64, ret: Option<u64>) -> serde_json::Value {
    let status = if ret.is_some() { "success" } else { "timeout" };
    let seconds = |time: u64| time as f64 / 1e9;
    json!({
        "thread": format!("t{}", one.process), "type": one.f, "k": one.key, "arg": one.input,
        "result": one.output, "status": status, "node": "n1",
        "start_time": seconds(call), "end_time": seconds(ret.unwrap_or(call + 1)),
    })
}

fn csv(all: &[Operation]) -> String {
    let row = |one: &Operation| {
        let Operation { process, f, input, output, call, .. } = one;
        let key = one.key.as_ref().expect("a key");
        let ret = one.ret.map_or(String::new(), |ret| (ret.0 / 1_000).to_string());
        format!("{process};{f};{key};{input};{output};{};{ret}\r\n", call.0 / 1_000)
    };
    "Client;Op;Key;Input;Output;Call (us);Return (us)\r\n".to_owned()
        + &all.iter().map(row).collect::<String>()
}

/// The operations with their times, and which precede which.
fn meaning(history: &History) -> Vec<String> {
    let all = history.operations();
    let describe = |one: &Operation| {
        let is_before = |other: &&Operation| {
            other.outcome == Outcome::Ok && other.complete_index < Some(one.invoke_index)
        };
        let output = match one.f.as_str() {
            "read" => one.output.clone(),
            _ => (one.output == Value::Bool(false)).into(),
        };
        let Operation { f, key, input, outcome, call, ret, .. } = one;
        let before = all.iter().filter(is_before).count();
        format!("{f} {key:?} {input} {output} {outcome:?} {call} {ret:?} {before}")
    };
    all.iter().map(describe).collect()
}

#[test]
fn records_of_operations_in_any_order_give_the_history_of_their_events() {
    for seed in 0..cases(60) {
        let load = Load { operations: 30, clients: 4, keys: 2, unknown: 10 };
        let expected = history(cas_register(seed, &load, 3));
        let (mut all, mut rng) = (expected.operations().to_vec(), Rng(seed));
        all.sort_by_cached_key(|_| rng.next());
        let list = |text: String| text.trim_end().replace('\n', ",\n");
        let forms = [
            lines(&all, nested),
            lines(&all, flat),
            format!("[\n{}]", list(lines(&all, nested))),
            format!(
                r#"{{"type":"kv","faults":[{{"at":1}}],"ops":[{}],"n":4}}"#,
                list(lines(&all, flat))
            ),
            format!(r#"{{"type":"kv","log":[{}]}}"#, list(lines(&all, flat)).replace('\n', "")),
            csv(&all),
        ];
        for text in forms {
            let found = read(&text, &[]).unwrap_or_else(|error| panic!("{error}\n{text}"));
            assert_eq!(meaning(&found), meaning(&expected), "seed {seed}\n{text}");
        }
    }
}

fn unindexed(events: &[Event]) -> String {
    let line = |event: &Event| {
        let Event { process, kind, f, key, value, time, .. } = event;
        json!({"client": process, "type": kind, "f": f, "key": key, "value": value, "time": time})
    };
    events.iter().map(|event| line(event).to_string() + "\n").collect()
}

#[test]
fn events_written_thread_by_thread_are_sorted() {
    for seed in 0..cases(60) {
        let load = Load { operations: 30, clients: 4, keys: 2, unknown: 10 };
        let mut events = cas_register(seed, &load, 3);
        let expected = history(events.clone());
        events.sort_by_key(|event| event.process);
        let found = read(&unindexed(&events), &[]).unwrap();
        assert_eq!(meaning(&found), meaning(&expected), "seed {seed}");
        assert!(found.alternative().is_none(), "seed {seed}");
    }
}

#[test]
fn a_coarse_clock_never_causes_a_violation() {
    for seed in 0..cases(200) {
        let load = Load { operations: 30, clients: 3, keys: 1 + seed % 2, unknown: 5 };
        let mut events = cas_register(seed, &load, 3);
        events.iter_mut().for_each(|event| event.time.0 /= 2_000 + seed % 7 * 1_000);
        assert_eq!(judge(&lines(history(events.clone()).operations(), nested), &[]), "valid");
        events.sort_by_key(|event| event.process);
        let sorted = read(&unindexed(&events), &[]).unwrap();
        assert!(Kind::Register.check(&sorted, &Budget::default()).unwrap().is_valid(), "{seed}");
    }
}

#[test]
fn a_clock_that_stands_still_gets_a_note() {
    let notes = |later: u8| {
        let text = format!(
            "{{'client':1,'op':'put','value':1,'call':5,'return':5}}
            {{'client':2,'op':'get','value':1,'call':5,'return':{later}}}"
        );
        read(&text.replace('\'', "\""), &[]).unwrap().notes().concat()
    };
    assert!(notes(5).contains("have the same time") && notes(6).is_empty());
}

#[test]
fn an_order_that_is_not_certain_gives_no_verdict() {
    let text = |times: [&str; 4], found: &str| {
        let [a, b, c, d] = times;
        format!(
            "{{'process':1,'type':'invoke','f':'write','value':1,'ts':{a}}}
            {{'process':1,'type':'ok','f':'write','ts':{b}}}
            {{'process':2,'type':'invoke','f':'read','ts':{c}}}
            {{'process':2,'type':'ok','f':'read','value':{found},'ts':{d}}}"
        )
    };
    let (early, seconds) = (["10", "30", "29", "40"], ["0.5", "0.6", "0.1", "0.2"]);
    assert_all(&[
        (&text(early, "1"), &[], "valid"),
        (&text(early, "2"), &[], "returned 2 at 40 ns"),
        (&text(early, "null"), &[], "decreases in line 3, and the order of the lines gives"),
        (&text(early, "null"), &["ts=ignore"], "only 1 was possible"),
        (&text(seconds, "null"), &[], "valid"),
        (&text(seconds, "1"), &[], "returned 1 at 0.200 s"),
        (&text(["10", "30", "null", "20"], "1"), &[], "some have no time"),
    ]);
}

#[test]
fn equal_times_order_only_the_operations_of_one_client() {
    let text =
        |client: u64| format!("client,op,value,call,return\n1,write,5,0,10\n{client},read,,10,20");
    assert_all(&[(&text(2), &[], "valid"), (&text(1), &[], "only 5 was possible")]);
}

/// A write of 1 with more fields, and a later read.
fn write_and_read(write: &str, read: &str) -> String {
    format!(
        "{{'op':'put','key':'x','value':1,'call':1,'return':2{write}}}
        {{'op':'get','key':'x','call':3,'return':4{read}}}"
    )
}

#[test]
fn outcomes_are_read_or_refused() {
    let (text, one) = (write_and_read, ",'value':1");
    let (stale, unwritten) = ("only 1 was possible", "only nil was possible");
    assert_all(&[
        (&text("", one), &[], "valid"),
        (&text("", ""), &[], stale),
        (&text("", ",'value':1,'found':false"), &[], stale),
        (&text("", ",'err':'ErrNoKey'"), &[], stale),
        (&text("", ",'result':'timeout'"), &[], "valid"),
        (&text(",'result':'OK'", ",'value':1,'result':'ok'"), &[], "valid"),
        (&text(",'error':'connection reset'", ""), &[], "valid"),
        (&text(",'error':'connection reset'", one), &[], "valid"),
        (&text(",'error':''", ""), &[], stale),
        (&text(",'status':'fail'", one), &[], unwritten),
        (&text(",'ok':false", ""), &[], "valid"),
        (&text(",'ok':false", one), &[], "`--rename false=info`"),
        (&text(",'ok':false", one), &["false=info"], "valid"),
        (&text(",'ok':false", one), &["false=fail"], unwritten),
        (&text("", ",'ok':false"), &[], "`--rename ok=found`"),
        (&text(",'result':'NOT_LEADER'", ""), &[], "`--rename NOT_LEADER=ok`"),
        (&text(",'status':503", ""), &["503=info"], "valid"),
        (&text(",'rc':-1", ""), &[], "unknown field `rc`"),
        (&text(",'status':'ok','lost':true", ""), &[], "unknown field `lost`"),
        (&text(",'status':'ok','bytes':80", one), &[], "valid"),
        (&text("", ",'seen':1"), &[], "`--rename seen=FIELD`"),
        (&text("", ",'seen':1"), &["seen=output"], "valid"),
        (&text("", ",'result':'ok'").replace("'value':1", "'value':'ok'"), &[], "or the written"),
    ]);
}

#[test]
fn unknown_spellings_are_refused_with_their_rename() {
    let with = |from, to| write_and_read("", ",'value':1").replace(from, to);
    let codes = with("'put'", "1").replace("'get'", "0");
    assert_all(&[
        (&with("'key'", "'obj'"), &[], "`--rename obj=FIELD`"),
        (&with("'key'", "'obj'"), &["obj=key"], "valid"),
        (&with("'call'", "'t0'"), &[], "`--rename FIELD=call` if it is one of `t0`"),
        (&with("'call'", "'t0'"), &["t0=call"], "valid"),
        (&with("'return'", "'t1'"), &[], "unknown field `t1`"),
        (&with("'return'", "'latency'"), &[], "`get` succeeded but has no return time"),
        (
            &with("'return'", "'latency'").replace(",'value':1}", "}"),
            &[],
            "no operation has a return time",
        ),
        (&with("'return'", "'return_ms'"), &[], "only one of `call` and `return_ms` has a unit"),
        (&with("'return':4", "'return':2"), &[], "line 2: `return` is earlier than `call`"),
        (&with("'return':4", "'status':'ok'"), &[], "`get` succeeded but has no return time"),
        (&with("'key':'x'", "'args':['x']"), &[], "`get` has an argument in `args`"),
        (&codes, &["1=put", "0=get"], "valid"),
        ("{'op':'cas','value':[null,1],'call':1,'return':2}", &[], "whether the `cas` matched"),
        ("op,call,return\nincr,1,2\nread,3,4", &["incr=add"], "returned nil"),
        ("who,op,value,call,return\n1,write,1,5,0,9", &[], "more cells than columns"),
    ]);
}

#[test]
fn cells_keep_their_meaning() {
    let appends = |first: &str, second: &str, found: &str| {
        format!(
            "f,key,value,call,return\nappend,x,{first},1,2\nappend,x,{second},3,4\nget,x,{found},5,6"
        )
    };
    let puts = |written: &str, found: &str| {
        format!("f, key, value, call, return\nput, x,{written}, 1, 2\nget, x,{found}, 3, 4")
    };
    assert_all(&[
        (&appends("1", "2", "12"), &[], "valid"),
        (&appends("1", "2", "21"), &[], "returned \"21\""),
        (&appends("1.", "0", "1.0"), &[], "valid"),
        (&appends("'a '", "'b '", "'a b '"), &[], "valid"),
        (&appends("a ", "b ", "a b "), &[], "valid"),
        (&appends("a ", "b ", "a b ").replace(',', ", "), &[], "valid"),
        (&appends("a ", "b ", "a b ").replace("f,key,", "f, key, "), &[], "valid"),
        (&appends("a", "b", "ab").replace(',', " , "), &[], "valid"),
        (&appends("'a '", "'b '", "ab"), &[], "returned \"ab\""),
        (&puts("19.90", " 19.9"), &[], "valid"),
        (&puts("19.99", "19.98"), &[], "19.98"),
        (&puts("'a '", " a"), &[], "returned \"a\""),
        (&puts("'a '", " 'a '"), &[], "valid"),
        ("f,value,call,return\ninsert,9.5,1,2\npoll,9.5,3,4", &[], "scale them to integers"),
    ]);
}

#[test]
fn a_drain_is_dequeues_until_the_queue_is_empty() {
    let text = |third: EventType, drains: &str| {
        let third = format!("{third:?}").to_lowercase();
        let enqueue =
            |(value, end)| format!("0\t:invoke\t:enqueue\t{value}\n0\t:{end}\t:enqueue\t{value}\n");
        [(1, "ok"), (2, "ok"), (3, &*third)].map(enqueue).concat() + drains
    };
    let alone = |end: &str| format!("1\t:invoke\t:drain\tnil\n1\t{end}\n");
    let ok = |list: &str| alone(&format!(":ok\t:drain\t{list}"));
    let both = |first: &str, second: &str| {
        format!("2\t:invoke\t:drain\tnil\n{}2\t:ok\t:drain\t{second}", ok(first))
    };
    assert_all(&[
        (&text(EventType::Ok, &ok("[1 2 3]")), &[], "valid"),
        (&text(EventType::Info, &ok("[1 2]")), &[], "valid"),
        (&text(EventType::Ok, &ok("[1 2]")), &[], "returned nil"),
        (&text(EventType::Ok, &ok("[2 1 3]")), &[], "returned 2"),
        (&text(EventType::Ok, &both("[1 3]", "[2]")), &[], "valid"),
        (&text(EventType::Ok, &both("[2]", "[3 1]")), &[], "keeps its own order"),
        (&text(EventType::Ok, &both("[1 3]", "[]")), &[], "dequeue by client"),
        (&text(EventType::Ok, &(alone(":info\t:drain\tnil") + &ok("[3]"))), &[], "valid"),
    ]);
}
