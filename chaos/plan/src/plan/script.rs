//! The steps of a script, as they are stored in a plan.

use super::{ClientPlan, IoPoint, Plan, PlannedOperation};
use crate::faults::{Fault, NodeSpec, kill, links, partition};
use chaos_network::LinkParams;
use chaos_node::{Nanos, Op, Value};
use chaos_notation::string_schema;
use chaos_property::FaultRecord;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// The most steps that a script may have after all repetitions.
pub const MOST_STEPS: usize = 20_000;
/// The most operations that a script may submit.
pub const MOST_SUBMITTED: usize = 20_000;

/// The unit of time in a [scaled](ScriptStep::scaled) step: this duration is replaced by the measured time of one failover.
pub const FAILOVER: Nanos = Nanos::from_secs(1);
/// How many failover times a run that deposes leader after leader waits for a new leader before it continues anyway.
pub const ELECTION_LIMIT: u64 = 6;
/// The lower bound of a measured failover time. A leaderless system would otherwise seem to fail over at once.
const SHORTEST_FAILOVER: Nanos = Nanos::from_millis(100);

/// How long an [`Act::Send`] is retried by default.
pub const SEND_WITHIN: Nanos = Nanos::from_secs(10);
/// The maximum number of clients for `send` steps, and so of their concurrent operations.
const MOST_SENDERS: usize = 100;

/// The number of operations with `wait: false` that a scenario can have in progress without delaying its next `send`.
const SCENARIO_SENDERS: usize = 3;
/// The most operations that a scenario may submit.
pub const SCENARIO_SUBMITTED: usize = 1000;

/// How long a `send` step retries by default. A request to a specific node, or one that the script does not await, is not retried.
pub fn default_within(to: &Selection, waits: bool) -> Nanos {
    if waits && to.nodes.is_empty() { SEND_WITHIN } else { Nanos::ZERO }
}

/// A step in a plan.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScriptStep {
    /// The step's line in the workload file, or 0 if chaos generated the step.
    pub line: u64,
    pub act: Act,
    /// Whether the step's times are multiples of a failover ([`FAILOVER`]), as timed during the run's first fault.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub scaled: bool,
}

impl ScriptStep {
    pub fn new(line: u64, act: Act) -> ScriptStep {
        ScriptStep { line, act, scaled: false }
    }

    /// The step's action, with any scaled times converted by the failover time that the run's `first` fault measured.
    pub fn resolve(&self, first: Option<&FaultRecord>) -> Act {
        let mut act = self.act.clone();
        let (true, Some(failover)) = (self.scaled, first.and_then(measured_failover)) else {
            return act;
        };
        let scale = |time: &mut Nanos| {
            time.0 = time.0.saturating_mul(failover.as_millis()) / FAILOVER.as_millis();
        };
        // Delays of faults are rounded to milliseconds, because reports print them.
        let scale_to_millis = |time: &mut Nanos| {
            scale(time);
            *time = Nanos::from_millis(time.as_millis());
        };
        match &mut act {
            Act::Wait { time } | Act::Await { within: time, .. } => scale(time),
            Act::Inject { fault: Fault::SlowLink(slow), .. } => scale_to_millis(&mut slow.delay),
            Act::Inject { fault: Fault::Links(links), .. } => {
                scale_to_millis(&mut links.params.delay);
                scale_to_millis(&mut links.params.hold);
            }
            _ => {}
        }
        act
    }
}

/// The time of a failover, for [scaled](ScriptStep::scaled) steps: the `first` fault lasts until another node leads.
pub fn measured_failover(first: &FaultRecord) -> Option<Nanos> {
    Some(first.ended?.saturating_sub(first.attempted).max(SHORTEST_FAILOVER))
}

/// What a step does or expects. `StepFile` describes each of them. `name` is the name by which later
/// steps can refer to the nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Act {
    AwaitLeader {
        within: Nanos,
        not: Vec<NodeRef>,
        name: Option<String>,
    },
    NoLeader {
        during: Nanos,
    },
    SameTerm {
        during: Nanos,
    },
    StepsDown {
        nodes: Vec<NodeRef>,
        within: Nanos,
    },
    Cut {
        nodes: Vec<NodeRef>,
        name: Option<String>,
    },
    Split {
        nodes: Vec<NodeRef>,
        name: Option<String>,
    },
    Reconnect {
        nodes: Vec<NodeRef>,
    },
    Heal,
    Kill {
        nodes: Vec<NodeRef>,
        name: Option<String>,
    },
    Start {
        nodes: Vec<NodeRef>,
    },
    KeepMajority,
    Links {
        params: LinkParams,
    },
    Submit {
        to: Option<NodeRef>,
        operations: Vec<Op>,
    },
    Committed {
        within: Nanos,
    },
    NoCommit {
        during: Nanos,
    },
    Agree {
        within: Nanos,
    },
    Wait {
        time: Nanos,
    },
    Count,
    Messages {
        most: u64,
    },
    Bytes {
        most: u64,
    },
    Log {
        most: u64,
    },
    /// Injects a fault. Without `on`, the fault selects its own victims. Without `lasts`, it stays until a step ends it.
    Inject {
        fault: Fault,
        draw: u64,
        on: Option<Selection>,
        lasts: Option<Nanos>,
        name: Option<String>,
    },
    End {
        name: String,
    },
    /// Waits for a condition. The script fails if `within` passes first, unless the step is `optional`.
    Await {
        condition: Condition,
        of: Selection,
        within: Nanos,
        optional: bool,
    },
    /// An idle client sends one operation. For the time `within`, the client retries a failed read, or a write
    /// that certainly had no effect.
    Send {
        operation: PlannedOperation,
        to: Selection,
        within: Nanos,
        waits: bool,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        expect: Option<Expected>,
    },
    /// Runs the target's `scenario`, which requests the further steps. It is the only step of its plan.
    Scenario(ScenarioTerms),
    /// Begins an episode: a part of a run that tries one fault situation and heals it. Only generated scripts have
    /// this step and the next two.
    #[serde(rename = "pattern")]
    Episode {
        name: String,
    },
    /// Replaces the operations that the plan's clients have yet to start. Each operation's time counts from the start of the previous
    /// operation. With `retry`, reads are repeated until they succeed.
    Load {
        operations: Vec<PlannedOperation>,
        to: Selection,
        retry: bool,
    },
    /// Makes these nodes the victims of the drill, the final test with nodes down. Earlier steps showed that the
    /// cluster serves without them.
    Drill {
        victims: Vec<NodeSpec>,
    },
    /// As soon as one of these nodes reaches one of these I/O points, the script skips to its next [`Act::Inject`].
    Watch {
        of: Selection,
        points: Vec<IoPoint>,
    },
}

/// The result that an operation must have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Expected {
    pub value: Value,
}

/// What the steps of a scenario are validated against, besides its plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScenarioTerms {
    /// The operations that clients can send, each with whether it is never retried.
    pub operations: BTreeMap<String, bool>,
    /// Whether clients generate load in the background.
    pub has_clients: bool,
    /// Whether nodes report their leader.
    pub reports_leaders: bool,
    /// The factor by which the default length of faults is multiplied.
    pub pace: u64,
}

/// What an `await` step waits for at the selected nodes. Only operations that began during the step count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Condition {
    /// A selected node reports that it leads. If the last leader is not known, an acknowledged write counts instead.
    Leader,
    /// This number of operations succeed at the selected nodes.
    Operations(u32),
    Writes(u32),
    /// Each selected node runs, and listens on a TCP port.
    Listening,
    /// Each selected node responds, if only with an error. Nodes that have never responded are exempt.
    Responding,
    /// The operations of the last [`Act::Load`] are over.
    Idle,
    /// The faults that earlier steps ended are fully over: their commands and their nodes have exited.
    Healed,
}

/// A set of nodes: those in `nodes` (all if it is empty), except those in `not`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Selection {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeRef>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub not: Vec<NodeRef>,
}

/// All nodes but those with these names.
pub fn except<T: ToString>(names: &[T]) -> Selection {
    let not = names.iter().map(|name| NodeRef::Named(name.to_string())).collect();
    Selection { nodes: Vec::new(), not }
}

impl Plan {
    /// Adds the clients for the script's [`Act::Send`] steps: one shared by all steps that await their response, and one per other step.
    pub fn add_senders(&mut self) {
        let count = |wanted: bool| {
            let is_such =
                |step: &&ScriptStep| matches!(step.act, Act::Send { waits, .. } if waits == wanted);
            self.script().iter().filter(is_such).count()
        };
        let homes = if self.load.policy.sticky { self.serving().into() } else { 1 };
        let concurrent = match self.scenario() {
            Some(terms) if !terms.operations.is_empty() => 1 + SCENARIO_SENDERS,
            _ => count(true).min(1) + count(false),
        };
        let senders = MOST_SENDERS.max(homes).min(concurrent * homes);
        self.load.clients.extend(vec![ClientPlan { operations: Vec::new() }; senders]);
    }

    pub fn scenario(&self) -> Option<&ScenarioTerms> {
        if let Act::Scenario(terms) = &self.script().first()?.act { Some(terms) } else { None }
    }

    /// All faults of the plan: those scheduled at fixed times, and those of [`Act::Inject`] steps.
    pub fn all_faults(&self) -> impl Iterator<Item = &Fault> {
        let injected = self.script().iter().filter_map(|step| match &step.act {
            Act::Inject { fault, .. } => Some(fault),
            _ => None,
        });
        self.faults().iter().map(|planned| &planned.fault).chain(injected)
    }

    /// All client operations of the plan: those scheduled at fixed times, and those of script steps.
    pub fn operations(&self) -> impl Iterator<Item = &PlannedOperation> {
        let loads = self.script().iter().flat_map(|step| step.act.operations());
        self.load.clients.iter().flat_map(|client| &client.operations).chain(loads)
    }
}

impl Act {
    /// The step's key in a workload, such as `no-commit`.
    pub fn keyword(&self) -> String {
        match serde_json::to_value(self) {
            Ok(serde_json::Value::Object(tagged)) => tagged.keys().cloned().collect(),
            Ok(serde_json::Value::String(tag)) => tag,
            _ => unreachable!("serde writes a variant as its name, or as a map of one entry"),
        }
    }

    /// The kind of fault that the step injects, if any.
    pub fn fault_kind(&self) -> Option<&'static str> {
        match self {
            Act::Cut { .. } | Act::Split { .. } => Some(partition::KIND.name),
            Act::Kill { .. } => Some(kill::KIND.name),
            Act::Links { .. } => Some(links::KIND.name),
            Act::Inject { fault, .. } => Some(fault.kind()),
            _ => None,
        }
    }

    /// How long the step watches what nodes report. None for steps that watch nothing.
    #[inline]
    pub fn time_limit(&self) -> Option<Nanos> {
        match *self {
            Act::NoLeader { during } | Act::SameTerm { during } | Act::NoCommit { during } => {
                Some(during)
            }
            Act::AwaitLeader { within, .. }
            | Act::StepsDown { within, .. }
            | Act::Agree { within }
            | Act::Await { within, .. } => Some(within),
            _ => None,
        }
    }

    pub fn send(op: Op, once: bool, to: Selection, within: Nanos, waits: bool) -> Act {
        let stays = !to.nodes.is_empty();
        let operation = PlannedOperation {
            at: Nanos::ZERO,
            op,
            first: None,
            stays,
            once,
            patient: false,
            direct: stays,
        };
        Act::Send { operation, to, within, waits, expect: None }
    }

    /// The operations that the step gives to the plan's clients.
    pub fn operations(&self) -> &[PlannedOperation] {
        match self {
            Act::Load { operations, .. } => operations,
            Act::Send { operation, .. } => std::slice::from_ref(operation),
            _ => &[],
        }
    }

    pub fn selection(&self) -> Option<&Selection> {
        match self {
            Act::Inject { on, .. } => on.as_ref(),
            Act::Await { of: selection, .. }
            | Act::Watch { of: selection, .. }
            | Act::Send { to: selection, .. }
            | Act::Load { to: selection, .. } => Some(selection),
            _ => None,
        }
    }

    /// All node references in the step, including the excluded nodes of a selection.
    pub fn references(&self) -> impl Iterator<Item = &NodeRef> {
        let selected = self.selection().into_iter().flat_map(|it| it.nodes.iter().chain(&it.not));
        self.nodes().iter().chain(selected)
    }

    /// The nodes that the step lists directly. Empty for a step that has a `Selection`.
    pub fn nodes(&self) -> &[NodeRef] {
        match self {
            Act::AwaitLeader { not: nodes, .. }
            | Act::StepsDown { nodes, .. }
            | Act::Cut { nodes, .. }
            | Act::Split { nodes, .. }
            | Act::Reconnect { nodes }
            | Act::Kill { nodes, .. }
            | Act::Start { nodes } => nodes,
            Act::Submit { to, .. } => to.as_slice(),
            _ => &[],
        }
    }

    /// The name that the step gives to its nodes, by which later steps can refer to them.
    pub fn name(&self) -> Option<&str> {
        match self {
            Act::AwaitLeader { name, .. }
            | Act::Cut { name, .. }
            | Act::Split { name, .. }
            | Act::Inject { name, .. }
            | Act::Kill { name, .. } => name.as_deref(),
            _ => None,
        }
    }
}

/// A reference to nodes. It is resolved when its step begins.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NodeRef {
    Spec(NodeSpec),
    /// One node that is up, reaches a majority and is not the leader.
    Follower,
    /// All nodes but the leader.
    Followers,
    /// All nodes that are down.
    Down,
    /// The nodes to which an earlier step gave this name.
    Named(String),
}

impl fmt::Display for NodeRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NodeRef::Spec(spec) => write!(f, "{spec}"),
            NodeRef::Follower => f.write_str("follower"),
            NodeRef::Followers => f.write_str("followers"),
            NodeRef::Down => f.write_str("down"),
            NodeRef::Named(name) => f.write_str(name),
        }
    }
}

impl FromStr for NodeRef {
    type Err = String;

    fn from_str(text: &str) -> Result<NodeRef, String> {
        match text {
            "follower" => return Ok(NodeRef::Follower),
            "followers" => return Ok(NodeRef::Followers),
            "down" => return Ok(NodeRef::Down),
            _ => {}
        }
        let word = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' || c == '_';
        let named = text.starts_with(|c: char| c.is_ascii_lowercase())
            && text.len() <= 32
            && text.chars().all(word);
        match text.parse() {
            Ok(spec) => Ok(NodeRef::Spec(spec)),
            Err(_) if named => Ok(NodeRef::Named(text.to_owned())),
            Err(_) => Err(format!(
                "expected leader, follower, followers, one, minority, majority, all, down, a node \
                 such as n2, or a name that an earlier step gives, found `{text}`"
            )),
        }
    }
}

impl Serialize for NodeRef {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for NodeRef {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<NodeRef, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

string_schema!(
    NodeRef,
    "^[a-z][a-z0-9_-]*$",
    "which nodes: leader, follower, followers, one, minority, majority, all, \
     down, a node such as n2, or a name that an earlier step gives"
);
