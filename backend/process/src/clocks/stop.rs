//! Traces a process for a moment, and may stop all its threads.

use nix::errno::Errno;
use nix::sys::ptrace::{Options, getregs, interrupt, seize};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid};
use nix::unistd::Pid;
use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

/// A process that waits for its child to start a program cannot be stopped.
const PATIENCE: Duration = Duration::from_millis(100);
const GLANCE: Duration = Duration::from_micros(20);

/// Calls `work` while no thread of the process runs, with the addresses at which they stand.
///
/// A thread of ours is their tracer. When it ends, the kernel lets all of them go on, and gives them
/// the signals that came meanwhile.
pub(super) fn while_stopped<R: Send>(
    pid: i32,
    work: impl FnOnce(&[u64]) -> io::Result<R> + Send,
) -> io::Result<R> {
    in_thread(|| work(&stop(pid)?))
}

/// Calls `work` as the tracer of a process, which runs on.
pub(super) fn while_traced(
    pid: i32,
    work: impl FnOnce() -> io::Result<()> + Send,
) -> io::Result<()> {
    in_thread(|| {
        seize(Pid::from_raw(pid), Options::empty())?;
        work()
    })
}

fn in_thread<R: Send>(tracer: impl FnOnce() -> io::Result<R> + Send) -> io::Result<R> {
    let thread = || (fs::canonicalize("/proc/thread-self"), tracer());
    let ended = scope(|scope| scope.spawn(thread).join());
    let (folder, result) =
        ended.map_err(|_| io::Error::other("a panic while a process was traced"))?;
    // A thread can be joined before it lets go. Until then, the next tracer would be refused, and the
    // stop of a node would look like its end.
    let end = Instant::now() + PATIENCE;
    while folder.as_ref().is_ok_and(|folder| folder.exists()) && Instant::now() < end {
        sleep(GLANCE);
    }
    result
}

/// Stops all threads. None can start another one as soon as all are stopped.
fn stop(pid: i32) -> io::Result<Vec<u64>> {
    let (mut known, mut addresses) = (BTreeSet::new(), Vec::new());
    let end = Instant::now() + PATIENCE;
    loop {
        let mut new = threads(pid)?;
        new.retain(|thread| known.insert(*thread));
        if new.is_empty() {
            return Ok(addresses);
        }
        for thread in &new {
            match seize(*thread, Options::empty()).and_then(|()| interrupt(*thread)) {
                // It has just ended.
                Err(Errno::ESRCH) => {}
                result => result?,
            }
        }
        for thread in new {
            wait(thread, end)?;
            addresses.extend(getregs(thread).map(|registers| registers.rip));
        }
    }
}

fn threads(pid: i32) -> io::Result<Vec<Pid>> {
    let entries = fs::read_dir(format!("/proc/{pid}/task"))?.flatten();
    let numbers = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    Ok(numbers.map(Pid::from_raw).collect())
}

/// Waits until a thread has stopped or ended. Leaves the event as it is, because the kernel would
/// forget the signal that stopped it.
fn wait(thread: Pid, end: Instant) -> io::Result<()> {
    let events = WaitPidFlag::WSTOPPED | WaitPidFlag::WEXITED | WaitPidFlag::__WALL;
    let flags = events | WaitPidFlag::WNOWAIT | WaitPidFlag::WNOHANG;
    while waitid(Id::Pid(thread), flags) == Ok(WaitStatus::StillAlive) {
        if Instant::now() > end {
            return Err(io::ErrorKind::TimedOut.into());
        }
        sleep(GLANCE);
    }
    Ok(())
}
