//! The messages between nodes.

mod words;

pub(crate) use words::Row;

use crate::master::{Namespace, Record};
use chaos_node::{Nanos, NodeId, decode};
use serde::{Deserialize, Serialize};

/// A chunk's handle, never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Chunk(pub(crate) u64);

/// A chunk's version, raised before every grant of a lease; 0 before the first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Version(pub(crate) u64);

/// The position of a mutation in the primary's order: 1, 2, … within a version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Serial(pub(crate) u64);

/// An instant of a node's own clock. The clock may start anew with the node, so the node's start
/// number belongs to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Stamp {
    pub(crate) boot: u64,
    pub(crate) clock: Nanos,
}

/// A client operation that a node works on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Job {
    pub(crate) node: NodeId,
    pub(crate) boot: u64,
    pub(crate) number: u64,
    /// Which part of it, if it touches several chunks.
    pub(crate) part: u64,
}

/// Where a chunk can be read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Place {
    /// Its index among the file's chunks.
    pub(crate) index: u64,
    pub(crate) chunk: Chunk,
    pub(crate) version: Version,
    pub(crate) replicas: Vec<NodeId>,
}

/// The primary of a file's chunk, which takes mutations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Lead {
    pub(crate) file: u64,
    /// Its index among the file's chunks.
    pub(crate) index: u64,
    pub(crate) chunk: Chunk,
    pub(crate) version: Version,
    pub(crate) primary: NodeId,
    pub(crate) replicas: Vec<NodeId>,
}

/// A request to the master.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Ask {
    Create {
        path: String,
        session: u64,
        sequence: u64,
    },
    Delete {
        path: String,
        session: u64,
        sequence: u64,
    },
    /// Gives a file another name, if no file has that name.
    Rename {
        from: String,
        to: String,
        session: u64,
        sequence: u64,
    },
    Stat {
        path: String,
    },
    /// Returns where the chunks of a file are.
    Locate {
        path: String,
    },
    /// Returns the primary of a chunk.
    Lead {
        path: String,
        spot: Spot,
    },
    /// Copies all files of one directory to another, and replaces the other's contents.
    Snapshot {
        from: String,
        to: String,
        session: u64,
        sequence: u64,
    },
}

/// One of a file's chunks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Spot {
    /// The last one. If `full`, a file's number and an index, is the last chunk, a new one is
    /// added.
    End { full: Option<(u64, u64)> },
    /// The one at this index. Missing chunks up to it are created.
    Index(u64),
}

/// The master's answer. Files are identified by their numbers, which are never reused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Answer {
    /// The new file; none if the name was taken.
    Created(Option<u64>),
    /// Whether the file existed.
    Deleted(bool),
    /// Whether the file was renamed.
    Renamed(bool),
    File(Option<u64>),
    Places {
        file: u64,
        /// Its snapshot and the number of the copied file, if it is part of a snapshot.
        copy: Option<(u64, u64)>,
        places: Vec<Place>,
    },
    /// This snapshot has no such file.
    NotIn(u64),
    Lead(Lead),
    Snapshot(u64),
}

/// How old a shadow master's answer is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AsOf {
    /// The last record of the operation log that the shadow has.
    pub(crate) position: u64,
    /// The shadow has all records that were durable this long ago.
    pub(crate) age: Nanos,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Change {
    Data(Job),
    Padding,
}

/// An order from the primary to all replicas.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Order {
    pub(crate) chunk: Chunk,
    pub(crate) version: Version,
    pub(crate) serial: Serial,
    pub(crate) offset: u64,
    pub(crate) change: Change,
}

/// The primary's answer to a mutation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Outcome {
    /// All replicas applied it at this offset of the chunk.
    At(u64),
    Full,
    /// This node is not the primary, or a replica did not apply it.
    Refused,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Report {
    pub(crate) chunk: Chunk,
    pub(crate) version: Version,
    /// Whether the chunkserver gave back a lease of this version.
    pub(crate) released: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Grant {
    pub(crate) chunk: Chunk,
    pub(crate) version: Version,
    /// All replicas, including the holder.
    pub(crate) replicas: Vec<NodeId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Message {
    Ask {
        job: Job,
        ask: Ask,
    },
    Answer {
        job: Job,
        answer: Answer,
    },
    /// The same from a shadow master.
    Shadowed {
        job: Job,
        as_of: AsOf,
        answer: Answer,
    },
    /// Keep these bytes, and pass them on to the rest of the chain.
    Push {
        job: Job,
        bytes: Vec<u8>,
        rest: Vec<NodeId>,
    },
    Pushed {
        job: Job,
    },
    /// To the primary: write the pushed bytes at this offset, or append them.
    Mutate {
        job: Job,
        chunk: Chunk,
        version: Version,
        at: Option<u64>,
    },
    Mutated {
        job: Job,
        chunk: Chunk,
        version: Version,
        outcome: Outcome,
    },
    Order(Order),
    Ordered {
        chunk: Chunk,
        version: Version,
        serial: Serial,
        applied: bool,
    },
    Read {
        job: Job,
        chunk: Chunk,
        version: Version,
    },
    Content {
        job: Job,
        chunk: Chunk,
        bytes: Vec<u8>,
    },
    Heartbeat {
        stamp: Stamp,
        reports: Vec<Report>,
    },
    /// Answers a heartbeat: these leases are extended, these replicas are stale or belong to no
    /// file.
    Alive {
        stamp: Stamp,
        grants: Vec<Grant>,
        drop: Vec<(Chunk, Version)>,
    },
    /// A chunkserver with the chunk in version `from` or later takes version `to`. One without the
    /// chunk creates it first: empty if `from` is 0, or from its own replica of `origin`, if that
    /// has at least the version given there.
    Raise {
        chunk: Chunk,
        from: Version,
        to: Version,
        origin: Option<(Chunk, Version)>,
    },
    Raised {
        chunk: Chunk,
        version: Version,
        stamp: Stamp,
    },
    Grant {
        stamp: Stamp,
        grant: Grant,
    },
    /// The lease ends at once.
    Revoke {
        chunk: Chunk,
        version: Version,
    },
    /// To a chunkserver without a good replica: copy one from `source`.
    Clone {
        chunk: Chunk,
        version: Version,
        source: NodeId,
    },
    Cloned {
        chunk: Chunk,
        version: Version,
    },
    Fetch {
        chunk: Chunk,
        version: Version,
    },
    Copy {
        chunk: Chunk,
        version: Version,
        bytes: Vec<u8>,
    },
    /// From a shadow master: asks for the records after this one.
    Follow {
        stamp: Stamp,
        after: u64,
    },
    /// The records after `after`; with a stamp, all that were durable when the master answered.
    Log {
        stamp: Option<Stamp>,
        after: u64,
        records: Vec<Record>,
    },
    /// The state after this record, for a shadow master that is too far behind.
    Image {
        stamp: Stamp,
        last: u64,
        namespace: Namespace,
    },
}

impl Message {
    /// Decodes a message.
    pub(crate) fn parse(bytes: &[u8]) -> Option<Message> {
        decode(bytes).ok()
    }
}
