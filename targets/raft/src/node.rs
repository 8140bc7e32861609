//! The state of a node, and the dispatch of events.
//!
//! Every call ends in [`RaftNode::finish`], which syncs all writes and then reports observations.
//! The handlers are in [`crate::election`], [`crate::follower`], [`crate::replication`],
//! [`crate::commit`] and [`crate::client`].

use crate::leader::Leadership;
use crate::log::Log;
use crate::mark::Mark;
use crate::message::{Body, Message};
use crate::mutant::Mutant;
use crate::peer::View;
use crate::promises::{log_in, vote_in};
use crate::quorum::Quorum;
use crate::restore::{Restored, restore};
use crate::settings::Settings;
use crate::storage::{Ballot, Growing, Snapshot, Storage};
use crate::types::{Anchor, Index, Term};
use crate::votes::Votes;
use chaos_node::{
    Context, Nanos, Node, NodeConfig, NodeId, Observation, Promise, Request, Ticket, Timer,
};
use chaos_replicated::Machine;
use std::collections::BTreeMap;

/// Starts an election on a follower or candidate; checks the quorum on a leader.
pub(crate) const ELECTION: Timer = Timer(0);
/// Sends heartbeats on a leader; repeats requests for votes on a candidate.
pub(crate) const HEARTBEAT: Timer = Timer(1);

/// The roles of the paper, and the pre-candidate of the thesis (§9.6).
#[derive(Debug)]
pub(crate) enum Role {
    Follower(Option<Heard>),
    PreCandidate(Votes),
    Candidate(Votes),
    Leader(Leadership),
}

/// A leader and when its last message arrived.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Heard {
    pub(crate) leader: NodeId,
    pub(crate) at: Nanos,
}

/// How long to wait for a message from a leader, and since when.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Wait {
    pub(crate) since: Nanos,
    pub(crate) span: Nanos,
}

/// A client that waits until its entry is applied.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Waiter {
    pub(crate) term: Term,
    pub(crate) ticket: Ticket,
}

pub(crate) struct RaftNode {
    pub(crate) id: NodeId,
    pub(crate) settings: Settings,
    pub(crate) storage: Storage,
    // Persisted:
    pub(crate) ballot: Ballot,
    pub(crate) log: Log,
    pub(crate) snapshot: Snapshot,
    // Volatile:
    pub(crate) role: Role,
    pub(crate) wait: Wait,
    /// The role and term that were reported last.
    pub(crate) reported: (chaos_node::Role, Term),
    /// The ballot that was promised last.
    promised: Option<Ballot>,
    /// The paper's commitIndex, and also lastApplied: nodes apply committed entries at once.
    pub(crate) commit: Index,
    pub(crate) machine: Machine,
    /// The commit index at which the next snapshot is taken.
    pub(crate) snapshot_due: Index,
    pub(crate) waiters: BTreeMap<Index, Waiter>,
}

impl RaftNode {
    pub(crate) fn new(config: &NodeConfig, settings: Settings) -> RaftNode {
        let storage = Storage::new(
            settings.clone(),
            Ballot::default(),
            Growing::default(),
            Growing::default(),
        );
        let first = config.nodes.iter().copied().take(settings.members).collect();
        let first = Quorum::new(first);
        RaftNode {
            id: config.id,
            settings,
            storage,
            ballot: Ballot::default(),
            log: Log::after(Anchor::default(), first.clone()),
            snapshot: Snapshot::none(first),
            role: Role::Follower(None),
            wait: Wait::default(),
            reported: (chaos_node::Role::Follower, Term::default()),
            promised: None,
            commit: Index::ZERO,
            machine: Machine::default(),
            snapshot_due: Index::ZERO,
            waiters: BTreeMap::new(),
        }
    }

    pub(crate) fn has(&self, mutant: Mutant) -> bool {
        self.settings.has(mutant)
    }

    pub(crate) fn term(&self) -> Term {
        self.ballot.term
    }

    /// Syncs all writes, then reports the observations that waited for them.
    pub(crate) fn sync(&mut self, ctx: &mut Context<'_>) {
        self.storage.sync(ctx, self.ballot);
        if self.promised.replace(self.ballot) != Some(self.ballot) {
            let Ballot { term, vote } = self.ballot;
            let vote = vote.map(|node| node.to_string());
            ctx.promise(Promise::AtLeast("term", term.0));
            ctx.promise(Promise::Always(&vote_in(term), vote.as_deref()));
        }
    }

    /// Borrows the leader's state together with the rest that it needs, if this node leads.
    pub(crate) fn leading(&mut self) -> Option<(&mut Leadership, View<'_>, &Quorum)> {
        let Role::Leader(leadership) = &mut self.role else { return None };
        let view = View {
            term: self.ballot.term,
            commit: self.commit,
            log: &self.log,
            snapshot: &self.snapshot,
            settings: &self.settings,
        };
        Some((leadership, view, self.settings.quorum(&self.log, self.commit)))
    }

    /// Sends a message after syncing all writes that it depends on.
    pub(crate) fn sync_and_send(&mut self, ctx: &mut Context<'_>, to: NodeId, body: Body<'_>) {
        let is_hasty = match body {
            Body::VoteReply { .. } => self.has(Mutant::VoteSentBeforeSync),
            Body::AppendReply { .. } => self.has(Mutant::AckSentBeforeSync),
            _ => false,
        };
        if !is_hasty {
            self.sync(ctx);
        }
        ctx.send(to, &Message { term: self.term(), body });
        if is_hasty {
            self.sync(ctx);
        }
    }

    /// The members that count.
    pub(crate) fn quorum(&self) -> &Quorum {
        self.settings.quorum(&self.log, self.commit)
    }

    fn dispatch(&mut self, ctx: &mut Context<'_>, from: NodeId, message: Message<'static>) {
        let Message { term, body } = message;
        match body {
            Body::PreVote { last } => return self.on_pre_vote(ctx, from, term, last),
            Body::PreVoteReply { campaign, granted } if term <= self.term() => {
                return self.on_pre_vote_reply(ctx, from, campaign, granted);
            }
            Body::Vote { .. } if self.ignores_candidates(ctx.now()) => {
                return ctx.reached(Mark::CandidateIgnored);
            }
            _ => {}
        }
        if term > self.term() {
            if matches!(self.role, Role::Leader(_)) && self.has(Mutant::NoStepDown) {
                return;
            }
            self.enter_term(ctx, term);
        }
        let stale = term < self.term();
        match body {
            Body::Vote { last } => self.on_vote(ctx, from, term, last),
            Body::Append { .. } | Body::Install { .. } if stale => {
                ctx.reached(Mark::LeaderOutdated);
                self.sync_and_send(ctx, from, Body::Outdated);
            }
            Body::Append { prev, entries, commit, round } => {
                self.on_append(ctx, from, prev, entries.into_owned(), commit, round);
            }
            Body::Install { snapshot, round } => {
                self.on_install(ctx, from, snapshot.into_owned(), round);
            }
            Body::VoteReply { .. } if stale && !self.counts_late(Mutant::LateVote) => {}
            Body::AppendReply { .. } if stale && !self.counts_late(Mutant::LateAck) => {}
            Body::VoteReply { granted } => self.on_vote_reply(ctx, from, granted),
            Body::AppendReply { round, outcome } => {
                self.on_append_reply(ctx, from, round, outcome);
            }
            Body::PreVote { .. } | Body::PreVoteReply { .. } | Body::Outdated => {}
        }
    }

    /// Whether a mutant takes replies of an earlier term for current ones.
    fn counts_late(&self, mutant: Mutant) -> bool {
        self.has(mutant) || self.has(Mutant::StaleTermReply)
    }

    fn finish(&mut self, ctx: &mut Context<'_>) {
        self.change_members(ctx);
        self.sync(ctx);
        self.commit_replicated(ctx);
        assert!(self.commit <= self.log.last_index(), "committed entries are in the log");
        assert!(self.log.last().at.term <= self.term(), "no entry has a later term than the node");
    }
}

impl Node for RaftNode {
    fn start(&mut self, ctx: &mut Context<'_>) {
        let Restored { ballot, snapshot, log, storage } =
            restore(ctx, &self.settings, self.log.quorum());
        self.machine = match Machine::from_image(&snapshot.image.0) {
            Ok(machine) => machine,
            Err(_) if snapshot.image.0.is_empty() => Machine::default(),
            Err(error) => panic!("the snapshot cannot be decoded: {error}"),
        };
        self.commit = log.anchor().at.index;
        self.snapshot_due = Index(snapshot.last.at.index.0 + self.settings.snapshot_every);
        self.report_restored(ctx, &log);
        (self.ballot, self.snapshot, self.log, self.storage) = (ballot, snapshot, log, storage);
        if self.has(Mutant::OwnVoteForgotten) {
            self.ballot.vote.take_if(|vote| *vote == self.id);
        }
        self.reported = (chaos_node::Role::Follower, self.term());
        ctx.observe_role(chaos_node::Role::Follower, self.term().0);
        self.report_state(ctx, self.commit, &self.machine.image());
        ctx.recall(Promise::AtLeast(&log_in(self.term()), self.log.last_index().0));
        self.wait_for_leader(ctx);
        self.finish(ctx);
    }

    fn receive(&mut self, ctx: &mut Context<'_>, from: NodeId, message: &[u8]) {
        if from == self.id || !ctx.nodes().contains(&from) {
            return ctx.note("message", format!("drop a message from {from}: not a peer"));
        }
        match Message::parse(message) {
            Ok(message) => self.dispatch(ctx, from, message),
            Err(error) => ctx.note("message", format!("drop a message from {from}: {error}")),
        }
        self.finish(ctx);
    }

    fn timeout(&mut self, ctx: &mut Context<'_>, timer: Timer) {
        match timer {
            ELECTION => self.on_election_timeout(ctx),
            HEARTBEAT => self.on_heartbeat_timeout(ctx),
            Timer(_) => {}
        }
        self.finish(ctx);
    }

    fn request(&mut self, ctx: &mut Context<'_>, ticket: Ticket, request: Request) {
        self.on_request(ctx, ticket, request);
        self.finish(ctx);
    }

    fn variables(&self, _now: Nanos) -> Vec<(String, String)> {
        crate::variables::of(self)
    }
}

impl RaftNode {
    fn report_restored(&self, ctx: &mut Context<'_>, log: &Log) {
        let anchor = log.anchor();
        let (index, term) = (anchor.at.index, anchor.at.term);
        ctx.observe(Observation::Restored { index: index.0, term: term.0, digest: anchor.digest });
        for offset in 1..=log.last_index().since(index) {
            let entry = log.anchor_at(Index(index.0 + offset)).expect("it is in the log");
            ctx.observe(appended(entry));
        }
    }
}

pub(crate) fn appended(entry: crate::types::Anchor) -> Observation {
    Observation::Appended { index: entry.at.index.0, term: entry.at.term.0, digest: entry.digest }
}
