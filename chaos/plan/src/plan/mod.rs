//! A plan: everything about a run that is decided before it starts.
//!
//! It is plain data that can be printed, edited, replayed and shrunk. Some things cannot be decided
//! before, such as which node leads when a fault strikes. For these the plan has a rule and the seed of
//! its draw, so that removing one fault changes no other.

mod baseline;
mod boot;
mod clients;
mod cluster;
mod date;
mod hint;
pub mod http;
mod invariant;
mod kind;
mod lineage;
mod logged_crashes;
pub mod lookup;
mod machine;
pub mod matcher;
pub mod members;
pub mod own;
mod part;
mod point;
pub mod refusals;
pub mod rounds;
pub mod script;
pub mod server;
pub mod setup;
mod target;
pub mod template;
mod timetable;

use crate::faults::{Fault, NodeSpec};
use chaos_network::{LinkParams, Ppm};
use chaos_node::{Nanos, NodeId, Op, Value, fnv1a};
use chaos_property::Terms;
use script::{Act, ScriptStep};
use serde::{Deserialize, Serialize};
use std::fmt;
use template::Template;

pub use crate::allowed_loss::AllowedLoss;
pub use crate::names::Names;
pub use crate::property::Property;
pub use baseline::{Baseline, Overtime, Silence};
pub use boot::{Boot, Disks};
pub use chaos_client::{PlannedOperation, Timeouts};
pub use clients::{allows_patience, by_session};
pub use cluster::ClusterSpec;
pub use date::Date;
pub use hint::LeaderHints;
pub use invariant::Invariant;
pub use kind::PlanKind;
pub use lineage::Lineage;
pub use logged_crashes::LoggedCrashes;
pub use machine::{BusyLoop, Dimension, Machine};
pub use part::{Ending, OPEN_ENDED, Part, Parts};
pub use point::{Io, IoPoint};
pub use refusals::{Claim, Refusals};
pub use target::{TargetKind, TargetPlan};

/// The version of the plan's format.
pub const PLAN_VERSION: u32 = 1;

/// The version of the rules by which a plan is executed. Raise it with every change that makes a plan execute
/// differently, and keep the old behaviour for stored plans, as with [`Plan::excludes_own_time`].
pub const RULES: u32 = 2;

/// The most nodes that a cluster may have.
pub const MOST_NODES: u16 = 25;

/// The name for "no model", when linearizability is not checked.
pub const NO_MODEL: &str = "none";

/// Everything about a run that is decided before it starts. Times count from the moment when the
/// cluster first serves.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    /// The [`PLAN_VERSION`] of the program that wrote it.
    pub version: u32,
    /// The [`RULES`] that it was made for. 0 for plans that do not name them.
    #[serde(default, skip_serializing_if = "is_unnamed")]
    pub rules: u32,
    /// The workload's name.
    pub workload: String,
    /// The seed that it was made from. The network and the nodes draw from it during the run.
    pub seed: u64,
    /// Where it comes from, unless its workload and its seed say all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lineage: Option<Lineage>,
    /// How the cluster of an exact run boots. Other worlds ignore it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boot: Option<Boot>,
    /// When an exact run changes to other noise, in order of time. Other worlds ignore it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub noise: Vec<Noise>,
    /// The machine of an exact run. Other worlds ignore it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine: Option<Box<Machine>>,
    /// The workload's key of this name.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub preemption: bool,
    /// The [flaw](crate::facts::notes::flaw) of the test whose failure is reported, if several fail.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub focus: Option<String>,
    pub target: TargetPlan,
    /// The number of nodes: n1 to n`nodes`.
    pub nodes: u16,
    /// For how long clients work and faults strike.
    pub duration: Nanos,
    /// How soon after the last fault the cluster must serve again.
    pub recovery: Nanos,
    /// How long after the last fault elections may go on. The final reads begin then.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub settle: Nanos,
    /// How soon a connected majority must have a leader while faults last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failover: Option<Nanos>,
    /// How long a lock is held without a renewal, if it expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<Nanos>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allowed_loss: Option<AllowedLoss>,
    /// The limit of the property `stability`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader_changes: Option<u32>,
    /// The limit of the property `efficiency`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub messages_per_operation: Option<u32>,
    pub timeouts: Timeouts,
    /// How often a client repeats a write whose outcome is unknown.
    #[serde(default, skip_serializing_if = "is_unnamed")]
    pub retries: u32,
    /// Clients [pad](chaos_client::padding) their values to at most this many bytes. 0 leaves them as they are.
    #[serde(default, skip_serializing_if = "is_unnamed")]
    pub max_value_size: u32,
    /// See [`Plan::home_of`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sticky: bool,
    pub clients: Vec<ClientPlan>,
    /// The test commands that the operations name, instead of a client API.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub template: Option<Template>,
    /// The links between nodes when nothing is wrong.
    pub network: LinkParams,
    /// In order of time.
    pub faults: Vec<PlannedFault>,
    /// Replaces the faults.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub script: Vec<ScriptStep>,
    /// The nodes that die one after the other when the cluster serves again. It must serve after each
    /// death.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub drill: Vec<NodeSpec>,
    /// Instead of the drill: the majorities that must serve one after the other, while all other nodes are cut
    /// off.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tour: Vec<Vec<NodeId>>,
    #[serde(default, skip_serializing_if = "Baseline::is_empty")]
    pub baseline: Baseline,
    /// The keys to read at the end.
    pub final_reads: Vec<Value>,
    /// The operation that reads a key, and shows that the cluster serves.
    #[serde(default = "get", skip_serializing_if = "is_get")]
    pub read: String,
    /// The operation that writes a value in the drill, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write: Option<String>,
    /// Whether the final reads ask each node, because nodes answer with what they have themselves.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub read_each_node: bool,
    /// The operations that the model does not know.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unmodelled: Vec<String>,
    /// The name of the sequential specification, or [`NO_MODEL`].
    pub model: String,
    pub checks: Vec<Property>,
    #[serde(default, skip_serializing_if = "LoggedCrashes::is_default")]
    pub logged_crashes: LoggedCrashes,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub invariants: Vec<Invariant>,
    #[serde(default, skip_serializing_if = "Refusals::is_empty")]
    pub refusals: Refusals,
}

fn get() -> String {
    "get".to_owned()
}

fn is_get(read: &String) -> bool {
    read == "get"
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
pub(crate) fn is_unnamed(rules: &u32) -> bool {
    *rules == 0
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(time: &Nanos) -> bool {
    *time == Nanos::ZERO
}

/// From `at` on, the scheduling noise, the kernel's random numbers and the fates of messages follow `seed`. Their
/// magnitudes and the victims of faults stay. Until then the run is that of the plan without this entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Noise {
    pub at: Nanos,
    pub seed: u64,
    /// What is left of the plan from then on, if not all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep: Option<Keep>,
}

/// What a run still does of the part of its plan that has not begun. A user's steps and the final reads always stay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Keep {
    All,
    /// No faults.
    Operations,
    Nothing,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClientPlan {
    /// In order. Each operation starts at its time, or when the one before is over.
    pub operations: Vec<PlannedOperation>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedFault {
    pub at: Nanos,
    /// What it waits for at that time.
    #[serde(default)]
    pub when: Moment,
    pub lasts: Nanos,
    pub fault: Fault,
    /// The seed for the draw of its victims.
    pub draw: u64,
}

/// The event that a fault waits for when its time has come. Faults at random times seldom hit the short
/// moments where many bugs are, such as an election or a snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Moment {
    /// It strikes at once.
    #[default]
    Anytime,
    /// It strikes so long after a node has become a candidate.
    Election { reflex: Nanos },
    /// It strikes so long after a node has become leader.
    Leadership { reflex: Nanos },
    /// It strikes so long after a node has reported the event of this name.
    Event { name: String, reflex: Nanos },
    /// It strikes so long after an event of a kind that nodes have reported before. Each kind is equally
    /// likely, so that rare events are hit as often as frequent ones.
    AnyEvent { reflex: Nanos },
    /// It is injected while a thread of this node is held at the next such point. Only exact runs have points.
    Point { node: NodeId, point: IoPoint },
    /// It is injected during the boot. Its time counts from when all nodes listen on a port.
    Startup,
}

impl Plan {
    /// The only node that this client asks, if clients are sticky. The reader asks any.
    pub fn home_of(&self, client: usize) -> Option<NodeId> {
        (self.sticky && client < self.clients.len())
            .then(|| NodeId(client as u16 % self.serving() + 1))
    }

    /// Whether deadlines exclude the time that chaos adds: that of delayed messages, and that of the final reads.
    pub fn excludes_own_time(&self) -> bool {
        self.rules >= 2
    }

    /// Whether final reads that may be stale are repeated, because a violation does not end the run.
    pub fn rereads_lagging_keys(&self) -> bool {
        self.rules >= 2 && self.baseline.overtime.is_some() && !self.baseline.ends_at_violation
    }

    /// Whether the date may advance again after each death of the drill, whose victim may hold a lease of its own.
    pub fn advances_date_per_death(&self) -> bool {
        self.rules >= 2
    }

    /// Whether a test command gets chaos's reporters without asking for them.
    pub fn adds_reporters(&self) -> bool {
        self.rules >= 2
    }

    /// Sixteen hexadecimal digits that identify the plan: a hash of its JSON. The rules, the boot, the machine, the baseline and the
    /// checks of promises, refusals and assertions have no part in it, because plans did not always name them. Nor have pinned images, because
    /// a saved failure is meant to be tried on later builds.
    pub fn fingerprint(&self) -> String {
        let mut plan = Plan {
            rules: 0,
            boot: None,
            machine: None,
            lineage: None,
            baseline: Baseline::default(),
            refusals: Refusals::default(),
            ..self.clone()
        };
        plan.checks.retain(|check| {
            !Property::OF_PROMISES.contains(check)
                && ![Property::ASSERTIONS, Property::REFUSALS].contains(check)
        });
        plan.target.server.iter_mut().for_each(|server| server.pinned = None);
        let text = serde_json::to_vec(&plan);
        let text = text.expect("a plan is plain data");
        format!("{:016x}", fnv1a(&text))
    }

    /// How soon a connected majority must have a leader while faults last. None if the network itself
    /// loses messages, or is slow: then no majority is connected.
    pub fn failover(&self) -> Option<Nanos> {
        let time = self.failover.unwrap_or(self.recovery / 3);
        let LinkParams { delay, jitter, loss, .. } = self.network;
        (loss == Ppm(0) && delay + jitter <= time / 20).then_some(time)
    }

    /// How many nodes clients talk to, from n1 on.
    pub fn serving(&self) -> u16 {
        self.target.serving(self.nodes)
    }

    pub fn has_startup_faults(&self) -> bool {
        self.faults.iter().any(|fault| fault.when == Moment::Startup)
    }

    /// The draws of its faults, in order.
    pub fn draws(&self) -> impl Iterator<Item = u64> {
        self.faults.iter().map(|fault| fault.draw)
    }

    /// Whether its final reads are read-only transactions.
    pub fn reads_in_transactions(&self) -> bool {
        chaos_node::is_transaction(&self.read)
    }

    /// The operation that reads a key.
    pub fn read_of(&self, key: &Value) -> PlannedOperation {
        let value =
            if self.reads_in_transactions() { chaos_node::read_only(key) } else { Value::Nil };
        let op = Op { f: self.read.clone(), key: key.clone(), value };
        PlannedOperation {
            at: Nanos::ZERO,
            op,
            first: None,
            stays: false,
            once: false,
            patient: false,
            direct: false,
        }
    }

    /// The reads that show whether the cluster serves again, and what it knows then.
    pub fn last_reads(&self) -> Vec<PlannedOperation> {
        let anywhere = self.final_reads.iter().map(|key| self.read_of(key));
        let at_each_node = anywhere.clone().flat_map(|read| {
            (1..=self.serving()).map(move |node| PlannedOperation {
                first: Some(NodeId(node)),
                stays: self.read_each_node,
                ..read.clone()
            })
        });
        if self.read_each_node {
            at_each_node.collect()
        } else if self.baseline.tries_each_node {
            anywhere.chain(at_each_node).collect()
        } else {
            anywhere.collect()
        }
    }

    /// What shows that the cluster serves after a death of the drill. The write needs a majority, and
    /// the next reads show whether it was lost.
    pub fn after_death(&self, death: usize) -> Vec<PlannedOperation> {
        let mut operations = self.last_reads();
        if let (Some(write), Some(key)) = (&self.write, self.final_reads.first()) {
            // Transactions must not read what no transaction wrote.
            let unused = Value::from(chaos_node::behaviour::Probe::KEY);
            let key = if self.reads_in_transactions() { &unused } else { key };
            // No client writes so high a number.
            let value = Value::Text((10_000_000 + death).to_string());
            let op = Op { f: write.clone(), key: key.clone(), value };
            operations.push(PlannedOperation { op, ..self.read_of(key) });
        }
        operations
    }

    /// What properties know of it.
    pub fn terms(&self) -> Terms<'_> {
        Terms {
            leader_changes: self.leader_changes,
            messages_per_operation: self.messages_per_operation,
            settle: self.settle,
            recovery: self.time_to_recover(),
            failover: self.failover(),
            operation: self.timeouts.operation,
            final_reads: &self.final_reads,
            model: &self.model,
            unmodelled: &self.unmodelled,
        }
    }

    /// The number of operations that the script submits.
    pub fn submitted(&self) -> usize {
        let count = |step: &ScriptStep| match &step.act {
            Act::Submit { operations, .. } => operations.len(),
            _ => 0,
        };
        self.script.iter().map(count).sum()
    }
}

/// The size of a plan: what a reader has to understand.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Size {
    /// The operations of clients and of the script, without the final reads.
    pub operations: usize,
    /// The faults, the deaths of the drill and the turns of the tour.
    pub faults: usize,
    /// The steps of the script.
    #[serde(default, skip_serializing_if = "no_steps")]
    pub steps: usize,
    pub nodes: u16,
    pub clients: usize,
    pub duration: Nanos,
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn no_steps(steps: &usize) -> bool {
    *steps == 0
}

impl Size {
    /// Whether a person can follow such a case.
    pub fn is_readable(&self) -> bool {
        self.operations <= 10 && self.faults <= 3
    }

    /// A loop counts once, and its `repeat` is a step. A burst is one step with many operations.
    pub fn of(plan: &Plan) -> Size {
        let parts = plan.folded_round();
        let is_loop = parts.iter().map(|part| part.len()).sum::<usize>() < plan.script.len();
        let plan = if is_loop { &Plan { script: parts.concat(), ..plan.clone() } } else { plan };
        // An idle client may have to stay, because the others' random choices depend on their numbers.
        let busy = plan.clients.iter().filter(|client| !client.operations.is_empty()).count();
        let has_steps = !plan.script.is_empty();
        Size {
            operations: plan.operations().count() + plan.submitted(),
            faults: plan.all_faults().count() + plan.drill.len() + plan.tour.len(),
            steps: parts.len() + usize::from(is_loop),
            nodes: plan.nodes,
            clients: if has_steps || plan.submitted() > 0 { plan.clients.len() } else { busy },
            duration: plan.duration,
        }
    }
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Size { operations, faults, steps, nodes, clients, duration: _ } = self;
        let s = |number: usize| if number == 1 { "" } else { "s" };
        let (events, kind) = if *steps > 0 { (*steps, "step") } else { (*faults, "fault") };
        let plural = s(usize::from(*nodes));
        // The baseline and the final reads are not counted, so there may be operations all the same.
        if (*operations, *clients) == (0, 0) {
            return write!(f, "{events} {kind}{} and {nodes} node{plural}", s(events));
        }
        write!(
            f,
            "{operations} operation{} and {events} {kind}{}, {clients} client{} and {nodes} node{plural}",
            s(*operations),
            s(events),
            s(*clients),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::Plan;
    use crate::testing::plan;

    #[test]
    fn different_plans_have_different_fingerprints() {
        let (one, mut other) = (plan(), plan());
        assert_eq!(one.fingerprint(), other.fingerprint());
        other.seed += 1;
        assert_ne!(one.fingerprint(), other.fingerprint());
        let ruled = |rules| Plan { rules, ..plan() }.fingerprint();
        assert_eq!(ruled(0), ruled(1), "saved failures name the fingerprints of such plans");
        assert_eq!(ruled(1), ruled(2), "a regression is rerun by the present rules");
    }
}
