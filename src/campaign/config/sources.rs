//! The files of the user's project. A counterexample stores their hashes, so that a verification knows what was edited.
//!
//! The project is the Git repository around the working directory, or else the nearest directory with a manifest such as
//! `go.mod`. Hidden files, dependencies, caches, logs and the results of chaos are not part of it.

use super::origin;
use crate::platform;
use crate::report::REGRESSIONS;
use crate::report::file::{self, json, read_json};
use crate::report::stored::state::STATE;
use chaos::plan::TargetPlan;
use chaos::targets::Targets;
use chaos_node::fnv1a;
use chaos_os::hash;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Metadata};
use std::io::{self, Read};
use std::path::{Component, Path, PathBuf};
use std::time::SystemTime;
use std::{env, iter};

const FILE: &str = "sources.json";
const MANIFESTS: [&str; 6] =
    ["go.mod", "Cargo.toml", "package.json", "pyproject.toml", "pom.xml", "Makefile"];
/// A directory with one of these files is not scanned: it is a cache, a virtual environment, or the results of chaos.
const MARKERS: [&str; 5] = ["CACHEDIR.TAG", "pyvenv.cfg", "campaign.json", "verdict.json", STATE];
/// A file with more bytes than this is not read: its modification time stands in for its hash.
const LARGE: u64 = 256 << 10;
/// No hashes are recorded for a project that exceeds either of these limits.
const MAX_FILES: usize = 20_000;
const MAX_BYTES: u64 = 200 << 20;

/// A family of languages. It relates source files to the programs that a build makes from them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Toolchain {
    Native,
    Jvm,
    TypeScript,
}

impl Toolchain {
    pub fn of_source(path: &Path) -> Option<Toolchain> {
        Some(match path.extension()?.to_str()? {
            "c" | "h" | "cc" | "cpp" | "cxx" | "hpp" | "go" | "rs" | "zig" | "ml" | "hs" => {
                Toolchain::Native
            }
            "java" | "kt" | "scala" | "clj" => Toolchain::Jvm,
            "ts" | "tsx" | "mts" => Toolchain::TypeScript,
            _ => return None,
        })
    }

    /// The toolchain that built this file. None unless the file is a compiled program or library of the project.
    pub fn of_program(path: &Path) -> Option<Toolchain> {
        if path.is_absolute() || path.ancestors().any(is_ignored_name) {
            return None;
        }
        let is_output = |part: Component<'_>| {
            ["dist", "build", "out"].iter().any(|name| part.as_os_str() == *name)
        };
        match path.extension().and_then(|extension| extension.to_str()) {
            Some("jar" | "class") => Some(Toolchain::Jvm),
            Some("js" | "mjs" | "cjs") => {
                path.components().any(is_output).then_some(Toolchain::TypeScript)
            }
            _ => is_elf(path).then_some(Toolchain::Native),
        }
    }
}

pub fn is_elf(path: &Path) -> bool {
    let mut magic = [0; 4];
    path.is_file()
        && File::open(path).and_then(|mut file| file.read_exact(&mut magic)).is_ok()
        && magic == *b"\x7fELF"
}

/// The top of the project around the working directory.
pub struct Root {
    here: PathBuf,
    top: PathBuf,
}

impl Root {
    pub fn find() -> Root {
        let here = env::current_dir().unwrap_or_default();
        let with = |names: &[&str]| {
            here.ancestors().find(|above| names.iter().any(|name| above.join(name).exists()))
        };
        let top = with(&[".git"]).or_else(|| with(&MANIFESTS)).unwrap_or(&here).to_owned();
        Root { here, top }
    }

    /// The path of a file: relative to the working directory if the file is in the project, and otherwise absolute.
    pub fn name(&self, path: &Path) -> PathBuf {
        let path = path.canonicalize().unwrap_or_else(|_| self.here.join(path));
        for (depth, above) in self.here.ancestors().enumerate() {
            if let (Ok(rest), true) = (path.strip_prefix(above), above.starts_with(&self.top)) {
                return iter::repeat_n(Path::new(".."), depth).collect::<PathBuf>().join(rest);
            }
        }
        path
    }

    /// The files of the project. None if the project is too large.
    fn files(&self) -> Option<BTreeMap<PathBuf, Metadata>> {
        let (mut files, mut pending) = (BTreeMap::new(), vec![self.top.clone()]);
        let (mut entries, mut bytes) = (0, 0);
        while let Some(directory) = pending.pop() {
            let name = self.name(&directory);
            for entry in fs::read_dir(&directory).into_iter().flatten().flatten() {
                let path = entry.path();
                let (Ok(metadata), false) = (entry.metadata(), is_ignored_name(&path)) else {
                    continue;
                };
                entries += 1;
                if metadata.is_dir() && !MARKERS.iter().any(|marker| path.join(marker).exists()) {
                    pending.push(path);
                } else if metadata.is_file() {
                    bytes += if metadata.len() > LARGE { 0 } else { metadata.len() };
                    files.insert(name.join(entry.file_name()), metadata);
                }
                if entries > MAX_FILES || bytes > MAX_BYTES {
                    return None;
                }
            }
        }
        Some(files)
    }

    /// The files that these commands name, also through `PATH`.
    pub fn named_by<'a>(
        &self,
        commands: impl IntoIterator<Item = &'a String>,
    ) -> BTreeSet<PathBuf> {
        let words = commands.into_iter().flat_map(|command| origin::words(command));
        let file = |word: &str| match Path::new(word).is_file() {
            true => Some(PathBuf::from(word)),
            false => which::which(word).ok(),
        };
        words.filter_map(file).map(|path| self.name(&path)).collect()
    }
}

fn is_ignored_name(path: &Path) -> bool {
    let Some(name) = path.file_name() else { return false };
    name.to_str().is_none_or(|name| {
        name.starts_with('.')
            || ["node_modules", "__pycache__", "nohup.out", REGRESSIONS].contains(&name)
            || [".log", ".chaospack"].iter().any(|end| name.ends_with(end))
    })
}

/// The hash of each file, by its [name](Root::name). A file that changed while the campaign ran has None.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Sources(BTreeMap<PathBuf, Option<String>>);

/// How a file differs from the one that a counterexample has recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Edit {
    Changed,
    Added,
    Removed,
}

impl Sources {
    /// The present files of a target: its project and its programs. A file that was modified after `began` gets no hash.
    /// None if the project is too large.
    pub fn scan(
        target: &TargetPlan,
        targets: &Targets,
        began: Option<SystemTime>,
    ) -> Option<Sources> {
        if target.has_user_files() {
            return Sources::of_project(target, began);
        }
        // A built-in Rust protocol is compiled into the executable of chaos, so that is hashed too.
        let programs = platform::programs(target, targets).into_iter().chain(env::current_exe());
        Some(Sources::of(with_metadata(programs).collect(), began))
    }

    fn of_project(target: &TargetPlan, began: Option<SystemTime>) -> Option<Sources> {
        let root = Root::find();
        let mut files = root.files()?;
        files.extend(with_metadata(root.named_by(origin::commands(target))));
        Some(Sources::of(files, began))
    }

    fn of(files: BTreeMap<PathBuf, Metadata>, began: Option<SystemTime>) -> Sources {
        let mut hashes = BTreeMap::new();
        for (path, metadata) in files {
            let hash = match metadata.len() > LARGE {
                true => hash::of_modification_time(&metadata),
                false => hash::of_file(&path, &metadata),
            };
            let is_settled = began.is_none_or(|began| metadata.modified().ok() <= Some(began));
            if let (Ok(hash), Some(_)) = (hash, path.to_str()) {
                hashes.insert(path, is_settled.then(|| format!("{hash:016x}")));
            }
        }
        Sources(hashes)
    }

    /// One hash of the user's project and target. A saved failure stores it, to detect later that nothing was changed.
    pub fn digest(target: &TargetPlan) -> Option<String> {
        let sources = target.has_user_files().then(|| Sources::of_project(target, None))??;
        let all = serde_json::to_vec(&(sources, target.server(), target.program())).ok()?;
        Some(format!("{:016x}", fnv1a(&all)))
    }

    pub fn write(&self, folder: &Path) -> io::Result<()> {
        file::write(&folder.join(FILE), |out| json(out, self))
    }

    pub fn paths(&self) -> impl Iterator<Item = &PathBuf> {
        self.0.keys()
    }

    /// The files that were changed, added or removed since the run in this folder was saved.
    pub fn edits_since(&self, folder: &Path) -> BTreeMap<PathBuf, Edit> {
        let mut edits = BTreeMap::new();
        let Ok(Sources(before)) = read_json(&folder.join(FILE)) else {
            // Only a counterexample whose failure rate was measured has `sources.json`. Else modification times decide.
            let saved = modified(&folder.join("plan.json"));
            let newer = self.paths().filter(|path| modified(path) > saved);
            return newer.map(|path| (path.clone(), Edit::Changed)).collect();
        };
        for (path, hash) in &self.0 {
            match before.get(path) {
                None => edits.insert(path.clone(), Edit::Added),
                // Of the files modified during the campaign, sources count as edits. All others are its output.
                Some(None) if Toolchain::of_source(path).is_none() => None,
                Some(old) if old != hash => edits.insert(path.clone(), Edit::Changed),
                Some(_) => None,
            };
        }
        for (path, hash) in before {
            if hash.is_some() && !path.exists() {
                edits.insert(path, Edit::Removed);
            }
        }
        edits
    }
}

fn with_metadata(
    paths: impl IntoIterator<Item = PathBuf>,
) -> impl Iterator<Item = (PathBuf, Metadata)> {
    paths.into_iter().filter_map(|path| Some((path.clone(), path.metadata().ok()?)))
}

pub fn modified(path: &Path) -> Option<SystemTime> {
    path.metadata().and_then(|metadata| metadata.modified()).ok()
}
