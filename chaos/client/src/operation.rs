//! What a client is asked to do, and how long it waits.

use chaos_node::{Nanos, NodeId, Op};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedOperation {
    pub at: Nanos,
    pub op: Op,
    /// The node to ask first, instead of the one that answered last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first: Option<NodeId>,
    /// Never ask another node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stays: bool,
    /// Do not retry once a node may have begun it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub once: bool,
    /// Wait much longer than the timeouts say, so that a response after a failover is still seen.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub patient: bool,
    /// End with the first refusal or redirect. A second request would hide that the first one took effect all the same.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub direct: bool,
}

/// The timeouts of clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Timeouts {
    /// For one attempt at one node, before the client tries the next node.
    pub attempt: Nanos,
    /// For the whole operation, before its outcome counts as unknown.
    pub operation: Nanos,
}

impl Timeouts {
    /// Those of a workload that names none.
    pub const DEFAULT: Timeouts =
        Timeouts { attempt: Nanos::from_millis(300), operation: Nanos::from_secs(1) };
}
