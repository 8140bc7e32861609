//! The sources of plans, and their weights.

mod amounts;
mod children;
mod ending;
mod outages;
pub(super) mod points;
pub(super) mod random;
mod sequences;
pub(super) mod situations;

use super::feedback::RunResult;
use super::ledger::EntryId;
use super::schedule::Share;
use super::scripts::Family;
use super::situation::Data;
use super::state::State;
use crate::plan::Plan;

/// It sees no run number, clock or other generator.
pub(super) trait PlanGenerator: Send {
    /// It must take one of its pending entries if it has any.
    fn propose(&mut self, state: &State, seed: u64) -> Option<Proposal>;

    /// The cost of its next run, unless that is about the same as of its earlier ones. `mean` is that of all runs.
    fn next_cost(&self, _state: &State, _mean: u64) -> Option<u64> {
        None
    }

    /// Takes the result of any run, and lists the entries that it has revealed.
    fn observe(&mut self, _state: &mut State, _run: &Finished<'_>) {}
}

pub(super) struct Proposal {
    /// None leaves the run to its seed.
    pub plan: Option<Plan>,
    /// Names the run in reports.
    pub strategy: &'static str,
    pub parent: Option<u64>,
    /// One for each of its first episodes.
    pub tries: Vec<EntryId>,
    pub data: Data,
}

impl Proposal {
    fn new(strategy: &'static str, plan: Option<Plan>, entry: Option<EntryId>) -> Proposal {
        Proposal { plan, strategy, parent: None, tries: Vec::from_iter(entry), data: Data::Tiny }
    }
}

/// A result, with what its run was to try.
pub(super) struct Finished<'a> {
    pub result: &'a RunResult,
    pub tries: &'a [EntryId],
    pub data: Data,
}

/// Those that have anything to try in this workload.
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
    // Only seeds inject some faults, and in the protocols that chaos hosts they aim at the events of nodes.
    let weight = if super::listed::are_all(state) { 2 } else { 12 };
    shares.push(random::open(state, weight, !shares.is_empty()));
    shares
}
