//! A run as a story: what each client operation returned, which role each node had, and when nodes
//! were down.
//!
//! Build it once with [`Timeline::of`] instead of following history and trace again, then filter
//! its lists, which are in order of time. For a page, the lane of a node is its
//! [`roles`](Timeline::roles) with its [`outages`](Timeline::outages) drawn over them, and the lane
//! of a client is its [`operations`](Timeline::operations).
//!
//! Checks that replay a node's log follow the trace itself: there the order of observations that
//! share an instant matters.

use crate::{Execution, FaultRecord};
use chaos_checker::maelstrom::guarantees::Recorded;
use chaos_checker::{Event, EventType, Outcome, Value};
use chaos_node::{Nanos, NodeId, Observation, Role};
use std::collections::BTreeMap;

/// What happened to clients and nodes, derived from an [`Execution`].
#[derive(Clone, Debug, Default)]
pub struct Timeline<'a> {
    /// In the order of their calls.
    pub operations: Vec<Operation<'a>>,
    /// One for each time that a node reported its role, in that order.
    pub roles: Vec<RoleSpan>,
    /// In the order in which they began.
    pub outages: Vec<Outage>,
}

impl<'a> Timeline<'a> {
    /// Derives the timeline of a run.
    pub fn of(execution: &'a Execution) -> Timeline<'a> {
        let outages = outages(execution);
        let roles = roles(execution, &outages);
        Timeline { operations: operations(&execution.history), roles, outages }
    }

    /// The nodes that led right before this time: what they reported at the very instant may be a
    /// consequence of what else happened then.
    pub fn leaders_before(&self, time: Nanos) -> impl Iterator<Item = NodeId> {
        let leads = move |span: &&RoleSpan| {
            span.role == Role::Leader && span.from < time && time <= span.to
        };
        self.roles.iter().filter(leads).map(|span| span.node)
    }
}

/// A client operation: its call, paired with its return.
#[derive(Clone, Copy, Debug)]
pub struct Operation<'a> {
    /// The event that called it.
    pub call: &'a Event,
    /// The event that ended it; missing where the history ends before.
    pub end: Option<&'a Event>,
}

impl<'a> Operation<'a> {
    /// Its return, if it was acknowledged.
    pub fn ok(&self) -> Option<&'a Event> {
        self.end.filter(|event| event.kind == EventType::Ok)
    }

    /// Whether it certainly did not happen.
    pub fn failed(&self) -> bool {
        self.end.is_some_and(|event| event.kind == EventType::Fail)
    }

    /// Whether it was acknowledged before the other one was called.
    pub fn is_before(&self, other: &Operation<'_>) -> bool {
        self.ok().is_some_and(|ok| ok.index < other.call.index)
    }

    /// Its key; nil if it has none.
    pub fn key(&self) -> Value {
        self.call.key.clone().unwrap_or_default()
    }
}

impl Recorded for Operation<'_> {
    fn process(self) -> u64 {
        self.call.process
    }

    fn outcome(self) -> Outcome {
        match self.end.map(|end| end.kind) {
            Some(EventType::Ok) => Outcome::Ok,
            Some(EventType::Fail) => Outcome::Fail,
            _ => Outcome::Info,
        }
    }

    fn invoked(self) -> u64 {
        self.call.index
    }

    fn completed(self) -> Option<u64> {
        self.end.map(|end| end.index)
    }
}

/// Pairs each call with the return of the same process. Returns without a call are left out.
fn operations(history: &[Event]) -> Vec<Operation<'_>> {
    // Entries stay for the next call of their process.
    let mut open: BTreeMap<u64, Option<usize>> = BTreeMap::new();
    let mut operations: Vec<Operation<'_>> = Vec::with_capacity(history.len() / 2);
    for event in history {
        if event.kind == EventType::Invoke {
            open.insert(event.process, Some(operations.len()));
            operations.push(Operation { call: event, end: None });
        } else if let Some(index) = open.get_mut(&event.process).and_then(Option::take) {
            operations[index].end = Some(event);
        }
    }
    operations
}

/// A time during which a node had a role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RoleSpan {
    /// The node.
    pub node: NodeId,
    /// What it reported to be.
    pub role: Role,
    /// In which term.
    pub term: u64,
    /// When it reported so.
    pub from: Nanos,
    /// When it reported another role, started again, or died; else the end of the run.
    pub to: Nanos,
}

fn roles(execution: &Execution, outages: &[Outage]) -> Vec<RoleSpan> {
    let mut roles: Vec<RoleSpan> = Vec::new();
    let mut last: BTreeMap<NodeId, usize> = BTreeMap::new();
    for traced in &execution.trace {
        let (node, time) = (traced.node, traced.time);
        if !matches!(traced.observation, Observation::Role { .. } | Observation::Restored { .. }) {
            continue;
        }
        if let Some(index) = last.remove(&node) {
            roles[index].to = time;
        }
        if let Observation::Role { role, term } = traced.observation {
            last.insert(node, roles.len());
            let to = execution.phases.end.max(time);
            roles.push(RoleSpan { node, role, term, from: time, to });
        }
    }
    for death in outages.iter().filter(|outage| outage.kind != OutageKind::Paused) {
        let ended = |span: &&mut RoleSpan| span.node == death.node && span.from < death.from;
        roles.iter_mut().filter(ended).for_each(|span| span.to = span.to.min(death.from));
    }
    roles
}

/// A time during which a node did not run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outage {
    /// The node.
    pub node: NodeId,
    /// Why.
    pub kind: OutageKind,
    /// When it stopped.
    pub from: Nanos,
    /// When it ran again, if it did.
    pub to: Option<Nanos>,
}

/// Why a node did not run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutageKind {
    /// A fault killed it.
    Killed,
    /// A fault paused it.
    Paused,
    /// It stopped by itself.
    Crashed,
}

/// The topic of the note that a node is down until a `command` starts it again.
#[doc(hidden)]
pub const STOPPED: &str = "stopped";

fn stopped_by(command: &FaultRecord, execution: &Execution) -> Vec<Outage> {
    let Some(applied) = command.applied else { return Vec::new() };
    let later = &execution.trace[execution.trace.partition_point(|traced| traced.time < applied)..];
    // Without `heal`, the kill is noted just after the end of the fault.
    let next = execution
        .faults
        .iter()
        .filter(|other| other.kind == command.kind)
        .filter_map(|other| other.applied)
        .filter(|time| *time > applied)
        .min();
    let stops = later
        .iter()
        .take_while(|traced| next.is_none_or(|next| traced.time < next))
        .filter(|traced| traced.observation.event() == STOPPED);
    let outage = |from: Nanos, node| Outage {
        node,
        kind: OutageKind::Killed,
        from,
        to: command.ended.map(|end| end.max(from)),
    };
    stops.map(|traced| outage(traced.time, traced.node)).collect()
}

fn outages(execution: &Execution) -> Vec<Outage> {
    let struck = |fault: &FaultRecord| {
        let kind = match fault.kind.as_str() {
            "kill" | "power-cut" | "wipe" | "upgrade" | "terminate" | "recreate" | "vanish" => {
                OutageKind::Killed
            }
            "pause" => OutageKind::Paused,
            "command" => return stopped_by(fault, execution),
            _ => return Vec::new(),
        };
        let Some(from) = fault.applied else { return Vec::new() };
        let outage = |node: &NodeId| Outage { node: *node, kind, from, to: fault.ended };
        fault.victims.iter().map(outage).collect()
    };
    let crashed = (1..).map(NodeId).zip(&execution.nodes).filter_map(|(node, record)| {
        let from = record.crashed.as_ref()?.time;
        Some(Outage { node, kind: OutageKind::Crashed, from, to: None })
    });
    let mut outages: Vec<Outage> =
        execution.faults.iter().flat_map(struck).chain(crashed).collect();
    outages.sort_by_key(|outage| outage.from);
    outages
}

#[cfg(test)]
mod tests {
    use super::{OutageKind, Timeline};
    use crate::testing::{Clients, Trace};
    use crate::{Crash, Execution, FaultRecord, NodeRecord, Phases};
    use chaos_checker::{EventType, Value};
    use chaos_node::{Nanos, NodeId, Role};

    const MS: fn(u64) -> Nanos = Nanos::from_millis;

    #[test]
    fn a_call_is_paired_with_the_return_of_its_process() {
        let execution = Clients::execution(|clients| {
            clients
                .did(0, (1, 9), ("put", "x", 1.into()), Ok(Value::Nil))
                .did(1, (2, 3), ("get", "x", Value::Nil), Err(EventType::Fail))
                .did(1, (4, 5), ("get", "x", Value::Nil), Ok(1.into()));
        });
        let timeline = Timeline::of(&execution);
        let ends: Vec<_> = timeline.operations.iter().map(|operation| operation.end).collect();
        let ends: Vec<_> = ends.into_iter().flatten().map(|end| end.time.0 / 1_000_000).collect();
        assert_eq!(ends, [9, 3, 5]);
        let [put, refused, got] = &timeline.operations[..] else { panic!("three operations") };
        assert!(refused.failed() && refused.ok().is_none() && got.ok().is_some());
        assert!(!put.is_before(got) && !refused.is_before(got));
    }

    #[test]
    fn a_role_ends_with_the_next_one_a_restart_or_a_death() {
        let mut trace = Trace::new();
        // One observation a millisecond, from 1 ms on.
        trace.leads(1, 1).follows(1, 2).leads(2, 2).restored(2).leads(3, 3).leads(4, 4);
        let kill = FaultRecord {
            index: 0,
            kind: "kill".to_owned(),
            what: String::new(),
            victims: vec![NodeId(3)],
            sides: Vec::new(),
            cut: Vec::new(),
            attempted: MS(7),
            applied: Some(MS(7)),
            ended: Some(MS(8)),
            effect: None,
            ..FaultRecord::default()
        };
        let crash = Crash { time: MS(9), status: String::new(), last_words: String::new() };
        let mut nodes = vec![NodeRecord::default(); 4];
        nodes[3].crashed = Some(crash);
        let execution = Execution {
            trace: trace.done().to_vec(),
            faults: vec![kill],
            nodes,
            phases: Phases { end: MS(20), ..Phases::default() },
            ..Execution::default()
        };
        let timeline = Timeline::of(&execution);
        let spans: Vec<_> = timeline
            .roles
            .iter()
            .map(|span| (span.node.0, span.role, span.from, span.to))
            .collect();
        let expected = [
            (1, Role::Leader, MS(1), MS(2)),
            (1, Role::Follower, MS(2), MS(20)),
            (2, Role::Leader, MS(3), MS(4)),
            (3, Role::Leader, MS(5), MS(7)),
            (4, Role::Leader, MS(6), MS(9)),
        ];
        assert_eq!(spans, expected);
        let kinds: Vec<_> = timeline.outages.iter().map(|outage| outage.kind).collect();
        assert_eq!(kinds, [OutageKind::Killed, OutageKind::Crashed]);
        let leaders =
            |time| timeline.leaders_before(MS(time)).map(|node| node.0).collect::<Vec<_>>();
        assert_eq!(
            (leaders(1), leaders(2), leaders(7), leaders(8)),
            (vec![], vec![1], vec![3, 4], vec![4])
        );
    }
}
