//! The follower's side of discovery, synchronization and broadcast.

use crate::mark::Mark;
use crate::message::{Accepted, Message, Proposal, Zxid};
use crate::mutant::Mutant;
use crate::node::{FINALIZE, Phase, ZabNode, within};
use chaos_node::{Context, Nanos, NodeId};

pub(crate) struct Follower {
    pub(crate) leader: NodeId,
    /// The leader's epoch, once this node has accepted it.
    epoch: Option<u64>,
    heard: Nanos,
}

impl ZabNode {
    pub(crate) fn follow(&mut self, ctx: &mut Context<'_>, leader: NodeId) {
        ctx.disarm(FINALIZE);
        self.phase = Phase::Following(Follower { leader, epoch: None, heard: ctx.now() });
        ctx.send(leader, &Message::FollowerInfo { accepted: self.history.accepted });
    }

    /// Whether a message comes from the leader of this node.
    pub(crate) fn hears(&mut self, ctx: &Context<'_>, from: NodeId) -> bool {
        let Phase::Following(follower) = &mut self.phase else { return false };
        if follower.leader == from {
            follower.heard = ctx.now();
        }
        follower.leader == from
    }

    /// Whether this node has accepted the epoch from its leader.
    fn is_in(&self, epoch: u64) -> bool {
        matches!(&self.phase, Phase::Following(follower) if follower.epoch == Some(epoch))
    }

    pub(crate) fn on_leader_info(&mut self, ctx: &mut Context<'_>, from: NodeId, epoch: u64) {
        let Accepted { epoch: last, from: leader } = self.history.accepted;
        // Two leaders can choose the same epoch. Only one of them gets a quorum.
        if epoch < last || epoch == last && leader != from {
            let older = epoch < last;
            ctx.reached(if older { Mark::OldLeaderRefused } else { Mark::EpochClaimedTwice });
            return self.look(ctx);
        }
        if epoch > last {
            self.history.accept(Accepted { epoch, from });
            self.history.flush(ctx);
        }
        if let Phase::Following(follower) = &mut self.phase {
            follower.epoch = Some(epoch);
        }
        self.history.promise(ctx);
        self.ask_for_history(ctx, self.history.last());
    }

    /// Says where this node's history ends, so that the leader sends the rest.
    fn ask_for_history(&self, ctx: &mut Context<'_>, last: Zxid) {
        let Phase::Following(Follower { leader, epoch: Some(epoch), .. }) = self.phase else {
            return;
        };
        ctx.send(leader, &Message::AckEpoch { epoch, current: self.history.current, last });
    }

    pub(crate) fn on_new_leader(
        &mut self,
        ctx: &mut Context<'_>,
        epoch: u64,
        after: Zxid,
        history: Vec<Proposal>,
    ) {
        if !self.is_in(epoch) {
            return;
        }
        let Some(common) = self.history.place(after) else {
            return self.ask_for_history(ctx, Zxid::default());
        };
        if self.history.current < epoch {
            if common < self.committed {
                return ctx.note("contradiction", "the leader lacks what is committed".to_owned());
            }
            if common < self.history.len() {
                ctx.reached(Mark::HistoryCut);
            }
            if self.settings.has(Mutant::EpochBeforeSync) {
                self.history.enter(epoch);
                self.history.flush(ctx);
                self.adopt(common, history);
            } else {
                self.adopt(common, history);
                self.history.enter(epoch);
                self.history.flush(ctx);
            }
        } else {
            // Synchronized already: only what was lost on the way is new.
            let last = self.history.last();
            let new = history.into_iter().filter(|proposal| proposal.zxid > last);
            new.for_each(|proposal| self.history.append(proposal));
            self.history.flush(ctx);
        }
        self.history.promise(ctx);
        self.acknowledge(ctx, epoch);
    }

    /// Replaces what is behind the common part of both histories.
    fn adopt(&mut self, common: usize, history: Vec<Proposal>) {
        if !self.settings.has(Mutant::KeepOwnHistory) {
            self.history.keep(common);
        }
        history.into_iter().for_each(|proposal| self.history.append(proposal));
    }

    fn acknowledge(&self, ctx: &mut Context<'_>, epoch: u64) {
        let Phase::Following(follower) = &self.phase else { return };
        ctx.send(follower.leader, &Message::Ack { epoch, last: self.history.last() });
    }

    pub(crate) fn on_propose(
        &mut self,
        ctx: &mut Context<'_>,
        epoch: u64,
        after: Zxid,
        proposal: Proposal,
    ) {
        let last = self.history.last();
        if !self.is_in(epoch) || self.history.current != epoch {
            return;
        }
        if after > last {
            ctx.reached(Mark::ProposalMissed);
            return self.ask_for_history(ctx, last);
        }
        if after == last {
            self.history.append(proposal);
            if !self.settings.has(Mutant::AckBeforeStored) {
                self.history.flush(ctx);
            }
        }
        self.acknowledge(ctx, epoch);
    }

    pub(crate) fn on_commit(
        &mut self,
        ctx: &mut Context<'_>,
        epoch: u64,
        committed: Zxid,
        last: Zxid,
    ) {
        if !self.is_in(epoch) || self.history.current != epoch {
            return;
        }
        self.commit(ctx, self.history.up_to(committed));
        match self.history.last() < last {
            true => self.ask_for_history(ctx, self.history.last()),
            // Also a sign of life.
            false => self.acknowledge(ctx, epoch),
        }
    }

    /// Repeats what was not answered, and looks for another leader after a long silence.
    pub(crate) fn follower_tick(&mut self, ctx: &mut Context<'_>) {
        let Phase::Following(follower) = &self.phase else { return };
        let Follower { leader, epoch, heard } = *follower;
        if !within(self.settings.patience, heard, ctx.now()) {
            ctx.note("election", format!("{leader} is silent"));
            return self.look(ctx);
        }
        match epoch {
            None => ctx.send(leader, &Message::FollowerInfo { accepted: self.history.accepted }),
            Some(epoch) if self.history.current < epoch => {
                self.ask_for_history(ctx, self.history.last());
            }
            Some(_) => {}
        }
    }
}
