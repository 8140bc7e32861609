//! Intercepts the syncs of a process and its children, so that their disk can be slow or
//! broken.
//!
//! A filter of system calls (*seccomp user notification*) lets each sync wait until the tester answers.
//! It costs some microseconds for each sync, so only plans with a fault of disks have it. Writes that
//! sync by themselves (`O_SYNC`) are not seen.
//!
//! A signal never interrupts a sync on a real disk, but it can interrupt that wait, and the sync then returns
//! EINTR. Since Linux 5.19 this is only possible in the microseconds until the tester has received the call, and
//! in the kernel of exact runs not at all. So one thread should do nothing but receive.
//!
//! A process can have only one listener, so this one also responds to the `statfs` of containers with [limits](cgroup).

use crate::container::cgroup;
use chaos_backend_sys::process::{niceness, schedule_promptly};
use chaos_backend_sys::seccomp::{self, Listener};
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use std::fs;
use std::io;
use std::os::fd::{AsFd, RawFd};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::Command;

const CALLS: [libc::c_long; 4] =
    [libc::SYS_fsync, libc::SYS_fdatasync, libc::SYS_msync, libc::SYS_syncfs];

/// The syncs of a process that wait for an answer.
#[derive(Debug)]
pub struct Syncs {
    listener: Listener,
    /// A signal can interrupt a sync for as long as it waits: Linux is older than 5.19.
    pub(crate) are_interruptible: bool,
    /// A thread that waits to receive wakes up when all processes have exited: Linux is 6.12 or newer.
    can_block: bool,
}

/// A sync that waits for an answer.
#[derive(Clone, Copy, Debug)]
pub struct Sync {
    id: u64,
    /// The thread that waits.
    pub thread: u32,
    pub(crate) subject: Subject,
}

/// What a sync makes durable.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Subject {
    File(RawFd),
    /// The one that this file is on.
    FileSystem(RawFd),
    Mapping,
}

/// A signal interrupted a sync before it was received.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Interrupted;

impl Sync {
    /// The file that the call names.
    pub(crate) fn path(&self) -> Option<PathBuf> {
        let (Subject::File(file) | Subject::FileSystem(file)) = self.subject else { return None };
        fs::read_link(format!("/proc/{}/fd/{file}", self.thread)).ok()
    }
}

/// Intercepts the syncs of the process that a command will start, its `statfs`, or both. Pass the result to
/// [`Syncs::of_child`] when it has started.
pub(crate) fn intercept(
    command: &mut Command,
    syncs: bool,
    statfs: bool,
) -> io::Result<UnixStream> {
    let calls: Vec<_> =
        CALLS.into_iter().filter(|_| syncs).chain(statfs.then_some(libc::SYS_statfs)).collect();
    seccomp::intercept(command, &calls, libc::SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV)
}

impl Syncs {
    /// Those of a child that has started. None if the kernel refused to intercept them.
    pub(crate) fn of_child(socket: &UnixStream) -> io::Result<Option<Syncs>> {
        let can_block = linux_version().is_some_and(|version| version >= (6, 12));
        Ok(Listener::of_child(socket)?.map(|(listener, has_flags)| Syncs {
            listener,
            are_interruptible: !has_flags,
            can_block,
        }))
    }

    /// Asks the kernel to run the calling thread as soon as a sync waits, on the same CPU. Older kernels refuse.
    pub(crate) fn receive_promptly(&self) {
        let _ = self.listener.wake_on_same_cpu();
        let _ = schedule_promptly(niceness());
    }

    /// Waits for the next sync. None if all processes have exited.
    pub(crate) fn next(&self) -> Option<Result<Sync, Interrupted>> {
        // `poll` would not notice a sync that was interrupted at once.
        while self.can_block || self.events(PollTimeout::NONE).contains(PollFlags::POLLIN) {
            match self.listener.receive() {
                Ok(call) if libc::c_long::from(call.data.nr) == libc::SYS_statfs => {
                    let [path, result, ..] = call.data.args;
                    // Its thread may have been killed.
                    let _ = match cgroup::fake_statfs(call.pid, path, result) {
                        Ok(true) => self.listener.complete(call.id),
                        _ => self.listener.respond(call.id, Ok(())),
                    };
                }
                Ok(call) => {
                    let subject = match libc::c_long::from(call.data.nr) {
                        libc::SYS_msync => Subject::Mapping,
                        libc::SYS_syncfs => Subject::FileSystem(call.data.args[0] as RawFd),
                        _ => Subject::File(call.data.args[0] as RawFd),
                    };
                    return Some(Ok(Sync { id: call.id, thread: call.pid, subject }));
                }
                Err(Errno::EINTR) => {}
                Err(Errno::ENOENT)
                    if !self.events(PollTimeout::ZERO).contains(PollFlags::POLLHUP) =>
                {
                    return Some(Err(Interrupted));
                }
                Err(_) => return None,
            }
        }
        None
    }

    fn events(&self, timeout: PollTimeout) -> PollFlags {
        let mut ready = [PollFd::new(self.listener.as_fd(), PollFlags::POLLIN)];
        while poll(&mut ready, timeout) == Err(Errno::EINTR) {}
        ready[0].revents().unwrap_or(PollFlags::empty())
    }

    /// Lets a sync happen. False if its thread does not wait any more.
    pub fn allow(&self, sync: Sync) -> bool {
        self.listener.respond(sync.id, Ok(())).is_ok()
    }

    /// Lets a sync fail (EIO). False if its thread does not wait any more.
    pub fn refuse(&self, sync: Sync) -> bool {
        self.listener.respond(sync.id, Err(Errno::EIO)).is_ok()
    }
}

fn linux_version() -> Option<(u32, u32)> {
    let release = fs::read_to_string("/proc/sys/kernel/osrelease").ok()?;
    let mut numbers = release.split(|it: char| !it.is_ascii_digit()).map(|it| it.parse().ok());
    numbers.next()?.zip(numbers.next()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kernel_that_does_not_know_the_flag_still_intercepts() {
        const UNKNOWN: libc::c_ulong = 1 << 30;
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut command = Command::new("sync");
        let socket = seccomp::intercept(command.arg(file.path()), &CALLS, UNKNOWN).unwrap();
        let mut child = command.stderr(std::process::Stdio::null()).spawn().unwrap();
        let syncs = Syncs::of_child(&socket).unwrap().expect("a listener");
        assert!(syncs.are_interruptible);
        let sync = syncs.next().expect("a sync").expect("no signal");
        assert_eq!(sync.path(), file.path().canonicalize().ok());
        assert!(syncs.refuse(sync));
        assert!(!child.wait().unwrap().success());
        assert!(syncs.next().is_none());
    }
}
