//! Chooses the seed of the cluster's startup (the boot) and the virtual machine's settings for a deterministic run.

use super::options::WorldOptions;
use chaos::plan::{Dimension, Machine, Plan};

impl WorldOptions {
    /// Gives a deterministic run the boot seed and the virtual machine settings for its position in a campaign.
    pub fn assign_boot(&self, plan: Plan, number: u64) -> Plan {
        self.assign_shared_boot(plan, number, 1)
    }

    /// Like `assign_boot`, but at least `sharers` consecutive runs start from the same snapshot of the booted cluster.
    pub(super) fn assign_shared_boot(&self, plan: Plan, number: u64, sharers: u64) -> Plan {
        if !self.exact {
            return plan;
        }
        let boot = plan.boot_in_campaign(number, sharers);
        let plan = self.machine.assign(plan.with_boot(boot), number);
        if number >= sharers || self.machine.vary_first {
            return plan;
        }
        // This run shares the boot of the first run, and the date is set at boot, so its date cannot be randomized.
        let machine = Machine::of(&plan).without(&[Dimension::Clock]);
        plan.on(machine)
    }
}
