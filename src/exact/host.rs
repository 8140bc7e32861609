//! What this computer gives to the machines of exact runs.

use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu};
use nix::sys::statvfs::{FsFlags, statvfs};
use nix::unistd::Pid;
use std::env;
use std::path::{Path, PathBuf};
use std::thread;

/// The memory that a machine with three databases uses at most, in bytes.
const MACHINE: u64 = 512 << 20;

/// A processor for each machine that can run at a time, and where the kernel keeps the memory of machines.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Host {
    pub processors: Vec<usize>,
    /// Its files have no name, and are gone when the machine is.
    pub memory: PathBuf,
}

/// No place has enough memory for one machine.
#[derive(Debug, thiserror::Error)]
#[error(
    "an exact run needs 512 MB in /dev/shm or in the temporary directory (`{}`), and both are too small or \
     mounted `noexec`: set TMPDIR to another directory",
    env::temp_dir().display()
)]
pub struct TooSmall;

impl Host {
    /// Looks at this computer. There are at most `jobs` processors, if given.
    ///
    /// # Errors
    /// If there is too little memory.
    pub fn look(jobs: Option<usize>) -> Result<Host, TooSmall> {
        // Shared memory is faster than a disk, but a container often has 64 MB of it, mounted `noexec`.
        let places = [PathBuf::from("/dev/shm"), env::temp_dir()];
        let rooms = places.map(|place| (machines(&place), place));
        let best = rooms.into_iter().reduce(|shared, disk| match shared.0 {
            0 => disk,
            _ => shared,
        });
        let (room, memory) = best.filter(|(room, _)| *room > 0).ok_or(TooSmall)?;
        let mut processors = processors();
        processors.truncate(jobs.unwrap_or(usize::MAX).clamp(1, room));
        Ok(Host { processors, memory })
    }
}

/// How many machines fit in a file system. The kernel maps its memory as executable, which `noexec` forbids.
fn machines(place: &Path) -> usize {
    let unfit = FsFlags::ST_NOEXEC | FsFlags::ST_RDONLY;
    let usable = statvfs(place).ok().filter(|found| !found.flags().intersects(unfit));
    let free = usable.map(|found| found.blocks_available() * found.fragment_size());
    usize::try_from(free.unwrap_or(0) / MACHINE).unwrap_or(usize::MAX)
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
