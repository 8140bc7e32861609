//! A pseudo-terminal as the standard output of a process.

use chaos_backend_sys::process::resize_terminal;
use nix::fcntl::OFlag;
use nix::pty::{posix_openpt, ptsname_r, unlockpt};
use nix::sys::termios::{SetArg, cfmakeraw, tcgetattr, tcsetattr};
use nix::unistd::Gid;
use std::fs::{File, Permissions};
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt, fchown};

/// Returns the non-blocking reading end, and the writing end. Bytes pass unchanged, and it controls no process.
pub(crate) fn open() -> io::Result<(OwnedFd, File)> {
    let master =
        posix_openpt(OFlag::O_RDWR | OFlag::O_NOCTTY | OFlag::O_NONBLOCK | OFlag::O_CLOEXEC)
            .map_err(|error| {
                io::Error::other(format!("no pseudo-terminal for its log: `/dev/ptmx`: {error}"))
            })?;
    unlockpt(&master)?;
    let slave =
        File::options().write(true).custom_flags(libc::O_NOCTTY).open(ptsname_r(&master)?)?;
    resize_terminal(slave.as_fd(), 24, 200)?;
    let mut settings = tcgetattr(&slave)?;
    cfmakeraw(&mut settings);
    tcsetattr(&slave, SetArg::TCSANOW, &settings)?;
    // A container gives it to its user, which fails while the group `tty` is unmapped in our user namespace.
    let _ = slave
        .set_permissions(Permissions::from_mode(0o600))
        .and_then(|()| fchown(&slave, None, Some(Gid::effective().as_raw())));
    Ok((master.into(), slave))
}
