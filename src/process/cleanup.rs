//! Leaves nothing behind, however the tester ends: no process, no file.
//!
//! `kill -9` gives the tester no chance to clean up, so something else has to notice its end:
//!
//! * A [`Watchdog`], which waits for the tester's end. If the nodes' files are on a disk, it then
//!   removes them.
//! * With namespaces, the watchdog is the first process of the PID namespace that all nodes live
//!   in. When it exits, the kernel kills the rest of that namespace, however deep it forked.
//! * On loopback, the kernel kills each node when its parent thread ends ([`die_with_parent`]).

#![allow(unsafe_code, reason = "clone, close_range and code before exec have no safe interface")]

use super::family::children;
use super::namespaces::Netns;
use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::sys::prctl::{set_name, set_pdeathsig};
use nix::sys::signal::{SigHandler, Signal, kill, signal};
use nix::sys::wait::waitpid;
use nix::unistd::{Pid, chdir, getppid, pipe2, read, setsid};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

/// A child process that waits for the tester's end, which closes the only other end of its pipe.
/// Dropping this has the same effect.
#[derive(Debug)]
pub(super) struct Watchdog {
    pid: Pid,
    pipe: Option<OwnedFd>,
}

impl Watchdog {
    /// Starts one, as the first process of a new PID namespace if wanted. At the end it removes a
    /// folder, which need not exist yet. There must be no other thread.
    pub(super) fn start(pid_namespace: bool, folder: Option<&Path>) -> io::Result<Watchdog> {
        let (watched, pipe) = pipe2(OFlag::O_CLOEXEC)?;
        let flags = libc::SIGCHLD | if pid_namespace { libc::CLONE_NEWPID } else { 0 };
        // SAFETY: without a new stack this is a fork; the only thread there is goes on in both.
        let pid = unsafe { libc::syscall(libc::SYS_clone, flags as libc::c_ulong, 0, 0, 0, 0) };
        match Errno::result(pid)? {
            0 => {
                drop(pipe);
                watch(&watched, folder);
                // SAFETY: ends this process at once, without the tester's exit handlers.
                unsafe { libc::_exit(0) }
            }
            pid => Ok(Watchdog { pid: Pid::from_raw(pid as i32), pipe: Some(pipe) }),
        }
    }

    /// The PID namespace that it is in.
    pub(super) fn namespace(&self) -> io::Result<OwnedFd> {
        File::open(format!("/proc/{}/ns/pid", self.pid)).map(OwnedFd::from)
    }

    /// Kills the processes that left their node's process group and outlived it, and their
    /// children, and so on: all that live in this network namespace. The kernel makes orphans
    /// children of the namespace's first process, which has no others.
    pub(super) fn kill_orphans(&self, home: &Netns) {
        // Each round kills one generation.
        const ROUNDS: usize = 200;
        for _ in 0..ROUNDS {
            // A process that ends leaves its namespace before it closes its ports and files.
            if children(self.pid.as_raw()).into_iter().all(|pid| home.holds(pid) == Some(false)) {
                return;
            }
            for pid in self.orphans(home) {
                let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
            }
            sleep(Duration::from_millis(1));
        }
    }

    /// The processes in this network namespace that outlived their parents.
    pub(super) fn orphans(&self, home: &Netns) -> Vec<i32> {
        let mut orphans = children(self.pid.as_raw());
        orphans.retain(|pid| home.holds(*pid) == Some(true));
        orphans
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        drop(self.pipe.take());
        let _ = waitpid(self.pid, None);
    }
}

/// Waits until the pipe's other end is closed, and cleans up. A session of its own spares it the
/// signals of the tester's terminal.
fn watch(pipe: &OwnedFd, folder: Option<&Path>) {
    let _ = set_name(c"chaos-watchdog");
    let _ = setsid();
    let _ = chdir("/");
    // SAFETY: no handler is installed, so none can misbehave.
    let _ = unsafe { signal(Signal::SIGCHLD, SigHandler::SigIgn) };
    close_all_but(pipe);
    let mut nothing = [0u8; 1];
    while matches!(read(pipe, &mut nothing), Ok(1) | Err(Errno::EINTR)) {}
    let Some(folder) = folder else { return };
    // Only the first process of a PID namespace has this number, and it reaches no process outside.
    if Pid::this() == Pid::from_raw(1) {
        let _ = kill(Pid::from_raw(-1), Signal::SIGKILL);
    }
    remove(folder);
}

fn close_all_but(kept: &OwnedFd) {
    let kept = kept.as_raw_fd() as libc::c_uint;
    for (first, last) in [(0, kept.wrapping_sub(1)), (kept + 1, libc::c_uint::MAX)] {
        if first <= last && (first, kept) != (0, 0) {
            // SAFETY: this process is a copy that owns nothing but `kept`.
            unsafe { libc::syscall(libc::SYS_close_range, first, last, 0) };
        }
    }
}

/// Removes a folder. Nodes die at the same moment, and may still create files in it.
fn remove(folder: &Path) {
    for _ in 0..1_000 {
        match fs::remove_dir_all(folder) {
            Err(error) if error.kind() != ErrorKind::NotFound => sleep(Duration::from_millis(10)),
            _ => return,
        }
    }
}

/// Has the kernel kill the child when the thread that starts it ends.
pub(crate) fn die_with_parent(command: &mut Command) {
    let parent = Pid::this();
    let promise = move || {
        set_pdeathsig(Signal::SIGKILL)?;
        // A parent that died before this call sends no signal any more.
        if getppid() == parent { Ok(()) } else { Err(Errno::ESRCH.into()) }
    };
    // SAFETY: system calls alone, which are safe between fork and exec.
    unsafe { command.pre_exec(promise) };
}
