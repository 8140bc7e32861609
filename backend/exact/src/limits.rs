//! The limits of the host that remain for exact runs, and the limit on their CPU time.
//!
//! None of them is the program's fault. A limit that no run could meet is an error before the first run. One that a run
//! reaches makes it unknown, and is named.

use super::events;
use super::symbols::Symbols;
use chaos_backend_sys::process::has_close_range;
use chaos_notation::units::Bytes;
use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit, setrlimit};
use std::env;
use std::time::Duration;

/// The variable with the CPU time of a run. The kernel gets it too.
pub(super) const CPU_SECONDS: &str = "CHAOS_CPU_SECONDS";
/// `backend/kernel/watchdog.c` allows a fortieth of it for polling.
const CPU_TIME: Duration = Duration::from_secs(1800);

/// The address space that a kernel needs besides the guest's memory, in bytes.
const OVERHEAD: u64 = 1 << 30;
/// chaos has three descriptors for each machine, and a workload has up to twenty snapshots.
const OPEN_FILES: u64 = 128;

/// Why this host cannot run a guest.
#[derive(Debug, thiserror::Error)]
pub enum Unfit {
    #[error(
        "exact runs need the system call `close_range`: use Linux 5.9 or later, and a seccomp profile that allows it"
    )]
    CloseRange,
    #[error("exact runs need {OPEN_FILES} open files, and the limit is {0}: raise `ulimit -n`")]
    OpenFiles(u64),
    #[error("an exact run needs {} of address space: raise `ulimit -v`", Bytes(*.0))]
    AddressSpace(u64),
    #[error("the memory of an exact run is a file of {}: raise `ulimit -f`", Bytes(*.0))]
    FileSize(u64),
}

/// Raises the limit on open files as far as allowed, and checks that a guest with so many bytes of memory can run.
pub(super) fn prepare(memory: u64) -> Result<(), Unfit> {
    if let Ok((_, hard)) = getrlimit(Resource::RLIMIT_NOFILE) {
        let _ = setrlimit(Resource::RLIMIT_NOFILE, hard, hard);
    }
    let files = limit(Resource::RLIMIT_NOFILE);
    if !has_close_range() {
        Err(Unfit::CloseRange)
    } else if files < OPEN_FILES {
        Err(Unfit::OpenFiles(files))
    } else if limit(Resource::RLIMIT_AS) < memory + OVERHEAD {
        Err(Unfit::AddressSpace(memory + OVERHEAD))
    } else if limit(Resource::RLIMIT_FSIZE) < memory {
        Err(Unfit::FileSize(memory))
    } else {
        Ok(())
    }
}

fn limit(resource: Resource) -> u64 {
    getrlimit(resource).map_or(RLIM_INFINITY, |(soft, _)| soft)
}

/// The CPU seconds after which the host kills a process.
pub fn host_cpu_limit() -> Option<u64> {
    let seconds = limit(Resource::RLIMIT_CPU);
    (seconds != RLIM_INFINITY).then_some(seconds)
}

/// Says that a process of a guest died of this signal, and the likely reason.
pub(super) fn killed(signal: i32) -> String {
    let reason = match host_cpu_limit() {
        Some(seconds) => format!("`ulimit -t` allows each only {seconds} s of CPU time"),
        None => "if the host ran out of memory, use fewer `--jobs`".to_owned(),
    };
    format!("the host killed a process of the guest with signal {signal}: {reason}")
}

/// The CPU time of a run, or zero for no limit. A `--run-timeout` replaces the default.
///
/// # Errors
/// The variable's value, if it is no number.
pub(super) fn cpu_time(has_run_timeout: bool) -> Result<Duration, String> {
    match env::var_os(CPU_SECONDS).filter(|text| !text.is_empty()) {
        Some(text) => {
            let text = text.to_string_lossy();
            let seconds: u32 = text.parse().map_err(|_| text.to_string())?;
            Ok(Duration::from_secs(seconds.into()))
        }
        None if has_run_timeout => Ok(Duration::ZERO),
        None => Ok(CPU_TIME),
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Activity {
    Busy,
    /// No system call had an effect.
    Polling,
    /// There was no system call.
    Computing,
}

/// A run that was stopped at its limit on CPU time.
#[derive(Debug)]
pub(super) struct Overrun {
    pub(super) activity: Activity,
    pub(super) used: Duration,
    /// A log of the kernel with the busiest thread. Empty if the kernel itself was busy.
    pub(super) log: Vec<u8>,
}

impl Overrun {
    pub(super) fn explain(&self, symbols: Option<&Symbols>) -> String {
        let (log, _) = events::read(&self.log, symbols);
        if let (Activity::Computing, Some(event)) = (&self.activity, log.events.first()) {
            return format!(
                "{} computed for {} s without a system call, in thread {}{}. Virtual time does not advance while a program computes, so let that loop sleep",
                event.program,
                self.used.as_secs(),
                event.thread,
                event.frame().map_or_default(|frame| format!(" at {frame}"))
            );
        }
        let busiest = log.events.first().map_or("the guest's kernel was busy".to_owned(), |it| {
            let verb = if self.activity == Activity::Polling { "spins" } else { "was busy" };
            let place = it.frame().map_or_default(|frame| format!(" at {frame}"));
            format!("thread {} of `{}` {verb}{place}", it.thread, it.program)
        });
        let how = if self.activity == Activity::Polling { " without progress" } else { "" };
        format!(
            "the run was stopped after {} s of CPU time{how}: {busiest}. To let it continue, set `{CPU_SECONDS}=0`",
            self.used.as_secs_f64()
        )
    }
}
