//! The boot (the startup of the cluster) of a deterministic run, which many runs share.
//!
//! Runs with the same boot are forks of one snapshot. So they have the same first leader, and their programs
//! have the same random seeds. Shrinking keeps the boot, whatever else it removes from a plan.

use super::Plan;
use crate::faults::disk::DiskTrouble::{Broken, Slow};
use crate::faults::{Fault, Trouble};
use chaos_node::Value;
use serde::{Deserialize, Serialize};

/// The number of consecutive seeds that share a boot if their plans specify none.
const SEEDS: u64 = 40;

/// The number of new boots that a campaign gets each time its number of runs doubles.
const BOOTS_PER_DOUBLING: u64 = 10;
/// The maximum number of a campaign's runs that share one boot.
const MOST_SHARED: u64 = 32;

/// Pairs of a boot's minimum cost and the number of runs that share one such boot at the start of a campaign.
const SHARING: [(u64, u64); 2] = [(4_000, 4), (30_000, 8)];

/// What decides the boot of a cluster, besides its target, size, network and timeouts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Boot {
    /// The seed of all randomness until the cluster first serves.
    pub seed: u64,
    /// The key that is read to detect that the cluster serves. Empty if the plan has no keys.
    pub keys: Vec<Value>,
    pub disks: Disks,
}

impl Boot {
    /// The number of runs that share a boot at the start of a campaign, given the boot's cost.
    pub fn sharers(work: u64) -> u64 {
        SHARING.iter().rfind(|(least, _)| work >= *least).map_or(1, |(_, runs)| *runs)
    }

    /// The plan's boot, by default derived from its seed. Its disks support all faults of the plan, even after edits.
    pub fn of(plan: &Plan) -> Boot {
        let disks = Disks::of(plan);
        match plan.exact.boot.clone() {
            Some(boot) => Boot { disks: disks.max(boot.disks), ..boot },
            None => {
                let keys = plan.load.final_reads.iter().take(1).cloned().collect();
                Boot { seed: plan.id.seed - plan.id.seed % SEEDS, keys, disks }
            }
        }
    }
}

impl Plan {
    /// The same plan, but starting from the boot with this seed.
    #[must_use]
    pub fn with_boot(self, seed: u64) -> Plan {
        self.edited(|plan| plan.exact.boot = Some(Boot { seed, ..Boot::of(plan) }))
    }

    /// The seed of the plan's boot if it runs as number `number` of a campaign, counted from 0.
    ///
    /// Some bugs need a particular startup, so at first only [sharers](Boot::sharers) runs have the same
    /// boot. Later in the campaign, more and more runs share each boot.
    pub fn boot_in_campaign(&self, number: u64, sharers: u64) -> u64 {
        // A test command starts after the boot, so another boot would test nothing new.
        if self.target.is_test() {
            return 0;
        } else if self.has_startup_faults() {
            return self.id.seed;
        }
        let shared = 1 << (number / BOOTS_PER_DOUBLING).clamp(sharers, MOST_SHARED).ilog2();
        self.id.seed.wrapping_sub(number % shared)
    }
}

/// The disk faults that the nodes support, which is fixed at boot. Each level includes the levels before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Disks {
    Reliable,
    /// Power loss, ENOSPC and bit flips.
    Lossy,
    /// Slow and failing fsyncs.
    Failing,
}

impl Disks {
    /// The lowest level that supports all faults of the plan. A scenario may inject any.
    pub fn of(plan: &Plan) -> Disks {
        if plan.scenario().is_some() {
            return Disks::Failing;
        }
        let troubles = plan.all_faults().filter_map(Fault::trouble);
        troubles.map(Disks::needed_for).max().unwrap_or(Disks::Reliable)
    }

    pub fn needed_for(trouble: Trouble) -> Disks {
        match trouble {
            Trouble::Disk(Slow { .. } | Broken) => Disks::Failing,
            Trouble::Disk(_) | Trouble::PowerCut => Disks::Lossy,
            _ => Disks::Reliable,
        }
    }
}

impl Fault {
    /// Whether the fault delays or fails fsyncs, which must then be intercepted from the start.
    pub fn affects_syncs(&self) -> bool {
        self.trouble().map(Disks::needed_for) == Some(Disks::Failing)
    }
}
