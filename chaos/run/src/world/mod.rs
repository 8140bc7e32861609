//! The interface to the backends that execute plans, which the code calls *worlds*.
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

/// The paths of the host's files that a deterministic run (`--exact`) opened.
pub type OpenedFiles = BTreeSet<PathBuf>;

/// A backend that executes plans: the simulator, real processes in real time, or deterministic mode.
pub trait World: Sync {
    fn kind(&self) -> WorldKind;

    /// The name in reports, such as `processes in network namespaces`.
    fn name(&self) -> &str {
        self.kind().name()
    }

    /// A warning for the user about this backend on this machine, if there is one.
    fn warning(&self) -> Option<String> {
        None
    }

    /// Why the backend starts fewer parallel runs than usual, if it does.
    fn throttled(&self) -> Option<String> {
        None
    }

    /// Why the backend can execute no more plans, if it has failed. From then on [`World::execute`] leaves batches unfinished.
    fn breakdown(&self) -> Option<String> {
        None
    }

    /// The versions that the programs under test print in real time, isolated like the processes of a run.
    #[doc(hidden)]
    fn versions(&self) -> Vec<String> {
        Vec::new()
    }

    /// The maximum number of plans that are executed in parallel.
    fn jobs(&self) -> usize;

    /// Stores in the plan the settings that this backend would otherwise derive from it, so that editing the plan does not change them.
    fn complete(&self, plan: Plan) -> Plan {
        plan
    }

    /// Boots the cluster of a plan so that later runs can share the boot, and returns a deterministic measure
    /// of its cost. None if runs cannot share boots, or if the cluster does not serve.
    fn boot_work(&self, _plan: &Plan, _stop: &dyn Fn() -> bool) -> Option<u64> {
        None
    }

    /// Like `boot_work`, which boots a cluster for later runs to share, but reports its progress to `show`.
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

    /// Adds to an execution what is needed only if it is saved. The simulator adds the messages between nodes.
    fn record(&self, plan: &Plan, execution: Recorded) -> Recorded;

    /// Like `record`, but abandons slow work once `stop` returns true.
    fn record_unless(
        &self,
        plan: &Plan,
        execution: Recorded,
        _stop: &dyn Fn() -> bool,
    ) -> Recorded {
        self.record(plan, execution)
    }

    /// Like `record_unless`, but reports its progress to `show` if it has to execute the plan again.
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

    /// Executes and records a plan that only waits longer for recovery than that of `shorter` did, which spares a second
    /// execution. None if the backend gains nothing from that.
    #[doc(hidden)]
    fn record_longer(
        &self,
        _plan: &Plan,
        _shorter: &Recorded,
        _show: &dyn Fn(RunStatus, Nanos),
    ) -> Option<Recorded> {
        None
    }

    /// Like `record`, but does not execute the plan again, because it gets the opened files from [`Batch::ended_with_files`].
    fn record_once(&self, plan: &Plan, execution: Recorded, _opened: OpenedFiles) -> Recorded {
        self.record(plan, execution)
    }
}

/// Plans to execute, and what to do with their executions.
pub trait Batch: Sync {
    /// The next plan, and a number that identifies it. After `None` a backend asks again whenever an execution ends.
    fn next(&self) -> Option<(usize, Plan)>;

    /// Whether this execution is a run of a campaign, and not an extra execution that examines or shrinks a failure.
    fn is_run(&self, _number: usize) -> bool {
        false
    }

    /// Whether other plans are known to boot the same cluster, so that a snapshot of the boot pays off at once.
    fn shares_boot(&self, _number: usize, _plan: &Plan) -> bool {
        false
    }

    /// Whether this execution will be saved even if it is valid. [`Batch::ended_with_files`] then gets the files that
    /// it opened, which saves a second execution to find them.
    fn wants_files(&self, _number: usize, _plan: &Plan, _execution: &Recorded) -> bool {
        false
    }

    /// Whether an execution is no longer needed. A backend polls this while it executes the plan.
    fn is_cancelled(&self, number: usize) -> bool;

    /// Whether a run that has exceeded its usual recovery time should keep waiting. Only the real-time
    /// backend polls this, since only there is waiting costly. The backend drops the `Arc` when the run ends.
    fn keeps_waiting(&self, _plan: &Arc<Plan>, _overdue: Overdue) -> bool {
        true
    }

    /// Reports that a deterministic run has reached this time of its plan.
    fn reached(&self, _number: usize, _plan: &Plan, _time: Nanos) {}

    /// Reports what a deterministic run is doing, and the virtual time since its guest kernel booted.
    fn is_at(&self, _number: usize, _plan: &Plan, _status: RunStatus, _time: Nanos) {}

    /// Receives a finished execution, unless it was cancelled. This may block: other executions continue meanwhile.
    fn ended(&self, number: usize, plan: Plan, execution: Recorded);

    /// Replaces [`Batch::ended`] if the backend knows which of the host's files the execution opened.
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
