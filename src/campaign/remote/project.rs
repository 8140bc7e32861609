//! The files of the user's project: those in the working directory that git does not ignore.
//!
//! A command names only its first file, which imports others. So all are taken, as in the context of `docker build`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

/// The limits of one directory.
const MOST_FILES: usize = 20_000;
const MOST_BYTES: u64 = 256 << 20;
/// Symbolic links may form a cycle.
const DEEPEST: usize = 32;

/// Its paths are relative to the working directory.
#[derive(Default)]
pub(super) struct Project {
    pub(super) files: BTreeSet<PathBuf>,
    /// Files and directories that commands may use, but that are not among `files`.
    pub(super) left_out: BTreeSet<PathBuf>,
}

impl Project {
    /// Outside a repository, hidden entries count as ignored. A home directory is no project.
    pub(super) fn here() -> Project {
        let (hidden, visible): (Vec<_>, Vec<_>) = entries(Path::new(""))
            .into_iter()
            .partition(|path| path.to_string_lossy().starts_with('.'));
        let (listed, ignored) = match git(&["--cached"]) {
            listed if listed.is_empty() => (visible.clone(), hidden),
            listed => (listed, git(&["--ignored", "--directory"])),
        };
        let is_home = env::current_dir().ok() == env::home_dir();
        let (files, left_out) = match if is_home { None } else { files_below(listed) } {
            Some(files) => (files, ignored),
            None => (BTreeSet::new(), [visible, ignored].concat()),
        };
        Project { files, left_out: left_out.into_iter().filter(|path| !is_derived(path)).collect() }
    }

    /// Adds what a command names, even if it is ignored.
    pub(super) fn add(&mut self, path: &Path) {
        if path.is_file() {
            self.files.insert(path.to_owned());
        } else if path.is_dir()
            && let Some(files) = files_below(vec![path.to_owned()])
        {
            self.files.extend(files);
        } else {
            self.left_out.insert(path.to_owned());
        }
    }
}

/// Untracked files, with these options. Nothing outside a repository.
fn git(options: &[&str]) -> Vec<PathBuf> {
    let mut git = Command::new("git");
    git.args(["ls-files", "-z", "--others", "--exclude-standard"]).args(options);
    let listed = git.stdin(Stdio::null()).output().map(|output| output.stdout).unwrap_or_default();
    let listed = String::from_utf8_lossy(&listed);
    listed.split_terminator('\0').map(|path| path.trim_end_matches('/').into()).collect()
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    let all = fs::read_dir(Path::new(".").join(directory)).into_iter().flatten().flatten();
    all.filter_map(|entry| Some(directory.join(entry.file_name().to_str()?))).collect()
}

/// None if they exceed a limit.
fn files_below(mut pending: Vec<PathBuf>) -> Option<BTreeSet<PathBuf>> {
    let (mut files, mut bytes, mut visited) = (BTreeSet::new(), 0, 0);
    while let Some(path) = pending.pop() {
        let Ok(metadata) = path.metadata() else { continue };
        if is_derived(&path) || path.iter().count() > DEEPEST {
            continue;
        } else if metadata.is_dir() {
            pending.extend(entries(&path));
        } else if metadata.is_file() {
            bytes += metadata.len();
            files.insert(path);
        }
        visited += 1;
        if visited > MOST_FILES || bytes > MOST_BYTES {
            return None;
        }
    }
    Some(files)
}

/// Whether it belongs to a campaign's results, an image, a cache or git.
fn is_derived(path: &Path) -> bool {
    path.ancestors().any(|above| {
        let Some(name) = above.file_name() else { return false };
        name == ".git"
            || name == "__pycache__"
            || ["runs.jsonl", "oci-layout"].iter().any(|sign| above.join(sign).exists())
    })
}
