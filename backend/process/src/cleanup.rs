//! Leaves nothing behind, however the tester ends: no process, no file.
//!
//! `kill -9` gives the tester no chance to clean up, so something else has to notice its end:
//!
//! * A [`Watchdog`], which waits for the tester's end. If the nodes' files are on a disk, it then
//!   removes them.
//! * With namespaces, the watchdog is the first process of the PID namespace that all nodes live
//!   in. When it exits, the kernel kills the rest of that namespace, however deep it forked.
//! * On loopback, the kernel kills each node when its parent thread ends (`sys::process::die_with_parent`).

use crate::family::children;
use crate::namespaces::Netns;
use chaos_backend_sys::process::{daemonize, fork};
use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::sys::prctl::set_name;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::waitpid;
use nix::unistd::{Pid, pipe2, read};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::fd::OwnedFd;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

/// A child process that waits for the tester's end, which closes the only other end of its pipe.
/// Dropping this has the same effect.
#[derive(Debug)]
pub(crate) struct Watchdog {
    pid: Pid,
    pipe: Option<OwnedFd>,
}

impl Watchdog {
    /// Starts one, as the first process of a new PID namespace if wanted. At the end it removes a
    /// folder, which need not exist yet. There must be no other thread.
    pub(crate) fn start(pid_namespace: bool, folder: Option<&Path>) -> io::Result<Watchdog> {
        let (watched, pipe) = pipe2(OFlag::O_CLOEXEC)?;
        let Some(pid) = fork(pid_namespace)? else {
            drop(pipe);
            daemonize(&watched, || watch(&watched, folder))
        };
        Ok(Watchdog { pid, pipe: Some(pipe) })
    }

    /// The PID namespace that it is in.
    pub(crate) fn namespace(&self) -> io::Result<OwnedFd> {
        File::open(format!("/proc/{}/ns/pid", self.pid)).map(OwnedFd::from)
    }

    /// Kills the processes that left their node's process group and outlived it, and their
    /// children, and so on: all that live in this network namespace. The kernel makes orphans
    /// children of the namespace's first process, which has no others. False if some are left.
    pub(crate) fn kill_orphans(&self, home: &Netns) -> bool {
        // Each round kills one generation.
        const ROUNDS: usize = 200;
        for _ in 0..ROUNDS {
            // A process that ends leaves its namespace before it closes its ports and files.
            if children(self.pid.as_raw()).into_iter().all(|pid| home.holds(pid) == Some(false)) {
                return true;
            }
            for pid in self.orphans(home) {
                let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
            }
            sleep(Duration::from_millis(1));
        }
        false
    }

    /// The processes in this network namespace that outlived their parents.
    pub(crate) fn orphans(&self, home: &Netns) -> Vec<i32> {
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

/// Waits until the pipe's other end is closed, and cleans up.
fn watch(pipe: &OwnedFd, folder: Option<&Path>) {
    let _ = set_name(c"chaos-watchdog");
    let mut nothing = [0u8; 1];
    while matches!(read(pipe, &mut nothing), Ok(1) | Err(Errno::EINTR)) {}
    let Some(folder) = folder else { return };
    // Only the first process of a PID namespace has this number, and it reaches no process outside.
    if Pid::this() == Pid::from_raw(1) {
        let _ = kill(Pid::from_raw(-1), Signal::SIGKILL);
    }
    remove(folder);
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
