//! A plan: everything about a run that is decided before it starts.
//!
//! A plan is plain data that can be printed, edited, replayed and shrunk. Some things cannot be decided in advance, such as
//! which node leads when a fault is injected. For those the plan has a rule and a random seed of its own, so that removing
//! one fault changes no other. [`stored`] converts a plan from and to its file.

mod baseline;
mod boot;
mod clients;
mod cluster;
mod date;
mod exact;
mod hint;
pub mod http;
mod invariant;
mod kind;
mod lineage;
mod load;
mod logged_crashes;
pub mod lookup;
mod machine;
pub mod matcher;
pub mod members;
mod oracle;
pub mod own;
mod part;
mod point;
pub mod refusals;
pub mod rounds;
mod schedule;
pub mod script;
pub mod server;
pub mod setup;
mod size;
pub mod stored;
mod target;
pub mod template;
mod timetable;
mod wait;

use chaos_node::Nanos;

pub use crate::allowed_loss::AllowedLoss;
pub use crate::names::Names;
pub use crate::property::Property;
pub use baseline::Baseline;
pub use boot::{Boot, Disks};
pub use chaos_client::{PlannedOperation, Timeouts};
pub use clients::{allows_patience, by_session};
pub use cluster::ClusterSpec;
pub use date::Date;
pub use exact::{ExactPlan, Keep, Noise};
pub use hint::LeaderHints;
pub use invariant::Invariant;
pub use kind::PlanKind;
pub use lineage::Lineage;
pub use load::{ClientPlan, ClientPolicy, Load, ReadNodes};
pub use logged_crashes::LoggedCrashes;
pub use machine::{BusyLoop, Dimension, Machine};
pub use oracle::{NO_MODEL, Oracle, is_model_program};
pub use part::{LastPart, OPEN_ENDED, Part, Parts};
pub use point::{Io, IoPoint};
pub use refusals::{Claim, Refusals};
pub use schedule::{Ending, Faults, Moment, PlannedFault, Schedule, Silence, Start};
pub use size::Size;
pub use stored::Rules;
pub use target::{System, TargetKind, TargetPlan};
pub use wait::{Overtime, Wait};

/// The maximum number of nodes in a cluster.
pub const MOST_NODES: u16 = 25;

/// Everything about a run that is decided before it starts. Times count from the moment when the cluster first serves.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    pub id: PlanId,
    pub target: TargetPlan,
    /// The number of nodes, which are named n1, n2 and so on.
    pub nodes: u16,
    pub load: Load,
    pub schedule: Schedule,
    pub oracle: Oracle,
    pub baseline: Baseline,
    pub exact: ExactPlan,
}

/// The identity of a plan: its workload, its seed and what generated it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanId {
    /// The name of its workload.
    pub workload: String,
    /// The seed from which the plan was sampled. The network and the nodes use it during the run, too.
    pub seed: u64,
    /// How the search derived the plan. None if the workload and the seed alone determine it.
    pub lineage: Option<Lineage>,
    pub rules: Rules,
}

impl Plan {
    /// Applies `change` and returns the plan, for use within an expression.
    #[must_use]
    pub fn edited(mut self, change: impl FnOnce(&mut Plan)) -> Plan {
        change(&mut self);
        self
    }

    #[must_use]
    pub fn with_seed(self, seed: u64) -> Plan {
        self.edited(|plan| plan.id.seed = seed)
    }

    #[must_use]
    pub fn with_lineage(self, lineage: Option<Lineage>) -> Plan {
        self.edited(|plan| plan.id.lineage = lineage)
    }

    #[must_use]
    pub fn with_clients(self, clients: Vec<ClientPlan>) -> Plan {
        self.edited(|plan| plan.load.clients = clients)
    }

    #[must_use]
    pub fn with_duration(self, duration: Nanos) -> Plan {
        self.edited(|plan| plan.schedule.duration = duration)
    }

    #[must_use]
    pub fn with_checks(self, checks: Vec<Property>) -> Plan {
        self.edited(|plan| plan.oracle.checks = checks)
    }

    /// The number of nodes that clients talk to. These nodes have the lowest numbers.
    pub fn serving(&self) -> u16 {
        self.target.serving(self.nodes)
    }
}
