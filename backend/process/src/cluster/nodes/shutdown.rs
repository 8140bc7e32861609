//! A graceful shutdown: which processes get which signal, and how long they have.

use super::service::Service;
use crate::NodeProcess;
use crate::family::children;
use crate::stat::{handles, is_alive};
use chaos_node::Nanos;
use chaos_plan::faults::terminate::{self, Stop};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::fs;

/// The default time between the stop signal and SIGKILL, as in Docker.
const GRACE: Nanos = Nanos::from_secs(10);
const SHELLS: [&str; 5] = ["sh", "dash", "bash", "ash", "busybox"];

#[derive(Clone, Debug)]
pub struct Shutdown {
    pub fault: usize,
    pub(super) since: Nanos,
    pub grace: Nanos,
    signal: Signal,
    /// The processes that got the signal and have not exited.
    awaited: Vec<i32>,
    /// The children of the signalled processes. They get the signal if they outlive a parent that did not forward it.
    children: Vec<i32>,
}

impl Shutdown {
    /// A signal or grace period that the fault specifies overrides that of the container's definition.
    pub(super) fn new(
        fault: usize,
        stop: Stop,
        service: Option<&Service>,
        since: Nanos,
    ) -> Shutdown {
        let own = service.map(|service| &service.lifecycle);
        let signal = match stop.signal {
            Some(terminate::Signal::Term) => Signal::SIGTERM,
            Some(terminate::Signal::Int) => Signal::SIGINT,
            Some(terminate::Signal::Quit) => Signal::SIGQUIT,
            None => own.and_then(|it| it.stop_signal?.try_into().ok()).unwrap_or(Signal::SIGTERM),
        };
        Shutdown {
            fault,
            since,
            signal,
            awaited: Vec::new(),
            children: Vec::new(),
            grace: stop.grace.or(own.and_then(|it| it.stop_grace)).unwrap_or(GRACE),
        }
    }

    /// Sends the stop signal. In a container only process 1 gets it, as in Docker, and ignores it without a handler.
    pub(super) fn begin(&mut self, process: &NodeProcess, is_container: bool) {
        let leader = process.id() as i32;
        let programs = if is_container { children(leader) } else { self.programs(leader) };
        self.children
            .extend(programs.iter().filter(|_| !is_container).flat_map(|pid| children(*pid)));
        self.signal(programs);
    }

    /// Whether a signalled process still runs. Once all have exited, their surviving children are signalled.
    pub(super) fn goes_on(&mut self) -> bool {
        self.awaited.retain(|pid| is_alive(*pid));
        if self.awaited.is_empty() {
            let left = std::mem::take(&mut self.children).into_iter().filter(|pid| is_alive(*pid));
            self.signal(left.flat_map(|pid| self.programs(pid)).collect());
        }
        !self.awaited.is_empty()
    }

    fn signal(&mut self, programs: Vec<i32>) {
        self.awaited.extend(
            programs.into_iter().filter(|pid| kill(Pid::from_raw(*pid), self.signal).is_ok()),
        );
    }

    /// The processes to signal for `pid`. A shell without a trap would not forward the signal, so its children get it.
    fn programs(&self, pid: i32) -> Vec<i32> {
        let program = fs::read_link(format!("/proc/{pid}/exe")).unwrap_or_default();
        let is_shell = SHELLS.iter().any(|shell| program.ends_with(shell));
        // Shells always catch SIGINT, so a handler for it does not show that the script has a trap.
        let has_trap = || self.signal != Signal::SIGINT && handles(pid, self.signal);
        let below = if is_shell && !has_trap() { children(pid) } else { Vec::new() };
        if below.is_empty() {
            vec![pid]
        } else {
            below.into_iter().flat_map(|it| self.programs(it)).collect()
        }
    }
}
