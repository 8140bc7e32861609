//! A leader sends heartbeats, replicates the table, and steps down when it no longer hears a majority
//! (`quorum`).

use crate::mark::Mark;
use crate::message::Message;
use crate::mutant::Mutant;
use crate::node::{BEAT, BullyNode, Role};
use chaos_node::{Context, Nanos, NodeId, Reply, Ticket};
use std::collections::{BTreeMap, BTreeSet};

/// The state of a leader.
#[derive(Debug)]
pub(crate) struct Leadership {
    pub(crate) epoch: u64,
    since: Nanos,
    /// The nodes whose promises elected it. Only stories need them.
    pub(crate) promises: BTreeSet<NodeId>,
    /// The version of the table that each other node has stored, and when it last confirmed one.
    pub(crate) kept: BTreeMap<NodeId, (u64, Nanos)>,
    /// Replies that wait until enough nodes have stored a version.
    pub(crate) waiting: Vec<Waiter>,
}

/// A reply that waits for a version of the table.
#[derive(Debug)]
pub(crate) struct Waiter {
    pub(crate) version: u64,
    pub(crate) ticket: Ticket,
    pub(crate) reply: Reply,
    /// Whether the operation may have changed the table.
    pub(crate) changes: bool,
}

impl Leadership {
    pub(crate) fn new(epoch: u64, promises: BTreeSet<NodeId>, now: Nanos) -> Leadership {
        Leadership { epoch, since: now, promises, kept: BTreeMap::new(), waiting: Vec::new() }
    }

    /// How many nodes have stored this version, including the leader.
    fn keepers(&self, version: u64) -> usize {
        1 + self.kept.values().filter(|(kept, _)| *kept >= version).count()
    }

    /// How many nodes have replied since then, including the leader.
    fn heard_since(&self, then: Nanos) -> usize {
        1 + self.kept.values().filter(|(_, at)| *at >= then).count()
    }
}

impl BullyNode {
    /// Sends Coordinator with the table to all nodes.
    pub(crate) fn announce(&mut self, ctx: &mut Context<'_>) {
        if let Role::Leader(leadership) = &self.role {
            let (epoch, table) = (leadership.epoch, self.saved.table.clone());
            self.broadcast(ctx, &Message::Coordinator { epoch, table });
        }
    }

    pub(crate) fn on_beat(&mut self, ctx: &mut Context<'_>) {
        let Role::Leader(leadership) = &self.role else { return };
        let then = ctx.now().saturating_sub(self.settings.patience * 2);
        if leadership.since < then && !self.is_enough(leadership.heard_since(then)) {
            ctx.reached(Mark::MajorityLost);
            ctx.note("leader", "step down: heard no majority".to_owned());
            self.follow(ctx, None);
            return self.reset_timeout(ctx);
        }
        self.announce(ctx);
        ctx.arm(BEAT, self.settings.heartbeat);
    }

    pub(crate) fn on_kept(
        &mut self,
        ctx: &mut Context<'_>,
        from: NodeId,
        epoch: u64,
        version: u64,
    ) {
        let late = self.settings.has(Mutant::LateKept);
        if let Role::Leader(leadership) = &mut self.role
            && (leadership.epoch == epoch || late)
        {
            let (kept, at) = leadership.kept.entry(from).or_insert((version, ctx.now()));
            *kept = version.max(*kept);
            *at = ctx.now();
            self.answer(ctx);
        }
    }

    /// Sends the replies that enough nodes have stored.
    pub(crate) fn answer(&mut self, ctx: &mut Context<'_>) {
        let Role::Leader(leadership) = &mut self.role else { return };
        let waiting = std::mem::take(&mut leadership.waiting);
        let Role::Leader(leadership) = &self.role else { return };
        let kept = |waiter: &Waiter| self.is_enough(leadership.keepers(waiter.version));
        let (done, left): (Vec<_>, Vec<_>) = waiting.into_iter().partition(kept);
        for waiter in done {
            ctx.reply(waiter.ticket, waiter.reply);
        }
        if let Role::Leader(leadership) = &mut self.role {
            leadership.waiting = left;
        }
    }

    /// Answers all waiting clients when the leader steps down.
    pub(crate) fn answer_waiters(&self, ctx: &mut Context<'_>, leadership: Leadership) {
        for waiter in leadership.waiting {
            let reply = match waiter.changes {
                true => Reply::Info(
                    "the leader lost its leadership before a majority had the change".to_owned(),
                ),
                false => Reply::Redirect(self.leader),
            };
            ctx.reply(waiter.ticket, reply);
        }
    }
}
