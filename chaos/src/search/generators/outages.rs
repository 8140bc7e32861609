//! The runs of [independent outages](crate::search::scripts::outages).

use super::{PlanGenerator, Proposal};
use crate::search::schedule::Share;
use crate::search::scripts::outages;
use crate::search::state::State;

const NAME: &str = "outages";
const RUNS: u64 = 3;

struct Outages;

pub(super) fn open(state: &mut State, weight: u64) -> Option<Share> {
    if outages::candidates(state).is_empty() {
        return None;
    }
    state.add_runs(NAME, RUNS);
    Some(Share::new(NAME, weight, Outages))
}

impl PlanGenerator for Outages {
    fn propose(&mut self, state: &State, seed: u64) -> Option<Proposal> {
        let (plan, entry) = (outages::plan(state, seed), state.ledger.next(NAME));
        (plan.is_some() || entry.is_some()).then(|| Proposal::new(NAME, plan, entry))
    }
}
