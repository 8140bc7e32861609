//! Three nodes in front of the reference store, with one defect or one habit.

use super::cluster::Model;
use crate::reference::Store;
use chaos::client::Attempt;
use chaos::faults::Order;
use chaos_node::{Nanos, NodeId, Op, Profile, Reply, Rng, Value};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Behaviour {
    Correct,
    Slow,
    /// It refuses one write in seven, at random.
    RefusesNeedlessly,
    /// It refuses each write whose number among all requests is a multiple of this.
    RefusesEvery(u64),
    /// It executes some requests only after their client has given up.
    RespondsLate,
    /// It refuses a text that it has stored before.
    HasUniqueConstraint,
    StartsSlowly,
    /// After a restart, its reads lag for a minute.
    ConvergesLate,
    /// Its data is not in the nodes' directories.
    StoresElsewhere,
    /// It saves its state five times a second.
    WritesBehind,

    /// Likewise, but only until its first restart.
    StopsSaving,
    /// From the first restart on, it acknowledges writes and drops them.
    DropsWrites,
    /// It loses everything at a restart.
    Forgets,
    /// It acknowledges one write, and does not apply it.
    LosesOne,
    /// It applies one write again, a few writes later.
    AppliesTwice,
    /// From the first restart on, reads see the state of the start.
    ServesOldState,
    /// After a restart it refuses all writes, or all locks.
    Stuck,
    /// From the first restart on, n2 has a state of its own.
    SplitBrain,
    /// n3 has no contact with the others, and redirects all clients.
    NeverJoins,
    ExpiresEarly,
    NeverExpires,
    IgnoresRenewals,
    ReleasesAnyOwner,
}

const MINUTE: Nanos = Nanos::from_secs(60);

pub(super) struct Server {
    api: Profile,
    behaviour: Behaviour,
    lease: Option<Nanos>,
    store: Store,
    /// The state when clients began, or that of n2.
    other: Store,
    saved: Store,
    next_save: Nanos,
    restarted: Option<Nanos>,
    requests: u64,
    /// The writes that changed the state since clients began, and the number of the one that a defect hits.
    writes: Option<u64>,
    chosen: u64,
    repeated: Option<Op>,
    stored: BTreeSet<(String, Value)>,
    /// By key and owner.
    expiries: BTreeMap<(Value, Value), Nanos>,
}

impl Model for Server {
    fn begin(&mut self) {
        (self.writes, self.other) = (Some(0), self.store.clone());
    }

    fn inject(&mut self, now: Nanos, order: &Order) {
        match order {
            Order::Wipe(_) => self.wipe(),
            Order::Start(_) => self.restart(now),
            _ => {}
        }
    }

    fn is_starting(&self, now: Nanos, _: NodeId) -> bool {
        self.behaviour == Behaviour::StartsSlowly
            && self.restarted.is_some_and(|time| now < time + MINUTE)
    }

    fn latency(&mut self) -> Nanos {
        self.requests += 1;
        Nanos::from_millis(match self.behaviour {
            Behaviour::Slow => 200,
            Behaviour::RespondsLate if self.requests.is_multiple_of(17) => 700,
            _ => 2,
        })
    }

    fn respond(&mut self, now: Nanos, node: NodeId, op: &Op) -> Option<(Option<u16>, Attempt)> {
        Some((None, Attempt::Answered(self.execute(now, node, op))))
    }

    fn outsider(&self) -> Option<NodeId> {
        (self.behaviour == Behaviour::NeverJoins).then_some(NodeId(3))
    }
}

impl Server {
    pub(super) fn new(
        api: Profile,
        behaviour: Behaviour,
        lease: Option<Nanos>,
        seed: u64,
    ) -> Server {
        Server {
            api,
            behaviour,
            lease,
            store: Store::default(),
            other: Store::default(),
            saved: Store::default(),
            next_save: Nanos::ZERO,
            restarted: None,
            requests: 0,
            writes: None,
            chosen: seed * seed,
            repeated: None,
            stored: BTreeSet::new(),
            expiries: BTreeMap::new(),
        }
    }

    fn restart(&mut self, now: Nanos) {
        self.save(now);
        let is_first = self.restarted.replace(now).is_none();
        match self.behaviour {
            Behaviour::Forgets => self.wipe(),
            Behaviour::WritesBehind | Behaviour::StopsSaving => self.store = self.saved.clone(),
            Behaviour::SplitBrain if is_first => self.other = self.store.clone(),
            _ => {}
        }
    }

    fn save(&mut self, now: Nanos) {
        let saves = self.behaviour == Behaviour::WritesBehind
            || (self.behaviour == Behaviour::StopsSaving && self.restarted.is_none());
        if saves && now >= self.next_save {
            (self.saved, self.next_save) = (self.store.clone(), now + Nanos::from_millis(200));
        }
    }

    fn wipe(&mut self) {
        if self.behaviour != Behaviour::StoresElsewhere {
            self.store = Store::default();
        }
    }

    fn execute(&mut self, now: Nanos, node: NodeId, op: &Op) -> Reply {
        self.save(now);
        let reads = self.api.operation(&op.f).unwrap().reads;
        let is_main = self
            .api
            .operations
            .iter()
            .find(|known| !known.reads)
            .is_none_or(|write| write.f == op.f);
        let refusal = || match (self.api.name, &*op.f) {
            ("lock", "acquire") => Reply::Ok(Value::Bool(false)),
            _ => Reply::Fail("refused".to_owned()),
        };
        let (name, has_restarted) = (self.api.name, self.restarted.is_some());
        let is_query = reads || (chaos_node::is_transaction(&op.f) && self.is_query(now, op));
        match self.behaviour {
            Behaviour::NeverJoins if node == NodeId(3) => Reply::Redirect(None),
            Behaviour::Stuck if has_restarted && is_main => refusal(),
            Behaviour::DropsWrites if has_restarted && is_main => {
                Reply::Ok(self.store.clone().apply(name, now, op))
            }
            Behaviour::RefusesNeedlessly if !reads && Rng::new(self.requests).below(7) == 0 => {
                refusal()
            }
            Behaviour::RefusesEvery(period) if !reads && self.requests.is_multiple_of(period) => {
                refusal()
            }
            Behaviour::HasUniqueConstraint
                if is_main
                    && op.value.as_text().is_some()
                    && !self.stored.insert((op.f.clone(), op.value.clone())) =>
            {
                refusal()
            }
            Behaviour::SplitBrain if has_restarted && node == NodeId(2) => {
                Reply::Ok(self.other.apply(name, now, op))
            }
            Behaviour::ServesOldState if has_restarted && is_query => {
                Reply::Ok(self.other.apply(name, now, op))
            }
            Behaviour::ConvergesLate
                if is_query && self.restarted.is_some_and(|time| now < time + MINUTE) =>
            {
                Reply::Ok(self.other.apply(name, now, op))
            }
            _ => Reply::Ok(self.apply(now, op, is_main)),
        }
    }

    fn is_query(&self, now: Nanos, op: &Op) -> bool {
        let mut after = self.store.clone();
        after.apply(self.api.name, now, op);
        after == self.store
    }

    fn apply(&mut self, now: Nanos, op: &Op, is_main: bool) -> Value {
        let name = self.api.name;
        let frees = self.behaviour == Behaviour::ReleasesAnyOwner && op.f == "release";
        for ((key, value), _) in
            self.expiries.extract_if(.., |(key, _), end| *end <= now || (frees && *key == op.key))
        {
            self.store.apply(name, now, &Op { f: "release".to_owned(), key, value });
        }
        let is_counted = is_main
            && matches!(self.behaviour, Behaviour::LosesOne | Behaviour::AppliesTwice)
            && !self.is_query(now, op);
        if is_counted && let Some(writes) = &mut self.writes {
            *writes += 1;
            if *writes == self.chosen && self.behaviour == Behaviour::LosesOne {
                return self.store.clone().apply(name, now, op);
            } else if *writes == self.chosen {
                self.repeated = Some(op.clone());
            }
        }
        let result = if frees { Value::Bool(true) } else { self.store.apply(name, now, op) };
        if let Some(again) = self.repeated.take_if(|_| self.writes >= Some(self.chosen + 4)) {
            self.apply(now, &again, false);
        }
        let grants =
            op.f == "acquire" || (op.f == "renew" && self.behaviour != Behaviour::IgnoresRenewals);
        if grants
            && result == Value::Bool(true)
            && let Some(lease) = self.lease
        {
            let length = match self.behaviour {
                Behaviour::ExpiresEarly => lease / 2,
                Behaviour::NeverExpires => MINUTE * 999,
                _ => lease,
            };
            self.expiries.insert((op.key.clone(), op.value.clone()), now + length);
        }
        result
    }
}
