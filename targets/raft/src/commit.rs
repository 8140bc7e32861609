//! Applying committed entries and taking snapshots (paper §5.3, §7).

use crate::mutant::Mutant;
use crate::node::RaftNode;
use crate::storage::Snapshot;
use crate::types::{Anchor, Bytes, Entry, Index};
use chaos_node::{Context, Observation, Reply, decode, fnv1a};
use chaos_replicated::Machine;

/// The largest snapshot, because a snapshot must fit into one message. With a larger state, the log
/// keeps growing.
const IMAGE_BYTES: usize = 1 << 26;

/// The number of entries between two reports of the state.
const REPORT_EVERY: u64 = 32;

impl RaftNode {
    /// Commits and applies the entries up to `to`.
    pub(crate) fn advance_commit(&mut self, ctx: &mut Context<'_>, to: Index) {
        assert!(to <= self.log.last_index(), "committed entries are in the log");
        if to <= self.commit {
            return;
        }
        let first = self.commit.next();
        self.commit = to;
        ctx.observe(Observation::Committed { index: to.0, term: self.term().0 });
        for index in first.0..=to.0 {
            self.apply(ctx, Index(index));
        }
        self.answer_reads(ctx);
        self.snapshot_if_due(ctx);
    }

    fn apply(&mut self, ctx: &mut Context<'_>, index: Index) {
        let entry = self.log.entry(index).expect("entries are in the log until they are applied");
        let skips = self.has(Mutant::FollowerSkipsFailedCas)
            && !self.waiters.contains_key(&index)
            && decode(&entry.command.0).is_ok_and(|request| self.is_failing_cas(&request));
        let again = self.has(Mutant::NoDedupe);
        let reply = if skips { None } else { execute(&mut self.machine, entry, again) };
        if self.has(Mutant::SessionEvicted) {
            self.machine.keep_sessions(16);
        }
        let Anchor { at, digest } = self.log.anchor_at(index).expect("it is in the log");
        ctx.observe(Observation::Applied { index: index.0, term: at.term.0, digest });
        if index.0.is_multiple_of(REPORT_EVERY) {
            self.report_state(ctx, index, &self.machine.image());
        }
        self.answer_waiter(ctx, at, reply);
    }

    /// Reports what the node has derived from its log up to `index`. `image` is that of its state machine.
    pub(crate) fn report_state(&self, ctx: &mut Context<'_>, index: Index, image: &[u8]) {
        ctx.derived("state", index.0, format_args!("#{:016x}", fnv1a(image)));
        ctx.derived("members", index.0, self.log.quorum_at(index));
    }

    fn snapshot_if_due(&mut self, ctx: &mut Context<'_>) {
        if self.commit < self.snapshot_due {
            return;
        }
        self.snapshot_due = Index(self.commit.0 + self.settings.snapshot_every);
        let mut image = self.machine.image();
        self.report_state(ctx, self.commit, &image);
        if self.has(Mutant::DedupeNotInSnapshot) {
            image = self.machine.image_without_sessions();
        }
        if image.len() > IMAGE_BYTES {
            return ctx.note(
                "snapshot",
                format!("skip the snapshot: {} bytes are too many", image.len()),
            );
        }
        self.sync(ctx);
        let last = self.log.anchor_at(self.commit).expect("the last applied entry is in the log");
        let latest = self.has(Mutant::SnapshotHasLatestMembers);
        let quorum =
            if latest { self.log.quorum() } else { self.log.quorum_at(self.commit) }.clone();
        self.snapshot = Snapshot { last, quorum, image: Bytes(image.into()) };
        self.trim_log(ctx);
    }

    /// Drops the entries that the snapshot contains, except `keep_entries`.
    fn trim_log(&mut self, ctx: &mut Context<'_>) {
        let before = self.log.anchor().at.index;
        let kept = Index(self.commit.0.saturating_sub(self.settings.keep_entries));
        let to = if self.has(Mutant::LogNotTrimmed) { before } else { kept.max(before) };
        self.log.compact(to);
        self.storage.save_snapshot(ctx, &self.snapshot, &self.log);
        ctx.note("snapshot", format!("take a snapshot up to {}", self.snapshot.last.at));
        if to > before {
            ctx.observe(Observation::Compacted { index: to.0 });
        }
    }
}

/// Applies an entry. With `again`, applies it even if it is a retry of an applied command.
fn execute(machine: &mut Machine, entry: &Entry, again: bool) -> Option<Reply> {
    if entry.is_noop() || entry.is_configuration() {
        return None;
    }
    match decode(&entry.command.0) {
        Ok(request) if again => Some(machine.apply_again(request)),
        Ok(request) => Some(machine.apply(request)),
        Err(error) => Some(Reply::Fail(error.to_string())),
    }
}
