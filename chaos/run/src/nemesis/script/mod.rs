//! The interpreter of scripts.
//!
//! Like the nemesis, the interpreter does no I/O. A backend reports what nodes observe ([`Script::observed`]), which
//! nodes crashed ([`Script::stopped`]) and which submitted operations are over ([`Script::completed`]). After each
//! report, and at the time of [`Script::next`], it calls [`Script::act`] and executes the returned requests, the
//! [`Wish`]es. The script ends after its last step, or when a step fails. The [`Nemesis`] injects and ends its faults.
//!
//! A real node's report arrives some time after its event. A step counts the events that happened between its start and
//! its deadline, regardless of when their reports arrive.

mod cluster;
mod commands;
mod expectations;
mod faults;
mod load;
mod points;
mod scenario;

pub use load::{Ending, Response};
pub use scenario::{Found, StepResult};

use super::Nemesis;
use chaos_client::Completion;
use chaos_network::Sent;
use chaos_node::{Nanos, NodeId, Observation, Op, Rng};
use chaos_plan::facts::notes::EPISODE;
use chaos_plan::faults::{NodeSpec, Order};
use chaos_plan::plan::script::{Act, Condition, NodeRef, ScriptStep, Selection};
use chaos_plan::plan::{Plan, PlannedOperation};
use chaos_property::{ScriptEnd, ScriptFailure};
use cluster::Cluster;
use commands::Commands;
use faults::Held;
use load::Load;
use points::Points;
use scenario::Scenario;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::rc::Rc;

/// The minimum time between two checks whether a node listens on its port. It grows to a tenth of the time waited.
const POLL: Nanos = Nanos::from_millis(10);

/// Returns the next steps of a plan that is [delivered in parts](Plan::split), or no steps at the plan's end.
pub type MoreSteps<'a> = &'a mut dyn FnMut() -> Vec<ScriptStep>;

/// A request from the script to the backend that executes the run.
#[derive(Clone, Debug, PartialEq)]
pub enum Wish {
    Order(Order),
    Note(Observation),
    /// Call [`Script::listens`] if this node listens on a port.
    FindListener(NodeId),
    /// Let an idle client of the plan begin this operation, with at least this pause between its attempts.
    Assign {
        client: usize,
        operation: PlannedOperation,
        pause: Nanos,
        avoid: Vec<NodeId>,
    },
    /// Let a new client begin this operation, and pass `number` to [`Script::completed`] when the operation ends.
    Submit {
        number: usize,
        operation: PlannedOperation,
    },
}

/// The state of a running script: a sequence of steps that inject faults, send operations and check expectations.
#[derive(Debug)]
pub struct Script {
    nodes: Vec<NodeId>,
    steps: Vec<ScriptStep>,
    /// Whether more steps may be appended to `steps`, because the plan arrives in parts.
    is_open: bool,
    place: usize,
    /// `None` if the current step has not begun.
    start: Option<Start>,
    limit: Nanos,
    duration: Nanos,
    next: Nanos,
    end: Option<ScriptEnd>,
    cluster: Cluster,
    /// Reports of events after the current step's deadline. They are applied only once that step is over.
    after_deadline: Vec<(NodeId, Observation, bool)>,
    /// The names that steps gave to nodes.
    names: BTreeMap<String, Vec<NodeId>>,
    rng: Rng,
    submitted: usize,
    /// The numbers of the operations that the last `submit` step sent.
    batch: Range<usize>,
    acknowledged: BTreeSet<usize>,
    responsive: BTreeSet<NodeId>,
    /// The messages and bytes that nodes have sent, if the backend counts them.
    sent: Option<Sent>,
    /// The value of `sent` at the last `count` step.
    counted: Option<Sent>,
    /// The script's faults that no step has ended, by their index in the nemesis.
    held: BTreeMap<usize, Held>,
    commands: Commands,
    /// Whether a fault that is due to end still waits for the backend to finish a shutdown or a command.
    is_healing: bool,
    /// When the script began. The times of the nemesis count from then.
    origin: Nanos,
    is_generated: bool,
    is_derived_loop: bool,
    has_sends: bool,
    awaits_orders: bool,
    load: Load,
    points: Points,
    scenario: Option<Scenario>,
}

/// The state of the cluster when a step began, and what its nodes have done since.
#[derive(Clone, Debug)]
struct Start {
    /// The step's action. Times that are relative to the measured failover time are already converted.
    act: Rc<Act>,
    time: Nanos,
    committed: u64,
    term: u64,
    elections: u64,
    nodes: Vec<NodeId>,
    /// The successful operations at the step's nodes that began during the step. `writes` counts those that wrote.
    operations: u32,
    writes: u32,
    listening: BTreeSet<NodeId>,
    responding: BTreeSet<NodeId>,
    /// When to check again which nodes listen on their ports.
    poll: Nanos,
}

enum Progress {
    Done,
    /// Evaluate the step again at this time, or earlier if an event occurs.
    Waiting(Nanos),
    Failed,
    /// The step cannot be decided, for this reason, such as that nodes do not report what it checks.
    Unseen(&'static str),
}

impl Script {
    /// The script of a plan, if it has one.
    pub fn new(plan: &Plan) -> Option<Script> {
        let nodes: Vec<NodeId> = (1..=plan.nodes).map(NodeId).collect();
        (!plan.script().is_empty()).then(|| Script {
            cluster: Cluster::new(&nodes),
            after_deadline: Vec::new(),
            nodes,
            steps: plan.script().to_vec(),
            is_open: plan.has_generated_steps(),
            place: 0,
            start: None,
            limit: plan.schedule.duration
                + plan.scenario().map_or(Nanos::ZERO, |_| scenario::GRACE),
            duration: plan.schedule.duration,
            next: Nanos::ZERO,
            end: None,
            names: BTreeMap::new(),
            rng: Rng::stream(plan.id.seed, "script"),
            submitted: 0,
            batch: 0..0,
            acknowledged: BTreeSet::new(),
            responsive: BTreeSet::new(),
            sent: None,
            counted: None,
            origin: Nanos::ZERO,
            is_generated: plan.has_generated_steps(),
            is_derived_loop: plan.rounds().is_some(),
            has_sends: plan
                .script()
                .iter()
                .any(|step| matches!(step.act, Act::Send { .. } | Act::Scenario(_))),
            awaits_orders: false,
            load: Load::new(plan),
            held: BTreeMap::new(),
            commands: Commands::default(),
            is_healing: false,
            points: Points::default(),
            scenario: plan.scenario().map(|_| Scenario::default()),
        })
    }

    /// For a backend that needs time to inject faults. A step that counts events then begins only at the next
    /// [`Script::act`] after earlier steps' faults, so it does not count what a node did just before it was killed.
    pub fn await_orders(&mut self) {
        self.awaits_orders = true;
    }

    /// Starts the script's clock once the cluster serves. The first step begins with the next [`Script::act`].
    pub fn begin(&mut self, now: Nanos) {
        self.limit += now;
        (self.origin, self.next) = (now, now);
    }

    /// Handles a node's report. Without a `time`, the report counts for the current step. `is_current` is false if the
    /// node has been killed since.
    pub fn observed(
        &mut self,
        node: NodeId,
        observation: &Observation,
        time: Option<Nanos>,
        is_current: bool,
    ) {
        let before = self.cluster.elections;
        let step = self.start.as_mut().zip(time);
        if let Some((start, time)) = &step
            && start.act.time_limit().is_some_and(|limit| *time > start.time + limit)
        {
            self.after_deadline.push((node, observation.clone(), is_current));
            return;
        }
        self.cluster.observed(node, observation, is_current);
        if let Some((start, time)) = step
            && time < start.time
        {
            start.elections += self.cluster.elections - before;
            start.committed = start.committed.max(cluster::committed(observation));
            start.term = start.term.max(cluster::term(observation));
        }
    }

    /// Whether [`Script::act`] would end or begin a step.
    pub fn is_between_steps(&self, now: Nanos) -> bool {
        let waits =
            |start: &Start| matches!(self.judge(&start.act, start, now), Progress::Waiting(_));
        now >= self.limit || !(self.awaits_request() || self.start.as_ref().is_some_and(waits))
    }

    /// Reports a crashed node. Nothing restarts it, so a generated script ends instead of waiting for it in vain.
    pub fn stopped(&mut self, node: NodeId) {
        self.cluster.set_up(node, false);
        if self.is_generated {
            (self.place, self.is_open) = (self.steps.len(), false);
        }
    }

    /// Reports orders, such as a restart, that the nemesis gave outside any step because a fault's time was up.
    pub fn ordered(&mut self, orders: &[Order]) {
        self.cluster.ordered(orders);
    }

    pub fn listens(&mut self, node: NodeId) {
        if let Some(start) = &mut self.start {
            start.listening.insert(node);
        }
    }

    /// A node has responded to a request, if only with an error.
    pub fn responded(&mut self, node: NodeId) {
        self.responsive.insert(node);
        if let Some(start) = &mut self.start {
            start.responding.insert(node);
        }
    }

    /// An operation of any client has succeeded.
    pub fn succeeded(&mut self, response: Response) {
        self.load.succeeded(response);
        if let Some(start) = &mut self.start
            && response.began >= start.time
            && response.node.is_none_or(|node| start.nodes.contains(&node))
        {
            start.operations += 1;
            start.writes += u32::from(response.has_written);
        }
    }

    /// Reports the result of a client's operation `f`.
    pub fn returned(&mut self, client: usize, f: &str, done: &Completion) {
        if !self.is_generated {
            self.load.completed(client, f, done);
        }
    }

    /// Reports that a client has finished the operation of a [`Wish::Assign`], and its follow-ups such as `ack`.
    pub fn released(&mut self, client: usize, ending: Ending, now: Nanos) {
        self.load.release(client, ending, now);
    }

    /// Reports that an operation of a `submit` step has ended. `ok` is whether it was acknowledged.
    pub fn completed(&mut self, number: usize, ok: bool) {
        if ok {
            self.acknowledged.insert(number);
        }
    }

    /// Whether the script may give further operations to idle clients of the plan.
    pub fn assigns_operations(&self) -> bool {
        self.is_generated || self.has_sends
    }

    /// When the backend must next call `act`, if no event occurs before.
    pub fn next(&self) -> Nanos {
        self.next
    }

    /// The script's result, once the script is over.
    pub fn end(&self) -> Option<&ScriptEnd> {
        self.end.as_ref()
    }

    /// Executes as many steps as possible. `sent` counts the nodes' messages so far, if the backend knows them.
    pub fn act(
        &mut self,
        now: Nanos,
        sent: Option<Sent>,
        nemesis: &mut Nemesis,
        more: MoreSteps<'_>,
    ) -> Vec<Wish> {
        self.sent = sent;
        let mut wishes = Vec::new();
        while self.end.is_none() {
            if self.is_open && self.place == self.steps.len() {
                self.steps.extend(more());
                self.is_open = self.place < self.steps.len();
            }
            let Some(step) = self.steps.get(self.place) else {
                if self.scenario.is_some() {
                    self.await_request(now);
                } else {
                    self.end = Some(self.conclude());
                }
                break;
            };
            if self.awaits_orders
                && matches!(
                    step.act,
                    Act::NoLeader { .. } | Act::SameTerm { .. } | Act::NoCommit { .. } | Act::Count
                )
                && wishes.iter().any(|wish| matches!(wish, Wish::Order(_)))
            {
                break;
            }
            let line = step.line;
            let mut start = match self.start.take() {
                Some(start) => start,
                None => {
                    let act = step.resolve(nemesis.records.values().next());
                    self.enter(&Rc::new(act), now, nemesis, &mut wishes)
                }
            };
            let act = start.act.clone();
            self.is_healing = nemesis.is_waiting();
            match self.judge(&act, &start, now) {
                Progress::Done => self.leave(&act),
                Progress::Failed if self.scenario.is_some() => {
                    let (expected, seen) = self.explain(&act, &start);
                    self.refuse(format!("expected {expected}, found {seen}"), start.time..now);
                }
                Progress::Unseen(why) if self.scenario.is_some() && self.place > 0 => {
                    self.refuse(why.to_owned(), start.time..now);
                }
                Progress::Waiting(until) if now < self.limit => {
                    let due = self.load.dispatch(now, &mut wishes);
                    let poll = self.poll(&act, &mut start, now, &mut wishes);
                    self.next = due.into_iter().chain(poll).fold(until.min(self.limit), Nanos::min);
                    self.start = Some(start);
                    break;
                }
                Progress::Waiting(_) => {
                    let expected =
                        format!("the script to end within its `duration` of {}", self.duration);
                    self.fail(line, &start, (expected, self.cluster.describe()), now);
                }
                Progress::Failed => {
                    self.fail(line, &start, self.explain(&act, &start), now);
                }
                Progress::Unseen(why) => self.end = Some(ScriptEnd::Unseen(why.to_owned())),
            }
        }
        wishes
    }

    fn conclude(&mut self) -> ScriptEnd {
        self.observe_deferred();
        let missing = self.steps.iter().find_map(|step| self.cluster.missing_evidence(&step.act));
        match missing.map(str::to_owned).or(self.commands.skipped.take()) {
            Some(why) => ScriptEnd::Unseen(why),
            None => ScriptEnd::Passed,
        }
    }

    /// Applies the reports that were held back because their events came after the previous step's deadline.
    fn observe_deferred(&mut self) {
        for (node, observation, is_current) in std::mem::take(&mut self.after_deadline) {
            self.cluster.observed(node, &observation, is_current);
        }
    }

    /// If the step waits for nodes to listen on their ports, asks the backend to check. Returns when to ask again.
    fn poll(
        &self,
        act: &Act,
        start: &mut Start,
        now: Nanos,
        wishes: &mut Vec<Wish>,
    ) -> Option<Nanos> {
        let Act::Await { condition: Condition::Listening, .. } = act else { return None };
        if now >= start.poll {
            let is_awaited =
                |node: &NodeId| self.cluster.is_up(*node) && !start.listening.contains(node);
            wishes.extend(start.nodes.iter().copied().filter(is_awaited).map(Wish::FindListener));
            start.poll = now + POLL.max((now - start.time) / 10);
        }
        Some(start.poll)
    }

    fn fail(&mut self, line: u64, start: &Start, (expected, seen): (String, String), time: Nanos) {
        let (step, entered) = (self.place + 1, start.time);
        let failure = ScriptFailure { step, line, expected, seen, entered, time };
        self.end = Some(ScriptEnd::Failed(failure));
    }

    fn enter(
        &mut self,
        shared: &Rc<Act>,
        now: Nanos,
        nemesis: &mut Nemesis,
        wishes: &mut Vec<Wish>,
    ) -> Start {
        let act = &**shared;
        self.observe_deferred();
        let nodes = match act.selection() {
            Some(selection) => {
                let selected = self.select(selection);
                self.points.held_among(selection).map_or(selected, |node| [node].into())
            }
            None => act.nodes().iter().flat_map(|node| self.resolve(node)).collect(),
        };
        let nodes: Vec<NodeId> = nodes.into_iter().collect();
        let start = Start {
            act: Rc::clone(shared),
            time: now,
            committed: self.cluster.committed(),
            term: self.cluster.term(),
            elections: self.cluster.elections,
            nodes: nodes.clone(),
            operations: 0,
            writes: 0,
            listening: BTreeSet::new(),
            responding: BTreeSet::new(),
            poll: now,
        };
        if let Some(name) = act.name().filter(|_| !matches!(act, Act::AwaitLeader { .. })) {
            self.names.insert(name.to_owned(), nodes.clone());
        }
        match act {
            Act::Submit { operations, to } => {
                // If no node matches `to`, the clients may ask any node.
                let only = to.as_ref().and(nodes.first().copied());
                self.submit(operations, only, wishes);
            }
            Act::Load { operations, retry, to } => {
                self.load.replace(operations, nodes, *retry, now);
                if to.nodes.is_empty() {
                    self.load.avoid_others();
                }
            }
            Act::Send { operation, within, waits, .. } => {
                let (first, patient) = (self.presumed_leader(), !waits && operation.direct);
                let operation = PlannedOperation { first, patient, ..operation.clone() };
                self.load.send(operation, nodes, now..now + *within);
            }
            Act::Episode { name } => {
                wishes.push(Wish::Note(Observation::Note {
                    topic: EPISODE.to_owned(),
                    text: name.clone(),
                }));
            }
            Act::Drill { victims } => nemesis.drill.replace(victims),
            Act::Watch { of, points } => {
                self.watch(of, &nodes, points, now - self.origin, nemesis, wishes);
            }
            Act::Count => self.counted = self.sent,
            _ => {
                let orders = self.perform(act, &nodes, now - self.origin, nemesis);
                self.cluster.ordered(&orders);
                wishes.extend(orders.into_iter().map(Wish::Order));
            }
        }
        start
    }

    /// Whether the script ends at a `send` that no node serves. A generated script continues, since a fixed system may
    /// refuse requests during a fault. But a generated loop ends if no fault is active, as that is an outage.
    fn requires_service(&self) -> bool {
        !self.is_generated || (self.is_derived_loop && self.held.is_empty())
    }

    fn leave(&mut self, act: &Act) {
        self.place += 1;
        if let Act::AwaitLeader { name: Some(name), .. } = act {
            self.names.insert(name.clone(), self.cluster.leader().into_iter().collect());
        }
        self.note_result(act);
    }

    /// The node that reports being leader, or else the node that acknowledged the last write.
    fn presumed_leader(&self) -> Option<NodeId> {
        self.cluster.elected().filter(|node| self.cluster.leads(*node)).or(self.load.last_writer())
    }

    fn select(&mut self, Selection { nodes, not }: &Selection) -> BTreeSet<NodeId> {
        let mut candidates = self.nodes.clone();
        let excluded = self.choose(not, &candidates);
        candidates.retain(|node| !excluded.contains(node));
        if nodes.is_empty() {
            candidates.into_iter().collect()
        } else {
            self.choose(nodes, &candidates)
        }
    }

    fn choose(&mut self, references: &[NodeRef], candidates: &[NodeId]) -> BTreeSet<NodeId> {
        let leader = self.presumed_leader().filter(|node| candidates.contains(node));
        let mut followers = candidates.to_vec();
        followers.retain(|node| Some(*node) != leader);
        let resolve = |reference: &NodeRef| match reference {
            NodeRef::Spec(NodeSpec::Leader) if leader.is_none() => {
                NodeSpec::One.choose(candidates, None, &mut self.rng)
            }
            NodeRef::Spec(spec) => spec.choose(candidates, leader, &mut self.rng),
            NodeRef::Follower => NodeSpec::One.choose(&followers, None, &mut self.rng),
            NodeRef::Followers => followers.clone(),
            NodeRef::Down | NodeRef::Named(_) => self.resolve(reference),
        };
        references.iter().flat_map(resolve).filter(|node| candidates.contains(node)).collect()
    }

    fn resolve(&mut self, node: &NodeRef) -> Vec<NodeId> {
        let leader = self.cluster.leader();
        let mut nodes = self.nodes.clone();
        match node {
            NodeRef::Spec(spec) => return spec.choose(&self.nodes, leader, &mut self.rng),
            NodeRef::Followers => nodes.retain(|node| Some(*node) != leader),
            NodeRef::Follower => {
                nodes.retain(|node| Some(*node) != leader && self.cluster.has_majority(*node));
                return self.rng.pick(&nodes).copied().into_iter().collect();
            }
            NodeRef::Down => return self.cluster.down(),
            NodeRef::Named(name) => return self.names.get(name).cloned().unwrap_or_default(),
        }
        nodes
    }

    fn submit(&mut self, operations: &[Op], only: Option<NodeId>, wishes: &mut Vec<Wish>) {
        self.batch = self.submitted..self.submitted + operations.len();
        self.submitted = self.batch.end;
        let numbered = self.batch.clone().zip(operations);
        wishes.extend(numbered.map(|(number, op)| {
            let (op, at, stays) = (op.clone(), Nanos::ZERO, only.is_some());
            Wish::Submit {
                number,
                operation: PlannedOperation {
                    at,
                    op,
                    first: only,
                    stays,
                    once: false,
                    patient: false,
                    direct: false,
                },
            }
        }));
    }
}

#[cfg(test)]
mod tests;
