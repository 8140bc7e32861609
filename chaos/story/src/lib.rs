//! The story of a failure: the few steps of nodes that led to a violation, in their order.
//!
//! A *step* is what one node received, did and sent at one moment. The simulator records steps. For real programs, and
//! for stored runs without that record, they are inferred from the times of packets, observations and log lines.
//! The *anchors* are the steps that the verdict names. [`Story::of`] is a pure function of the run:
//!
//! 1. `steps` lists all steps, with the faults and the clients' operations between them.
//! 2. `state` replays what the nodes reported, and words each change.
//! 3. `anchors` marks the steps of the verdict.
//! 4. `causes` links each step to the earlier ones that it depends on, and notices unusual messages.
//! 5. `rank` scores each step by its distance from the anchors along those links, and by its rarity. `banner` finds the
//!    log lines that a program prints at every start.
//! 6. `select` keeps the best steps that fit on two screens, and folds the others.
//!
//! `rows` and `disk` word the result, and [`text`] prints it. Each pass takes time in proportion to the number of steps.

#![allow(missing_docs, reason = "only the tool uses this crate")]

mod anchors;
mod banner;
mod causes;
mod disk;
mod graph;
mod payload;
mod rank;
mod rows;
mod select;
mod state;
mod steps;
mod summary;
pub mod text;
mod words;

pub use payload::message_kind;
pub use select::MAX_ROWS;

use chaos_check::check::Violation;
use chaos_check::explanation::Run;
use chaos_node::{Nanos, NodeId, Role, Value};
use graph::Graph;
use std::ops::Range;

pub struct Story<'a> {
    pub rows: Vec<Row>,
    /// Each node at the violation, n1 first.
    pub nodes: Vec<Node>,
    graph: Graph<'a>,
}

/// How the steps of a story are known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    Recorded,
    /// From equal times, in a simulated run that has no record of its steps.
    Simulated,
    /// From the packets and log lines of real processes. What a row has received need not be the cause of what it did.
    Observed,
}

#[derive(Clone, Debug)]
pub struct Row {
    pub kind: RowKind,
    /// For a fold, that of its first step.
    pub time: Nanos,
    /// Several if they reacted alike to one broadcast.
    pub nodes: Vec<NodeId>,
    /// What triggered the step.
    pub input: Vec<Line>,
    /// What the node did and sent, and what the verdict says about that.
    pub effect: Vec<Line>,
    /// The end of the node's replicated log afterwards.
    pub log: Vec<Entry>,
    pub variables: Line,
    pub emphasis: Emphasis,
    /// n1 first.
    pub lanes: Vec<Lane>,
    pub arrows: Vec<Arrow>,
    /// The receivers of lost messages.
    pub lost: Vec<NodeId>,
    /// The steps of a fold. For another row, the few that were left out before it.
    pub hidden: Hidden,
    /// None if the row is only about what a node did.
    pub subject: Option<Subject>,
}

/// The part of the recorded run that a row shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    /// The index of its call in the history.
    Operation(u64),
    /// Its position among the faults.
    Fault(usize),
    /// The position of a received message among the recorded ones.
    Message(usize),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowKind {
    Step,
    /// A call or a result that no step of a node shows.
    Client,
    Fault,
    /// A fact of the verdict that concerns no node, or a step of a scenario.
    Remark,
    Fold,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Emphasis {
    Minor,
    Normal,
    /// The node acted on an unusual message, or a client's attempt was a retry.
    Unusual,
    Anchor,
}

/// Steps that a story leaves out. [`Story::unfold`] gives their rows.
#[derive(Clone, Debug, Default)]
pub struct Hidden {
    pub count: usize,
    pub time: Range<Nanos>,
    /// It may also contain steps that share an earlier row.
    steps: Range<usize>,
}

pub type Line = Vec<Span>;

/// Text without control characters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Span {
    pub style: Style,
    pub text: String,
}

impl Span {
    /// In characters, with the gap after it.
    fn width(&self) -> usize {
        self.text.chars().count() + 2
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    Plain,
    Sender,
    /// A line that explains the input above it.
    Detail,
    Client,
    Timer,
    Did,
    Printed,
    /// Writes that an fsync follows.
    Disk,
    /// Writes that a crash may still lose.
    Unsynced,
    Sends,
    Changed,
    Unchanged,
    Notice,
    Verdict,
}

/// A box in the picture of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Entry {
    /// This many entries precede the boxes.
    Earlier(u64),
    InSnapshot,
    Committed {
        term: u64,
    },
    Uncommitted {
        term: u64,
    },
}

/// A node at the time of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lane {
    pub status: Status,
    pub term: u64,
    /// Whether it is the victim of an active fault.
    pub has_fault: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// With its role, if it reports one.
    Up(Option<Role>),
    Paused,
    Down,
}

/// None is a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Arrow {
    pub from: Option<NodeId>,
    pub to: Option<NodeId>,
    pub is_unusual: bool,
}

/// A node at the violation.
#[derive(Clone, Debug)]
pub struct Node {
    pub name: String,
    pub status: Status,
    /// Such as `leader in term 3`.
    pub role: String,
    pub log: Vec<Entry>,
    /// Its variables, or the last line that it printed.
    pub state: Line,
}

impl<'a> Story<'a> {
    /// None for a test command, which has no nodes.
    pub fn of(run: &Run<'a>, violation: &'a Violation) -> Option<Story<'a>> {
        if run.plan.target.is_test() {
            return None;
        }
        let mut graph = steps::graph(*run, violation);
        state::replay(&mut graph);
        anchors::mark(&mut graph);
        causes::link(&mut graph);
        rank::score(&mut graph);
        let nodes = summary::nodes(&graph);
        Some(Story { rows: select::rows(&mut graph, &nodes), nodes, graph })
    }

    pub fn source(&self) -> Source {
        self.graph.source
    }

    /// The number of all steps, shown or not.
    pub fn steps(&self) -> usize {
        self.graph.steps.len()
    }

    /// The time of the violation.
    pub fn end(&self) -> Nanos {
        self.graph.end
    }

    /// The system's own word for one of chaos, such as `leader`.
    pub fn word(&self, usual: &str) -> String {
        self.graph.vocabulary.apply(usual)
    }

    /// The names of a row's nodes.
    pub fn names(&self, nodes: &[NodeId]) -> String {
        self.graph.names(nodes.iter().copied())
    }

    /// A row for each hidden step, except for the first `skipped` ones.
    pub fn unfold(&self, hidden: &Hidden, skipped: usize) -> impl Iterator<Item = Row> {
        let steps = hidden.steps.clone().filter(|step| !self.graph.steps[*step].is_shown);
        steps.skip(skipped).map(|step| rows::row(&self.graph, &[step]))
    }

    /// The options of the target, such as `pre_vote false`.
    pub fn settings(&self) -> Vec<String> {
        let plan = &self.graph.run.plan.target;
        let target = chaos_plan::vocabulary::target(&plan.name);
        let setting = |(name, value): (&String, &Value)| {
            let text = words::clipped(&format!("{name} {}", value.plain()), 60);
            match target.and_then(|target| target.describe_option(name, value)) {
                Some(meaning) => format!("{text} ({meaning})"),
                None => text,
            }
        };
        plan.options.0.iter().map(setting).collect()
    }
}
