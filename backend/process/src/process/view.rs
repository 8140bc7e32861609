//! A run's private view of the working directory, in real time. The guest of an exact run has such a view of all files.
//!
//! It is an overlay whose changes are in memory. Each process of the run that starts in the working directory mounts the
//! view over that directory, so absolute paths lead into it too.

use super::Ids;
use crate::container::overlay;
use chaos_plan::facts::written::{Change, Written};
use nix::mount::{MntFlags, umount2};
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::{env, fs, io};

/// A run keeps so many bytes and files of what it has written.
const MAX_BYTES: u64 = 16 << 20;
const MAX_FILES: usize = 10_000;

/// The directory of which each run gets a view.
#[derive(Debug)]
pub(super) struct WorkingDirectory {
    path: PathBuf,
    /// Itself and the mount points below it, as relative paths, parents first. An overlay shows only one file system.
    layers: Vec<PathBuf>,
    /// Where views are mounted.
    memory: PathBuf,
    /// The folder of the nodes' files, if `--data-dir` has put it below this directory.
    files: Option<PathBuf>,
    views: AtomicU64,
}

impl WorkingDirectory {
    /// Fails unless the kernel can mount a view.
    pub(super) fn open(memory: &Path, files: &Path) -> io::Result<WorkingDirectory> {
        let path = env::current_dir()?;
        if memory.starts_with(&path) {
            return Err(io::Error::other("it contains the system's directories"));
        }
        let mut layers = vec![PathBuf::new()];
        for point in mount_points()? {
            layers.extend(point.strip_prefix(&path).map(Path::to_owned));
        }
        layers.sort();
        layers.dedup();
        let files = Some(files.canonicalize()?).filter(|files| files.starts_with(&path));
        let views = AtomicU64::new(0);
        let directory = WorkingDirectory { path, layers, memory: memory.to_owned(), files, views };
        directory.view().map(|_| directory)
    }

    pub(super) fn view(&self) -> io::Result<View> {
        let number = self.views.fetch_add(1, Ordering::Relaxed);
        let folder = self.memory.join(format!("view-{number}"));
        let root = folder.join("root");
        fs::create_dir_all(&root)?;
        let mut view = View {
            folder,
            original: self.path.clone(),
            layers: self.layers.clone(),
            binds: Vec::new(),
        };
        for (index, layer) in self.layers.iter().enumerate() {
            let lower = self.path.join(layer);
            overlay(&lower, &view.changes(index), &root.join(layer), Ids::current(), true)
                .map_err(|error| {
                    io::Error::other(format!(
                        "cannot mount an overlay of `{}`: {error}",
                        lower.display()
                    ))
                })?;
        }
        // The nodes' disks must stay what they are.
        if let Some(files) = &self.files {
            let relative = files.strip_prefix(&self.path).expect("it is below the directory");
            view.binds.push((files.clone(), root.join(relative)));
        }
        view.binds.push((root, self.path.clone()));
        Ok(view)
    }
}

/// The kernel escapes white space and backslashes as octal numbers.
fn mount_points() -> io::Result<Vec<PathBuf>> {
    let table = fs::read("/proc/self/mounts")?;
    let escapes = [("\\040", " "), ("\\011", "\t"), ("\\012", "\n"), ("\\134", "\\")];
    let point = |line: &str| {
        let escaped = line.split(' ').nth(1)?.to_owned();
        Some(escapes.iter().fold(escaped, |text, (code, plain)| text.replace(code, plain)).into())
    };
    Ok(String::from_utf8_lossy(&table).lines().filter_map(point).collect())
}

/// Dropping it discards all that was written.
#[derive(Debug)]
pub struct View {
    folder: PathBuf,
    /// The user's directory.
    original: PathBuf,
    layers: Vec<PathBuf>,
    /// The mounts by which a process enters it.
    pub binds: Vec<(PathBuf, PathBuf)>,
}

impl View {
    fn changes(&self, layer: usize) -> PathBuf {
        self.folder.join(layer.to_string())
    }

    /// The files that differ from the user's, except for Python's bytecode. Smaller ones get the room first.
    pub fn written(&self) -> Written {
        let layers = self.layers.iter().enumerate();
        let mut pending: Vec<_> = layers
            .map(|(index, layer)| (self.changes(index).join("upper"), layer.clone()))
            .collect();
        let (mut written, mut files) = (Written::default(), Vec::new());
        while let Some((directory, relative)) = pending.pop() {
            for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
                let Ok(metadata) = entry.metadata() else { continue };
                let path = relative.join(entry.file_name());
                if files.len() + written.0.len() >= MAX_FILES || path.ends_with("__pycache__") {
                    continue;
                } else if metadata.is_dir() {
                    let is_empty =
                        fs::read_dir(entry.path()).is_ok_and(|mut all| all.next().is_none());
                    if is_empty && !self.original.join(&path).exists() {
                        written.0.insert(path.to_string_lossy().into_owned(), Change::Directory);
                    }
                    pending.push((entry.path(), path));
                } else if metadata.is_file() {
                    files.push((metadata.len(), path, entry.path()));
                } else if metadata.file_type().is_char_device() {
                    // That is how an overlay marks a removal.
                    written.0.insert(path.to_string_lossy().into_owned(), Change::Removed);
                } else {
                    written.0.insert(path.to_string_lossy().into_owned(), Change::Special);
                }
            }
        }
        files.sort();
        let mut total = 0_u64;
        for (size, path, file) in files {
            total = total.saturating_add(size);
            let content = (total <= MAX_BYTES).then(|| fs::read(file).ok()).flatten();
            let change = content.map_or(Change::TooLarge(size), Change::Content);
            written.0.insert(path.to_string_lossy().into_owned(), change);
        }
        written
    }
}

impl Drop for View {
    fn drop(&mut self) {
        let root = self.folder.join("root");
        let _ = umount2(&root, MntFlags::MNT_DETACH);
        // It fails while the view is mounted.
        if fs::remove_dir(root).is_ok() {
            let _ = fs::remove_dir_all(&self.folder);
        }
    }
}
