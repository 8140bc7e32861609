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

#![allow(unsafe_code, reason = "seccomp and code between fork and exec have no safe interface")]

use nix::cmsg_space;
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::prctl::set_no_new_privs;
use nix::sys::socket::{ControlMessageOwned, MsgFlags, recvmsg};
use std::fs;
use std::io::{self, IoSliceMut};
use std::os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

const CALLS: [libc::c_long; 4] =
    [libc::SYS_fsync, libc::SYS_fdatasync, libc::SYS_msync, libc::SYS_syncfs];

/// The syncs of a process that wait for an answer.
#[derive(Debug)]
pub struct Syncs {
    listener: OwnedFd,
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

/// Intercepts the syncs of the process that a command will start. Pass the result to
/// [`Syncs::of_child`] when it has started.
pub(super) fn intercept(command: &mut Command) -> io::Result<UnixStream> {
    intercept_with(command, libc::SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV)
}

/// Does without the flag `uninterruptible` if the kernel does not know it.
fn intercept_with(command: &mut Command, uninterruptible: libc::c_ulong) -> io::Result<UnixStream> {
    let (ours, theirs) = UnixStream::pair()?;
    let filter = filter();
    let install = move || -> io::Result<()> {
        set_no_new_privs()?;
        let program =
            libc::sock_fprog { len: filter.len() as u16, filter: filter.as_ptr().cast_mut() };
        for more in [uninterruptible, 0] {
            let (mode, flags) =
                (libc::SECCOMP_SET_MODE_FILTER, libc::SECCOMP_FILTER_FLAG_NEW_LISTENER | more);
            // SAFETY: the program and its instructions live until the call returns.
            let listener =
                unsafe { libc::syscall(libc::SYS_seccomp, mode, flags, &raw const program) };
            if listener >= 0 {
                return send(theirs.as_raw_fd(), listener as RawFd, u8::from(more == 0));
            }
        }
        // Where the kernel refuses it, the process runs all the same.
        Ok(())
    };
    // SAFETY: between fork and exec it only makes system calls, and allocates nothing.
    unsafe { command.pre_exec(install) };
    Ok(ours)
}

/// Notifies the tester of each of [`CALLS`], and allows the others.
fn filter() -> [libc::sock_filter; 7] {
    let step = |code: u32, jt, k| libc::sock_filter { code: code as u16, jt, jf: 0, k };
    let load = step(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0);
    let jump = |index: usize| {
        let over = (CALLS.len() - index) as u8;
        step(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, over, CALLS[index] as u32)
    };
    let end = |action| step(libc::BPF_RET | libc::BPF_K, 0, action);
    let (allow, notify) = (end(libc::SECCOMP_RET_ALLOW), end(libc::SECCOMP_RET_USER_NOTIF));
    [load, jump(0), jump(1), jump(2), jump(3), allow, notify]
}

/// Sends a descriptor and a byte through a socket.
fn send(socket: RawFd, descriptor: RawFd, mut byte: u8) -> io::Result<()> {
    const SIZE: u32 = size_of::<RawFd>() as u32;
    let mut control = [0u64; 4];
    let mut part = libc::iovec { iov_base: (&raw mut byte).cast(), iov_len: 1 };
    // SAFETY: all pointers are to live data, and `control` has room for one descriptor.
    let sent = unsafe {
        let mut message = std::mem::zeroed::<libc::msghdr>();
        message.msg_iov = &raw mut part;
        message.msg_iovlen = 1;
        message.msg_control = control.as_mut_ptr().cast();
        message.msg_controllen = libc::CMSG_SPACE(SIZE) as _;
        let header = libc::CMSG_FIRSTHDR(&raw const message);
        (*header).cmsg_level = libc::SOL_SOCKET;
        (*header).cmsg_type = libc::SCM_RIGHTS;
        (*header).cmsg_len = libc::CMSG_LEN(SIZE) as _;
        libc::CMSG_DATA(header).cast::<RawFd>().write_unaligned(descriptor);
        libc::sendmsg(socket, &raw const message, 0)
    };
    Errno::result(sent)?;
    Ok(())
}

impl Syncs {
    /// Those of a child that has started. None if the kernel refused to intercept them.
    pub(super) fn of_child(socket: &UnixStream) -> io::Result<Option<Syncs>> {
        let (mut byte, mut control) = ([0], cmsg_space!(RawFd));
        let mut parts = [IoSliceMut::new(&mut byte)];
        let flags = MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_CMSG_CLOEXEC;
        let received = recvmsg::<()>(socket.as_raw_fd(), &mut parts, Some(&mut control), flags);
        let message = match received {
            Err(Errno::EAGAIN) => return Ok(None),
            received => received?,
        };
        if message.bytes == 0 {
            return Ok(None);
        }
        let first = message.cmsgs()?.next();
        match first {
            Some(ControlMessageOwned::ScmRights(descriptors)) if descriptors.len() == 1 => {
                // SAFETY: the kernel has just given us this descriptor.
                let listener = unsafe { OwnedFd::from_raw_fd(descriptors[0]) };
                let can_block = linux_version().is_some_and(|version| version >= (6, 12));
                Ok(Some(Syncs { listener, are_interruptible: byte == [1], can_block }))
            }
            _ => Err(io::Error::other("the process sent no descriptor")),
        }
    }

    /// Asks the kernel to run the calling thread as soon as a sync waits, on the same CPU. Older kernels refuse.
    pub(crate) fn receive_promptly(&self) {
        /// `SECCOMP_IOCTL_NOTIF_SET_FLAGS` with `SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP`.
        const SAME_CPU: (libc::Ioctl, u64) = (0x4008_2104, 1);
        /// The shortest time slice, in nanoseconds. It gives the earliest deadline.
        const SLICE: u64 = 100_000;
        // SAFETY: the ioctl takes a number, and the attributes are plain data of C that outlives the call.
        unsafe {
            libc::ioctl(self.listener.as_raw_fd(), SAME_CPU.0, SAME_CPU.1);
            let mut attributes = std::mem::zeroed::<libc::sched_attr>();
            attributes.size = size_of::<libc::sched_attr>() as u32;
            attributes.sched_nice = libc::getpriority(libc::PRIO_PROCESS, 0);
            attributes.sched_runtime = SLICE;
            libc::syscall(libc::SYS_sched_setattr, 0, &raw const attributes, 0);
        }
    }

    /// Waits for the next sync. None if all processes have exited.
    pub(crate) fn next(&self) -> Option<Result<Sync, Interrupted>> {
        // `poll` would not notice a sync that was interrupted at once.
        while self.can_block || self.events(PollTimeout::NONE).contains(PollFlags::POLLIN) {
            // SAFETY: plain data of C, which the kernel wants to be zero.
            let mut call = unsafe { std::mem::zeroed::<libc::seccomp_notif>() };
            match self.control(libc::SECCOMP_IOCTL_NOTIF_RECV, &mut call) {
                Ok(()) => {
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
        self.answer(sync, 0, libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32)
    }

    /// Lets a sync fail (EIO). False if its thread does not wait any more.
    pub fn refuse(&self, sync: Sync) -> bool {
        self.answer(sync, -libc::EIO, 0)
    }

    fn answer(&self, sync: Sync, error: i32, flags: u32) -> bool {
        let mut answer = libc::seccomp_notif_resp { id: sync.id, val: 0, error, flags };
        self.control(libc::SECCOMP_IOCTL_NOTIF_SEND, &mut answer).is_ok()
    }

    fn control<T>(&self, request: libc::Ioctl, data: &mut T) -> nix::Result<()> {
        // SAFETY: each request is called with the data that it wants.
        let result = unsafe { libc::ioctl(self.listener.as_raw_fd(), request, &raw mut *data) };
        Errno::result(result).map(drop)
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
        let socket = intercept_with(command.arg(file.path()), UNKNOWN).unwrap();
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
