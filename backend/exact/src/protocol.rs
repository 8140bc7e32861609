//! What chaos and the first process of a machine say to each other, as JSON.
//!
//! ```text
//! Order ─→ Booted, or Printed if there is no cluster to boot
//!   Run ─→ Checkpoint
//! Input ─→ Checkpoint, again and again, and at last Executed
//!    () ─→ the host files that the guest opened
//!    () ─→ the Recording of its own switch, with the secrets to hide in packets
//! ```
//!
//! Between checkpoints the guest may report `NeedsSteps`, and gets the next steps of its script. Lines with parts of a long
//! history may precede any report.
//!
//! At the time of a pause the guest reports `Paused` instead. It then gets a `Question`, and reports a `Screen`, and
//! another for each input of `Keys`.
//!
//! The machine stands still between a report and the next input, and can be forked there. It knows only its inputs
//! so far. So all runs with the same [`Order`] can be forks of one machine, and an order has as little of the plan as
//! possible. A [`Run`] has only its head, and the rest follows by the [schedule](super::schedule).

use super::chance::Chance;
use chaos_backend_process::Account;
use chaos_backend_process::cluster::{Change, Screen};
use chaos_node::Nanos;
use chaos_plan::facts::Recorded;
use chaos_plan::plan::{ClusterSpec, Plan, TargetPlan};
use serde::{Deserialize, Serialize};
use std::num::ParseIntError;
use std::path::PathBuf;

/// Encloses the status of a run at the start of a write. JSON never contains this byte.
pub(super) const STATUS: u8 = 0x1e;

/// The first input.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Order {
    pub(super) task: Task,
    /// What the machine itself samples, until it gets a plan.
    pub(super) chance: Chance,
    pub(super) cpus: u8,
    /// In bytes.
    pub(super) memory: u64,
    /// Since 1970.
    pub(super) date: Time,
    /// The variables of the environment that the run needs.
    pub(super) variables: Vec<(String, String)>,
    /// The folder in which chaos was started.
    pub(super) folder: PathBuf,
    /// The entries of hidden directories that stay visible.
    pub(super) visible: Vec<PathBuf>,
    /// The host's directory with the images, unless the guest's root has them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) images: Option<PathBuf>,
    /// The user who has started chaos, unless that is root or no test needs it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) user: Option<Account>,
    /// Whether the kernel reports packets. The guest must not know, or its run would differ.
    #[serde(skip)]
    pub(super) captures: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Task {
    /// Shows that a machine starts.
    Nothing,
    /// Prints the version of a target's program.
    Version(Box<TargetPlan>),
    /// With the time of the run at which the guest pauses.
    Boot(Box<ClusterSpec>, Time),
}

impl Task {
    pub(super) fn target(&self) -> Option<&TargetPlan> {
        match self {
            Task::Nothing => None,
            Task::Version(target) => Some(target),
            Task::Boot(spec, _) => Some(&spec.target),
        }
    }
}

/// The input of a booted cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Run {
    pub(super) head: Plan,
    /// The time of the run at which the guest pauses.
    pub(super) pause: Time,
    /// The start of a test command, since 1970. So runs with different dates share a boot.
    pub(super) date: Option<Time>,
}

impl Run {
    pub(super) fn new(head: Plan, plan: &Plan, pause: Time) -> Run {
        let machine = plan.exact.machine.as_ref().filter(|_| plan.target.is_test());
        Run { head, pause, date: machine.map(|it| Time(it.start.since_1970())) }
    }
}

/// The input of a checkpoint.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Input {
    pub(super) change: Change,
    /// The plan's time of the next checkpoint.
    pub(super) next: Time,
}

/// A time that the guest waits for. Its JSON has a fixed length, so that the guest does the same until
/// then, whatever the time is.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub(super) struct Time(pub(super) Nanos);

impl Time {
    pub(super) const NEVER: Time = Time(Nanos::MAX);
}

impl From<Time> for String {
    fn from(Time(time): Time) -> String {
        format!("{:020}", time.0)
    }
}

impl TryFrom<String> for Time {
    type Error = ParseIntError;

    fn try_from(text: String) -> Result<Time, ParseIntError> {
        Ok(Time(Nanos(text.parse()?)))
    }
}

/// What the guest writes before it waits for the next input.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Report {
    Booted(Booted),
    Checkpoint,
    NeedsSteps,
    Paused,
    Executed(Box<Recorded>),
    Screen(Screen),
    /// A version.
    Printed(Vec<u8>),
}

/// A cluster that waits for its plan. If it does not serve, the execution of any plan says why.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Booted {
    pub(super) serves: bool,
    /// In the time of the run.
    pub(super) at: Nanos,
    /// See [`chaos_run::world::World::boot_work`].
    pub(super) work: u64,
}
