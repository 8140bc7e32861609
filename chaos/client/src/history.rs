//! Records the history of a run.

use super::{Completion, INITIAL_STATE, to_checker};
use chaos_checker::{Event, EventType, Nanos as Time, Value};
use chaos_node::{Nanos, NodeId, Op};
use rustc_hash::FxHashMap;
use std::collections::BTreeSet;

/// A list with more elements is probably the read of a set or a log, which repeats the read before it.
const LONG: usize = 32;
/// About how many bytes an event takes, with its request and response.
const EVENT_SIZE: usize = 512;

/// Lets long lists share their texts.
#[derive(Debug, Default)]
pub struct SharedTexts(FxHashMap<String, Value>);

impl SharedTexts {
    pub fn share(&mut self, value: &mut Value) {
        if let Some(elements) = value.as_list().filter(|elements| elements.len() > LONG) {
            *value = Value::list(elements.iter().map(|element| match element {
                Value::Text(text) => self.text(text),
                other => other.clone(),
            }));
        }
    }

    fn convert(&mut self, value: &chaos_node::Value) -> Value {
        match value {
            chaos_node::Value::List(elements) if elements.len() > LONG => {
                Value::list(elements.iter().map(|element| match element {
                    chaos_node::Value::Text(text) => self.text(text),
                    other => to_checker(other),
                }))
            }
            other => to_checker(other),
        }
    }

    fn text(&mut self, text: &str) -> Value {
        match self.0.get(text) {
            Some(known) => known.clone(),
            None => self.0.entry(text.to_owned()).or_insert_with(|| text.into()).clone(),
        }
    }
}

/// The history of a run so far.
#[derive(Debug, Default)]
pub struct Recorder {
    /// Those since the last [export](Recorder::export).
    events: Vec<Event>,
    /// How many of those `size` includes.
    measured: usize,
    size: usize,
    /// What was kept of earlier ones.
    outline: Vec<Event>,
    count: u64,
    last_time: Time,
    /// Recent keys, which events share.
    keys: [Value; 4],
    texts: SharedTexts,
    hides_nodes: bool,
}

impl Recorder {
    pub fn with_room(events: usize) -> Recorder {
        Recorder { events: Vec::with_capacity(events), ..Recorder::default() }
    }

    /// Whether the node that was asked is known to be the one that responded.
    #[must_use]
    pub fn naming_nodes(self, is_known: bool) -> Recorder {
        Recorder { hides_nodes: !is_known, ..self }
    }

    /// All events, unless some were exported.
    pub fn whole(&self) -> Option<&[Event]> {
        (self.count == self.events.len() as u64).then_some(&self.events)
    }

    pub fn invoked(&mut self, time: Nanos, process: u64, op: &Op) {
        self.push(time, process, EventType::Invoke, op, to_checker(&op.value), None);
    }

    pub fn completed(&mut self, time: Nanos, process: u64, op: &Op, completion: &Completion) {
        let value = match completion.kind {
            EventType::Ok => self.texts.convert(&completion.value),
            EventType::Invoke | EventType::Fail | EventType::Info => to_checker(&op.value),
        };
        let error = completion.error.clone();
        self.push(time, process, completion.kind, op, value, error);
        if !self.hides_nodes
            && let Some(event) = self.events.last_mut()
        {
            event.node = Some(name(completion.node));
        }
    }

    /// Records a part of the state that existed before the run, as a write that succeeded.
    pub fn initialized(&mut self, time: Nanos, process: u64, op: &Op) {
        self.invoked(time, process, op);
        self.push(time, process, EventType::Ok, op, Value::Nil, None);
        self.events.last_mut().into_iter().for_each(|it| it.node = Some(INITIAL_STATE.to_owned()));
    }

    /// The index of the last event.
    pub fn last(&self) -> Option<u64> {
        self.count.checked_sub(1)
    }

    /// The events since the last export, after what was kept of earlier ones.
    pub fn known(&self) -> Vec<Event> {
        [&self.outline[..], &self.events].concat()
    }

    /// Gives up the events since the last export, if they take more than about so many bytes.
    pub fn export(&mut self, bytes: usize) -> Option<Vec<Event>> {
        self.size += self.events[self.measured..]
            .iter()
            .map(|event| EVENT_SIZE + size(&event.value))
            .sum::<usize>();
        self.measured = self.events.len();
        if self.size <= bytes {
            return None;
        }
        (self.size, self.measured) = (0, 0);
        if self.texts.0.len() * size_of::<Value>() > bytes {
            self.texts = SharedTexts::default();
        }
        Some(std::mem::take(&mut self.events))
    }

    /// Keeps exported events. Of the long results of the operation `read`, only the last for each key and node stays.
    pub fn keep_outline(&mut self, events: &[Event], read: &str) {
        self.outline.extend_from_slice(events);
        let mut seen = BTreeSet::new();
        for event in self.outline.iter_mut().rev() {
            if event.value.as_list().is_some_and(|elements| elements.len() > LONG)
                && (event.kind, event.f.as_str()) == (EventType::Ok, read)
                && !seen.insert((event.key.clone(), event.node.clone()))
            {
                (event.kind, event.value) = (EventType::Fail, Value::Nil);
            }
        }
    }

    /// The events since the last export.
    pub fn into_history(self) -> Vec<Event> {
        self.events
    }

    fn push(
        &mut self,
        time: Nanos,
        process: u64,
        kind: EventType,
        op: &Op,
        value: Value,
        error: Option<String>,
    ) {
        // Two clients may read the clock in one order and record in the other.
        let (index, time) = (self.count, Time(time.0).max(self.last_time));
        (self.count, self.last_time) = (index + 1, time);
        let key = Some(self.key(&op.key)).filter(|key| !key.is_nil());
        let f = op.f.clone();
        self.events.push(Event { index, time, process, kind, f, key, value, error, node: None });
    }

    fn key(&mut self, key: &chaos_node::Value) -> Value {
        let chaos_node::Value::Text(text) = key else { return to_checker(key) };
        let slot = usize::from(text.bytes().last().unwrap_or_default()) % self.keys.len();
        let recent = &mut self.keys[slot];
        if !matches!(recent, Value::Text(known) if *known == **text) {
            *recent = to_checker(key);
        }
        recent.clone()
    }
}

/// Like `to_string`, without the cost of formatting.
fn name(node: NodeId) -> String {
    match char::from_digit(node.0.into(), 10) {
        Some(digit) => String::from_iter(['n', digit]),
        None => node.to_string(),
    }
}

fn size(value: &Value) -> usize {
    size_of::<Value>()
        + match value {
            Value::Text(text) => text.len(),
            Value::List(elements) => elements.iter().map(size).sum(),
            _ => 0,
        }
}

#[cfg(test)]
mod tests {
    use super::{Completion, EventType, LONG, Nanos, NodeId, Op, Recorder};
    use chaos_node::Value;

    fn read(recorder: &mut Recorder, elements: usize) {
        let op = Op { f: "read".to_owned(), key: "k1".into(), value: Value::Nil };
        let value =
            Value::List((0..elements).map(|element| Value::Text(element.to_string())).collect());
        let done = Completion {
            kind: EventType::Ok,
            value,
            error: None,
            setback: None,
            node: NodeId(1),
            remark: None,
        };
        recorder.invoked(Nanos(elements as u64), 0, &op);
        recorder.completed(Nanos::ZERO, 0, &op, &done);
    }

    #[test]
    fn the_parts_make_the_whole_history_and_the_outline_has_only_the_last_long_read() {
        let (mut whole, mut split, mut parts) =
            (Recorder::default(), Recorder::default(), Vec::new());
        for elements in LONG + 1..200 {
            read(&mut whole, elements);
            read(&mut split, elements);
            if let Some(part) = split.export(20_000) {
                split.keep_outline(&part, "read");
                parts.push(part);
            }
        }
        assert!(parts.len() > 10);
        assert_eq!(split.outline.iter().filter(|event| event.kind == EventType::Ok).count(), 1);
        assert_eq!(split.outline.last(), parts.concat().last());
        parts.push(split.into_history());
        assert_eq!(parts.concat(), whole.into_history());
    }
}
