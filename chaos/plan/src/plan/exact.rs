//! The part of a plan that only exact runs use.

use super::{Boot, Machine};
use chaos_node::Nanos;
use serde::{Deserialize, Serialize};

/// The simulator and real-time runs ignore all of this.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExactPlan {
    /// The boot that the run shares with others. By default it follows from the seed.
    pub boot: Option<Boot>,
    /// The changes of the random seed during the run, in order of time.
    pub noise: Vec<Noise>,
    pub machine: Option<Box<Machine>>,
    /// Whether threads are preempted between instructions, and not only at system calls.
    pub preemption: bool,
}

/// From `at` on, the scheduling noise, the kernel's random numbers and the fates of messages follow `seed`. Their
/// magnitudes and the victims of faults stay. Until then the run is that of the plan without this entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Noise {
    pub at: Nanos,
    pub seed: u64,
    /// Set if the run skips a part of its plan from then on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep: Option<Keep>,
}

/// Which of its remaining operations and faults a run still executes. A user's steps and the final reads always stay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Keep {
    All,
    /// The operations, but no further fault.
    Operations,
    Nothing,
}
