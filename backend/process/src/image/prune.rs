//! Bounds the size of the store, by deleting the least recently used trees.

use super::digest::Digest;
use super::store::{BLOBS, LABEL, MEMOS, PARTIAL, SQUASHFS, Store, TREES};
use crate::with_subordinate_ids;
use chaos_os::cache::MB;
use std::env;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

/// The variable with the size of the store, in megabytes.
pub const LIMIT_VARIABLE: &str = "CHAOS_IMAGE_CACHE_MB";
const DEFAULT_LIMIT: u64 = 20_000 * MB;

/// A tree that was used this recently may be mounted, so it is never evicted.
const IN_USE: Duration = Duration::from_hours(12);
/// A new partial directory is not locked yet.
const NEW: Duration = Duration::from_mins(1);
const STALE_MEMO: Duration = Duration::from_hours(90 * 24);

/// A tree in the store.
#[derive(Clone, Debug)]
pub struct Cached {
    pub tree: Digest,
    /// What it was first made from. Empty if it came from a pack.
    pub label: String,
    /// Of its squashfs file, and as much again for each extracted directory.
    pub size: u64,
    pub used: SystemTime,
}

/// The limit of the user's store, in bytes.
pub(super) fn limit() -> io::Result<u64> {
    let Some(text) = env::var_os(LIMIT_VARIABLE).filter(|text| !text.is_empty()) else {
        return Ok(DEFAULT_LIMIT);
    };
    let megabytes = text.to_str().and_then(|text| text.parse::<u64>().ok());
    let invalid = format!("{LIMIT_VARIABLE} must be a whole number, found `{}`", text.display());
    Ok(megabytes.ok_or_else(|| io::Error::other(invalid))?.saturating_mul(MB))
}

impl Store {
    /// The most recently used first.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn trees(&self) -> io::Result<Vec<Cached>> {
        let cached = |path: &PathBuf| {
            let copies = 1 + children(path).ok()?.iter().filter(|it| it.is_dir()).count() as u64;
            Some(Cached {
                tree: path.file_name()?.to_str()?.parse().ok()?,
                label: fs::read_to_string(path.join(LABEL)).unwrap_or_default(),
                size: copies * path.join(SQUASHFS).metadata().map_or(0, |it| it.len()),
                used: path.metadata().ok()?.modified().ok()?,
            })
        };
        let mut all: Vec<_> =
            children(&self.path().join(TREES))?.iter().filter_map(cached).collect();
        all.sort_by(|a, b| (b.used, &b.tree).cmp(&(a.used, &a.tree)));
        Ok(all)
    }

    /// Deletes the least recently used trees until at most `limit` bytes are left, and returns them. With 0 it empties
    /// the store.
    ///
    /// # Errors
    /// If one cannot be deleted.
    pub fn prune(&self, limit: u64) -> io::Result<Vec<Cached>> {
        let deleted = self.shrink(limit, Duration::ZERO)?;
        if limit == 0 {
            [BLOBS, MEMOS].iter().try_for_each(|name| remove(&self.path().join(name)))?;
        }
        Ok(deleted)
    }

    /// Enforces the store's limit, as far as that cannot disturb a running test.
    pub(super) fn evict(&self) -> io::Result<()> {
        self.shrink(self.limit(), IN_USE).map(drop)
    }

    fn shrink(&self, limit: u64, spared: Duration) -> io::Result<Vec<Cached>> {
        let mut trees = self.trees()?;
        let mut total: u64 = trees.iter().map(|tree| tree.size).sum();
        let mut deleted = Vec::new();
        while let Some(cached) = trees.pop_if(|_| total > limit) {
            let path = self.path().join(TREES).join(cached.tree.to_string());
            if spared.is_zero() || is_older(&path, spared) {
                self.discard(&path)?;
                total -= cached.size;
                deleted.push(cached);
            }
        }
        for path in children(&self.path().join(PARTIAL))? {
            if is_older(&path, NEW) && File::open(&path).is_ok_and(|it| it.try_lock().is_ok()) {
                remove(&path)?;
            }
        }
        for path in children(&self.path().join(MEMOS))? {
            if is_older(&path, STALE_MEMO) {
                let _ = fs::remove_file(path);
            }
        }
        Ok(deleted)
    }

    /// Moves a directory out of sight first, so that a kill leaves no half of it in use.
    pub(super) fn discard(&self, directory: &Path) -> io::Result<()> {
        let trash = self.partial()?;
        match fs::rename(directory, trash.path.join("deleted")) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => remove(&trash.path),
        }
    }
}

fn children(directory: &Path) -> io::Result<Vec<PathBuf>> {
    match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        all => Ok(all?.flatten().map(|entry| entry.path()).collect()),
    }
}

fn is_older(path: &Path, age: Duration) -> bool {
    let modified = path.metadata().and_then(|it| it.modified());
    modified.is_ok_and(|time| time.elapsed().is_ok_and(|elapsed| elapsed > age))
}

/// Deletes a directory, even if it has read-only directories or files of subordinate ids.
pub(super) fn remove(directory: &Path) -> io::Result<()> {
    let attempt = || match fs::remove_dir_all(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    };
    attempt().or_else(|_| {
        make_writable(directory);
        attempt().or_else(|error| {
            let command = ["rm".as_ref(), "-rf".as_ref(), "--".as_ref(), directory.as_os_str()];
            with_subordinate_ids(&command).map_err(|_| error)
        })
    })
}

fn make_writable(root: &Path) {
    let mut pending = vec![root.to_owned()];
    while let Some(directory) = pending.pop() {
        let _ = fs::set_permissions(&directory, Permissions::from_mode(0o700));
        let entries = fs::read_dir(directory).into_iter().flatten().flatten();
        let below = entries.filter(|entry| entry.file_type().is_ok_and(|it| it.is_dir()));
        pending.extend(below.map(|entry| entry.path()));
    }
}
