//! Finds the JUnit XML that one execution of a command has written.

use super::{bytes, modified};
use crate::test_output::TestScanner;
use crate::{Arena, NodeCommand};
use glob::Pattern;
use nix::time::{ClockId, clock_gettime};
use std::path::{Component, Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use std::{fs, thread};

/// The JUnit XML reports that the user has named with a glob.
pub struct NamedReports {
    /// An absolute glob, with the paths by which chaos itself reaches the files.
    pattern: PathBuf,
    began: SystemTime,
}

impl NamedReports {
    /// Call this just before the command starts. Reports that were written earlier are ignored.
    pub fn new(pattern: PathBuf) -> NamedReports {
        // Files get their times from a clock that ticks at least every 10 ms. The next tick separates this execution's
        // reports from those that the last one has just written.
        let now = SystemTime::now();
        for _ in 0..20 {
            if file_clock() > now {
                break;
            }
            thread::sleep(Duration::from_millis(1));
        }
        NamedReports { pattern, began: file_clock() }
    }

    pub fn read(&self, scanner: &mut TestScanner) {
        let mut files = Vec::new();
        expand(Path::new(""), &self.pattern, &mut files);
        for file in files {
            read_if_new(&file, self.began, scanner);
        }
    }
}

fn file_clock() -> SystemTime {
    let now = clock_gettime(ClockId::CLOCK_REALTIME_COARSE).expect("Linux has this clock");
    UNIX_EPOCH + Duration::from(now)
}

/// Translates a path of a command that runs on the host with its own mounts into a path that chaos can open.
pub fn path_on_host(command: &NodeCommand, arena: &Arena, path: &Path) -> PathBuf {
    let mut absolute = command.folder.clone().unwrap_or_default();
    for part in path.components() {
        if part == Component::ParentDir {
            absolute.pop();
        } else {
            absolute.push(part);
        }
    }
    for (source, target) in command.binds.iter().rev() {
        if let Ok(rest) = absolute.strip_prefix(target) {
            return source.join(rest);
        }
    }
    arena.locate(&absolute)
}

fn read_if_new(file: &Path, began: SystemTime, scanner: &mut TestScanner) {
    let now = SystemTime::now();
    let second =
        |time: SystemTime| time.duration_since(UNIX_EPOCH).map_or(0, |it| it.as_secs() as i64);
    // A deterministic run has a virtual date, so the user's old reports may seem to be from the future. Skip them.
    if file.is_file() && modified(file).is_some_and(|it| (began..=now).contains(&it)) {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        // Test runners round the timestamps in their reports, so allow a second on each side.
        scanner.junit_file(&name, &bytes(file), &(second(began) - 1..=second(now) + 1));
    }
}

/// The entries of a directory with their names, sorted by name.
fn entries(directory: &Path) -> Vec<(String, fs::DirEntry)> {
    let all = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut all: Vec<_> =
        all.map(|it| (it.file_name().to_string_lossy().into_owned(), it)).collect();
    all.sort_by(|a, b| a.0.cmp(&b.0));
    all
}

/// Whether a search for reports descends into this entry. It follows no symbolic link, since links may form cycles.
fn is_searched(name: &str, entry: &fs::DirEntry) -> bool {
    entry.file_type().is_ok_and(|it| it.is_dir())
        && !name.starts_with('.')
        && name != "node_modules"
}

/// Adds the paths below `base` that match. `glob::glob` would follow each link below a `**`.
fn expand(base: &Path, pattern: &Path, found: &mut Vec<PathBuf>) {
    let mut parts = pattern.iter();
    let Some(first) = parts.next() else { return found.push(base.to_owned()) };
    let rest = parts.as_path();
    if base.join(first).exists() {
        expand(&base.join(first), rest, found);
    } else if first == "**" {
        expand(base, rest, found);
        for (name, entry) in entries(base) {
            if is_searched(&name, &entry) {
                expand(&entry.path(), pattern, found);
            }
        }
    } else if let Ok(first) = Pattern::new(&first.to_string_lossy()) {
        for (name, entry) in entries(base) {
            if first.matches(&name) {
                expand(&entry.path(), rest, found);
            }
        }
    }
}

/// Reads the `TEST-*.xml` of Maven and Gradle.
pub(super) fn read_conventional(
    directory: &Path,
    began: SystemTime,
    depth: usize,
    scanner: &mut TestScanner,
) {
    // The build copies test fixtures, which may look like reports, into some of these directories.
    const OTHERS: [&str; 4] = ["src", "classes", "test-classes", "resources"];
    for (name, entry) in entries(directory) {
        if depth > 0 && is_searched(&name, &entry) && !OTHERS.contains(&&*name) {
            read_conventional(&entry.path(), began, depth - 1, scanner);
        } else if name.starts_with("TEST-") && name.ends_with(".xml") {
            read_if_new(&entry.path(), began, scanner);
        }
    }
}
