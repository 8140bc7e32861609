//! The end of a run, after the clients' work: checks of the services, the election and the test suite, and the last test commands.
//!
//! The backend performs one [`Task`] at a time, and reports its result. The driver decides when to retry and when to give up.

use super::{Alarm, Command, Driver, Pace, Phase};
use chaos_node::Nanos;
use chaos_plan::facts::probe::{Samples, Stage};
use chaos_plan::plan::Property;
use chaos_plan::plan::template::{CommandKind, Template};
use std::collections::VecDeque;

/// How often to repeat a health check that passes, but has not yet passed for long enough.
const STEADY_POLL: Nanos = Nanos::from_millis(100);

/// How long the driver waits for a worker to reconnect to an otherwise healthy cluster. If it does not, that is only a warning.
const RECONNECT: Nanos = Nanos::from_secs(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Task {
    /// Kill the test commands that still run.
    Interrupt,
    /// Check once the health of the services, the election or the test suite, and report a [`Reading`].
    Sample(Stage),
    /// Run the test command of this kind, if the plan has one.
    Run(CommandKind),
}

/// The result of checking once, after the faults, the health of the services, the election or the test suite.
#[derive(Clone, Debug)]
pub struct Reading {
    /// What each node showed. The driver fills in the times.
    pub samples: Samples,
    /// How long the check must keep succeeding without interruption before it counts as passed.
    pub steady: Nanos,
    pub outlook: Outlook,
}

/// Whether waiting longer can help a health check that still fails after the faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outlook {
    MayRecover,
    /// The check is retried only for the workload's recovery time, because waiting longer would not change the verdict.
    UsualTimeOnly,
    /// If the check still fails after the recovery time, the workload is wrong, and the run ends with this error.
    Misdescribed(String),
    /// A node has crashed. The crash is what gets reported, so the check is not retried.
    Hopeless,
}

#[derive(Default)]
pub(super) struct Ending {
    /// The final checks and test commands that remain; the first of them is running.
    tasks: VecDeque<Task>,
    began: Nanos,
    attempted: Nanos,
    attempts: u32,
    /// Since when the current health check has succeeded without interruption.
    holds_since: Option<Nanos>,
    /// When all workers were connected again: the time of the first sample after the last one that showed a disconnected worker.
    reconnected: Nanos,
    /// When the last fault ended, including faults that were injected after the recovery to test the remaining nodes.
    disturbed: Nanos,
}

impl Driver<'_> {
    /// Begins the final health checks and test commands, when the work of the clients [is over](Driver::is_over).
    pub fn begin_ending(&mut self, now: Nanos) {
        self.now = now;
        self.commands.clear();
        let is_unserved = matches!(self.phase, Phase::Recovery { .. } | Phase::Convergence { .. });
        if is_unserved && let Some(samples) = self.unserved() {
            self.record_samples(samples);
        }
        self.phase = Phase::Over;
        if self.phases.healed.is_none() {
            return;
        }
        let template = self.plan.load.template.as_ref();
        let awaits_services = self.plan.oracle.checks.contains(&Property::HEALTH)
            || template.is_some_and(Template::has_ending);
        let has_suite = template.and_then(|all| all.of_kind(CommandKind::Suite)).is_some();
        let tasks = [
            Some(Task::Interrupt),
            awaits_services.then_some(Task::Sample(Stage::Services)),
            chaos_logs::election::is_awaited(self.plan).then_some(Task::Sample(Stage::Election)),
            Some(Task::Run(CommandKind::Eventually)),
            Some(Task::Run(CommandKind::Finally)),
            has_suite.then_some(Task::Sample(Stage::Suite)),
        ];
        self.ending.tasks = tasks.into_iter().flatten().collect();
        self.ending.disturbed = self.wait.since;
        self.begin_task();
    }

    /// The final health check or test command that is running, or None once the run is over.
    pub fn task(&self) -> Option<Task> {
        self.ending.tasks.front().copied()
    }

    fn begin_task(&mut self) {
        (self.ending.began, self.ending.attempts, self.ending.holds_since) = (self.now, 0, None);
        self.ending.reconnected = Nanos::ZERO;
        let since = match self.task() {
            // The election's deadline counts from the very last fault, since a kill after recovery may hit the leader.
            Some(Task::Sample(Stage::Election)) => self.ending.disturbed,
            _ => {
                self.phases.healed.unwrap_or_default().max(self.last_arrival())
                    + self.plan.oracle.settle
            }
        };
        match self.task() {
            Some(Task::Sample(stage)) => {
                self.wait.begin(stage, since + self.plan.time_to_recover(), self.now);
            }
            _ => self.wait.usual = Nanos::MAX,
        }
        self.perform_task();
    }

    pub(super) fn perform_task(&mut self) {
        (self.ending.attempted, self.ending.attempts) = (self.now, self.ending.attempts + 1);
        self.commands.extend(self.task().map(Command::Perform));
    }

    /// Handles the result of a final check or test command. `reading` is None for a command or an unavailable check.
    pub(super) fn performed(&mut self, reading: Option<Reading>) {
        match reading.and_then(|reading| self.next_attempt(reading)) {
            Some(time) => self.wake(time, Alarm::Task),
            None => {
                self.ending.tasks.pop_front();
                self.begin_task();
            }
        }
    }

    /// When to repeat the health check, or None if it has passed or finally failed.
    fn next_attempt(&mut self, Reading { mut samples, steady, outlook }: Reading) -> Option<Nanos> {
        let Ending { began, attempted, attempts, .. } = self.ending;
        (samples.began, samples.settled) = (began, self.now);
        if samples.lost().is_empty() {
            let since = *self.ending.holds_since.get_or_insert(attempted);
            let (mut end, mut next) = (since + steady, self.now + STEADY_POLL);
            if samples.disconnected().next().is_some() {
                end = end.max(since + RECONNECT);
                next = next.max(self.now + Pace::Poll.pause(self.now - since));
                self.ending.reconnected = next;
            }
            if self.now < end && outlook != Outlook::Hopeless {
                return Some(next);
            }
            samples.settled = since.max(self.ending.reconnected.min(self.now));
            self.pass_stage();
            self.record_samples(samples);
            return None;
        }
        self.ending.holds_since = None;
        // Retry once even if earlier checks used up the time: a pool finds its broken connections only by using them.
        let least = if attempts == 1 { self.now + Nanos(1) } else { began };
        self.wait.usual = self.wait.usual.max(least).max(began + steady);
        let is_over = attempted >= self.wait.usual;
        match outlook {
            Outlook::Misdescribed(reason) if is_over => {
                self.commands.push_back(Command::GiveUp(reason));
            }
            Outlook::UsualTimeOnly if is_over => self.record_samples(samples),
            Outlook::Hopeless => self.record_samples(samples),
            _ => {
                let pace = if samples.stage == Stage::Suite { Pace::Round } else { Pace::Poll };
                return self.retry(pace, attempted, Some(samples));
            }
        }
        None
    }
}
