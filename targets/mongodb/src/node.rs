//! A member of a replica set.

use crate::message::{Answer, Body, Message};
use crate::mutant::Mutant;
use crate::settings::{Protocol, Settings};
use chaos_node::{
    Context, Nanos, Node, NodeConfig, NodeId, Reply, Request, Role, Ticket, Timer, Value, decode,
    encode,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Sends heartbeats.
pub(crate) const BEAT: Timer = Timer(0);
/// Begins an election, if one is needed.
pub(crate) const ELECTION: Timer = Timer(1);

const VOTE: &str = "vote";
const VOTE_NEW: &str = "vote.new";

/// The last vote. It is durable before it is sent.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct LastVote {
    term: u64,
    at: Nanos,
}

/// What a node knows of another one.
#[derive(Clone, Copy, Debug, Default)]
struct Seen {
    at: Nanos,
    primary: bool,
}

#[derive(Debug)]
enum State {
    Secondary,
    Candidate { dry_run: bool, votes: BTreeSet<NodeId> },
    Primary,
}

pub(crate) struct Member {
    id: NodeId,
    nodes: usize,
    settings: Settings,
    state: State,
    /// The latest known term.
    term: u64,
    voted: LastVote,
    seen: BTreeMap<NodeId, Seen>,
    started: Nanos,
    reported: Option<(Role, u64, Option<NodeId>)>,
}

impl Member {
    pub(crate) fn new(config: &NodeConfig, settings: Settings) -> Member {
        Member {
            id: config.id,
            nodes: config.nodes.len(),
            settings,
            state: State::Secondary,
            term: 0,
            voted: LastVote::default(),
            seen: BTreeMap::new(),
            started: Nanos::ZERO,
            reported: None,
        }
    }

    fn send(&self, ctx: &mut Context<'_>, to: NodeId, body: Body) {
        ctx.send(to, &Message { term: self.term, body });
    }

    fn broadcast(&self, ctx: &mut Context<'_>, body: Body) {
        ctx.peers().for_each(|peer| self.send(ctx, peer, body));
    }

    fn is_primary(&self) -> bool {
        matches!(self.state, State::Primary)
    }

    fn is_arbiter(&self) -> bool {
        self.settings.arbiter == Some(self.id)
    }

    /// The nodes that were heard lately.
    fn up(&self, now: Nanos) -> impl Iterator<Item = (NodeId, Seen)> {
        let timeout = self.settings.election_timeout;
        let fresh = move |seen: &Seen| now.saturating_sub(seen.at) < timeout;
        self.seen.iter().map(|(node, seen)| (*node, *seen)).filter(move |(_, seen)| fresh(seen))
    }

    fn sees_majority(&self, now: Nanos) -> bool {
        let new = now.saturating_sub(self.started) < self.settings.election_timeout;
        new || self.is_majority(self.up(now).count() + 1)
    }

    fn is_majority(&self, count: usize) -> bool {
        count > self.nodes / 2
    }

    /// The primary that this node sees: the highest one, if there are two.
    fn primary(&self, now: Nanos) -> Option<NodeId> {
        match self.is_primary() {
            true => Some(self.id),
            false => self.up(now).filter(|(_, seen)| seen.primary).map(|(node, _)| node).max(),
        }
    }

    /// Waits before the next look at the primary. Nodes with a higher priority, which is their number,
    /// wait for a shorter time.
    fn wait(&self, ctx: &mut Context<'_>) {
        let rank = self.nodes.saturating_sub(usize::from(self.id.0)) as u64;
        let most = self.settings.heartbeat;
        let offset = ctx.rng().time(Nanos::ZERO..=most);
        ctx.arm(ELECTION, most + most / 2 * rank + offset);
    }

    /// Stands for election if there is no primary, or takes over from one with a lower priority.
    fn consider(&mut self, ctx: &mut Context<'_>) {
        self.wait(ctx);
        if matches!(self.state, State::Candidate { .. }) {
            // It did not win in time.
            self.state = State::Secondary;
        }
        let now = ctx.now();
        let needed = self.primary(now).is_none_or(|primary| primary < self.id);
        let heard = now.saturating_sub(self.started) >= self.settings.election_timeout;
        if needed && heard && !self.is_arbiter() && !self.is_primary() && self.sees_majority(now) {
            ctx.note("election", "asks whether it would win".to_owned());
            self.stand(ctx, true);
        }
    }

    /// The first term in which this node has not voted. The winner of its last vote may have died before anyone heard of it.
    fn next_term(&self) -> u64 {
        self.term.max(self.voted.term).saturating_add(1)
    }

    /// Asks for votes. A dry run comes first, and a candidate that would lose stops there.
    fn stand(&mut self, ctx: &mut Context<'_>, dry_run: bool) {
        if !dry_run {
            if self.answer(ctx.now(), self.id, self.next_term()) != Answer::Yes {
                self.state = State::Secondary;
                return;
            }
            self.term = self.next_term();
            self.vote(ctx, self.term);
        }
        self.state = State::Candidate { dry_run, votes: BTreeSet::from([self.id]) };
        let term = if dry_run { self.next_term() } else { self.term };
        let message = Message { term, body: Body::RequestVote { dry_run } };
        ctx.peers().for_each(|peer| ctx.send(peer, &message));
        self.count(ctx);
    }

    /// Makes a vote durable.
    fn vote(&mut self, ctx: &mut Context<'_>, term: u64) {
        self.voted = LastVote { term, at: ctx.now() };
        if !self.settings.has(Mutant::ForgetVote) {
            ctx.write(VOTE_NEW, encode(&self.voted));
            ctx.sync();
            ctx.rename(VOTE_NEW, VOTE);
            ctx.sync();
        }
    }

    /// Whether this node would vote for a candidate.
    fn answer(&self, now: Nanos, candidate: NodeId, term: u64) -> Answer {
        let used = term <= self.voted.term;
        match self.settings.protocol {
            Protocol::Pv1 if used && !self.settings.has(Mutant::TermReuse) => Answer::No,
            Protocol::Pv1 => Answer::Yes,
            Protocol::Pv0 => {
                let locked = self.voted.term > 0
                    && now.saturating_sub(self.voted.at) < self.settings.lock
                    && !self.settings.has(Mutant::NoLock);
                let better = self.primary(now).is_some_and(|primary| primary > candidate);
                match (better, locked, used && !self.settings.has(Mutant::NoLock)) {
                    (true, ..) => Answer::Veto,
                    (_, false, false) => Answer::Yes,
                    _ => Answer::No,
                }
            }
        }
    }

    fn on_request_vote(&mut self, ctx: &mut Context<'_>, from: NodeId, term: u64, dry_run: bool) {
        let answer = self.answer(ctx.now(), from, term);
        if answer == Answer::Yes && !dry_run {
            ctx.note("vote", format!("votes for {from} in term {term}"));
            self.vote(ctx, term);
        }
        ctx.send(from, &Message { term, body: Body::Vote { dry_run, answer } });
    }

    fn on_vote(
        &mut self,
        ctx: &mut Context<'_>,
        from: NodeId,
        of: u64,
        (dry, answer): (bool, Answer),
    ) {
        let asked = if dry { self.next_term() } else { self.term };
        let State::Candidate { dry_run, votes } = &mut self.state else { return };
        if *dry_run != dry || asked != of {
            return;
        }
        match answer {
            Answer::Yes => drop(votes.insert(from)),
            Answer::No => {}
            Answer::Veto => {
                ctx.note("election", format!("{from} vetoes it"));
                self.state = State::Secondary;
            }
        }
        self.count(ctx);
    }

    fn count(&mut self, ctx: &mut Context<'_>) {
        let State::Candidate { dry_run, votes } = &self.state else { return };
        match (self.is_majority(votes.len()), *dry_run) {
            (false, _) => {}
            (true, true) if !self.settings.has(Mutant::SkipElection) => self.stand(ctx, false),
            (true, _) => {
                self.state = State::Primary;
                self.broadcast(ctx, Body::Heartbeat { primary: true });
            }
        }
    }

    /// Sends heartbeats. A primary without a majority steps down, and then all are read-only.
    fn beat(&mut self, ctx: &mut Context<'_>) {
        ctx.arm(BEAT, self.settings.heartbeat);
        if self.is_primary() && !self.sees_majority(ctx.now()) {
            ctx.note("election", "steps down: it sees no majority".to_owned());
            self.state = State::Secondary;
        }
        self.broadcast(ctx, Body::Heartbeat { primary: self.is_primary() });
    }

    fn on_heartbeat(&mut self, ctx: &mut Context<'_>, from: NodeId, term: u64, primary: bool) {
        self.seen.insert(from, Seen { at: ctx.now(), primary });
        let later = term > self.term && !self.settings.has(Mutant::NoStepDown);
        // Of two primaries, the one of the later term stays.
        if later && self.is_primary() {
            ctx.note("election", format!("steps down: {from} is in term {term}"));
            self.state = State::Secondary;
        }
        if later {
            self.term = term;
        }
    }

    /// Reports the role and the primary if they changed.
    fn report(&mut self, ctx: &mut Context<'_>) {
        let role = match self.state {
            State::Primary => Role::Leader,
            State::Candidate { dry_run: false, .. } => Role::Candidate,
            State::Candidate { .. } | State::Secondary => Role::Follower,
        };
        let primary = self.primary(ctx.now());
        let before = self.reported.replace((role, self.term, primary));
        if before.is_none_or(|(old, term, _)| (old, term) != (role, self.term)) {
            ctx.observe_role(role, self.term);
        }
        if before.is_none_or(|(.., old)| old != primary) {
            ctx.observe_leader(primary, self.term);
        }
    }
}

impl Node for Member {
    fn start(&mut self, ctx: &mut Context<'_>) {
        // A file that is renamed after a sync is whole.
        let saved = ctx.disk().read(VOTE).and_then(|bytes| decode(&bytes).ok());
        self.voted = saved.unwrap_or_default();
        (self.term, self.started) = (self.voted.term, ctx.now());
        self.beat(ctx);
        self.wait(ctx);
        self.report(ctx);
    }

    fn receive(&mut self, ctx: &mut Context<'_>, from: NodeId, message: &[u8]) {
        let Some(Message { term, body }) = Message::parse(message) else {
            return ctx.note("message", format!("drop a malformed message from {from}"));
        };
        match body {
            Body::Heartbeat { primary } => self.on_heartbeat(ctx, from, term, primary),
            Body::RequestVote { dry_run } => self.on_request_vote(ctx, from, term, dry_run),
            Body::Vote { dry_run, answer } => self.on_vote(ctx, from, term, (dry_run, answer)),
        }
        self.report(ctx);
    }

    fn timeout(&mut self, ctx: &mut Context<'_>, timer: Timer) {
        if timer == BEAT {
            self.beat(ctx);
        } else {
            self.consider(ctx);
        }
        self.report(ctx);
    }

    fn request(&mut self, ctx: &mut Context<'_>, ticket: Ticket, request: Request) {
        let reply = match (request.op.f.as_str(), self.primary(ctx.now())) {
            ("who", Some(primary)) => {
                let term = i64::try_from(self.term).unwrap_or(i64::MAX);
                Reply::Ok(Value::List(vec![Value::Text(primary.to_string()), Value::Int(term)]))
            }
            ("who", None) => Reply::Redirect(None),
            (f, _) => Reply::Fail(format!("unknown function `{f}`")),
        };
        ctx.reply(ticket, reply);
    }
}
