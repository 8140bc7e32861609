//! Which host files a guest opens: programs, libraries, scripts and configuration.
//!
//! fanotify queues an event for each open on the host's file system, below the overlay, so files that the guest wrote
//! itself are not among them. The queue is read only after the run, and cannot change its schedule.

use nix::errno::Errno;
use nix::fcntl::AT_FDCWD;
use nix::sys::fanotify::{EventFFlags, Fanotify, InitFlags, MarkFlags, MaskFlags};
use std::collections::BTreeSet;
use std::os::fd::AsRawFd;
use std::{fs, io};

/// The queue of open events.
#[derive(Debug)]
pub struct Opened(Fanotify);

impl Opened {
    /// Starts to watch the file system at `/`.
    pub(super) fn watch_root() -> io::Result<Opened> {
        let flags =
            InitFlags::FAN_CLOEXEC | InitFlags::FAN_NONBLOCK | InitFlags::FAN_UNLIMITED_QUEUE;
        // An event opens its file again, which would block for a FIFO.
        let queue = Fanotify::init(flags, EventFFlags::O_RDONLY | EventFFlags::O_NONBLOCK)?;
        let mark = MarkFlags::FAN_MARK_ADD | MarkFlags::FAN_MARK_FILESYSTEM;
        queue.mark(mark, MaskFlags::FAN_OPEN, AT_FDCWD, Some("/"))?;
        Ok(Opened(queue))
    }

    /// The host's paths of the files that were opened, without symbolic links.
    pub(super) fn paths(self) -> io::Result<BTreeSet<String>> {
        let mut paths = BTreeSet::new();
        loop {
            let events = match self.0.read_events() {
                Err(Errno::EAGAIN) => return Ok(paths),
                // The host has removed the file since. The kernel drops that event.
                Err(Errno::ENOENT) => continue,
                events => events?,
            };
            for event in events {
                let overflow = || io::Error::other("the queue of opened files overflowed");
                let file = event.fd().ok_or_else(overflow)?.as_raw_fd();
                let path = fs::read_link(format!("/proc/self/fd/{file}"))?;
                paths.insert(path.to_string_lossy().into_owned());
            }
        }
    }
}
