//! What a run is doing, for the display of progress.

use super::{Driver, Phase};
use chaos_plan::facts::probe::Stage;
use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunStatus {
    Booting,
    Baseline,
    /// With the number of faults so far.
    Faults(u64),
    Awaiting(Stage),
    Drill,
    Commands,
}

impl fmt::Display for RunStatus {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RunStatus::Booting => write!(out, "booting"),
            RunStatus::Baseline => write!(out, "before the faults"),
            RunStatus::Faults(count) => {
                write!(out, "{}", chaos_plan::quantities::count(*count, "fault"))
            }
            RunStatus::Awaiting(stage) => write!(out, "waiting for {}", stage.awaited()),
            RunStatus::Drill => write!(out, "in the drill"),
            RunStatus::Commands => write!(out, "running commands"),
        }
    }
}

impl Driver<'_> {
    pub fn status(&self) -> RunStatus {
        match self.phase {
            Phase::Booted | Phase::InitialState { .. } | Phase::Baseline => RunStatus::Baseline,
            Phase::Faults | Phase::Healing => RunStatus::Faults(self.nemesis.attempts()),
            Phase::Recovery { deaths: 1.., .. } => RunStatus::Drill,
            Phase::Recovery { .. } => RunStatus::Awaiting(Stage::Reads),
            Phase::Convergence { .. } => RunStatus::Awaiting(Stage::Convergence),
            Phase::Drain { .. } => RunStatus::Awaiting(Stage::Drain),
            _ => RunStatus::Awaiting(Stage::Operations),
        }
    }
}
