//! The part of a plan that is needed to boot a cluster. It omits the clients' operations.

use super::script::Act;
use super::{Boot, Disks, LoggedCrashes, Plan, PlannedFault, PlannedOperation, TargetPlan};
use chaos_client::{Clients, Sessions};
use chaos_network::{LinkParams, Links};
use chaos_node::{Nanos, NodeConfig, NodeId};
use serde::{Deserialize, Serialize};

/// What a backend needs to boot a cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ClusterSpec {
    pub seed: u64,
    pub target: TargetPlan,
    pub nodes: u16,
    pub network: LinkParams,
    pub logged_crashes: LoggedCrashes,
    /// The regular expressions that the plan's invariants forbid in the nodes' logs.
    pub never_logged: Vec<String>,
    /// Whether the user's test commands run against the cluster.
    pub has_template: bool,
    pub sessions: Sessions,
    /// The number of the client that polls the cluster until it serves.
    pub probe: u64,
    /// A read of each key. The cluster counts as ready once it responds to the first of them.
    pub reads: Vec<PlannedOperation>,
    pub disks: Disks,
    /// Whether nodes report how many messages they sent.
    pub counts_messages: bool,
    /// Whether the workload's own `steps` decide all that happens to the cluster.
    pub is_scripted: bool,
    /// See [`Start::observe`](super::Start::observe).
    pub observe: Nanos,
    /// See [`Start::is_empty`](super::Start::is_empty).
    pub starts_empty: bool,
    /// See [`Start::is_unflushed`](super::Start::is_unflushed).
    pub starts_unflushed: bool,
    /// See [`Start::is_upgraded`](super::Start::is_upgraded).
    pub starts_upgraded: bool,
    /// See [`Start::megabytes`](super::Start::megabytes).
    #[serde(default)]
    pub megabytes: u64,
    /// The faults of the plan, if any of them is injected during the boot.
    pub faults: Vec<PlannedFault>,
    pub python_coverage: Vec<String>,
    /// See [`Plan::adds_reporters`].
    pub adds_reporters: bool,
    /// See [`Plan::has_patient_tcp`].
    pub has_patient_tcp: bool,
}

impl ClusterSpec {
    /// The cluster on which a plan can run.
    pub fn of(plan: &Plan) -> ClusterSpec {
        ClusterSpec {
            seed: plan.id.seed,
            target: plan.target.clone(),
            nodes: plan.nodes,
            network: plan.schedule.network,
            logged_crashes: plan.oracle.logged_crashes.clone(),
            never_logged: plan
                .oracle
                .invariants
                .iter()
                .filter_map(|it| it.never_logged.clone())
                .collect(),
            has_template: plan.load.template.is_some(),
            sessions: plan.sessions(),
            probe: plan.client_numbers().probe(),
            reads: plan.load.final_reads.iter().map(|key| plan.read_of(key)).collect(),
            disks: Disks::of(plan),
            observe: plan.schedule.start.observe,
            megabytes: plan.schedule.start.megabytes,
            starts_empty: plan.schedule.start.is_empty,
            starts_unflushed: plan.schedule.start.is_unflushed,
            starts_upgraded: plan.schedule.start.is_upgraded,
            faults: if plan.has_startup_faults() { plan.faults().to_vec() } else { Vec::new() },
            python_coverage: plan
                .exact
                .machine
                .as_ref()
                .map_or_default(|machine| machine.python_coverage.clone()),
            adds_reporters: plan.adds_reporters(),
            has_patient_tcp: plan.has_patient_tcp(),
            is_scripted: plan.has_written_steps(),
            counts_messages: plan
                .script()
                .iter()
                .any(|step| matches!(step.act, Act::Count | Act::Scenario(_))),
        }
    }

    /// The cluster of a boot that many runs share. It does not depend on the plan's seed, clients, keys or later faults.
    pub fn shared(plan: &Plan, boot: &Boot) -> ClusterSpec {
        let sessions = plan.boot_sessions(boot.seed);
        ClusterSpec {
            seed: boot.seed,
            sessions,
            probe: Clients::UNKNOWN.probe(),
            reads: boot.keys.iter().map(|key| plan.read_of(key)).collect(),
            disks: boot.disks,
            ..ClusterSpec::of(plan)
        }
    }

    /// The network links of the cluster while no fault is active.
    pub fn links(&self) -> Links {
        Links::new(usize::from(self.nodes) + 1, self.network, self.seed)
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
