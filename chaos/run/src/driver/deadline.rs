//! Gives each phase of the reader its [`Wait`].

use super::wait::{Overdue, Pace, Wait};
use super::{Command, Driver, Phase};
use chaos_node::{Nanos, NodeId};
use chaos_plan::facts::notes::Note;
use chaos_plan::facts::probe::Stage;

impl Driver<'_> {
    /// What the run waits for, if it is in overtime.
    pub fn overdue(&self, now: Nanos) -> Option<Overdue> {
        match self.phase {
            Phase::Recovery { deadline, .. } => self.wait(deadline).overdue(Stage::Reads, now),
            Phase::Convergence { deadline, .. } => {
                self.wait(deadline).overdue(Stage::Convergence, now)
            }
            Phase::Comparison { deadline } => self.wait(deadline).overdue(Stage::Operations, now),
            Phase::Drain { is_overdue: true } if self.overtime > Nanos::ZERO => {
                Some(Overdue { stage: Stage::Drain, waited: now - self.disturbed })
            }
            _ => None,
        }
    }

    /// Stops waiting for the work that is not done yet.
    pub fn end_drain(&mut self) {
        self.phase = Phase::Over;
    }

    /// From now on only the usual times apply.
    pub fn end_overtime(&mut self) {
        self.overtime = Nanos::ZERO;
    }

    #[inline]
    pub(super) fn wait(&self, usual: Nanos) -> Wait {
        let overtime = if self.plan.has_deadline() { Nanos::ZERO } else { self.overtime };
        Wait { since: self.disturbed, usual, overtime }
    }

    /// How long the reader may exceed a stated deadline before the run ends.
    #[inline]
    pub(super) fn grace(&self) -> Nanos {
        match self.plan.has_deadline() {
            true => self.excused.time(),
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
            let note = Note::Stalled(self.grace());
            self.commands.push_back(Command::Record(NodeId(1), Box::new(note.into())));
        }
    }

    /// The least time between two attempts of the reader.
    pub(super) fn backoff(&self) -> Nanos {
        self.overdue(self.now).map_or(Nanos::ZERO, |overdue| Pace::Request.pause(overdue.waited))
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
