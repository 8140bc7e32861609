//! What this computer gives to the machines of exact runs.

use super::limits::{self, CPU_SECONDS};
use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu};
use nix::unistd::Pid;
use std::env;
use std::thread;

/// The memory that a machine with three databases uses at most, in bytes.
const MACHINE: u64 = 512 << 20;

/// The variable that limits the memory of snapshots.
const SNAPSHOT_MB: &str = "CHAOS_SNAPSHOT_MB";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Host {
    /// A CPU for each machine that can run at a time.
    pub processors: Vec<usize>,
    /// The most memory that snapshots take, in bytes.
    pub snapshots: u64,
}

#[derive(Debug, thiserror::Error)]
pub enum BadLimit {
    #[error("{SNAPSHOT_MB} is `{0}`: set it to a number of megabytes, or to 0 for no snapshots")]
    Snapshots(String),
    #[error("{CPU_SECONDS} is `{0}`: set it to a number of seconds, or to 0 for no limit")]
    CpuTime(String),
}

impl Host {
    /// Looks at this computer. Running machines get half of its available memory, and snapshots a quarter. There are
    /// at most `jobs` CPUs, if given.
    ///
    /// # Errors
    /// If the user's limit for snapshots or for CPU time is no number.
    pub fn look(jobs: Option<usize>) -> Result<Host, BadLimit> {
        limits::cpu_time(false).map_err(BadLimit::CpuTime)?;
        let available = chaos_os::memory::left();
        let room = usize::try_from(available / 2 / MACHINE).unwrap_or(usize::MAX);
        let mut processors = processors();
        processors.truncate(jobs.unwrap_or(usize::MAX).min(room).max(1));
        let snapshots = match env::var_os(SNAPSHOT_MB).filter(|text| !text.is_empty()) {
            Some(text) => {
                let text = text.to_string_lossy();
                text.parse::<u64>()
                    .map_err(|_| BadLimit::Snapshots(text.to_string()))?
                    .saturating_mul(1 << 20)
            }
            None => available / 4,
        };
        Ok(Host { processors, snapshots })
    }
}

/// The processors that this process may use. The first is the one where the kernel put it, which is likely free:
/// so campaigns with few jobs do not all take the same.
fn processors() -> Vec<usize> {
    let allowed = sched_getaffinity(Pid::from_raw(0)).unwrap_or_default();
    let most = thread::available_parallelism().map_or(1, usize::from);
    let allowed = (0..CpuSet::count()).filter(|cpu| allowed.is_set(*cpu).unwrap_or(false));
    let mut allowed: Vec<usize> = allowed.collect();
    let current = sched_getcpu();
    let here = allowed.iter().position(|cpu| current == Ok(*cpu));
    allowed.rotate_left(here.unwrap_or_default());
    allowed.truncate(most);
    if allowed.is_empty() { vec![0] } else { allowed }
}
