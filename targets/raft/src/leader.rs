//! The state of a leader: its followers and the waiting reads.
//!
//! **Reads** use ReadIndex (thesis §6.4). A leader may answer a read from its own state if it still
//! leads after the read arrived. A majority of replies to a later round of heartbeats proves that.
//! Each round has a number, which every AppendEntries carries. A read that arrives during a round
//! waits for the next round, together with all other reads since then. In addition, an entry of the
//! leader's own term must be committed, because only then does the leader know all earlier commits.
//!
//! **Commit index**: followers learn it with the next AppendEntries. No message is sent for it,
//! because clients do not wait for followers.

use crate::membership::Change;
use crate::message::Round;
use crate::mutant::Mutant;
use crate::peer::{Peer, View};
use crate::quorum::Quorum;
use crate::settings::Settings;
use crate::types::Index;
use chaos_node::{Context, Nanos, NodeId, Ticket, Value};
use std::collections::VecDeque;

/// A read that waits for confirmation.
#[derive(Clone, Debug)]
pub(crate) struct Read {
    /// The first round that began after its arrival.
    round: Round,
    pub(crate) ticket: Ticket,
    pub(crate) key: Value,
}

/// The volatile state of a leader (paper, figure 2).
#[derive(Clone, Debug)]
pub(crate) struct Leadership {
    id: NodeId,
    /// The votes that elected it. Only stories need them.
    pub(crate) voters: Vec<NodeId>,
    pub(crate) peers: Vec<Peer>,
    /// The latest round.
    round: Round,
    reads: VecDeque<Read>,
    pub(crate) change: Option<Change>,
    /// The entry with the members to which `peers` were reduced.
    pub(crate) reduced: Option<Index>,
}

impl Leadership {
    pub(crate) fn new(id: NodeId, voters: Vec<NodeId>, quorum: &Quorum, last: Index) -> Leadership {
        let peers = quorum.others(id).map(|id| Peer::new(id, last)).collect();
        let (round, reads) = (Round::default(), VecDeque::new());
        Leadership { id, voters, peers, round, reads, change: None, reduced: None }
    }

    pub(crate) fn peer(&mut self, id: NodeId) -> Option<&mut Peer> {
        self.peers.iter_mut().find(|peer| peer.id == id)
    }

    pub(crate) fn round(&self) -> Round {
        self.round
    }

    /// Sends new entries to all followers that are ready for them.
    pub(crate) fn replicate(&mut self, ctx: &mut Context<'_>, view: View<'_>) {
        if self.reads.back().is_some_and(|read| read.round > self.round) {
            self.round = self.round.next();
        }
        for peer in &mut self.peers {
            peer.replicate(ctx, view, self.round);
        }
    }

    /// Sends heartbeats. Skips followers that got a message recently, unless reads are waiting: then
    /// messages of their round may have been lost, and a new round begins.
    pub(crate) fn beat(&mut self, ctx: &mut Context<'_>, view: View<'_>) {
        if !self.reads.is_empty() {
            if !view.settings.has(Mutant::ReadIndexReuse) {
                self.round = self.round.next();
            }
            return self.send_round(ctx, view);
        }
        let (span, now) = (view.settings.beat() / 2, ctx.now());
        for peer in self.peers.iter_mut().filter(|peer| !peer.sent_within(span, now)) {
            peer.heartbeat(ctx, view, self.round);
        }
    }

    fn begin_round(&mut self, ctx: &mut Context<'_>, view: View<'_>) {
        self.round = self.round.next();
        self.send_round(ctx, view);
    }

    fn send_round(&mut self, ctx: &mut Context<'_>, view: View<'_>) {
        for peer in &mut self.peers {
            peer.heartbeat(ctx, view, self.round);
        }
    }

    /// Adds a read, and begins its round unless another round is unconfirmed.
    pub(crate) fn read(
        &mut self,
        ctx: &mut Context<'_>,
        view: View<'_>,
        quorum: &Quorum,
        (ticket, key): (Ticket, Value),
    ) {
        let under_way = !self.is_confirmed(self.round, quorum);
        let rides_along = under_way && view.settings.has(Mutant::ReadIndexReuse);
        let round = if rides_along { self.round } else { self.round.next() };
        self.reads.push_back(Read { round, ticket, key });
        if !under_way {
            self.begin_round(ctx, view);
        }
    }

    /// Removes the confirmed reads. Begins the next round if other reads wait for it.
    pub(crate) fn confirmed_reads(
        &mut self,
        ctx: &mut Context<'_>,
        view: View<'_>,
        quorum: &Quorum,
    ) -> Vec<Read> {
        let Some(first) = self.reads.front() else { return Vec::new() };
        if !self.is_confirmed(first.round.min(self.round), quorum) {
            return Vec::new();
        }
        let confirmed = self.confirmed(quorum);
        let ready = self.reads.iter().take_while(|read| read.round <= confirmed).count();
        let reads = self.reads.drain(..ready).collect();
        if confirmed == self.round && !self.reads.is_empty() {
            self.begin_round(ctx, view);
        }
        reads
    }

    /// Whether a majority, including the leader, has replied to this round or a later one.
    fn is_confirmed(&self, round: Round, quorum: &Quorum) -> bool {
        self.has_majority(quorum, |peer| peer.round >= round)
    }

    /// Whether the condition holds for a majority, assuming that it holds for the leader.
    fn has_majority(&self, quorum: &Quorum, is_so: impl Fn(&Peer) -> bool) -> bool {
        let peers = self.peers.iter().filter(|peer| is_so(peer)).map(|peer| peer.id);
        quorum.reached(&peers.chain([self.id]))
    }

    /// What a follower has reached, or the leader.
    fn reached_by<T: Copy>(&self, node: NodeId, own: T, of: impl Fn(&Peer) -> T) -> T {
        self.peers.iter().find(|peer| peer.id == node).map_or(own, of)
    }

    /// The latest round to which a majority has replied.
    fn confirmed(&self, quorum: &Quorum) -> Round {
        let round = |peer: &Peer| peer.round.min(self.round);
        quorum.reached_by_majority(|node| self.reached_by(node, self.round, round))
    }

    /// The greatest index after `known` that a majority has stored. The leader's log ends at `own`.
    pub(crate) fn replicated(&self, quorum: &Quorum, known: Index, own: Index) -> Option<Index> {
        if own <= known || !self.has_majority(quorum, |peer| peer.matched > known) {
            return None;
        }
        let matched = |node| self.reached_by(node, own, |peer| peer.matched);
        Some(quorum.reached_by_majority(matched).min(own))
    }

    /// Whether a majority has replied since the last call (CheckQuorum, thesis §6.2).
    pub(crate) fn check_quorum(&mut self, quorum: &Quorum, settings: &Settings) -> bool {
        let excused =
            |peer: &Peer| peer.awaits_snapshot() && settings.has(Mutant::SnapshotCountsAsReply);
        let active =
            self.peers.iter().filter(|peer| peer.active || excused(peer)).map(|peer| peer.id);
        let own = if settings.has(Mutant::QuorumCountsSelfTwice) { 2 } else { 1 };
        let heard = quorum.reached(&active.chain(std::iter::repeat_n(self.id, own)));
        for peer in &mut self.peers {
            peer.active &= settings.has(Mutant::QuorumEverHeard);
        }
        heard
    }

    /// Whether replies of a majority arrived within the last `lease`.
    pub(crate) fn heard_majority_within(&self, lease: Nanos, now: Nanos, quorum: &Quorum) -> bool {
        let fresh = |at| now.saturating_sub(at) < lease;
        self.has_majority(quorum, |peer| peer.heard.is_some_and(fresh))
    }

    pub(crate) fn waiting_reads(&self) -> usize {
        self.reads.len()
    }

    pub(crate) fn into_reads(self) -> impl Iterator<Item = Read> {
        self.reads.into_iter()
    }
}
