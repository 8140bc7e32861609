//! The ways to execute a plan.

use serde::{Deserialize, Serialize};

/// Where a plan is executed. A seed that fails in one world may be valid in another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WorldKind {
    Sim,
    Exact,
    /// Real processes in real time.
    Processes,
}

impl WorldKind {
    /// Its name in reports and run folders. Real processes add how they are isolated.
    pub const fn name(self) -> &'static str {
        match self {
            WorldKind::Sim => "simulation",
            WorldKind::Exact => "exact",
            WorldKind::Processes => "processes",
        }
    }

    /// The world of a stored name.
    pub fn named(name: &str) -> WorldKind {
        let known = [WorldKind::Sim, WorldKind::Exact].into_iter().find(|kind| kind.name() == name);
        known.unwrap_or(WorldKind::Processes)
    }

    /// Whether a plan gives the same execution each time.
    pub fn is_deterministic(self) -> bool {
        self != WorldKind::Processes
    }

    /// Whether a run takes milliseconds, so that thousands can be tried.
    pub fn is_quick(self) -> bool {
        self == WorldKind::Sim
    }
}
