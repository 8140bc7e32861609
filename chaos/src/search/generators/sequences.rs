//! The runs of one family of [scripts](crate::search::scripts).

use super::{Finished, PlanGenerator, Proposal};
use crate::facts::machine_log::Feature;
use crate::plan::IoPoint;
use crate::search::MIN_RUNS;
use crate::search::schedule::Share;
use crate::search::scripts::{self, Family, Scripts};
use crate::search::state::State;
use crate::workload::Workload;
use chaos_node::NodeId;

struct Sequences {
    name: &'static str,
    family: Family,
    /// The number of runs that this generator has proposed so far.
    turn: u64,
    points: Vec<(NodeId, IoPoint, u64)>,
}

pub(super) fn open(state: &mut State, family: Family, weight: u64) -> Option<Share> {
    if !family.applies(&state.workload, state.world) {
        return None;
    }
    let (name, runs) = match family {
        // Bugs of consensus need many runs.
        Family::Churn if !state.workload.target.is_election() => ("churn", 2 * MIN_RUNS),
        Family::Churn => ("churn", MIN_RUNS / 2),
        Family::Deck => ("fault sequences", scripts::DECK.len() as u64),
        Family::CrashLoop => ("crash loops", 0),
    };
    state.add_runs(name, runs);
    // Shards begin with different sequences.
    let (turn, points) = (state.scope.shard, Vec::new());
    Some(Share::new(name, weight, Sequences { name, family, turn, points }))
}

impl PlanGenerator for Sequences {
    fn propose(&mut self, state: &State, seed: u64) -> Option<Proposal> {
        let entry = state.ledger.next(self.name);
        // Over several nights, an entry's number selects its sequence. The first pass of the deck differs from later ones.
        let listed = entry.filter(|_| state.has_memory).map(|id| &state.ledger[id]);
        let turn = listed.map_or(self.turn, |entry| {
            entry.number
                + entry.earlier.map_or(0, |attempt| attempt.night * scripts::DECK.len() as u64)
        });
        let plan = |workload: &Workload| {
            let scripts = Scripts { workload, world: state.world, points: &self.points };
            scripts.plan(self.family, turn, seed)
        };
        let plan = plan(&state.unexplained(seed)).or_else(|| plan(&state.workload));
        self.turn += u64::from(plan.is_some());
        (plan.is_some() || entry.is_some()).then(|| Proposal::new(self.name, plan, entry))
    }

    fn observe(&mut self, state: &mut State, _: &Finished<'_>) {
        if !matches!(self.family, Family::CrashLoop) {
            return;
        }
        let was_empty = std::mem::take(&mut self.points).is_empty();
        for ((role, feature), count) in &state.reached {
            if let Feature::Point(point) = feature
                && (!point.is_between_messages() && state.has_crash(*role))
            {
                self.points.push((*role, IoPoint { occurrence: 1, ..point.clone() }, *count));
            }
        }
        if was_empty && !self.points.is_empty() {
            state.add_runs(self.name, MIN_RUNS / 2);
        }
    }
}
