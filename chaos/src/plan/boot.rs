//! The boot of an exact run, which many runs share.
//!
//! Runs with the same boot are forks of one machine. So they have the same first leader, and their programs have drawn
//! the same random seeds. The boot stays, whatever shrinking removes from a plan.

use super::Plan;
use crate::faults::Trouble;
use crate::faults::disk::DiskTrouble::{Broken, Slow};
use chaos_node::Value;
use serde::{Deserialize, Serialize};

/// So many consecutive seeds share a boot. It divides 1000, like the seeds with which campaigns begin.
const SEEDS: u64 = 40;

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
        let troubles = plan.faults.iter().filter_map(|planned| planned.fault.trouble());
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

    fn plan(seed: u64) -> Plan {
        let text = "target: { name: raft }\nnodes: 3\nclients: [2, 3, 4]\nkeys: [1, 5]\nswarm: false\n\
                    faults: [power-cut: { every: 500ms }]";
        draw::plan(&load("w.yaml", text, &Targets::own()).unwrap(), seed)
    }

    fn cluster(plan: &Plan) -> String {
        serde_json::to_string(&ClusterSpec::shared(plan, &Boot::of(plan))).unwrap()
    }

    #[test]
    fn forty_consecutive_seeds_boot_the_same_cluster() {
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
