//! Persistent state.
//!
//! | file       | content                                                      | changed by               |
//! | ---------- | ------------------------------------------------------------ | ------------------------ |
//! | `vote`     | currentTerm and votedFor: one record per change, the last counts | appending            |
//! | `log`      | one record per entry                                         | appending                |
//! | `snapshot` | one record: the state machine and its last entry             | writing a file, renaming |
//!
//! A running node never truncates the log file. To replace a conflicting entry, it appends a record
//! with the same index, which also removes all entries after that index. So a conflict takes a single
//! append: if it is torn, a prefix of the new log remains.
//!
//! A new snapshot and its trimmed log take two renames. The snapshot comes first: with the old, longer
//! log, it still represents the same state. In the other order, a crash would lose entries.
//!
//! [`Storage::sync`] runs before every reply and at the end of every call, and does nothing if all
//! writes are durable. Observations wait for it too ([`Storage::observe_after_sync`]). Only
//! AppendEntries are sent before the leader's own sync, because the leader counts itself in the
//! majority only after the sync (thesis §10.2.1).

use crate::log::Log;
use crate::mark::Mark;
use crate::mutant::Mutant;
use crate::quorum::Quorum;
use crate::settings::Settings;
use crate::types::{Anchor, Bytes, Entry, Index, Term};
use chaos_node::{Context, NodeId, Observation, encode};
use chaos_replicated::records;
use serde::{Deserialize, Serialize};

pub(crate) const VOTE: &str = "vote";
pub(crate) const LOG: &str = "log";
pub(crate) const SNAPSHOT: &str = "snapshot";
const VOTE_NEW: &str = "vote.new";
const LOG_NEW: &str = "log.new";
const SNAPSHOT_NEW: &str = "snapshot.new";

/// The paper's currentTerm and votedFor, which must be persisted together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ballot {
    pub(crate) term: Term,
    pub(crate) vote: Option<NodeId>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct LogRecord {
    pub(crate) index: Index,
    pub(crate) entry: Entry,
}

/// The state machine after its last entry.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Snapshot {
    pub(crate) last: Anchor,
    /// The members of the cluster at that point.
    pub(crate) quorum: Quorum,
    pub(crate) image: Bytes,
}

impl Snapshot {
    /// The beginning, before there is a snapshot.
    pub(crate) fn none(quorum: Quorum) -> Snapshot {
        Snapshot { last: Anchor::default(), quorum, image: Bytes::default() }
    }
}

/// The length of an append-only file, in all and up to the last sync.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Growing {
    length: u64,
    durable: u64,
}

impl Growing {
    pub(crate) fn durable(length: usize) -> Growing {
        Growing { length: length as u64, durable: length as u64 }
    }

    fn is_dirty(self) -> bool {
        self.length > self.durable
    }
}

#[derive(Debug)]
pub(crate) struct Storage {
    settings: Settings,
    ballot: Ballot,
    votes: Growing,
    log: Growing,
    facts: Vec<Observation>,
}

impl Storage {
    pub(crate) fn new(settings: Settings, ballot: Ballot, votes: Growing, log: Growing) -> Storage {
        Storage { settings, ballot, votes, log, facts: Vec::new() }
    }

    /// Appends entries to the log file, starting at index `first`, without a sync.
    pub(crate) fn append(&mut self, ctx: &mut Context<'_>, first: Index, entries: &[Entry]) {
        let mut bytes = Vec::with_capacity(entries.iter().map(record_size).sum());
        for (offset, entry) in entries.iter().enumerate() {
            write_entry(&mut bytes, self.log.durable, first.plus(offset), entry);
        }
        self.log.length += bytes.len() as u64;
        ctx.append(LOG, bytes);
    }

    /// Reports an observation after the next sync.
    pub(crate) fn observe_after_sync(&mut self, fact: Observation) {
        self.facts.push(fact);
    }

    /// Syncs all writes, including the term and vote if they changed.
    pub(crate) fn sync(&mut self, ctx: &mut Context<'_>, ballot: Ballot) {
        self.save_ballot(ctx, ballot);
        if self.must_sync() {
            ctx.sync();
            self.votes.durable = self.votes.length;
            self.log.durable = self.log.length;
        }
        for fact in self.facts.drain(..) {
            ctx.observe(fact);
        }
    }

    fn must_sync(&self) -> bool {
        if self.settings.has(Mutant::AckBeforeSync) {
            return self.votes.is_dirty();
        }
        self.log.is_dirty() || self.votes.is_dirty()
    }

    fn save_ballot(&mut self, ctx: &mut Context<'_>, ballot: Ballot) {
        if ballot == self.ballot || self.settings.has(Mutant::ForgetVote) {
            return;
        }
        let known_term = ballot.term == self.ballot.term;
        self.ballot = ballot;
        if self.settings.has(Mutant::SplitVoteWrite) && ballot.vote.is_some() {
            self.write_ballot(ctx, Ballot { vote: None, ..ballot });
            ctx.sync();
            self.votes.durable = self.votes.length;
            self.write_ballot(ctx, ballot);
            self.votes.durable = self.votes.length;
        } else {
            self.write_ballot(ctx, ballot);
        }
        if self.settings.has(Mutant::VoteNotSynced) && known_term {
            self.votes.durable = self.votes.length;
        }
    }

    fn write_ballot(&mut self, ctx: &mut Context<'_>, ballot: Ballot) {
        let mut bytes = Vec::new();
        if self.votes.length < self.settings.vote_file {
            records::write(&mut bytes, self.votes.durable, &encode(&ballot));
            self.votes.length += bytes.len() as u64;
            return ctx.append(VOTE, bytes);
        }
        ctx.reached(Mark::VoteFileRewritten);
        let forgets = self.settings.has(Mutant::VoteFileForgets);
        let kept = if forgets { Ballot { vote: None, ..ballot } } else { ballot };
        records::write(&mut bytes, 0, &encode(&kept));
        self.votes = Growing { length: bytes.len() as u64, durable: 0 };
        ctx.write(VOTE_NEW, bytes);
        ctx.sync();
        ctx.rename(VOTE_NEW, VOTE);
    }

    /// Replaces the snapshot and the log.
    pub(crate) fn save_snapshot(&mut self, ctx: &mut Context<'_>, snapshot: &Snapshot, log: &Log) {
        let bytes = log_file(log);
        self.log = Growing::durable(bytes.len());
        ctx.write(SNAPSHOT_NEW, snapshot_file(snapshot));
        ctx.write(LOG_NEW, bytes);
        ctx.sync();
        if self.settings.has(Mutant::SnapshotNotAtomic) {
            ctx.rename(LOG_NEW, LOG);
            ctx.sync();
            ctx.rename(SNAPSHOT_NEW, SNAPSHOT);
        } else {
            ctx.rename(SNAPSHOT_NEW, SNAPSHOT);
            ctx.sync();
            ctx.rename(LOG_NEW, LOG);
        }
        ctx.sync();
        self.votes.durable = self.votes.length;
    }
}

fn snapshot_file(snapshot: &Snapshot) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(snapshot.image.0.len() + 64);
    records::write(&mut bytes, 0, &encode(snapshot));
    bytes
}

/// Each record is its own batch, because the file is renamed only after it is synced.
fn log_file(log: &Log) -> Vec<u8> {
    let first = log.anchor().at.index;
    let entries = log.entries_after(first);
    let mut bytes = Vec::with_capacity(entries.iter().map(record_size).sum());
    for (offset, entry) in entries.iter().enumerate() {
        let batch = bytes.len() as u64;
        write_entry(&mut bytes, batch, first.plus(offset + 1), entry);
    }
    bytes
}

fn write_entry(bytes: &mut Vec<u8>, batch: u64, index: Index, entry: &Entry) {
    records::write(bytes, batch, &encode(&(index, entry)));
}

fn record_size(entry: &Entry) -> usize {
    entry.command.0.len() + 40
}
