//! What the exit of a node with a [`Lifecycle`] means.
//!
//! A restart policy makes an exit code part of the design: many applications exit when they lose their database. It does
//! not excuse a fatal signal. A program that exits with 0 and never served was a job.
//!
//! When a fault ends, its victims start at once, whereas Compose would wait for their dependencies. So a service that has
//! some may exit at first even without a policy.

use crate::container::runtime::NOT_STARTED;
use crate::container::{Lifecycle, Restart};
use chaos_node::Nanos;
use std::collections::BTreeSet;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

/// The delays before restarts double, as in Docker, but only up to a limit. They start anew after a stable time.
const FIRST_DELAY: Nanos = Nanos::from_millis(100);
const LONGEST_DELAY: Nanos = Nanos::from_millis(3200);
const STABLE: Nanos = Nanos::from_secs(10);

/// A container without a port or a check must run for so long. During the boot it may be a job, which needs longer.
const STEADY: Nanos = Nanos::from_secs(3);
const JOB: Nanos = Nanos::from_secs(5);
const PERIOD: Nanos = Nanos::from_secs(1);

const FATAL: [i32; 6] =
    [libc::SIGILL, libc::SIGTRAP, libc::SIGABRT, libc::SIGBUS, libc::SIGFPE, libc::SIGSEGV];

/// A shell or an init reports a signal by a code above 128.
pub(super) fn is_fatal(status: ExitStatus) -> bool {
    status.signal().or(status.code().map(|code| code - 128)).is_some_and(|it| FATAL.contains(&it))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Exit {
    Crash,
    Restart,
    Done,
}

#[derive(Debug, Default)]
pub(super) struct Service {
    pub(super) lifecycle: Lifecycle,
    /// The time of its last start.
    pub(super) started: Nanos,
    /// Whether it has passed its health check or listened on a port.
    pub(super) has_served: bool,
    /// The ports on which it listened before the faults.
    pub(super) ports: BTreeSet<u16>,
    pub(super) is_done: bool,
    pub(super) restarts: u32,
    /// The exit after which it was last restarted, or waits for that.
    pub(super) last_exit: Option<String>,
    delay: Nanos,
    /// How long it had run then.
    last_uptime: Nanos,
    /// Whether its last exit was with 0.
    pub(super) has_succeeded: bool,
    has_booted: bool,
    /// Whether a fault started it, and it has not been stable since.
    pub(super) is_revived: bool,
}

impl Service {
    pub(super) fn new(lifecycle: Lifecycle) -> Service {
        Service { lifecycle, ..Service::default() }
    }

    /// The boot is over, and it listens on these ports.
    pub(super) fn booted(&mut self, open: &BTreeSet<u16>) {
        self.has_booted = true;
        self.ports = self.lifecycle.ports.iter().copied().filter(|it| open.contains(it)).collect();
    }

    /// Whether it has run for so long that it is neither in a crash loop nor about to finish.
    pub(super) fn is_steady(&self, now: Nanos) -> bool {
        let needed = match self.lifecycle.restart {
            // Its restart policy repeats a periodic job.
            _ if self.last_exit.is_some() && self.has_succeeded && !self.has_served => PERIOD,
            _ if self.last_exit.is_some() => (self.last_uptime * 2).clamp(STEADY, STABLE),
            _ if self.has_served && !self.is_revived => Nanos::ZERO,
            Restart::No | Restart::OnFailure(_) if !self.has_booted => JOB,
            _ => STEADY,
        };
        now >= self.started + needed
    }

    /// Whether an exit may come from a dependency that is not up yet.
    pub(super) fn is_starting(&self, now: Nanos) -> bool {
        let is_early =
            self.is_revived && !self.lifecycle.needs.is_empty() && now < self.started + STABLE;
        !self.has_booted || is_early
    }

    pub(super) fn classify(&self, status: ExitStatus, now: Nanos) -> Exit {
        let is_daemon = self.has_booted && self.lifecycle.restart == Restart::Always;
        // It ran through the whole boot, so it has not done its work in a moment.
        let gave_up = self.is_revived && now < self.started + STEADY;
        let is_server = self.has_served || self.lifecycle.is_server || is_daemon || gave_up;
        match self.lifecycle.restart {
            _ if status.success() && (self.lifecycle.is_job || !is_server) => Exit::Done,
            _ if is_fatal(status) => Exit::Crash,
            _ if status.code() == Some(NOT_STARTED.into()) => Exit::Crash,
            Restart::Always => Exit::Restart,
            _ if self.has_booted && self.is_starting(now) => Exit::Restart,
            Restart::OnFailure(most)
                if !status.success() && most.is_none_or(|it| self.restarts < it) =>
            {
                Exit::Restart
            }
            Restart::OnFailure(_) | Restart::No => Exit::Crash,
        }
    }

    /// Returns the delay before the restart.
    pub(super) fn restart(&mut self, exit: String, now: Nanos) -> Nanos {
        self.last_uptime = now.saturating_sub(self.started);
        let was_stable = self.last_uptime >= STABLE;
        self.is_revived &= !was_stable;
        self.delay = if was_stable {
            FIRST_DELAY
        } else {
            (self.delay * 2).clamp(FIRST_DELAY, LONGEST_DELAY)
        };
        self.restarts += 1;
        self.last_exit = Some(exit);
        self.delay
    }
}

#[cfg(test)]
mod tests {
    use super::{Exit, ExitStatus, ExitStatusExt, Lifecycle, Nanos, Restart, Service};
    use crate::container::Condition;

    fn service(restart: Restart, has_served: bool) -> Service {
        Service { has_served, ..Service::new(Lifecycle { restart, ..Lifecycle::default() }) }
    }

    #[test]
    fn a_restart_policy_excuses_exit_codes_but_no_fatal_signal() {
        let code = |code: i32| ExitStatus::from_raw(code << 8);
        for (restart, has_served, status, exit) in [
            (Restart::No, false, code(0), Exit::Done),
            (Restart::No, true, code(0), Exit::Crash),
            (Restart::No, false, code(1), Exit::Crash),
            (Restart::OnFailure(None), true, code(0), Exit::Crash),
            (Restart::OnFailure(None), true, code(1), Exit::Restart),
            (Restart::OnFailure(Some(0)), true, code(1), Exit::Crash),
            (Restart::Always, true, code(0), Exit::Restart),
            (Restart::Always, true, code(125), Exit::Crash),
            (Restart::Always, true, code(128 + libc::SIGSEGV), Exit::Crash),
            (Restart::Always, true, ExitStatus::from_raw(libc::SIGABRT), Exit::Crash),
        ] {
            assert_eq!(
                service(restart, has_served).classify(status, Nanos::ZERO),
                exit,
                "{restart:?} {status}"
            );
        }
    }

    #[test]
    fn a_revived_service_may_exit_until_its_dependencies_are_back() {
        let (mut web, failure) = (service(Restart::No, true), ExitStatus::from_raw(1 << 8));
        web.booted(&[].into());
        web.is_revived = true;
        assert_eq!(web.classify(failure, Nanos::ZERO), Exit::Crash);
        web.lifecycle.needs = vec![("db".to_owned(), Condition::Started)];
        assert_eq!(web.classify(failure, Nanos::ZERO), Exit::Restart);
        assert_eq!(web.classify(failure, Nanos::from_secs(10)), Exit::Crash);
    }

    #[test]
    fn a_slow_crash_loop_is_not_steady() {
        let (mut worker, at) = (service(Restart::Always, false), Nanos::from_secs);
        assert!(!worker.is_steady(at(2)) && worker.is_steady(at(3)));
        worker.restart(String::new(), at(4));
        worker.started = at(4);
        assert!(!worker.is_steady(at(11)) && worker.is_steady(at(12)));
    }

    #[test]
    fn delays_double_until_it_stays_up() {
        let mut service = service(Restart::Always, true);
        let mut delay = |now| service.restart(String::new(), Nanos::from_secs(now)).as_millis();
        let delays = [0, 0, 0, 0, 0, 0, 0, 10].map(&mut delay);
        assert_eq!(delays, [100, 200, 400, 800, 1600, 3200, 3200, 100]);
    }
}
