use chaos_checker::transactions::Level;
use chaos_checker::{Budget, Event};
use chaos_property::Verdict;
use chaos_property::testing::{invalid, is_unknown, is_valid};

fn judge(history: &[Event], level: Level) -> Verdict {
    super::judge(history, level, &Budget::default())
}

/// Events from lines of JSON.
fn events(text: &str) -> Vec<Event> {
    let events = text.trim().lines().enumerate();
    events
        .map(|(index, line)| {
            let line = line.replacen('{', &format!("{{\"index\":{index},\"time\":{index},"), 1);
            serde_json::from_str(&line).expect("an event")
        })
        .collect()
}

/// Both read both keys, and each appends to another one.
const WRITE_SKEW: &str = r#"
{"process":0,"type":"invoke","f":"txn","value":[["r","x",null],["r","y",null],["append","x",1]]}
{"process":1,"type":"invoke","f":"txn","value":[["r","x",null],["r","y",null],["append","y",2]]}
{"process":0,"type":"ok","f":"txn","value":[["r","x",[]],["r","y",[]],["append","x",1]]}
{"process":1,"type":"ok","f":"txn","value":[["r","x",[]],["r","y",[]],["append","y",2]]}
"#;

#[test]
fn write_skew_breaks_serializability_only() {
    let history = events(WRITE_SKEW);
    is_valid(&judge(&history, Level::SnapshotIsolation));
    let violation = invalid(judge(&history, Level::Serializable));
    assert!(violation.summary.starts_with("G2-item: T"), "{}", violation.summary);
    assert_eq!(violation.facts.len(), 2);
    assert_eq!(violation.events, [0, 1, 2, 3]);
    assert_eq!(violation.cycle.expect("a cycle").transactions, [0, 1]);
}

#[test]
fn one_after_the_other_is_serializable() {
    let history = events(&WRITE_SKEW.replace(
        r#"["r","x",[]],["r","y",[]],["append","y",2]"#,
        r#"["r","x",[1]],["r","y",[]],["append","y",2]"#,
    ));
    is_valid(&judge(&history, Level::StrictSerializable));
}

#[test]
fn nothing_is_decided_without_a_transaction() {
    is_unknown(&judge(&[], Level::Serializable), "no transaction was committed");
}
