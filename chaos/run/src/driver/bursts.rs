//! How many concurrent requests a node serves: before the faults, and again after them.
//!
//! A pool that has shrunk still serves one client. A *burst* sends a node several reads at once, and works if all succeed.
//! Their number is its *width*, and a *pass* has a burst for each node. Before the faults the width doubles for as long as
//! passes work. After them, a burst of that width must work once at as many nodes.
//!
//! Reads do not conflict, and need not be in the history. Their clients follow all others, so they change no number.

use super::survey::declared_refusal;
use super::{Command, Pace};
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
/// The least number of passes before a loss, even if the survey has used up the time.
const MIN_PASSES: u32 = 5;
/// Conflict, Locked and Too Many Requests.
const DELIBERATE_STATUSES: [u16; 3] = [409, 423, 429];

pub(super) enum Next {
    Send(Vec<Command>),
    Wait(Nanos),
}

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
    /// The number of passes that were begun with this width, or after the faults.
    passes: u32,
    pass_began: Nanos,
    /// The longest time of a burst that has worked.
    slowest: Option<Nanos>,
    burst: Option<Burst>,
    /// When the passes after the faults began, and the last result of each node.
    repeated: Option<Nanos>,
    after: BTreeMap<NodeId, Sample>,
}

struct Burst {
    node: NodeId,
    began: Nanos,
    /// The clients that are not done, with the HTTP status of their attempt.
    pending: BTreeMap<usize, Option<u16>>,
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
        let key = match plan.final_reads.first()? {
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
            repeated: None,
            after: BTreeMap::new(),
        })
    }

    /// The next step before the faults. None once the width is known.
    pub(super) fn measure(&mut self, now: Nanos) -> Option<Next> {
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

    /// Begins the passes after the faults, at the nodes that serve now. None if no burst has worked before them.
    pub(super) fn repeat(self, now: Nanos, readable: &BTreeSet<NodeId>) -> Option<Bursts<'a>> {
        let queue = readable.iter().copied().collect();
        (self.width > 1).then_some(Bursts {
            queue,
            passes: 1,
            pass_began: now,
            repeated: Some(now),
            ..self
        })
    }

    /// The next step after the faults. None once enough nodes work, or after a pass that began at the deadline.
    pub(super) fn compare(&mut self, now: Nanos, deadline: Nanos) -> Option<Next> {
        let ended = self.burst.take();
        if let Some(Burst { node, errors, .. }) = &ended {
            let result = errors
                .first()
                .map_or(Ok(()), |error| Err(format!("{} failed: {error}", errors.len())));
            self.after.insert(*node, Sample::new(Probe::Concurrent(self.width), *node, result));
        }
        if self.after.values().filter(|sample| sample.works()).count() >= self.nodes.len() {
            return None;
        }
        if self.queue.is_empty() {
            let (waited, left) = (now - self.repeated?, deadline.saturating_sub(now));
            // The last third of the time has no requests, so that a rate limiter can refill.
            let rests = left > Nanos::ZERO && left < waited / 2;
            if self.pass_began >= deadline && self.passes >= MIN_PASSES {
                return None;
            } else if rests {
                return Some(Next::Wait(now + Pace::Request.pause(waited).min(left)));
            } else if ended.is_some() {
                return Some(Next::Wait(now + Pace::Request.pause(waited)));
            }
            let all = (1..=self.plan.serving()).map(NodeId);
            self.queue.extend(all.filter(|node| !self.after.get(node).is_some_and(Sample::works)));
            (self.passes, self.pass_began) = (self.passes + 1, now);
        }
        // A node may serve one request after the other.
        self.send(now, self.timeout * u64::from(self.width))
    }

    fn send(&mut self, now: Nanos, timeout: Nanos) -> Option<Next> {
        let node = self.queue.pop_front()?;
        self.read.first = Some(node);
        let clients = self.first_client..self.first_client + usize::from(self.width);
        let pending = clients.clone().map(|client| (client, None)).collect();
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
            self.follow(now, client, todo)
        };
        Some(Next::Send(clients.map(begin).collect()))
    }

    pub(super) fn is_under_way(&self) -> bool {
        self.burst.as_ref().is_some_and(|burst| !burst.pending.is_empty())
    }

    pub(super) fn has(&self, client: usize) -> bool {
        self.burst.as_ref().is_some_and(|burst| burst.pending.contains_key(&client))
    }

    pub(super) fn set_status(&mut self, client: usize, status: u16) {
        if let Some(burst) = &mut self.burst {
            burst.pending.insert(client, Some(status));
        }
    }

    pub(super) fn attempted(&mut self, now: Nanos, client: usize, attempt: Attempt) -> Command {
        if let (Some(burst), Attempt::Answered(Reply::Redirect(None)) | Attempt::Declined(_)) =
            (&mut self.burst, &attempt)
            && self.nodes.contains(&burst.node)
        {
            burst.declined.insert(client);
        }
        let todo = self.sessions[client - self.first_client].attempted(now, attempt);
        self.follow(now, client, todo)
    }

    fn follow(&mut self, now: Nanos, client: usize, todo: Todo) -> Command {
        let done = match todo {
            Todo::Send { node, request, until } => {
                return Command::Send { client, node, request, until };
            }
            Todo::Wait { until } => return Command::Sleep { client, until: until.max(now) },
            Todo::Done(done) => done,
        };
        let burst = self.burst.as_mut().expect("a burst outlasts its reads");
        let status = burst.pending.remove(&client).flatten();
        // Such a refusal limits the width before the faults, and is no loss after them.
        let is_deliberate = status.is_some_and(|status| DELIBERATE_STATUSES.contains(&status))
            || (status.is_none() && burst.declined.contains(&client))
            || declared_refusal(self.plan, &done, status).is_some();
        if !(is_deliberate && self.repeated.is_some()) {
            burst.errors.extend(done.setback.or(done.error));
        }
        Command::Disconnect { client }
    }

    /// Adds the result to that of the survey.
    pub(super) fn add_to(self, samples: &mut Samples) {
        let worked = |node: &NodeId| Sample::new(Probe::Concurrent(self.width), *node, Ok(()));
        samples.before.extend(self.nodes.iter().map(worked));
        samples.after.extend(self.after.into_values());
        samples.settled = self.pass_began;
    }
}
