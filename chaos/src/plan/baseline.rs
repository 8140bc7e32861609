//! What a run records before the faults, and requires again after them.

use super::Plan;
use chaos_node::{Nanos, Value};
use serde::{Deserialize, Serialize};

/// The default records nothing, as in the plans of older releases and of protocols that chaos hosts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Baseline {
    /// The keys that are read first, so that the model starts from their values.
    pub keys: Vec<Value>,
    /// The operations that are tried at each node.
    pub operations: Vec<String>,
    /// They write numbers above this one, which no client of the plan reaches.
    pub values_above: u64,
    /// If chaos has added keys, the number of the workload's own. The cluster has recovered when those are read, and
    /// each further read gets the time to recover anew.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timed_keys: Option<usize>,
    /// How long the health checks of containers allow a start to take. It extends `recovery`.
    pub startup: Nanos,
    /// How long containers run without faults before their baseline is recorded, so that slow jobs can finish.
    pub observe: Nanos,
    /// Without it, the run ends when `recovery` is over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub overtime: Option<Overtime>,
}

/// How a run keeps waiting when `recovery` is over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Overtime {
    /// What has not recovered so long after the last fault never does.
    pub limit: Nanos,
    /// Whether the user has stated `recovery`. Then only the drain waits on, to distinguish late work from lost work.
    pub has_deadline: bool,
}

impl Overtime {
    /// The backoff of gRPC and of TCP grows to two minutes, and five are a common length of leases and pool timeouts.
    pub const LIMIT: Nanos = Nanos::from_secs(360);
}

impl Baseline {
    pub fn is_empty(&self) -> bool {
        *self == Baseline::default()
    }
}

impl Plan {
    /// How many of the last reads must succeed within the time to recover.
    pub fn timed_reads(&self) -> usize {
        let keys = self.final_reads.len().min(self.baseline.timed_keys.unwrap_or(usize::MAX));
        keys * if self.read_each_node { self.serving().into() } else { 1 }
    }

    /// Whether a recovery after the [time to recover](Plan::time_to_recover) is a violation.
    pub fn has_deadline(&self) -> bool {
        self.baseline.overtime.is_none_or(|overtime| overtime.has_deadline)
    }

    /// How long the cluster may take to serve again, once it has had the time to settle.
    pub fn time_to_recover(&self) -> Nanos {
        self.recovery.max(self.baseline.startup)
    }
}
