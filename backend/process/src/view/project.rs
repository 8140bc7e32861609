//! Copies the small parts of the working directory into the upper layer of a view.
//!
//! An overlay does not quite behave like a directory. The first write to a file breaks its hard links, and an earlier
//! mapping keeps the old content. In a user namespace, a directory cannot be renamed, and a file of another group cannot
//! be changed. None of that affects a file in the upper layer, or a directory there that is marked as opaque.

use crate::container::{directory_like, owner_like};
use chaos_plan::facts::written::{Change, Written};
use chaos_property::Execution;
use nix::unistd::{AccessFlags, access};
use rustix::fs::{XattrFlags, lgetxattr, llistxattr, lsetxattr};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

/// What a run copies at most.
#[derive(Clone, Copy)]
struct Budget {
    files: usize,
    bytes: u64,
}

/// Copying it takes about ten milliseconds.
const USUAL: Budget = Budget { files: 100, bytes: 2 << 20 };
/// The budget once a program has met a limit of the overlay.
const LARGE: Budget = Budget { files: 50_000, bytes: 512 << 20 };

/// How programs print EXDEV and EOVERFLOW, in lowercase.
const LIMITS: [&str; 4] =
    ["exdev", "cross-device link", "eoverflow", "too large for defined data type"];

/// The files and directories of a tree, parents first.
type Tree = Vec<(PathBuf, Metadata)>;

#[derive(Debug, Default)]
pub(super) struct Project {
    path: PathBuf,
    /// Its entries without mounts.
    entries: Vec<PathBuf>,
    /// The entries that fitted into the usual budget when the campaign began.
    small: Vec<PathBuf>,
    has_large_budget: AtomicBool,
}

/// What a view has copied.
#[derive(Debug, Default)]
pub(super) struct Copies {
    /// The paths on the host.
    pub(super) paths: BTreeSet<PathBuf>,
    /// The original of each regular file, by the inode of its copy.
    pub(super) originals: BTreeMap<u64, Metadata>,
}

impl Copies {
    pub(super) fn is_empty(&self) -> bool {
        self.paths.is_empty()
    }
}

impl Project {
    pub(super) fn select(path: PathBuf, has_mounts: impl Fn(&Path) -> bool) -> Project {
        let entries = fs::read_dir(&path).into_iter().flatten().flatten();
        let entries: Vec<_> =
            entries.map(|entry| entry.path()).filter(|entry| !has_mounts(entry)).collect();
        // Programs seldom touch `.git` and the caches of tools, which would use up the budget.
        let is_hidden = |entry: &Path| {
            entry.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."))
                && entry.is_dir()
        };
        let wanted: Vec<_> = entries.iter().filter(|entry| !is_hidden(entry)).cloned().collect();
        let small = smallest(&wanted, USUAL).into_iter().map(|tree| tree[0].0.clone()).collect();
        Project { path, entries, small, has_large_budget: AtomicBool::new(false) }
    }

    pub(super) fn has_large_budget(&self) -> bool {
        self.has_large_budget.load(Ordering::Relaxed)
    }

    /// Lets later views copy more if a run with the usual budget has met a limit of the overlay, and returns whether it has.
    /// Only a file with hard links shows that by itself. Otherwise a program must have printed the error, which root never gets.
    pub(super) fn raise_budget_after(
        &self,
        execution: &Execution,
        written: &Written,
        is_root: bool,
    ) -> bool {
        let mut texts = execution.nodes.iter().map(|node| &node.stderr).chain(&execution.trouble);
        let has_error = |text: &String| {
            let text = text.to_ascii_lowercase();
            LIMITS.iter().any(|error| text.contains(error))
        };
        let breaks_link = |(name, change): (&String, &Change)| {
            let original = self.path.join(name).symlink_metadata();
            matches!(change, Change::Content(_) | Change::Withheld(_) | Change::TooLarge(_))
                && original.is_ok_and(|file| file.is_file() && file.nlink() > 1)
        };
        let has_met_limit = self.small.len() < self.entries.len()
            && (written.0.iter().any(breaks_link) || !is_root && texts.any(has_error));
        self.has_large_budget.fetch_or(has_met_limit, Ordering::Relaxed);
        has_met_limit
    }

    /// `upper` is the working directory in the upper layer, and `opaque` the attribute that hides a lower directory.
    pub(super) fn copy(&self, upper: &Path, opaque: &str) -> Copies {
        let place =
            |path: &Path| upper.join(path.strip_prefix(&self.path).expect("it is an entry"));
        let (mut copies, mut links) = (Copies::default(), BTreeMap::new());
        let trees = if self.has_large_budget() {
            smallest(&self.entries, LARGE)
        } else {
            smallest(&self.small, USUAL)
        };
        for tree in trees {
            let mut copy = |(path, like): &(PathBuf, Metadata)| {
                let to = place(path);
                if like.is_dir() {
                    directory_like(path, &to)?;
                    copy_attributes(path, &to);
                    return Ok(lsetxattr(&to, opaque, b"y", XattrFlags::empty())?);
                } else if like.is_symlink() {
                    return symlink(fs::read_link(path)?, to);
                } else if let Some(first) = links.get(&(like.dev(), like.ino())) {
                    return fs::hard_link(first, to);
                }
                copy_file(path, like, &to)?;
                copies.originals.insert(to.metadata()?.ino(), like.clone());
                links.insert((like.dev(), like.ino()), to);
                io::Result::Ok(())
            };
            let mut directories = tree.iter().filter(|(_, like)| like.is_dir());
            let copied = tree.iter().try_for_each(&mut copy).and_then(|()| {
                directories.try_for_each(|(path, like)| {
                    File::open(place(path))?.set_modified(like.modified()?)
                })
            });
            if copied.is_ok() {
                copies.paths.extend(tree.into_iter().map(|(path, _)| path));
            } else {
                // Somebody has changed the tree meanwhile. The overlay shows its present state.
                let partial = place(&tree[0].0);
                let _ = fs::remove_dir_all(&partial).or_else(|_| fs::remove_file(&partial));
            }
        }
        copies
    }
}

/// The smallest of these trees that fit into the budget together.
fn smallest(entries: &[PathBuf], budget: Budget) -> Vec<Tree> {
    let bytes = |tree: &Tree| tree.iter().map(|(_, like)| like.len()).sum::<u64>();
    let mut trees: Vec<Tree> =
        entries.iter().filter_map(|entry| scan(entry, budget.files)).collect();
    trees.sort_by_cached_key(|tree| (tree.len(), bytes(tree), tree[0].0.clone()));
    let (mut files, mut total) = (0, 0);
    trees.retain(|tree| {
        let fits = files + tree.len() <= budget.files && total + bytes(tree) <= budget.bytes;
        if fits {
            files += tree.len();
            total += bytes(tree);
        }
        fits
    });
    trees
}

/// None if the tree has too many files, or one that cannot be copied.
fn scan(top: &Path, max_files: usize) -> Option<Tree> {
    let mut tree = vec![(top.to_owned(), top.symlink_metadata().ok()?)];
    let mut next = 0;
    while let Some((path, like)) = tree.get(next) {
        if like.is_dir() {
            for entry in fs::read_dir(path).ok()? {
                if tree.len() == max_files {
                    return None;
                }
                let entry = entry.ok()?;
                tree.push((entry.path(), entry.metadata().ok()?));
            }
        } else if !(like.is_symlink() || like.is_file() && access(path, AccessFlags::R_OK).is_ok())
        {
            return None;
        }
        next += 1;
    }
    Some(tree)
}

/// Copies a regular file with its owner, mode, attributes and time.
pub(super) fn copy_file(from: &Path, like: &Metadata, to: &Path) -> io::Result<()> {
    let mut copy = File::create(to)?;
    io::copy(&mut File::open(from)?, &mut copy)?;
    copy_attributes(from, to);
    owner_like(from, like, to)?;
    copy.set_modified(like.modified()?)
}

/// The file system of the copy may refuse some, such as the labels of SELinux.
fn copy_attributes(from: &Path, to: &Path) {
    let (mut names, mut value) = ([0; 1024], [0; 4096]);
    let length = llistxattr(from, &mut names[..]).unwrap_or(0);
    for name in names[..length].split(|byte| *byte == 0).filter(|name| !name.is_empty()) {
        if let Ok(length) = lgetxattr(from, name, &mut value[..]) {
            let _ = lsetxattr(to, name, &value[..length], XattrFlags::empty());
        }
    }
}
