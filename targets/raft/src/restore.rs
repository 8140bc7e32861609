//! Recovery from a crash.
//!
//! A crash can happen between any two actions. Its possible traces in the three files are:
//!
//! * `vote` or `log` ends in a torn batch. No other node relies on it, so it is cut off.
//! * The log contains the snapshot's last entry. The crash came before the log was trimmed; the
//!   entries after the snapshot are kept.
//! * The log does not contain it. Another node's snapshot was installed, and the crash came before
//!   the old log was removed. The whole log is dropped.
//! * The log has an entry of a later term than `vote`. Both were written together, and only the log
//!   survived. The node has not voted in that term yet, so it adopts the term.
//!
//! Anything else means that the disk lost synced data. The node might then vote twice or lose
//! acknowledged entries, so it panics.

use crate::log::Log;
use crate::mark::Mark;
use crate::mutant::Mutant;
use crate::quorum::Quorum;
use crate::settings::Settings;
use crate::storage::{Ballot, Growing, LOG, LogRecord, SNAPSHOT, Snapshot, Storage, VOTE};
use crate::types::{Anchor, Entry, Index, Position};
use chaos_node::{Context, Disk, decode};
use chaos_replicated::records::{self, Scan};
use serde::de::DeserializeOwned;

pub(crate) struct Restored {
    pub(crate) ballot: Ballot,
    pub(crate) snapshot: Snapshot,
    pub(crate) log: Log,
    pub(crate) storage: Storage,
}

/// Reads the files and repairs torn ends.
///
/// The cluster began with the members `first`.
pub(crate) fn restore(ctx: &mut Context<'_>, settings: &Settings, first: &Quorum) -> Restored {
    let mut snapshot = read_snapshot(ctx.disk()).unwrap_or_else(|| Snapshot::none(first.clone()));
    if settings.has(Mutant::SnapshotLacksMembers) {
        snapshot.quorum = first.clone();
    }
    let votes = read(ctx.disk(), VOTE);
    let saved: Ballot = votes.records().last().unwrap_or_default();
    let file = read(ctx.disk(), LOG);
    let (start, mut entries) = found_log(file.records());
    if settings.has(Mutant::RestoreSkipsLast) {
        entries.pop();
    }
    if settings.has(Mutant::RestoreDropsOldTail) {
        entries.pop_if(|last| last.term < saved.term);
    }
    if let Some(last) = entries.last_mut().filter(|_| settings.has(Mutant::RestoreWrongTerm)) {
        last.term = last.term.max(saved.term);
    }
    let log = reconcile(&snapshot, (start, entries), settings);
    let ballot = at_least(saved, log.last().at);
    if ballot != saved {
        ctx.reached(Mark::TermFromLog);
    }
    if [&votes, &file].iter().any(|found| found.intact < found.bytes.len()) {
        ctx.reached(Mark::RecordTorn);
    }
    let votes = repair(ctx, VOTE, &votes, votes.intact);
    let kept = if log.last_index() == log.anchor().at.index { 0 } else { file.intact };
    if kept < file.intact {
        ctx.reached(Mark::LogSuperseded);
    }
    let file = repair(ctx, LOG, &file, kept);
    Restored { ballot, snapshot, log, storage: Storage::new(settings.clone(), saved, votes, file) }
}

/// A file and its records.
struct Found {
    name: &'static str,
    bytes: Vec<u8>,
    payloads: Vec<std::ops::Range<usize>>,
    intact: usize,
}

impl Found {
    fn records<T: DeserializeOwned>(&self) -> impl Iterator<Item = T> {
        self.payloads.iter().map(|range| {
            decode(&self.bytes[range.clone()]).unwrap_or_else(|error| {
                panic!("the file `{}` has an invalid record: {error}", self.name)
            })
        })
    }
}

fn read(disk: &dyn Disk, name: &'static str) -> Found {
    let bytes = disk.read(name).unwrap_or_default();
    match records::scan(&bytes) {
        Ok(Scan { payloads, intact }) => Found { name, bytes, payloads, intact },
        Err(damage) => panic!(
            "the file `{name}` is damaged at byte {}, before intact records: the disk lost synced \
             data",
            damage.at
        ),
    }
}

fn read_snapshot(disk: &dyn Disk) -> Option<Snapshot> {
    let file = read(disk, SNAPSHOT);
    assert!(
        file.intact == file.bytes.len(),
        "the file `{SNAPSHOT}` is damaged: the disk lost synced data"
    );
    file.records().next()
}

/// Truncates a file to `kept` bytes.
fn repair(ctx: &mut Context<'_>, name: &str, file: &Found, kept: usize) -> Growing {
    if kept < file.bytes.len() {
        ctx.note("disk", format!("cut `{name}` from {} to {kept} bytes", file.bytes.len()));
        ctx.truncate(name, kept as u64);
        ctx.sync();
    }
    Growing::durable(kept)
}

fn at_least(saved: Ballot, last: Position) -> Ballot {
    if last.term > saved.term { Ballot { term: last.term, vote: None } } else { saved }
}

/// The entries in a log file, and the index of the first one.
fn found_log(records: impl Iterator<Item = LogRecord>) -> (Index, Vec<Entry>) {
    let mut first = None;
    let mut entries: Vec<Entry> = Vec::new();
    for LogRecord { index, entry } in records {
        let start = *first.get_or_insert(index);
        assert!(
            start <= index && index <= start.plus(entries.len()),
            "the file `{LOG}` continues at index {index} after {} entries from {start}",
            entries.len()
        );
        entries.truncate(index.since(start) as usize);
        entries.push(entry);
    }
    (first.unwrap_or(Index(1)), entries)
}

/// Combines the log file with the snapshot.
fn reconcile(snapshot: &Snapshot, found: (Index, Vec<Entry>), settings: &Settings) -> Log {
    let (first, entries) = found;
    let end = snapshot.last.at;
    if entries.is_empty() {
        return Log::after(snapshot.last, snapshot.quorum.clone());
    }
    if first > end.index.next() && settings.has(Mutant::SnapshotNotAtomic) {
        let index = first.previous();
        let last = Anchor { at: Position { index, ..end }, ..snapshot.last };
        return filled(last, snapshot, entries);
    }
    assert!(
        first <= end.index.next(),
        "the log starts at {first}, but the snapshot ends at {}: entries are missing",
        end.index
    );
    let covered = end.index.next().since(first) as usize;
    let continues = match covered.checked_sub(1) {
        None => true,
        Some(_) if settings.has(Mutant::InstallKeepsTail) => true,
        Some(last) => entries.get(last).is_some_and(|entry| entry.term == end.term),
    };
    let rest = if continues { entries.into_iter().skip(covered).collect() } else { Vec::new() };
    filled(snapshot.last, snapshot, rest)
}

fn filled(anchor: Anchor, snapshot: &Snapshot, entries: Vec<Entry>) -> Log {
    let mut log = Log::after(anchor, snapshot.quorum.clone());
    for entry in entries {
        log.append(entry);
    }
    log
}
