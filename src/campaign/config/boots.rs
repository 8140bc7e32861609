//! The boot and the machine of an exact run.

use super::options::WorldOptions;
use chaos::plan::{Dimension, Machine, Plan};

impl WorldOptions {
    /// Gives the plan of an exact run the boot and the machine for its number in a campaign.
    pub fn assign_boot(&self, plan: Plan, number: u64) -> Plan {
        self.assign_shared_boot(plan, number, 1)
    }

    /// The same if at least so many runs share a boot.
    pub(super) fn assign_shared_boot(&self, plan: Plan, number: u64, sharers: u64) -> Plan {
        if !self.exact {
            return plan;
        }
        let boot = plan.boot_in_campaign(number, sharers);
        let plan = self.machine.assign(plan.with_boot(boot), number);
        if number >= sharers || self.machine.vary_first {
            return plan;
        }
        // The date belongs to the boot, which is that of the first run.
        let machine = Machine::of(&plan).without(&[Dimension::Clock]);
        plan.on(machine)
    }
}
