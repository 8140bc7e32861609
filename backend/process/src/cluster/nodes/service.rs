//! Decides what the exit of a service, a node with a [`Lifecycle`], means: a crash, a restart or a finished job.
//!
//! With a restart policy, an exit code is no crash: many applications exit by design when they lose their database. A
//! fatal signal is always a crash. A program that exits with 0 before the faults is a job, which runs once.
//!
//! When a fault ends, its victims start at once, whereas Compose would wait for their dependencies. So a service with
//! dependencies may exit soon after such a start even without a restart policy.

use crate::container::runtime::NOT_STARTED;
use crate::container::{Lifecycle, Restart};
use chaos_node::Nanos;
use chaos_plan::facts::notes::ServiceState;
use std::collections::BTreeSet;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

/// The delay before a restart doubles up to a limit, as in Docker. It is reset once the service has run for `STABLE`.
const FIRST_DELAY: Nanos = Nanos::from_millis(100);
const LONGEST_DELAY: Nanos = Nanos::from_millis(3200);
const STABLE: Nanos = Nanos::from_secs(10);

/// How long all services must stay healthy, before the faults and after them.
pub const STEADY: Nanos = Nanos::from_secs(3);

const FATAL: [i32; 6] =
    [libc::SIGILL, libc::SIGTRAP, libc::SIGABRT, libc::SIGBUS, libc::SIGFPE, libc::SIGSEGV];

/// The fatal signal that terminated a process, if any. A shell or an init reports a signal as 128 plus its number.
pub(super) fn fatal_signal(status: ExitStatus) -> Option<i32> {
    status.signal().or(status.code().map(|code| code - 128)).filter(|signal| FATAL.contains(signal))
}

pub(super) fn is_fatal(status: ExitStatus) -> bool {
    fatal_signal(status).is_some()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Exit {
    Crash,
    Restart,
    Done,
}

#[derive(Debug, Default)]
pub struct Service {
    pub lifecycle: Lifecycle,
    /// If the service has two versions for upgrades, the definition of the version that is not in use.
    other: Option<Lifecycle>,
    is_upgraded: bool,
    /// Whether the service has changed its version, and has not started since.
    pub is_replaced: bool,
    /// The times of the service's first and latest start.
    pub first_started: Nanos,
    pub started: Nanos,
    /// When the service last started, or opened or closed a port during the boot.
    pub changed: Nanos,
    /// The service's state before the faults, which it must regain. During the boot, only its open ports are set.
    pub baseline: ServiceState,
    pub is_done: bool,
    /// Whether the container's main process is itself the test, as in some Antithesis projects.
    pub is_driver: bool,
    pub restarts: u32,
    /// A description of the last exit that the restart policy has handled.
    pub last_exit: Option<String>,
    delay: Nanos,
    /// How long the service had been running at `last_exit`.
    last_uptime: Nanos,
    /// Whether the service's last exit had the code 0, with no error at the end of its log.
    pub(super) has_succeeded: bool,
    has_booted: bool,
    /// Whether the service was restarted at the end of a fault, and has not run for `STABLE` since.
    pub(super) is_revived: bool,
}

impl Service {
    pub(super) fn new(mut lifecycle: Lifecycle) -> Service {
        Service {
            other: lifecycle.upgraded.take().map(|new| *new),
            lifecycle,
            ..Service::default()
        }
    }

    pub(super) fn start(&mut self, is_first: bool, now: Nanos) {
        (self.started, self.changed, self.is_replaced) = (now, now, false);
        if is_first {
            self.first_started = now;
        }
    }

    pub fn is_upgraded(&self) -> bool {
        self.is_upgraded
    }

    pub fn has_two_versions(&self) -> bool {
        self.other.is_some()
    }

    /// Switches to the definition of the service's other version, for an upgrade or a rollback.
    pub fn change_version(&mut self) {
        let Some(other) = &mut self.other else { return };
        std::mem::swap(&mut self.lifecycle, other);
        self.is_upgraded ^= true;
        self.is_replaced = true;
        self.lifecycle.is_job |= self.baseline.is_job;
        if self.is_driver {
            self.begin_driving();
        }
    }

    /// Lets a job that finished during the boot run again.
    pub fn repeat_job(&mut self) {
        self.is_done &= !self.baseline.is_job;
    }

    /// The part of the service's state before the faults that it must regain after them. An upgraded service may have
    /// other processes and connections. It may also close a port that its new definition drops, or replace an
    /// unpublished port with one that only its new definition declares.
    pub fn required(&self, open_ports: impl FnOnce() -> BTreeSet<u16>) -> ServiceState {
        let (true, Some(old), new) = (self.is_upgraded, &self.other, &self.lifecycle) else {
            return self.baseline.clone();
        };
        let is_added = |port: &u16| new.ports.contains(port) && !old.ports.contains(port);
        let has_moved = open_ports().iter().any(is_added);
        let mut ports = self.baseline.ports.clone();
        ports.retain(|port| {
            let is_dropped = old.ports.contains(port)
                && new.ports.iter().all(|kept| kept != port && !is_added(kept));
            new.published.contains(port) || !(has_moved || is_dropped)
        });
        ServiceState { ports, polls: self.baseline.polls, ..ServiceState::default() }
    }

    /// Records the ports on which the service listens during the boot, and when they last changed.
    pub fn listens_on(&mut self, ports: &BTreeSet<u16>, now: Nanos) {
        if self.baseline.ports != *ports {
            (self.baseline.ports, self.changed) = (ports.clone(), now);
        }
    }

    pub fn booted(&mut self, baseline: ServiceState) {
        (self.has_booted, self.baseline) = (true, baseline);
    }

    /// Marks the container's main process as the test. It may then change its processes and ports, and exit.
    pub fn begin_driving(&mut self) {
        (self.is_driver, self.baseline) = (true, ServiceState::default());
        (self.lifecycle.is_job, self.lifecycle.restart) = (true, Restart::No);
    }

    /// Whether the service may be in a crash loop: it was restarted, and has not yet clearly outlived its previous
    /// start. A service without ports that works for a while and exits with 0 is periodic, and not looping.
    pub fn may_be_looping(&self, now: Nanos) -> bool {
        let is_periodic =
            self.has_succeeded && self.baseline.ports.is_empty() && self.last_uptime > STEADY;
        self.last_exit.is_some()
            && !is_periodic
            && now < self.started + (self.last_uptime * 2).min(STABLE)
    }

    /// Whether the service is still starting, so that an exit may be due to a dependency that is not up yet.
    pub(super) fn is_starting(&self, now: Nanos) -> bool {
        // A job may be retried at any time, as an operator would repeat `docker compose up` after a fault.
        let is_early = self.baseline.is_job || (self.is_revived && now < self.started + STABLE);
        !self.has_booted || (is_early && !self.lifecycle.needs.is_empty())
    }

    pub(super) fn classify(&self, status: ExitStatus, now: Nanos) -> Exit {
        let is_periodic = self.lifecycle.restart == Restart::Always
            && self.has_succeeded
            && now > self.started + STEADY;
        let may_finish =
            self.lifecycle.is_job || !(self.has_booted || self.lifecycle.is_server || is_periodic);
        match self.lifecycle.restart {
            _ if status.success() && may_finish => Exit::Done,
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

    /// Records an exit that the restart policy handles. Returns the delay before the restart.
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

    fn service(restart: Restart, has_booted: bool) -> Service {
        Service { has_booted, ..Service::new(Lifecycle { restart, ..Lifecycle::default() }) }
    }

    #[test]
    fn a_restart_policy_excuses_exit_codes_but_no_fatal_signal() {
        let code = |code: i32| ExitStatus::from_raw(code << 8);
        for (restart, has_booted, status, exit) in [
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
                service(restart, has_booted).classify(status, Nanos::ZERO),
                exit,
                "{restart:?} {status}"
            );
        }
    }

    #[test]
    fn a_revived_service_may_exit_until_its_dependencies_are_back() {
        let (mut web, failure) = (service(Restart::No, true), ExitStatus::from_raw(1 << 8));
        web.is_revived = true;
        assert_eq!(web.classify(failure, Nanos::ZERO), Exit::Crash);
        web.lifecycle.needs = vec![("db".to_owned(), Condition::Started)];
        assert_eq!(web.classify(failure, Nanos::ZERO), Exit::Restart);
        assert_eq!(web.classify(failure, Nanos::from_secs(10)), Exit::Crash);
    }

    #[test]
    fn a_new_version_keeps_its_ports_unless_its_definition_moves_them() {
        let declaring = |ports: &[u16], published: &[u16]| Lifecycle {
            ports: ports.into(),
            published: published.into(),
            ..Lifecycle::default()
        };
        for (new, open, required) in [
            (declaring(&[80], &[]), 81, &[80][..]),
            (declaring(&[80, 81], &[]), 82, &[80]),
            (declaring(&[80, 81], &[]), 81, &[]),
            (declaring(&[80, 81], &[80]), 81, &[80]),
            (declaring(&[], &[]), 82, &[]),
        ] {
            let mut web =
                Service::new(Lifecycle { upgraded: Some(Box::new(new)), ..declaring(&[80], &[]) });
            web.baseline.ports.insert(80);
            web.change_version();
            assert_eq!(Vec::from_iter(web.required(|| [open].into()).ports), required);
            web.change_version();
            assert_eq!(web.required(|| [open].into()), web.baseline);
        }
    }

    #[test]
    fn a_slow_crash_loop_is_not_steady() {
        let (mut worker, at) = (service(Restart::Always, false), Nanos::from_secs);
        assert!(!worker.may_be_looping(at(2)));
        worker.restart(String::new(), at(4));
        worker.started = at(4);
        assert!(worker.may_be_looping(at(11)) && !worker.may_be_looping(at(12)));
    }

    #[test]
    fn delays_double_until_it_stays_up() {
        let mut service = service(Restart::Always, true);
        let mut delay = |now| service.restart(String::new(), Nanos::from_secs(now)).as_millis();
        let delays = [0, 0, 0, 0, 0, 0, 0, 10].map(&mut delay);
        assert_eq!(delays, [100, 200, 400, 800, 1600, 3200, 3200, 100]);
    }
}
