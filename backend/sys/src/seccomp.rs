//! Seccomp user notification: chosen system calls of a child wait until this process responds.

use super::descriptors;
use nix::errno::Errno;
use nix::sys::prctl::set_no_new_privs;
use nix::sys::socket::MsgFlags;
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::Command;

/// Intercepts `calls` in the process that a command will start, without `optional_flags` if the kernel does not know
/// them. Pass the result to [`Listener::of_child`] when the process has started.
pub fn intercept(
    command: &mut Command,
    calls: &[libc::c_long],
    optional_flags: libc::c_ulong,
) -> io::Result<UnixStream> {
    let (ours, theirs) = UnixStream::pair()?;
    let filter = filter(calls);
    let install = move || -> io::Result<()> {
        let program =
            libc::sock_fprog { len: filter.len() as u16, filter: filter.as_ptr().cast_mut() };
        // With CAP_SYS_ADMIN, setuid programs such as `sudo` can stay what they are.
        for is_restricted in [false, true] {
            if is_restricted {
                set_no_new_privs()?;
            }
            for more in [optional_flags, 0] {
                let (mode, flags) =
                    (libc::SECCOMP_SET_MODE_FILTER, libc::SECCOMP_FILTER_FLAG_NEW_LISTENER | more);
                // SAFETY: the program and its instructions live until the call returns.
                let listener =
                    unsafe { libc::syscall(libc::SYS_seccomp, mode, flags, &raw const program) };
                if listener >= 0 {
                    return send(theirs.as_raw_fd(), listener as RawFd, u8::from(more != 0));
                }
            }
        }
        // Where the kernel refuses it, the process runs all the same.
        Ok(())
    };
    // SAFETY: between fork and exec it only makes system calls, and allocates nothing.
    unsafe { command.pre_exec(install) };
    Ok(ours)
}

/// Notifies the listener of each of `calls`, and allows the others.
fn filter(calls: &[libc::c_long]) -> Vec<libc::sock_filter> {
    let step = |code: u32, jt, k| libc::sock_filter { code: code as u16, jt, jf: 0, k };
    let load = step(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0);
    let jumps = calls.iter().enumerate().map(|(index, call)| {
        step(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, (calls.len() - index) as u8, *call as u32)
    });
    let ends = [libc::SECCOMP_RET_ALLOW, libc::SECCOMP_RET_USER_NOTIF]
        .map(|action| step(libc::BPF_RET | libc::BPF_K, 0, action));
    [load].into_iter().chain(jumps).chain(ends).collect()
}

/// Sends a descriptor and a byte through a socket. Unlike the `sendmsg` of nix it does not allocate.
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

/// Receives the intercepted calls of a process and its children.
#[derive(Debug)]
pub struct Listener(OwnedFd);

impl Listener {
    /// That of a child that has started, and whether it has the optional flags. None if the kernel refused the filter.
    pub fn of_child(socket: &UnixStream) -> io::Result<Option<(Listener, bool)>> {
        let mut byte = [0];
        match descriptors::receive(socket.as_fd(), &mut byte, MsgFlags::MSG_DONTWAIT) {
            Err(Errno::EAGAIN) => Ok(None),
            received => Ok(received?.1.pop().map(|file| (Listener(file), byte == [1]))),
        }
    }

    /// Asks the kernel to wake the receiver on the CPU of the caller. Older kernels refuse.
    pub fn wake_on_same_cpu(&self) -> nix::Result<()> {
        /// `SECCOMP_IOCTL_NOTIF_SET_FLAGS` with `SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP`.
        const SAME_CPU: (libc::Ioctl, u64) = (0x4008_2104, 1);
        // SAFETY: the ioctl takes a number.
        Errno::result(unsafe { libc::ioctl(self.0.as_raw_fd(), SAME_CPU.0, SAME_CPU.1) }).map(drop)
    }

    /// Waits for the next call.
    pub fn receive(&self) -> nix::Result<libc::seccomp_notif> {
        // SAFETY: plain data of C, which the kernel wants to be zero.
        let mut call = unsafe { std::mem::zeroed::<libc::seccomp_notif>() };
        self.control(libc::SECCOMP_IOCTL_NOTIF_RECV, &mut call).map(|()| call)
    }

    /// Lets a call continue, or fails it.
    pub fn respond(&self, id: u64, result: nix::Result<()>) -> nix::Result<()> {
        let (error, flags) = match result {
            Ok(()) => (0, libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32),
            Err(error) => (-(error as i32), 0),
        };
        let mut response = libc::seccomp_notif_resp { id, val: 0, error, flags };
        self.control(libc::SECCOMP_IOCTL_NOTIF_SEND, &mut response)
    }

    /// Makes a call return 0 without executing it.
    pub fn complete(&self, id: u64) -> nix::Result<()> {
        let mut response = libc::seccomp_notif_resp { id, val: 0, error: 0, flags: 0 };
        self.control(libc::SECCOMP_IOCTL_NOTIF_SEND, &mut response)
    }

    fn control<T>(&self, request: libc::Ioctl, data: &mut T) -> nix::Result<()> {
        // SAFETY: each request is called with the data that it wants.
        let result = unsafe { libc::ioctl(self.0.as_raw_fd(), request, &raw mut *data) };
        Errno::result(result).map(drop)
    }
}

impl AsFd for Listener {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}
