//! The node around a library.

use crate::journal::Journal;
use crate::{Apply, Function, Library, Machine, Output, Standing, Start};
use chaos_node::{
    Context, Digest, Nanos, Node, NodeId, Observation, Reply, Request, Role, Ticket, Timer, decode,
    encode,
};
use std::collections::BTreeMap;

const TICK: Timer = Timer(0);

/// Starts a library from its records.
type Starter<L> = Box<dyn Fn(&Start) -> L + Send>;

/// A node that runs a [`Library`] and keeps a key/value store with it.
pub struct Replicated<L> {
    tick: Nanos,
    starter: Starter<L>,
    running: Option<Running<L>>,
}

/// The volatile state of a node.
struct Running<L> {
    library: L,
    journal: Journal,
    standing: Standing,
    machine: Machine,
    /// The number of applied commands, and the digest of them.
    applied: (u64, Digest),
    /// The last command of each session that still waits for its reply, by its number.
    waiting: BTreeMap<u64, (u64, Ticket)>,
}

impl<L: Library> Replicated<L> {
    /// A node that ticks its library at this interval.
    pub fn new(tick: Nanos, starter: impl Fn(&Start) -> L + Send + 'static) -> Replicated<L> {
        Replicated { tick, starter: Box::new(starter), running: None }
    }

    fn with(&mut self, ctx: &mut Context<'_>, act: impl FnOnce(&mut Running<L>, &mut Context<'_>)) {
        let running = self.running.as_mut().expect("a node starts before anything else happens");
        act(running, ctx);
        running.carry_out(ctx);
    }
}

impl<L: Library> Node for Replicated<L> {
    fn start(&mut self, ctx: &mut Context<'_>) {
        let (journal, records) = Journal::open(ctx);
        let (id, nodes, seed) = (ctx.id(), ctx.nodes().to_vec(), ctx.rng().next_u64());
        let library = (self.starter)(&Start { id, nodes, seed, records });
        let standing = Standing::default();
        ctx.observe_role(standing.role, standing.term);
        ctx.observe(Observation::Restored { index: 0, term: 0, digest: Digest::EMPTY });
        self.running = Some(Running {
            library,
            journal,
            standing,
            machine: Machine::default(),
            applied: (0, Digest::EMPTY),
            waiting: BTreeMap::new(),
        });
        // Nodes that start together do not tick together.
        let first = ctx.rng().time(Nanos(1)..=self.tick);
        ctx.arm(TICK, first);
        self.with(ctx, |_, _| {});
    }

    fn receive(&mut self, ctx: &mut Context<'_>, from: NodeId, message: &[u8]) {
        self.with(ctx, |running, _| running.library.step(from, message));
    }

    fn timeout(&mut self, ctx: &mut Context<'_>, _: Timer) {
        ctx.arm(TICK, self.tick);
        self.with(ctx, |running, _| running.library.tick());
    }

    fn request(&mut self, ctx: &mut Context<'_>, ticket: Ticket, request: Request) {
        self.with(ctx, |running, ctx| running.request(ctx, ticket, &request));
    }

    fn variables(&self, _: Nanos) -> Vec<(String, String)> {
        let Some(running) = &self.running else { return Vec::new() };
        [running.library.variables(), running.machine.variables()].concat()
    }
}

impl<L: Library> Running<L> {
    /// Reads are commands too, so that they are linearizable with any library.
    fn request(&mut self, ctx: &mut Context<'_>, ticket: Ticket, request: &Request) {
        if let Err(unknown) = Function::of(&request.op) {
            return ctx.reply(ticket, unknown);
        }
        if self.standing.role != Role::Leader {
            return ctx.reply(ticket, Reply::Redirect(self.standing.leader));
        }
        if let Some(reply) = self.machine.answered(request) {
            return ctx.reply(ticket, reply);
        }
        if !self.library.propose(encode(request)) {
            return ctx.reply(ticket, Reply::Redirect(None));
        }
        self.waiting.insert(request.session, (request.sequence, ticket));
    }

    fn carry_out(&mut self, ctx: &mut Context<'_>) {
        let Output { persist, send, apply, standing } = self.library.drain();
        self.journal.append(ctx, &persist);
        for (to, message) in send {
            ctx.send_bytes(to, message);
        }
        if (standing.role, standing.term) != (self.standing.role, self.standing.term) {
            ctx.observe_role(standing.role, standing.term);
        }
        self.standing = standing;
        for change in apply {
            match change {
                Apply::Command(command) => self.execute(ctx, &command),
                Apply::Reset => {
                    self.machine = Machine::default();
                    self.applied = (0, Digest::EMPTY);
                }
            }
        }
    }

    fn execute(&mut self, ctx: &mut Context<'_>, command: &[u8]) {
        let (index, digest) = (self.applied.0 + 1, self.applied.1.then(0, command));
        self.applied = (index, digest);
        ctx.observe(Observation::Applied { index, term: 0, digest });
        let request: Request = match decode(command) {
            Ok(request) => request,
            Err(error) => panic!("the library applied a command that no client sent: {error}"),
        };
        let id = request.id();
        let reply = self.machine.apply(request);
        if let Some((sequence, ticket)) = self.waiting.get(&id.session).copied()
            && sequence == id.sequence
        {
            self.waiting.remove(&id.session);
            ctx.reply(ticket, reply);
        }
    }
}
