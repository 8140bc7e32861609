//! How much memory an exact run has, and how large its disks are. Only what is used costs something.

use crate::container::Manifest;
use chaos_notation::units::Bytes;
use chaos_plan::plan::TargetPlan;

const LEAST_MEMORY: u64 = 2 << 30;
/// Linux needs a sixtieth of the memory to manage it, so limits do not raise it further.
const MOST_MEMORY: u64 = 16 << 30;
/// For a container without a limit, and for the kernel and the files.
const SHARE: u64 = 512 << 20;
const DISK: u64 = 1 << 30;
/// How often a node may hold what clients write: in its log, its tables, a snapshot, their caches and its heap.
const COPIES: u64 = 8;

/// In bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sizes {
    pub memory: u64,
    pub disk: u64,
}

impl Sizes {
    pub const USUAL: Sizes = Sizes { memory: LEAST_MEMORY, disk: DISK };

    pub fn of(target: &TargetPlan, manifest: Option<&Manifest>) -> Sizes {
        let Some(server) = target.server() else { return Sizes::USUAL };
        let need = |(role, container): (&String, &crate::container::Container)| {
            let replicas = server.roles.iter().find(|it| it.name == *role).map_or(1, |it| it.nodes);
            container.lifecycle.limits.memory.unwrap_or(SHARE).saturating_mul(replicas.into())
        };
        let needed = manifest
            .into_iter()
            .flat_map(|it| &it.containers)
            .map(need)
            .fold(SHARE, u64::saturating_add);
        let memory = server
            .memory
            .unwrap_or(needed.clamp(LEAST_MEMORY, MOST_MEMORY).next_multiple_of(SHARE));
        // What is on a disk takes memory, so that is the only limit of a container.
        Sizes {
            memory,
            disk: server.disk.unwrap_or(if manifest.is_some() { memory } else { DISK }),
        }
    }

    /// With enough memory for a run in which each of these nodes stores so many megabytes.
    #[must_use]
    pub fn for_data(self, nodes: u16, megabytes: u64) -> Sizes {
        let data = megabytes.saturating_mul((u64::from(nodes) * COPIES) << 20);
        let needed =
            if megabytes == 0 { 0 } else { data.saturating_add(2 * SHARE).min(MOST_MEMORY) };
        Sizes { memory: self.memory.max(needed), ..self }
    }

    pub fn out_of_memory(self) -> String {
        let (size, more) = (Bytes(self.memory), Bytes(self.memory * 2));
        format!(
            "the nodes and their files need more than the {size} of this exact run: add `memory: {more}` to the target"
        )
    }

    pub fn test_out_of_memory(self) -> String {
        format!(
            "the command and its files need more than the {} of an exact run: run fewer tests at a time, or use `--real-time`",
            Bytes(self.memory)
        )
    }

    pub fn out_of_space(self) -> String {
        let (size, more) = (Bytes(self.disk), Bytes(self.disk * 2));
        format!("its disk of {size} is full without a fault: add `disk: {more}` to the target")
    }
}
