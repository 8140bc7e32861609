//! Lists the files of a node for the report of a failure: when the cluster first serves, at restarts, and at the end.
//!
//! A file that is created and removed between two listings is never seen.

use chaos_node::Nanos;
use chaos_plan::facts::steps::Listing;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// A directory with more entries gets no listing, because that would delay the restart.
const MAX_ENTRIES: usize = 5_000;

/// The files that a node had when they were last listed.
#[derive(Default)]
pub(super) struct Inventory {
    time: Nanos,
    files: BTreeSet<PathBuf>,
}

impl Inventory {
    /// Compares a directory with the last listing. New files come first.
    pub(super) fn update(&mut self, folder: &Path, now: Nanos) -> Option<Listing> {
        let files = files_below(folder)?;
        let name = |path: &PathBuf| path.to_string_lossy().into_owned();
        let sized =
            |path: &PathBuf| Some((name(path), folder.join(path).symlink_metadata().ok()?.len()));
        let all = files.difference(&self.files).chain(files.intersection(&self.files));
        let listing = Listing {
            files: all.filter_map(sized).take(Listing::MAX_FILES).collect(),
            count: files.len(),
            removed: self.files.difference(&files).map(name).collect(),
            since: self.time,
            ..Listing::default()
        };
        *self = Inventory { time: now, files };
        Some(listing)
    }
}

/// All files below `root`. `None` if the list would be incomplete, because a missed file would count as removed.
fn files_below(root: &Path) -> Option<BTreeSet<PathBuf>> {
    let (mut folders, mut files, mut room) = (vec![PathBuf::new()], BTreeSet::new(), MAX_ENTRIES);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(root.join(&folder)).ok()? {
            let entry = entry.ok()?;
            room = room.checked_sub(1)?;
            let path = folder.join(entry.file_name());
            if entry.file_type().ok()?.is_dir() {
                folders.push(path);
            } else {
                files.insert(path);
            }
        }
    }
    Some(files)
}
