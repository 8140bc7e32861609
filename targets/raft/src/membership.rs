//! Membership changes by joint consensus (paper §6).
//!
//! A client asks the leader for new members. Nodes that join get the log first, without a vote, so that
//! they do not delay commits. Then the leader appends the *joint* configuration of old and new members.
//! Once that is committed, it appends the new configuration. A leader that is no member any more leads
//! until that one is committed, too.
//!
//! Each node uses the latest configuration in its log, committed or not. Only a node that knows for certain
//! that it is no member does not stand for election: until then its vote may be needed.

use crate::mark::Mark;
use crate::mutant::Mutant;
use crate::node::{RaftNode, Role};
use crate::peer::Peer;
use crate::quorum::Quorum;
use crate::types::{Entry, Index};
use chaos_node::{Context, Nanos, NodeId, Reply, Ticket, Value};

/// The client's operation. Its argument is the list of the new members.
pub(crate) const RECONFIGURE: &str = "reconfigure";

/// Nodes that join must get the log within this many election timeouts.
const PATIENCE: u64 = 10;

/// A change that a client waits for.
#[derive(Clone, Debug)]
pub(crate) struct Change {
    pub(crate) to: Vec<NodeId>,
    pub(crate) ticket: Ticket,
    since: Nanos,
    /// New nodes may vote once their logs reach this index.
    goal: Index,
}

impl RaftNode {
    pub(crate) fn reconfigure(&mut self, ctx: &mut Context<'_>, ticket: Ticket, to: &Value) {
        let Some(to) = members(to, ctx.nodes()) else {
            let text = "expected a list of nodes of this cluster".to_owned();
            return ctx.reply(ticket, Reply::Fail(text));
        };
        let lingers =
            self.has(Mutant::ChangePendingTooLong) && self.log.quorum_since() == self.commit;
        let ready = self.log.quorum().settled().is_some() && self.may_change() && !lingers;
        if !ready && !self.has_committed_in_term() {
            return ctx
                .reply(ticket, Reply::Fail("the leader has committed no entry yet".to_owned()));
        }
        let (since, goal) = (ctx.now(), self.log.last_index());
        let Role::Leader(leadership) = &mut self.role else { return };
        if !ready || leadership.change.is_some() {
            let text = "the last change of members has not ended".to_owned();
            return ctx.reply(ticket, Reply::Fail(text));
        }
        leadership.change = Some(Change { to: to.clone(), ticket, since, goal });
        let own = self.id;
        let Some((leadership, view, _)) = self.leading() else { return };
        for node in to {
            if node != own && leadership.peer(node).is_none() {
                let mut peer = Peer::new(node, goal);
                peer.heartbeat(ctx, view, leadership.round());
                leadership.peers.push(peer);
            }
        }
    }

    /// The leader takes the next step of a change, if it is time.
    pub(crate) fn change_members(&mut self, ctx: &mut Context<'_>) {
        let (since, ready) = (self.log.quorum_since(), self.may_change());
        let Role::Leader(leadership) = &mut self.role else { return };
        if !ready || leadership.change.is_none() && leadership.reduced == Some(since) {
            return;
        }
        if let Some(next) = self.log.quorum().next() {
            return self.configure(ctx, &next);
        }
        let members = self.log.quorum().settled().unwrap_or_default().to_vec();
        match leadership.change.take() {
            None => {}
            Some(change) if change.to == members => ctx.reply(change.ticket, Reply::Ok(Value::Nil)),
            Some(change) if leadership.has_taught(&change, &members) => {
                let next = self.after(&members, &change.to);
                self.keep(change);
                return self.configure(ctx, &next);
            }
            Some(change) if ctx.now().saturating_sub(change.since) < self.patience() => {
                return self.keep(change);
            }
            Some(change) => {
                let text = "the new nodes did not get the log in time".to_owned();
                ctx.reply(change.ticket, Reply::Fail(text));
            }
        }
        self.reduce(ctx, &members, since);
    }

    /// Whether the last configuration is committed, and an entry of the leader's own term, too. Otherwise
    /// a deposed leader may have appended another one (Ongaro's correction of single-server changes).
    fn may_change(&self) -> bool {
        let since = self.log.quorum_since();
        if self.has(Mutant::SingleServerChange) {
            return since <= self.commit || self.log.term(since) < Some(self.term());
        }
        since <= self.commit && self.has_committed_in_term()
    }

    fn patience(&self) -> Nanos {
        self.settings.election_timeout * PATIENCE
    }

    fn keep(&mut self, change: Change) {
        if let Role::Leader(leadership) = &mut self.role {
            leadership.change = Some(change);
        }
    }

    /// The configuration that follows on the way to new members.
    fn after(&self, members: &[NodeId], to: &[NodeId]) -> Quorum {
        if self.has(Mutant::SingleServerChange) {
            return Quorum::new(one_step(members, to));
        }
        match self.has(Mutant::NoJointConsensus) {
            true => Quorum::new(to.to_vec()),
            false => self.log.quorum().towards(to.to_vec()),
        }
    }

    fn configure(&mut self, ctx: &mut Context<'_>, quorum: &Quorum) {
        ctx.note("members", quorum.to_string());
        self.append_own(ctx, Entry::configuration(self.term(), quorum));
    }

    /// Forgets the nodes that are no members any more, after telling them what is committed. The leader
    /// may be one of them.
    fn reduce(&mut self, ctx: &mut Context<'_>, members: &[NodeId], since: Index) {
        if let Some((leadership, view, _)) = self.leading() {
            let round = leadership.round();
            for peer in leadership.peers.iter_mut().filter(|peer| !members.contains(&peer.id)) {
                peer.heartbeat(ctx, view, round);
            }
            leadership.peers.retain(|peer| members.contains(&peer.id));
            leadership.reduced = Some(since);
        }
        if !members.contains(&self.id) {
            ctx.reached(Mark::LeaderRemoved);
            ctx.note("members", "step down: this node is no member any more".to_owned());
            self.become_follower(ctx, None);
        }
    }

    /// Whether this node is certainly no member.
    pub(crate) fn is_outside(&self) -> bool {
        !self.log.quorum().holds(self.id) && self.log.quorum_since() <= self.commit
    }
}

impl crate::leader::Leadership {
    /// Whether the nodes that join have the log.
    fn has_taught(&self, change: &Change, members: &[NodeId]) -> bool {
        let joining = self.peers.iter().filter(|peer| !members.contains(&peer.id));
        joining.into_iter().all(|peer| peer.matched >= change.goal)
    }
}

/// The nodes in a client's argument, in order.
fn members(value: &Value, nodes: &[NodeId]) -> Option<Vec<NodeId>> {
    let Value::List(named) = value else { return None };
    let named = named.iter().map(|node| node.as_text()?.parse::<NodeId>().ok());
    let named: Vec<NodeId> = named.collect::<Option<_>>()?;
    let known = !named.is_empty() && named.iter().all(|node| nodes.contains(node));
    known.then(|| nodes.iter().copied().filter(|node| named.contains(node)).collect())
}

/// One node more or less.
fn one_step(from: &[NodeId], to: &[NodeId]) -> Vec<NodeId> {
    let mut members = from.to_vec();
    match to.iter().find(|node| !from.contains(node)) {
        Some(new) => members.push(*new),
        None => {
            if let Some(old) = from.iter().position(|node| !to.contains(node)) {
                members.remove(old);
            }
        }
    }
    members.sort_unstable();
    members
}
