//! What a run must satisfy: its properties, and their limits.

use super::{AllowedLoss, Invariant, LoggedCrashes, Plan, Property, Refusals};
use chaos_network::{LinkParams, Ppm};
use chaos_node::Nanos;
use chaos_property::Terms;

/// The name for "no model", when linearizability is not checked.
pub const NO_MODEL: &str = "none";

/// The requirements that a workload states. Each of its plans has a copy.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Oracle {
    pub checks: Vec<Property>,
    /// The name of the sequential specification, or [`NO_MODEL`].
    pub model: String,
    /// How soon after the last fault the cluster must serve again.
    pub recovery: Nanos,
    /// How long after the last fault elections may go on. The final reads begin then.
    pub settle: Nanos,
    /// How soon a connected majority must have a leader while faults last, if the workload states that.
    pub failover: Option<Nanos>,
    /// How long a lock is held without a renewal, if it expires.
    pub lease: Option<Nanos>,
    pub allowed_loss: Option<AllowedLoss>,
    /// The maximum number of leader changes per minute that the property `stability` allows.
    pub leader_changes: Option<u32>,
    /// The maximum number of messages per operation that the property `efficiency` allows.
    pub messages_per_operation: Option<u32>,
    pub logged_crashes: LoggedCrashes,
    pub invariants: Vec<Invariant>,
    pub refusals: Refusals,
}

impl Plan {
    /// How soon a connected majority must have a leader while faults last. None if the network loses messages or is
    /// slow even without faults, because no majority then counts as connected.
    pub fn failover(&self) -> Option<Nanos> {
        let time = self.oracle.failover.unwrap_or(self.oracle.recovery / 3);
        let LinkParams { delay, jitter, loss, .. } = self.schedule.network;
        (loss == Ppm(0) && delay + jitter <= time / 20).then_some(time)
    }

    /// The limits and keys that a property check receives. Checks do not see the whole plan.
    pub fn terms(&self) -> Terms<'_> {
        Terms {
            leader_changes: self.oracle.leader_changes,
            messages_per_operation: self.oracle.messages_per_operation,
            settle: self.oracle.settle,
            recovery: self.time_to_recover(),
            failover: self.failover(),
            operation: self.load.policy.timeouts.operation,
            final_reads: &self.load.final_reads,
            model: &self.oracle.model,
            unmodelled: &self.load.unmodelled,
        }
    }
}

/// Whether the name of a model is the command of the user's program. No built-in model has a slash in its name.
pub fn is_model_program(name: &str) -> bool {
    name.contains('/')
}
