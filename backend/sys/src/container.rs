//! System calls for containers.

#![allow(unsafe_code, reason = "these have no safe interface")]

use nix::errno::Errno;
use nix::sys::signal::{SigHandler, Signal, signal};
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::path::PathBuf;

/// Docker's default set, without `MKNOD`: `CHOWN`, `DAC_OVERRIDE`, `FOWNER`, `FSETID`, `KILL`, `SETGID`, `SETUID`,
/// `SETPCAP`, `NET_BIND_SERVICE`, `NET_RAW`, `SYS_CHROOT`, `AUDIT_WRITE` and `SETFCAP`.
const CAPABILITIES: [libc::c_ulong; 13] = [0, 1, 3, 4, 5, 6, 7, 8, 10, 13, 18, 29, 31];

/// Programs that this process executes get no other capabilities.
pub fn limit_capabilities() -> nix::Result<()> {
    for capability in (0..64).filter(|it| !CAPABILITIES.contains(it)) {
        // SAFETY: the call takes numbers only.
        match Errno::result(unsafe { libc::prctl(libc::PR_CAPBSET_DROP, capability, 0, 0, 0) }) {
            // The kernel knows no more.
            Err(Errno::EINVAL) => break,
            dropped => _ = dropped?,
        }
    }
    Ok(())
}

/// Gives a signal its default action.
pub fn reset_signal(number: Signal) {
    // SAFETY: no handler is installed.
    let _ = unsafe { signal(number, SigHandler::SigDfl) };
}

/// Makes a block device of a file, and returns its path.
pub fn attach_loop(file: &File) -> io::Result<PathBuf> {
    const SET_FD: u32 = 0x4c00;
    const GET_FREE: u32 = 0x4c82;
    let control = File::open("/dev/loop-control")?;
    // SAFETY: the request has no argument.
    let number = Errno::result(unsafe { libc::ioctl(control.as_raw_fd(), GET_FREE as _) })?;
    let path = PathBuf::from(format!("/dev/loop{number}"));
    let device = File::open(&path)?;
    // SAFETY: the request takes a descriptor.
    Errno::result(unsafe { libc::ioctl(device.as_raw_fd(), SET_FD as _, file.as_raw_fd()) })?;
    Ok(path)
}
