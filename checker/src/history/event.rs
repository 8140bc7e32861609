//! One line of a history: the start or the end of an operation.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::Value;

/// Nanoseconds since the start of the run.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Nanos(pub u64);

impl fmt::Display for Nanos {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (seconds, rest) = (self.0 / 1_000_000_000, self.0 % 1_000_000_000);
        if (1..1_000_000).contains(&self.0) {
            write!(f, "{} ns", self.0)
        } else if rest.is_multiple_of(1_000_000) {
            write!(f, "{seconds}.{:03} s", rest / 1_000_000)
        } else {
            write!(f, "{seconds}.{:06} s", rest / 1_000)
        }
    }
}

/// Whether an event starts an operation, or how it ends one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EventType {
    /// The client sends the request.
    Invoke,
    /// The operation took effect; the event holds its result.
    Ok,
    /// The operation certainly did not take effect.
    Fail,
    /// Unknown: the operation may have taken effect, or may still do so.
    Info,
}

/// Stands for an index that is missing.
fn unset() -> u64 {
    u64::MAX
}

fn untimed() -> Nanos {
    Nanos(unset())
}

/// One event of a history, as written to `history.jsonl`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// Position in the history, from 0. A file in JSON lines may leave it out, and the time, too: then
    /// the order of the lines counts.
    #[serde(default = "unset")]
    pub index: u64,
    /// When the event happened.
    #[serde(default = "untimed")]
    pub time: Nanos,
    /// The logical client. It has one open operation at a time, and is not reused after `info`.
    pub process: u64,
    /// Whether the event starts an operation, or how it ends one.
    #[serde(rename = "type")]
    pub kind: EventType,
    /// The operation's name: `read`, `write`, `enqueue`, …
    pub f: String,
    /// The object, in histories of several objects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Value>,
    /// The argument on `invoke`, the result on `ok`.
    #[serde(default)]
    pub value: Value,
    /// The error that the client received.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The node that the client contacted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
}
