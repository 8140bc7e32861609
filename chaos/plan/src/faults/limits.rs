//! Which faults each world supports.

use crate::faults::clock::Skew;
use crate::faults::disk::DiskTrouble::{BitFlip, Full, Unreadable};
use crate::faults::{Limits, Trouble, no_limits, unsupported};
use crate::world_kind::WorldKind;

/// Who stands between a node and its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Storage {
    /// chaos, which holds back unsynced writes, so every kill loses them.
    Hosted,
    /// The kernel.
    Kernel,
}

impl WorldKind {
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
    use Trouble::{Clock, Command, Disk, Dns, Http, NoName, Terminate, Time};
    let is_lacking = matches!(
        trouble,
        Terminate
            | Command
            | Http
            | Time
            | Dns(_)
            | NoName
            | Clock(Skew::Back { .. })
            | Disk(Unreadable)
    );
    is_lacking.then_some(unsupported::ONLY_UNMODIFIED)
}
