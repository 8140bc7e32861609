//! The receiving side of log replication (paper §5.3) and of snapshots (paper §7).
//!
//! A message can contradict committed state: another leader claims this node's own term, or an entry
//! conflicts with a committed one. That cannot happen in a correct cluster. The node drops the
//! message and notes the contradiction, so that a broken or hostile peer cannot corrupt it.

use crate::log::Log;
use crate::mark::Mark;
use crate::message::{Body, Conflict, Outcome, Round};
use crate::mutant::Mutant;
use crate::node::{ELECTION, Heard, RaftNode, Role, appended};
use crate::storage::Snapshot;
use crate::types::{Anchor, Entry, Index, Position};
use chaos_node::{Context, NodeId, Observation};
use chaos_replicated::Machine;

impl RaftNode {
    pub(crate) fn on_append(
        &mut self,
        ctx: &mut Context<'_>,
        from: NodeId,
        prev: Position,
        entries: Vec<Entry>,
        commit: Index,
        round: Round,
    ) {
        let since = self.wait.since;
        if !self.follow(ctx, from) {
            return;
        }
        if entries.is_empty() && self.has(Mutant::HeartbeatKeepsTimer) {
            self.wait.since = since;
        }
        let skips_commit = entries.is_empty() && self.has(Mutant::HeartbeatSkipsCommit);
        let unchecked = entries.is_empty() && self.has(Mutant::HeartbeatSkipsPrevCheck);
        if !self.agrees_on(prev) && !unchecked {
            let outcome = Outcome::Conflict(self.conflict_at(prev.index));
            return self.sync_and_send(ctx, from, Body::AppendReply { round, outcome });
        }
        let verified = prev.index.plus(entries.len());
        if !self.store(ctx, prev.index, entries) {
            return ctx.note("contradiction", format!("{from} overwrites committed entries"));
        }
        let outcome = Outcome::Matched(verified);
        self.sync_and_send(ctx, from, Body::AppendReply { round, outcome });
        if skips_commit {
            return;
        }
        let last = self.log.last_index();
        let cap = if self.has(Mutant::CommitNotCapped) { last } else { verified.min(last) };
        self.advance_commit(ctx, commit.min(cap));
    }

    /// Accepts the sender as the leader of this term, unless this node leads it.
    fn follow(&mut self, ctx: &mut Context<'_>, from: NodeId) -> bool {
        if matches!(self.role, Role::Leader(_)) {
            let term = self.term();
            ctx.note(
                "contradiction",
                format!("{from} claims to lead term {term}, which this node leads"),
            );
            return false;
        }
        self.become_follower(ctx, Some(Heard { leader: from, at: ctx.now() }));
        self.wait.since = ctx.now();
        true
    }

    /// Whether the log matches the leader's up to `prev`. The entries of a snapshot always match,
    /// because they are committed.
    fn agrees_on(&self, prev: Position) -> bool {
        prev.index < self.log.anchor().at.index || self.log.holds(prev)
    }

    fn conflict_at(&self, prev: Index) -> Conflict {
        match self.log.term(prev) {
            None => Conflict { prev, term: None, first: self.log.last_index().next() },
            term @ Some(_) => Conflict { prev, term, first: self.log.first_of_term_at(prev) },
        }
    }

    /// Appends the new entries after `prev`. Truncates the log only on a conflict, because a delayed
    /// message may lack later entries.
    fn store(&mut self, ctx: &mut Context<'_>, prev: Index, mut entries: Vec<Entry>) -> bool {
        let known = self.known(prev, &entries);
        entries.drain(..known);
        let first = prev.plus(known).next();
        if known > 0 {
            ctx.reached(Mark::EntriesRepeated);
        }
        if entries.is_empty() {
            return true;
        }
        let before = self.log.term(first.previous());
        if first <= self.commit || before > entries.first().map(|entry| entry.term) {
            return false;
        }
        if first <= self.log.last_index() {
            ctx.reached(Mark::EntriesReplaced);
            if first <= self.log.quorum_since() {
                ctx.reached(Mark::ChangeUndone);
            }
            let last = self.log.last().at;
            ctx.note("conflict", format!("drop the entries from {first} to {last}"));
            let members = self.log.quorum().clone();
            self.log.truncate(first);
            if self.has(Mutant::TruncateKeepsMembers) {
                self.log.replace_quorum(members);
            }
            self.storage.observe_after_sync(Observation::Truncated { from: first.0 });
        }
        self.storage.append(ctx, first, &entries);
        for entry in entries {
            let last = self.log.append(entry);
            self.storage.observe_after_sync(appended(last));
        }
        true
    }

    /// How many of the entries after `prev` are in the log or in the snapshot.
    fn known(&self, prev: Index, entries: &[Entry]) -> usize {
        let cuts_all = self.has(Mutant::TruncateOnStaleAppend);
        let is_known = |(offset, entry): &(usize, &Entry)| {
            let index = prev.plus(offset + 1);
            let held = self.log.term(index) == Some(entry.term);
            index <= self.log.anchor().at.index || held && !(cuts_all && index > self.commit)
        };
        entries.iter().enumerate().take_while(is_known).count()
    }

    pub(crate) fn on_install(
        &mut self,
        ctx: &mut Context<'_>,
        from: NodeId,
        snapshot: Snapshot,
        round: Round,
    ) {
        let last = snapshot.last;
        if !self.follow(ctx, from) {
            return;
        }
        // A log that contains the snapshot's last entry does not need the snapshot.
        let needed = last.at.index > self.commit && !self.log.holds(last.at);
        ctx.reached(if needed { Mark::SnapshotInstalled } else { Mark::OldSnapshotIgnored });
        if needed || self.has(Mutant::StaleInstallSnapshot) {
            match Machine::from_image(&snapshot.image.0) {
                Ok(machine) => self.install(ctx, snapshot, machine),
                Err(error) => {
                    return ctx.note("message", format!("drop a snapshot from {from}: {error}"));
                }
            }
        }
        let outcome = Outcome::Matched(last.at.index);
        self.sync_and_send(ctx, from, Body::AppendReply { round, outcome });
        self.advance_commit(ctx, last.at.index);
    }

    fn install(&mut self, ctx: &mut Context<'_>, snapshot: Snapshot, machine: Machine) {
        self.sync(ctx);
        let Anchor { at, digest } = snapshot.last;
        let keeps = self.has(Mutant::InstallKeepsMembers);
        let quorum = if keeps { self.log.quorum() } else { &snapshot.quorum };
        self.log = Log::after(snapshot.last, quorum.clone());
        if self.has(Mutant::InstallStopsTimer) {
            ctx.disarm(ELECTION);
        }
        self.storage.save_snapshot(ctx, &snapshot, &self.log);
        (self.snapshot, self.machine, self.commit) = (snapshot, machine, at.index);
        self.snapshot_due = Index(at.index.0 + self.settings.snapshot_every);
        ctx.note("snapshot", format!("install the snapshot up to {at}"));
        ctx.observe(Observation::Installed { index: at.index.0, term: at.term.0, digest });
        self.report_state(ctx, at.index, &self.machine.image());
    }
}
