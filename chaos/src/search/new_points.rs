//! To verify a fix, this search injects faults at the I/O points (file changes and sends) that the fix has added.
//!
//! A fix for lost data writes to files in new ways, and each new write can have its own crash window. The
//! counterexample does not aim at those windows, and random runs hit them only by chance.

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

/// The I/O points that the program reached before the fix.
#[derive(Clone)]
pub struct PointsBefore {
    /// The workload, restricted to the faults that are needed to reproduce the finding.
    pub workload: Workload,
    pub reached: Vec<Sighting>,
}

struct NewPoints {
    search: Search,
    known: BTreeSet<Key>,
    /// The failing plan, whose boot seed and start date each new run reuses.
    counterexample: Plan,
    /// The index of the next run. It starts at [`MIN_RUNS`], from where a search proposes only its pending entries.
    index: u64,
}

impl KnownPoints for PointsBefore {
    fn search(&self, counterexample: &Plan) -> Option<Box<dyn PointSearch>> {
        let mut workload = self.workload.clone();
        // The script waits for a healthy cluster after each fault, so the workload's fault timing can be ignored.
        for source in &mut workload.faults {
            (source.has_default_interval, source.has_default_length) = (true, true);
        }
        let key = |seen: &Sighting| (role_of(&workload, seen.node), seen.feature.clone());
        let mut state =
            State::new(&workload, WorldKind::Exact, Scope { is_auto: true, ..Scope::WHOLE });
        // Operator actions get no runs of their own here, so treat the I/O points that they cause like any others.
        state.actions.clear();
        if !points::applies(&state) {
            return None;
        }
        let schedule = Schedule(vec![points::open(&mut state)?]);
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

    fn pending(&self) -> u64 {
        self.search.state.ledger.count(Status::Pending)
    }
}
