//! The reference run: every night executes the same plan, so that times can be compared like with like.

use super::{PlanGenerator, Proposal};
use crate::experiment::median_latency;
use crate::facts::Recorded;
use crate::plan::Plan;
use crate::search::schedule::Share;
use crate::search::situation::{self, Situation, Victim};
use crate::search::state::State;
use crate::workload::draw;
use chaos_node::{Nanos, fnv1a};
use chaos_property::FaultRecord;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

pub const NAME: &str = "reference";
/// The index of the reference run. The first run has the plan of its seed.
pub(in crate::search) const INDEX: u64 = 1;
const SEED: u64 = 1;
/// How often each fault is injected. One time to recover says little, because an election has random timeouts.
pub const ROUNDS: usize = 3;
/// The maximum number of faults whose recovery is timed.
const MAX_FAULTS: usize = 3;

/// What a reference run has measured besides its times to recover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reference {
    /// A hash of the operations and faults, which change with the workload.
    pub plan: String,
    /// The median duration of the successful operations that met no fault.
    pub latency: Option<Nanos>,
}

/// Whether this is the plan of a night's reference run.
pub fn is_reference(plan: &Plan) -> bool {
    plan.id.lineage.as_ref().is_some_and(|lineage| lineage.strategy == NAME)
}

struct Once {
    is_done: bool,
}

pub(super) fn open(state: &State) -> Option<Share> {
    state.has_reference().then(|| Share::new(NAME, 1, Once { is_done: false }))
}

impl PlanGenerator for Once {
    fn propose(&mut self, state: &State, _: u64) -> Option<Proposal> {
        if std::mem::replace(&mut self.is_done, true) {
            return None;
        }
        let plan = script(state).unwrap_or_else(|| draw::plan(&state.workload, SEED));
        Some(Proposal::new(NAME, Some(plan), None))
    }
}

/// Repeats the first kind of brief outage, which is usually a kill, at each role. Then each other kind of outage occurs once in
/// its long form, so that even the shortest night tests it.
fn script(state: &State) -> Option<Plan> {
    let outages = state.faults.iter().enumerate().filter(|(_, fault)| {
        fault.has_episodes && fault.victim == Victim::Leader && fault.form().silences()
    });
    let (long, brief): (Vec<_>, Vec<_>) = outages.partition(|(_, fault)| fault.is_long);
    let label = brief.first()?.1.label;
    let timed = brief.iter().filter(|(_, fault)| fault.label == label).take(MAX_FAULTS);
    let mut kinds = BTreeSet::from([label]);
    let others = long.iter().filter(|(_, fault)| kinds.insert(fault.label));
    let faults = timed.flat_map(|fault| [fault; ROUNDS]).chain(others);
    let episodes = faults.map(|&(fault, _)| Situation::usual(fault).episode(state, SEED));
    situation::plan(state, &Vec::from_iter(episodes), SEED)
}

impl Reference {
    pub(in crate::search) fn of(plan: &Plan, execution: &Recorded) -> Reference {
        let content = (plan.nodes, plan.script(), plan.faults(), &plan.load.clients);
        let content = serde_json::to_vec(&content).expect("a plan is plain data");
        let is_calm = |call: Nanos, end: Nanos| {
            let meets = |fault: &FaultRecord| {
                fault.attempted <= end && fault.ended.is_none_or(|over| call <= over)
            };
            end > call && !execution.faults.iter().any(meets)
        };
        Reference {
            plan: format!("{:016x}", fnv1a(&content)),
            latency: median_latency(execution, is_calm),
        }
    }
}
