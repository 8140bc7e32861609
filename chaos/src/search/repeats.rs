//! Spends fewer runs on what only repeats a known finding.
//!
//! Such a run costs time, and its failure hides later ones. So two of three random runs leave out the faults that a known
//! finding needs. The other runs, the sweep and patterns keep them, because other bugs may need them too.

use super::Slot;
use crate::finding::{Id, avoid};
use crate::plan::Plan;
use crate::workload::{Workload, draw};
use std::collections::BTreeMap;

pub(super) const NAME: &str = "other faults";

/// A failure is known once so many runs have had it with the same suspects.
const REPEATS: usize = 2;
/// Earlier runs wait for no result.
const FIRST: u64 = 8;

pub(super) struct Repeats {
    workload: Workload,
    /// The lowest indexes of the runs with each failure.
    seen: BTreeMap<Id, Vec<u64>>,
}

/// A slot sees the failures before this index. It lies far back, so that runs seldom wait.
pub(super) fn horizon(slot: Slot) -> u64 {
    if slot.index < FIRST { 0 } else { slot.index / 2 }
}

impl Repeats {
    pub(super) fn open(workload: &Workload) -> Option<Repeats> {
        let applies = workload.expect.is_none() && workload.sampling.has_patterns()
            // Resumed campaigns of earlier releases left faults out in spite of `swarm: false`.
            && (workload.swarm || !workload.sampling.has_list());
        applies.then(|| Repeats { workload: workload.clone(), seen: BTreeMap::new() })
    }

    pub(super) fn observe(&mut self, slot: Slot, failure: Id) {
        let indexes = self.seen.entry(failure).or_default();
        indexes.push(slot.index);
        indexes.sort_unstable();
        indexes.truncate(REPEATS);
    }

    /// None if the slot keeps the plan of its seed.
    pub(super) fn propose(&self, slot: Slot) -> Option<Plan> {
        let is_repeated =
            |indexes: &[u64]| indexes.get(REPEATS - 1).is_some_and(|it| *it < horizon(slot));
        let repeated =
            self.seen.iter().filter(|(_, indexes)| is_repeated(indexes)).map(|(id, _)| id);
        let known: Vec<&Id> = self.workload.accepted.keys().chain(repeated).collect();
        if known.is_empty() || slot.index.is_multiple_of(3) {
            return None;
        }
        let mut plan = draw::plan(&self.workload, slot.seed);
        let faults = plan.faults.len();
        for id in known {
            avoid(&mut plan, id);
        }
        (plan.faults.len() < faults).then_some(plan)
    }
}
