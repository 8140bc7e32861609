//! Puts events in the order of their indexes. A program with several threads may number an event before another one
//! and write it later.

use std::collections::BTreeMap;

use super::Event;

/// The most events that wait for a missing index. It may never come: some files hold a part of a history.
const WINDOW: usize = 10_000;

#[derive(Debug, Default)]
pub(super) struct Queue {
    /// Events with their lines. Those of the nemesis are left out.
    waiting: BTreeMap<u64, Option<(u64, Event)>>,
    /// The index after the last event that left.
    next: u64,
}

impl Queue {
    /// Returns the event if it comes next or contradicts the others. Otherwise it waits.
    pub(super) fn add(&mut self, line: u64, event: Event) -> Option<Event> {
        let is_next = self.waiting.is_empty() && event.index == self.next;
        if is_next || event.index < self.next || self.waiting.contains_key(&event.index) {
            self.next = self.next.max(event.index.saturating_add(1));
            return Some(event);
        }
        self.waiting.insert(event.index, Some((line, event)));
        None
    }

    /// Leaves an index out.
    pub(super) fn skip(&mut self, index: u64) {
        self.waiting.insert(index, None);
    }

    /// The next event that waited, if none can come before it. At the end of the file, none can.
    pub(super) fn take(&mut self, at_end: bool) -> Option<(u64, Event)> {
        loop {
            let first = *self.waiting.first_key_value()?.0;
            if first > self.next && self.waiting.len() <= WINDOW && !at_end {
                return None;
            }
            self.next = self.next.max(first.saturating_add(1));
            if let Some(waited) = self.waiting.remove(&first)? {
                return Some(waited);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::read;

    /// A write and a read by client 0, and the nemesis between them.
    const LINES: [&str; 5] = [
        r#"{"index":3,"time":9,"process":0,"type":"invoke","f":"write","value":1}"#,
        r#"{"index":4,"time":7,"process":0,"type":"ok","f":"write","value":1}"#,
        r#"{"index":5,"time":7,"process":"nemesis","type":"info","f":"kill"}"#,
        r#"{"index":8,"time":8,"process":0,"type":"invoke","f":"read"}"#,
        r#"{"index":9,"time":5,"process":0,"type":"ok","f":"read","value":1}"#,
    ];

    #[test]
    fn the_index_gives_the_order() {
        for order in [[0, 1, 2, 3, 4], [4, 3, 2, 1, 0], [1, 0, 4, 2, 3]] {
            let text = order.map(|line| LINES[line].to_owned() + "\n").concat();
            let (_, history) = read(text.as_bytes()).unwrap();
            let told: Vec<String> = history.operations().iter().map(ToString::to_string).collect();
            assert_eq!(told, ["write 1", "read → 1"], "{order:?}");
        }
    }

    #[test]
    fn an_index_comes_once() {
        let again = [LINES[0], LINES[0]].join("\n") + "\n";
        let error = read(again.as_bytes()).unwrap_err().to_string();
        assert!(error.contains("index 3 follows index 3"), "{error}");
    }
}
