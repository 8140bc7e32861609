//! What the kernel of an exact run has injected and seen, and where threads were when a command timed out.

use crate::facts::{Payload, Recorded};
use crate::plan::{BusyLoop, Io, IoPoint};
use chaos_node::{Nanos, NodeId};
use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MachineLog {
    /// All injected events, in order of time.
    pub ids: Vec<u32>,
    /// Their details if the plan lists few, and the threads of a command that hangs.
    pub events: Vec<Event>,
    pub loops: Vec<BusyLoop>,
    /// The first, second, fourth and so on of each class of I/O points.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub points: Vec<Sighting>,
}

/// Something that a run can reach, and at which a fault may be worth a try.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Feature {
    Point(IoPoint),
    /// The message of a `sometimes` or `reachable` assertion.
    Assertion(String),
}

impl Feature {
    /// Whether a file has just lost data, which a crash here would not restore.
    pub fn follows_truncation(&self) -> bool {
        matches!(self, Feature::Point(IoPoint { after: Some(it), .. }) if it.io == Io::Truncate)
    }
}

/// Times are those of the plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sighting {
    #[serde(flatten)]
    pub feature: Feature,
    pub node: NodeId,
    /// Its number among the node's points of this class. 0 if it is unknown, as for assertions.
    #[serde(default)]
    pub occurrence: u32,
    pub at: Nanos,
    /// About how often the node reached it.
    pub count: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    pub kind: EventKind,
    pub program: String,
    /// Its id, counted from 1 for the main thread.
    pub thread: u64,
    /// The innermost first.
    pub stack: Vec<Frame>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EventKind {
    /// With a thread that ran meanwhile.
    Switch {
        length: Nanos,
        to: Option<u64>,
    },
    /// Other processes ran meanwhile.
    FileSwitch {
        length: Nanos,
        moment: FileMoment,
        path: String,
    },
    Stall(Nanos),
    /// The directory was listed in another order.
    Directory(String),
    /// A read returned only so many bytes.
    Read(u64),
    Port,
    /// At a timeout, the thread was in a system call.
    Waiting,
    /// At a timeout, it was not.
    Running,
}

/// Where a process is preempted among its file operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FileMoment {
    BeforeOpen,
    BeforeCreate,
    BeforeTruncate,
    BeforeWrite,
    BeforeResize,
    BeforeRename,
    BeforeRemove,
    AfterTruncate,
    AfterTruncatingOpen,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Frame {
    /// `file:line`, or `module+offset`.
    pub place: String,
    pub function: Option<String>,
    pub origin: Origin,
}

impl fmt::Display for Frame {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.place)?;
        self.function.iter().try_for_each(|function| write!(f, " ({function})"))
    }
}

/// Whose code a frame is. Earlier ones say more about a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Origin {
    Project,
    Dependency,
    /// The standard library of a language.
    Runtime,
}

impl MachineLog {
    pub fn of(execution: &Recorded) -> MachineLog {
        let log = execution.facts.entries.iter().rev().find_map(|(_, payload)| match payload {
            Payload::MachineLog(log) => Some(log.clone()),
            _ => None,
        });
        log.unwrap_or_default()
    }

    pub fn add_to(self, execution: &mut Recorded) {
        if self != MachineLog::default() {
            execution.attach(NodeId(1), Payload::MachineLog(self));
        }
    }
}

impl Event {
    pub fn is_injected(&self) -> bool {
        !matches!(self.kind, EventKind::Waiting | EventKind::Running)
    }

    /// The innermost frame of the project's own code, or the nearest to that.
    pub fn frame(&self) -> Option<&Frame> {
        self.stack.iter().min_by_key(|frame| frame.origin)
    }
}
