//! The sources of plans, and their weights.

mod amounts;
mod children;
mod ending;
mod outages;
pub(super) mod points;
pub(super) mod random;
pub(super) mod reference;
mod sequences;
pub(super) mod situations;

use super::feedback::RunResult;
use super::ledger::EntryId;
use super::schedule::Share;
use super::scripts::Family;
use super::situation::Data;
use super::state::State;
use crate::plan::Plan;

/// A strategy for writing plans. It sees no run number, clock or other generator.
pub(super) trait PlanGenerator: Send {
    /// Proposes the next run. If this generator has pending entries in the to-do list, the run must try one of them.
    fn propose(&mut self, state: &State, seed: u64) -> Option<Proposal>;

    /// The cost of the next run, or `None` if it is like this generator's earlier runs. `mean` is over all runs.
    fn next_cost(&self, _state: &State, _mean: u64) -> Option<u64> {
        None
    }

    /// Learns from the result of any generator's run, and may add entries to the to-do list.
    fn observe(&mut self, _state: &mut State, _run: &Finished<'_>) {}
}

pub(super) struct Proposal {
    /// `None` means that the plan is sampled from the run's seed.
    pub plan: Option<Plan>,
    /// Names the run in reports.
    pub strategy: &'static str,
    pub parent: Option<u64>,
    /// The to-do entries that the run tries, in the order in which its script gets to them.
    pub tries: Vec<EntryId>,
    pub data: Data,
}

impl Proposal {
    fn new(strategy: &'static str, plan: Option<Plan>, entry: Option<EntryId>) -> Proposal {
        Proposal { plan, strategy, parent: None, tries: Vec::from_iter(entry), data: Data::Tiny }
    }
}

/// The result of a run, with the to-do entries that the run was to try.
pub(super) struct Finished<'a> {
    pub result: &'a RunResult,
    pub tries: &'a [EntryId],
    pub data: Data,
}

/// Creates the generators that have anything to try in this workload, each with its share of the budget.
pub(super) fn open(state: &mut State) -> Vec<Share> {
    let is_election = state.workload.target.is_election();
    let all = [
        sequences::open(state, Family::Churn, if is_election { 3 } else { 10 }),
        situations::open(state, 6),
        sequences::open(state, Family::Deck, 3),
        points::open(state),
        amounts::open(state, 2),
        sequences::open(state, Family::CrashLoop, if state.workload.nodes == 1 { 5 } else { 2 }),
        outages::open(state, if is_election { 3 } else { 1 }),
    ];
    let mut shares = Vec::from_iter(all.into_iter().flatten());
    // Random runs get more weight if scripts cannot inject some faults, or cannot aim at a hosted protocol's events.
    let weight = if super::listed::are_all(state) { 2 } else { 12 };
    shares.push(random::open(state, weight, !shares.is_empty()));
    shares.extend(reference::open(state));
    shares
}
