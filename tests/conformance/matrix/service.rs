//! An HTTP service with any number of habits of correct servers, and at most one defect.
//!
//! Its nodes share one store. `service.py` is the same service as a program.

use super::cluster::Model;
use chaos::client::Attempt;
use chaos::faults::disk::DiskTrouble;
use chaos::faults::{Order, Trouble};
use chaos_node::{Nanos, NodeId, Op, Reply, Rng, Value};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) enum Api {
    #[default]
    Kv,
    Set,
    Submit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) enum Defect {
    /// It loses all data at a restart.
    Forgets,
    /// After a restart, four of five writes fail.
    FailsMostWrites,
    /// A node that meets a full disk hangs until it restarts.
    Deadlocks,
    /// After a full disk it no longer saves, until it restarts. It needs `writes_behind`.
    StopsSaving,
    /// After a restart, what the dead process has leased is never released.
    KeepsLease,
    /// The first node hangs at its 40th write, without any fault.
    HangsUnderLoad,
}

/// All times are in seconds.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Traits {
    pub api: Api,
    pub nodes: u16,
    /// How long a value lives after its write.
    pub expiry: Option<u64>,
    /// It bans its clients for this time if they send more than 100 requests at once, or 400 a second.
    pub ban: Option<u64>,
    /// After an outage it fails for as long again, like a client whose pauses double.
    pub backoff: bool,
    /// After a restart, the dead process keeps its lease for this time by the date: on the last job, or else on all writes.
    pub lease: Option<u64>,
    pub start: Option<u64>,
    /// All nodes but the first respond that they do not lead.
    pub redirects: bool,
    /// It saves five times a second, and its workload has `may_lose: 1s`.
    pub writes_behind: bool,
    /// It refuses each write whose number among all requests is a multiple of this.
    pub refuses_every: Option<u64>,
    pub defect: Option<Defect>,
    /// It accepts only so many writes.
    pub quota: Option<u64>,
}

impl Traits {
    pub(super) fn sample(seed: u64) -> Traits {
        let rng = &mut Rng::stream(seed, "traits");
        let api = *rng.pick(&[Api::Kv, Api::Kv, Api::Set, Api::Submit]).unwrap();
        let nodes = *rng.pick(&[1, 3]).unwrap();
        let mut maybe = |values: &[u64]| rng.pick(values).copied().filter(|_| rng.below(3) == 0);
        let mut traits = Traits {
            api,
            nodes,
            expiry: maybe(&[30, 120, 500, 3600]),
            ban: maybe(&[60, 900]),
            backoff: maybe(&[1]).is_some(),
            lease: maybe(&[30, 3600]),
            start: maybe(&[5, 60]),
            redirects: maybe(&[1]).is_some() && nodes > 1,
            writes_behind: maybe(&[1]).is_some() && api != Api::Submit,
            refuses_every: maybe(&[3, 7, 10]),
            defect: None,
            quota: None,
        };
        let defects = [
            Defect::Forgets,
            Defect::FailsMostWrites,
            Defect::Deadlocks,
            if traits.writes_behind { Defect::StopsSaving } else { Defect::Forgets },
            Defect::KeepsLease,
            Defect::HangsUnderLoad,
        ];
        traits.defect = rng.pick(&defects).copied().filter(|_| rng.below(2) == 0);
        traits.quota = (rng.below(6) == 0).then_some(100);
        traits
    }

    /// The workload of a program that is started like this.
    pub(super) fn workload(&self, command: &str) -> String {
        let rules = match self.api {
            Api::Kv => "get: 'GET /get/${key}', put: 'GET /put/${key}/${value}'",
            Api::Set => "read: 'GET /read/${key}', add: 'GET /add/${key}/${value}'",
            Api::Submit => "confirm: 'GET /confirm/-/${value}', submit: 'GET /submit/-/${value}'",
        };
        format!(
            "target:\n  run: {command}\n  api: {}\n  patience: 90s\n  client: {{ http: {{ {rules} }}, redirect: 421, refused: [429, 507] }}\n\
             nodes: {}\nfaults: [kill: {{}}, pause: {{}}, disk: {{ kinds: [full] }}]\n{}",
            format!("{:?}", self.api).to_lowercase(),
            self.nodes,
            if self.writes_behind { "may_lose: 1s" } else { "" }
        )
    }
}

/// By key and element, the value and the date of its write. A register has only the element nil.
type Data = BTreeMap<(Value, Value), (Value, Nanos)>;

#[derive(Default)]
struct Node {
    /// When its present outage began.
    absent_since: Option<Nanos>,
    starts_until: Nanos,
    backs_off_until: Nanos,
    /// The fault that fills its disk.
    full_disk: Option<usize>,
    hangs: bool,
}

#[derive(Default)]
pub(super) struct Service {
    traits: Traits,
    nodes: BTreeMap<NodeId, Node>,
    data: Data,
    saved: Data,
    next_save: Nanos,
    is_saving: bool,
    /// The entries that a defect has lost, and that no later write has replaced.
    lost: Data,
    /// The keys that the baseline has written, which no window of `may_lose` covers.
    old: BTreeSet<(Value, Value)>,
    date_offset: Nanos,
    /// Until which date a lease is held, and on which job.
    leased_until: Nanos,
    last_job: Option<Value>,
    leased_job: Option<Value>,
    tokens: (Nanos, Nanos),
    banned_until: Nanos,
    requests: u64,
    writes: u64,
    accepted: u64,
    has_restarted: bool,
    /// Whether the last response lacked an old entry that a defect has lost.
    shows_loss: bool,
    /// Whether the history has such a response.
    pub has_shown_loss: bool,
    /// Whether a restart has repaired a node that hung or no longer saved.
    pub was_repaired: bool,
    /// When it first hung under load.
    pub hung_at: Option<Nanos>,
}

/// The time in which the rate limit allows one request, and 100 of them.
const REQUEST: Nanos = Nanos(2_500_000);
const BURST: Nanos = Nanos(100 * REQUEST.0);

fn is_read(op: &Op) -> bool {
    ["get", "read", "confirm"].contains(&op.f.as_str())
}

impl Service {
    pub(super) fn new(traits: &Traits) -> Service {
        Service {
            traits: traits.clone(),
            nodes: (1..=traits.nodes).map(|node| (NodeId(node), Node::default())).collect(),
            is_saving: true,
            tokens: (BURST, Nanos::ZERO),
            ..Service::default()
        }
    }

    /// Whether its defect keeps it from serving as it did at first.
    pub(super) fn is_broken(&self) -> bool {
        match self.traits.defect {
            Some(Defect::FailsMostWrites) => self.has_restarted,
            Some(Defect::KeepsLease) if self.traits.api == Api::Submit => self.leased_job.is_some(),
            Some(Defect::KeepsLease) => self.has_restarted,
            _ => self.nodes.values().any(|node| node.hangs),
        }
    }

    fn has(&self, defect: Defect) -> bool {
        self.traits.defect == Some(defect)
    }

    fn node(&mut self, node: NodeId) -> &mut Node {
        self.nodes.get_mut(&node).unwrap()
    }

    fn save(&mut self, now: Nanos) {
        if !self.traits.writes_behind || now < self.next_save || !self.is_saving {
            return;
        } else if self.nodes[&NodeId(1)].full_disk.is_some() {
            self.is_saving = !self.has(Defect::StopsSaving);
        } else if self.nodes[&NodeId(1)].absent_since.is_none() {
            self.saved.clone_from(&self.data);
        }
        self.next_save = now + Nanos::from_millis(200);
    }

    fn crash(&mut self, now: Nanos, node: NodeId) {
        self.was_repaired |= std::mem::take(&mut self.node(node).hangs);
        self.node(node).absent_since.get_or_insert(now);
        if node != NodeId(1) {
            return;
        }
        self.has_restarted = true;
        self.was_repaired |= !std::mem::replace(&mut self.is_saving, true);
        if self.traits.writes_behind {
            self.data.clone_from(&self.saved);
        }
        if self.has(Defect::Forgets) {
            self.lost.append(&mut self.data);
            self.saved.clear();
        }
        let lease = self.traits.lease.map(Nanos::from_secs);
        if let Some(lease) = if self.has(Defect::KeepsLease) { Some(Nanos::MAX) } else { lease } {
            self.leased_until = now + self.date_offset + lease;
            self.leased_job = self.leased_job.take().or(self.last_job.take());
        }
    }

    fn is_banned(&mut self, now: Nanos) -> bool {
        let Some(ban) = self.traits.ban else { return false };
        let tokens = (self.tokens.0 + (now - self.tokens.1)).min(BURST);
        if tokens < REQUEST && now >= self.banned_until {
            self.banned_until = now + Nanos::from_secs(ban);
        }
        self.tokens = (tokens.saturating_sub(REQUEST), now);
        now < self.banned_until
    }

    fn read(&mut self, date: Nanos, op: &Op) -> Value {
        // The lifetime of a result begins when its job is done.
        if let Some(job) = self.leased_job.take_if(|_| date >= self.leased_until)
            && let Some(entry) = self.data.get_mut(&(op.key.clone(), job))
        {
            entry.1 = date;
        }
        let is_alive = |written: Nanos| {
            self.traits.expiry.is_none_or(|time| date < written + Nanos::from_secs(time))
        };
        let is_asked = |(key, element): &(Value, Value)| {
            *key == op.key && (self.traits.api != Api::Submit || *element == op.value)
        };
        let first = if self.traits.api == Api::Submit { op.value.clone() } else { Value::Nil };
        let entries = |data: &'_ Data| {
            let asked = data.range((op.key.clone(), first.clone())..);
            Vec::from_iter(
                asked
                    .take_while(|(at, _)| is_asked(at))
                    .filter(|(_, (_, written))| is_alive(*written))
                    .map(|(at, (value, _))| (at.clone(), value.clone())),
            )
        };
        let shows_loss = entries(&self.lost)
            .iter()
            .any(|(at, _)| !self.traits.writes_behind || self.old.contains(at));
        let mut values = entries(&self.data).into_iter().map(|(_, value)| value);
        self.shows_loss = shows_loss;
        match self.traits.api {
            Api::Kv => values.next().unwrap_or_default(),
            Api::Set => Value::List(values.collect()),
            Api::Submit => {
                let is_leased =
                    date < self.leased_until && self.leased_job.as_ref() == Some(&op.value);
                self.last_job.take_if(|job| *job == op.value);
                Value::Bool(values.next().is_some() && !is_leased)
            }
        }
    }

    /// The error is an HTTP status.
    fn execute(&mut self, now: Nanos, node: NodeId, op: &Op) -> Result<Value, u16> {
        let date = now + self.date_offset;
        if self.traits.redirects && node != NodeId(1) {
            return Err(421);
        } else if self.is_banned(now) {
            return Err(429);
        } else if now < self.nodes[&node].backs_off_until {
            return Err(500);
        } else if is_read(op) {
            return Ok(self.read(date, op));
        }
        self.writes += 1;
        if self.traits.refuses_every.is_some_and(|period| self.requests.is_multiple_of(period))
            || (date < self.leased_until && self.traits.api != Api::Submit)
        {
            return Err(503);
        } else if self.traits.quota.is_some_and(|quota| self.accepted >= quota) {
            return Err(403);
        } else if self.has(Defect::FailsMostWrites)
            && self.has_restarted
            && !self.writes.is_multiple_of(5)
        {
            return Err(500);
        } else if self.nodes[&node].full_disk.is_some() && !self.traits.writes_behind {
            self.node(node).hangs = self.has(Defect::Deadlocks);
            return Err(507);
        }
        self.accepted += 1;
        let element = if self.traits.api == Api::Kv { Value::Nil } else { op.value.clone() };
        self.lost.remove(&(op.key.clone(), element.clone()));
        self.data.insert((op.key.clone(), element), (op.value.clone(), date));
        self.last_job = Some(op.value.clone());
        Ok(Value::Nil)
    }
}

impl Model for Service {
    fn begin(&mut self) {
        self.old = self.saved.keys().cloned().collect();
    }

    fn inject(&mut self, now: Nanos, order: &Order) {
        self.save(now);
        match *order {
            Order::Kill(node) => self.crash(now, node),
            Order::Pause(node) => _ = self.node(node).absent_since.get_or_insert(now),
            Order::Start(node) | Order::Resume(node) => {
                let Traits { backoff, start, .. } = self.traits;
                let state = self.node(node);
                if let Some(since) = state.absent_since.take().filter(|_| backoff) {
                    state.backs_off_until = now + (now - since);
                }
                if let Some(time) = start.filter(|_| matches!(order, Order::Start(_))) {
                    state.starts_until = now + Nanos::from_secs(time);
                }
            }
            Order::Trouble { fault, node, trouble: Trouble::Disk(DiskTrouble::Full) } => {
                self.node(node).full_disk = Some(fault);
            }
            Order::Lift { fault } => {
                for node in self.nodes.values_mut() {
                    node.full_disk.take_if(|own| *own == fault);
                }
            }
            _ => {}
        }
    }

    fn advance_date(&mut self, by: Nanos) {
        self.date_offset += by;
    }

    fn is_starting(&self, now: Nanos, node: NodeId) -> bool {
        now < self.nodes[&node].starts_until
    }

    fn latency(&mut self) -> Nanos {
        Nanos::from_millis(3)
    }

    fn respond(&mut self, now: Nanos, node: NodeId, op: &Op) -> Option<(Option<u16>, Attempt)> {
        self.save(now);
        (self.requests, self.shows_loss) = (self.requests + 1, false);
        if self.has(Defect::HangsUnderLoad) && self.writes >= 40 && node == NodeId(1) {
            self.node(node).hangs = true;
            self.hung_at.get_or_insert(now);
        }
        if self.nodes[&node].hangs {
            return None;
        }
        let result = self.execute(now, node, op);
        let (status, reason) = (*result.as_ref().err().unwrap_or(&200), format!("{result:?}"));
        let attempt = match result {
            _ if self.nodes[&node].hangs => return None,
            Ok(value) => Attempt::Answered(Reply::Ok(value)),
            Err(429 | 507) if !is_read(op) => Attempt::Refused(reason),
            Err(421 | 429) => Attempt::Declined(reason),
            Err(_) => Attempt::Unexplained(reason),
        };
        Some((Some(status), attempt))
    }

    fn recorded(&mut self) {
        self.has_shown_loss |= std::mem::take(&mut self.shows_loss);
    }
}
