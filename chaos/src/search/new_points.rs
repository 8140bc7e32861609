//! The part of the search that a verification needs: faults at the I/O points that a fix has added.
//!
//! A fix for lost data writes to files in new ways, and each of those can have a crash window of its own. The
//! counterexample knows nothing of them, and new runs reach one only by chance.

use super::generators::points;
use super::ledger::Status;
use super::listed::role_of;
use super::schedule::Schedule;
use super::state::{Key, State};
use super::{MIN_RUNS, Progress, RunResult, Scope, Search, Slot, feedback};
use crate::experiment::verification::{KnownPoints, PointSearch};
use crate::experiment::{Spent, vary};
use crate::facts::machine_log::{Feature, Sighting};
use crate::finding::Case;
use crate::plan::{Boot, Machine, Plan};
use crate::workload::Workload;
use crate::world::WorldKind;
use std::collections::BTreeSet;

/// What the failing program has reached.
#[derive(Clone)]
pub struct PointsBefore {
    /// With only the faults that the finding needs.
    pub workload: Workload,
    pub reached: Vec<Sighting>,
}

struct NewPoints {
    search: Search,
    known: BTreeSet<Key>,
    /// Each run has its boot and its date.
    counterexample: Plan,
    /// That of the next run. From [`MIN_RUNS`] on, a search proposes only what is pending.
    index: u64,
}

impl KnownPoints for PointsBefore {
    fn search(&self, counterexample: &Plan) -> Option<Box<dyn PointSearch>> {
        let mut workload = self.workload.clone();
        // An episode waits until the cluster is healthy, so the usual interval between faults does not matter.
        for source in &mut workload.faults {
            (source.has_default_interval, source.has_default_length) = (true, true);
        }
        let key = |seen: &Sighting| (role_of(&workload, seen.node), seen.feature.clone());
        let mut state =
            State::new(&workload, WorldKind::Exact, Scope { is_auto: true, ..Scope::WHOLE });
        // No action gets a run of its own here, so the points of runs with actions count like any others.
        state.actions.clear();
        if !points::applies(&state) {
            return None;
        }
        let schedule = Schedule(vec![points::open(&state)?]);
        Some(Box::new(NewPoints {
            search: Search::with(state, schedule),
            known: self.reached.iter().map(key).collect(),
            counterexample: counterexample.clone(),
            index: MIN_RUNS,
        }))
    }
}

impl PointSearch for NewPoints {
    fn observe(&mut self, case: &Case) {
        let workload = &self.search.state.workload;
        let mut reached = feedback(&case.plan, &case.execution);
        reached.retain(|seen| {
            matches!(seen.feature, Feature::Point(_))
                && (1..=workload.nodes).contains(&seen.node.0)
                && !self.known.contains(&(role_of(workload, seen.node), seen.feature.clone()))
        });
        let mut progress = Progress::default();
        progress.measure(case);
        progress.conclude(case.status(), Spent::default());
        let result = RunResult { plan: case.plan.clone(), reached, progress, failures: Vec::new() };
        self.search.fold(self.index - 1, Some(result));
    }

    fn propose(&mut self) -> Option<Plan> {
        while self.search.state.ledger.runs(Status::Pending) > 0 {
            let seed =
                vary::seed(self.counterexample.id.seed, &format!("new points {}", self.index));
            let slot = Slot { index: self.index, seed };
            self.index += 1;
            if let Some(plan) = self.search.propose(slot) {
                let mut plan = plan.with_boot(Boot::of(&self.counterexample).seed);
                if let Some(boot) = &mut plan.exact.boot {
                    boot.disks = boot.disks.max(self.search.disks());
                }
                let start = Machine::of(&self.counterexample).ordinary_start;
                let machine = Machine::ordinary(&plan, start);
                return Some(plan.on(machine));
            }
        }
        None
    }

    fn missed(&self) -> u64 {
        self.search.state.ledger.count(Status::Missed)
    }
}
