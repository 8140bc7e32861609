//! Shares the cost of a campaign among its generators, by weighted fair queueing.
//!
//! The next run goes to the plan generator whose cost, including that run and divided by its weight, is lowest. So an
//! expensive run waits until the other generators have spent a comparable share.

use super::generators::{Finished, PlanGenerator, Proposal};
use super::state::State;

pub(super) struct Share {
    name: &'static str,
    generator: Box<dyn PlanGenerator>,
    weight: u64,
    spent: u64,
    /// The total cost and the number of this generator's runs whose cost is known.
    known: (u64, u64),
}

impl Share {
    pub fn new(name: &'static str, weight: u64, generator: impl PlanGenerator + 'static) -> Share {
        Share { name, generator: Box::new(generator), weight, spent: 0, known: (0, 0) }
    }
}

/// The estimated cost that a generator was charged for a run, until the actual cost is known.
#[derive(Clone, Copy)]
pub(super) struct Charge {
    pub generator: &'static str,
    share: usize,
    estimate: u64,
}

/// The budget shares of all generators. In a tie, the earlier share gets the run.
pub(super) struct Schedule(pub Vec<Share>);

impl Schedule {
    /// The cost of all runs whose cost is final.
    pub fn total(&self) -> u64 {
        self.0.iter().map(|share| share.known.0).sum()
    }

    pub fn propose(
        &mut self,
        state: &State,
        seed: u64,
        is_eligible: impl Fn(&str) -> bool,
    ) -> Option<(Proposal, Charge)> {
        let runs = self.0.iter().map(|share| share.known.1).sum();
        let mean = self.total().checked_div(runs).unwrap_or(0);
        let mut queue = Vec::new();
        for (index, share) in self.0.iter().enumerate() {
            if is_eligible(share.name) {
                let usual = share.known.0.checked_div(share.known.1).unwrap_or(mean);
                let estimate = share.generator.next_cost(state, mean).unwrap_or(usual);
                queue.push(((share.spent + estimate) / share.weight, index, estimate));
            }
        }
        queue.sort_unstable();
        for (place, &(_, index, estimate)) in queue.iter().enumerate() {
            let share = &mut self.0[index];
            let Some(proposal) = share.generator.propose(state, seed) else { continue };
            let (generator, now) = (share.name, share.spent / share.weight);
            share.spent += estimate;
            // A generator that had nothing to propose must not save up budget, or it would monopolize later runs.
            for &(_, skipped, _) in &queue[..place] {
                let skipped = &mut self.0[skipped];
                skipped.spent = skipped.spent.max(now * skipped.weight);
            }
            return Some((proposal, Charge { generator, share: index, estimate }));
        }
        None
    }

    /// Replaces the estimate of a run by its cost.
    pub fn settle(&mut self, charge: Charge, cost: u64) {
        let share = &mut self.0[charge.share];
        share.spent = share.spent - charge.estimate + cost;
        share.known = (share.known.0 + cost, share.known.1 + 1);
    }

    pub fn observe(&mut self, state: &mut State, run: &Finished<'_>) {
        for share in &mut self.0 {
            share.generator.observe(state, run);
        }
    }
}
