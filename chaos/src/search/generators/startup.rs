//! Kills during the first startup, while a cluster of equal nodes elects its first leader and its members join.
//!
//! All other faults begin when the cluster serves. Services with roles get a late start from the sweep instead.

use super::{PlanGenerator, Proposal};
use crate::faults::{Fault, NodeSpec, kill};
use crate::plan::{Moment, PlannedFault, TargetKind};
use crate::search::allowed;
use crate::search::schedule::Share;
use crate::search::state::State;
use crate::workload::draw;
use chaos_node::{Nanos, NodeId, Rng};

const NAME: &str = "startup";
const MOST_KILLS: u64 = 3;

struct Startup {
    /// Each with its usual length.
    kills: Vec<(Fault, Nanos)>,
}

pub(super) fn open(state: &mut State, weight: u64) -> Option<Share> {
    let workload = &state.workload;
    let are_equal = match workload.target.kind() {
        TargetKind::Known => true,
        TargetKind::Commands(server) => server.roles.len() <= 1 && !server.client.is_none(),
        TargetKind::Program(_) | TargetKind::Containers(_) | TargetKind::Test(_) => false,
    };
    let nodes = workload.sizes().into_iter().min().filter(|nodes| are_equal && *nodes > 1)?;
    let mut kills = Vec::new();
    for allowed in allowed::all(workload).iter().filter(|it| it.source.kind == kill::KIND.name) {
        let victims = (1..=nodes).map(NodeId).map(NodeSpec::Node).chain([NodeSpec::All]);
        let forms = victims.filter_map(|victims| allowed.on(victims).pop());
        kills.extend(forms.map(|fault| (fault, allowed.source.lasts)));
    }
    if kills.is_empty() {
        return None;
    }
    state.add_runs(NAME, nodes.into());
    Some(Share::new(NAME, weight, Startup { kills }))
}

impl PlanGenerator for Startup {
    fn propose(&mut self, state: &State, seed: u64) -> Option<Proposal> {
        let (workload, rng) = (draw::choose(&state.workload, seed), &mut Rng::stream(seed, NAME));
        let (mut faults, mut at) = (Vec::new(), Nanos::ZERO);
        for _ in 0..rng.within(1..=MOST_KILLS) {
            let (fault, usual) = rng.pick(&self.kills)?.clone();
            // A cluster forms within milliseconds or seconds, so each order of magnitude is equally likely.
            at += Nanos::from_millis(1 << rng.within(0..=9)) * rng.within(100..=200) / 100;
            let lasts = usual * rng.within(10..=150) / 100;
            if at + lasts <= workload.duration {
                let draw = rng.next_u64();
                faults.push(PlannedFault { at, when: Moment::Startup, lasts, fault, draw });
            }
            at += lasts;
        }
        let plan = (!faults.is_empty()).then(|| draw::with_faults(&workload, seed, faults));
        Some(Proposal::new(NAME, plan, state.ledger.next(NAME)))
    }
}
