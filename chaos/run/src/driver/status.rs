//! What a run is doing, for the display of progress.

use super::{Driver, Phase, Task};
use arrayvec::ArrayString;
use chaos_plan::facts::probe::Stage;
use serde::{Deserialize, Serialize};
use std::fmt;

const LONGEST_NAME: usize = 60;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunStatus {
    Booting,
    Baseline,
    /// Faults are being injected; this many were attempted so far.
    Faults(u64),
    Awaiting(Stage),
    Drill,
    Commands,
    /// The name of the test that `chaos test` is running.
    Test(ArrayString<LONGEST_NAME>),
}

impl RunStatus {
    pub fn in_test(name: &str) -> RunStatus {
        let name = chaos_text::text::one_line(name);
        let shown = ArrayString::from(&name[..name.floor_char_boundary(LONGEST_NAME)]);
        RunStatus::Test(shown.unwrap_or_default())
    }

    /// The status to show if the target is a test command, to which the phases of a cluster do not apply.
    #[must_use]
    pub fn of_test_command(self) -> RunStatus {
        if matches!(self, RunStatus::Test(_)) { self } else { RunStatus::Commands }
    }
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
            RunStatus::Drill => write!(out, "killing a node again, after the recovery"),
            RunStatus::Commands => write!(out, "running commands"),
            RunStatus::Test(name) => write!(out, "in {name}"),
        }
    }
}

impl Driver<'_> {
    pub fn status(&self) -> RunStatus {
        match self.phase {
            Phase::Booted | Phase::InitialState { .. } | Phase::Baseline => RunStatus::Baseline,
            Phase::Faults | Phase::Healing => RunStatus::Faults(self.nemesis.attempts()),
            Phase::Recovery { deaths: 1.. } => RunStatus::Drill,
            Phase::Recovery { .. } => RunStatus::Awaiting(Stage::Reads),
            Phase::Convergence { .. } => RunStatus::Awaiting(Stage::Convergence),
            Phase::Drain => RunStatus::Awaiting(Stage::Drain),
            Phase::Over if let Some(Task::Sample(stage)) = self.task() => {
                RunStatus::Awaiting(stage)
            }
            Phase::Over if self.task().is_some() => RunStatus::Commands,
            _ => RunStatus::Awaiting(Stage::Operations),
        }
    }
}
