//! Elections.

use crate::leader::Leadership;
use crate::mark::Mark;
use crate::message::Message;
use crate::mutant::Mutant;
use crate::node::{BEAT, BullyNode, Role, TIMEOUT};
use crate::settings::Variant;
use crate::table::Table;
use chaos_node::{Context, NodeId};
use std::collections::BTreeSet;

impl BullyNode {
    /// Reacts to a missing leader: starts an election, or first asks whether others miss it too.
    pub(crate) fn stand(&mut self, ctx: &mut Context<'_>) {
        match self.settings.asks_first() {
            true => self.check(ctx),
            false => self.elect(ctx),
        }
    }

    fn check(&mut self, ctx: &mut Context<'_>) {
        self.round += 1;
        let round = self.round;
        self.role = Role::Checking { round, missing: BTreeSet::from([self.id]) };
        self.broadcast(ctx, &Message::Ask { round });
        ctx.arm(TIMEOUT, self.settings.answer_timeout);
        self.count_missing(ctx);
    }

    pub(crate) fn on_ask(&mut self, ctx: &mut Context<'_>, from: NodeId, round: u64) {
        let leader = self.leader.filter(|leader| {
            *leader == self.id || ctx.now().saturating_sub(self.heard) < self.settings.patience
        });
        ctx.send(from, &Message::Hears { round, leader });
    }

    pub(crate) fn on_hears(
        &mut self,
        ctx: &mut Context<'_>,
        from: NodeId,
        asked: u64,
        leader: Option<NodeId>,
    ) {
        // The leader may be the asking node itself, before it crashed.
        let gone = leader.is_none_or(|leader| leader == self.id);
        if let Role::Checking { round, missing } = &mut self.role
            && *round == asked
            && gone
        {
            missing.insert(from);
            self.count_missing(ctx);
        }
    }

    fn count_missing(&mut self, ctx: &mut Context<'_>) {
        if let Role::Checking { missing, .. } = &self.role
            && missing.len() > self.nodes.len() / 2
        {
            self.elect(ctx);
        }
    }

    fn elect(&mut self, ctx: &mut Context<'_>) {
        self.leader = None;
        self.role = Role::Electing;
        let higher: Vec<NodeId> = self.others().filter(|node| *node > self.id).collect();
        ctx.note("election", format!("ask {} higher nodes", higher.len()));
        if higher.is_empty() {
            return self.win(ctx);
        }
        self.report(ctx);
        higher.into_iter().for_each(|node| ctx.send(node, &Message::Election));
        ctx.arm(TIMEOUT, self.settings.answer_timeout);
    }

    pub(crate) fn on_election(&mut self, ctx: &mut Context<'_>, from: NodeId) {
        if from > self.id {
            return;
        }
        ctx.send(from, &Message::Answer);
        match &self.role {
            Role::Leader(leadership) => {
                let (epoch, table) = (leadership.epoch, self.saved.table.clone());
                ctx.send(from, &Message::Coordinator { epoch, table });
            }
            Role::Follower => self.stand(ctx),
            Role::Checking { .. } | Role::Electing | Role::Waiting | Role::Claiming { .. } => {}
        }
    }

    pub(crate) fn on_answer(&mut self, ctx: &mut Context<'_>) {
        if let Role::Claiming { .. } = self.role {
            ctx.reached(Mark::ClaimGivenUp);
        }
        if let Role::Electing | Role::Claiming { .. } = self.role {
            self.role = Role::Waiting;
            self.reset_timeout(ctx);
        }
    }

    /// Wins the election, because no higher node has answered.
    fn win(&mut self, ctx: &mut Context<'_>) {
        self.saved.epoch += 1;
        self.saved.promised = Some(self.id);
        self.save(ctx);
        let best = self.saved.table.clone();
        self.role = Role::Claiming { promised: BTreeSet::from([self.id]), best };
        if self.settings.variant == Variant::Quorum {
            self.report(ctx);
            self.broadcast(ctx, &Message::Claim { epoch: self.saved.epoch });
            ctx.arm(TIMEOUT, self.settings.answer_timeout);
        }
        self.count_promises(ctx);
    }

    pub(crate) fn on_claim(&mut self, ctx: &mut Context<'_>, from: NodeId, epoch: u64) {
        if from < self.id {
            return self.on_election(ctx, from);
        }
        let again = epoch == self.saved.epoch && self.saved.promised == Some(from);
        if epoch <= self.saved.epoch && !again {
            ctx.reached(Mark::ClaimRefused);
            return ctx.send(from, &Message::Refuse { epoch: self.saved.epoch });
        }
        if again {
            ctx.reached(Mark::PromiseRepeated);
        } else {
            self.saved.epoch = epoch;
            self.saved.promised = Some(from);
            if self.settings.has(Mutant::PromiseSentBeforeSync) {
                ctx.send(from, &Message::Promise { epoch, table: self.saved.table.clone() });
            }
            if !self.settings.has(Mutant::PromiseNotSynced) {
                self.save(ctx);
            }
            self.follow(ctx, None);
            self.reset_timeout(ctx);
        }
        ctx.send(from, &Message::Promise { epoch, table: self.saved.table.clone() });
    }

    pub(crate) fn on_promise(
        &mut self,
        ctx: &mut Context<'_>,
        from: NodeId,
        epoch: u64,
        table: Table,
    ) {
        let current = epoch == self.saved.epoch || self.settings.has(Mutant::LatePromise);
        if let Role::Claiming { promised, best } = &mut self.role
            && current
        {
            promised.insert(from);
            if !best.is_at_least(&table) {
                ctx.reached(Mark::TableAdopted);
                *best = table;
            }
            self.count_promises(ctx);
        }
    }

    fn count_promises(&mut self, ctx: &mut Context<'_>) {
        if let Role::Claiming { promised, best } = &self.role
            && self.is_enough(promised.len())
        {
            self.saved.table = best.clone();
            self.lead(ctx, promised.clone());
        }
    }

    fn lead(&mut self, ctx: &mut Context<'_>, promises: BTreeSet<NodeId>) {
        let epoch = self.saved.epoch;
        self.saved.table.epoch = epoch;
        self.saved.table.version = 1;
        self.save(ctx);
        self.role = Role::Leader(Leadership::new(epoch, promises, ctx.now()));
        self.leader = Some(self.id);
        ctx.disarm(TIMEOUT);
        self.report(ctx);
        self.announce(ctx);
        ctx.arm(BEAT, self.settings.heartbeat);
    }

    /// Another node knows a later epoch.
    pub(crate) fn on_refuse(&mut self, ctx: &mut Context<'_>, epoch: u64) {
        if epoch <= self.epoch() || self.settings.variant == Variant::Plain {
            return;
        }
        if epoch > self.saved.epoch {
            self.saved.epoch = epoch;
            self.saved.promised = None;
            self.save(ctx);
        }
        match self.role {
            Role::Leader(_) => {
                ctx.reached(Mark::LeaderRefused);
                self.follow(ctx, None);
                self.reset_timeout(ctx);
            }
            Role::Claiming { .. } => self.win(ctx),
            Role::Follower | Role::Checking { .. } | Role::Electing | Role::Waiting => {}
        }
    }

    /// Another node claims to lead.
    pub(crate) fn on_coordinator(
        &mut self,
        ctx: &mut Context<'_>,
        from: NodeId,
        epoch: u64,
        table: Table,
    ) {
        if self.contests(from, epoch) {
            ctx.reached(Mark::LeaderContested);
            return self.object(ctx, from);
        }
        let lower = from < self.id && !self.settings.asks_first();
        if lower && self.settings.variant == Variant::Plain {
            if let Role::Follower = self.role {
                self.elect(ctx);
            }
            return;
        }
        let version = table.version;
        if self.settings.has(Mutant::KeptBeforeSync) {
            ctx.send(from, &Message::Kept { epoch, version });
            self.keep(ctx, from, epoch, table);
        } else {
            self.keep(ctx, from, epoch, table);
            ctx.send(from, &Message::Kept { epoch, version });
        }
        self.heard = ctx.now();
        let quiet = matches!(self.role, Role::Follower) && self.leader.is_some();
        self.follow(ctx, Some(from));
        // A lower leader does not reset the timeout, so that this node replaces it later.
        if !lower || !quiet {
            self.reset_timeout(ctx);
        }
    }

    /// Stores the leader's epoch and table.
    fn keep(&mut self, ctx: &mut Context<'_>, from: NodeId, epoch: u64, table: Table) {
        let (later, newer) = (epoch > self.saved.epoch, self.takes(from, &table));
        if later {
            self.saved.epoch = epoch;
            self.saved.promised = Some(from);
        }
        if newer {
            self.saved.table = table;
        }
        if later || newer {
            self.save(ctx);
        }
    }

    /// Whether this node rejects the claim of another leader.
    fn contests(&self, from: NodeId, epoch: u64) -> bool {
        let leads = matches!(self.role, Role::Leader(_));
        match self.settings.variant {
            Variant::Plain => leads && from < self.id,
            Variant::Precheck | Variant::Quorum => {
                let known = self.epoch();
                epoch < known || (epoch == known && leads && from < self.id)
            }
        }
    }

    fn object(&mut self, ctx: &mut Context<'_>, from: NodeId) {
        match &self.role {
            Role::Leader(leadership) => {
                let (epoch, table) = (leadership.epoch, self.saved.table.clone());
                ctx.send(from, &Message::Coordinator { epoch, table });
            }
            _ => ctx.send(from, &Message::Refuse { epoch: self.saved.epoch }),
        }
    }

    /// Whether a leader's table replaces this node's table.
    fn takes(&self, from: NodeId, table: &Table) -> bool {
        match self.settings.variant {
            Variant::Plain if self.leader != Some(from) => *table != self.saved.table,
            _ if self.settings.has(Mutant::LateTable) => *table != self.saved.table,
            _ => !self.saved.table.is_at_least(table),
        }
    }

    /// Follows a leader, or waits for one.
    pub(crate) fn follow(&mut self, ctx: &mut Context<'_>, leader: Option<NodeId>) {
        let before = std::mem::replace(&mut self.role, Role::Follower);
        self.leader = leader;
        if let Role::Leader(leadership) = before {
            ctx.disarm(BEAT);
            self.answer_waiters(ctx, leadership);
        }
    }

    pub(crate) fn reset_timeout(&mut self, ctx: &mut Context<'_>) {
        let patience = self.settings.patience;
        let wait = ctx.rng().time(patience..=patience * 2);
        ctx.arm(TIMEOUT, wait);
    }

    pub(crate) fn on_timeout(&mut self, ctx: &mut Context<'_>) {
        match self.role {
            Role::Follower | Role::Waiting => self.stand(ctx),
            Role::Checking { .. } => {
                self.role = Role::Follower;
                self.reset_timeout(ctx);
            }
            Role::Electing => self.win(ctx),
            Role::Claiming { .. } => self.elect(ctx),
            Role::Leader(_) => {}
        }
    }
}
