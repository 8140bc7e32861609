//! The worlds, and which faults each of them supports.

use crate::faults::clock::Skew;
use crate::faults::disk::DiskTrouble::{BitFlip, Full, Unreadable};
use crate::faults::{Limits, Trouble, no_limits, unsupported};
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

/// Who stands between a node and its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Storage {
    /// chaos, which holds back unsynced writes, so every kill loses them.
    Hosted,
    /// The kernel.
    Kernel,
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

    /// The world of a stored [name](super::World::name).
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

    /// The faults that it cannot inject. All worlds support those that are no [`Trouble`].
    pub fn limits(self, storage: Storage) -> Limits {
        const NO_CLOCKS: bool = cfg!(not(target_arch = "x86_64"));
        match (self, storage) {
            (WorldKind::Exact, Storage::Kernel) => no_limits,
            (WorldKind::Processes, Storage::Kernel) => |trouble| match trouble {
                Trouble::PowerCut | Trouble::Time | Trouble::Disk(Full | BitFlip | Unreadable) => {
                    Some(unsupported::ONLY_EXACT)
                }
                Trouble::Clock(_) if NO_CLOCKS => Some(unsupported::ONLY_X86),
                _ => None,
            },
            (WorldKind::Sim, _) => |trouble| match trouble {
                Trouble::Reset(_) | Trouble::Split => Some(unsupported::ONLY_REAL),
                _ => of_hosted_nodes(trouble),
            },
            (_, Storage::Hosted) => |trouble| match trouble {
                Trouble::Disk(Full | BitFlip) => Some(unsupported::ONLY_SIMULATED),
                Trouble::Clock(_) if NO_CLOCKS => Some(unsupported::ONLY_X86),
                _ => of_hosted_nodes(trouble),
            },
        }
    }
}

/// The contract of a node has no signals, host names, HTTP, dates or read errors.
fn of_hosted_nodes(trouble: Trouble) -> Option<&'static str> {
    use Trouble::{Clock, Command, Disk, Dns, Http, Terminate, Time};
    let is_lacking = matches!(
        trouble,
        Terminate | Command | Http | Time | Dns(_) | Clock(Skew::Back { .. }) | Disk(Unreadable)
    );
    is_lacking.then_some(unsupported::ONLY_UNMODIFIED)
}
