//! How many concurrent requests a node serves: before the faults, and again after them.
//!
//! A connection pool that has leaked connections still serves a single client. A *burst* sends a node several reads at once, and
//! works if all succeed. Their number is its *width*, and a *pass* sends one burst to each node. Before the faults the width
//! doubles for as long as passes work. After the faults, a burst of that width must work once at the same number of nodes.
//!
//! These reads are not recorded in the history. Their clients are numbered after all others, so no other client's number changes.

use super::Command;
use super::survey::declared_refusal;
use chaos_client::{Attempt, Session, Sessions, Todo};
use chaos_node::behaviour::{self, Api};
use chaos_node::{Nanos, NodeId, Profile, Reply, Value};
use chaos_plan::facts::probe::{Probe, Sample, Samples};
use chaos_plan::plan::{Plan, PlannedOperation, Timeouts};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The first session id of a burst's clients, far above all other session ids.
const FIRST_SESSION: u64 = 1_000_000_000;
/// The number of concurrent reads stops doubling once a batch of them takes longer than this.
const SLOW: Nanos = Nanos::from_millis(150);
/// How many times in a row each node must serve the final number of concurrent reads before the faults. Twice as many
/// are required after a failure, since a success may then be chance.
const CONFIRMATIONS: u32 = 2;
/// The HTTP statuses with which a server deliberately limits concurrency: Conflict, Locked and Too Many Requests.
const DELIBERATE_STATUSES: [u16; 3] = [409, 423, 429];

pub(super) struct Bursts<'a> {
    plan: &'a Plan,
    read: PlannedOperation,
    timeout: Nanos,
    first_client: usize,
    sessions: Vec<Session>,
    /// The nodes that served reads before the faults.
    nodes: BTreeSet<NodeId>,
    width: u8,
    /// Whether concurrent reads have failed before the faults, so that their number, `width`, was halved.
    is_limited: bool,
    /// The nodes that have yet to get their concurrent reads in the current pass over all nodes.
    queue: VecDeque<NodeId>,
    /// How many passes over all nodes have begun with the current number of concurrent reads.
    passes: u32,
    pass_began: Nanos,
    /// The longest time that a successful batch of concurrent reads has taken.
    slowest: Option<Nanos>,
    burst: Option<Burst>,
    /// The last result of each node after the faults. None before the faults.
    after: Option<BTreeMap<NodeId, Sample>>,
}

struct Burst {
    node: NodeId,
    began: Nanos,
    pending: BTreeSet<usize>,
    /// The clients whose response matched the workload's `refused` rule. For a read, that arrives as a redirect to no node.
    declined: BTreeSet<usize>,
    errors: Vec<String>,
}

impl<'a> Bursts<'a> {
    /// Returns None if the plan does not test concurrent reads.
    pub(super) fn new(
        plan: &'a Plan,
        profile: &Profile,
        sessions: Sessions,
        nodes: BTreeSet<NodeId>,
    ) -> Option<Bursts<'a>> {
        let most = plan.baseline.concurrency?;
        let key = match plan.load.final_reads.first()? {
            // Read a key that no other client writes. Reads of growing data get slower and overlap more, so they could
            // hit a concurrency limit that no fault caused.
            Value::Text(_) if Api::of(profile).probe.is_some() => &behaviour::Probe::KEY.into(),
            key => key,
        };
        Some(Bursts {
            plan,
            read: plan.read_of(key),
            timeout: sessions.timeouts.operation,
            first_client: plan.client_numbers().count() as usize,
            sessions: (FIRST_SESSION..).take(most.into()).map(|id| sessions.open(id)).collect(),
            nodes,
            width: most.min(2),
            is_limited: false,
            queue: VecDeque::new(),
            passes: 0,
            pass_began: Nanos::ZERO,
            slowest: None,
            burst: None,
            after: None,
        })
    }

    /// The next batch of concurrent reads. Empty while a batch is running, and None if no batch follows.
    pub(super) fn next(&mut self, now: Nanos) -> Option<Vec<Command>> {
        match &self.burst {
            Some(burst) if !burst.pending.is_empty() => Some(Vec::new()),
            _ if self.after.is_some() => self.compare(now),
            _ => self.measure(now),
        }
    }

    /// Sends the next batch of concurrent reads before the faults. None once it is known how many reads work at once.
    fn measure(&mut self, now: Nanos) -> Option<Vec<Command>> {
        match self.burst.take() {
            Some(burst) if burst.errors.is_empty() => {
                self.slowest = self.slowest.max(Some(now - burst.began));
            }
            Some(_) => {
                (self.width, self.is_limited, self.passes) = (self.width / 2, true, 0);
                self.queue.clear();
            }
            None => {}
        }
        if self.queue.is_empty() {
            let has_room = !self.is_limited && usize::from(self.width) * 2 <= self.sessions.len();
            let needed = if self.is_limited { 2 * CONFIRMATIONS } else { CONFIRMATIONS };
            if has_room && self.slowest.is_some_and(|time| time <= SLOW) {
                (self.width, self.passes) = (self.width * 2, 0);
            } else if self.width < 2 || self.passes == needed {
                return None;
            }
            self.queue.extend(&self.nodes);
            self.passes += 1;
        }
        // Keep the timeout short: a full listen queue drops connections, and waiting for the retransmission would cost each run a second.
        self.send(now, self.slowest.map_or(self.timeout * 2, |time| time * 4 + SLOW))
    }

    /// Begins to repeat the concurrent reads after the faults, at the nodes that serve single reads.
    pub(super) fn repeat(&mut self, now: Nanos, readable: &BTreeSet<NodeId>) {
        (self.after, self.pass_began) = (Some(BTreeMap::new()), now);
        self.queue = readable.iter().copied().collect();
    }

    /// Queues another attempt at each node that has not yet served its concurrent reads after the faults.
    pub(super) fn begin_pass(&mut self, at: Nanos) {
        let works = |node: &NodeId| {
            self.after.as_ref().and_then(|all| all.get(node)).is_some_and(Sample::works)
        };
        self.queue = (1..=self.plan.serving()).map(NodeId).filter(|node| !works(node)).collect();
        self.pass_began = at;
    }

    /// Sends the next batch of concurrent reads after the faults. None once enough nodes work or all were tried.
    fn compare(&mut self, now: Nanos) -> Option<Vec<Command>> {
        let after = self.after.as_mut().filter(|_| self.width > 1)?;
        if let Some(Burst { node, errors, .. }) = self.burst.take() {
            let result = errors
                .first()
                .map_or(Ok(()), |error| Err(format!("{} failed: {error}", errors.len())));
            after.insert(node, Sample::new(Probe::Concurrent(self.width), node, result));
        }
        if after.values().filter(|sample| sample.works()).count() >= self.nodes.len() {
            return None;
        }
        // The timeout grows with the number of reads, because a node may serve them one after the other.
        self.send(now, self.timeout * u64::from(self.width))
    }

    fn send(&mut self, now: Nanos, timeout: Nanos) -> Option<Vec<Command>> {
        let node = self.queue.pop_front()?;
        self.read.first = Some(node);
        let clients = self.first_client..self.first_client + usize::from(self.width);
        let pending = clients.clone().collect();
        self.burst = Some(Burst {
            node,
            began: now,
            pending,
            declined: BTreeSet::new(),
            errors: Vec::new(),
        });
        let begin = |client: usize| {
            let session = &mut self.sessions[client - self.first_client];
            session.set_timeouts(Timeouts { attempt: timeout, operation: timeout });
            let todo = session.begin_direct(now, &self.read);
            self.follow(now, client, todo, None)
        };
        Some(clients.map(begin).collect())
    }

    pub(super) fn has(&self, client: usize) -> bool {
        self.burst.as_ref().is_some_and(|burst| burst.pending.contains(&client))
    }

    pub(super) fn attempted(
        &mut self,
        now: Nanos,
        client: usize,
        attempt: Attempt,
        status: Option<u16>,
    ) -> Command {
        if let (Some(burst), Attempt::Answered(Reply::Redirect(None)) | Attempt::Declined(_)) =
            (&mut self.burst, &attempt)
            && self.nodes.contains(&burst.node)
        {
            burst.declined.insert(client);
        }
        let todo = self.sessions[client - self.first_client].attempted(now, attempt);
        self.follow(now, client, todo, status)
    }

    fn follow(&mut self, now: Nanos, client: usize, todo: Todo, status: Option<u16>) -> Command {
        let done = match todo {
            Todo::Send { node, request, until } => {
                return Command::Send { client, node, request, until };
            }
            Todo::Wait { until } => return Command::Sleep { client, until: until.max(now) },
            Todo::Done(done) => done,
        };
        let burst = self.burst.as_mut().expect("a burst outlasts its reads");
        burst.pending.remove(&client);
        // A deliberate refusal, such as 429, lowers the concurrency before the faults, and is no failure after them.
        let is_deliberate = status.is_some_and(|status| DELIBERATE_STATUSES.contains(&status))
            || (status.is_none() && burst.declined.contains(&client))
            || declared_refusal(self.plan, &done, status).is_some();
        if !(is_deliberate && self.after.is_some()) {
            burst.errors.extend(done.setback.or(done.error));
        }
        Command::Disconnect { client }
    }

    pub(super) fn add_to(&self, samples: &mut Samples) {
        let Some(after) = self.after.as_ref().filter(|_| self.width > 1) else { return };
        let worked = |node: &NodeId| Sample::new(Probe::Concurrent(self.width), *node, Ok(()));
        samples.before.extend(self.nodes.iter().map(worked));
        samples.after.extend(after.values().cloned());
        samples.settled = self.pass_began;
    }
}
