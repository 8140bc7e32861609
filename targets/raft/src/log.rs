//! The log in memory.
//!
//! It starts after an *anchor*: the last entry that was trimmed because a snapshot contains it, or
//! index 0. Each entry has the digest of the log up to it, so that the tester can compare logs.

use crate::quorum::Quorum;
use crate::types::{Anchor, Entry, Index, Position, Term};
use chaos_node::Digest;

#[derive(Clone, Debug)]
pub(crate) struct Log {
    anchor: Anchor,
    entries: Vec<Entry>,
    digests: Vec<Digest>,
    /// The members of the cluster at the anchor, and each change since then with its index.
    quorums: Vec<(Index, Quorum)>,
}

impl Log {
    /// An empty log that starts after an anchor, with the members at that point.
    pub(crate) fn after(anchor: Anchor, quorum: Quorum) -> Log {
        let quorums = vec![(anchor.at.index, quorum)];
        Log { anchor, entries: Vec::new(), digests: Vec::new(), quorums }
    }

    /// The members according to the entries up to `index`.
    pub(crate) fn quorum_at(&self, index: Index) -> &Quorum {
        let later = self.quorums.partition_point(|(since, _)| *since <= index);
        &self.quorums[later.saturating_sub(1)].1
    }

    /// The members according to the whole log.
    pub(crate) fn quorum(&self) -> &Quorum {
        &self.quorums.last().expect("a log always has members").1
    }

    /// Only for mutants.
    pub(crate) fn replace_quorum(&mut self, quorum: Quorum) {
        self.quorums.last_mut().expect("a log always has members").1 = quorum;
    }

    /// The entry that [`Log::quorum`] is from, or the anchor.
    pub(crate) fn quorum_since(&self) -> Index {
        self.quorums.last().map_or(Index::ZERO, |(since, _)| *since)
    }

    pub(crate) fn anchor(&self) -> Anchor {
        self.anchor
    }

    /// The last entry, or the anchor of an empty log.
    pub(crate) fn last(&self) -> Anchor {
        match (self.entries.last(), self.digests.last()) {
            (Some(entry), Some(&digest)) => {
                let index = self.anchor.at.index.plus(self.entries.len());
                Anchor { at: Position { term: entry.term, index }, digest }
            }
            (_, _) => self.anchor,
        }
    }

    pub(crate) fn last_index(&self) -> Index {
        self.anchor.at.index.plus(self.entries.len())
    }

    pub(crate) fn entry(&self, index: Index) -> Option<&Entry> {
        self.entries.get(self.offset(index)?)
    }

    /// The term of the entry or anchor at `index`.
    pub(crate) fn term(&self, index: Index) -> Option<Term> {
        if index == self.anchor.at.index {
            return Some(self.anchor.at.term);
        }
        self.entry(index).map(|entry| entry.term)
    }

    /// The entry at `index` as an anchor.
    pub(crate) fn anchor_at(&self, index: Index) -> Option<Anchor> {
        if index == self.anchor.at.index {
            return Some(self.anchor);
        }
        let offset = self.offset(index)?;
        let term = self.entries.get(offset)?.term;
        Some(Anchor { at: Position { term, index }, digest: self.digests[offset] })
    }

    /// Whether the log contains this entry.
    pub(crate) fn holds(&self, at: Position) -> bool {
        self.term(at.index) == Some(at.term)
    }

    /// Up to `count` entries from `first` on. Their commands have at most `bytes` together, unless
    /// the first one is larger.
    pub(crate) fn batch(&self, first: Index, count: usize, bytes: usize) -> &[Entry] {
        let Some(rest) = self.offset(first).and_then(|from| self.entries.get(from..)) else {
            return &[];
        };
        let mut sum = 0;
        let fitting = rest.iter().take(count).take_while(|entry| {
            sum += entry.command.0.len();
            sum <= bytes
        });
        let len = fitting.count().max(1).min(rest.len());
        &rest[..len]
    }

    pub(crate) fn entries_after(&self, index: Index) -> &[Entry] {
        let from = self.offset(index.next()).unwrap_or(0).min(self.entries.len());
        &self.entries[from..]
    }

    pub(crate) fn append(&mut self, entry: Entry) -> Anchor {
        let last = self.last();
        assert!(entry.term >= last.at.term, "terms do not decrease along a log");
        self.digests.push(last.digest.then(entry.term.0, &entry.command.0));
        if entry.is_configuration()
            && let Some(quorum) = entry.quorum()
        {
            self.quorums.push((last.at.index.next(), quorum));
        }
        self.entries.push(entry);
        self.last()
    }

    /// Drops the entries from `from` on, and the changes of members in them.
    pub(crate) fn truncate(&mut self, from: Index) {
        let offset = self.offset(from).expect("entries in a snapshot are never truncated");
        self.entries.truncate(offset);
        self.digests.truncate(offset);
        self.quorums.retain(|(since, _)| *since < from);
    }

    /// Drops the entries up to and including `to`.
    pub(crate) fn compact(&mut self, to: Index) {
        let anchor = self.anchor_at(to).expect("a log is compacted up to one of its entries");
        let count = to.since(self.anchor.at.index) as usize;
        self.entries.drain(..count);
        self.digests.drain(..count);
        self.anchor = anchor;
        let past = self.quorums.partition_point(|(since, _)| *since <= to);
        self.quorums.drain(..past.saturating_sub(1));
    }

    /// The first index with the same term as the entry at `index`.
    pub(crate) fn first_of_term_at(&self, index: Index) -> Index {
        let Some(term) = self.term(index) else { return index };
        let before = self.entries.partition_point(|entry| entry.term < term);
        self.anchor.at.index.plus(before).next()
    }

    /// The last index of `term`, if the log has any entry of that term.
    pub(crate) fn last_of_term(&self, term: Term) -> Option<Index> {
        let until = self.entries.partition_point(|entry| entry.term <= term);
        let index = self.anchor.at.index.plus(until);
        (self.term(index) == Some(term)).then_some(index)
    }

    fn offset(&self, index: Index) -> Option<usize> {
        let offset = index.0.checked_sub(self.anchor.at.index.0)?.checked_sub(1)?;
        usize::try_from(offset).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::Log;
    use crate::quorum::Quorum;
    use crate::types::{Anchor, Bytes, Entry, Index, Position, Term};
    use chaos_node::NodeId;

    fn members(of: &[u16]) -> Quorum {
        Quorum::new(of.iter().copied().map(NodeId).collect())
    }

    fn filled(terms: &[u64]) -> Log {
        let mut log = Log::after(Anchor::default(), members(&[1]));
        for &term in terms {
            log.append(Entry::noop(Term(term)));
        }
        log
    }

    #[test]
    fn a_compacted_log_still_knows_its_anchor() {
        let mut log = filled(&[1, 1, 2, 3]);
        let last = log.last();
        log.compact(Index(3));
        assert_eq!(log.term(Index(2)), None);
        assert!(log.holds(Position { term: Term(2), index: Index(3) }));
        assert_eq!((log.last(), log.entries_after(Index(3)).len()), (last, 1));
    }

    #[test]
    fn the_latest_configuration_counts_until_it_is_truncated() {
        let mut log = filled(&[1]);
        log.append(Entry::configuration(Term(1), &members(&[1, 2])));
        log.append(Entry::configuration(Term(1), &members(&[2])));
        assert_eq!((log.quorum(), log.quorum_since()), (&members(&[2]), Index(3)));
        log.truncate(Index(3));
        assert_eq!((log.quorum(), log.quorum_since()), (&members(&[1, 2]), Index(2)));
        assert_eq!(log.quorum_at(Index(1)), &members(&[1]));
        log.compact(Index(2));
        assert_eq!((log.quorum(), log.quorum_since()), (&members(&[1, 2]), Index(2)));
    }

    #[test]
    fn finds_both_ends_of_a_term() {
        let log = filled(&[1, 1, 4, 4, 4, 6]);
        assert_eq!(log.first_of_term_at(Index(4)), Index(3));
        assert_eq!(log.last_of_term(Term(4)), Some(Index(5)));
        assert_eq!(log.last_of_term(Term(5)), None);
    }

    #[test]
    fn a_batch_holds_at_least_one_entry_and_no_more_than_allowed() {
        let log = filled(&[1, 1, 1]);
        assert_eq!(log.batch(Index(1), 2, 100).len(), 2);
        assert_eq!(log.batch(Index(4), 2, 100).len(), 0);
        let mut large = filled(&[]);
        large.append(Entry { term: Term(1), command: Bytes(vec![0; 50].into()) });
        assert_eq!(large.batch(Index(1), 8, 10).len(), 1);
    }

    #[test]
    fn up_to_date_is_the_later_term_and_then_the_longer_log() {
        let at = |term, index| Position { term: Term(term), index: Index(index) };
        assert!(at(3, 1) > at(2, 9));
        assert!(at(2, 9) > at(2, 8));
    }
}
