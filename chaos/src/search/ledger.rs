//! The to-do list of a campaign: each fault scenario to try, and its status. The summary and `-n auto` read this list.

use super::memory::{Attempt, Reach};
use crate::diagnostic::Diagnostic;
use chaos_node::Nanos;
use std::collections::{BTreeMap, BTreeSet};

/// The size of an entry that needs a whole run to itself. Eight entries of size 1 share a run.
pub(super) const RUN: u64 = 8;
/// So many writes take about as long as a usual run.
const WRITES_PER_RUN: u64 = 1000;

/// An estimate of a campaign's work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Estimate {
    pub runs: u64,
    /// The time that the remaining large runs need to store their data, as a number of usual runs.
    pub storing: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EntryId(usize);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Pending,
    Running,
    Tried,
    Missed,
    /// An earlier night has attempted the entry, so it waits until all that were attempted longer ago are done.
    Deferred,
    /// The entry belongs to another shard, or exceeds a limit of the system.
    Excluded,
}

pub(super) struct Entry {
    pub name: String,
    /// The number of earlier entries with the same name.
    pub number: u64,
    /// The last attempt of an earlier night.
    pub earlier: Option<Attempt>,
    pub status: Status,
    /// Whether an earlier run was to try this entry, but did not inject its fault as planned.
    pub was_missed: bool,
    generator: &'static str,
    /// The part of a [`RUN`] that this entry takes. 0 if it is optional, so that `-n auto` does not wait for it.
    size: u64,
    /// The number of writes that precede this entry's fault.
    writes: u64,
}

impl Entry {
    pub fn is_optional(&self) -> bool {
        self.size == 0
    }
}

#[derive(Default)]
pub(super) struct Ledger {
    entries: Vec<Entry>,
    /// The attempts of earlier nights, by the keys of their entries.
    pub attempts: BTreeMap<String, Attempt>,
    /// What the workload, the mode or the program rules out, with the reasons.
    pub excluded: Vec<String>,
    /// The most writes and megabytes, and the longest outage and idle time, of any run with a verdict.
    pub writes: u64,
    pub megabytes: u64,
    pub outage: Nanos,
    pub idle: Nanos,
    /// Of the runs that had several entries: how many they had, and how many they tried.
    shared: (u64, u64),
}

impl std::ops::Index<EntryId> for Ledger {
    type Output = Entry;

    fn index(&self, id: EntryId) -> &Entry {
        &self.entries[id.0]
    }
}

/// Identifies an entry from one campaign to the next.
fn key(name: &str, number: u64) -> String {
    if number == 0 { name.to_owned() } else { format!("{name} ({})", number + 1) }
}

impl Ledger {
    pub fn add(&mut self, generator: &'static str, name: String, size: u64) -> EntryId {
        let number = self.entries.iter().filter(|entry| entry.name == name).count() as u64;
        let earlier = self.attempts.get(&key(&name, number)).copied();
        let status = if earlier.is_some() { Status::Deferred } else { Status::Pending };
        self.entries.push(Entry {
            name,
            number,
            earlier,
            status,
            was_missed: false,
            generator,
            size,
            writes: 0,
        });
        EntryId(self.entries.len() - 1)
    }

    /// Adds an entry whose run must first store data with this number of writes.
    pub fn add_large(
        &mut self,
        generator: &'static str,
        name: String,
        size: u64,
        writes: u64,
    ) -> EntryId {
        let id = self.add(generator, name, size);
        self.entries[id.0].writes = writes;
        id
    }

    /// Records that a run with several entries has tried only some. The others need further runs.
    pub fn record_shared(&mut self, entries: usize, tried: usize) {
        self.shared = (self.shared.0 + entries as u64, self.shared.1 + tried.max(1) as u64);
    }

    /// Once no entry is pending, makes those pending that were attempted longest ago.
    pub fn refill(&mut self) {
        if self.runs(Status::Pending) > 0 {
            return;
        }
        let night = |entry: &Entry| entry.earlier.map(|attempt| attempt.night);
        let deferred = self.entries.iter_mut().filter(|entry| entry.status == Status::Deferred);
        let deferred = Vec::from_iter(deferred);
        let oldest = deferred.iter().map(|entry| night(entry)).min();
        for entry in deferred.into_iter().filter(|entry| Some(night(entry)) == oldest) {
            entry.status = Status::Pending;
        }
    }

    /// The work for the entries that have not been attempted.
    pub fn left(&self) -> Estimate {
        let (planned, tried) = if self.shared.1 == 0 { (1, 1) } else { self.shared };
        let (mut size, mut writes) = (0, 0);
        for entry in self.needed() {
            if matches!(entry.status, Status::Pending | Status::Deferred) {
                let own = (entry.size * planned).min(RUN * tried);
                (size, writes) = (size + own, writes + own * entry.writes);
            }
        }
        let runs = size.div_ceil(RUN * tried);
        // A quarter more is for runs that are not full, second attempts, and I/O points that are not known yet.
        Estimate { runs: runs + runs / 4, storing: writes / (RUN * tried * WRITES_PER_RUN) }
    }

    /// The entries that `-n auto` tries.
    fn needed(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(|entry| entry.size > 0 && entry.status != Status::Excluded)
    }

    /// How far this campaign has come with each needed entry, by its key.
    pub fn reach(&self) -> BTreeMap<String, Reach> {
        let reach = |entry: &Entry| match entry.status {
            Status::Tried => Reach::Tried,
            Status::Missed => Reach::Missed,
            _ => Reach::Left,
        };
        self.needed().map(|entry| (key(&entry.name, entry.number), reach(entry))).collect()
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
        let untried = || self.needed().filter(|entry| entry.status != Status::Tried);
        let total = self.needed().count() as u64;
        let tried = total - untried().count() as u64;
        let mut generators = BTreeSet::new();
        let firsts = untried().filter(|entry| generators.insert(entry.generator));
        let examples = firsts.take(3).map(|entry| entry.name.clone()).collect();
        let mut summary = Vec::new();
        match self.left().runs + self.runs(Status::Running) {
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
