//! The boot of an exact run, which many runs share.
//!
//! Runs with the same boot are forks of one machine. So they have the same first leader, and their programs have drawn
//! the same random seeds. The boot stays, whatever shrinking removes from a plan.

use super::Plan;
use crate::faults::disk::DiskTrouble::{Broken, Slow};
use crate::faults::{Fault, Trouble};
use chaos_node::Value;
use serde::{Deserialize, Serialize};

/// So many consecutive seeds share a boot if their plans name none.
const SEEDS: u64 = 40;

/// A campaign gets so many more boots each time that its number of runs doubles,
const BOOTS_PER_DOUBLING: u64 = 10;
/// until so many runs share one.
const MOST_SHARED: u64 = 32;

/// From this work on, so many runs share a boot from the start of a campaign.
const SHARING: [(u64, u64); 2] = [(4_000, 4), (30_000, 8)];

/// What decides the boot of a cluster, besides its target, size, network and timeouts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Boot {
    /// All that is random until the cluster serves follows from it.
    pub seed: u64,
    /// The key whose read shows that the cluster serves, unless there is none.
    pub keys: Vec<Value>,
    pub disks: Disks,
}

impl Boot {
    /// How many of the first runs of a campaign share a boot that takes this work.
    pub fn sharers(work: u64) -> u64 {
        SHARING.iter().rfind(|(least, _)| work >= *least).map_or(1, |(_, runs)| *runs)
    }

    /// The boot that a plan names, or else that of its seed. It supports all faults of the plan, even an edited one.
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
    /// The same plan on the boot of this seed.
    #[must_use]
    pub fn with_boot(self, seed: u64) -> Plan {
        self.edited(|plan| plan.exact.boot = Some(Boot { seed, ..Boot::of(plan) }))
    }

    /// The seed of its boot, if it is the run with this number of a campaign, counted from 0.
    ///
    /// Some bugs need a certain startup, so at first only so many [sharers](Boot::sharers) have the same boot. Later
    /// runs share more and more.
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

/// The faults that the disks of nodes support, since that cannot change after the boot. Each includes those before it.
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
    /// The least that the faults of a plan need.
    pub fn of(plan: &Plan) -> Disks {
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
    /// Whether it delays or fails fsyncs, which must then be intercepted from the start.
    pub fn affects_syncs(&self) -> bool {
        self.trouble().map(Disks::needed_for) == Some(Disks::Failing)
    }
}
