//! What an exact run has cost, in counts that do not depend on the host.

use serde::{Deserialize, Serialize};

/// What the guest's kernel has handled from the start of the plan. Computation between such events is not included.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Work {
    pub tester: KernelEntries,
    /// Also of client programs and test commands.
    pub nodes: KernelEntries,
    /// The cost of the boot before the plan, which runs may share. It is not stored.
    #[serde(skip)]
    pub boot: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KernelEntries {
    pub system_calls: u64,
    pub page_faults: u64,
}

/// What a page fault and the fork of a guest cost, in system calls.
const PAGE_FAULT: u64 = 2;
const FORK: u64 = 10_000;

impl Work {
    /// One number that is roughly proportional to the CPU time of the run.
    pub fn cost(self) -> u64 {
        let cost = |entries: KernelEntries| entries.system_calls + PAGE_FAULT * entries.page_faults;
        FORK + cost(self.tester) + cost(self.nodes)
    }

    #[must_use]
    pub fn after_boot(self, boot: Work) -> Work {
        let (tester, nodes) = (self.tester.since(boot.tester), self.nodes.since(boot.nodes));
        Work { tester, nodes, boot: boot.cost() }
    }
}

impl KernelEntries {
    fn since(self, earlier: KernelEntries) -> KernelEntries {
        KernelEntries {
            system_calls: self.system_calls.saturating_sub(earlier.system_calls),
            page_faults: self.page_faults.saturating_sub(earlier.page_faults),
        }
    }
}
