//! The steps of a run, and all that the passes learn about them.

use crate::state::State;
use crate::words::{Key, Words, clipped};
use crate::{Source, Span};
use chaos_check::check::Violation;
use chaos_check::explanation::{Operation, Run};
use chaos_node::{Nanos, NodeId, Observation, Reply};
use chaos_plan::facts::steps::{Io, Listing};
use chaos_plan::plan::Names;
use chaos_plan::vocabulary::Vocabulary;
use chaos_property::{FaultRecord, MessageRecord, Outage, OutageKind};
use rustc_hash::FxHashSet;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

pub(crate) const MILLISECOND: Nanos = Nanos::from_millis(1);

pub(crate) struct Graph<'a> {
    pub(crate) run: Run<'a>,
    pub(crate) violation: &'a Violation,
    pub(crate) end: Nanos,
    pub(crate) source: Source,
    pub(crate) aliases: Names,
    pub(crate) vocabulary: Vocabulary,
    /// The system's word for a leased resource, if it has leases.
    pub(crate) resource: Option<String>,
    pub(crate) faults: Vec<FaultRecord>,
    pub(crate) outages: Vec<Outage>,
    /// In order of time.
    pub(crate) steps: Vec<Step<'a>>,
    pub(crate) messages: Vec<Message<'a>>,
    pub(crate) calls: Vec<Call>,
    /// n1 first.
    pub(crate) nodes: Vec<NodeHistory<'a>>,
    /// The keys of all operations.
    pub(crate) keys: FxHashSet<String>,
    pub(crate) focus: Focus,
}

#[derive(Default)]
pub(crate) struct NodeHistory<'a> {
    pub(crate) steps: Vec<usize>,
    /// The values of each variable, with the steps that set them.
    pub(crate) variables: BTreeMap<&'a str, Vec<(usize, Option<&'a str>)>>,
}

/// What the violation is about. An empty set stands for all.
#[derive(Default)]
pub(crate) struct Focus {
    pub(crate) keys: BTreeSet<String>,
    pub(crate) resources: BTreeSet<u64>,
}

/// An operation of a client.
pub(crate) struct Call {
    pub(crate) operation: Operation,
    pub(crate) key: Option<String>,
    /// Its session and its number there.
    pub(crate) id: (u64, u64),
    pub(crate) is_blamed: bool,
    /// The steps at which nodes received it and did not redirect it.
    pub(crate) attempts: Vec<usize>,
    /// The steps that show its beginning and its end.
    pub(crate) first: Option<usize>,
    pub(crate) last: Option<usize>,
}

pub(crate) struct Message<'a> {
    pub(crate) record: &'a MessageRecord,
    pub(crate) content: Rc<Content>,
    /// The step that sent it.
    pub(crate) origin: usize,
    /// No earlier message on its link had the same content and fate.
    pub(crate) is_novel: bool,
    /// Whether a row shows its arrival.
    pub(crate) is_shown: bool,
}

/// Equal messages share it.
pub(crate) struct Content {
    pub(crate) text: String,
    pub(crate) kind: String,
    pub(crate) words: Words,
}

#[derive(Clone)]
pub(crate) struct Delivery {
    pub(crate) message: usize,
    pub(crate) notice: String,
    /// It was overtaken, duplicated or outdated.
    pub(crate) is_unusual: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Kind<'a> {
    /// A step whose trigger is a message, or is not known.
    #[default]
    Node,
    Start,
    Timer(&'a str),
    /// None is a probe of chaos.
    Request(Option<usize>),
    Continued,
    /// With the files that were not fsynced.
    Death(&'a [String]),
    Crash,
    Call(usize),
    Return(usize),
    Fault(usize),
    FaultEnd(usize),
    Remark,
}

#[derive(Default)]
pub(crate) struct Step<'a> {
    pub(crate) time: Nanos,
    pub(crate) node: Option<NodeId>,
    pub(crate) kind: Kind<'a>,
    pub(crate) received: Vec<Delivery>,
    /// Earlier replies that changed nothing, but may have counted towards this step.
    pub(crate) counted: Vec<Delivery>,
    /// If it wins an election, the sender of each message so far that is like its trigger.
    pub(crate) voters: Vec<NodeId>,
    pub(crate) observed: Vec<&'a Observation>,
    pub(crate) printed: Vec<String>,
    pub(crate) sent: Vec<usize>,
    pub(crate) replies: Vec<(usize, &'a Reply)>,
    pub(crate) io: &'a [Io],
    /// The files that a restart found.
    pub(crate) disk: Option<&'a Listing>,
    pub(crate) assigned: &'a [(String, Option<String>)],

    pub(crate) facts: Vec<Fact>,
    pub(crate) changes: Vec<Change<'a>>,
    pub(crate) state: Rc<State>,
    /// What the verdict says about it, and notices.
    pub(crate) marks: Vec<Span>,
    /// Those of its messages, facts and operation.
    pub(crate) words: Words,
    /// Steps that differ only in their numbers have the same.
    pub(crate) shape: Key,
    /// Earlier steps, each with the share of this step's relevance that it inherits.
    pub(crate) causes: Vec<(usize, f32)>,
    pub(crate) is_anchor: bool,
    /// From 0 to 1.
    pub(crate) relevance: f32,
    pub(crate) score: f32,
    pub(crate) is_shown: bool,
}

/// A change that a node reported, or a line that it printed.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Fact {
    pub(crate) topic: String,
    /// Its topic and its resource, or the shape of a line.
    pub(crate) kind: Key,
    pub(crate) text: String,
    pub(crate) is_printed: bool,
    pub(crate) weight: f32,
}

/// A change of a variable.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Change<'a> {
    pub(crate) name: &'a str,
    pub(crate) old: Option<&'a str>,
    pub(crate) new: Option<&'a str>,
    /// Equal for similar changes of similar variables.
    pub(crate) kind: Key,
    /// The rarer its kind, the higher.
    pub(crate) weight: f32,
}

impl<'a> Step<'a> {
    pub(crate) fn new(time: Nanos, node: Option<NodeId>, kind: Kind<'a>) -> Step<'a> {
        Step { time, node, kind, ..Step::default() }
    }

    pub(crate) fn is_of_node(&self) -> bool {
        self.node.is_some() && !matches!(self.kind, Kind::Call(_) | Kind::Return(_))
    }

    /// The operation that it begins or ends.
    pub(crate) fn call(&self) -> Option<usize> {
        match self.kind {
            Kind::Request(call) => call,
            Kind::Call(call) | Kind::Return(call) => Some(call),
            _ => None,
        }
    }

    /// Whether it did more than to send messages.
    pub(crate) fn has_acted(&self) -> bool {
        !self.facts.is_empty() || self.responses().next().is_some()
    }

    /// The operations to which it responded other than by a redirect.
    pub(crate) fn responses(&self) -> impl Iterator<Item = usize> {
        let replies = self.replies.iter().filter(|(_, reply)| !matches!(reply, Reply::Redirect(_)));
        replies.map(|(call, _)| *call)
    }
}

impl Message<'_> {
    pub(crate) fn is_lost(&self) -> bool {
        self.record.arrived.is_empty() || self.record.unheard
    }
}

impl<'a> Graph<'a> {
    pub(crate) fn words(&self, text: &str) -> Words {
        Words::of(text, self.resource.as_deref())
    }

    pub(crate) fn node(&self, node: NodeId) -> &NodeHistory<'a> {
        &self.nodes[usize::from(node.0) - 1]
    }

    pub(crate) fn has_node(&self, node: NodeId) -> bool {
        (1..=self.nodes.len()).contains(&usize::from(node.0))
    }

    pub(crate) fn has_all_messages(&self) -> bool {
        let messages = self.run.execution.messages.as_ref();
        messages.is_some_and(|all| all.left_out == 0 && !all.sent.is_empty())
    }

    pub(crate) fn node_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..).map(NodeId).take(self.nodes.len())
    }

    pub(crate) fn name(&self, node: NodeId) -> String {
        clipped(&self.aliases.of(node), 24)
    }

    /// `n2×2 n3`
    pub(crate) fn names(&self, nodes: impl Iterator<Item = NodeId>) -> String {
        let mut nodes = Vec::from_iter(nodes);
        nodes.sort_unstable();
        let name = |same: &[NodeId]| match same.len() {
            1 => self.name(same[0]),
            count => format!("{}×{count}", self.name(same[0])),
        };
        Vec::from_iter(nodes.chunk_by(|one, other| one == other).map(name)).join(" ")
    }

    /// The steps of a node in this time, both ends included.
    pub(crate) fn during(&self, node: NodeId, from: Nanos, to: Nanos) -> &[usize] {
        let steps = &self.node(node).steps;
        let start = steps.partition_point(|step| self.steps[*step].time < from);
        &steps[start..steps.partition_point(|step| self.steps[*step].time <= to).max(start)]
    }

    /// The last step of a node up to this one.
    pub(crate) fn last_step(&self, node: NodeId, position: usize) -> Option<usize> {
        let steps = &self.node(node).steps;
        steps[..steps.partition_point(|step| *step <= position)].last().copied()
    }

    /// The outages of a fault's victims that were killed, and that restart when it ends.
    pub(crate) fn kills(&self, fault: &FaultRecord) -> impl Iterator<Item = &Outage> {
        self.outages.iter().filter(|outage| {
            outage.kind == OutageKind::Killed
                && outage.to == fault.ended
                && fault.victims.contains(&outage.node)
        })
    }

    /// The number of steps up to the violation.
    pub(crate) fn past(&self) -> usize {
        self.steps.partition_point(|step| step.time <= self.end)
    }

    /// The variables of a node after the step at this position.
    pub(crate) fn variables(&self, node: NodeId, position: usize) -> Vec<(&'a str, &'a str)> {
        let mut all = Vec::new();
        for (name, values) in &self.node(node).variables {
            let earlier = &values[..values.partition_point(|(step, _)| *step <= position)];
            all.extend(earlier.last().and_then(|(_, value)| Some((*name, (*value)?))));
        }
        all
    }

    /// Whether a variable is about something in the focus. None if it is about no key and no resource, or if there is
    /// no focus.
    pub(crate) fn is_in_focus(&self, variable: &str) -> Option<bool> {
        let Focus { keys, resources } = &self.focus;
        if let Some(key) = self.key_in(variable) {
            return (!keys.is_empty()).then(|| keys.contains(key));
        }
        let resource = self.resource.as_ref().and_then(|_| self.words(variable).resources.pop())?;
        (!resources.is_empty()).then(|| resources.contains(&resource))
    }

    pub(crate) fn key_in<'t>(&self, text: &'t str) -> Option<&'t str> {
        text.split([' ', '/', '[', ']']).find(|word| self.keys.contains(*word))
    }
}
