//! The part of a plan that boots a cluster. It has no operations of the history and no faults.

use super::script::Act;
use super::{LoggedCrashes, Plan, PlannedOperation, TargetPlan};
use crate::client::{Clients, Sessions};
use crate::faults::Trouble;
use crate::network::LinkParams;
use chaos_node::{NodeConfig, NodeId};

/// What a backend needs to boot a cluster.
#[derive(Clone, Debug)]
pub struct ClusterSpec {
    pub seed: u64,
    pub target: TargetPlan,
    pub nodes: u16,
    pub network: LinkParams,
    pub logged_crashes: LoggedCrashes,
    pub sessions: Sessions,
    /// The number of the client that finds out when the cluster serves.
    pub probe: u64,
    /// A read of each key. The cluster serves when it responds to the first.
    pub reads: Vec<PlannedOperation>,
    /// What the machines must be able to suffer, since some of it cannot be set up after the boot.
    pub supports: Vec<Trouble>,
    /// Whether nodes report how many messages they sent.
    pub counts_messages: bool,
}

impl ClusterSpec {
    /// The cluster on which a plan can run.
    pub fn of(plan: &Plan) -> ClusterSpec {
        ClusterSpec {
            seed: plan.seed,
            target: plan.target.clone(),
            nodes: plan.nodes,
            network: plan.network,
            logged_crashes: plan.logged_crashes.clone(),
            sessions: Sessions::of(plan),
            probe: Clients::of(plan).probe(),
            reads: plan.final_reads.iter().map(|key| plan.read_of(key)).collect(),
            supports: plan.faults.iter().filter_map(|planned| planned.fault.trouble()).collect(),
            counts_messages: plan.script.iter().any(|step| matches!(step.act, Act::Count)),
        }
    }

    /// All nodes, in order.
    pub fn node_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=self.nodes).map(NodeId)
    }

    /// The configuration of a node that chaos hosts.
    pub fn config(&self, id: NodeId) -> NodeConfig {
        NodeConfig { id, ..self.target.first_node(self.nodes) }
    }
}
