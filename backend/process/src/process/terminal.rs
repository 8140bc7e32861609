//! A pseudo-terminal as the standard output of a node whose log is evidence.
//!
//! C, Perl, Ruby and Python buffer what they print into a pipe, so a line may arrive minutes late, or be lost in a kill.
//! On a terminal they flush each line. Standard error stays a pipe: runtimes do not buffer it, and loggers such as logrus
//! would change their format.

use nix::fcntl::OFlag;
use nix::pty::{posix_openpt, ptsname_r, unlockpt};
use nix::sys::termios::{SetArg, cfmakeraw, tcgetattr, tcsetattr};
use nix::unistd::Gid;
use std::fs::{File, Permissions};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt, fchown};

/// Returns the non-blocking reading end, and the writing end. Bytes pass unchanged, and it controls no process.
pub(super) fn open() -> io::Result<(OwnedFd, File)> {
    let master =
        posix_openpt(OFlag::O_RDWR | OFlag::O_NOCTTY | OFlag::O_NONBLOCK | OFlag::O_CLOEXEC)
            .map_err(|error| {
                io::Error::other(format!("no pseudo-terminal for its log: `/dev/ptmx`: {error}"))
            })?;
    unlockpt(&master)?;
    let slave =
        File::options().write(true).custom_flags(libc::O_NOCTTY).open(ptsname_r(&master)?)?;
    let mut settings = tcgetattr(&slave)?;
    cfmakeraw(&mut settings);
    tcsetattr(&slave, SetArg::TCSANOW, &settings)?;
    // A container gives it to its user, which fails while the group `tty` is unmapped in our user namespace.
    let _ = slave
        .set_permissions(Permissions::from_mode(0o600))
        .and_then(|()| fchown(&slave, None, Some(Gid::effective().as_raw())));
    Ok((master.into(), slave))
}
