//! A leader's view of one follower: the paper's nextIndex and matchIndex, and flow control.
//!
//! *Probe*: the leader does not know where the logs match, and sends one entry at a time.
//! *Replicate*: it knows, and sends up to `max_inflight` messages without waiting for replies.
//! *Snapshot*: the follower needs entries that were trimmed, and a snapshot is in flight.
//!
//! There are no timers for lost messages. A heartbeat carries the index at which the leader expects
//! the follower's log to end. A follower with a shorter log reports a conflict, and only then does
//! the leader send the missing entries again.

use crate::log::Log;
use crate::message::{Body, Conflict, Message, Round};
use crate::mutant::Mutant;
use crate::settings::Settings;
use crate::storage::Snapshot;
use crate::types::{Entry, Index, Position, Term};
use chaos_node::{Context, Nanos, NodeId};
use std::borrow::Cow;
use std::collections::VecDeque;

/// The part of the node's state that a leader needs to send messages.
#[derive(Clone, Copy)]
pub(crate) struct View<'a> {
    pub(crate) term: Term,
    pub(crate) commit: Index,
    pub(crate) log: &'a Log,
    pub(crate) snapshot: &'a Snapshot,
    pub(crate) settings: &'a Settings,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Flow {
    Probe { waiting: bool },
    Replicate { inflight: VecDeque<Index> },
    Snapshot { last: Index, since: Nanos },
}

#[derive(Clone, Debug)]
pub(crate) struct Peer {
    pub(crate) id: NodeId,
    /// The paper's matchIndex.
    pub(crate) matched: Index,
    /// The latest round of heartbeats to which it replied.
    pub(crate) round: Round,
    /// When its last reply arrived.
    pub(crate) heard: Option<Nanos>,
    /// Whether it has replied since the leader's last check of its quorum.
    pub(crate) active: bool,
    /// The paper's nextIndex.
    next: Index,
    flow: Flow,
    sent: Option<Nanos>,
}

impl Peer {
    /// A follower at the start of a term; `last` is the end of the leader's log.
    pub(crate) fn new(id: NodeId, last: Index) -> Peer {
        Peer {
            id,
            matched: Index::ZERO,
            round: Round::default(),
            heard: None,
            active: false,
            next: last.next(),
            flow: Flow::Probe { waiting: false },
            sent: None,
        }
    }

    /// Records a reply.
    pub(crate) fn answered(&mut self, now: Nanos, round: Round) {
        self.heard = Some(now);
        self.active = true;
        self.round = self.round.max(round);
    }

    /// Whether the leader sent it a message within the last `span`.
    pub(crate) fn sent_within(&self, span: Nanos, now: Nanos) -> bool {
        self.sent.is_some_and(|at| now.saturating_sub(at) < span)
    }

    pub(crate) fn awaits_snapshot(&self) -> bool {
        matches!(self.flow, Flow::Snapshot { .. })
    }

    /// Sends missing entries, or a snapshot, as far as flow control allows.
    pub(crate) fn replicate(&mut self, ctx: &mut Context<'_>, view: View<'_>, round: Round) {
        let mut whole = view.settings.has(Mutant::SendWholeLog);
        loop {
            if self.next <= view.log.anchor().at.index {
                return self.install(ctx, view, round);
            }
            if self.next > view.log.last_index() || !self.may_send(view.settings) {
                return;
            }
            if std::mem::take(&mut whole) {
                self.next = view.log.anchor().at.index.next();
            }
            let (count, bytes) = (self.batch_size(view.settings), view.settings.batch_bytes);
            let batch = view.log.batch(self.next, count, bytes);
            let last = self.next.previous().plus(batch.len());
            self.append(ctx, view, round, batch);
            match &mut self.flow {
                Flow::Probe { waiting } => *waiting = true,
                Flow::Replicate { inflight } => {
                    inflight.push_back(last);
                    if view.settings.has(Mutant::FullWindowCountsAsMatched) && inflight.len() == 16
                    {
                        self.matched = self.matched.max(inflight.pop_front().unwrap_or_default());
                    }
                    self.next = last.next();
                }
                Flow::Snapshot { .. } => unreachable!("no entries are sent during a snapshot"),
            }
        }
    }

    /// A probe carries one entry, because it will often be rejected.
    fn batch_size(&self, settings: &Settings) -> usize {
        match &self.flow {
            Flow::Probe { .. } => 1,
            Flow::Replicate { .. } | Flow::Snapshot { .. } => settings.max_batch,
        }
    }

    fn may_send(&self, settings: &Settings) -> bool {
        match &self.flow {
            Flow::Probe { waiting } => !waiting,
            Flow::Replicate { inflight } => inflight.len() < settings.max_inflight,
            Flow::Snapshot { .. } => false,
        }
    }

    /// Sends an AppendEntries without entries.
    pub(crate) fn heartbeat(&mut self, ctx: &mut Context<'_>, view: View<'_>, round: Round) {
        self.append(ctx, view, round, &[]);
    }

    fn append(&mut self, ctx: &mut Context<'_>, view: View<'_>, round: Round, entries: &[Entry]) {
        let is_gone = |heard| ctx.now().saturating_sub(heard) > view.settings.election_timeout * 20;
        if view.settings.has(Mutant::SilentPeerDropped) && self.heard.is_some_and(is_gone) {
            return;
        }
        self.sent = Some(ctx.now());
        let (prev, entries) = (self.prev(view.log), Cow::Borrowed(entries));
        let body = Body::Append { prev, entries, commit: view.commit, round };
        ctx.send(self.id, &Message { term: view.term, body });
    }

    /// The entry before the next one. If it was trimmed, the start of the log, where all logs match.
    fn prev(&self, log: &Log) -> Position {
        let index = self.next.previous();
        match (&self.flow, log.term(index)) {
            (Flow::Snapshot { .. }, _) | (_, None) => Position::default(),
            (Flow::Probe { .. } | Flow::Replicate { .. }, Some(term)) => Position { term, index },
        }
    }

    fn install(&mut self, ctx: &mut Context<'_>, view: View<'_>, round: Round) {
        let skipped = view.settings.has(Mutant::NoInstallSnapshot);
        if skipped || self.awaits_snapshot() {
            return;
        }
        let last = view.snapshot.last;
        self.sent = Some(ctx.now());
        self.flow = Flow::Snapshot { last: last.at.index, since: ctx.now() };
        ctx.note("snapshot", format!("send the snapshot up to {} to {}", last.at, self.id));
        let body = Body::Install { snapshot: Cow::Borrowed(view.snapshot), round };
        ctx.send(self.id, &Message { term: view.term, body });
    }

    /// The follower's log matches the leader's up to `index`.
    pub(crate) fn on_matched(&mut self, index: Index, now: Nanos, settings: &Settings) {
        let from_next = settings.has(Mutant::MatchFromNext);
        let known = if from_next { self.next.previous() } else { index };
        self.matched = self.matched.max(known);
        match &mut self.flow {
            Flow::Probe { .. } if index.next() >= self.next => self.replicate_after(index),
            Flow::Probe { .. } => {}
            Flow::Replicate { inflight } => {
                while inflight.front().is_some_and(|last| *last <= index) {
                    inflight.pop_front();
                }
                self.next = self.next.max(index.next());
            }
            Flow::Snapshot { last, .. } if index >= *last => self.replicate_after(index),
            Flow::Snapshot { since, .. } => {
                let lost = now.saturating_sub(*since) >= settings.election_timeout;
                if lost && !settings.has(Mutant::SnapshotSentOnce) {
                    self.flow = Flow::Probe { waiting: false };
                }
            }
        }
    }

    fn replicate_after(&mut self, index: Index) {
        self.next = index.next();
        self.flow = Flow::Replicate { inflight: VecDeque::new() };
    }

    /// The follower's log does not contain the entry before those in the message.
    pub(crate) fn on_conflict(&mut self, conflict: Conflict, log: &Log, settings: &Settings) {
        let expected = match &self.flow {
            Flow::Probe { .. } => conflict.prev.next() == self.next,
            Flow::Replicate { .. } => conflict.prev < self.next,
            Flow::Snapshot { .. } => false,
        };
        // Matched entries stay matched, so a reply that contradicts them is outdated.
        if !expected || conflict.prev <= self.matched {
            return;
        }
        if settings.has(Mutant::NoBacktrack) {
            self.flow = Flow::Probe { waiting: true };
            return;
        }
        let shared = conflict.term.and_then(|term| log.last_of_term(term));
        let hint = match shared {
            Some(index) if index < conflict.prev => index.next(),
            Some(_) | None => conflict.first,
        };
        self.next = hint.clamp(self.matched.next(), conflict.prev);
        self.flow = Flow::Probe { waiting: false };
    }
}
