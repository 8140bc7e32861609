//! How long a run waits for its cluster to recover.
//!
//! Each [`Stage`] has a usual time, which follows from `recovery`. A plan with [overtime](crate::plan::Overtime) then
//! keeps waiting, with growing pauses. So a cluster that recovers promptly is treated alike with and without it.
//!
//! A stated deadline does not run while load from outside the run keeps the cluster waiting. So a cluster that misses it has
//! had its whole time, however busy the machine was.

use super::{Command, Driver, Phase};
use crate::facts::notes::Note;
use crate::facts::probe::Stage;
use crate::plan::Overtime;
use chaos_node::{Nanos, NodeId};
use chaos_property::WAITS_PER_OPERATION;

/// In overtime a pause is this fraction of the wait so far, which is also the error of a time to recover.
const FRACTION: u64 = 10;
const LONGEST_PAUSE: Nanos = Nanos::from_secs(10);
/// A single wait of this length can make the operations of clients fail, whatever their timeout.
const LONG_WAIT: Nanos = Nanos::from_millis(250);

/// How long load from outside the run has kept nodes, their messages or the tester waiting for a CPU.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stall {
    pub total: Nanos,
    pub longest: Nanos,
}

/// The time that does not count towards the present deadline.
#[derive(Clone, Copy, Default)]
pub(super) struct Excused {
    since: Nanos,
    time: Nanos,
}

impl Excused {
    pub(super) fn since(since: Nanos) -> Excused {
        Excused { since, time: Nanos::ZERO }
    }
}

/// The times of a wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deadline {
    /// When the last fault ended.
    pub since: Nanos,
    pub usual: Nanos,
    /// The length of the whole wait with overtime, or 0.
    overtime: Nanos,
}

/// A run that is in overtime.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Overdue {
    pub stage: Stage,
    pub waited: Nanos,
}

impl Deadline {
    pub fn last(self) -> Nanos {
        self.usual.max(self.since + self.overtime)
    }

    pub fn overdue(self, stage: Stage, now: Nanos) -> Option<Overdue> {
        (self.usual < now && now <= self.last())
            .then(|| Overdue { stage, waited: now - self.since })
    }
}

impl Overdue {
    /// The time between two attempts.
    pub fn pause(self) -> Nanos {
        (self.waited / FRACTION).min(LONGEST_PAUSE)
    }
}

impl Driver<'_> {
    /// What the run waits for, if it is in overtime.
    pub fn overdue(&self, now: Nanos) -> Option<Overdue> {
        match self.phase {
            Phase::Recovery { deadline, .. } => self.deadline(deadline).overdue(Stage::Reads, now),
            Phase::Convergence { deadline, .. } => {
                self.deadline(deadline).overdue(Stage::Convergence, now)
            }
            Phase::Comparison { deadline } => {
                self.deadline(deadline).overdue(Stage::Operations, now)
            }
            Phase::Drain { is_overdue: true } if self.overtime > Nanos::ZERO => {
                Some(Overdue { stage: Stage::Drain, waited: now - self.disturbed })
            }
            _ => None,
        }
    }

    /// From now on only the usual times apply.
    pub fn end_overtime(&mut self) {
        self.overtime = Nanos::ZERO;
    }

    #[inline]
    pub(super) fn deadline(&self, usual: Nanos) -> Deadline {
        let overtime = if self.plan.has_deadline() { Nanos::ZERO } else { self.overtime };
        Deadline { since: self.disturbed, usual, overtime }
    }

    /// Short waits add up. A long one causes timeouts and elections, so the cluster gets its whole time again.
    pub(super) fn excuse(&mut self, stall: Stall) {
        let elapsed = self.now.saturating_sub(self.excused.since);
        let is_long =
            stall.longest > LONG_WAIT.min(self.plan.timeouts.operation / WAITS_PER_OPERATION);
        self.excused.time =
            if is_long { elapsed } else { elapsed.min(self.excused.time + stall.total) };
    }

    /// How long the reader may exceed a stated deadline before the run ends.
    #[inline]
    pub(super) fn grace(&self) -> Nanos {
        match self.plan.has_deadline() {
            true => self.excused.time.min(Overtime::LIMIT),
            false => Nanos::ZERO,
        }
    }

    /// The reader has read a key. Keys that chaos has added must not use up the time that the workload allows.
    pub(super) fn renew_deadline(&mut self) {
        let done = self.clients[self.reader()].next;
        let waited = self.end_of_wait_for_nodes().map(|end| end + self.sessions.timeouts.operation);
        if let Phase::Recovery { deadline, .. } = &mut self.phase
            && (self.plan.baseline.timed_keys.is_some() || waited.is_some())
            && done >= self.plan.timed_reads()
        {
            self.served.get_or_insert(self.now);
            let renewed = self.now.max(waited.unwrap_or_default())
                + self.plan.settle
                + self.plan.time_to_recover();
            let passed = std::mem::replace(deadline, renewed);
            self.note_grace(passed);
        }
    }

    /// Until when the final reads wait for each node to serve. That wait counts against no deadline.
    pub(super) fn end_of_wait_for_nodes(&self) -> Option<Nanos> {
        let time = self.plan.time_to_recover() / if self.plan.has_deadline() { 1 } else { 2 };
        (self.plan.baseline.tries_each_node
            && matches!(self.phase, Phase::Recovery { deaths: 0, .. }))
        .then(|| self.disturbed + self.plan.settle + time)
    }

    /// The reader has made progress. Records it if that took the grace.
    pub(super) fn note_grace(&mut self, deadline: Nanos) {
        if self.now > deadline && self.grace() > Nanos::ZERO {
            let note = Note::Stalled(self.excused.time);
            self.commands.push_back(Command::Record(NodeId(1), Box::new(note.into())));
        }
    }

    /// The least time between two attempts of the reader.
    pub(super) fn backoff(&self) -> Nanos {
        self.overdue(self.now).map_or(Nanos::ZERO, Overdue::pause)
    }

    /// How long the drain waits without progress.
    pub(super) fn drain_timeout(&self) -> Nanos {
        if self.phase == (Phase::Drain { is_overdue: true }) {
            self.overtime
        } else {
            self.plan.recovery
        }
    }
}
