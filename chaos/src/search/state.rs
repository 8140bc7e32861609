//! What all generators of a workload know.

use super::actions::{self, Action};
use super::ledger::{Ledger, RUN};
use super::listed::{self, ListedFault};
use super::{Scope, limits};
use crate::facts::machine_log::{Feature, Sighting};
use crate::faults::Source;
use crate::workload::Workload;
use crate::world::WorldKind;
use chaos_node::{NodeId, Rng};
use std::collections::{BTreeMap, BTreeSet};

/// Bounds the memory for a program whose file names are all different.
const MAX_FEATURES: usize = 5000;

/// A feature, with the first node of the role that has reached it.
pub(super) type Key = (NodeId, Feature);

pub(super) struct State {
    /// Its default rate is lowered when a run has built up a backlog.
    pub workload: Workload,
    pub world: WorldKind,
    pub scope: Scope,
    pub ledger: Ledger,
    pub faults: Vec<ListedFault>,
    /// The indexes of those that have caused a violation by themselves.
    pub blamed: BTreeSet<usize>,
    pub actions: Vec<Action>,
    /// The largest that the program accepts, once that is measured.
    pub value_size: Option<u32>,
    /// With the highest count of each in one run.
    pub reached: BTreeMap<Key, u64>,
    dealt: u64,
}

impl State {
    pub fn new(workload: &Workload, world: WorldKind, scope: Scope) -> State {
        let (faults, workload) = (listed::all(workload, world), workload.clone());
        let (actions, mut ledger) = (actions::all(&workload), Ledger::default());
        ledger.excluded = limits::describe(&workload, world, &faults, !actions.is_empty());
        let (blamed, value_size, reached, dealt) = Default::default();
        State {
            workload,
            world,
            scope,
            ledger,
            faults,
            blamed,
            actions,
            value_size,
            reached,
            dealt,
        }
    }

    /// Returns whether generators may use this sighting.
    pub fn reach(&mut self, Sighting { node, feature, count, .. }: &Sighting) -> bool {
        if self.reached.len() >= MAX_FEATURES || !(1..=self.workload.nodes).contains(&node.0) {
            return false;
        }
        let key = (listed::role_of(&self.workload, *node), feature.clone());
        self.reached.entry(key).and_modify(|most| *most = *count.max(most)).or_insert(*count);
        true
    }

    /// Deals out what all shards know of. Returns whether this one gets the next item.
    pub fn deal(&mut self) -> bool {
        self.dealt += 1;
        (self.dealt - 1) % self.scope.shards == self.scope.shard
    }

    /// Lists the runs that `-n auto` needs of a generator that has no end.
    pub fn add_runs(&mut self, generator: &'static str, count: u64) {
        // Its other generators begin only after `-n auto` has ended.
        if self.world == WorldKind::Sim {
            return;
        }
        for _ in 0..count {
            if self.deal() {
                self.ledger.add(generator, generator.to_owned(), RUN);
            }
        }
    }

    pub fn has_crash(&self, role: NodeId) -> bool {
        self.faults.iter().any(|fault| fault.role == role && fault.is_crash())
    }

    /// Whether a known violation will probably recur under this fault, and hide what follows.
    pub fn is_suspect(&self, fault: &ListedFault) -> bool {
        self.blamed.iter().map(|index| &self.faults[*index]).any(|blamed| {
            (blamed.label, blamed.role) == (fault.label, fault.role)
                && (fault.is_long || !blamed.is_long)
        })
    }

    /// The workload for a run that samples its faults. It mostly lacks those that fail by themselves, however brief.
    pub fn unexplained(&self, seed: u64) -> Workload {
        let blamed = self.blamed.iter().map(|index| &self.faults[*index]);
        let kinds =
            Vec::from_iter(blamed.filter(|fault| !fault.is_long).map(|fault| fault.form().kind()));
        let (mut workload, stays) =
            (self.workload.clone(), |source: &Source| !kinds.contains(&source.kind));
        if avoids_findings(seed) && workload.faults.iter().any(stays) {
            workload.faults.retain(stays);
        }
        workload
    }
}

/// One run in three keeps the faults of known findings, because other bugs may need them too.
pub(super) fn avoids_findings(seed: u64) -> bool {
    Rng::stream(seed, "known findings").below(3) > 0
}
