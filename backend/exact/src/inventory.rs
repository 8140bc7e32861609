//! What an exact run depends on besides its plan and environment: the kernel, chaos, and the host files that the
//! guest opened. Their hashes are saved with a run, so that a replay can name what changed.

use super::builds::{Cache, Part};
use super::environment;
use super::kernel::Kernel;
use chaos_os::hash::of_file;
use chaos_os::output::print_error;
use chaos_property::{Exactness, ProgramFile, Repeat};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, Once, PoisonError};
use std::{env, fmt};

/// The hashes that this process has computed.
static HASHES: Mutex<BTreeMap<Stamp, u64>> = Mutex::new(BTreeMap::new());

/// What all runs of a world depend on.
#[derive(Clone, Debug)]
pub struct Inventory {
    kernel: Kernel,
    chaos: PathBuf,
    /// The programs that the tester starts.
    programs: Vec<PathBuf>,
}

/// How an input of a saved run differs now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// The kernel is another release.
    Release {
        saved: String,
        now: String,
    },
    /// The kernel is another build of the same release.
    Kernel,
    Chaos,
    Content(PathBuf),
    Missing(PathBuf),
}

impl Inventory {
    pub(super) fn of(kernel: &Kernel, programs: &[PathBuf]) -> Inventory {
        let chaos = env::current_exe().unwrap_or_default();
        Inventory { kernel: kernel.clone(), chaos, programs: programs.to_owned() }
    }

    /// Copies chaos and the kernel to the cache, once, so that saved runs outlive an upgrade.
    pub(super) fn keep_build(&self) {
        static KEPT: Once = Once::new();
        KEPT.call_once(|| {
            let build = [(Part::Chaos, &*self.chaos), (Part::Kernel, &*self.kernel.path)];
            if let Err(error) = Cache::open().and_then(|cache| cache.keep(build)) {
                print_error(&format!(
                    "warning: cannot cache this build, so saved exact runs may not reproduce after an upgrade: {error}"
                ));
            }
        });
    }

    /// The record of a run that opened these files.
    pub(super) fn record(&self, repeat: Repeat, opened: &BTreeSet<PathBuf>) -> Exactness {
        let sources: Vec<_> = opened.iter().filter_map(|path| python_source(path)).collect();
        let links = links_in_path(opened);
        let all =
            opened.iter().chain(&sources).chain(&links).chain([&self.chaos, &self.kernel.path]);
        let programs: BTreeSet<_> = all.filter_map(|path| describe(path).ok()).collect();
        let kernel = self.kernel.version.clone();
        Exactness { repeat, kernel, programs: programs.into_iter().collect() }
    }

    /// The inputs of a saved run that differ now. The kernel, chaos and the tester's programs may have moved. So may
    /// the directory `origin` in which the run began: its files are looked for in the working directory.
    pub fn changes(&self, saved: &Exactness, origin: Option<&Path>) -> Vec<Change> {
        let hash = |path: &Path| describe(path).map(|file| file.hash).ok();
        let is_saved = |path: &Path| {
            hash(path).is_some_and(|hash| saved.programs.iter().any(|file| file.hash == hash))
        };
        let mut changes = Vec::new();
        if saved.kernel != self.kernel.version {
            let (saved, now) = (saved.kernel.clone(), self.kernel.version.clone());
            changes.push(Change::Release { saved, now });
        } else if !is_saved(&self.kernel.path) {
            changes.push(Change::Kernel);
        }
        if !is_saved(&self.chaos) {
            changes.push(Change::Chaos);
        }
        let own = [&*self.kernel.path, &*self.chaos];
        let movable = own.into_iter().chain(self.programs.iter().map(PathBuf::as_path));
        let movable: BTreeSet<_> = movable.filter_map(hash).collect();
        for file in &saved.programs {
            let path = Path::new(&file.path);
            if own.contains(&path) || movable.contains(&file.hash) {
                continue;
            }
            let relative = origin.and_then(|origin| path.strip_prefix(origin).ok());
            let path = relative.unwrap_or(path);
            match hash(path) {
                None => changes.push(Change::Missing(path.to_owned())),
                Some(now) if now != file.hash => changes.push(Change::Content(path.to_owned())),
                Some(_) => {}
            }
        }
        // The user's own files are the likeliest cause, and a long list is cut short.
        changes.sort_by_key(|change| match change {
            Change::Content(path) | Change::Missing(path) => path.is_absolute(),
            _ => false,
        });
        changes
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Change::Release { saved, now } => write!(f, "the kernel is {now} instead of {saved}"),
            Change::Kernel => write!(f, "the kernel is another build"),
            Change::Chaos => write!(f, "chaos is another build"),
            Change::Content(path) => write!(f, "`{}` changed", path.display()),
            Change::Missing(path) => write!(f, "`{}` is missing", path.display()),
        }
    }
}

/// The symbolic links in `PATH` that lead to one of these files. Users know a program by such a name, and a link may
/// be changed: Debian's `redis-server` is one to `redis-check-rdb`.
fn links_in_path(files: &BTreeSet<PathBuf>) -> Vec<PathBuf> {
    let directories = env::split_paths(environment::path());
    let directories = directories.filter_map(|it| fs::read_dir(std::path::absolute(it).ok()?).ok());
    let entries = directories.flatten().flatten();
    let links = entries.filter(|entry| entry.file_type().is_ok_and(|it| it.is_symlink()));
    let leads_there = |link: &PathBuf| link.canonicalize().is_ok_and(|real| files.contains(&real));
    links.map(|link| link.path()).filter(leads_there).collect()
}

/// Python does not open a module's source while `__pycache__/NAME.TAG.pyc` is up to date, but depends on it.
fn python_source(compiled: &Path) -> Option<PathBuf> {
    let cache = compiled.parent().filter(|directory| directory.ends_with("__pycache__"))?;
    let (module, _) = compiled.file_name()?.to_str()?.split_once('.')?;
    Some(cache.with_file_name(format!("{module}.py")))
}

/// Identifies a file, and changes with each write to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Stamp {
    device: u64,
    inode: u64,
    size: u64,
    changed: (i64, i64),
}

/// The size and hash of a regular file. It is read only once, unless it changes.
pub(super) fn describe(path: &Path) -> io::Result<ProgramFile> {
    let metadata = path.metadata()?;
    if !metadata.is_file() {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    let (device, inode, size) = (metadata.dev(), metadata.ino(), metadata.len());
    let stamp = Stamp { device, inode, size, changed: (metadata.ctime(), metadata.ctime_nsec()) };
    let mut hashes = HASHES.lock().unwrap_or_else(PoisonError::into_inner);
    let hash = match hashes.entry(stamp) {
        Entry::Occupied(known) => *known.get(),
        Entry::Vacant(place) => *place.insert(of_file(path, &metadata)?),
    };
    Ok(ProgramFile { path: path.display().to_string(), size, hash: format!("{hash:016x}") })
}

#[cfg(test)]
mod tests {
    use super::{Change, Inventory, describe};
    use crate::kernel::Kernel;
    use chaos_node::fnv1a;
    use chaos_property::Repeat;
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;
    use std::path::Path;

    fn write(path: &Path, content: &str, mode: u32) {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
        fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
    }

    #[test]
    fn a_file_that_changed_is_named_and_a_program_that_moved_is_not() {
        let root = tempfile::tempdir().unwrap();
        let path = |name: &str| root.path().join(name);
        let opened = ["server", "libdb.so", "db.conf", "__pycache__/store.cpython-311.pyc"];
        for name in opened.into_iter().chain(["store.py", "chaos", "linux"]) {
            write(&path(name), name, 0o644);
        }
        let inventory = |server: &str, version: &str| Inventory {
            kernel: Kernel { path: path("linux"), version: version.to_owned() },
            chaos: path("chaos"),
            programs: vec![path(server)],
        };
        let saved = inventory("server", "7.2").record(Repeat::Alike, &opened.map(path).into());
        fs::rename(path("server"), path("moved")).unwrap();
        assert_eq!(inventory("moved", "7.2").changes(&saved, None), []);

        write(&path("store.py"), "a fix", 0o644);
        write(&path("linux"), "a rebuild", 0o644);
        write(&path("chaos"), "an update", 0o644);
        fs::remove_file(path("libdb.so")).unwrap();
        let files = [Change::Missing(path("libdb.so")), Change::Content(path("store.py"))];
        let changes = inventory("moved", "7.2").changes(&saved, None);
        assert_eq!(changes, [[Change::Kernel, Change::Chaos], files].concat());
        let newer = inventory("moved", "7.3").changes(&saved, None);
        assert_eq!(newer[0].to_string(), "the kernel is 7.3 instead of 7.2");
    }

    #[test]
    fn a_long_file_has_the_hash_of_its_bytes() {
        let (root, content) = (tempfile::tempdir().unwrap(), "0123456789".repeat(20_000));
        let path = root.path().join("long");
        write(&path, &content, 0o644);
        assert_eq!(describe(&path).unwrap().hash, format!("{:016x}", fnv1a(content.as_bytes())));
    }

    #[test]
    fn the_hash_of_a_short_private_file_does_not_reveal_its_content() {
        let root = tempfile::tempdir().unwrap();
        let of_content = format!("{:016x}", fnv1a(b"hunter2"));
        for (name, mode, reveals) in [("public", 0o644, true), ("private", 0o600, false)] {
            let path = root.path().join(name);
            write(&path, "hunter2", mode);
            assert_eq!(describe(&path).unwrap().hash == of_content, reveals);
        }
    }
}
