//! Bounded selections of run records, which do not depend on the order in which runs finish.

use crate::record::run::RunRecord;
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The position of a run in a campaign: the index of its workload, its seed, and the number of runs that ended before it. A
/// replay repeats one seed, so only the last part distinguishes its runs.
pub(super) type Place = (usize, u64, u64);

/// Runs with something in common: their number, and the first of them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Group<const MOST: usize> {
    pub runs: u64,
    first: Chosen<MOST>,
}

impl<const MOST: usize> Group<MOST> {
    pub(super) fn add(&mut self, place: Place, run: &Shared<'_>) {
        self.runs += 1;
        self.first.offer(0, place, run);
    }

    /// The run that comes first in the campaign.
    pub fn first(&self) -> Option<&RunRecord> {
        self.first.iter().next()
    }

    /// The runs that are kept, in the order of the campaign.
    pub fn iter(&self) -> impl Iterator<Item = &RunRecord> {
        self.first.iter()
    }
}

/// At most `MOST` runs: those with the lowest ranks and, among equal ranks, those that come first in the campaign.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Chosen<const MOST: usize>(BTreeMap<(u64, Place), Arc<RunRecord>>);

impl<const MOST: usize> Chosen<MOST> {
    pub(super) fn offer(&mut self, rank: u64, place: Place, run: &Shared<'_>) {
        let key = (rank, place);
        if self.0.len() == MOST {
            if self.0.last_key_value().is_none_or(|(last, _)| *last < key) {
                return;
            }
            self.0.pop_last();
        }
        self.0.insert(key, run.get());
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &RunRecord> {
        self.0.values().map(AsRef::as_ref)
    }

    pub(super) fn with_places(&self) -> impl Iterator<Item = (Place, &RunRecord)> {
        self.0.iter().map(|((_, place), run)| (*place, run.as_ref()))
    }
}

/// A borrowed run record that is cloned only when a list keeps it, and then only once for all lists.
pub(super) struct Shared<'a> {
    pub(super) run: &'a RunRecord,
    copy: OnceCell<Arc<RunRecord>>,
}

impl<'a> Shared<'a> {
    pub(super) fn new(run: &'a RunRecord) -> Self {
        Shared { run, copy: OnceCell::new() }
    }

    pub(super) fn get(&self) -> Arc<RunRecord> {
        // Drop these lists: a run may have thousands of entries in them, and reports show only their sums.
        let copy = || RunRecord {
            feedback: Vec::new(),
            tests: Vec::new(),
            assertions: Vec::new(),
            ..self.run.clone()
        };
        self.copy.get_or_init(|| Arc::new(copy())).clone()
    }
}
