//! The simulator as a [`World`]: each thread executes one plan at a time.

use super::{execute_recorded, execute_unless};
use crate::world::{Batch, World, WorldKind, on_threads};
use chaos_plan::facts::Recorded;
use chaos_plan::plan::Plan;
use chaos_plan::targets::Targets;
use chaos_property::given_up;
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

/// Executes plans in virtual time.
pub struct Simulator<'a> {
    pub targets: &'a Targets,
    pub threads: usize,
    /// The longest that a run may take, in real time.
    pub run_timeout: Option<Duration>,
}

impl Simulator<'_> {
    /// Returns nothing if the run is cancelled.
    fn run(&self, plan: &Plan, cancelled: &dyn Fn() -> bool) -> Option<Recorded> {
        let began = Instant::now();
        let timeout = || self.run_timeout.filter(|limit| began.elapsed() >= *limit);
        let ended = execute_unless(plan, self.targets, &|| timeout().is_some() || cancelled());
        ended.or_else(|| {
            let trouble = given_up(timeout().filter(|_| !cancelled())?.into());
            Some(Recorded::inconclusive(trouble))
        })
    }
}

impl World for Simulator<'_> {
    fn kind(&self) -> WorldKind {
        WorldKind::Sim
    }

    fn jobs(&self) -> usize {
        self.threads
    }

    fn execute(&self, batch: &dyn Batch) {
        on_threads(batch, self.threads, &|number, plan| {
            if let Some(execution) = self.run(&plan, &|| batch.is_cancelled(number)) {
                batch.ended(number, plan, execution);
            }
            ControlFlow::Continue(())
        });
    }

    /// Executes the plan again and records all messages.
    ///
    /// # Panics
    /// If the second execution differs: either the simulator or the node is not deterministic, and
    /// the run could not be replayed.
    fn record(&self, plan: &Plan, execution: Recorded) -> Recorded {
        if execution.trace_hash.is_none() {
            // It did not come to its end.
            return execution;
        }
        let recorded = execute_recorded(plan, self.targets);
        let same =
            recorded.trace_hash == execution.trace_hash && recorded.history == execution.history;
        assert!(same, "seed {} gave two different executions", plan.id.seed);
        recorded
    }
}
