//! A node: the proposer, which serves clients, between its acceptor and its learner.

use crate::acceptor::{Acceptor, Outbid};
use crate::learner::Learner;
use crate::message::{Envelope, Message, Proposal};
use crate::mutant::Mutant;
use crate::settings::Settings;
use chaos_node::{
    Context, Nanos, Node, NodeConfig, NodeId, Observation, OperationId, Promise, Reply, Request,
    Ticket, Timer, Value, decode, encode,
};
use chaos_replicated::Journal;
use std::collections::BTreeMap;

pub(crate) struct PaxosNode {
    id: NodeId,
    nodes: u64,
    settings: Settings,
    journal: Journal,
    /// A key's timer has the number of its place here.
    decrees: Vec<Decree>,
    places: BTreeMap<Value, usize>,
}

/// A key, and the node's three roles in the decision about it.
#[derive(Default)]
struct Decree {
    key: Value,
    acceptor: Acceptor,
    learner: Learner,
    phase: Phase,
    waiting: Vec<Waiting>,
    /// The highest ballot of another proposer that an acceptor reported.
    outbid_by: u64,
    /// How many ballots of this proposer failed.
    failed: u32,
}

/// The state of the proposer.
#[derive(Default)]
enum Phase {
    /// No client waits.
    #[default]
    Idle,
    /// Was outbid, and waits before it starts the next ballot.
    BackOff,
    /// Phase 1, with the promises so far.
    Prepare { ballot: u64, promises: BTreeMap<NodeId, Option<Proposal>> },
    /// Phase 2.
    Accept { ballot: u64 },
    /// This value is chosen.
    Chosen(Value),
}

/// A client that waits for the decision.
struct Waiting {
    ticket: Ticket,
    id: OperationId,
    /// The proposed value; `None` for a read.
    value: Option<Value>,
    /// Whether the current ballot started after the request came. Only such a ballot can prove to a
    /// read that nothing is chosen yet.
    covered: bool,
}

impl PaxosNode {
    pub(crate) fn new(config: &NodeConfig, settings: Settings) -> PaxosNode {
        PaxosNode {
            id: config.id,
            nodes: config.nodes.len() as u64,
            settings,
            journal: Journal::default(),
            decrees: Vec::new(),
            places: BTreeMap::new(),
        }
    }

    fn place(&mut self, key: &Value) -> usize {
        if let Some(place) = self.places.get(key) {
            return *place;
        }
        let place = self.decrees.len();
        self.decrees.push(Decree { key: key.clone(), ..Decree::default() });
        self.places.insert(key.clone(), place);
        place
    }

    fn is_majority(&self, nodes: usize) -> bool {
        nodes as u64 > self.nodes / 2
    }

    /// Starts a ballot above all that this node knows of. Proposers use disjoint sets of numbers:
    /// of three nodes, n1 uses 1, 4, 7, …
    fn next_ballot(&self, above: u64) -> u64 {
        let next = above.saturating_add(1);
        if self.settings.has(Mutant::SameBallot) {
            return next;
        }
        let own = u64::from(self.id.0) % self.nodes;
        next.saturating_add((own + self.nodes - next % self.nodes) % self.nodes)
    }

    /// Phase 1a.
    fn prepare(&mut self, ctx: &mut Context<'_>, at: usize) {
        let decree = &self.decrees[at];
        let ballot = self.next_ballot(decree.acceptor.promised.max(decree.outbid_by));
        let decree = &mut self.decrees[at];
        decree.phase = Phase::Prepare { ballot, promises: BTreeMap::new() };
        decree.waiting.iter_mut().for_each(|waiting| waiting.covered = true);
        ctx.observe(Observation::Ballot { decree: decree.key.clone(), ballot });
        ctx.arm(timer(at), self.settings.timeout(decree.failed));
        // The node's own acceptor is first, so that no ballot is used again after a crash.
        self.send(ctx, at, self.id, &Message::Prepare { ballot });
        self.send_to_peers(ctx, at, &Message::Prepare { ballot });
    }

    /// Phase 1b.
    fn on_prepare(&mut self, ctx: &mut Context<'_>, at: usize, from: NodeId, ballot: u64) {
        let answer = match self.decrees[at].acceptor.prepare(ballot) {
            Ok(accepted) => {
                if !self.settings.has(Mutant::PromiseVolatile) {
                    self.persist(ctx, at);
                }
                self.promise(ctx, at, ballot);
                Message::Promise { ballot, accepted }
            }
            Err(Outbid(promised)) => Message::Reject { ballot, promised },
        };
        self.send(ctx, at, from, &answer);
        // This node's proposer now knows, too.
        self.outbid(ctx, at, ballot);
    }

    /// Phase 2a, as soon as a majority promised.
    fn on_promise(
        &mut self,
        ctx: &mut Context<'_>,
        at: usize,
        (from, of): (NodeId, u64),
        accepted: Option<Proposal>,
    ) {
        let Phase::Prepare { ballot, promises } = &mut self.decrees[at].phase else { return };
        if *ballot != of {
            return;
        }
        promises.insert(from, accepted);
        let promised = promises.len();
        if !self.is_majority(promised) {
            return;
        }
        match self.value(at) {
            Some((value, by)) => {
                self.decrees[at].phase = Phase::Accept { ballot: of };
                self.broadcast(ctx, at, &Message::Accept(Proposal { ballot: of, value, by }));
            }
            None => self.nothing_chosen(ctx, at),
        }
    }

    /// The value that phase 2 must propose: that of the highest reported ballot, or any client's if
    /// none was reported.
    fn value(&self, at: usize) -> Option<(Value, OperationId)> {
        let Decree { phase: Phase::Prepare { promises, .. }, waiting, .. } = &self.decrees[at]
        else {
            return None;
        };
        let mut reported = promises.values().flatten();
        let adopted = match self.settings.has(Mutant::AdoptAny) {
            true => reported.next(),
            false => reported.max_by_key(|proposal| proposal.ballot),
        };
        let adopted = adopted.map(|proposal| (proposal.value.clone(), proposal.by));
        let mut own = waiting.iter().filter_map(|one| Some((one.value.clone()?, one.id)));
        match self.settings.has(Mutant::IgnoreAccepted) {
            true => own.next().or(adopted),
            false => adopted.or_else(|| own.next()),
        }
    }

    /// A majority has accepted nothing, and promised to accept nothing below this ballot. So nothing
    /// was chosen when the ballot started.
    fn nothing_chosen(&mut self, ctx: &mut Context<'_>, at: usize) {
        let decree = &mut self.decrees[at];
        let (answered, waiting) =
            std::mem::take(&mut decree.waiting).into_iter().partition(|one: &Waiting| one.covered);
        decree.waiting = waiting;
        decree.phase = Phase::Idle;
        decree.failed = 0;
        ctx.disarm(timer(at));
        for waiting in answered {
            ctx.reply(waiting.ticket, Reply::Ok(Value::Nil));
        }
        if !self.decrees[at].waiting.is_empty() {
            self.prepare(ctx, at);
        }
    }

    /// Phase 2b.
    fn on_accept(&mut self, ctx: &mut Context<'_>, at: usize, from: NodeId, proposal: Proposal) {
        let ballot = proposal.ballot;
        let acceptor = &mut self.decrees[at].acceptor;
        if self.settings.has(Mutant::AcceptOutbid) {
            acceptor.accept_anyway(proposal.clone());
        } else if let Err(Outbid(promised)) = acceptor.accept(proposal.clone()) {
            return self.send(ctx, at, from, &Message::Reject { ballot, promised });
        }
        self.persist(ctx, at);
        self.promise(ctx, at, ballot);
        self.broadcast(ctx, at, &Message::Accepted(proposal));
    }

    /// Learns the chosen value as soon as a majority accepted it in one ballot.
    fn on_accepted(&mut self, ctx: &mut Context<'_>, at: usize, from: NodeId, proposal: &Proposal) {
        let learner = &mut self.decrees[at].learner;
        let mut acceptors = learner.accepted(from, proposal);
        if self.settings.has(Mutant::MixedBallots) {
            acceptors = learner.acceptors();
        }
        if !self.is_majority(acceptors) || matches!(self.decrees[at].phase, Phase::Chosen(_)) {
            return;
        }
        let decree = &mut self.decrees[at];
        let value = &proposal.value;
        decree.phase = Phase::Chosen(value.clone());
        ctx.disarm(timer(at));
        ctx.observe(Observation::Chosen { decree: decree.key.clone(), value: value.clone() });
        for waiting in decree.waiting.drain(..) {
            ctx.reply(waiting.ticket, Reply::Ok(value.clone()));
        }
    }

    /// Another proposer started a higher ballot, so this one's will fail.
    fn outbid(&mut self, ctx: &mut Context<'_>, at: usize, higher: u64) {
        let decree = &mut self.decrees[at];
        let (Phase::Prepare { ballot, .. } | Phase::Accept { ballot }) = decree.phase else {
            return;
        };
        if higher <= ballot {
            return;
        }
        decree.outbid_by = higher;
        decree.failed += 1;
        if self.settings.backoff {
            decree.phase = Phase::BackOff;
            let wait = ctx.rng().time(Nanos(1)..=self.settings.timeout(decree.failed));
            ctx.arm(timer(at), wait);
        } else {
            self.prepare(ctx, at);
        }
    }

    /// The acceptor takes part in no ballot below this one, and keeps what it accepted.
    fn promise(&self, ctx: &mut Context<'_>, at: usize, ballot: u64) {
        let Decree { key, acceptor, .. } = &self.decrees[at];
        let accepted = acceptor.accepted.as_ref().map_or(0, |proposal| proposal.ballot);
        let name = ["accepted ballot of ", &key.plain()].concat();
        ctx.promise(Promise::AtLeast(&name["accepted ".len()..], ballot));
        ctx.promise(Promise::AtLeast(&name, accepted));
    }

    fn persist(&mut self, ctx: &mut Context<'_>, at: usize) {
        let Decree { key, acceptor, .. } = &self.decrees[at];
        self.journal.append(ctx, &[encode(&(key, acceptor))]);
    }

    /// Sends a message to all nodes, to this one last.
    fn broadcast(&mut self, ctx: &mut Context<'_>, at: usize, message: &Message) {
        self.send_to_peers(ctx, at, message);
        self.send(ctx, at, self.id, message);
    }

    fn send_to_peers(&mut self, ctx: &mut Context<'_>, at: usize, message: &Message) {
        ctx.peers().for_each(|node| self.send(ctx, at, node, message));
    }

    fn send(&mut self, ctx: &mut Context<'_>, at: usize, to: NodeId, message: &Message) {
        if to == self.id {
            return self.handle(ctx, at, to, message.clone());
        }
        let key = self.decrees[at].key.clone();
        ctx.send(to, &Envelope { key, message: message.clone() });
    }

    fn handle(&mut self, ctx: &mut Context<'_>, at: usize, from: NodeId, message: Message) {
        match message {
            Message::Prepare { ballot } => self.on_prepare(ctx, at, from, ballot),
            Message::Promise { ballot, accepted } => {
                self.on_promise(ctx, at, (from, ballot), accepted);
            }
            Message::Accept(proposal) => self.on_accept(ctx, at, from, proposal),
            Message::Accepted(proposal) => self.on_accepted(ctx, at, from, &proposal),
            Message::Reject { promised, .. } => self.outbid(ctx, at, promised),
        }
    }
}

fn timer(at: usize) -> Timer {
    Timer(at as u32)
}

impl Node for PaxosNode {
    fn start(&mut self, ctx: &mut Context<'_>) {
        let (journal, records) = Journal::open(ctx);
        self.journal = journal;
        for record in records {
            let (key, acceptor): (Value, Acceptor) = decode(&record).expect("an own record");
            let at = self.place(&key);
            self.decrees[at].acceptor = acceptor;
        }
        for (at, decree) in self.decrees.iter().enumerate() {
            self.promise(ctx, at, decree.acceptor.promised);
        }
    }

    fn receive(&mut self, ctx: &mut Context<'_>, from: NodeId, message: &[u8]) {
        match Envelope::parse(message) {
            None => ctx.note("message", format!("drop a malformed message from {from}")),
            Some(Envelope { key, message }) => {
                let at = self.place(&key);
                self.handle(ctx, at, from, message);
            }
        }
    }

    /// The ballot took too long, or the time to back off is over.
    fn timeout(&mut self, ctx: &mut Context<'_>, Timer(at): Timer) {
        let at = at as usize;
        match self.decrees[at].phase {
            Phase::Idle | Phase::Chosen(_) => {}
            Phase::BackOff => self.prepare(ctx, at),
            Phase::Prepare { .. } | Phase::Accept { .. } => {
                self.decrees[at].failed += 1;
                self.prepare(ctx, at);
            }
        }
    }

    fn request(&mut self, ctx: &mut Context<'_>, ticket: Ticket, request: Request) {
        let id = request.id();
        let value = match request.op.f.as_str() {
            "propose" if request.op.value == Value::Nil => {
                return ctx.reply(ticket, Reply::Fail("propose needs a value".to_owned()));
            }
            "propose" => Some(request.op.value),
            "get" => None,
            f => return ctx.reply(ticket, Reply::Fail(format!("unknown function `{f}`"))),
        };
        let at = self.place(&request.op.key);
        let decree = &mut self.decrees[at];
        if let Phase::Chosen(value) = &decree.phase {
            return ctx.reply(ticket, Reply::Ok(value.clone()));
        }
        // A client has one request at a time.
        decree.waiting.retain(|waiting| waiting.id.session != id.session);
        decree.waiting.push(Waiting { ticket, id, value, covered: false });
        if matches!(decree.phase, Phase::Idle) {
            self.prepare(ctx, at);
        }
    }
}
