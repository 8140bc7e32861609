//! The generator of ordinary runs, whose plans are sampled at random from their seeds.
//!
//! A run that only repeats a known finding costs time, and its failure hides later failures. So most runs leave out the
//! faults that trigger known findings.

use super::{Finished, PlanGenerator, Proposal};
use crate::finding::{Id, avoid};
use crate::search::schedule::Share;
use crate::search::state::{State, avoids_findings};
use crate::workload::draw;
use chaos_node::Nanos;
use std::collections::BTreeMap;

pub(in crate::search) const NAME: &str = "random faults";

struct Random {
    /// The workload's original time between operations, which a plan sampled from a seed alone has.
    every: Nanos,
    /// How many runs have had each failure.
    seen: BTreeMap<Id, u64>,
}

pub(super) fn open(state: &mut State, weight: u64, is_listed: bool) -> Share {
    if is_listed {
        state.add_runs(NAME, weight);
    }
    Share::new(NAME, weight, Random { every: state.workload.every, seen: BTreeMap::new() })
}

impl PlanGenerator for Random {
    fn propose(&mut self, state: &State, seed: u64) -> Option<Proposal> {
        let (workload, entry) = (&state.workload, state.ledger.next(NAME));
        // Avoid only failures that occurred twice: most of the faults before a single failure are unrelated to it.
        let repeated = self.seen.iter().filter(|(_, runs)| **runs > 1).map(|(id, _)| id);
        let known: Vec<&Id> = workload.accepted.keys().chain(repeated).collect();
        let has_findings = !known.is_empty() || !state.blamed.is_empty();
        if has_findings && workload.swarm && workload.expect.is_none() && avoids_findings(seed) {
            let mut plan = draw::plan(&state.unexplained(seed), seed);
            for id in known {
                avoid(&mut plan, id);
            }
            if plan.faults() != draw::plan(workload, seed).faults() {
                return Some(Proposal::new("other faults", Some(plan), entry));
            }
        }
        let plan = (workload.every != self.every).then(|| draw::plan(workload, seed));
        Some(Proposal::new("lighter load", plan, entry))
    }

    fn observe(&mut self, _: &mut State, run: &Finished<'_>) {
        for failure in &run.result.failures {
            *self.seen.entry(failure.clone()).or_default() += 1;
        }
    }
}
