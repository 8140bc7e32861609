//! Processes and threads: fork, exit, wait, scheduling and the environment.

use chaos_node::Nanos;
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, fcntl};
use nix::sched::{CpuSet, sched_setaffinity};
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::{SigHandler, Signal, signal};
use nix::unistd::{Pid, chdir, getppid, setsid};
use std::io;
use std::mem::zeroed;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Command, ExitStatus};

/// How many threads this process has. One if `/proc` is not mounted.
pub fn thread_count() -> usize {
    std::fs::read_dir("/proc/self/task").map_or(1, Iterator::count)
}

fn require_single_thread() -> io::Result<()> {
    match thread_count() {
        1 => Ok(()),
        threads => Err(io::Error::other(format!("{threads} threads run already"))),
    }
}

/// Sets environment variables. Fails if there is another thread.
pub fn set_env<'a>(variables: impl IntoIterator<Item = (&'a str, &'a str)>) -> io::Result<()> {
    require_single_thread()?;
    for (name, value) in variables {
        // SAFETY: there is no other thread.
        unsafe { std::env::set_var(name, value) };
    }
    Ok(())
}

/// Removes an environment variable. Fails if there is another thread.
pub fn remove_env(name: &str) -> io::Result<()> {
    require_single_thread()?;
    // SAFETY: there is no other thread.
    unsafe { std::env::remove_var(name) };
    Ok(())
}

/// Returns the child's id in the parent, and None in the child. Fails if there is another thread.
pub fn fork(new_pid_namespace: bool) -> io::Result<Option<Pid>> {
    require_single_thread()?;
    let flags = (libc::SIGCHLD | libc::CLONE_NEWPID) as libc::c_ulong;
    // SAFETY: the only thread continues in both processes. Without a new stack, `clone` is a fork.
    let pid = Errno::result(unsafe {
        if new_pid_namespace {
            libc::syscall(libc::SYS_clone, flags, 0, 0, 0, 0) as i32
        } else {
            libc::fork()
        }
    })?;
    Ok((pid != 0).then(|| Pid::from_raw(pid)))
}

/// Like [`fork`], but the new process is a child of this one's parent.
pub fn fork_sibling() -> io::Result<Option<Pid>> {
    // musl would keep the id of the old thread.
    if !cfg!(target_env = "gnu") {
        return Err(io::ErrorKind::Unsupported.into());
    }
    require_single_thread()?;
    let flags = (libc::SIGCHLD | libc::CLONE_PARENT) as libc::c_ulong;
    // SAFETY: as in `fork`.
    let pid = Errno::result(unsafe { libc::syscall(libc::SYS_clone, flags, 0, 0, 0, 0) })?;
    Ok((pid != 0).then(|| Pid::from_raw(pid as i32)))
}

/// Exits without running exit handlers or flushing buffers.
pub fn exit_now(code: u8) -> ! {
    // SAFETY: no code of this program runs afterwards.
    unsafe { libc::_exit(code.into()) }
}

/// Starts the process in a session of its own, whose controlling terminal is its standard input.
pub fn control_terminal(command: &mut Command) {
    let take = || {
        setsid()?;
        // SAFETY: `TIOCSCTTY` takes a number.
        Errno::result(unsafe { libc::ioctl(libc::STDIN_FILENO, libc::TIOCSCTTY, 0) })?;
        Ok(())
    };
    // SAFETY: between fork and exec it only makes system calls.
    unsafe { command.pre_exec(take) };
}

/// Sets the size of a terminal, which signals its foreground job.
pub fn resize_terminal(terminal: BorrowedFd<'_>, rows: u16, columns: u16) -> io::Result<()> {
    let size = libc::winsize { ws_row: rows, ws_col: columns, ws_xpixel: 0, ws_ypixel: 0 };
    // SAFETY: `TIOCSWINSZ` reads a `winsize`.
    Errno::result(unsafe { libc::ioctl(terminal.as_raw_fd(), libc::TIOCSWINSZ, &raw const size) })?;
    Ok(())
}

/// In a forked child: leaves the terminal's session, lets the kernel reap children, and closes all descriptors but
/// `kept`, which is the only inherited one that `work` may use. Exits after `work`.
pub fn daemonize(kept: &OwnedFd, work: impl FnOnce()) -> ! {
    let _ = setsid();
    let _ = chdir("/");
    // SAFETY: no handler is installed, so none can misbehave.
    let _ = unsafe { signal(Signal::SIGCHLD, SigHandler::SigIgn) };
    let kept = kept.as_raw_fd() as libc::c_uint;
    let below = kept.checked_sub(1).map(|last| (0, last));
    for (first, last) in below.into_iter().chain([(kept + 1, libc::c_uint::MAX)]) {
        // SAFETY: the owners of these descriptors never run again.
        unsafe { libc::syscall(libc::SYS_close_range, first, last, 0) };
    }
    work();
    exit_now(0)
}

/// Has the kernel kill the child when the thread that starts it ends.
pub fn die_with_parent(command: &mut Command) {
    let parent = Pid::this();
    let promise = move || {
        set_pdeathsig(Signal::SIGKILL)?;
        // A parent that died before this call sends no signal any more.
        if getppid() == parent { Ok(()) } else { Err(Errno::ESRCH.into()) }
    };
    // SAFETY: system calls alone, which are safe between fork and exec.
    unsafe { command.pre_exec(promise) };
}

/// Restricts the process that a command will start to one CPU.
pub fn pin_to_cpu(command: &mut Command, cpu: usize) -> io::Result<()> {
    let mut only = CpuSet::new();
    only.set(cpu)?;
    // SAFETY: it makes one system call and allocates nothing.
    unsafe { command.pre_exec(move || Ok(sched_setaffinity(Pid::from_raw(0), &only)?)) };
    Ok(())
}

/// Gives the process that a command will start these files as its descriptors 3, 4 and so on. The command keeps them
/// open until it is dropped.
pub fn pass_descriptors(command: &mut Command, files: &[BorrowedFd<'_>]) -> io::Result<()> {
    const FIRST: RawFd = 3;
    let above = |file| {
        let new = fcntl(file, FcntlArg::F_DUPFD_CLOEXEC(FIRST + files.len() as RawFd))?;
        // SAFETY: the descriptor is new, and has no other owner.
        Ok(unsafe { OwnedFd::from_raw_fd(new) })
    };
    let files = files.iter().map(above).collect::<io::Result<Vec<_>>>()?;
    let place = move || {
        for (number, file) in (FIRST..).zip(&files) {
            // SAFETY: what the child had under that number is not used before `exec`.
            Errno::result(unsafe { libc::dup2(file.as_raw_fd(), number) })?;
        }
        Ok(())
    };
    // SAFETY: system calls alone, which are safe between fork and exec.
    unsafe { command.pre_exec(place) };
    Ok(())
}

/// Waits for a child to exit. Returns its status and its CPU time.
pub fn reap(pid: Pid) -> (ExitStatus, Nanos) {
    // SAFETY: plain data of C, for which zeros are valid.
    let (mut status, mut usage) = (0, unsafe { zeroed::<libc::rusage>() });
    // SAFETY: both pointers are to live data of the right kind.
    let mut wait = || unsafe { libc::wait4(pid.as_raw(), &raw mut status, 0, &raw mut usage) };
    while Errno::result(wait()) == Err(Errno::EINTR) {}
    let time = |value: libc::timeval| {
        Nanos::from_secs(value.tv_sec as u64) + Nanos::from_micros(value.tv_usec as u64)
    };
    (ExitStatus::from_raw(status), time(usage.ru_utime) + time(usage.ru_stime))
}

/// Whether the kernel has `close_range`, and no filter denies it.
pub fn has_close_range() -> bool {
    // SAFETY: the call takes numbers only, and no descriptor is that high.
    unsafe { libc::syscall(libc::SYS_close_range, u32::MAX, u32::MAX, 0) == 0 }
}

/// The nice value of the calling thread.
pub fn niceness() -> i32 {
    // SAFETY: the call takes numbers only.
    unsafe { libc::getpriority(libc::PRIO_PROCESS, 0) }
}

/// Gives the calling thread a nice value and the shortest time slice, and with it the earliest deadline.
pub fn schedule_promptly(nice: i32) -> nix::Result<()> {
    const SHORTEST_SLICE_NS: u64 = 100_000;
    // SAFETY: plain data of C, for which zeros are valid.
    let mut attributes = unsafe { zeroed::<libc::sched_attr>() };
    attributes.size = size_of::<libc::sched_attr>() as u32;
    attributes.sched_policy = libc::SCHED_OTHER as u32;
    attributes.sched_nice = nice;
    attributes.sched_runtime = SHORTEST_SLICE_NS;
    // SAFETY: the attributes outlive the call.
    Errno::result(unsafe { libc::syscall(libc::SYS_sched_setattr, 0, &raw const attributes, 0) })
        .map(drop)
}

/// A descriptor that refers to a process.
pub struct PidFd(OwnedFd);

impl AsFd for PidFd {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

impl From<PidFd> for OwnedFd {
    fn from(process: PidFd) -> OwnedFd {
        process.0
    }
}

impl PidFd {
    pub fn open(pid: i32) -> nix::Result<PidFd> {
        // SAFETY: the call takes numbers only, and returns a descriptor that nothing else owns.
        unsafe {
            let new = Errno::result(libc::syscall(libc::SYS_pidfd_open, pid, 0))?;
            Ok(PidFd(OwnedFd::from_raw_fd(new as RawFd)))
        }
    }

    /// Copies one of the process's descriptors into this process.
    pub fn duplicate(&self, theirs: RawFd) -> nix::Result<OwnedFd> {
        // SAFETY: as in `open`.
        unsafe {
            let new = libc::syscall(libc::SYS_pidfd_getfd, self.0.as_raw_fd(), theirs, 0);
            Ok(OwnedFd::from_raw_fd(Errno::result(new)? as RawFd))
        }
    }
}
