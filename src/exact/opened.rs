//! Which host files a guest opens: programs, libraries, scripts and configuration.
//!
//! fanotify queues an event for each open on the host's file system, below the overlay, so files that the guest wrote
//! itself are not among them. The queue is read only after the run, and cannot change its schedule.

#![allow(unsafe_code, reason = "fanotify's events are C structs with file descriptors")]

use nix::errno::Errno;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::fd::{FromRawFd, OwnedFd};

/// The size of an event. Without `FAN_REPORT_*` flags nothing follows the struct.
const EVENT: usize = size_of::<libc::fanotify_event_metadata>();

/// The queue of open events.
#[derive(Debug)]
pub struct Opened(File);

impl Opened {
    /// Starts to watch the file system at `/`.
    pub(super) fn watch_root() -> io::Result<Opened> {
        let flags = libc::FAN_CLOEXEC | libc::FAN_NONBLOCK | libc::FAN_UNLIMITED_QUEUE;
        // An event opens its file again, which would block for a FIFO.
        let reopen = (libc::O_RDONLY | libc::O_NONBLOCK) as libc::c_uint;
        // SAFETY: the call takes two numbers.
        let group = Errno::result(unsafe { libc::fanotify_init(flags, reopen) })?;
        // SAFETY: the descriptor is new, and has no other owner.
        let queue = unsafe { File::from_raw_fd(group) };
        let mark = libc::FAN_MARK_ADD | libc::FAN_MARK_FILESYSTEM;
        // SAFETY: the path is a C string.
        Errno::result(unsafe {
            libc::fanotify_mark(group, mark, libc::FAN_OPEN, libc::AT_FDCWD, c"/".as_ptr())
        })?;
        Ok(Opened(queue))
    }

    /// The host's paths of the files that were opened, without symbolic links.
    pub(super) fn paths(mut self) -> io::Result<BTreeSet<String>> {
        let mut paths = BTreeSet::new();
        let mut buffer = [0; 64 * EVENT];
        loop {
            let length = match self.0.read(&mut buffer) {
                Ok(length) => length,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(paths),
                // The host has removed the file since. The kernel drops that event.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(error) => return Err(error),
            };
            for bytes in buffer[..length].chunks_exact(EVENT) {
                // SAFETY: the bytes are a whole event, which consists of numbers.
                let event: libc::fanotify_event_metadata = unsafe {
                    bytes.as_ptr().cast::<libc::fanotify_event_metadata>().read_unaligned()
                };
                if event.fd == libc::FAN_NOFD {
                    return Err(io::Error::other("the queue of opened files overflowed"));
                }
                // SAFETY: the kernel opened the descriptor for the reader of this event.
                let _file = unsafe { OwnedFd::from_raw_fd(event.fd) };
                let path = fs::read_link(format!("/proc/self/fd/{}", event.fd))?;
                paths.insert(path.to_string_lossy().into_owned());
            }
        }
    }
}
