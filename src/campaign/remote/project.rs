//! The files of the user's project: those in the working directory that git does not ignore.
//!
//! A command names only its first file, which imports others. So all are taken, as in the context of `docker build`.
//! A symbolic link is taken only if its target is, so that it cannot bring a secret to a cluster.

use std::collections::{BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::rc::Rc;
use std::{env, fs};

/// The limits of one directory.
const MOST_FILES: usize = 20_000;
const MOST_BYTES: u64 = 256 << 20;
/// Symbolic links may form a cycle.
const DEEPEST: usize = 32;

/// Its paths are relative to its root.
#[derive(Default)]
pub(super) struct Project {
    root: PathBuf,
    pub(super) files: BTreeSet<PathBuf>,
    pub(super) directories: BTreeSet<PathBuf>,
    /// Files and directories that commands may use, but that are not among `files`.
    pub(super) left_out: BTreeSet<PathBuf>,
    /// The paths of commands that bring in ignored or outside files.
    pub(super) extras: BTreeSet<PathBuf>,
    /// The canonical paths of its files and directories.
    originals: BTreeSet<PathBuf>,
}

impl Project {
    /// `root` is canonical. A home directory is no project.
    pub(super) fn at(root: &Path) -> Project {
        let (top, is_home) = (Path::new(""), env::home_dir().is_some_and(|home| home == root));
        let whole = if is_home { None } else { Project::below(root, top, BTreeSet::new()) };
        whole.unwrap_or_else(|| Project {
            root: root.to_owned(),
            left_out: entries(root, top).into_iter().collect(),
            ..Project::default()
        })
    }

    /// None if the directory exceeds a limit. `originals` are those of the rest of the project.
    fn below(root: &Path, top: &Path, originals: BTreeSet<PathBuf>) -> Option<Project> {
        let mut project = Project { root: root.to_owned(), originals, ..Project::default() };
        let mut pending = VecDeque::from([(top.to_owned(), Rules::of(root, top))]);
        let mut bytes = 0;
        while let Some((path, rules)) = pending.pop_front() {
            let place = root.join(&path);
            let (Ok(metadata), Ok(original)) = (place.metadata(), place.canonicalize()) else {
                continue;
            };
            let is_link = path != top && place.is_symlink();
            if path != top && rules.ignore(&path, metadata.is_dir() && !is_link)
                || (is_link && !project.originals.contains(&original))
            {
                project.left_out.insert(path);
                continue;
            }
            project.originals.insert(original);
            if metadata.is_file() {
                bytes += metadata.len();
                project.files.insert(path);
            } else if metadata.is_dir() && path.iter().count() < DEEPEST {
                let has_own = is_link || (path != top && place.join(".git").exists());
                let rules = if has_own { Rules::of(root, &path) } else { rules };
                for entry in entries(root, &path) {
                    // Links come last, when all that they may lead to is known.
                    match root.join(&entry).is_symlink() {
                        true => pending.push_back((entry, rules.clone())),
                        false => pending.push_front((entry, rules.clone())),
                    }
                }
                project.directories.insert(path);
            }
            if project.files.len() + project.directories.len() > MOST_FILES || bytes > MOST_BYTES {
                return None;
            }
        }
        Some(project)
    }

    /// Where a path leads, unless that is outside.
    pub(super) fn resolve(&self, path: &Path) -> Option<PathBuf> {
        Some(self.root.join(path).canonicalize().ok()?.strip_prefix(&self.root).ok()?.to_owned())
    }

    fn has(&self, path: &Path) -> bool {
        self.files.contains(path) || self.directories.contains(path)
    }

    /// Adds what a command names, even if it is ignored itself.
    pub(super) fn add(&mut self, path: &Path) {
        if self.has(path) {
            return;
        }
        let place = self.root.join(path);
        if place.is_file() {
            self.files.insert(path.to_owned());
        } else if place.is_dir()
            && !is_derived(&place)
            && let Some(part) = Project::below(&self.root, path, self.originals.clone())
        {
            self.files.extend(part.files);
            self.directories.extend(part.directories);
            self.left_out.extend(part.left_out);
            self.originals = part.originals;
        } else {
            self.left_out.insert(path.to_owned());
            return;
        }
        self.extras.insert(path.to_owned());
    }

    /// What exists here and is left out, the top entries first.
    pub(super) fn omitted(&self) -> Vec<&PathBuf> {
        let mut paths = Vec::from_iter(&self.left_out);
        paths.retain(|path| !self.has(path) && self.root.join(path).exists());
        paths.sort_by_key(|path| path.iter().count());
        paths
    }
}

/// What git says about a directory. It does not look into other repositories or behind symbolic links.
struct Rules {
    listed: BTreeSet<PathBuf>,
    ignored: BTreeSet<PathBuf>,
}

impl Rules {
    fn of(root: &Path, directory: &Path) -> Rc<Rules> {
        let list = |options: &[&str]| {
            let mut git = Command::new("git");
            git.args(["ls-files", "-z", "--others", "--exclude-standard"]).args(options);
            let output = git.current_dir(root.join(directory)).stdin(Stdio::null()).output();
            let paths = output.map_or_default(|output| output.stdout);
            let paths = String::from_utf8_lossy(&paths);
            paths.split_terminator('\0').map(|path| directory.join(path)).collect()
        };
        Rc::new(Rules { listed: list(&["--cached"]), ignored: list(&["--ignored", "--directory"]) })
    }

    /// Outside a repository, and in a directory that is ignored as a whole, hidden entries count as ignored.
    fn ignore(&self, path: &Path, is_directory: bool) -> bool {
        if self.listed.is_empty() {
            path.file_name().is_some_and(|name| name.to_string_lossy().starts_with('.'))
        } else if is_directory {
            self.ignored.contains(path)
        } else {
            !self.listed.contains(path)
        }
    }
}

/// Those that are not derived.
pub(super) fn entries(root: &Path, directory: &Path) -> Vec<PathBuf> {
    let all = fs::read_dir(root.join(directory)).into_iter().flatten().flatten();
    let own = all.filter(|entry| !is_derived(&entry.path()));
    own.filter_map(|entry| Some(directory.join(entry.file_name().to_str()?))).collect()
}

/// Whether it holds a campaign's results, an image, a cache or git's data.
fn is_derived(path: &Path) -> bool {
    path.ends_with(".git")
        || path.ends_with("__pycache__")
        || ["runs.jsonl", "oci-layout"].iter().any(|sign| path.join(sign).exists())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignore_rules_hold_at_every_depth_and_exceptions_are_named() {
        let home = tempfile::tempdir().unwrap();
        let script = "mkdir -p p/app p/empty p/lib/inner p/lib/gen; touch outside; cd p
            touch app/a app/.env lib/key lib/inner/token lib/gen/b lib/gen/.env
            git init -q lib; printf 'key\ngen\n' >lib/.gitignore
            git init -q lib/inner; echo token >lib/inner/.gitignore
            ln -s ../outside far; ln -s ../outside named; ln -s .. up; ln -s lib/key key
            ln -s app/a near; ln -s app alias; ln -s ../key lib/gen/key; ln -s b lib/gen/c";
        let made = Command::new("sh").args(["-ec", script]).current_dir(&home).status();
        assert!(made.unwrap().success());
        let mut project = Project::at(&home.path().join("p").canonicalize().unwrap());
        for named in ["app", "lib", "lib/gen", "missing", "named"] {
            project.add(Path::new(named));
        }
        let paths = |text: &str| text.split(' ').map(PathBuf::from).collect::<BTreeSet<_>>();
        let files =
            "app/a alias/a named near lib/.gitignore lib/inner/.gitignore lib/gen/b lib/gen/c";
        assert_eq!(project.files, paths(files));
        assert_eq!(project.extras, paths("named lib/gen"));
        let omitted: BTreeSet<_> = project.omitted().into_iter().cloned().collect();
        let ignored = paths("app/.env alias/.env lib/key lib/inner/token lib/gen/.env");
        assert_eq!(omitted, &ignored | &paths("far up key lib/gen/key"));
        assert!(project.directories.contains(Path::new("empty")));
    }
}
