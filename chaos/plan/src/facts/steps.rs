//! The steps of simulated nodes: what triggered each, and what it did. Also the files of real nodes. No check reads
//! either; they are for stories.

use chaos_node::{Nanos, NodeId, OperationId, Reply};
use chaos_text::secrets::hidden;
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// One call of a node, with the actions that took effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepRecord {
    pub time: Nanos,
    pub node: NodeId,
    pub trigger: Trigger,
    /// Its observations, as positions among those of the trace that are not passive.
    #[serde(default, skip_serializing_if = "is_empty")]
    pub observed: Range<usize>,
    /// Its messages, as positions among the recorded ones.
    #[serde(default, skip_serializing_if = "is_empty")]
    pub sent: Range<usize>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replies: Vec<(OperationId, Reply)>,
    /// Its writes and fsyncs, and when it sent something between them. Empty if it did not use the disk.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub io: Vec<Io>,
    /// The [variables](chaos_node::Node::variables) that it changed, and [`TIMERS`]. None removes one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changed: Vec<(String, Option<String>)>,
    /// For a restart, the files that the node found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<Box<Listing>>,
}

/// The files on a node's disk at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Listing {
    /// At most [`Listing::MAX_FILES`], each with its size in bytes.
    pub files: Vec<(String, u64)>,
    /// The number of all files.
    pub count: usize,
    /// The files that existed at the time `since`, and no longer do.
    pub removed: Vec<String>,
    pub since: Nanos,
    /// The files that lost writes in the node's crash. Only the simulator knows them.
    pub damaged: Vec<String>,
    /// The files that the node read while it started, or tried to read. Only the simulator knows them.
    pub read: Vec<String>,
}

impl Listing {
    pub const MAX_FILES: usize = 6;

    /// Those of real nodes, whose programs choose the names of the files.
    pub fn hide_secrets(&mut self, secrets: &[String]) {
        for name in self.files.iter_mut().map(|(name, _)| name).chain(&mut self.removed) {
            *name = hidden(name, secrets);
        }
    }
}

/// The files in the directory of a real node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListingRecord {
    pub node: NodeId,
    /// The time of the restart that found them. None is the end of the run.
    pub restart: Option<Nanos>,
    pub listing: Listing,
}

/// The variable with the names of a node's armed timers.
pub const TIMERS: &str = "timers";
pub const NO_TIMERS: &str = "none";

fn is_empty(range: &Range<usize>) -> bool {
    range.is_empty()
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Trigger {
    Start,
    /// The position of the message among the recorded ones.
    Message(usize),
    /// The name of the timer.
    Timer(String),
    /// One attempt of a client.
    Request(OperationId),
    /// The rest of the node's previous step, which had to wait for a slow CPU or disk.
    Continued,
    /// The node died, with writes to these files that it had not fsynced.
    Death(Vec<String>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Io {
    /// Of this file. A new file that replaces an old one has the old one's name.
    Write(String),
    Truncate(String),
    Fsync,
    /// Messages or responses.
    Send,
}
