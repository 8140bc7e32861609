//! What an exact run has cost, in counts that do not depend on the host.

use serde::{Deserialize, Serialize};

/// What the guest's kernel has handled from the start of the plan. Computation between such events is not included.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Work {
    pub tester: KernelEntries,
    /// Also of client programs and test commands.
    pub nodes: KernelEntries,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KernelEntries {
    pub system_calls: u64,
    pub page_faults: u64,
}

impl Work {
    #[must_use]
    pub fn since(self, earlier: Work) -> Work {
        Work { tester: self.tester.since(earlier.tester), nodes: self.nodes.since(earlier.nodes) }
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
