//! What happened in a run, as recorded: the evidence that checks read and reports show.
//!
//! All times count from the start of the run, on one reference clock for all nodes and clients.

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
    /// The messages between nodes. The simulator records them on request, and some systems report them. For
    /// other systems, `traffic` has only counts.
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
    /// The CPU time of the nodes, if they are processes.
    pub node_cpu: Nanos,
    /// The longest delay that waiting for a CPU caused: to an action of chaos, a frame in its virtual switch, or a
    /// node. If it is long, the machine was overloaded, and slowness does not count against the system under test.
    pub lag: Nanos,
    /// The number of network frames that chaos itself dropped because a queue was full. They do not count against the system under test.
    pub lost: u64,
    /// In the simulator, a hash of everything that happened, in order.
    pub trace_hash: Option<TraceHash>,
    /// For an exact run that was executed twice: whether it reproduced, and the kernel and programs that it depends on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exact: Option<Exactness>,
    /// Why the run is inconclusive, if it could not be checked.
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

/// An entry of the trace: an observation, with the node that reported it and its time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traced {
    /// The time since the run began, on the reference clock.
    pub time: Nanos,
    /// The node that reported it.
    pub node: NodeId,
    /// The time on that node's own clock, which a fault may have skewed.
    pub clock: Nanos,
    /// What the node reported.
    pub observation: Observation,
}

/// The messages between nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Messages {
    /// The recorded messages, in the order in which they were sent.
    pub sent: Vec<MessageRecord>,
    /// The number of messages that were not recorded, because the limit was reached.
    pub left_out: u64,
}

impl Messages {
    /// The maximum number of recorded messages, which take about 30 MB.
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
    /// The link's ordinary packet loss, which no fault caused.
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
    /// The nodes into which the fault was injected.
    pub victims: Vec<NodeId>,
    /// For a partition, the nodes that stay together. Nodes on no side form the rest.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sides: Vec<Vec<NodeId>>,
    /// The directed links that the fault cut, as pairs of sender and receiver.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cut: Vec<(NodeId, NodeId)>,
    /// When the fault was due, and its injection was attempted.
    pub attempted: Nanos,
    /// When the fault was injected. None if it had no victim, for example because there was no leader or the node was dead.
    pub applied: Option<Nanos>,
    /// When the fault was healed.
    pub ended: Option<Nanos>,
    /// Evidence that the fault made a difference, such as `412 frames dropped`. None if it made none.
    pub effect: Option<String>,
    /// The details of `what` in structured form, for code to read.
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
    /// The node whose thread was suspended for the injection, and the class of its I/O point, such as `sync:log>rename:log`.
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
    /// The mode in which the run executed does not support this kind of fault.
    Unsupported,
    /// The event that the fault waited for never occurred, a program had requested a period without faults, or the injection failed.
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
    /// Every step of the script succeeded.
    Passed,
    /// The script stopped at a step whose expectation was not met.
    Failed(ScriptFailure),
    /// A step waits for something that this mode cannot observe.
    Unseen(String),
}

/// A step of a script whose expectation was not met.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScriptFailure {
    /// The step's position among the executed steps, counted from 1.
    pub step: usize,
    /// The step's line in the workload file.
    pub line: u64,
    /// What the step expected.
    pub expected: String,
    /// What happened instead.
    pub seen: String,
    /// When the step began.
    pub entered: Nanos,
    /// When the step failed.
    pub time: Nanos,
}

/// What the network did between nodes, in frames (real processes) or messages (simulator).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traffic {
    /// The number delivered, including duplicates.
    pub delivered: u64,
    /// The number dropped by a cut link or by packet loss.
    pub dropped: u64,
    /// The number delivered twice.
    pub duplicated: u64,
    /// The number delivered after others that were sent later.
    pub reordered: u64,
}

/// The [trouble](Execution::trouble) of a run that exceeded this time limit.
pub fn given_up(limit: Nanos) -> String {
    format!("the run was given up because it took longer than {limit}")
}

/// What happened to a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRecord {
    /// How often the node was started.
    pub starts: u32,
    /// How the node crashed, if it did. A kill by chaos is not a crash.
    pub crashed: Option<Crash>,
    /// The end of the node's standard error, at most 64 KiB.
    pub stderr: String,
}

/// A crash: a node exited although chaos had not stopped it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Crash {
    /// When chaos noticed the crash.
    pub time: Nanos,
    /// The exit status in words: `exit status 101`, `signal 11`.
    pub status: String,
    /// The end of the node's standard error before the crash, at most 4 KiB.
    pub last_words: String,
}

impl Crash {
    /// Where a Rust program panicked: `little_raft-0.2.0/src/replica.rs:693:17`.
    pub fn place(&self) -> Option<&str> {
        let (_, behind) = self.last_words.split_once("panicked at ")?;
        let path = behind.lines().next()?.trim_end_matches(':');
        // Keep only the last three components of the path, since the directories above the package differ between machines.
        let start = path.rmatch_indices('/').nth(2).map_or(0, |(slash, _)| slash + 1);
        Some(&path[start..])
    }

    /// The most informative line of `last_words`: the message of a Rust panic, the error of an exception, or
    /// else the last line that is not empty.
    pub fn telling_line(&self) -> Option<&str> {
        let mut lines = self.last_words.lines().map(str::trim).filter(|line| !line.is_empty());
        let panicked = lines.clone().skip_while(|line| !line.contains("panicked at")).nth(1);
        // Matches a line such as `ReferenceError: x is not defined`, which Node.js prints before the stack and its version.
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
    /// When the cluster first served. Clients and faults start then.
    pub ready: Option<Nanos>,
    /// When all faults were healed.
    pub healed: Option<Nanos>,
    /// When the cluster served again after the faults: every final read had succeeded.
    pub recovered: Option<Nanos>,
    /// When the cluster served again after the last kill of the drill, if the run had a drill.
    pub drilled: Option<Nanos>,
    /// When the run ended.
    pub end: Nanos,
}
