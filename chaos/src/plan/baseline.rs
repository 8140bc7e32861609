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
    /// How long the health checks of containers allow a start to take. It extends `recovery`.
    pub startup: Nanos,
    /// How long containers run without faults before their baseline is recorded, so that slow jobs can finish.
    pub observe: Nanos,
}

impl Baseline {
    pub fn is_empty(&self) -> bool {
        *self == Baseline::default()
    }
}

impl Plan {
    /// How long the cluster may take to serve again, once it has had the time to settle.
    pub fn time_to_recover(&self) -> Nanos {
        self.recovery.max(self.baseline.startup)
    }
}
