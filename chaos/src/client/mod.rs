//! Clients, without their sockets.
//!
//! [`Session`] decides which node to ask, when to give up, and what is known of the outcome.
//! [`Recorder`] records the history. Each world carries the requests and answers itself.

mod gate;
mod hint;
mod numbers;
mod session;

pub use gate::Gate;
pub use hint::LeaderHints;
pub use numbers::{Clients, Sessions, by_session, sessions};
pub use session::{Attempt, Completion, Session, Todo};

use chaos_checker::{Event, EventType, Nanos as Time, Value};
use chaos_node::{Nanos, NodeId, Op, OperationId};

/// The `node` of a write that no client sent, and that stands for data which the cluster had from the start.
pub const INITIAL_STATE: &str = "initial state";

/// The history of a run so far.
#[derive(Debug, Default)]
pub struct Recorder {
    events: Vec<Event>,
    /// Recent keys, which events share.
    keys: [Value; 4],
}

impl Recorder {
    pub fn with_room(events: usize) -> Recorder {
        Recorder { events: Vec::with_capacity(events), ..Recorder::default() }
    }

    pub fn invoked(&mut self, time: Nanos, process: u64, op: &Op) {
        self.push(time, process, EventType::Invoke, op, to_checker(&op.value), None);
    }

    pub fn completed(&mut self, time: Nanos, process: u64, op: &Op, completion: &Completion) {
        let value = match completion.kind {
            EventType::Ok => to_checker(&completion.value),
            EventType::Invoke | EventType::Fail | EventType::Info => to_checker(&op.value),
        };
        let error = completion.error.clone();
        self.push(time, process, completion.kind, op, value, error);
        if let Some(event) = self.events.last_mut() {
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
        self.events.last().map(|event| event.index)
    }

    pub fn events(&self) -> &[Event] {
        &self.events
    }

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
        let index = self.events.len() as u64;
        // Two clients may read the clock in one order and record in the other.
        let last = self.events.last().map_or(0, |event| event.time.0);
        let time = Time(time.0.max(last));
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

/// Identifies a request to a server across its retries. An operation may need further requests, with other `step`s. It has
/// the form of a UUID, which many servers demand.
pub fn request_id(OperationId { session, sequence }: OperationId, step: u16) -> String {
    format!("{:08x}-{step:04x}-4000-8{:03x}-{sequence:012x}", session as u32, session >> 32)
}

/// Converts a node's value to one of the checker, which does not know nodes.
pub fn to_checker(value: &chaos_node::Value) -> chaos_checker::Value {
    match value {
        chaos_node::Value::Nil => chaos_checker::Value::Nil,
        chaos_node::Value::Bool(yes) => chaos_checker::Value::Bool(*yes),
        chaos_node::Value::Int(number) => chaos_checker::Value::Int(*number),
        chaos_node::Value::Text(text) => chaos_checker::Value::Text(text.as_str().into()),
        chaos_node::Value::List(values) => {
            chaos_checker::Value::list(values.iter().map(to_checker))
        }
    }
}
