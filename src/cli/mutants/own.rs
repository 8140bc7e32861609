//! The workloads in which the mutants of each target are searched for, in turns.
//!
//! No workload shows every bug: some need short timeouts, others five nodes. Some bugs violate
//! no guarantee and only cost time, messages, bytes or memory. Scripts find those. They run seldom,
//! because each script finds few bugs, but finds them in one run.

/// The name of a workload that comes with the program.
pub(super) type Named = &'static str;

struct Own {
    target: &'static str,
    /// These run in every round.
    often: &'static [Named],
    /// The last workload of each round.
    seldom: &'static [Named],
    /// The same, for the simulator only: real processes cannot decide or satisfy them.
    simulated: &'static [Named],
}

const SWARM: Named = "raft-kv-swarm";
const READS: Named = "raft-kv-reads";
const MEMBERS: Named = "raft-members";
const PARTITIONS: Named = "raft-kv-partitions";
const GFS: Named = "gfs-lease";
const REPLICAS: Named = "gfs-lease-replicas";

const ALL: &[Own] = &[
    Own {
        target: "raft",
        often: &[SWARM, MEMBERS, READS, PARTITIONS, SWARM, MEMBERS, READS, "raft-kv"],
        seldom: &[
            "raft/rejoin",
            "raft/initial-election",
            "raft/basic-agree",
            "raft/snapshot-basic",
            "raft/snapshot-install",
        ],
        simulated: &["raft/rpc-bytes", "raft/count", "raft-votes-again"],
    },
    Own { target: "bully", often: &["bully", "bully-precheck"], seldom: &[], simulated: &[] },
    Own { target: "ring", often: &["ring", "ring-found"], seldom: &[], simulated: &[] },
    Own {
        target: "gfs-lease",
        often: &[
            GFS,
            REPLICAS,
            "gfs-lease-write",
            "gfs-lease-shadow",
            GFS,
            REPLICAS,
            "gfs-lease-machines",
            "gfs-lease-crowd",
            "gfs-lease-late",
        ],
        seldom: &[],
        simulated: &[],
    },
    Own { target: "multi-paxos", often: &["multi-paxos"], seldom: &[], simulated: &[] },
    Own { target: "paxos", often: &["paxos", "paxos-restarts"], seldom: &[], simulated: &[] },
    Own { target: "two-phase-commit", often: &["two-phase-commit"], seldom: &[], simulated: &[] },
    Own { target: "scheduler", often: &["scheduler"], seldom: &[], simulated: &[] },
    Own { target: "vmware-ft", often: &["vmware-ft"], seldom: &[], simulated: &[] },
    Own { target: "map-reduce", often: &["map-reduce"], seldom: &[], simulated: &[] },
    Own { target: "mongodb", often: &["mongodb"], seldom: &[], simulated: &[] },
    Own { target: "zab", often: &["zab"], seldom: &[], simulated: &[] },
    Own { target: "gossip", often: &["gossip"], seldom: &[], simulated: &[] },
    Own {
        target: "multicast",
        often: &["multicast", "multicast-total"],
        seldom: &[],
        simulated: &[],
    },
];

/// The workloads of a target, one per run and then from the start again.
pub(super) fn turns(target: &str, simulated: bool) -> Option<Vec<Named>> {
    let own = ALL.iter().find(|own| own.target == target)?;
    let more = if simulated { own.simulated } else { &[] };
    let seldom: Vec<Named> = more.iter().chain(own.seldom).copied().collect();
    if seldom.is_empty() {
        return Some(own.often.to_vec());
    }
    let round = |script: &Named| own.often.iter().copied().chain([*script]).collect::<Vec<_>>();
    Some(seldom.iter().flat_map(round).collect())
}

#[cfg(test)]
mod tests {
    use super::turns;

    #[test]
    fn scripts_run_seldom_and_some_only_in_the_simulator() {
        let names = |simulated| turns("raft", simulated).unwrap().into_iter();
        assert_eq!(names(true).position(|name| name == "raft/rpc-bytes"), Some(8));
        assert_eq!((names(true).count(), names(false).count()), (72, 45));
        assert!(names(true).any(|name| name == "raft-votes-again"));
        assert!(names(false).all(|name| name != "raft-votes-again"));
        assert_eq!(turns("bully", true).unwrap().len(), 2);
        assert!(turns("etcd", true).is_none());
    }
}
