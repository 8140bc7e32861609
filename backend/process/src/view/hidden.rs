//! The host directories that a run does not see, and the exceptions.
//!
//! `/tmp`, `/run` and `/var/tmp` hold the locks, sockets and data of other processes, which change from run to run.
//! So they start empty. But programs are unpacked and built there, too. An entry of such a directory, like
//! `/tmp/redis-8`, stays visible as a whole if the way to a program leads through it. That includes the program's
//! prefix with its libraries.

use chaos_plan::plan::TargetPlan;
use chaos_plan::plan::server::ServerPlan;
use chaos_property::Execution;
use std::collections::{BTreeSet, VecDeque};
use std::ffi::OsStr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Component, Path, PathBuf};
use std::{env, fs};

/// The directories that start empty.
pub const HIDDEN: [&str; 3] = ["/tmp", "/run", "/var/tmp"];

/// The extensions of code that needs no permission to execute.
const CODE: [&str; 13] =
    ["class", "cjs", "dll", "exs", "jar", "js", "lua", "mjs", "php", "py", "rb", "sh", "so"];

/// How many entries of a directory tree are searched for code.
const SEARCHED: usize = 1_000;

/// Linux's limit for the symbolic links in one path.
const LINKS: usize = 40;

/// The entries of hidden directories that a run sees. A hidden directory itself stands for all its entries.
#[derive(Clone, Debug, Default)]
pub struct Visible(BTreeSet<PathBuf>);

impl Visible {
    /// What leads to these programs, to the directories of a `PATH`, and to the working and the home directory.
    pub fn new<'a>(programs: impl IntoIterator<Item = &'a PathBuf>, path: &OsStr) -> Visible {
        let mut visible = Visible::default();
        for file in programs.into_iter().cloned().chain(env::home_dir()) {
            visible.0.extend(resolve(&file).crossed);
        }
        for directory in env::split_paths(path).chain(env::current_dir()) {
            visible.add_directory(&directory);
        }
        visible
    }

    /// Adds a directory in which programs are looked up, and the targets of its symbolic links.
    fn add_directory(&mut self, path: &Path) {
        let Resolved { real, crossed } = resolve(path);
        self.0.extend(crossed);
        if is_hidden(&real) {
            // Its links belong to everybody.
            self.0.insert(real);
            return;
        }
        let entries = fs::read_dir(real).into_iter().flatten().flatten();
        for link in entries.filter(|entry| entry.file_type().is_ok_and(|it| it.is_symlink())) {
            self.add_code(&link.path());
        }
    }

    /// Adds the code that a target names in its commands or in the values of its variables. Paths of data stay
    /// hidden: what the program left there when its user started it must not reach a run.
    pub fn add_named(&mut self, target: &TargetPlan) {
        let server = target.server();
        let names = server.into_iter().flat_map(ServerPlan::variables);
        let values: Vec<String> = names.filter_map(|name| env::var(name).ok()).collect();
        let commands = server.into_iter().flat_map(ServerPlan::commands);
        let commands = commands.chain(server.and_then(|server| server.version.as_ref()));
        let texts = commands
            .chain(target.program().unwrap_or_default())
            .chain(&target.scenario)
            .chain(&values);
        for word in texts.flat_map(|text| words(text)) {
            self.add_code(word);
        }
    }

    fn add_code(&mut self, path: &Path) {
        let Resolved { real, crossed } = resolve(path);
        if crossed.iter().any(|entry| !self.contains(entry)) && has_code(&real) {
            self.0.extend(crossed);
        }
    }

    /// If a cluster never served and complains of a path that only the host has, says why.
    pub fn explain(&self, target: &TargetPlan, execution: &mut Execution) {
        if let (None, Some(trouble)) = (execution.phases.ready, &mut execution.trouble)
            && !target.has_containers()
            && let Some(path) =
                execution.nodes.iter().find_map(|node| self.first_hidden(&node.stderr))
        {
            *trouble = format!(
                "runs do not see `{}`, like most of /tmp, /run and /var/tmp: move it, or add its \
                 directory to PATH; {trouble}",
                path.display()
            );
        }
    }

    /// The first path in a text that exists on the host, but not in a run.
    fn first_hidden<'a>(&self, text: &'a str) -> Option<&'a Path> {
        let is_hidden = |path: &Path| resolve(path).crossed.iter().any(|it| !self.contains(it));
        words(text).find(|path| path.is_absolute() && path.exists() && is_hidden(path))
    }

    pub(super) fn contains(&self, entry: &Path) -> bool {
        entry.ancestors().any(|path| self.0.contains(path))
    }

    pub(super) fn paths(&self) -> impl Iterator<Item = &PathBuf> {
        self.0.iter()
    }

    pub fn into_paths(self) -> Vec<PathBuf> {
        self.0.into_iter().collect()
    }
}

/// The words of a shell command or a message that may be paths.
fn words(text: &str) -> impl Iterator<Item = &Path> {
    let separates = |c: char| c.is_whitespace() || "=:;,&|<>()'\"`*".contains(c);
    text.split(separates).filter(|word| word.contains('/')).map(Path::new)
}

fn is_hidden(directory: &Path) -> bool {
    HIDDEN.iter().any(|hidden| directory == Path::new(hidden))
}

struct Resolved {
    /// The path without symbolic links.
    real: PathBuf,
    /// The existing entries of hidden directories on the way to it.
    crossed: Vec<PathBuf>,
}

/// Follows a path as the kernel does. `canonicalize` would not tell which links are on the way.
fn resolve(path: &Path) -> Resolved {
    let mut rest = std::path::absolute(path).unwrap_or_default();
    let (mut real, mut crossed, mut links) = (PathBuf::new(), Vec::new(), 0);
    loop {
        let mut components = rest.components();
        let Some(first) = components.next() else { return Resolved { real, crossed } };
        let mut after = components.as_path().to_owned();
        if first == Component::ParentDir {
            real.pop();
        } else if first != Component::CurDir {
            real.push(first);
            if real.parent().is_some_and(is_hidden) && real.symlink_metadata().is_ok() {
                crossed.push(real.clone());
            }
            if let Some(target) = fs::read_link(&real).ok().filter(|_| links < LINKS) {
                links += 1;
                real.pop();
                after = target.join(after);
            }
        }
        rest = after;
    }
}

/// Whether a file is a program, a script or a library, or a directory has one near its top.
fn has_code(path: &Path) -> bool {
    let mut queue = VecDeque::from([path.to_owned()]);
    let mut room = SEARCHED;
    while let Some(path) = queue.pop_front() {
        let Ok(metadata) = path.metadata() else { continue };
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        // Libraries have names like `libz.so.1`.
        let is_named = name.split('.').skip(1).any(|extension| CODE.contains(&extension));
        if metadata.is_file() && (is_named || metadata.permissions().mode() & 0o111 != 0) {
            return true;
        }
        let entries = fs::read_dir(&path).into_iter().flatten().flatten().take(room);
        let entries: Vec<_> = entries.map(|entry| entry.path()).collect();
        room -= entries.len();
        queue.extend(entries);
    }
    false
}

#[cfg(test)]
mod tests {
    use super::{Visible, resolve};
    use std::fs;
    use std::os::unix::fs::symlink;
    use std::path::Path;
    use tempfile::TempDir;

    fn directory_with(file: &str) -> TempDir {
        let directory = tempfile::tempdir_in("/tmp").unwrap();
        let path = directory.path().join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, "").unwrap();
        directory
    }

    #[test]
    fn a_directory_of_programs_brings_its_prefix_and_the_targets_of_its_links() {
        let (prefix, linked) = (directory_with("usr/bin/other"), directory_with("server.py"));
        symlink(linked.path().join("server.py"), prefix.path().join("usr/bin/server")).unwrap();
        let mut visible = Visible::default();
        visible.add_directory(&prefix.path().join("usr/bin"));
        let mut expected = [prefix.path(), linked.path()];
        expected.sort();
        assert_eq!(visible.into_paths(), expected);
    }

    #[test]
    fn named_code_is_visible_and_named_data_is_not() {
        let (code, data) = (directory_with("lib/libdb.so.1"), directory_with("n1/dump.rdb"));
        let mut visible = Visible::default();
        for path in [code.path(), data.path(), Path::new("/tmp")] {
            visible.add_code(path);
        }
        let text = format!("{}/lib: open '{}/n1'", code.path().display(), data.path().display());
        assert_eq!(visible.first_hidden(&text), Some(&*data.path().join("n1")));
        assert_eq!(visible.into_paths(), [code.path()]);
    }

    #[test]
    fn links_resolve_as_in_the_kernel_and_a_loop_ends() {
        let root = directory_with("a/b/file");
        symlink("a/b", root.path().join("link")).unwrap();
        symlink("loop", root.path().join("loop")).unwrap();
        let path = root.path().join("link/../b/./file");
        assert_eq!(resolve(&path).real, path.canonicalize().unwrap());
        assert_eq!(resolve(&root.path().join("loop")).crossed, [root.path()]);
    }
}
