//! Tracks which entries of a list were tried.

use std::collections::BTreeMap;

/// An entry is given up when this many runs have missed it.
const ATTEMPTS: u8 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Tried,
    Missed,
    /// The run ended before its turn, for a reason that the next run need not have.
    Skipped,
}

#[derive(Clone, Copy, Default)]
struct Entry {
    is_tried: bool,
    is_running: bool,
    misses: u8,
}

impl Entry {
    fn is_left(self) -> bool {
        !self.is_tried && self.misses < ATTEMPTS
    }

    fn is_pending(self) -> bool {
        self.is_left() && !self.is_running
    }
}

pub(super) struct Ledger<K>(BTreeMap<K, Entry>);

impl<K: Copy + Ord> Ledger<K> {
    pub fn new() -> Ledger<K> {
        Ledger(BTreeMap::new())
    }

    pub fn add(&mut self, key: K) {
        self.0.entry(key).or_default();
    }

    /// Whether it waits for a run.
    pub fn is_pending(&self, key: K) -> bool {
        self.0.get(&key).is_some_and(|entry| entry.is_pending())
    }

    pub fn is_tried(&self, key: K) -> bool {
        self.0.get(&key).is_some_and(|entry| entry.is_tried)
    }

    pub fn pending(&self) -> impl Iterator<Item = K> {
        self.keys(Entry::is_pending)
    }

    /// Those that are pending or running.
    pub fn left(&self) -> impl Iterator<Item = K> {
        self.keys(Entry::is_left)
    }

    pub fn untried(&self) -> impl Iterator<Item = K> {
        self.keys(|entry| !entry.is_tried)
    }

    fn keys(&self, holds: fn(Entry) -> bool) -> impl Iterator<Item = K> {
        self.0.iter().filter(move |(_, entry)| holds(**entry)).map(|(key, _)| *key)
    }

    pub fn total(&self) -> usize {
        self.0.len()
    }

    pub fn was_missed(&self, key: K) -> bool {
        self.0[&key].misses > 0
    }

    pub fn begin(&mut self, key: K) {
        self.0.entry(key).and_modify(|entry| entry.is_running = true);
    }

    /// Several episodes of a run may have the same entry. Only the first of them counts as a miss.
    pub fn end(&mut self, key: K, outcome: Outcome) {
        self.0.entry(key).and_modify(|entry| {
            entry.is_tried |= outcome == Outcome::Tried;
            entry.misses = entry
                .misses
                .saturating_add(u8::from(outcome == Outcome::Missed && entry.is_running));
            entry.is_running = false;
        });
    }
}
