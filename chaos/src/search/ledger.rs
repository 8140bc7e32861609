//! The to-do list of a campaign: each fault scenario to try, and its status. The summary and `-n auto` read this list.

use crate::diagnostic::Diagnostic;
use chaos_node::Nanos;
use std::collections::BTreeSet;

/// The size of an entry that needs a whole run to itself. Eight entries of size 1 share a run.
pub(super) const RUN: u64 = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EntryId(usize);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Pending,
    Running,
    Tried,
    Missed,
}

pub(super) struct Entry {
    pub name: String,
    pub status: Status,
    /// Whether an earlier run was to try this entry, but did not inject its fault as planned.
    pub was_missed: bool,
    generator: &'static str,
    /// The part of a [`RUN`] that this entry takes. 0 if it is optional, so that `-n auto` does not wait for it.
    size: u64,
}

#[derive(Default)]
pub(super) struct Ledger {
    entries: Vec<Entry>,
    /// What the workload, the mode or the program rules out, with the reasons.
    pub excluded: Vec<String>,
    /// The most writes and megabytes, and the longest outage and idle time, of any run with a verdict.
    pub writes: u64,
    pub megabytes: u64,
    pub outage: Nanos,
    pub idle: Nanos,
}

impl std::ops::Index<EntryId> for Ledger {
    type Output = Entry;

    fn index(&self, id: EntryId) -> &Entry {
        &self.entries[id.0]
    }
}

impl Ledger {
    pub fn add(&mut self, generator: &'static str, name: String, size: u64) -> EntryId {
        let status = Status::Pending;
        self.entries.push(Entry { name, status, was_missed: false, generator, size });
        EntryId(self.entries.len() - 1)
    }

    pub fn is_pending(&self, id: EntryId) -> bool {
        self[id].status == Status::Pending
    }

    /// The first pending entry of this generator that `-n auto` needs.
    pub fn next(&self, generator: &str) -> Option<EntryId> {
        let is_next = |entry: &Entry| {
            entry.status == Status::Pending && entry.size > 0 && entry.generator == generator
        };
        self.entries.iter().position(is_next).map(EntryId)
    }

    pub fn set(&mut self, id: EntryId, status: Status) {
        self.entries[id.0].status = status;
    }

    /// Makes an entry pending again after a run failed to try it. After the second failure it counts as missed.
    pub fn retry(&mut self, id: EntryId) {
        let entry = &mut self.entries[id.0];
        entry.status = if entry.was_missed { Status::Missed } else { Status::Pending };
        entry.was_missed = true;
    }

    pub fn count(&self, status: Status) -> u64 {
        self.entries.iter().filter(|entry| entry.status == status).count() as u64
    }

    /// About how many runs the entries with this status take.
    pub fn runs(&self, status: Status) -> u64 {
        let entries = self.entries.iter().filter(|entry| entry.status == status);
        entries.map(|entry| entry.size).sum::<u64>().div_ceil(RUN)
    }

    pub fn summary(&self) -> Vec<Diagnostic> {
        let needed = || self.entries.iter().filter(|entry| entry.size > 0);
        let untried = || needed().filter(|entry| entry.status != Status::Tried);
        let total = needed().count() as u64;
        let tried = total - untried().count() as u64;
        let mut generators = BTreeSet::new();
        let firsts = untried().filter(|entry| generators.insert(entry.generator));
        let examples = firsts.take(3).map(|entry| entry.name.clone()).collect();
        let mut summary = Vec::new();
        match self.runs(Status::Pending) + self.runs(Status::Running) {
            _ if total == 0 => {}
            0 => summary.push(Diagnostic::SituationsTried { tried, total, examples }),
            runs => summary.push(Diagnostic::SituationsLeft { tried, total, runs, examples }),
        }
        let Ledger { writes, megabytes, outage, idle, .. } = *self;
        if writes > 0 || outage > Nanos::ZERO {
            summary.push(Diagnostic::AmountsTried { writes, megabytes, outage, idle });
        }
        if !self.excluded.is_empty() {
            summary.push(Diagnostic::SearchLimited { limits: self.excluded.clone() });
        }
        summary
    }
}
