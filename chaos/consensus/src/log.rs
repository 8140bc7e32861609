//! A node's log, rebuilt from what the node reported entry by entry.
//!
//! A crash can hide the last observations, and destroys entries that were not synced. But a
//! restarted node reports its whole log anew (`Restored`, then `Appended`), so the log here is
//! exact again before the node acts on it.

use crate::evidence::Entry;
use chaos_node::{NodeId, Observation};
use chaos_property::Traced;

/// The entries of a usual run.
const ROOM: usize = 400;

/// The log of one node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Log {
    base: u64,
    /// The known entries, in order of index, mostly without gaps. Entries inside the snapshot are
    /// known if the node reported them before.
    entries: Vec<Entry>,
}

impl Log {
    /// Applies one observation of this log's node.
    #[inline(always)]
    pub(crate) fn follow(&mut self, observation: &Observation) {
        match *observation {
            Observation::Appended { index, term, digest } => {
                if index <= self.last() {
                    self.truncate(index);
                }
                self.entries.push(Entry { index, term, digest });
            }
            Observation::Truncated { from } => self.truncate(from),
            Observation::Restored { index, term, digest }
            | Observation::Installed { index, term, digest } => {
                self.rebase(Entry { index, term, digest });
            }
            Observation::Compacted { index } => self.base = index,
            _ => {}
        }
    }

    /// The last index; 0 if the log is empty.
    pub(crate) fn last(&self) -> u64 {
        self.entries.last().map_or(0, |entry| entry.index).max(self.base)
    }

    /// The entry at this index, if it is known. Entries of the snapshot exist even if they
    /// are not known.
    pub(crate) fn get(&self, index: u64) -> Option<Entry> {
        self.entries.get(self.place(index)).copied().filter(|entry| entry.index == index)
    }

    /// Whether the log has the entry, or may have it in its snapshot.
    pub(crate) fn has(&self, entry: Entry) -> bool {
        match self.get(entry.index) {
            Some(own) => own == entry,
            None => entry.index <= self.base,
        }
    }

    /// The place of the first entry from this index on.
    fn place(&self, index: u64) -> usize {
        let first = self.entries.first().map_or(0, |entry| entry.index);
        let guess = usize::try_from(index.saturating_sub(first)).unwrap_or(usize::MAX);
        match self.entries.get(guess) {
            Some(entry) if entry.index == index => guess,
            _ => self.entries.partition_point(|entry| entry.index < index),
        }
    }

    /// The known entries between these indexes, both included.
    pub(crate) fn known(&self, from: u64, to: u64) -> impl Iterator<Item = Entry> {
        let behind = self.entries[self.place(from)..].iter().copied();
        behind.take_while(move |entry| entry.index <= to)
    }

    #[cold]
    fn truncate(&mut self, from: u64) {
        self.entries.truncate(self.place(from));
    }

    /// Replaces the log by a snapshot up to this entry. Known entries before it stay if they are of
    /// the same history.
    #[cold]
    fn rebase(&mut self, last: Entry) {
        self.entries.reserve(ROOM.saturating_sub(self.entries.len()));
        self.base = last.index;
        self.truncate(last.index.saturating_add(1));
        if last.index == 0 || self.get(last.index) == Some(last) {
            return;
        }
        self.entries.clear();
        self.entries.push(last);
    }
}

/// Whether it only says that entries were committed or applied. Half of a trace does.
#[inline]
pub(crate) fn is_progress(traced: &Traced) -> bool {
    matches!(traced.observation, Observation::Committed { .. } | Observation::Applied { .. })
}

/// An estimate for five nodes, each of which reports an entry three times.
pub(crate) fn distinct_entries(trace: &[Traced]) -> usize {
    trace.len() / 15
}

/// A value for each node.
#[derive(Clone, Debug, Default)]
pub(crate) struct ByNode<T>(Vec<T>);

impl<T: Default> ByNode<T> {
    #[inline(always)]
    pub(crate) fn of(&mut self, node: NodeId) -> &mut T {
        let place = usize::from(node.0);
        if self.0.len() <= place {
            self.grow(place + 1);
        }
        &mut self.0[place]
    }

    #[cold]
    fn grow(&mut self, nodes: usize) {
        self.0.resize_with(nodes, T::default);
    }
}

/// The logs of all nodes.
pub(crate) type Logs = ByNode<Log>;

impl Logs {
    /// Applies one observation, and returns the log of its node.
    #[inline(always)]
    pub(crate) fn follow(&mut self, traced: &Traced) -> &Log {
        let log = self.of(traced.node);
        log.follow(&traced.observation);
        log
    }
}

#[cfg(test)]
mod tests {
    use super::Log;
    use chaos_plan::testing::{Trace, digest};

    fn log(script: impl FnOnce(&mut Trace)) -> Log {
        let mut trace = Trace::new();
        script(&mut trace);
        let mut log = Log::default();
        trace.done().iter().for_each(|traced| log.follow(&traced.observation));
        log
    }

    fn indexes(log: &Log) -> Vec<u64> {
        log.known(0, u64::MAX).map(|entry| entry.index).collect()
    }

    #[test]
    fn grows_and_shrinks_at_its_end() {
        let log = log(|t| {
            t.appends(1, &[1, 1, 1]).truncates(1, 2).appends_at(1, 2, &[2, 2]);
        });
        assert_eq!((log.last(), indexes(&log)), (3, vec![1, 2, 3]));
        assert_eq!(log.get(3).map(|entry| entry.digest), Some(digest(&[1, 2, 2])));
    }

    #[test]
    fn starts_with_its_snapshot() {
        let log = log(|t| {
            t.appends(1, &[1, 1, 1]).restored_at(1, &[1, 1]);
        });
        assert_eq!((log.base, log.last(), indexes(&log)), (2, 2, vec![1, 2]));
    }

    #[test]
    fn forgets_a_replaced_history() {
        let log = log(|t| {
            t.appends(1, &[1, 1, 1]).installs(1, &[1, 2, 2, 2]);
        });
        assert_eq!((log.base, log.last(), indexes(&log)), (4, 4, vec![4]));
    }

    #[test]
    fn still_knows_compacted_entries() {
        let log = log(|t| {
            t.appends(1, &[1, 1, 1]).compacts(1, 2);
        });
        assert_eq!((log.base, log.last(), indexes(&log)), (2, 3, vec![1, 2, 3]));
    }
}
