//! The stages of a recovery.

use serde::{Deserialize, Serialize};

/// What a run waits for, in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// It precedes the faults, and is recorded only if a node exits during it.
    Boot,
    /// The final reads, and those of the drill. Its samples are the last responses of nodes, if any refused or was silent.
    Reads,
    /// The final reads again, until they show all writes.
    Convergence,
    Operations,
    /// The submissions or messages that are not done.
    Drain,
    Services,
    Election,
    Suite,
}

impl Stage {
    pub fn awaited(self) -> &'static str {
        match self {
            Stage::Boot => "the nodes to start",
            Stage::Reads => "the final reads",
            Stage::Convergence => "all nodes to have the last writes",
            Stage::Operations => "operations to succeed again",
            Stage::Drain => "accepted work to be done",
            Stage::Services => "services to be healthy",
            Stage::Election => "the election to end",
            Stage::Suite => "the suite to pass",
        }
    }
}
