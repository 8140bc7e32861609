use crate::facts::notes::{self, Note};
use crate::facts::stored::{TOPICS, from_public, to_public};
use crate::facts::{Recorded, Stamp};
use chaos_node::{Nanos, NodeId};
use chaos_property::{Execution, Repeat, Traced};

const FORMAT_1: [(&str, &str); 16] = [
    (
        "assertion",
        r#"{"assertion":{"message":"a","kind":"always","location":""},"holds":true,"details":""}"#,
    ),
    ("test", r#"{"name":"a","outcome":"passed"}"#),
    ("command", r#"{"command":"a","client":null,"is_setup":false,"result":"passed"}"#),
    ("compared", r#"{"operations":1,"loss":{"ability":"responds","node":1,"reason":"a"}}"#),
    ("exchange", r#"{"event":1,"request":"GET /","response":null}"#),
    ("service", r#"{"is_job":false,"ports":[80],"polls":false,"programs":{"a":1}}"#),
    ("suite", r#"{"required":1,"excluded":[],"failure":null}"#),
    ("diagnostic", r#""exit-code-only""#),
    ("overdue", r#""drain""#),
    ("waited-for-cpu", "7"),
    ("violation-final", r#""linearizable""#),
    ("client-hung", "2"),
    ("samples", r#"{"stage":"suite","began":1,"settled":2,"before":[],"after":[]}"#),
    ("machine", r#"{"ids":[1],"events":[],"loops":[]}"#),
    ("log-times", "[[1,2]]"),
    ("packet-capture", r#"{"packets":[],"left_out":1,"size":0}"#),
];

fn note(time: u64, topic: &str, text: &str) -> Traced {
    Stamp { time: Nanos(time), node: NodeId(1), position: 0 }.traced(topic, text.to_owned())
}

/// Each fact follows a note with its topic that does not parse. Times repeat, and are out of order.
fn stored() -> Execution {
    let mut execution = Execution::default();
    for ((topic, text), index) in FORMAT_1.into_iter().zip(0..) {
        execution.trace.extend([note(index % 2, topic, "{cut"), note(index % 3, topic, text)]);
    }
    let declared = r#"{"message":"a","kind":"always","location":""}"#;
    execution.reached = ["a mark", "chaos: not repeated", declared].map(str::to_owned).into();
    execution
}

#[test]
fn the_topics_are_frozen() {
    assert_eq!(TOPICS, FORMAT_1.map(|(topic, _)| topic));
}

#[test]
fn a_stored_run_survives_the_round_trip() {
    let recorded = from_public(stored());
    assert_eq!(recorded.facts.entries.len(), FORMAT_1.len(), "{:?}", recorded.trace);
    assert_eq!((recorded.facts.declared.len(), recorded.facts.is_unrepeated), (1, true));
    // The guest of an exact run sends it like this.
    let sent: Recorded = serde_json::from_slice(&serde_json::to_vec(&recorded).unwrap()).unwrap();
    let public = to_public(&sent);
    assert_eq!((&public.trace, &public.reached), (&stored().trace, &stored().reached));
}

#[test]
fn a_note_that_does_not_parse_is_shown() {
    let recorded = from_public(stored());
    let shown = recorded.log().filter(|line| line.note.is_none() && !line.is_hidden());
    assert_eq!(shown.count(), FORMAT_1.len());
}

#[test]
fn sorting_keeps_facts_between_their_observations() {
    let (mut recorded, mut trace) = (from_public(stored()), stored().trace);
    recorded.sort();
    trace.sort_by_key(|traced| traced.time);
    assert_eq!(to_public(&recorded).trace, trace);
}

#[test]
fn the_determinism_check_compares_facts() {
    let stalled = |time| notes::execution(&[Note::Stalled(Nanos(time))]);
    assert_eq!(stalled(1).compare(&stalled(1)), Repeat::Alike);
    assert_ne!(stalled(1).compare(&stalled(2)), Repeat::Alike);
}
