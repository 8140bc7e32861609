//! The state that all plan generators of a workload share.

use super::actions::{self, Action};
use super::ledger::{EntryId, Ledger, RUN, Status};
use super::listed::{self, ListedFault};
use super::memory::{Discovery, Memory};
use super::{Scope, limits};
use crate::experiment::limits::Amount;
use crate::facts::machine_log::{Feature, Sighting};
use crate::faults::Source;
use crate::limit::Limit;
use crate::plan::Plan;
use crate::workload::Workload;
use crate::world::WorldKind;
use chaos_node::{NodeId, Rng};
use std::collections::{BTreeMap, BTreeSet};

/// The most I/O points and assertions to remember. It bounds the memory for a program whose file names all differ.
const MAX_FEATURES: usize = 5000;

/// An I/O point or assertion, with the node role that reached it. A role is identified by its first node.
pub(super) type Key = (NodeId, Feature);

pub(super) struct State {
    /// The workload. The search lowers its default request rate if the first run builds up a backlog.
    pub workload: Workload,
    pub world: WorldKind,
    pub scope: Scope,
    pub ledger: Ledger,
    pub faults: Vec<ListedFault>,
    /// The indexes into `faults` of the faults that have caused a violation by themselves.
    pub blamed: BTreeSet<usize>,
    pub actions: Vec<Action>,
    /// The largest value size that the program accepts, once it has been measured.
    pub value_size: Option<u32>,
    /// The I/O points and assertions reached so far, each with its highest count in any one run.
    pub reached: BTreeMap<Key, u64>,
    /// The tightest limit of each kind that runs have exceeded.
    limits: Vec<Limit>,
    /// Whether the campaign continues the search of earlier nights.
    pub has_memory: bool,
    /// The I/O points of earlier nights, until they are listed.
    pub recalled: Vec<Discovery>,
    /// The listed I/O points, each with its entries.
    pub discoveries: Vec<(Discovery, Vec<EntryId>)>,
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
            limits: Vec::new(),
            has_memory: false,
            recalled: Vec::new(),
            discoveries: Vec::new(),
            dealt,
        }
    }

    /// Continues the search of earlier nights. It must precede the first entry of the list.
    pub fn recall(&mut self, memory: &Memory) {
        (self.has_memory, self.recalled) = (true, memory.points.clone());
        self.ledger.attempts.clone_from(&memory.attempts);
    }

    pub fn has_reference(&self) -> bool {
        self.has_memory && self.scope.shard == 0 && !self.workload.target.is_test()
    }

    pub fn add_limit(&mut self, limit: &Limit) {
        match self.limits.iter_mut().find(|known| known.is_same_kind(limit)) {
            Some(known) => *known = limit.min(known).clone(),
            None => self.limits.push(limit.clone()),
        }
    }

    /// The bounds that keep a run within the system's limits.
    pub fn bounds(&self) -> impl Iterator<Item = Amount> {
        self.limits.iter().map(Amount::within)
    }

    pub fn within_limits(&self, plan: Plan) -> Plan {
        self.bounds().fold(plan, |plan, bound| bound.fit(plan))
    }

    /// Records that a run reached an I/O point or assertion. Returns whether generators may aim faults at it.
    pub fn reach(&mut self, Sighting { node, feature, count, .. }: &Sighting) -> bool {
        if self.reached.len() >= MAX_FEATURES || !(1..=self.workload.nodes).contains(&node.0) {
            return false;
        }
        let key = (listed::role_of(&self.workload, *node), feature.clone());
        self.reached.entry(key).and_modify(|most| *most = *count.max(most)).or_insert(*count);
        true
    }

    /// Assigns work items to the shards round-robin. Returns whether this shard gets the next item.
    pub fn deal(&mut self) -> bool {
        self.dealt += 1;
        (self.dealt - 1) % self.scope.shards == self.scope.shard
    }

    /// Adds `count` runs to the to-do list of `-n auto`, for a generator that could propose runs forever.
    pub fn add_runs(&mut self, generator: &'static str, count: u64) {
        // In the simulator, the search starts writing plans only after `-n auto` has ended.
        if self.world == WorldKind::Sim {
            return;
        }
        for _ in 0..count {
            // Every shard lists all of these runs, so that each run has the same key in all shards.
            let id = self.ledger.add(generator, generator.to_owned(), RUN);
            if !self.deal() {
                self.ledger.set(id, Status::Excluded);
            }
        }
    }

    pub fn has_crash(&self, role: NodeId) -> bool {
        self.faults.iter().any(|fault| fault.role == role && fault.is_crash())
    }

    /// Whether this fault will probably trigger a known violation again, which would hide later faults of the run.
    pub fn is_suspect(&self, fault: &ListedFault) -> bool {
        self.blamed.iter().map(|index| &self.faults[*index]).any(|blamed| {
            (blamed.label, blamed.role) == (fault.label, fault.role)
                && (fault.is_long || !blamed.is_long)
        })
    }

    /// The workload for a run with sampled faults. For most seeds it omits faults known to fail even when brief.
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

/// Whether this run omits the faults of known findings. One run in three keeps them, because other bugs may need them.
pub(super) fn avoids_findings(seed: u64) -> bool {
    Rng::stream(seed, "known findings").below(3) > 0
}
