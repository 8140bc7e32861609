//! What happened in a run, as recorded: the evidence that checks read and reports show.
//!
//! All times are true time since the run began, by one clock for all nodes and clients.

use crate::Exactness;
use chaos_checker::history::Event;
use chaos_node::{Nanos, NodeId, Observation, OperationId};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeSet;
use std::fmt;

/// What happened in a run.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Execution {
    /// Calls and returns of client operations, in order of time.
    pub history: Vec<Event>,
    /// What nodes reported about their state, in order of time.
    pub trace: Vec<Traced>,
    /// The [marks](chaos_node::Mark) that nodes reached.
    pub reached: BTreeSet<String>,
    /// The messages between nodes. The simulator records them on request, and some systems report them.
    /// For the others see `traffic`.
    pub messages: Option<Messages>,
    /// The planned faults, in the plan's order.
    pub faults: Vec<FaultRecord>,
    /// The result of the script; missing if the plan has none or the run ended before it did.
    pub script: Option<ScriptEnd>,
    /// How many messages the network delivered, dropped, duplicated and reordered.
    pub traffic: Traffic,
    /// Starts, crashes and output of each node, n1 first.
    pub nodes: Vec<NodeRecord>,
    /// When the run passed from one phase into the next.
    pub phases: Phases,
    /// Processor time of the nodes, if they are processes.
    pub node_cpu: Nanos,
    /// By how much something was late at most because it had no processor: an action of the tester, a
    /// frame in its switch, or a node. If it is long, the machine was overloaded, and slowness does not
    /// count against the system.
    pub lag: Nanos,
    /// Frames that the tester itself lost on real processes, because a queue was full. They do not
    /// count against the system either.
    pub lost: u64,
    /// In the simulator, a hash of everything that happened, in order.
    pub trace_hash: Option<TraceHash>,
    /// For an exact run that was executed twice.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exact: Option<Exactness>,
    /// Why the run cannot be judged, if it cannot.
    pub trouble: Option<String>,
}

impl Execution {
    /// How many messages nodes sent to each other, if that is known: the traffic of the simulator is
    /// messages, but that of real processes is frames.
    pub fn messages_sent(&self) -> Option<u64> {
        let recorded = self.messages.as_ref();
        let recorded = recorded.map(|messages| messages.sent.len() as u64 + messages.left_out);
        let Traffic { delivered, dropped, duplicated, .. } = self.traffic;
        recorded.or_else(|| self.trace_hash.map(|_| delivered + dropped - duplicated))
    }
}

/// A hash of everything that happened in a simulated run, in order. As text it is sixteen
/// hexadecimal digits, because many readers of JSON round numbers of 64 bits.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct TraceHash(pub u64);

impl fmt::Display for TraceHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl fmt::Debug for TraceHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Serialize for TraceHash {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for TraceHash {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<TraceHash, D::Error> {
        let text = String::deserialize(deserializer)?;
        u64::from_str_radix(&text, 16).map(TraceHash).map_err(D::Error::custom)
    }
}

/// An observation with its origin.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traced {
    /// True time since the run began.
    pub time: Nanos,
    /// The node that reported it.
    pub node: NodeId,
    /// That node's own clock.
    pub clock: Nanos,
    /// What it reported.
    pub observation: Observation,
}

/// The messages between nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Messages {
    /// The recorded ones, in the order in which they were sent.
    pub sent: Vec<MessageRecord>,
    /// How many were sent after the recorder was full.
    pub left_out: u64,
}

impl Messages {
    /// How many are recorded at most: some 30 MB.
    pub const MOST: usize = 200_000;
}

/// A message between nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageRecord {
    /// When it was sent.
    pub time: Nanos,
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// Its length in bytes.
    pub size: u64,
    /// When it arrived: twice if it was duplicated, never if it was dropped.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub arrived: Vec<Nanos>,
    /// Why it was dropped, if it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dropped: Option<Drop>,
    /// Whether a later message on the same link arrived before it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub overtaken: bool,
    /// Whether the receiver was dead when it arrived.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unheard: bool,
    /// Its content in words, if the target can describe it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// The client operations that it carries, if the target can say; the first few of many.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub carries: Vec<OperationId>,
}

/// Why the network dropped a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Drop {
    /// The normal loss of the link.
    Loss,
    /// The fault with this index in the plan.
    Fault(usize),
}

/// What happened to a planned fault.
#[derive(Default, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultRecord {
    /// Its index in the plan.
    pub index: usize,
    /// Its kind, such as `kill`.
    pub kind: String,
    /// What was done, in words for people: `isolate n3`, `kill n1 n4`.
    pub what: String,
    /// The nodes that it struck.
    pub victims: Vec<NodeId>,
    /// For a partition, the nodes that stay together. Nodes on no side form the rest.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sides: Vec<Vec<NodeId>>,
    /// The links that it cut, each with its sender and its receiver.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cut: Vec<(NodeId, NodeId)>,
    /// When it was attempted.
    pub attempted: Nanos,
    /// When it took effect; never if there was nothing to strike, such as no leader or a dead node.
    pub applied: Option<Nanos>,
    /// When it ended.
    pub ended: Option<Nanos>,
    /// What shows that it made a difference, such as `412 frames dropped`; missing if it made none.
    pub effect: Option<String>,
    /// The facts that `what` states in words.
    #[serde(default, skip_serializing_if = "FaultDetail::is_empty")]
    pub detail: FaultDetail,
}

/// What code needs to know about a fault besides its kind and its victims.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct FaultDetail {
    /// Why the fault was not injected, unless it merely had no victim.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skipped: Option<Skipped>,
    /// The node that was held for the injection, and the class of its I/O point, such as `sync:log>rename:log`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub point: Option<(NodeId, String)>,
    /// Whether an upgrade returned its victim to the old version.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_rollback: bool,
    /// The status with which an `http` fault responded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
}

impl FaultDetail {
    fn is_empty(&self) -> bool {
        *self == FaultDetail::default()
    }
}

/// Why a fault was not injected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Skipped {
    /// The run's mode lacks this kind of fault.
    Unsupported,
    /// Its event never occurred, a program had asked for no faults, or the injection failed.
    Refused,
}

impl FaultRecord {
    /// Converts times since the cluster was ready, as the nemesis has them, to times since the run
    /// began.
    #[must_use]
    pub fn since(self, ready: Nanos) -> FaultRecord {
        FaultRecord {
            attempted: self.attempted + ready,
            applied: self.applied.map(|time| time + ready),
            ended: self.ended.map(|time| time + ready),
            ..self
        }
    }
}

/// The result of a script.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ScriptEnd {
    /// Every step held.
    Passed,
    /// This step did not.
    Failed(ScriptFailure),
    /// A step needs something that this world does not show.
    Unseen(String),
}

/// A step of a script that did not hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScriptFailure {
    /// Its number among the steps that were played, from 1.
    pub step: usize,
    /// Its line in the workload.
    pub line: u64,
    /// What it expects.
    pub expected: String,
    /// What happened instead.
    pub seen: String,
    /// When it began.
    pub entered: Nanos,
    /// When it failed.
    pub time: Nanos,
}

/// What the network did between nodes, in frames (real processes) or messages (simulator).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traffic {
    /// Delivered, copies included.
    pub delivered: u64,
    /// Dropped by a cut or by loss.
    pub dropped: u64,
    /// Delivered twice.
    pub duplicated: u64,
    /// Delivered after later ones.
    pub reordered: u64,
}

/// The [trouble](Execution::trouble) of a run that exceeded this time limit.
pub fn given_up(limit: Nanos) -> String {
    format!("the run was given up because it took longer than {limit}")
}

/// What happened to a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRecord {
    /// How often it was started.
    pub starts: u32,
    /// How it crashed, if it did. A kill by the tester is no crash.
    pub crashed: Option<Crash>,
    /// The end of its standard error, at most 64 KiB.
    pub stderr: String,
}

/// A crash: the node stopped by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Crash {
    /// When it was noticed.
    pub time: Nanos,
    /// The exit status in words: `exit status 101`, `signal 11`.
    pub status: String,
    /// The end of its standard error, at most 4 KiB.
    pub last_words: String,
}

impl Crash {
    /// Where a Rust program panicked: `little_raft-0.2.0/src/replica.rs:693:17`.
    pub fn place(&self) -> Option<&str> {
        let (_, behind) = self.last_words.split_once("panicked at ")?;
        let path = behind.lines().next()?.trim_end_matches(':');
        // What comes before the package says nothing.
        let start = path.rmatch_indices('/').nth(2).map_or(0, |(slash, _)| slash + 1);
        Some(&path[start..])
    }

    /// The most informative line of its last words: the message of a Rust panic, the error of an exception,
    /// or else the last line that is not empty.
    pub fn telling_line(&self) -> Option<&str> {
        let mut lines = self.last_words.lines().map(str::trim).filter(|line| !line.is_empty());
        let panicked = lines.clone().skip_while(|line| !line.contains("panicked at")).nth(1);
        // `ReferenceError: x is not defined`, before the stack and the version of Node.js
        let name = |line: &str| {
            line.split_once(": ")
                .is_some_and(|(name, _)| name.ends_with("Error") && !name.contains(' '))
        };
        let thrown = lines.clone().rfind(|line| name(line));
        panicked.or(thrown).or_else(|| lines.next_back())
    }
}

/// When a run passed from one phase into the next.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Phases {
    /// The cluster first served; clients and faults start here.
    pub ready: Option<Nanos>,
    /// All faults were over.
    pub healed: Option<Nanos>,
    /// The cluster served again: every final read was answered.
    pub recovered: Option<Nanos>,
    /// It also served after each death of the drill, if there was one.
    pub drilled: Option<Nanos>,
    /// The run ended.
    pub end: Nanos,
}
