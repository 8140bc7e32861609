//! A node: its acceptor, its proposer and its replica, between clients, timers and other nodes.

use crate::acceptor::Acceptor;
use crate::leader::Standing;
use crate::mark::Mark;
use crate::message::{Command, Entry, Message};
use crate::mutant::Mutant;
use crate::replica::Replica;
use crate::settings::Settings;
use chaos_node::{
    Context, Digest, Node, NodeConfig, NodeId, Observation, Reply, Request, Role, Ticket, Timer,
};
use chaos_replicated::Function;

/// Expires when no leader was heard, or when a ballot takes too long.
pub(crate) const TIMEOUT: Timer = Timer(0);
/// Sends a leader's heartbeats.
pub(crate) const BEAT: Timer = Timer(1);

pub(crate) struct MultiPaxosNode {
    pub(crate) id: NodeId,
    pub(crate) nodes: u64,
    pub(crate) settings: Settings,
    pub(crate) acceptor: Acceptor,
    pub(crate) replica: Replica,
    pub(crate) standing: Standing,
    /// The highest ballot that another acceptor reported.
    pub(crate) outbid_by: u64,
}

impl MultiPaxosNode {
    pub(crate) fn new(config: &NodeConfig, settings: Settings) -> MultiPaxosNode {
        MultiPaxosNode {
            id: config.id,
            nodes: config.nodes.len() as u64,
            settings,
            acceptor: Acceptor::default(),
            replica: Replica::default(),
            standing: Standing::Follower { leader: None },
            outbid_by: 0,
        }
    }

    pub(crate) fn send_to_peers(&mut self, ctx: &mut Context<'_>, message: &Message) {
        ctx.peers().for_each(|node| ctx.send(node, message));
    }

    pub(crate) fn send_to_acceptors(&mut self, ctx: &mut Context<'_>, accept: &Message) {
        let bare = self.settings.has(Mutant::BareMajority);
        let count = if bare { self.nodes / 2 } else { self.nodes };
        ctx.peers().take(count as usize).for_each(|node| ctx.send(node, accept));
    }

    pub(crate) fn send(&mut self, ctx: &mut Context<'_>, to: NodeId, message: &Message) {
        if to == self.id {
            return self.handle(ctx, to, message.clone());
        }
        ctx.send(to, message);
    }

    /// Restarts the time after which the node misses its leader.
    pub(crate) fn expect_leader(&mut self, ctx: &mut Context<'_>) {
        let patience = self.settings.patience;
        let wait = ctx.rng().time(patience..=patience * 2);
        ctx.arm(TIMEOUT, wait);
    }

    pub(crate) fn learn(&mut self, ctx: &mut Context<'_>, entries: Vec<Entry>) {
        self.replica.learn(ctx, entries, self.settings.has(Mutant::ApplyPastHole));
    }

    /// Follows the proposer of this ballot, unless it is the node itself. `leader` is none as long
    /// as that proposer does not lead.
    fn follow(&mut self, ctx: &mut Context<'_>, ballot: u64, leader: Option<NodeId>) {
        if leader == Some(self.id) {
            return;
        }
        match self.standing {
            Standing::Follower { .. } => {}
            Standing::Candidate { .. } => ctx.reached(Mark::CandidateOutbid),
            Standing::Leader(_) => ctx.reached(Mark::LeaderOutbid),
        }
        if !matches!(self.standing, Standing::Follower { .. }) {
            ctx.observe_role(Role::Follower, ballot);
            ctx.disarm(BEAT);
        }
        self.standing = Standing::Follower { leader };
        self.expect_leader(ctx);
    }

    fn handle(&mut self, ctx: &mut Context<'_>, from: NodeId, message: Message) {
        match message {
            Message::Prepare { ballot, from: first } => {
                let durable = from != self.id || !self.settings.has(Mutant::OwnPromiseVolatile);
                let Some(accepted) = self.acceptor.prepare(ctx, ballot, first, durable) else {
                    return self.reject(ctx, from);
                };
                if from != self.id {
                    self.follow(ctx, ballot, None);
                }
                self.send(ctx, from, &Message::Promise { ballot, accepted });
            }
            Message::Promise { ballot, accepted } => {
                self.on_promise(ctx, (from, ballot), accepted);
            }
            Message::Accept { ballot, entries } => {
                if ballot < self.acceptor.promised && !self.settings.has(Mutant::AcceptOutbid) {
                    ctx.reached(Mark::OldBallotRejected);
                    return self.reject(ctx, from);
                }
                self.follow(ctx, ballot, Some(from));
                let instances = entries.iter().map(|(instance, _)| *instance).collect();
                let durable = !self.settings.has(Mutant::AcceptedVolatile);
                self.acceptor.accept(ctx, ballot, entries, durable);
                self.send(ctx, from, &Message::Accepted { ballot, instances });
            }
            Message::Accepted { ballot, instances } => {
                self.on_accepted(ctx, (from, ballot), instances);
            }
            Message::Reject { promised } => self.on_reject(ctx, promised),
            Message::Chosen { entries } => self.learn(ctx, entries),
            Message::Beat { ballot, applied } => {
                if ballot < self.acceptor.promised {
                    return self.reject(ctx, from);
                }
                self.follow(ctx, ballot, Some(from));
                if self.replica.applied < applied {
                    ctx.reached(Mark::CommandsMissed);
                    self.send(ctx, from, &Message::Missing { from: self.replica.applied + 1 });
                }
            }
            Message::Missing { from: first } => {
                let entries = self.replica.chosen_from(first, self.settings.batch);
                self.send(ctx, from, &Message::Chosen { entries });
            }
        }
    }

    fn reject(&mut self, ctx: &mut Context<'_>, from: NodeId) {
        self.send(ctx, from, &Message::Reject { promised: self.acceptor.promised });
    }

    /// Another proposer has a higher ballot.
    fn on_reject(&mut self, ctx: &mut Context<'_>, promised: u64) {
        self.outbid_by = self.outbid_by.max(promised);
        let own = match &self.standing {
            Standing::Follower { .. } => return,
            Standing::Candidate { ballot, .. } => *ballot,
            Standing::Leader(leader) => leader.ballot,
        };
        if own < promised {
            self.follow(ctx, promised, None);
        }
    }
}

impl Node for MultiPaxosNode {
    fn start(&mut self, ctx: &mut Context<'_>) {
        self.acceptor = Acceptor::open(ctx);
        ctx.observe_role(Role::Follower, self.acceptor.promised);
        ctx.observe(Observation::Restored { index: 0, term: 0, digest: Digest::EMPTY });
        self.expect_leader(ctx);
    }

    fn receive(&mut self, ctx: &mut Context<'_>, from: NodeId, message: &[u8]) {
        match Message::parse(message) {
            None => ctx.note("message", format!("drop a malformed message from {from}")),
            Some(message) => self.handle(ctx, from, message),
        }
    }

    fn timeout(&mut self, ctx: &mut Context<'_>, timer: Timer) {
        match (timer, &self.standing) {
            (BEAT, _) => self.beat(ctx),
            (_, Standing::Leader(_)) => {}
            (_, Standing::Follower { .. } | Standing::Candidate { .. }) => self.prepare(ctx),
        }
    }

    /// Reads are commands, too: a leader that was deposed cannot get them chosen.
    fn request(&mut self, ctx: &mut Context<'_>, ticket: Ticket, request: Request) {
        let function = match Function::of(&request.op) {
            Ok(function) => function,
            Err(unknown) => return ctx.reply(ticket, unknown),
        };
        match &self.standing {
            Standing::Leader(_) => {}
            Standing::Follower { leader } => return ctx.reply(ticket, Reply::Redirect(*leader)),
            Standing::Candidate { .. } => return ctx.reply(ticket, Reply::Redirect(None)),
        }
        if let Some(reply) = self.replica.answered(&request) {
            ctx.reached(Mark::RetryAnswered);
            return ctx.reply(ticket, reply);
        }
        if function == Function::Get && self.settings.has(Mutant::LocalRead) {
            return ctx.reply(ticket, Reply::Ok(self.replica.read(&request.op.key)));
        }
        self.replica.wait(ticket, &request);
        self.propose_next(ctx, Command::Client(request));
    }
}
