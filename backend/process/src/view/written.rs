//! Lists what a run has changed in the working directory, from the upper layers of its view.
//!
//! An upper layer also has the user's own data: the small files that the view has copied, and each file that the run has
//! opened for writing, renamed or given another mode. None of that may reach a report.

use super::layout::{Entry, Layout};
use super::project::Copies;
use super::upper;
use chaos_plan::facts::written::{Change, Content, Written};
use rustix::fs::lgetxattr;
use std::collections::BTreeMap;
use std::fs::{self, Metadata};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

/// The most bytes and files that a run keeps.
const MAX_BYTES: u64 = 16 << 20;
const MAX_FILES: usize = 10_000;
/// A changed file is kept only if both its versions have at most this size, because they are compared.
const LARGEST_CHANGED: u64 = 1 << 20;

/// A regular file of an upper layer.
struct Found {
    /// Its path in the view, which is that of its original on the host.
    path: PathBuf,
    stored: PathBuf,
    metadata: Metadata,
    /// Whether the mode of a directory above it keeps other users out.
    is_enclosed: bool,
}

/// All changes except Python's bytecode. Smaller files get the room first.
pub(super) fn list(layout: &Layout, folder: &Path, copies: &Copies) -> Written {
    let project = layout.working_directory();
    let stored = |path: &Path| {
        let (index, top) = layout.owner(path);
        upper(&folder.join(index.to_string())).join(path.strip_prefix(top).expect("it is below"))
    };
    let (mut changes, mut files) = (BTreeMap::new(), Vec::new());
    let entries = layout.entries().iter();
    let mounts = entries.filter(|(path, _)| path.starts_with(project) && path != project);
    let tops = mounts.filter(|(_, entry)| matches!(entry, Entry::Private | Entry::Rebuilt));
    let mut pending: Vec<_> = tops.map(|(path, _)| (path.clone(), false)).collect();
    pending.push((project.to_owned(), false));
    while let Some((directory, is_enclosed)) = pending.pop() {
        for entry in fs::read_dir(stored(&directory)).into_iter().flatten().flatten() {
            let Ok(metadata) = entry.metadata() else { continue };
            let path = directory.join(entry.file_name());
            let (index, top) = layout.owner(&path);
            let is_mount_point =
                top == path && !matches!(layout.entries()[index].1, Entry::Copy | Entry::Link(_));
            if is_mount_point
                || files.len() + changes.len() >= MAX_FILES
                || path.ends_with("__pycache__")
            {
                continue;
            } else if metadata.is_dir() {
                let is_empty = fs::read_dir(entry.path()).is_ok_and(|mut all| all.next().is_none());
                if is_empty && !path.exists() {
                    changes.insert(path.clone(), Change::Directory);
                }
                pending.push((path, is_enclosed || metadata.mode() & 0o001 == 0));
            } else if metadata.is_file() {
                files.push(Found { path, stored: entry.path(), metadata, is_enclosed });
            } else if metadata.file_type().is_char_device() {
                // That is how an overlay marks a removal.
                changes.insert(path, Change::Removed);
            } else if !fs::read_link(&path)
                .is_ok_and(|old| fs::read_link(entry.path()).is_ok_and(|new| new == old))
            {
                changes.insert(path, Change::Special);
            }
        }
    }
    // An opaque directory needs no such marks.
    let is_there = |path: &Path| stored(path).symlink_metadata().is_ok();
    let removed = copies.paths.iter().filter(|path| !is_there(path));
    let removed = removed.filter(|path| path.parent().is_some_and(is_there));
    changes.extend(removed.map(|path| (path.clone(), Change::Removed)));

    files.sort_by(|one, other| {
        (one.metadata.len(), &one.path).cmp(&(other.metadata.len(), &other.path))
    });
    let (mut room, origin) = (MAX_BYTES, layout.attribute("origin"));
    for file in files {
        changes.extend(file.change(copies, &origin, &mut room).map(|change| (file.path, change)));
    }
    let name = |path: &Path| path.trim_prefix(project).to_string_lossy().into_owned();
    Written(changes.into_iter().map(|(path, change)| (name(&path), change)).collect())
}

impl Found {
    /// None if it has the content of its original. `origin` is the attribute with which an overlay marks its own copies.
    fn change(&self, copies: &Copies, origin: &str, room: &mut u64) -> Option<Change> {
        let size = self.metadata.len();
        let original = self.path.symlink_metadata().ok().filter(Metadata::is_file);
        let copied = copies.originals.get(&self.metadata.ino());
        let is_moved = match (copied, &original) {
            (Some(copied), Some(_))
                if copies.paths.contains(&self.path) && is_untouched(copied, &self.metadata) =>
            {
                return None;
            }
            (Some(copied), original) => {
                original.as_ref().is_none_or(|own| own.ino() != copied.ino())
            }
            (None, Some(_)) => false,
            (None, None) => lgetxattr(&self.stored, origin, &mut [0; 256][..]).is_ok(),
        };
        if is_moved {
            return Some(Change::Withheld(size));
        }
        let mut old = Vec::new();
        if let Some(original) = &original {
            if is_untouched(original, &self.metadata) {
                return None;
            } else if original.len().max(size) > LARGEST_CHANGED {
                return Some(Change::Withheld(size));
            }
            let Ok(bytes) = fs::read(&self.path) else { return Some(Change::Withheld(size)) };
            old = bytes;
        }
        let Some(bytes) = room.checked_sub(size).and_then(|_| fs::read(&self.stored).ok()) else {
            return Some(Change::TooLarge(size));
        };
        if original.is_some() && bytes == old {
            return None;
        }
        *room -= size;
        let mut versions = original.iter().chain([&self.metadata]);
        let is_private = self.is_enclosed || versions.any(|version| version.mode() & 0o004 == 0);
        Some(Change::Content(Content { bytes, old, is_private }))
    }
}

/// A copy has the modification time of its original until it is written.
fn is_untouched(original: &Metadata, copy: &Metadata) -> bool {
    let stamp = |file: &Metadata| (file.len(), file.mtime(), file.mtime_nsec());
    stamp(original) == stamp(copy)
}
