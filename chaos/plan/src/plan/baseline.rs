//! The baseline: the operations that a run tries before the faults. Those that succeed must succeed again afterwards.

use super::{AllowedLoss, Plan};
use crate::sample::Sample;
use chaos_node::{Nanos, Value};

/// What to record before the faults. The default records nothing, which suits the Rust protocols that chaos hosts itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Baseline {
    /// The keys that are read first, so that the model starts from their values.
    pub keys: Vec<Value>,
    /// The names of the operations that are tried at each node.
    pub operations: Vec<String>,
    /// The baseline writes only numbers above this one, so that its values differ from all that the plan's clients write.
    pub values_above: u64,
    /// How often in a row each operation is tried. 0 counts as 1.
    pub streak: u32,
    /// The maximum number of concurrent reads that are sent to a node, after the operations were tried.
    pub concurrency: Option<u8>,
    /// The pause before each of these requests, for a system with a rate limit.
    pub pause: Nanos,
    /// The results of the same operations in a boot without faults. They replace the run's own if more nodes succeeded.
    pub required: Vec<Sample>,
    /// Whether another execution showed that the nodes can boot, so that an exit during this boot counts as a crash.
    pub can_boot: bool,
    /// Whether the cluster kept serving in a re-execution that killed the nodes which this plan pauses or isolates.
    pub survives_death: bool,
}

impl Plan {
    /// Whether no operation may precede the first fault, so that another execution has shown which operations work.
    pub fn starts_without_survey(&self) -> bool {
        self.schedule.start.is_empty && !self.baseline.required.is_empty()
    }

    /// Skips the wait for the initial writes to outlive a long `may_lose` window, unless `setup` writes data to keep.
    pub fn skip_long_window(&mut self) {
        let is_long =
            self.oracle.allowed_loss.and_then(AllowedLoss::window) > Some(Nanos::from_secs(30));
        self.schedule.start.stays_recent =
            is_long && self.target.server().is_none_or(|server| server.setup.is_empty());
    }

    /// Whether the workload declares this HTTP status as a redirect, with which a node that is not the leader responds.
    pub fn is_redirect(&self, status: Option<u16>) -> bool {
        let rules = self.target.server().and_then(|server| server.http());
        status.is_some()
            && rules.is_some_and(|rules| rules.redirect.iter().any(|rule| rule.status == status))
    }
}
