//! The search for failures: which plans a campaign runs.
//!
//! Each run has a number. Unless the [`list`] takes it, the first strategy in [`STRATEGIES`] that claims it proposes its
//! plan. Other runs get the plans of their seeds, without the faults that only lead to [`repeats`].
//!
//! Strategies observe results in the order of their numbers, and a proposal depends
//! only on runs that lie some way back. So the runs are the same however many execute at once.

mod allowed;
mod children;
mod ending;
mod feedback;
mod list;
mod patterns;
mod repeats;
mod rotation;
mod situation;
mod startup;
mod sweep;
#[cfg(test)]
mod tests;

pub(crate) use feedback::patterns_begun;
pub use feedback::{Progress, feedback};
pub use list::NAME as LIST;
pub(crate) use patterns::simulated as simulated_patterns;
pub use sweep::{NAME as SWEEP, length as sweep_length};

use crate::diagnostic::Diagnostic;
use crate::facts::machine_log::Sighting;
use crate::finding::Id;
use crate::plan::{Lineage, Plan};
use crate::workload::Workload;
use crate::world::WorldKind;
use list::List;
use repeats::Repeats;
use std::collections::BTreeMap;

/// Each returns None if it has nothing to try in a workload.
const STRATEGIES: [Open; 4] = [sweep::open, startup::open, patterns::open, children::open];

/// The fewest runs of a campaign that ends with its list. Each other strategy has a turn among them.
pub const MIN_RUNS: u64 = 12;

type Open = fn(&Workload, WorldKind) -> Option<Box<dyn Strategy>>;

/// The place of a run.
#[derive(Clone, Copy, Debug)]
pub struct Slot {
    /// In the whole campaign, from 0. Saved failures after the first run do not count.
    pub number: u64,
    /// The same among the runs of this shard.
    pub index: u64,
    pub seed: u64,
}

trait Strategy: Send {
    fn name(&self) -> &'static str;

    fn claims(&self, slot: Slot) -> bool;

    fn precedes_list(&self) -> bool {
        false
    }

    /// A plan and the id of its parent. None leaves the slot to its seed.
    fn propose(&mut self, slot: Slot) -> Option<(Plan, Option<u64>)>;

    /// Whether it needs results.
    fn observes(&self) -> bool {
        false
    }

    /// Whether the plan of a slot that it claims depends on them.
    fn depends(&self, _slot: Slot) -> bool {
        self.observes()
    }

    fn observe(&mut self, _plan: &Plan, _reached: &[Sighting]) {}
}

/// The search in one workload. The default one leaves all runs to their seeds.
#[derive(Default)]
pub struct Search {
    strategies: Vec<Box<dyn Strategy>>,
    list: Option<List>,
    /// What the workload rules out.
    limits: Vec<String>,
    /// The runs that complete its sweep.
    sweep: u64,
    repeats: Option<Repeats>,
    /// How many results the strategies have observed.
    observed: u64,
    /// Later ones, by index.
    results: BTreeMap<u64, (Plan, Vec<Sighting>, Progress)>,
}

impl Search {
    pub fn new(workload: &Workload, world: WorldKind) -> Search {
        Search::of_shard(workload, world, 0, 1)
    }

    /// `shard` counts from 0.
    pub fn of_shard(workload: &Workload, world: WorldKind, shard: usize, shards: usize) -> Search {
        let strategies = STRATEGIES.iter().filter_map(|open| open(workload, world));
        Search {
            strategies: strategies.collect(),
            list: List::open(workload, world, shard, shards),
            limits: list::limits::describe(workload, world),
            sweep: sweep_length(workload, world).1,
            repeats: Repeats::open(workload),
            ..Search::default()
        }
    }

    /// Leaves the runs of its list to the other strategies.
    #[must_use]
    pub fn without_list(self) -> Search {
        Search { list: None, ..self }
    }

    /// Whether it must get the result of every slot.
    pub fn observes(&self) -> bool {
        self.list.is_some() || self.strategies.iter().any(|it| it.observes())
    }

    /// Whether the plan of this slot depends on results. Such slots must be proposed in order.
    pub fn depends(&self, slot: Slot) -> bool {
        self.is_listed(slot)
            || self.strategies.iter().find(|it| it.claims(slot)).is_some_and(|it| it.depends(slot))
    }

    fn is_listed(&self, slot: Slot) -> bool {
        self.list.as_ref().is_some_and(|list| list.claims(slot))
            && !self
                .strategies
                .iter()
                .any(|strategy| strategy.precedes_list() && strategy.claims(slot))
    }

    /// Whether the first run should be followed by [`values`](crate::experiment::values).
    pub fn needs_value_size(&self) -> bool {
        self.list.as_ref().is_some_and(List::needs_value_size)
    }

    /// About how many runs from this slot on complete the list or the sweep, and 0 exactly if they are done. The slot
    /// must [be ready](Search::is_ready).
    pub fn runs_left(&mut self, slot: Slot) -> u64 {
        self.catch_up(slot);
        self.sweep
            .max(MIN_RUNS)
            .saturating_sub(slot.number)
            .max(self.list.as_ref().map_or(0, List::runs_left))
    }

    /// Says what was tried, what is left, and what was ruled out.
    pub fn conclude(mut self) -> Vec<Diagnostic> {
        let mut diagnostics = Vec::new();
        if let Some(mut list) = self.list {
            // New points of the last runs do not reopen a list that has ended its campaign.
            let is_open = list.runs_left() > 0;
            for (index, (_, reached, progress)) in self.results {
                list.observe(index, if is_open { &reached } else { &[] }, &progress);
            }
            diagnostics.push(list.summary());
            self.limits.extend(list.value_limit());
        }
        if !self.limits.is_empty() {
            diagnostics.push(Diagnostic::SearchLimited { limits: self.limits });
        }
        diagnostics
    }

    /// Passes on the results that the slot depends on.
    fn catch_up(&mut self, slot: Slot) {
        while self.depends(slot) && self.observed < horizon(slot) {
            let (plan, reached, progress) =
                self.results.remove(&self.observed).expect("the slot is ready");
            for strategy in &mut self.strategies {
                strategy.observe(&plan, &reached);
            }
            if let Some(list) = &mut self.list {
                list.observe(self.observed, &reached, &progress);
            }
            self.observed += 1;
        }
    }

    /// Whether it has all results that this slot depends on.
    pub fn is_ready(&self, slot: Slot) -> bool {
        let horizon = match self.depends(slot) {
            true => horizon(slot),
            false if self.observes() => repeats::horizon(slot),
            false => 0,
        };
        (self.observed..horizon).all(|it| self.results.contains_key(&it))
    }

    /// None if the slot gets the plan of its seed. It must [be ready](Search::is_ready).
    pub fn propose(&mut self, slot: Slot) -> Option<Plan> {
        self.catch_up(slot);
        if self.is_listed(slot)
            && let Some(plan) = self.list.as_mut()?.propose(slot)
        {
            let lineage = Lineage { id: slot.seed, strategy: LIST.to_owned(), parent: None };
            return Some(Plan { lineage: Some(lineage), ..plan });
        }
        let strategy = self.strategies.iter_mut().find(|it| it.claims(slot));
        let (name, (plan, parent)) =
            match strategy.and_then(|it| Some((it.name(), it.propose(slot)?))) {
                Some(proposed) => proposed,
                None => (repeats::NAME, (self.repeats.as_ref()?.propose(slot)?, None)),
            };
        Some(Plan {
            lineage: Some(Lineage { id: slot.seed, strategy: name.to_owned(), parent }),
            ..plan
        })
    }

    /// Precedes [`Search::observe`] for each failure of a run.
    pub fn observe_failure(&mut self, slot: Slot, failure: &Id) {
        if self.observes()
            && let Some(repeats) = &mut self.repeats
        {
            repeats.observe(slot, failure.clone());
        }
    }

    pub fn observe(&mut self, slot: Slot, plan: &Plan, reached: Vec<Sighting>, progress: Progress) {
        if self.observes() {
            self.results.insert(
                slot.index,
                (Plan { clients: Vec::new(), ..plan.clone() }, reached, progress),
            );
        }
    }
}

/// A slot sees the results before this index. The distance grows, so that more and more runs can execute at once.
fn horizon(slot: Slot) -> u64 {
    slot.index.saturating_sub(1 + (slot.index / 8).min(256))
}
