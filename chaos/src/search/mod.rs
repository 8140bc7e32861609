//! The search for failures: which plans a campaign runs.
//!
//! Each run has a number. The first strategy in [`STRATEGIES`] that claims it proposes its plan, and a run that none
//! claims gets the plan of its seed. Strategies observe results in the order of their numbers, and a proposal depends
//! only on runs that lie some way back. So the runs are the same however many execute at once.

mod allowed;
mod children;
mod ending;
mod feedback;
mod patterns;
mod repeats;
mod rotation;
mod startup;
mod sweep;
#[cfg(test)]
mod tests;
mod trials;

pub use feedback::feedback;
pub use patterns::churn_plan;
pub(crate) use patterns::simulated as simulated_patterns;
pub use sweep::{NAME as SWEEP, length as sweep_length};
pub use trials::{Found, Trials};

use crate::facts::machine_log::Sighting;
use crate::finding::Id;
use crate::plan::{Lineage, Plan};
use crate::workload::Workload;
use crate::world::WorldKind;
use repeats::Repeats;
use std::collections::BTreeMap;

/// Each returns None if it has nothing to try in a workload.
const STRATEGIES: [Open; 4] = [sweep::open, startup::open, patterns::open, children::open];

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
    repeats: Option<Repeats>,
    /// How many results the strategies have observed.
    observed: u64,
    /// Later ones, by index.
    results: BTreeMap<u64, (Plan, Vec<Sighting>)>,
}

impl Search {
    pub fn new(workload: &Workload, world: WorldKind) -> Search {
        let strategies = STRATEGIES.iter().filter_map(|open| open(workload, world));
        Search {
            strategies: strategies.collect(),
            repeats: Repeats::open(workload),
            ..Search::default()
        }
    }

    /// Whether it must get the result of every slot.
    pub fn observes(&self) -> bool {
        self.strategies.iter().any(|it| it.observes())
    }

    /// Whether the plan of this slot depends on results. Such slots must be proposed in order.
    pub fn depends(&self, slot: Slot) -> bool {
        self.strategies.iter().find(|it| it.claims(slot)).is_some_and(|it| it.depends(slot))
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
        while self.depends(slot) && self.observed < horizon(slot) {
            let (plan, reached) = self.results.remove(&self.observed).expect("the slot is ready");
            self.strategies.iter_mut().for_each(|it| it.observe(&plan, &reached));
            self.observed += 1;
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

    pub fn observe(&mut self, slot: Slot, plan: &Plan, reached: Vec<Sighting>) {
        if self.observes() {
            self.results
                .insert(slot.index, (Plan { clients: Vec::new(), ..plan.clone() }, reached));
        }
    }
}

/// A slot sees the results before this index. The distance grows, so that more and more runs can execute at once.
fn horizon(slot: Slot) -> u64 {
    slot.index.saturating_sub(1 + (slot.index / 8).min(256))
}
