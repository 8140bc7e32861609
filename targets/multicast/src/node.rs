//! A node of the group.

use crate::clock::VectorClock;
use crate::message::{Data, Message, MessageId};
use crate::mutant::Mutant;
use crate::settings::{Order, Settings};
use chaos_node::{
    Context, Digest, Nanos, Node, NodeConfig, NodeId, Observation, Reply, Request, Role, Ticket,
    Timer, Value, decode, encode,
};
use chaos_replicated::Journal;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Tells the others what this node has received.
pub(crate) const STATUS: Timer = Timer(0);
/// The most messages that are sent again at once, unless the interval is long.
const AT_ONCE: usize = 10;
/// A long interval allows one message for each such time, so that a backlog shrinks as fast as with the default.
const RESEND_EVERY: Nanos = Nanos::from_millis(5);
/// How many values `read` returns.
const READ: usize = 10;

/// What a node persists. For the sequencer, the order of its deliveries is the total order.
#[derive(Debug, Serialize, Deserialize)]
enum Record {
    Sent(Data),
    Delivered(MessageId, Value),
}

pub(crate) struct MulticastNode {
    id: NodeId,
    /// The node that decides the total order.
    sequencer: NodeId,
    settings: Settings,
    journal: Journal,
    /// All messages that this node sent.
    sent: Vec<Data>,
    /// All messages that it delivered, in order.
    delivered: Vec<(MessageId, Value)>,
    /// How many messages of each sender it delivered without a gap.
    clock: VectorClock,
    /// Those that it delivered behind a gap.
    ahead: BTreeSet<MessageId>,
    /// The hold-back queue: messages that arrived too early.
    held: BTreeMap<MessageId, Data>,
    /// The sequencer's marks for places at which nothing is delivered yet.
    marks: BTreeMap<u64, MessageId>,
}

impl MulticastNode {
    pub(crate) fn new(config: &NodeConfig, settings: Settings) -> MulticastNode {
        MulticastNode {
            id: config.id,
            sequencer: config.nodes[0],
            settings,
            journal: Journal::default(),
            sent: Vec::new(),
            delivered: Vec::new(),
            clock: VectorClock::new(&config.nodes),
            ahead: BTreeSet::new(),
            held: BTreeMap::new(),
            marks: BTreeMap::new(),
        }
    }

    fn is_sequencer(&self) -> bool {
        self.settings.order == Order::Total && self.id == self.sequencer
    }

    fn send(&mut self, ctx: &mut Context<'_>, request: &Request) {
        let id = MessageId { sender: self.id, number: self.sent.len() as u64 + 1 };
        let mut clock = self.clock.clone();
        if self.settings.has(Mutant::FifoOnly) {
            clock = VectorClock::new(ctx.nodes());
        }
        clock.set(id.sender, id.number);
        let data = Data { id, clock, value: request.op.value.clone(), by: request.id() };
        self.journal.append(ctx, &[encode(&Record::Sent(data.clone()))]);
        ctx.observe(Observation::Sent { message: data.value.plain() });
        self.sent.push(data.clone());
        ctx.peers().for_each(|peer| ctx.send(peer, &Message::Data(data.clone())));
        self.on_data(ctx, data);
    }

    fn on_data(&mut self, ctx: &mut Context<'_>, data: Data) {
        let is_delivered =
            data.id.number <= self.clock.of(data.id.sender) || self.ahead.contains(&data.id);
        if !is_delivered {
            self.held.insert(data.id, data);
            self.deliver_ready(ctx);
        }
    }

    /// Delivers all messages of the hold-back queue that need not wait any longer.
    fn deliver_ready(&mut self, ctx: &mut Context<'_>) {
        while let Some(data) = self.next().and_then(|id| self.held.remove(&id)) {
            let mark = Message::Mark { place: self.delivered.len() as u64, id: data.id };
            let announce = |ctx: &mut Context<'_>| ctx.peers().for_each(|to| ctx.send(to, &mark));
            let early = self.settings.has(Mutant::UnsyncedMark);
            if self.is_sequencer() && early {
                announce(ctx);
            }
            let record = Record::Delivered(data.id, data.value.clone());
            self.journal.append(ctx, &[encode(&record)]);
            if self.is_sequencer() && !early {
                announce(ctx);
            }
            self.deliver(ctx, data.id, data.value);
        }
    }

    /// The message to deliver next, if it is here.
    fn next(&self) -> Option<MessageId> {
        let mut held = self.held.values();
        let next = match self.settings.receivers() {
            Order::None => held.next(),
            Order::Total if !self.is_sequencer() => {
                let place = self.delivered.len() as u64;
                match self.settings.has(Mutant::SkipsMissing) {
                    true => self.marks.values().find_map(|id| self.held.get(id)),
                    false => self.marks.get(&place).and_then(|id| self.held.get(id)),
                }
            }
            // The sequencer marks messages in causal order.
            Order::Causal | Order::Total => held.find(|data| self.is_due(data)),
        };
        next.map(|data| data.id)
    }

    /// Whether all messages that precede it causally are delivered.
    fn is_due(&self, data: &Data) -> bool {
        let MessageId { sender, number } = data.id;
        let is_next = number == self.clock.of(sender) + 1 || self.settings.has(Mutant::LostGap);
        is_next && self.clock.covers(&data.clock, sender)
    }

    /// Hands a message to the application.
    fn deliver(&mut self, ctx: &mut Context<'_>, id: MessageId, value: Value) {
        ctx.observe(Observation::Delivered { message: value.plain() });
        self.marks.remove(&(self.delivered.len() as u64));
        self.delivered.push((id, value));
        self.ahead.insert(id);
        let mut next = MessageId { number: self.clock.of(id.sender) + 1, ..id };
        while self.ahead.remove(&next) {
            self.clock.set(id.sender, next.number);
            next.number += 1;
        }
    }

    fn tell_status(&self, ctx: &mut Context<'_>) {
        let mut received = self.clock.clone();
        for id in self.held.keys() {
            if id.number == received.of(id.sender) + 1 {
                received.set(id.sender, id.number);
            }
        }
        let status = Message::Status { received, delivered: self.delivered.len() as u64 };
        ctx.peers().for_each(|peer| ctx.send(peer, &status));
        ctx.arm(STATUS, self.settings.interval);
    }

    /// Sends again what the other node misses: own messages and, from the sequencer, marks.
    fn on_status(
        &self,
        ctx: &mut Context<'_>,
        from: NodeId,
        received: &VectorClock,
        delivered: u64,
    ) {
        let allowed = self.settings.interval.0 / RESEND_EVERY.0;
        let at_once = usize::try_from(allowed).unwrap_or(usize::MAX).max(AT_ONCE);
        let known = usize::try_from(received.of(self.id)).unwrap_or(usize::MAX);
        for data in self.sent.iter().skip(known).take(at_once) {
            ctx.send(from, &Message::Data(data.clone()));
        }
        let known = usize::try_from(delivered).unwrap_or(usize::MAX);
        let missing = (0..).zip(&self.delivered).skip(known).take(at_once);
        for (place, (id, _)) in missing.filter(|_| self.is_sequencer()) {
            ctx.send(from, &Message::Mark { place, id: *id });
        }
    }

    fn read(&self) -> Value {
        let last = self.delivered.len().saturating_sub(READ);
        Value::List(self.delivered[last..].iter().map(|(_, value)| value.clone()).collect())
    }
}

impl Node for MulticastNode {
    fn start(&mut self, ctx: &mut Context<'_>) {
        ctx.observe(Observation::Restored { index: 0, term: 0, digest: Digest::EMPTY });
        if self.is_sequencer() {
            ctx.observe_role(Role::Leader, 1);
        }
        let (journal, records) = Journal::open(ctx);
        self.journal = journal;
        for record in records {
            match decode(&record) {
                Ok(Record::Sent(data)) => {
                    ctx.observe(Observation::Sent { message: data.value.plain() });
                    self.sent.push(data);
                }
                Ok(Record::Delivered(id, value)) => self.deliver(ctx, id, value),
                Err(error) => panic!("the journal has an invalid record: {error}"),
            }
        }
        // The node may have died before it delivered its own last messages.
        self.sent.clone().into_iter().for_each(|data| self.on_data(ctx, data));
        if self.settings.retransmit {
            self.tell_status(ctx);
        }
    }

    fn receive(&mut self, ctx: &mut Context<'_>, from: NodeId, message: &[u8]) {
        match Message::parse(message) {
            None => ctx.note("message", format!("drop a malformed message from {from}")),
            Some(Message::Data(data)) => self.on_data(ctx, data),
            Some(Message::Mark { place, id }) => {
                if place >= self.delivered.len() as u64 {
                    self.marks.insert(place, id);
                    self.deliver_ready(ctx);
                }
            }
            Some(Message::Status { received, delivered }) => {
                self.on_status(ctx, from, &received, delivered);
            }
        }
    }

    fn timeout(&mut self, ctx: &mut Context<'_>, _: Timer) {
        self.tell_status(ctx);
    }

    fn request(&mut self, ctx: &mut Context<'_>, ticket: Ticket, request: Request) {
        let reply = match request.op.f.as_str() {
            "send" => {
                self.send(ctx, &request);
                Reply::Ok(Value::Nil)
            }
            "read" => Reply::Ok(self.read()),
            f => Reply::Fail(format!("unknown function `{f}`")),
        };
        ctx.reply(ticket, reply);
    }
}
