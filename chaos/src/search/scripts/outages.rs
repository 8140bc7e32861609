//! Independent outages: each victim gets a fault with its own start and its own length, of any order of magnitude.
//!
//! So nodes return at different times, outages overlap, and some outlast a timeout. The steps ignore who leads.

use super::builder::all;
use super::episodes::Run;
use crate::faults::{Fault, NodeSpec, ladder};
use crate::plan::Plan;
use crate::plan::script::{NodeRef, Selection};
use crate::search::limits;
use crate::search::listed::ListedFault;
use crate::search::situation::Victim;
use crate::search::state::State;
use crate::workload::draw;
use chaos_node::{Nanos, NodeId, Rng};

const ROUNDS: u64 = 4;
const SHORTEST: Nanos = Nanos::from_millis(30);
const LONGEST: Nanos = Nanos::from_secs(120);

/// The faults that keep a node away for as long as they last.
pub(in crate::search) fn candidates(state: &State) -> Vec<&ListedFault> {
    let suits =
        |fault: &&ListedFault| fault.is_long && !fault.is_spaced && fault.victim == Victim::Leader;
    // The generator `amounts` already tests long outages of a single-node system.
    let is_possible = state.workload.nodes > 1
        && limits::of_minutes(&state.workload, state.world).is_none()
        && (state.workload.target.is_election() || limits::of_episodes(&state.workload).is_none())
        && limits::of_scripts(&state.workload).is_none();
    state.faults.iter().filter(|_| is_possible).filter(suits).collect()
}

pub(in crate::search) fn plan(state: &State, seed: u64) -> Option<Plan> {
    let (workload, rng) = (draw::choose(&state.workload, seed), &mut Rng::stream(seed, "outages"));
    let (faults, mut run) = (candidates(state), Run::new(state, &workload, NodeId(1), seed)?);
    let may_kill_all = state.faults.iter().any(ListedFault::kills_all);
    let has_clients = !workload.target.is_clientless();
    for round in 0..ROUNDS {
        run.builder.mark("outages", round, ROUNDS);
        let mut now = Nanos::ZERO;
        for (time, node, fault) in edges(&faults, may_kill_all, rng) {
            if has_clients && time > now {
                run.builder.probe(&all(), time - now, |builder, _| builder.mixed(1).remove(0));
            }
            if time > now {
                run.builder.wait(time - now);
            }
            if has_clients && rng.below(2) == 0 {
                let writes = run.builder.lasting_writes(3);
                run.builder.load(writes, all());
                run.builder.wait(ladder(Nanos(100_000), Nanos::from_millis(10), rng));
            }
            let on = Selection { nodes: vec![NodeRef::Spec(NodeSpec::Node(node))], ..all() };
            match fault {
                Some(fault) => run.builder.inject(&fault, Some(on), &format!("outage-{node}")),
                None => run.builder.end(&format!("outage-{node}")),
            }
            now = time;
        }
        run.builder.wait(ladder(Nanos::from_secs(1), LONGEST / 4, rng));
        if has_clients {
            run.demand_service(&all());
        }
    }
    Some(run.builder.finish(seed))
}

/// Samples one round of outages, as their starts (with a fault) and ends (`None`) by time. Half have one victim.
fn edges(
    faults: &[&ListedFault],
    may_kill_all: bool,
    rng: &mut Rng,
) -> Vec<(Nanos, NodeId, Option<Fault>)> {
    let mut nodes = Vec::from_iter(faults.iter().flat_map(|fault| fault.replicas.clone()));
    nodes.sort_unstable();
    nodes.dedup();
    rng.shuffle(&mut nodes);
    let counts = [1, 1, nodes.len(), rng.within(1..=nodes.len() as u64) as usize];
    nodes.truncate(counts[rng.below(4) as usize]);
    let weight = |fault: &&&ListedFault| if fault.form().silences() { 3 } else { 1 };
    let weighted = Vec::from_iter(faults.iter().flat_map(|fault| vec![*fault; weight(&fault)]));
    let (usual, mut edges) = (rng.pick(&weighted).map(|fault| fault.label), Vec::new());
    for node in nodes {
        let mut own = weighted.clone();
        // A system that keeps its data in memory survives only the kills that its workload allows.
        let may_kill = may_kill_all || edges.is_empty();
        own.retain(|fault| fault.replicas.contains(&node) && (may_kill || !fault.form().kills()));
        if rng.below(10) < 7 && own.iter().any(|fault| Some(fault.label) == usual) {
            own.retain(|fault| Some(fault.label) == usual);
        }
        let is_first = edges.is_empty() || rng.below(10) < 6;
        let start = if is_first { Nanos::ZERO } else { ladder(SHORTEST, LONGEST / 4, rng) };
        let Some(fault) = rng.pick(&own) else { continue };
        edges.push((start, node, Some(fault.form().clone())));
        edges.push((start + ladder(SHORTEST, LONGEST, rng), node, None));
    }
    edges.sort_by_key(|(time, ..)| *time);
    edges
}
