//! The part of a plan that only deterministic runs (`--exact`) use.

use super::{Boot, Machine};
use chaos_node::Nanos;
use serde::{Deserialize, Serialize};

/// The settings of deterministic mode. The simulator and real-time runs ignore them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExactPlan {
    /// The cluster startup, whose snapshot the run shares with other runs. If None, it is derived from the seed.
    pub boot: Option<Boot>,
    /// The changes of the random seed during the run, in order of time.
    pub noise: Vec<Noise>,
    pub machine: Option<Box<Machine>>,
    /// Whether threads are preempted between instructions, and not only at system calls.
    pub preemption: bool,
}

/// A reseeding of a run. From `at` on, `seed` determines the scheduling noise, the kernel's random numbers and the loss and delay of
/// messages. Their magnitudes and the victims of faults do not change. Before `at`, the run is identical to one without this entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Noise {
    pub at: Nanos,
    pub seed: u64,
    /// If set, which of its remaining operations and faults the run still executes from `at` on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep: Option<Keep>,
}

/// Which of its remaining operations and faults a run still executes. A user's steps and the final reads always stay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Keep {
    All,
    /// The run executes its remaining operations, but injects no further fault.
    Operations,
    Nothing,
}
