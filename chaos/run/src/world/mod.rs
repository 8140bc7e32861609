//! Executes plans.
//!
//! Campaigns, replays, shrinking and the search for mutants only know the trait [`World`].
//! [`sim`] executes plans in virtual time. The tool also executes them on real processes.

pub mod sim;
#[allow(clippy::disallowed_methods, reason = "an edge: it starts threads")]
mod threads;
pub mod troubles;

pub use chaos_plan::faults::Storage;
pub use chaos_plan::world_kind::WorldKind;
pub use threads::on_threads;

use crate::driver::{Overdue, RunStatus};
use chaos_node::Nanos;
use chaos_plan::facts::Recorded;
use chaos_plan::plan::Plan;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

/// The files of the host that an exact run opened.
pub type OpenedFiles = BTreeSet<PathBuf>;

/// Executes plans.
pub trait World: Sync {
    fn kind(&self) -> WorldKind;

    /// The name in reports, such as `processes in network namespaces`.
    fn name(&self) -> &str {
        self.kind().name()
    }

    /// What the user should know about this world on this machine.
    fn warning(&self) -> Option<String> {
        None
    }

    /// Why it starts fewer runs at once than usual, if it does.
    fn throttled(&self) -> Option<String> {
        None
    }

    /// Why it can execute no more plans. From then on [`World::execute`] leaves batches unfinished.
    fn breakdown(&self) -> Option<String> {
        None
    }

    /// The most plans that are executed at once.
    fn jobs(&self) -> usize;

    /// Writes into a plan what this world would otherwise derive from it, so that it stays when the plan changes.
    fn complete(&self, plan: Plan) -> Plan {
        plan
    }

    /// Boots the cluster of a plan for later runs, and returns a deterministic measure of what that took. None if runs
    /// cannot share boots, or if the cluster does not serve.
    fn boot_work(&self, _plan: &Plan, _stop: &dyn Fn() -> bool) -> Option<u64> {
        None
    }

    /// The same, with its progress.
    #[doc(hidden)]
    fn boot_shown(
        &self,
        plan: &Plan,
        stop: &dyn Fn() -> bool,
        _show: &dyn Fn(RunStatus, Nanos),
    ) -> Option<u64> {
        self.boot_work(plan, stop)
    }

    /// Executes the plans of a batch, several at once, and returns when all have ended.
    fn execute(&self, batch: &dyn Batch);

    /// Returns the execution as it is saved: the simulator adds the messages between nodes.
    fn record(&self, plan: &Plan, execution: Recorded) -> Recorded;

    /// The same, but gives up what takes long when `stop` says so.
    fn record_unless(
        &self,
        plan: &Plan,
        execution: Recorded,
        _stop: &dyn Fn() -> bool,
    ) -> Recorded {
        self.record(plan, execution)
    }

    /// The same, with the progress of a second execution.
    #[doc(hidden)]
    fn record_shown(
        &self,
        plan: &Plan,
        execution: Recorded,
        stop: &dyn Fn() -> bool,
        _show: &dyn Fn(RunStatus, Nanos),
    ) -> Recorded {
        self.record_unless(plan, execution, stop)
    }

    /// The same without a second execution, given the files from [`Batch::ended_with_files`].
    fn record_once(&self, plan: &Plan, execution: Recorded, _opened: OpenedFiles) -> Recorded {
        self.record(plan, execution)
    }
}

/// Plans to execute, and what to do with their executions.
pub trait Batch: Sync {
    /// The next plan, and a number to identify it. After `None` a world asks again whenever an execution is over.
    fn next(&self) -> Option<(usize, Plan)>;

    /// Whether it is a run of a campaign, and not a trial.
    fn is_run(&self, _number: usize) -> bool {
        false
    }

    /// Whether other plans are known to have the boot of this one, so that a snapshot pays from its first use.
    fn shares_boot(&self, _number: usize, _plan: &Plan) -> bool {
        false
    }

    /// Whether this execution will be saved even if it is valid, so that [`Batch::ended_with_files`] spares a second one.
    fn wants_files(&self, _number: usize, _plan: &Plan, _execution: &Recorded) -> bool {
        false
    }

    /// Whether an execution is no longer needed. A world asks often while it executes the plan.
    fn is_cancelled(&self, number: usize) -> bool;

    /// Whether a run in overtime should go on. Only real time is costly enough that its world asks, and it does so often.
    /// It drops the plan when the run is over.
    fn keeps_waiting(&self, _plan: &Arc<Plan>, _overdue: Overdue) -> bool {
        true
    }

    /// An exact run has reached this time of its plan.
    fn reached(&self, _number: usize, _plan: &Plan, _time: Nanos) {}

    /// What an exact run is doing, and the virtual time since its machine booted.
    fn is_at(&self, _number: usize, _plan: &Plan, _status: RunStatus, _time: Nanos) {}

    /// Receives an execution, unless it was cancelled. May take long: others go on meanwhile.
    fn ended(&self, number: usize, plan: Plan, execution: Recorded);

    /// Replaces [`Batch::ended`] if the world knows which files the execution opened.
    fn ended_with_files(
        &self,
        number: usize,
        plan: Plan,
        execution: Recorded,
        _opened: OpenedFiles,
    ) {
        self.ended(number, plan, execution);
    }

    /// Precedes [`Batch::ended`] if the execution resumed from a snapshot inside an earlier run.
    fn resumed(&self, _number: usize) {}
}
