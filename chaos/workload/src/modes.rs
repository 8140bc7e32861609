//! The key `modes`: whether a workload may run in the simulator, in deterministic mode, or in real time.

use crate::Workload;
use chaos_plan::world_kind::WorldKind;
use schemars::JsonSchema;
use serde::Deserialize;

/// A way to run a workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Mode {
    Sim,
    Exact,
    RealTime,
}

impl Mode {
    fn of(world: WorldKind) -> Mode {
        match world {
            WorldKind::Sim => Mode::Sim,
            WorldKind::Exact => Mode::Exact,
            WorldKind::Processes => Mode::RealTime,
        }
    }

    fn phrase(self) -> &'static str {
        match self {
            Mode::Sim => "with `--sim`",
            Mode::Exact => "with `--exact`",
            Mode::RealTime => "in real time",
        }
    }
}

impl Workload {
    /// # Errors
    /// If the workload's `modes` exclude the mode `world`. The message names the modes that the workload accepts.
    pub fn check_mode(&self, world: WorldKind) -> Result<(), String> {
        let mode = Mode::of(world);
        if self.modes.is_empty() || self.modes.contains(&mode) {
            return Ok(());
        }
        let accepted = Vec::from_iter(self.modes.iter().map(|mode| mode.phrase())).join(" or ");
        Err(format!(
            "`{}` does not run {}, because of its `modes`: run it {accepted}",
            self.name,
            mode.phrase()
        ))
    }
}
