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

/// From this [work](crate::world::World::boot_work) on, so many runs share a boot from the start of a campaign.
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
        match plan.boot.clone() {
            Some(boot) => Boot { disks: disks.max(boot.disks), ..boot },
            None => {
                let keys = plan.final_reads.iter().take(1).cloned().collect();
                Boot { seed: plan.seed - plan.seed % SEEDS, keys, disks }
            }
        }
    }
}

impl Plan {
    /// The same plan on the boot of this seed.
    #[must_use]
    pub fn with_boot(self, seed: u64) -> Plan {
        Plan { boot: Some(Boot { seed, ..Boot::of(&self) }), ..self }
    }

    /// The same plan on the boot that was saved with a run. Runs of older releases have none.
    #[must_use]
    pub fn with_saved_boot(self, seed: Option<u64>) -> Plan {
        match seed {
            Some(seed) => self.with_boot(seed),
            None => Plan { boot: None, ..self },
        }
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
            return self.seed;
        }
        let shared = 1 << (number / BOOTS_PER_DOUBLING).clamp(sharers, MOST_SHARED).ilog2();
        self.seed.wrapping_sub(number % shared)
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

#[cfg(test)]
mod tests {
    use super::{Boot, Disks};
    use crate::plan::{ClusterSpec, Plan};
    use crate::targets::Targets;
    use crate::workload::{draw, load};
    use std::collections::BTreeSet;

    fn plan(seed: u64) -> Plan {
        let text = "target: { name: raft }\nnodes: 3\nclients: [2, 3, 4]\nkeys: [1, 5]\nswarm: false\n\
                    faults: [power-cut: { every: 500ms }]";
        draw::plan(&load("w.yaml", text, &Targets::own()).unwrap(), seed)
    }

    fn cluster(plan: &Plan) -> String {
        serde_json::to_string(&ClusterSpec::shared(plan, &Boot::of(plan))).unwrap()
    }

    #[test]
    fn early_runs_have_boots_of_their_own_and_later_ones_share() {
        let any = plan(1);
        for first in [0, 1, 777, u64::MAX - 5] {
            let boot = |number| {
                Plan { seed: first.wrapping_add(number), ..any.clone() }.boot_in_campaign(number, 1)
            };
            assert!((0..20).all(|number| boot(number) == first.wrapping_add(number)));
            let boots = |runs| (0..runs).map(boot).collect::<BTreeSet<_>>().len();
            assert_eq!([40, 80, 160, 320, 1000].map(boots), [30, 40, 50, 60, 82]);
        }
    }

    #[test]
    fn a_costly_boot_is_shared_from_the_first_run_on() {
        let boots = |work| {
            let boot = |number| plan(100 + number).boot_in_campaign(number, Boot::sharers(work));
            (0..10).map(boot).collect::<BTreeSet<_>>().len()
        };
        assert_eq!([100, 10_000, 1_000_000].map(boots), [10, 3, 2]);
    }

    #[test]
    fn forty_consecutive_seeds_share_a_boot_unless_their_plans_name_one() {
        assert!((41..80).all(|seed| cluster(&plan(seed)) == cluster(&plan(40))));
        assert_ne!(cluster(&plan(39)), cluster(&plan(40)));
        assert_ne!(cluster(&plan(80)), cluster(&plan(79)));
    }

    #[test]
    fn a_named_boot_survives_removals_and_other_seeds() {
        let whole = plan(7);
        let bare = Plan {
            seed: 999,
            clients: vec![],
            faults: vec![],
            final_reads: vec![],
            ..whole.clone()
        };
        assert_ne!(cluster(&bare), cluster(&whole));
        let named = Plan { boot: Some(Boot::of(&whole)), ..bare.clone() };
        assert_eq!(cluster(&named), cluster(&whole));
        assert_eq!(named.fingerprint(), bare.fingerprint());
    }

    #[test]
    fn a_fault_that_is_added_by_hand_gets_its_disks() {
        let boot = Boot { disks: Disks::Reliable, ..Boot::of(&plan(7)) };
        assert_eq!(Boot::of(&Plan { boot: Some(boot), ..plan(7) }).disks, Disks::Lossy);
    }
}
