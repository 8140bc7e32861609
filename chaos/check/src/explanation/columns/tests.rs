use super::{Look, lines};
use crate::testing;
use chaos_node::{Nanos, NodeId};

fn around(width: usize) -> Look {
    let (from, to) = (Nanos::from_millis(1_230), Nanos::from_millis(1_300));
    Look { width, from, to, ..Look::default() }
}

fn story(look: &Look) -> String {
    lines(&testing::stale_read().run(), look).join("\n")
}

#[test]
fn an_election_in_columns() {
    for width in [60, 120, 200] {
        insta::assert_snapshot!(format!("election_{width}"), story(&around(width)));
    }
}

#[test]
fn messages_are_shown_on_request() {
    let topics = ["send", "receive", "role", "fault"].map(str::to_owned).to_vec();
    insta::assert_snapshot!("messages", story(&Look { topics, ..around(140) }));
    assert!(!story(&around(140)).contains("RequestVote"));
}

#[test]
fn a_handshake_is_among_the_messages_only_if_it_was_dropped() {
    let mut sample = testing::stale_read();
    for message in &mut sample.execution.messages.as_mut().unwrap().sent {
        (message.size, message.text) = (0, Some("SYN".to_owned()));
    }
    let story = |look| lines(&sample.run(), &Look { width: 400, ..look }).join("\n");
    let messages = story(Look { messages: true, ..Look::default() });
    assert!(messages.contains("dropped by fault") && !messages.contains("→n2 SYN"), "{messages}");
    let named = story(Look { topics: vec!["handshake".to_owned()], ..Look::default() });
    assert!(named.contains("→n2 SYN") && !named.contains("dropped by fault"), "{named}");
}

#[test]
fn violations_are_always_shown() {
    let topics = vec!["role".to_owned()];
    let story = story(&Look { topics, ..Look::default() });
    assert!(story.contains("▲ violated linearizable: "), "{story}");
    assert!(!story.contains(" ✓ "), "{story}");
    assert!(story.ends_with("chaos replay reports/raft-kv/seed-17"), "{story}");
}

#[test]
fn topics_nodes_and_times_filter() {
    let ignore = vec!["client".to_owned()];
    let told = story(&Look { ignore, nodes: vec![NodeId(3)], ..around(120) });
    assert!(told.contains("LEADER of term 2") && !told.contains("get "), "{told}");
    assert!(!told.contains("append 2@2  "), "{told}");
    assert!(!told.contains("fault 2"), "{told}");
}

#[test]
fn lines_fit_the_width_and_cannot_move_the_cursor() {
    let evil = "\u{1b}[2J\r\n\u{202e}".to_owned() + &"x".repeat(5_000);
    let sample = testing::hostile(&evil);
    for width in [40, 60, 120, 200] {
        let story = lines(&sample.run(), &Look { width, ..Look::default() });
        let (head, foot) = (
            2,
            story.iter().position(|line| line.starts_with("end of the standard error")).unwrap(),
        );
        for line in &story {
            assert!(!line.contains(|c: char| c.is_control() || c == '\u{202e}'), "{line}");
        }
        for line in &story[head..foot] {
            assert!(line.chars().count() <= width.max(52), "{width}: {line}");
        }
    }
}

#[test]
fn colours_are_optional() {
    let colours = true;
    assert!(story(&Look { colours, ..around(120) }).contains("\u{1b}[32mLEADER"));
    assert!(!story(&around(120)).contains('\u{1b}'));
}
