//! Terms, indexes and log entries.

use crate::quorum::Quorum;
use chaos_node::{Digest, decode, encode};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use std::fmt;

/// A term (paper §5.1).
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub(crate) struct Term(pub(crate) u64);

impl Term {
    pub(crate) fn next(self) -> Term {
        Term(self.0 + 1)
    }
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// The index of a log entry, from 1. Index 0 stands for the start of the log.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub(crate) struct Index(pub(crate) u64);

impl Index {
    pub(crate) const ZERO: Index = Index(0);

    pub(crate) fn next(self) -> Index {
        Index(self.0 + 1)
    }

    pub(crate) fn previous(self) -> Index {
        Index(self.0.saturating_sub(1))
    }

    pub(crate) fn plus(self, count: usize) -> Index {
        Index(self.0 + count as u64)
    }

    /// The number of entries after `earlier`, up to this one; 0 if `earlier` is later.
    pub(crate) fn since(self, earlier: Index) -> u64 {
        self.0.saturating_sub(earlier.0)
    }
}

impl fmt::Display for Index {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// An entry's term and index. Together they identify the log up to this entry (Log Matching, paper
/// §5.3). They are ordered as "up-to-date" compares logs (paper §5.4.1): by term, then by index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Position {
    pub(crate) term: Term,
    pub(crate) index: Index,
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.index, self.term)
    }
}

/// The last entry of a snapshot, after which the log starts, and the digest of the log up to it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Anchor {
    pub(crate) at: Position,
    pub(crate) digest: Digest,
}

/// Opaque bytes: an encoded command or state machine. Most commands are short, and need no allocation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Bytes(pub(crate) SmallVec<u8, 32>);

impl Serialize for Bytes {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for Bytes {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Bytes, D::Error> {
        deserializer.deserialize_bytes(AsOneSlice)
    }
}

/// Reads the bytes as one slice; `Vec<u8>` would read them one by one.
struct AsOneSlice;

impl serde::de::Visitor<'_> for AsOneSlice {
    type Value = Bytes;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "bytes")
    }

    fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Bytes, E> {
        Ok(Bytes(bytes.into()))
    }
}

/// What the command of a configuration begins with. No request is encoded like that: its first number
/// would be too long.
const CONFIGURATION: [u8; 11] = [0xff; 11];

/// A log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) term: Term,
    /// An encoded request, a configuration, or empty in the no-op with which a leader starts its term.
    pub(crate) command: Bytes,
}

impl Entry {
    pub(crate) fn noop(term: Term) -> Entry {
        Entry { term, command: Bytes::default() }
    }

    pub(crate) fn configuration(term: Term, quorum: &Quorum) -> Entry {
        Entry { term, command: Bytes([&CONFIGURATION, &encode(quorum)[..]].concat().into()) }
    }

    /// Whether it changes the members of the cluster.
    pub(crate) fn is_configuration(&self) -> bool {
        self.command.0.starts_with(&CONFIGURATION)
    }

    /// The members from this entry on, if it changes them.
    pub(crate) fn quorum(&self) -> Option<Quorum> {
        let quorum: Quorum = decode(self.command.0.strip_prefix(&CONFIGURATION)?).ok()?;
        quorum.is_possible().then_some(quorum)
    }

    pub(crate) fn is_noop(&self) -> bool {
        self.command.0.is_empty()
    }
}
