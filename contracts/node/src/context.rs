//! The context of a call to a node.

use crate::{
    Action, Derived, Disk, Mark, Message, Nanos, NodeId, Observation, Reply, Rng, Stance, Ticket,
    TimedRng, Timer, encode, observation::Role,
};
use serde::Serialize;

/// What a node can see during a call, and the actions that the call produces.
pub struct Context<'a> {
    id: NodeId,
    nodes: &'a [NodeId],
    now: Nanos,
    random: Random<'a>,
    disk: &'a dyn Disk,
    actions: &'a mut Vec<Action>,
    reached: Vec<&'static str>,
}

enum Random<'a> {
    Stream(&'a mut Rng),
    /// Few calls draw a number, so the stream of this true time is only seeded then.
    At(&'a mut TimedRng, Nanos),
}

impl<'a> Context<'a> {
    /// For worlds, which run nodes. `now` is the node's own clock; `actions` receives the actions.
    #[inline]
    pub fn new(
        id: NodeId,
        nodes: &'a [NodeId],
        now: Nanos,
        rng: &'a mut Rng,
        disk: &'a dyn Disk,
        actions: &'a mut Vec<Action>,
    ) -> Context<'a> {
        Context { id, nodes, now, random: Random::Stream(rng), disk, actions, reached: Vec::new() }
    }

    /// Like [`Context::new`], with the random stream of a true time.
    #[doc(hidden)]
    #[inline]
    pub fn timed(
        id: NodeId,
        nodes: &'a [NodeId],
        now: Nanos,
        (rng, time): (&'a mut TimedRng, Nanos),
        disk: &'a dyn Disk,
        actions: &'a mut Vec<Action>,
    ) -> Context<'a> {
        Context {
            id,
            nodes,
            now,
            random: Random::At(rng, time),
            disk,
            actions,
            reached: Vec::new(),
        }
    }

    /// This node.
    pub fn id(&self) -> NodeId {
        self.id
    }

    /// All nodes of the cluster including this one, in order.
    pub fn nodes(&self) -> &'a [NodeId] {
        self.nodes
    }

    /// All other nodes of the cluster, in order.
    pub fn peers(&self) -> impl Iterator<Item = NodeId> + use<'a> {
        let own = self.id;
        self.nodes.iter().copied().filter(move |node| *node != own)
    }

    /// The node's own clock. It never goes back, but it may run fast or slow, and it is not
    /// synchronized with other nodes.
    pub fn now(&self) -> Nanos {
        self.now
    }

    /// The node's own random number generator.
    pub fn rng(&mut self) -> &mut Rng {
        match &mut self.random {
            Random::Stream(rng) => rng,
            Random::At(rng, time) => rng.at(*time),
        }
    }

    /// The node's files, without the writes of the current call.
    pub fn disk(&self) -> &dyn Disk {
        self.disk
    }

    /// Adds an action of a node inside this one.
    pub fn act(&mut self, action: Action) {
        self.actions.push(action);
    }

    /// See [`Action::Send`].
    pub fn send<M: Serialize>(&mut self, to: NodeId, message: &M) {
        self.actions.push(Action::Send { to, message: encode(message) });
    }

    /// Sends a message that is encoded already: see [`Action::Send`].
    #[inline]
    pub fn send_bytes(&mut self, to: NodeId, message: Message) {
        self.actions.push(Action::Send { to, message });
    }

    /// See [`Action::Arm`].
    #[inline]
    pub fn arm(&mut self, timer: Timer, after: Nanos) {
        self.actions.push(Action::Arm { timer, after });
    }

    /// See [`Action::Disarm`].
    #[inline]
    pub fn disarm(&mut self, timer: Timer) {
        self.actions.push(Action::Disarm(timer));
    }

    /// See [`Action::Reply`].
    #[inline]
    pub fn reply(&mut self, ticket: Ticket, reply: Reply) {
        self.actions.push(Action::Reply { ticket, reply });
    }

    /// See [`Action::Write`].
    pub fn write(&mut self, file: &str, bytes: Vec<u8>) {
        self.actions.push(Action::Write { file: file.to_owned(), bytes });
    }

    /// See [`Action::Append`].
    #[inline]
    pub fn append(&mut self, file: &str, bytes: Vec<u8>) {
        self.actions.push(Action::Append { file: file.to_owned(), bytes });
    }

    /// See [`Action::Truncate`].
    pub fn truncate(&mut self, file: &str, len: u64) {
        self.actions.push(Action::Truncate { file: file.to_owned(), len });
    }

    /// See [`Action::Rename`].
    pub fn rename(&mut self, from: &str, to: &str) {
        self.actions.push(Action::Rename { from: from.to_owned(), to: to.to_owned() });
    }

    /// See [`Action::Sync`].
    #[inline]
    pub fn sync(&mut self) {
        self.actions.push(Action::Sync);
    }

    /// See [`Action::Observe`].
    #[inline]
    pub fn observe(&mut self, observation: Observation) {
        self.actions.push(Action::Observe(observation));
    }

    /// Reports the node's new role.
    pub fn observe_role(&mut self, role: Role, term: u64) {
        self.observe(Observation::Role { role, term });
    }

    /// Reports the leader that the node follows from now on.
    pub fn observe_leader(&mut self, leader: Option<NodeId>, term: u64) {
        self.observe(Observation::Follows { leader, term });
    }

    /// Reports a promise. Do it after the sync that makes it durable, and again at each start.
    pub fn promise(&mut self, promise: crate::Promise<'_>) {
        self.observe(promise.into());
    }

    /// Reports at a start how much the node still knows of what its messages [imply](crate::Target::implies).
    /// That is no new promise, so the number may fall later.
    pub fn recall(&mut self, promise: crate::Promise<'_>) {
        self.observe(Stance::Recalled.note(promise.to_string()));
    }

    /// Frees the node from its promises whose names start with `prefix`, such as those about a replica that it
    /// replaces. Call it before the write that breaks them.
    pub fn release(&mut self, prefix: String) {
        self.observe(Stance::Released.note(prefix));
    }

    /// Reports a part of the node's state, or a digest of it, as of the applied entry at `index`.
    /// `state-machine-safety` compares it with other reports for that index. So report at indexes that all nodes
    /// pass, at each snapshot, and after restoring or installing one.
    pub fn derived(&mut self, name: &str, index: u64, value: impl std::fmt::Display) {
        self.observe(Derived::note(name, index, value));
    }

    /// Adds a line to the node's log.
    pub fn note(&mut self, topic: &str, text: String) {
        self.observe(Observation::Note { topic: topic.to_owned(), text });
    }

    /// Marks a rare path as reached: see [`crate::marks!`]. A path that nearly every call takes is worth no
    /// mark.
    pub fn reached(&mut self, mark: impl Into<Mark>) {
        self.reached.push(mark.into().name);
    }

    /// Returns the names of the reached marks to the world.
    #[inline]
    pub fn marks(self) -> Vec<&'static str> {
        self.reached
    }
}
