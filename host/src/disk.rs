//! The node's disk: a folder, and in front of it the changes that are not synced yet.
//!
//! Unsynced changes exist only in the process's own memory, so a SIGKILL loses exactly what was not
//! synced, as a power cut would. A sync applies them to the real files, in order, and forces them
//! to the disk. A kill in the middle of that leaves the first of the changes, the last of them
//! perhaps torn; a power cut may do the same to unsynced writes.
//!
//! When the real disk fails, the host stops at once, because it is unknown what is durable.

use super::HostError;
use chaos_node::Disk;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::vec;

/// The files of the hosted node.
#[derive(Debug)]
pub(super) struct HostDisk {
    folder: Folder,
    changes: Changes,
}

impl HostDisk {
    /// Opens the disk in this folder, as the last run left it.
    pub(super) fn open(path: &Path) -> Result<HostDisk, HostError> {
        Ok(HostDisk { folder: Folder::open(path)?, changes: Changes::default() })
    }

    /// See [`chaos_node::Action::Write`].
    pub(super) fn write(&mut self, file: String, bytes: Vec<u8>) {
        self.changes.push(Change::Write { file: checked(file), bytes });
    }

    /// See [`chaos_node::Action::Append`].
    pub(super) fn append(&mut self, file: String, bytes: Vec<u8>) {
        self.changes.push(Change::Append { file: checked(file), bytes });
    }

    /// See [`chaos_node::Action::Truncate`].
    pub(super) fn truncate(&mut self, file: String, len: u64) {
        self.changes.push(Change::Truncate { file: checked(file), len });
    }

    /// See [`chaos_node::Action::Rename`]. Renaming a file that does not exist changes nothing.
    pub(super) fn rename(&mut self, from: String, to: String) -> Result<(), HostError> {
        let (from, to) = (checked(from), checked(to));
        if from != to && self.changes.exists(&from, |file| self.folder.exists(file))? {
            self.changes.push(Change::Rename { from, to });
        }
        Ok(())
    }

    /// Whether all changes are durable.
    pub(super) fn is_synced(&self) -> bool {
        self.changes.is_empty()
    }

    /// Applies all changes and makes them durable.
    pub(super) fn sync(&mut self) -> Result<(), HostError> {
        self.folder.apply(self.changes.take())
    }
}

impl Disk for HostDisk {
    fn read(&self, file: &str) -> Option<Vec<u8>> {
        assert_valid(file);
        or_stop(self.changes.content(file, |file| self.folder.read(file)))
    }

    fn files(&self) -> Vec<String> {
        or_stop(self.folder.files().map(|names| self.changes.names(names)))
    }
}

/// [`Disk`] has no errors, so a failure ends the process inside the node's call.
fn or_stop<T>(result: Result<T, HostError>) -> T {
    result.unwrap_or_else(|error| {
        let _ = writeln!(io::stderr(), "{error}");
        std::process::exit(error.exit_code().into())
    })
}

fn checked(file: String) -> String {
    assert_valid(&file);
    file
}

/// A bad name is a bug of the node.
fn assert_valid(file: &str) {
    assert!(is_valid(file), "`{file}` is no file name: expected letters, digits, `.`, `_` and `-`");
}

fn is_valid(file: &str) -> bool {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
    !matches!(file, "" | "." | "..") && file.len() < 200 && file.bytes().all(plain)
}

/// A change to a file that has not happened yet.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Change {
    // Replaces the whole file.
    Write { file: String, bytes: Vec<u8> },
    Append { file: String, bytes: Vec<u8> },
    // Cuts the file to this length, if it is longer.
    Truncate { file: String, len: u64 },
    // Replaces the file `to`, if there is one. The file `from` exists.
    Rename { from: String, to: String },
}

/// Unsynced changes, in order.
#[derive(Debug, Default)]
struct Changes {
    list: Vec<Change>,
}

/// Where the content of a file comes from: the last change that replaces it, or the real file.
/// Changes before `from` do not matter.
enum Origin<'a> {
    // There was no file of this name: the last one was renamed.
    Nothing { name: &'a str, from: usize },
    // The real file, which has this name.
    Real { name: &'a str },
    Written { name: &'a str, bytes: &'a [u8], from: usize },
}

impl Changes {
    /// Adds a change. Bytes that are appended to the last write become a part of it.
    fn push(&mut self, change: Change) {
        if let Change::Append { file: to, bytes: more } = &change
            && let Some(Change::Write { file, bytes } | Change::Append { file, bytes }) =
                self.list.last_mut()
            && file == to
        {
            bytes.extend_from_slice(more);
        } else {
            self.list.push(change);
        }
    }

    fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    fn take(&mut self) -> vec::Drain<'_, Change> {
        self.list.drain(..)
    }

    /// The content of a file after all changes, given the real files.
    fn content<E>(
        &self,
        file: &str,
        real: impl Fn(&str) -> Result<Option<Vec<u8>>, E>,
    ) -> Result<Option<Vec<u8>>, E> {
        Ok(match self.origin(file) {
            Origin::Nothing { name, from } => replay(&self.list[from..], name, None),
            Origin::Real { name } => replay(&self.list, name, real(name)?),
            Origin::Written { name, bytes, from } => {
                replay(&self.list[from..], name, Some(bytes.to_vec()))
            }
        })
    }

    /// Whether a file exists after all changes, given the real files.
    fn exists<E>(&self, file: &str, real: impl Fn(&str) -> Result<bool, E>) -> Result<bool, E> {
        let empty = |name: &str| Ok(real(name)?.then(Vec::new));
        Ok(self.content(file, empty)?.is_some())
    }

    /// The names of all files after all changes, in order, given the real ones.
    fn names(&self, mut names: BTreeSet<String>) -> Vec<String> {
        for change in &self.list {
            match change {
                Change::Write { file, .. } | Change::Append { file, .. } => {
                    names.insert(file.clone());
                }
                Change::Rename { from, to } => {
                    names.remove(from);
                    names.insert(to.clone());
                }
                Change::Truncate { .. } => {}
            }
        }
        names.into_iter().collect()
    }

    fn origin<'a>(&'a self, file: &'a str) -> Origin<'a> {
        let mut name = file;
        for (at, change) in self.list.iter().enumerate().rev() {
            let from = at + 1;
            match change {
                Change::Rename { from, to } if to == name => name = from,
                Change::Rename { from: old, .. } if old == name => {
                    return Origin::Nothing { name, from };
                }
                Change::Write { file, bytes } if file == name => {
                    return Origin::Written { name, bytes, from };
                }
                Change::Rename { .. }
                | Change::Write { .. }
                | Change::Append { .. }
                | Change::Truncate { .. } => {}
            }
        }
        Origin::Real { name }
    }
}

/// Applies the changes to the one file that has this name before them.
fn replay(changes: &[Change], name: &str, content: Option<Vec<u8>>) -> Option<Vec<u8>> {
    let (mut name, mut content) = (name, content);
    for change in changes {
        match change {
            Change::Append { file, bytes } if file == name => {
                content.get_or_insert_default().extend_from_slice(bytes);
            }
            Change::Truncate { file, len } if file == name => {
                if let Some(bytes) = &mut content {
                    bytes.truncate(usize::try_from(*len).unwrap_or(usize::MAX));
                }
            }
            Change::Rename { from, to } if from == name => name = to,
            Change::Append { .. }
            | Change::Truncate { .. }
            | Change::Rename { .. }
            | Change::Write { .. } => {}
        }
    }
    content
}

/// Holds a file's new content until it is complete. Not a valid name for a node's file.
const DRAFT: &str = "~draft";

/// How many files stay open.
const MOST_OPEN: usize = 16;

/// The real files.
#[derive(Debug)]
struct Folder {
    path: PathBuf,
    itself: File,
    /// Files that stay open for appending, by name.
    open: BTreeMap<String, File>,
    /// Open files with bytes that may not be on the disk yet.
    unsynced: BTreeSet<String>,
    /// Whether names changed that may not be on the disk yet.
    renamed: bool,
}

impl Folder {
    /// Opens the folder, and removes the draft that a crash may have left.
    fn open(path: &Path) -> Result<Folder, HostError> {
        let path = path.to_path_buf();
        let itself = File::open(&path).map_err(|error| failure("open", &path, error))?;
        let (open, unsynced) = (BTreeMap::new(), BTreeSet::new());
        let folder = Folder { path, itself, open, unsynced, renamed: false };
        match fs::remove_file(folder.file(DRAFT)) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                Err(failure("remove", &folder.file(DRAFT), error))
            }
            Ok(()) | Err(_) => Ok(folder),
        }
    }

    fn read(&self, file: &str) -> Result<Option<Vec<u8>>, HostError> {
        match fs::read(self.file(file)) {
            Ok(bytes) => Ok(Some(bytes)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(failure("read", &self.file(file), error)),
        }
    }

    fn exists(&self, file: &str) -> Result<bool, HostError> {
        self.file(file).try_exists().map_err(|error| failure("look at", &self.file(file), error))
    }

    /// The names of all files. Other entries of the folder are not the node's.
    fn files(&self) -> Result<BTreeSet<String>, HostError> {
        let failed = |error| failure("list", &self.path, error);
        let mut names = BTreeSet::new();
        for entry in fs::read_dir(&self.path).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let is_file = entry.file_type().map_err(failed)?.is_file();
            names.extend(entry.file_name().into_string().ok().filter(|_| is_file));
        }
        names.retain(|name| is_valid(name));
        Ok(names)
    }

    /// Applies the changes in order. When it returns, they are durable.
    fn apply(&mut self, changes: impl Iterator<Item = Change>) -> Result<(), HostError> {
        for change in changes {
            match change {
                Change::Write { file, bytes } => self.write(&file, &bytes)?,
                Change::Append { file, bytes } => self.append(&file, &bytes)?,
                Change::Truncate { file, len } => self.truncate(&file, len)?,
                Change::Rename { from, to } => self.rename(&from, &to)?,
            }
        }
        self.sync()
    }

    /// A crash leaves the old content or the new one. Many nodes rely on that for small files,
    /// which few disks tear.
    fn write(&mut self, file: &str, bytes: &[u8]) -> Result<(), HostError> {
        self.close(file);
        let draft = self.file(DRAFT);
        let written = File::create(&draft).and_then(|mut new| {
            new.write_all(bytes)?;
            new.sync_data()
        });
        written.map_err(|error| failure("write", &self.file(file), error))?;
        self.move_file(&draft, file)
    }

    fn append(&mut self, file: &str, bytes: &[u8]) -> Result<(), HostError> {
        if self.opened(file)?.is_none() {
            self.create(file)?;
        }
        let Some(opened) = self.open.get_mut(file) else { return Ok(()) };
        opened.write_all(bytes).map_err(|error| failure("append to", &self.file(file), error))?;
        self.unsynced.insert(file.to_owned());
        Ok(())
    }

    fn truncate(&mut self, file: &str, len: u64) -> Result<(), HostError> {
        let path = self.file(file);
        let Some(opened) = self.opened(file)? else { return Ok(()) };
        let shorter = |opened: &File| -> io::Result<bool> {
            let cuts = opened.metadata()?.len() > len;
            if cuts {
                opened.set_len(len)?;
            }
            Ok(cuts)
        };
        if shorter(opened).map_err(|error| failure("truncate", &path, error))? {
            self.unsynced.insert(file.to_owned());
        }
        Ok(())
    }

    /// The bytes must be on the disk before the name is. Otherwise a power cut could leave the new
    /// name on an empty file.
    fn rename(&mut self, from: &str, to: &str) -> Result<(), HostError> {
        self.sync_file(from)?;
        self.close(from);
        self.close(to);
        self.move_file(&self.file(from), to)
    }

    fn sync(&mut self) -> Result<(), HostError> {
        while let Some(file) = self.unsynced.first().cloned() {
            self.sync_file(&file)?;
        }
        if self.renamed {
            self.itself.sync_all().map_err(|error| failure("sync", &self.path, error))?;
            self.renamed = false;
        }
        Ok(())
    }

    fn sync_file(&mut self, file: &str) -> Result<(), HostError> {
        if self.unsynced.remove(file)
            && let Some(opened) = self.open.get(file)
        {
            opened.sync_data().map_err(|error| failure("sync", &self.file(file), error))?;
        }
        Ok(())
    }

    fn move_file(&mut self, from: &Path, to: &str) -> Result<(), HostError> {
        self.renamed = true;
        fs::rename(from, self.file(to)).map_err(|error| failure("rename to", &self.file(to), error))
    }

    /// The file, open for appending, if it exists.
    fn opened(&mut self, file: &str) -> Result<Option<&File>, HostError> {
        if !self.open.contains_key(file) {
            match OpenOptions::new().append(true).open(self.file(file)) {
                Ok(opened) => self.keep(file, opened)?,
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(failure("open", &self.file(file), error)),
            }
        }
        Ok(self.open.get(file))
    }

    fn create(&mut self, file: &str) -> Result<(), HostError> {
        let created = OpenOptions::new().append(true).create(true).open(self.file(file));
        let created = created.map_err(|error| failure("create", &self.file(file), error))?;
        self.renamed = true;
        self.keep(file, created)
    }

    fn keep(&mut self, file: &str, opened: File) -> Result<(), HostError> {
        if self.open.len() >= MOST_OPEN {
            self.sync()?;
            self.open.clear();
        }
        self.open.insert(file.to_owned(), opened);
        Ok(())
    }

    fn close(&mut self, file: &str) {
        self.open.remove(file);
        self.unsynced.remove(file);
    }

    fn file(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }
}

fn failure(verb: &'static str, path: &Path, source: io::Error) -> HostError {
    HostError::Disk { verb, path: path.to_path_buf(), source }
}

#[cfg(test)]
mod tests {
    //! Compares the disk with [`MemoryDisk`], which defines the meaning of actions.

    use super::HostDisk;
    use chaos_node::{Action, Disk, MemoryDisk};
    use proptest::prelude::*;
    use std::fs;

    fn apply(disk: &mut HostDisk, action: Action) {
        match action {
            Action::Write { file, bytes } => disk.write(file, bytes),
            Action::Append { file, bytes } => disk.append(file, bytes),
            Action::Truncate { file, len } => disk.truncate(file, len),
            Action::Rename { from, to } => disk.rename(from, to).unwrap(),
            Action::Sync => disk.sync().unwrap(),
            other => unreachable!("{other:?}"),
        }
    }

    fn content(disk: &impl Disk) -> Vec<(String, Option<Vec<u8>>)> {
        disk.files().into_iter().map(|file| (file.clone(), disk.read(&file))).collect()
    }

    fn actions() -> impl Strategy<Value = Action> {
        let file = || "[abc]".prop_map(String::from);
        let bytes = || proptest::collection::vec(any::<u8>(), 0..4);
        prop_oneof![
            1 => (file(), bytes()).prop_map(|(file, bytes)| Action::Write { file, bytes }),
            4 => (file(), bytes()).prop_map(|(file, bytes)| Action::Append { file, bytes }),
            1 => (file(), 0..6u64).prop_map(|(file, len)| Action::Truncate { file, len }),
            1 => (file(), file()).prop_map(|(from, to)| Action::Rename { from, to }),
            1 => Just(Action::Sync),
        ]
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(300))]

        #[test]
        fn reads_see_every_change_and_a_crash_loses_the_unsynced(
            actions in proptest::collection::vec(actions(), 0..40),
        ) {
            let folder = tempfile::tempdir().unwrap();
            let mut disk = HostDisk::open(folder.path()).unwrap();
            let (mut all, mut synced) = (MemoryDisk::default(), MemoryDisk::default());
            for action in actions {
                all.apply(&action);
                if action == Action::Sync {
                    synced = all.clone();
                }
                apply(&mut disk, action);
                prop_assert_eq!(content(&disk), content(&all));
            }
            drop(disk);
            let after = HostDisk::open(folder.path()).unwrap();
            prop_assert_eq!(content(&after), content(&synced));
        }
    }

    #[test]
    fn many_files_are_synced_though_few_stay_open() {
        let folder = tempfile::tempdir().unwrap();
        let mut disk = HostDisk::open(folder.path()).unwrap();
        for round in 0..3u8 {
            (0..50).for_each(|file| disk.append(format!("f{file}"), vec![round]));
        }
        disk.sync().unwrap();
        assert!(disk.folder.open.len() <= 16);
        let after = HostDisk::open(folder.path()).unwrap();
        assert_eq!(after.files().len(), 50);
        assert!(after.files().iter().all(|file| after.read(file) == Some(vec![0, 1, 2])));
    }

    #[test]
    fn a_draft_left_by_a_crash_is_no_file() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("~draft"), "half").unwrap();
        fs::create_dir(folder.path().join("subfolder")).unwrap();
        let disk = HostDisk::open(folder.path()).unwrap();
        assert_eq!(disk.files(), [""; 0]);
        assert!(!folder.path().join("~draft").exists());
    }

    #[test]
    fn a_failing_disk_is_an_error_with_its_own_exit_code() {
        let folder = tempfile::tempdir().unwrap();
        let mut disk = HostDisk::open(folder.path()).unwrap();
        fs::create_dir(folder.path().join("log")).unwrap();
        disk.append("log".to_owned(), vec![1]);
        let error = disk.sync().unwrap_err();
        assert_eq!(error.exit_code(), 74);
        assert!(error.to_string().contains("log"), "{error}");
    }

    #[test]
    #[should_panic(expected = "is no file name")]
    fn a_node_cannot_leave_its_folder() {
        let folder = tempfile::tempdir().unwrap();
        let _ = HostDisk::open(folder.path()).unwrap().read("../secret");
    }
}
