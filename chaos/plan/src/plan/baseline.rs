//! What a run records before the faults, and requires again after them.

use super::{AllowedLoss, Plan};
use crate::sample::Sample;
use chaos_node::{Nanos, Value};

/// The default records nothing, as for the protocols that chaos hosts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Baseline {
    /// The keys that are read first, so that the model starts from their values.
    pub keys: Vec<Value>,
    /// The names of the operations that are tried at each node.
    pub operations: Vec<String>,
    /// The baseline writes only numbers above this one, which no client of the plan reaches.
    pub values_above: u64,
    /// How often in a row each operation is tried. 0 counts as 1.
    pub streak: u32,
    /// The maximum number of reads that are tried at once, after the operations.
    pub concurrency: Option<u8>,
    /// The results of a boot without faults. They replace the run's own results wherever they are better.
    pub required: Vec<Sample>,
    /// Whether a control has shown that the nodes can boot, so that an exit during this boot is a crash.
    pub can_boot: bool,
    /// Whether a control has served with the victims of this plan's silent drill dead.
    pub survives_death: bool,
}

impl Plan {
    /// Leaves out a long wait for `may_lose` before the faults, unless a crash could then undo the `setup`.
    pub fn skip_long_window(&mut self) {
        let is_long =
            self.oracle.allowed_loss.and_then(AllowedLoss::window) > Some(Nanos::from_secs(30));
        self.schedule.start.stays_recent =
            is_long && self.target.server().is_none_or(|server| server.setup.is_empty());
    }

    /// Whether the workload declares that a node which does not lead responds with this HTTP status.
    pub fn is_redirect(&self, status: Option<u16>) -> bool {
        let rules = self.target.server().and_then(|server| server.http());
        status.is_some()
            && rules.is_some_and(|rules| rules.redirect.iter().any(|rule| rule.status == status))
    }
}
