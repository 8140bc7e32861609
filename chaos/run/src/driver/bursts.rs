//! How many concurrent requests a node serves: before the faults, and again after them.
//!
//! A pool that has shrunk still serves one client. A *burst* sends a node several reads at once, and works if all succeed.
//! Their number is its *width*, and a *pass* has a burst for each node. Before the faults the width doubles for as long as
//! passes work. After them, a burst of that width must work once at as many nodes.
//!
//! Reads do not conflict, and need not be in the history. Their clients follow all others, so they change no number.

use super::Command;
use super::survey::declared_refusal;
use chaos_client::{Attempt, Session, Sessions, Todo};
use chaos_node::behaviour::{self, Api};
use chaos_node::{Nanos, NodeId, Profile, Reply, Value};
use chaos_plan::facts::probe::{Probe, Sample, Samples};
use chaos_plan::plan::{Plan, PlannedOperation, Timeouts};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// No other session has so high a number.
const FIRST_SESSION: u64 = 1_000_000_000;
/// A burst that takes longer is not doubled.
const SLOW: Nanos = Nanos::from_millis(150);
/// The passes that must work in a row at the final width. A server that has failed one may do so by chance, and needs twice as many.
const CONFIRMATIONS: u32 = 2;
/// Conflict, Locked and Too Many Requests.
const DELIBERATE_STATUSES: [u16; 3] = [409, 423, 429];

pub(super) struct Bursts<'a> {
    plan: &'a Plan,
    read: PlannedOperation,
    timeout: Nanos,
    first_client: usize,
    sessions: Vec<Session>,
    /// The nodes of the baseline.
    nodes: BTreeSet<NodeId>,
    width: u8,
    /// Whether the width was reduced.
    is_limited: bool,
    /// The nodes that the present pass has yet to try.
    queue: VecDeque<NodeId>,
    /// The number of passes that were begun with this width.
    passes: u32,
    pass_began: Nanos,
    /// The longest time of a burst that has worked.
    slowest: Option<Nanos>,
    burst: Option<Burst>,
    /// After the faults, the last result of each node.
    after: Option<BTreeMap<NodeId, Sample>>,
}

struct Burst {
    node: NodeId,
    began: Nanos,
    /// The clients that are not done.
    pending: BTreeSet<usize>,
    /// The clients whose response matched `refused`, which for a read looks like a redirect to no node.
    declined: BTreeSet<usize>,
    errors: Vec<String>,
}

impl<'a> Bursts<'a> {
    /// None if the plan has no concurrent reads.
    pub(super) fn new(
        plan: &'a Plan,
        profile: &Profile,
        sessions: Sessions,
        nodes: BTreeSet<NodeId>,
    ) -> Option<Bursts<'a>> {
        let most = plan.baseline.concurrency?;
        let key = match plan.load.final_reads.first()? {
            // Its data does not grow. Slower reads would overlap more, and could meet a limit that was always there.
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

    /// The requests of the next burst, or none while one is under way. None if no burst follows.
    pub(super) fn next(&mut self, now: Nanos) -> Option<Vec<Command>> {
        match &self.burst {
            Some(burst) if !burst.pending.is_empty() => Some(Vec::new()),
            _ if self.after.is_some() => self.compare(now),
            _ => self.measure(now),
        }
    }

    /// Before the faults, the bursts continue until their width is known.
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
        // A short listen queue drops connections, and their retransmission would cost each run a second.
        self.send(now, self.slowest.map_or(self.timeout * 2, |time| time * 4 + SLOW))
    }

    /// Begins the first pass after the faults, at the nodes that serve now.
    pub(super) fn repeat(&mut self, now: Nanos, readable: &BTreeSet<NodeId>) {
        (self.after, self.pass_began) = (Some(BTreeMap::new()), now);
        self.queue = readable.iter().copied().collect();
    }

    /// Begins a further pass, at the nodes where no burst has worked yet.
    pub(super) fn begin_pass(&mut self, at: Nanos) {
        let works = |node: &NodeId| {
            self.after.as_ref().and_then(|all| all.get(node)).is_some_and(Sample::works)
        };
        self.queue = (1..=self.plan.serving()).map(NodeId).filter(|node| !works(node)).collect();
        self.pass_began = at;
    }

    /// After the faults, the bursts continue until enough nodes work or the pass is over.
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
        // A node may serve one request after the other.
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
        // Such a refusal limits the width before the faults, and is no loss after them.
        let is_deliberate = status.is_some_and(|status| DELIBERATE_STATUSES.contains(&status))
            || (status.is_none() && burst.declined.contains(&client))
            || declared_refusal(self.plan, &done, status).is_some();
        if !(is_deliberate && self.after.is_some()) {
            burst.errors.extend(done.setback.or(done.error));
        }
        Command::Disconnect { client }
    }

    /// Adds the result to that of the survey.
    pub(super) fn add_to(&self, samples: &mut Samples) {
        let Some(after) = self.after.as_ref().filter(|_| self.width > 1) else { return };
        let worked = |node: &NodeId| Sample::new(Probe::Concurrent(self.width), *node, Ok(()));
        samples.before.extend(self.nodes.iter().map(worked));
        samples.after.extend(after.values().cloned());
        samples.settled = self.pass_began;
    }
}
