//! One path that names another file for each process.
//!
//! Some SDKs truncate their file when a process starts, which would erase what other processes have written. A pipe
//! does not help, because Go's SDK gives up if it cannot truncate. But `/proc/self` is a relative link to the number of
//! the process that follows it. Mounted in another directory, it leads to a file of that name there.

use rustix::fs::CWD;
use rustix::mount::{MoveMountFlags, OpenTreeFlags, UnmountFlags, move_mount, open_tree, unmount};
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// The name of the link.
pub(super) const LINK: &str = "self.jsonl";

/// The processes that share a directory.
#[derive(Clone, Copy, Debug)]
pub enum Writer {
    /// Those of a node and of client programs.
    Node,
    /// Those of test commands, which are many and leave nothing running.
    Command,
}

impl Writer {
    pub(super) const ALL: [Writer; 2] = [Writer::Node, Writer::Command];

    pub(super) fn directory(self, output: &Path) -> PathBuf {
        output.join(match self {
            Writer::Node => "node",
            Writer::Command => "commands",
        })
    }

    pub(super) fn link(self, output: &Path) -> PathBuf {
        self.directory(output).join(LINK)
    }
}

/// The mounted link. Where the kernel refuses the mount, it is one file for all processes.
pub(super) struct OwnFile {
    path: PathBuf,
    pub(super) is_mounted: bool,
}

impl OwnFile {
    pub(super) fn create(path: PathBuf) -> io::Result<OwnFile> {
        fs::File::create(&path)?.set_permissions(Permissions::from_mode(0o666))?;
        let flags = OpenTreeFlags::OPEN_TREE_CLONE
            | OpenTreeFlags::OPEN_TREE_CLOEXEC
            | OpenTreeFlags::AT_SYMLINK_NOFOLLOW;
        let mounted = open_tree(CWD, "/proc/self", flags).and_then(|link| {
            move_mount(link, "", CWD, &path, MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH)
        });
        Ok(OwnFile { path, is_mounted: mounted.is_ok() })
    }
}

impl Drop for OwnFile {
    fn drop(&mut self) {
        let _ = unmount(&self.path, UnmountFlags::DETACH | UnmountFlags::NOFOLLOW);
    }
}
