//! Notices the first write to any output directory. Most programs use no SDK, so theirs need no polling.

use super::Inbox;
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use tokio::net::unix::pipe::Receiver;

/// An inotify instance that is never read, and so stays readable.
pub(crate) struct FirstWrite(Receiver);

impl FirstWrite {
    pub(crate) fn watch(inboxes: &[Inbox]) -> io::Result<FirstWrite> {
        let events = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
        let writes = WatchFlags::CREATE | WatchFlags::MOVED_TO | WatchFlags::MODIFY;
        for directory in inboxes.iter().flat_map(Inbox::directories) {
            inotify::add_watch(&events, directory, writes | WatchFlags::ONESHOT)?;
        }
        Receiver::from_owned_fd_unchecked(events).map(FirstWrite)
    }

    /// A copy, which becomes readable with that write.
    pub(crate) fn descriptor(&self) -> io::Result<OwnedFd> {
        self.0.as_fd().try_clone_to_owned()
    }

    /// As of the runtime's last wait for events. It makes no system call.
    pub(crate) fn has_happened(&self) -> bool {
        self.0.try_io(|| Ok(())).is_ok()
    }
}
