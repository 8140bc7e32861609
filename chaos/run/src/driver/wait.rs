//! Deadlines and retries for all stages of the recovery, such as the final reads, the draining of queues and the health checks.
//!
//! A stage only reports whether something is still pending. Its *usual time* derives from the workload's `recovery`.
//!
//! * If the workload states that time, it is a deadline. Its clock stops while load from outside the run keeps the cluster waiting
//!   for a CPU, so a cluster that misses the deadline has had its whole time.
//! * Otherwise the stage continues in [overtime](Overtime), for at least twice the longest outage: a backoff that doubles can pause
//!   for as long as the outage has lasted. A deterministic run then advances the date by a day, so that leases end, and waits again.

use super::{Command, Driver};
use chaos_node::{Nanos, NodeId};
use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::facts::Payload;
use chaos_plan::facts::notes::{Comparison, Note};
use chaos_plan::facts::probe::{Samples, Stage};
use chaos_plan::faults::idle;
use chaos_plan::plan::template::Template;
use chaos_plan::plan::{Overtime, Plan, Property};
use chaos_property::FaultRecord;

pub const DAY: Nanos = Nanos::from_secs(24 * 3600);

/// The cost of one attempt to see whether the cluster has recovered, which determines the pause between attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    /// A check of the nodes' state, without client requests.
    Poll,
    /// A few requests.
    Request,
    /// A read of all data, concurrent reads, or a test suite.
    Round,
}

impl Pace {
    /// The pause before the next attempt: a fraction of the time waited so far, which bounds the error of a measured recovery time.
    pub fn pause(self, waited: Nanos) -> Nanos {
        let (fraction, least, most) = match self {
            // With longer pauses, the check of a worker's network activity would not see its traffic as continuous.
            Pace::Poll => (10, 50, Nanos::from_secs(2)),
            Pace::Request => (10, 50, Nanos::MAX),
            Pace::Round => (2, 500, Nanos::MAX),
        };
        (waited / fraction).clamp(Nanos::from_millis(least), most)
    }
}

/// A recovery stage that has exceeded the time that `recovery` allows, and how long the run has waited since the last fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Overdue {
    pub stage: Stage,
    pub waited: Nanos,
}

/// How long load from outside the run has kept nodes, their messages or the tester waiting for a CPU.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stall {
    pub total: Nanos,
    pub longest: Nanos,
}

/// Whether the nodes' date may still jump, so that leases expire. The date jumps at most once in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Date {
    Fixed,
    MayAdvance,
    /// The date was advanced at this time, while the run waited for the current recovery check.
    Advanced(Nanos),
    /// The date was advanced at this time, while the run waited for an earlier recovery check.
    AdvancedBefore(Nanos),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Wait {
    stage: Stage,
    /// When the last fault ended, or when the drill (the final test with nodes down) last killed a node.
    pub(super) since: Nanos,
    /// When the time that `recovery` allows for the current check, such as the final reads, ends. `Nanos::MAX` while no
    /// check is waiting.
    pub(super) usual: Nanos,
    /// The length of the whole wait, including the extra time beyond `usual`, counted from `since`. Zero if the run gets no extra time, or
    /// if waiting has become pointless.
    pub(super) overtime: Nanos,
    is_stated: bool,
    date: Date,
    /// The time spent waiting for a CPU since `stalled_since`. This time extends a deadline that the workload states.
    stalled: Nanos,
    stalled_since: Nanos,
    /// The last recovery check that was recorded as overdue, so that each is recorded only once.
    noted: Option<Stage>,
    /// When an overdue run next checks whether it already has a violation that waiting cannot undo.
    next_check: Nanos,
}

impl Wait {
    /// A single wait for a CPU of this length can make the operations of clients fail, whatever their timeout.
    const LONG_STALL: Nanos = Nanos::from_millis(250);

    pub(super) fn new(plan: &Plan, can_advance_date: bool) -> Wait {
        Wait {
            stage: Stage::Reads,
            since: Nanos::ZERO,
            usual: Nanos::MAX,
            overtime: plan.schedule.wait.overtime.map_or(Nanos::ZERO, |overtime| overtime.limit),
            is_stated: plan.has_deadline(),
            date: if can_advance_date && plan.schedule.wait.whole_limit.is_none() {
                Date::MayAdvance
            } else {
                Date::Fixed
            },
            stalled: Nanos::ZERO,
            stalled_since: Nanos::ZERO,
            noted: None,
            next_check: Nanos::ZERO,
        }
    }

    /// Extends the wait for recovery to at least twice the longest continuous period in which some fault was active.
    pub(super) fn outlast(&mut self, faults: &[FaultRecord]) {
        let outages = faults.iter().filter(|fault| fault.kind != idle::KIND.name);
        let mut spans = Vec::from_iter(outages.filter_map(|fault| fault.applied.zip(fault.ended)));
        spans.sort_unstable();
        let (mut from, mut to) = (Nanos::ZERO, Nanos::ZERO);
        for (start, end) in spans {
            (from, to) = (if start > to { start } else { from }, to.max(end));
            self.overtime = self.overtime.max((to - from) * 2);
        }
    }

    pub(super) fn begin(&mut self, stage: Stage, usual: Nanos, now: Nanos) {
        (self.usual, self.stalled, self.stalled_since) = (usual, Nanos::ZERO, now);
        self.continue_with(stage);
    }

    /// Begins to wait for the next recovery check, which shares its deadline with the previous check.
    pub(super) fn continue_with(&mut self, stage: Stage) {
        self.stage = stage;
        if let Date::Advanced(time) = self.date {
            self.date = Date::AdvancedBefore(time);
        }
    }

    /// Extends the deadline by the time spent waiting for a CPU. A long stall causes timeouts and elections, so it restarts the deadline.
    pub(super) fn add_stall(&mut self, stall: Stall, tolerated: Nanos, now: Nanos) {
        let elapsed = now.saturating_sub(self.stalled_since).min(Overtime::LIMIT);
        let is_long = stall.longest > tolerated.min(Self::LONG_STALL);
        self.stalled = if is_long { elapsed } else { elapsed.min(self.stalled + stall.total) };
    }

    /// Whether the current recovery check keeps waiting after the recovery time. The draining of queues does so even if
    /// the workload states a deadline, to distinguish late work from lost work.
    fn has_overtime(&self) -> bool {
        self.overtime > Nanos::ZERO && (!self.is_stated || self.stage == Stage::Drain)
    }

    /// The length of the wait after the date was advanced. It only has to outlast the periodic timer that expires leases.
    fn second_wait(&self) -> Nanos {
        self.overtime.min(Overtime::LIMIT)
    }

    /// How long the final draining of queues and jobs waits without progress, once it is overdue.
    pub(super) fn length(&self) -> Nanos {
        if matches!(self.date, Date::Advanced(_)) { self.second_wait() } else { self.overtime }
    }

    /// When the current wait ends. A second wait may follow, after the date is advanced.
    pub(super) fn limit(&self) -> Nanos {
        let first = self.usual.max(self.since + self.overtime);
        match self.date {
            _ if self.is_stated => self.usual + self.stalled,
            Date::Advanced(time) | Date::AdvancedBefore(time) => {
                first.max(time + self.second_wait())
            }
            Date::Fixed | Date::MayAdvance => first,
        }
    }

    /// The latest time at which the wait for the current recovery check can end.
    #[inline]
    pub(super) fn end(&self) -> Nanos {
        // The attempt that begins at the limit must be able to finish before the date is advanced.
        let may_advance = self.date == Date::MayAdvance && self.has_overtime();
        self.limit() + if may_advance { Overtime::LIMIT } else { Nanos::ZERO }
    }

    fn overdue(&self, now: Nanos) -> Option<Overdue> {
        (now > self.usual && self.has_overtime())
            .then(|| Overdue { stage: self.stage, waited: now - self.since })
    }

    /// When to try again after an attempt that began at `began` and has failed. One attempt begins exactly when the
    /// recovery time ends, and the last attempt when the extra wait ends.
    fn retry(&self, pace: Pace, began: Nanos, now: Nanos) -> Option<Nanos> {
        let limit = [self.usual, self.limit()].into_iter().find(|limit| began < *limit)?;
        Some((now + pace.pause(now.saturating_sub(self.since))).min(limit).max(now))
    }
}

impl Driver<'_> {
    /// What the run is waiting for, such as the final reads, if that has exceeded the time that `recovery` allows.
    pub fn overdue(&self, now: Nanos) -> Option<Overdue> {
        self.wait.overdue(now).filter(|overdue| self.wait.noted == Some(overdue.stage))
    }

    pub(super) fn add_stall(&mut self, stall: Stall) {
        let tolerated =
            self.plan.load.policy.timeouts.operation / chaos_property::WAITS_PER_OPERATION;
        self.wait.add_stall(stall, tolerated, self.now);
    }

    /// Disables the extra wait, so that each remaining recovery stage gets only the time that `recovery` allows.
    pub fn end_overtime(&mut self) {
        self.wait.overtime = Nanos::ZERO;
    }

    pub(super) fn usual_end(&self) -> Nanos {
        self.now + self.plan.oracle.settle + self.plan.time_to_recover()
    }

    /// Records that a recovery stage is overdue, and checks at doubling intervals whether waiting can still change the verdict.
    pub(super) fn watch_overtime(&mut self, at: Nanos) {
        let Some(Overdue { stage, .. }) = self.wait.overdue(at) else { return };
        if self.wait.noted.replace(stage) != Some(stage) {
            self.record(Note::Overdue(stage));
        }
        // A final test command needs a cluster that has had its whole time to recover, so such a run never stops waiting early.
        let has_command = self.plan.load.template.as_ref().is_some_and(Template::has_ending);
        if self.now >= self.wait.next_check
            && self.plan.schedule.wait.ends_at_violation
            && !has_command
        {
            self.wait.next_check = self.now * 2;
            self.commands.push_back(Command::FindViolation);
        }
    }

    /// Stops the extra wait for recovery, because this property is already violated and waiting longer cannot change that.
    pub(super) fn stop_waiting(&mut self, violated: Property) {
        self.record(Note::Decided(violated));
        self.end_overtime();
    }

    /// Handles an attempt that began at `began` and left something pending. Returns when to try again, or
    /// None if the stage has failed. The samples are recorded when the wait is over.
    pub(super) fn retry(
        &mut self,
        pace: Pace,
        began: Nanos,
        samples: Option<Samples>,
    ) -> Option<Nanos> {
        if let Some(next) = self.wait.retry(pace, began, self.now) {
            self.watch_overtime(self.now + Nanos(1));
            return Some(next);
        }
        if let Some(samples) = samples {
            self.record_samples(samples);
        }
        self.advance_date().then_some(self.now)
    }

    /// Records the results of a recovery check, unless the check still fails after the nodes' date was advanced. Errors
    /// about expired sessions would then hide the original error.
    pub(super) fn record_samples(&mut self, samples: Samples) {
        if matches!(self.wait.date, Date::Advanced(_)) {
            return;
        }
        if samples.stage == Stage::Operations {
            self.record(Note::Comparison(Comparison::of(&samples)));
        }
        self.record(samples);
    }

    /// Advances the nodes' date so that leases expire, and waits again, if that is allowed. Returns whether it did.
    pub(super) fn advance_date(&mut self) -> bool {
        let advances = self.wait.date == Date::MayAdvance && self.wait.has_overtime();
        if advances {
            self.wait.date = Date::Advanced(self.now);
            self.record_date_jump(false);
            if !self.plan.schedule.wait.keeps_date {
                self.commands.push_back(Command::AdvanceDate(DAY));
            }
        }
        advances
    }

    /// Records whether the recovery check that has just passed needed an extended deadline or a jump of the date.
    pub(super) fn pass_stage(&mut self) {
        let Wait { usual, stalled, is_stated, date, .. } = self.wait;
        if is_stated && self.now > usual && stalled > Nanos::ZERO && self.wait.stage != Stage::Drain
        {
            self.record(Note::Stalled(stalled));
        }
        if let Date::Advanced(time) = date {
            self.wait.date = Date::AdvancedBefore(time);
            self.record_date_jump(true);
        }
    }

    fn record_date_jump(&mut self, has_helped: bool) {
        if self.plan.schedule.wait.keeps_date {
            return;
        }
        self.record(Note::Diagnostic(Diagnostic::DateAdvanced {
            stage: self.wait.stage,
            has_helped,
        }));
    }

    pub(super) fn record(&mut self, fact: impl Into<Payload>) {
        let fact = fact.into();
        let node = match &fact {
            Payload::Note(Note::Comparison(Comparison { loss: Some(loss), .. })) => loss.node,
            _ => NodeId(1),
        };
        self.commands.push_back(Command::Record(node, Box::new(fact)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use chaos_plan::testing::{fault, plan};

    fn wait(overtime: Nanos) -> Wait {
        let (since, usual) = (Nanos::from_secs(5), Nanos::from_secs(8));
        Wait { since, usual, overtime, is_stated: false, ..Wait::new(&plan(), false) }
    }

    #[test]
    fn every_pace_tries_at_both_limits_and_then_stops() {
        for (pace, most) in [(Pace::Poll, 230), (Pace::Request, 100), (Pace::Round, 20)] {
            for wait in [wait(Overtime::LIMIT), wait(Nanos::ZERO)] {
                let attempts =
                    std::iter::successors(Some(wait.since), |now| wait.retry(pace, *now, *now));
                let attempts = Vec::from_iter(attempts.take(most));
                assert!(attempts.contains(&wait.usual), "{pace:?}");
                assert_eq!(attempts.last(), Some(&wait.end()), "{pace:?}");
            }
        }
    }

    #[test]
    fn an_attempt_that_outlasts_the_limit_is_not_the_last() {
        let (wait, at) = (wait(Nanos::ZERO), Nanos::from_secs);
        assert_eq!(wait.retry(Pace::Round, at(7), at(20)), Some(at(20)));
        assert_eq!(wait.retry(Pace::Round, at(20), at(30)), None);
    }

    #[test]
    fn the_wait_is_twice_the_longest_time_without_a_break_between_faults() {
        let faults =
            [("kill", 0, 300), ("pause", 200, 500), ("kill", 600, 900), ("idle", 900, 9000)];
        let faults =
            faults.map(|(kind, from, to)| fault(kind, (from * 1000, to * 1000), &[1], &[]));
        for (count, seconds) in [(0, 360), (1, 600), (2, 1000), (4, 1000)] {
            let mut wait = wait(Overtime::LIMIT);
            wait.outlast(&faults[..count]);
            assert_eq!(wait.overtime, Nanos::from_secs(seconds));
        }
    }
}
