//! A node's disk: a few files without folders.

use crate::Action;
use std::collections::BTreeMap;

/// The files of a node. A read sees the writes of all earlier calls, synced or not, but not those of
/// the current call, whose actions have not happened yet.
pub trait Disk {
    /// The file's content, or `None` if there is no such file.
    fn read(&self, file: &str) -> Option<Vec<u8>>;

    /// The names of all files, in order.
    fn files(&self) -> Vec<String>;
}

/// The least room of a file that grows, in bytes.
const BLOCK: usize = 1024;

/// Files in memory, for tests and for the disks of both worlds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemoryDisk {
    files: BTreeMap<String, Vec<u8>>,
}

impl MemoryDisk {
    /// A disk with these files on it.
    pub fn with_files(files: BTreeMap<String, Vec<u8>>) -> MemoryDisk {
        MemoryDisk { files }
    }

    /// Carries out an action that writes to files. Ignores other actions.
    pub fn apply(&mut self, action: &Action) {
        match action {
            Action::Write { file, bytes } => {
                self.files.insert(file.clone(), bytes.clone());
            }
            Action::Append { file, bytes } => self.append(file, bytes),
            Action::Truncate { file, len } => self.truncate(file, *len),
            Action::Rename { from, to } => {
                if let Some(bytes) = self.files.remove(from) {
                    self.files.insert(to.clone(), bytes);
                }
            }
            Action::Send { .. }
            | Action::Arm { .. }
            | Action::Disarm(_)
            | Action::Reply { .. }
            | Action::Sync
            | Action::Observe(_) => {}
        }
    }

    /// Like [`MemoryDisk::apply`], without copies.
    #[inline]
    pub fn take(&mut self, action: Action) {
        match action {
            Action::Write { file, bytes } => _ = self.files.insert(file, bytes),
            Action::Append { file, bytes } => self.append(&file, &bytes),
            other => self.apply(&other),
        }
    }

    /// The file's content, to corrupt it.
    pub fn file_mut(&mut self, file: &str) -> Option<&mut Vec<u8>> {
        self.files.get_mut(file)
    }

    fn append(&mut self, file: &str, bytes: &[u8]) {
        match self.files.get_mut(file) {
            Some(content) => {
                content.reserve(bytes.len().max(BLOCK.saturating_sub(content.len())));
                content.extend_from_slice(bytes);
            }
            None => _ = self.files.insert(file.to_owned(), bytes.to_vec()),
        }
    }

    fn truncate(&mut self, file: &str, len: u64) {
        if let Some(bytes) = self.files.get_mut(file) {
            bytes.truncate(usize::try_from(len).unwrap_or(usize::MAX));
        }
    }
}

impl Disk for MemoryDisk {
    fn read(&self, file: &str) -> Option<Vec<u8>> {
        self.files.get(file).cloned()
    }

    fn files(&self) -> Vec<String> {
        self.files.keys().cloned().collect()
    }
}
