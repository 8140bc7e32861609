//! The client load of a script: a queue of operations, each of which goes to the next idle client.
//!
//! No operation has a fixed time, so a slow or absent system builds up no backlog.

use super::Wish;
use chaos_client::Completion;
use chaos_node::{Nanos, NodeId};
use chaos_plan::plan::{Plan, PlannedOperation};
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

/// A retry pauses for the time since the current operations were queued, divided by this number.
const BACKOFF: u64 = 8;

/// The minimum pause before a `send` step retries. A refusal may take no time, so retries could otherwise spin.
const LEAST_PAUSE: Nanos = Nanos::from_millis(30);

/// How an operation of a client has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// The operation has succeeded, or is a write whose outcome is unknown.
    Executed,
    FailedRead,
    FailedWrite,
}

/// An operation that has succeeded.
#[derive(Clone, Copy, Debug)]
pub struct Response {
    pub began: Nanos,
    /// The node that served the operation. None if the client program chose the node itself.
    pub node: Option<NodeId>,
    pub has_written: bool,
}

#[derive(Debug, Default)]
pub(super) struct Load {
    serving: u16,
    queue: VecDeque<PlannedOperation>,
    /// The nodes to which queued operations are sent first. Never empty while operations are queued.
    nodes: Vec<NodeId>,
    retry: bool,
    /// Until when an operation that has failed goes to the same nodes again.
    repeat_until: Nanos,
    allows_patience: bool,
    /// Whether the operation that ended last has failed.
    pub(super) has_failed: bool,
    /// The result of the operation that ended last, without its follow-ups.
    pub(super) result: Option<Completion>,
    /// The nodes to which the queued operations are never sent, even as retries.
    avoid: Vec<NodeId>,
    began: Nanos,
    started: Nanos,
    idle: VecDeque<usize>,
    /// The only node that each client talks to, if clients are sticky.
    homes: BTreeMap<usize, NodeId>,
    pending: BTreeMap<usize, PlannedOperation>,
    last_writer: Option<NodeId>,
}

impl Load {
    pub(super) fn new(plan: &Plan) -> Load {
        let is_free = |client: &usize| plan.load.clients[*client].operations.is_empty();
        let idle: VecDeque<_> = (0..plan.load.clients.len()).filter(is_free).collect();
        let homes =
            idle.iter().filter_map(|client| Some((*client, plan.home_of(*client)?))).collect();
        let allows_patience =
            chaos_plan::plan::allows_patience(plan.load.policy.timeouts, &plan.oracle.checks);
        Load { serving: plan.serving(), idle, homes, allows_patience, ..Load::default() }
    }

    pub(super) fn replace(
        &mut self,
        operations: &[PlannedOperation],
        mut nodes: Vec<NodeId>,
        retry: bool,
        now: Nanos,
    ) {
        nodes.retain(|node| node.0 <= self.serving);
        if nodes.is_empty() {
            nodes.extend((1..=self.serving).map(NodeId));
        }
        self.queue = operations.iter().cloned().collect();
        self.pending.clear();
        self.result = None;
        self.avoid.clear();
        (self.nodes, self.retry, self.began, self.started) = (nodes, retry, now, now);
        self.repeat_until = Nanos::ZERO;
    }

    /// Replaces the queued operations by a single operation, which is sent only to `nodes`.
    pub(super) fn send(
        &mut self,
        mut operation: PlannedOperation,
        nodes: Vec<NodeId>,
        during: Range<Nanos>,
    ) {
        operation.patient &= self.allows_patience;
        self.replace(&[operation], nodes, false, during.start);
        self.avoid_others();
        self.repeat_until = during.end;
    }

    pub(super) fn has_started_all(&self) -> bool {
        self.queue.is_empty()
    }

    /// Restricts requests to `nodes`. An unresponsive node would block a client and cost it its connection.
    pub(super) fn avoid_others(&mut self) {
        self.avoid = (1..=self.serving).map(NodeId).filter(|it| !self.nodes.contains(it)).collect();
    }

    pub(super) fn is_over(&self) -> bool {
        self.queue.is_empty() && self.pending.is_empty()
    }

    pub(super) fn last_writer(&self) -> Option<NodeId> {
        self.last_writer
    }

    pub(super) fn succeeded(&mut self, response: Response) {
        if response.has_written {
            self.last_writer = response.node;
        }
    }

    pub(super) fn completed(&mut self, client: usize, f: &str, done: &Completion) {
        if self.pending.get(&client).is_some_and(|operation| operation.op.f == f) {
            self.result = Some(done.clone());
        }
    }

    pub(super) fn release(&mut self, client: usize, ending: Ending, now: Nanos) {
        self.idle.push_back(client);
        let Some(operation) = self.pending.remove(&client) else { return };
        self.has_failed = ending != Ending::Executed;
        let again = PlannedOperation { at: self.pause(now), first: None, ..operation };
        if ending == Ending::FailedRead && self.retry {
            // Retry at any node, because the chosen nodes may refuse all reads, as followers do.
            self.nodes = (1..=self.serving).map(NodeId).collect();
            self.queue.push_back(again);
        } else if ending != Ending::Executed && now < self.repeat_until {
            let next = self.nodes.iter().copied().find(|node| Some(*node) > operation.first);
            let first = next.or(Some(self.nodes[0]));
            self.queue.push_back(PlannedOperation {
                at: again.at.max(LEAST_PAUSE),
                first,
                ..again
            });
        }
    }

    /// Starts the operations that are due. Returns when the next one is due, unless it must wait for an idle client.
    pub(super) fn dispatch(&mut self, now: Nanos, wishes: &mut Vec<Wish>) -> Option<Nanos> {
        loop {
            let due = self.started + self.queue.front()?.at;
            if due > now {
                return Some(due);
            }
            let (client, next) = (self.take_client()?, self.queue.pop_front()?);
            let operation =
                PlannedOperation { at: Nanos::ZERO, first: self.route(next.first), ..next };
            self.started = now;
            self.pending.insert(client, operation.clone());
            wishes.push(Wish::Assign {
                client,
                operation,
                pause: self.pause(now),
                avoid: self.avoid.clone(),
            });
        }
    }

    /// Takes an idle client for the next operation. If some sticky clients are tied to `nodes`, only they qualify.
    fn take_client(&mut self) -> Option<usize> {
        if !self.homes.values().any(|home| self.nodes.contains(home)) {
            return self.idle.pop_front();
        }
        let wanted = self.queue.front()?.first;
        let homes = self.idle.iter().map(|client| self.homes.get(client).copied()).enumerate();
        let suitable =
            homes.filter(|(_, home)| home.is_some_and(|home| self.nodes.contains(&home)));
        let (place, _) = suitable.min_by_key(|(_, home)| *home != wanted)?;
        self.idle.remove(place)
    }

    fn pause(&self, now: Nanos) -> Nanos {
        (now - self.began) / BACKOFF
    }

    /// The node to which an operation is sent first. None leaves the choice to the client's session.
    fn route(&self, wanted: Option<NodeId>) -> Option<NodeId> {
        if wanted.is_none() && self.nodes.len() == usize::from(self.serving) {
            return None;
        }
        let preferred = wanted.or(self.last_writer).filter(|node| self.nodes.contains(node));
        Some(preferred.unwrap_or(self.nodes[self.queue.len() % self.nodes.len()]))
    }
}
