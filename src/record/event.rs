//! The campaign emits events, and every report is a [`Sink`] of them.

use super::end::CampaignEnd;
use super::run::{RunRecord, ShrunkRun};
use super::start::CampaignStart;
use chaos::driver::RunStatus;
use chaos::experiment::verification::Milestone;
use chaos::plan::Size;
use chaos::search::Estimate;
use chaos_node::Nanos;

#[derive(Clone, Debug)]
pub enum CampaignEvent {
    Started(Box<CampaignStart>),
    /// A run starts. Not emitted for simulated runs, which take milliseconds.
    RunStarted {
        workload: String,
        seed: u64,
    },
    /// A run has reached this virtual time of its plan. A real-time run sends this only at its start, without a time.
    Reached {
        seed: u64,
        time: Option<Nanos>,
        duration: Nanos,
    },
    /// What a deterministic run is doing at this virtual time. `seed` is None for a trial (an extra execution, as in shrinking).
    IsAt {
        seed: Option<u64>,
        status: RunStatus,
        time: Nanos,
    },
    /// An extra execution has ended, such as one for a control run, for shrinking or for verifying a fix.
    TrialEnded,
    /// With `-n auto`, about how much work the campaign has.
    Estimated(Estimate),
    /// A deterministic run has failed. The run may be executed a second time before it is saved.
    Failed(Box<RunRecord>),
    /// A run that had finished before the campaign was resumed.
    Recalled(Box<RunRecord>),
    /// A run has been checked and, if it is to be saved, its folder has been written.
    RunEnded(Box<RunRecord>),
    /// A run's failure blames containers that may only be slow jobs, so they are watched for `time` without faults.
    Watching {
        workload: String,
        seed: u64,
        /// The title of the run's failure.
        failure: String,
        containers: Vec<String>,
        time: Nanos,
    },
    /// A control run begins: this run's operations are repeated without faults, to see whether they still fail.
    Controlling {
        workload: String,
        seed: u64,
    },
    /// A failed run is repeated with fewer faults, to find out which faults the failure needs.
    Examining(Box<RunRecord>),
    /// A failing run is being shrunk, and this is the smallest case so far.
    Shrinking {
        run: Box<RunRecord>,
        size: Option<Size>,
    },
    /// The smallest case so far was saved, with this command to replay it. Its wait for recovery may be shortened.
    Provisional {
        replay: String,
    },
    /// How much is left of the budget of the finding that is being investigated.
    WorkLeft {
        percent: u64,
    },
    /// A counterexample was saved. The event is sent again once the counterexample's failure rate is measured.
    Shrunk(Box<ShrunkRun>),
    /// Shrinking has found which variations of the simulated machine, such as preemption, a test's failure needs.
    Narrowed {
        run: Box<RunRecord>,
        needs: String,
    },
    /// The plan of a failure runs under other schedules, so that a fix can be verified later.
    Measuring(Box<RunRecord>),
    /// A saved failure did not reproduce, so its plan runs under other schedules.
    Verifying {
        title: String,
        /// The number of schedules that must pass.
        schedules: u64,
        /// The total number of executions: those schedules, and the failure's original plans.
        trials: u64,
        /// The number of schedules that passed before an interruption.
        done: u64,
    },
    /// The verification of a fix has made progress: one more execution, or a whole group of them, has passed.
    Verified(Milestone),
    /// The user pressed Ctrl-C: runs in progress are cancelled.
    Interrupted,
    Ended(Box<CampaignEnd>),
}

/// A report that is written while a campaign runs, to the terminal or to a file.
pub trait Sink: Send {
    /// Called for every event, in order. An error is reported at the end of the campaign, which goes on.
    fn event(&mut self, event: &CampaignEvent) -> std::io::Result<()>;
}
