//! The same events give the same history in every form in which people and programs save them.

use chaos_checker::{Event, EventType, Value, read};

use crate::common::cases;
use crate::common::random::{Rng, Shape, events};

/// Puts and gets of random values, with a key for every two clients.
fn random(rng: &mut Rng) -> Vec<Event> {
    let value = |rng: &mut Rng| match rng.below(4) {
        0 => Value::from(["a b", "ä,\"ß\"", "-"][rng.below(3) as usize]),
        1 => Value::list([Value::Int(1), Value::Int(-2)]),
        2 => Value::Bool(true),
        _ => Value::Int(rng.below(5) as i64),
    };
    let call = |rng: &mut Rng| match rng.chance(50) {
        true => ("put", value(rng)),
        false => ("get", Value::Nil),
    };
    let shape = Shape { clients: 4, operations: 12, unknown: 10 };
    let events = events(rng, &shape, call, |rng, _| (!rng.chance(10)).then(|| value(rng)));
    let key = |event: Event| {
        let key = Some(Value::from(if event.process.is_multiple_of(2) { "x" } else { "y z" }));
        Event { key, ..event }
    };
    events.into_iter().map(key).collect()
}

fn kind(event: &Event) -> &'static str {
    match event.kind {
        EventType::Invoke => "invoke",
        EventType::Ok => "ok",
        EventType::Fail => "fail",
        EventType::Info => "info",
    }
}

fn json(value: impl serde::Serialize) -> String {
    serde_json::to_string(&value).expect("JSON")
}

/// An event as a person would write it, without an index and a time.
fn object(event: &Event) -> String {
    let [kind, f, key, value] =
        [json(kind(event)), json(&event.f), json(&event.key), json(&event.value)];
    let process = event.process;
    format!(r#"{{"process":{process},"type":{kind},"f":{f},"key":{key},"value":{value}}}"#)
}

fn lines(events: &[Event]) -> String {
    events.iter().map(|event| object(event) + "\n").collect()
}

fn edn(events: &[Event]) -> String {
    let map = |event: &Event| {
        let (kind, Event { process, f, value, .. }) = (kind(event), event);
        let key = event.key.as_ref().expect("a key");
        format!("{{:process {process}, :type :{kind}, :f :{f}, :key {key}, :value {value}}}\n")
    };
    events.iter().map(map).collect()
}

fn csv(events: &[Event], delimiter: &str) -> String {
    let quoted = |text: &str| format!("\"{}\"", text.replace('"', "\"\""));
    let cell = |value: &Value| match value {
        Value::Nil => String::new(),
        Value::Text(text) => quoted(text),
        value => quoted(&json(value)),
    };
    let row = |event: &Event| {
        let key = cell(event.key.as_ref().expect("a key"));
        let cells = [event.process.to_string(), kind(event).into(), event.f.clone(), key];
        format!("{}{delimiter}{}\r\n", cells.join(delimiter), cell(&event.value))
    };
    let header = ["Process", "Type", "F", "Key", "Value"].join(delimiter) + "\r\n";
    header + &events.iter().map(row).collect::<String>()
}

fn utf16(text: &str) -> Vec<u8> {
    "\u{feff}".encode_utf16().chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect()
}

type Form = (&'static str, fn(&[Event]) -> Vec<u8>);

const FORMS: [Form; 11] = [
    ("JSON lines", |events| lines(events).into()),
    ("with a byte-order mark and CRLF", |events| {
        format!("\u{feff}{}", lines(events).replace('\n', "\r\n")).into()
    }),
    ("with comments and empty lines", |events| {
        format!("# mine\n// a test\n{}", lines(events).replace('\n', "\n\n")).into()
    }),
    ("UTF-16", |events| utf16(&lines(events))),
    ("a list", |events| {
        format!("[{}]", events.iter().map(object).collect::<Vec<_>>().join(",\n")).into()
    }),
    ("formatted", |events| lines(events).replace(",\"", ",\n  \"").replace('{', "{\n ").into()),
    ("names of clients", |events| {
        lines(events)
            .replace(r#"{"process":"#, r#"{"process":"client "#)
            .replace(r#","type"#, r#"","type"#)
            .into()
    }),
    ("EDN", |events| edn(events).into()),
    ("a list in EDN", |events| format!("[{}]", edn(events)).into()),
    ("CSV", |events| csv(events, ",").into()),
    ("CSV with semicolons and a title", |events| {
        format!("My test\r\n\r\n{}", csv(events, ";")).into()
    }),
];

#[test]
fn all_forms_give_the_same_history() {
    for seed in 0..cases(100) {
        let events = random(&mut Rng(seed));
        let mut first: Option<Vec<String>> = None;
        for (name, write) in FORMS {
            let text = write(&events);
            let (_, history) = read(&text[..]).unwrap_or_else(|error| {
                panic!("seed {seed}, {name}: {error}\n{}", String::from_utf8_lossy(&text))
            });
            let told = history
                .operations()
                .iter()
                .map(|one| format!("{:?} {:?} {one}", one.invoke_index, one.complete_index));
            let told: Vec<String> = told.collect();
            assert_eq!(first.get_or_insert_with(|| told.clone()), &told, "seed {seed}, {name}");
        }
    }
}

/// A history whose last read is stale, with one mistake in the names of its fields or its values.
#[test]
fn what_would_change_the_verdict_is_named() {
    let text = r#"{"process":1,"type":"invoke","f":"put","key":"x","value":1}
{"process":1,"type":"ok","f":"put","key":"x","value":1}
{"process":1,"type":"invoke","f":"get","key":"x"}
{"process":1,"type":"ok","f":"get","key":"x","value":2}
"#;
    let cases = [
        ("\"value\"", "\"val\"", "unknown field `val`"),
        ("\"value\"", "\"vlaue\"", "unknown field `vlaue`"),
        (
            "\"get\",\"key\":\"x\",\"value\"",
            "\"get\",\"key\":\"x\",\"result\"",
            "unknown field `result`",
        ),
        ("\"key\"", "\"obj\"", "unknown field `obj`"),
        ("\"key\"", "\"key_\"", "unknown field `key_`"),
        ("\"key\"", "\"bucket\"", "unknown field `bucket`"),
        ("\"process\"", "\"porcess\"", "unknown field `porcess`"),
        ("\"process\"", "\"thread\":2,\"client\"", "both `thread` and `client`"),
        ("\"type\"", "\"kind\"", "unknown field `kind`"),
        ("\"f\"", "\"verb\"", "`--rename verb=FIELD`"),
        ("\"ok\"", "\"return\"", "expected the `type` invoke, ok, fail or info, found `return`"),
        (",\"value\":1}\n{", "}\n{", "`put` needs a `value`"),
    ];
    assert!(read(text.as_bytes()).is_ok());
    for (from, to, expected) in cases {
        let lines = text.replace(from, to);
        assert_ne!(lines, text, "{from}");
        let list = format!("[{}]", lines.trim_end().replace('\n', ","));
        for text in [lines, list] {
            let error = read(text.as_bytes()).expect_err(&text).to_string();
            assert!(error.contains(expected), "{to}: {error}");
        }
    }
}

#[test]
fn what_does_not_change_it_is_ignored() {
    let text = r#"{"process":1,"type":"invoke","f":"read","time":3,"latency":1}
{"process":1,"type":"ok","f":"read","value":2.0,"time":2,"node":"n1","error":["x"]}
{"process":"nemesis","type":"info","f":"start","value":{"a":1.5}}
"#;
    let (_, history) = read(text.as_bytes()).expect("a history");
    assert_eq!(history.operations()[0].to_string(), "read → 2");
    // With an index, the order is known.
    let late = text.replace("\"time\":3", "\"time\":3000000000");
    assert!(read(late.as_bytes()).is_err());
    let numbered = late
        .replacen("{", "{\"index\":0,", 1)
        .replace(":1,\"type\":\"ok\"", ":1,\"index\":1,\"type\":\"ok\"");
    assert!(read(numbered.as_bytes()).is_ok());
}
