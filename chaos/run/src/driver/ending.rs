//! What follows the work of the clients: the stages that the backend samples, and the last test commands.
//!
//! The backend performs one [`Task`] at a time, and reports its result. It decides nothing about time.

use super::{Alarm, Command, Driver, Pace, Phase};
use chaos_node::Nanos;
use chaos_plan::facts::probe::{Samples, Stage};
use chaos_plan::plan::Property;
use chaos_plan::plan::template::{CommandKind, Template};
use std::collections::VecDeque;

/// The time between two samples of a stage that holds, but has not held for long enough.
const STEADY_POLL: Nanos = Nanos::from_millis(100);

/// How long a healthy cluster is watched for a worker's reconnect. A missing one is only a warning.
const RECONNECT: Nanos = Nanos::from_secs(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Task {
    /// Kill the test commands that still run.
    Interrupt,
    /// Take one [`Reading`] of the services, the election or the suite.
    Sample(Stage),
    /// Run the test command of this kind, if the plan has one.
    Run(CommandKind),
}

/// One attempt of a stage.
#[derive(Clone, Debug)]
pub struct Reading {
    /// The driver sets their times.
    pub samples: Samples,
    /// For how long nothing may be pending before the stage has passed.
    pub steady: Nanos,
    pub outlook: Outlook,
}

/// What waiting can do about something that is pending.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outlook {
    MayRecover,
    /// Overtime would decide nothing.
    UsualTimeOnly,
    /// If it outlasts the usual time, the workload is wrong, and the run is unknown for this reason.
    Misdescribed(String),
    /// A node has crashed, which is the finding.
    Hopeless,
}

#[derive(Default)]
pub(super) struct Ending {
    /// The first is under way.
    tasks: VecDeque<Task>,
    /// When the present task and its last attempt began.
    began: Nanos,
    attempted: Nanos,
    attempts: u32,
    /// Since when nothing has been pending.
    holds_since: Option<Nanos>,
    /// The time of the sample after the last one in which a worker lacked a connection.
    reconnected: Nanos,
    /// When the faults of the drill ended, or else all others.
    disturbed: Nanos,
}

impl Driver<'_> {
    /// Begins the last tasks, when the work of the clients [is over](Driver::is_over).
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

    /// The task that is under way. None once the run is over.
    pub fn task(&self) -> Option<Task> {
        self.ending.tasks.front().copied()
    }

    fn begin_task(&mut self) {
        (self.ending.began, self.ending.attempts, self.ending.holds_since) = (self.now, 0, None);
        self.ending.reconnected = Nanos::ZERO;
        let since = match self.task() {
            // A drill may have killed the leader.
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

    /// The backend has performed the task. A stage has no reading if it cannot be sampled.
    pub(super) fn performed(&mut self, reading: Option<Reading>) {
        match reading.and_then(|reading| self.next_attempt(reading)) {
            Some(time) => self.wake(time, Alarm::Task),
            None => {
                self.ending.tasks.pop_front();
                self.begin_task();
            }
        }
    }

    /// None if the stage is over.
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
        // Earlier stages may have used up the time, and a pool finds its broken connections only by using them.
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
