//! The time limit of a test command, and what happens when it is over.

use crate::NodeProcess;
use chaos_node::Nanos;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::fs;

/// Parameters of the deterministic mode's kernel: see `backend/kernel/events.c`. Other kernels lack them.
const DELAYED: &str = "/sys/module/chaos_events/parameters/delayed";
const HANG: &str = "/sys/module/chaos_events/parameters/hang";
/// How long a runtime that has timed out may take to print its stack traces before it is killed.
const GRACE: Nanos = Nanos::from_secs(1);

pub(super) struct TimeLimit {
    pub(super) length: Nanos,
    began: Nanos,
    is_test: bool,
    kill_at: Option<Nanos>,
}

impl TimeLimit {
    pub(super) fn new(began: Nanos, length: Nanos, is_test: bool) -> TimeLimit {
        TimeLimit { length, began, is_test, kill_at: None }
    }

    /// Returns whether the command has timed out, and then kills it.
    pub(super) fn enforce(&mut self, now: Nanos, process: &NodeProcess) -> bool {
        if self.kill_at.is_none() && self.is_over(now) && process.try_wait().is_none() {
            let prints = self.is_test && request_stacks(process);
            self.kill_at = Some(if prints { now + GRACE } else { now });
        }
        if self.kill_at.is_some_and(|at| now >= at) && process.try_wait().is_none() {
            process.kill();
        }
        self.kill_at.is_some()
    }

    /// Injected scheduling delays extend a test's limit, but only up to a cap: a hung test may be delayed for ever.
    fn is_over(&self, now: Nanos) -> bool {
        let (end, most) = (self.began + self.length, self.length * 3 + Nanos::from_secs(10));
        now >= end && (!self.is_test || now >= end + delayed().min(most))
    }
}

/// Requests stack traces of a hung command, and returns whether a process got a signal. The deterministic kernel
/// records native stacks. Go and Java print their own on SIGQUIT, and Python's `faulthandler` on SIGABRT.
fn request_stacks(process: &NodeProcess) -> bool {
    let _ = fs::write(HANG, "1");
    let ask = |pid: i32| {
        let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:"))?;
        let caught = u64::from_str_radix(caught.trim(), 16).ok()?;
        let signal = [Signal::SIGQUIT, Signal::SIGABRT]
            .into_iter()
            .find(|it| caught >> (*it as u32 - 1) & 1 == 1)?;
        kill(Pid::from_raw(pid), signal).ok()
    };
    process.processes().into_iter().filter_map(ask).count() > 0
}

fn delayed() -> Nanos {
    Nanos(fs::read_to_string(DELAYED).ok().and_then(|it| it.trim().parse().ok()).unwrap_or(0))
}
