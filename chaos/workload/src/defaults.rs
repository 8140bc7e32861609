//! The values of keys that a workload leaves out, where they depend on the target.

use chaos_node::Nanos;
use chaos_plan::faults::DefaultFaults;

/// The longest `lease`. A lock must be able to expire well within the 6 minutes for which a run awaits recovery.
pub(super) const LONGEST_LEASE: Nanos = Nanos::from_secs(120);

pub(super) struct Defaults {
    pub(super) nodes: u16,
    pub(super) clients: u16,
    pub(super) duration: Nanos,
    /// Operations per second.
    pub(super) rate: u64,
    pub(super) recovery: Nanos,
    /// The factor by which the default length of faults, and the default time between them, are multiplied.
    pub(super) pace: u64,
    pub(super) faults: DefaultFaults,
    /// The system's assumed longest timeout, which long faults must outlast. If None, it is derived from `recovery`.
    pub(super) timeout: Option<Nanos>,
}

impl Defaults {
    pub(super) const USUAL: Defaults = Defaults {
        nodes: 5,
        clients: 5,
        duration: Nanos::from_millis(2500),
        rate: 150,
        recovery: Nanos::from_secs(3),
        pace: 1,
        faults: DefaultFaults::Basic,
        timeout: None,
    };

    /// Containers run with production settings, so they take seconds to start, and to notice a fault.
    pub(super) const CONTAINERS: Defaults = Defaults {
        nodes: 1,
        clients: 5,
        duration: Nanos::from_secs(8),
        rate: 30,
        recovery: Nanos::from_secs(30),
        pace: 4,
        faults: DefaultFaults::Extended,
        timeout: Some(Nanos::from_secs(4)),
    };

    /// The run of a test command lasts until the command exits.
    pub(super) const TEST: Defaults =
        Defaults { nodes: 1, duration: Nanos::from_millis(100), ..Defaults::USUAL };

    /// The defaults for an election test without clients. Faults are long, because failure detectors take seconds.
    pub(super) fn for_election(self) -> Defaults {
        Defaults {
            nodes: self.nodes,
            recovery: Nanos::from_secs(15),
            faults: self.faults,
            timeout: Some(Nanos::from_secs(8)),
            ..Defaults::CONTAINERS
        }
    }

    /// Stretches a run to at least three times a lock's lease, with about as many faults and operations as usual.
    pub(super) fn for_lease(self, lease: Nanos) -> Defaults {
        let lease = lease.min(LONGEST_LEASE);
        let times = (lease * 3).0.div_ceil(self.duration.0).max(1);
        Defaults {
            duration: self.duration * times,
            pace: self.pace * times,
            rate: (self.rate / times).max(10),
            recovery: self.recovery.max(lease * 2),
            timeout: self.timeout.map(|timeout| timeout.max(lease)),
            ..self
        }
    }

    /// Lowers the rate for a command-line client, because each operation starts a process.
    pub(super) fn for_command_client(self) -> Defaults {
        Defaults { rate: 30, ..self }
    }

    /// Lowers the load for test commands, because each of them starts a process.
    pub(super) fn for_commands(self) -> Defaults {
        Defaults { clients: 3, rate: 3, ..self }
    }
}
