//! A cache of the builds of chaos and of the kernel that saved exact runs.
//!
//! Both are inputs of a run, and an upgrade replaces them. So each is copied to `chaos/builds/NAME-HASH/NAME` in the
//! user's cache, by the hash that `verdict.json` records. That hash identifies a file and detects damage. It is not
//! cryptographic, so it does not make a stranger's file safe.

use super::inventory::describe;
use super::kernel;
pub use chaos_os::cache::MB;
use chaos_property::{Exactness, ProgramFile};
use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use std::{env, slice};

/// The variable with the size of the cache, in megabytes. With 0 nothing is added.
pub const LIMIT_VARIABLE: &str = "CHAOS_CACHE_MB";
const DEFAULT_LIMIT: u64 = 1_000 * MB;

/// The prefix of a directory that is being filled.
const PARTIAL: &str = ".partial-";
/// After this time its process must have been killed.
const ABANDONED: Duration = Duration::from_secs(3600);

/// One of the two programs of a build.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    Chaos,
    Kernel,
}

impl Part {
    pub const ALL: [Part; 2] = [Part::Chaos, Part::Kernel];

    pub fn file_name(self) -> &'static str {
        match self {
            Part::Chaos => "chaos",
            Part::Kernel => "linux",
        }
    }

    /// The program that this process uses, if the run used it too.
    fn installed(self, saved: &Exactness) -> Option<PathBuf> {
        let path = match self {
            Part::Chaos => env::current_exe().ok(),
            Part::Kernel => kernel::find(None).ok().map(|kernel| kernel.path),
        };
        path.filter(|path| is_one_of(path, &saved.programs))
    }
}

/// The programs that saved a run.
#[derive(Clone, Debug)]
pub struct Build {
    pub chaos: PathBuf,
    pub kernel: PathBuf,
}

impl Build {
    /// Finds them, installed or in the cache.
    ///
    /// # Errors
    /// The part that is in neither place.
    pub fn of(saved: &Exactness) -> Result<Build, Part> {
        let cached = |part| Cache::open().ok()?.find(part, &saved.programs);
        let find = |part: Part| part.installed(saved).or_else(|| cached(part)).ok_or(part);
        Ok(Build { chaos: find(Part::Chaos)?, kernel: find(Part::Kernel)? })
    }

    /// Whether they are the programs that this process uses anyway.
    pub fn is_installed(saved: &Exactness) -> bool {
        Part::ALL.iter().all(|part| part.installed(saved).is_some())
    }

    /// The inputs of a saved run besides this build.
    pub fn others(&self, saved: &Exactness) -> Vec<ProgramFile> {
        let own = [&self.chaos, &self.kernel];
        let is_own =
            |file: &&ProgramFile| own.iter().any(|it| is_one_of(it, slice::from_ref(file)));
        saved.programs.iter().filter(|file| !is_own(file)).cloned().collect()
    }
}

fn is_one_of(path: &Path, files: &[ProgramFile]) -> bool {
    describe(path)
        .is_ok_and(|it| files.iter().any(|file| (file.size, &file.hash) == (it.size, &it.hash)))
}

#[derive(Clone, Debug)]
pub struct Cache {
    pub directory: PathBuf,
    /// In bytes.
    pub limit: u64,
}

/// A program in the cache.
#[derive(Clone, Debug)]
pub struct Entry {
    pub directory: PathBuf,
    pub size: u64,
    pub used: SystemTime,
}

impl Cache {
    /// The user's cache, which need not exist yet.
    ///
    /// # Errors
    /// If the environment names none, or an invalid limit.
    pub fn open() -> io::Result<Cache> {
        let kernel = kernel::cached();
        let kernel = kernel.ok_or_else(|| io::Error::other("set HOME or XDG_CACHE_HOME"))?;
        let limit = match env::var_os(LIMIT_VARIABLE).filter(|text| !text.is_empty()) {
            None => DEFAULT_LIMIT,
            Some(text) => {
                let megabytes = text.to_str().and_then(|text| text.parse::<u64>().ok());
                let found = text.display();
                let invalid = format!("{LIMIT_VARIABLE} must be a whole number, found `{found}`");
                megabytes.ok_or_else(|| io::Error::other(invalid))?.saturating_mul(MB)
            }
        };
        Ok(Cache { directory: kernel.with_file_name("builds"), limit })
    }

    /// None unless the hash is well-formed: it comes from a file that anyone may have written.
    fn path(&self, part: Part, file: &ProgramFile) -> Option<PathBuf> {
        let (name, hash) = (part.file_name(), u64::from_str_radix(&file.hash, 16).ok()?);
        Some(self.directory.join(format!("{name}-{hash:016x}/{name}")))
    }

    /// The cached program that is one of these files. A damaged copy is deleted.
    fn find(&self, part: Part, files: &[ProgramFile]) -> Option<PathBuf> {
        files.iter().find_map(|file| {
            let path = self.path(part, file)?;
            if self.path(part, &describe(&path).ok()?).as_ref() != Some(&path) {
                let _ = fs::remove_dir_all(path.parent()?);
                return None;
            }
            mark_used(&path);
            Some(path)
        })
    }

    /// Adds the programs of a run that is being saved, and evicts others if the cache is full.
    pub(super) fn keep(&self, programs: [(Part, &Path); 2]) -> io::Result<()> {
        if self.limit == 0 {
            return Ok(());
        }
        let mut kept = Vec::new();
        for (part, source) in programs {
            let file = describe(source)?;
            let has_size = |path: &PathBuf| path.metadata().is_ok_and(|it| it.len() == file.size);
            kept.push(match self.path(part, &file).filter(has_size) {
                Some(path) => path,
                None => self.add(part, File::open(source)?, slice::from_ref(&file))?,
            });
        }
        kept.iter().for_each(|path| mark_used(path));
        self.prune(self.limit, &kept).map(drop)
    }

    /// Adds a program, which must be one of the `expected` files. It never replaces an intact one.
    pub(super) fn add(
        &self,
        part: Part,
        mut content: impl Read,
        expected: &[ProgramFile],
    ) -> io::Result<PathBuf> {
        fs::create_dir_all(&self.directory)?;
        let partial = tempfile::Builder::new().prefix(PARTIAL).tempdir_in(&self.directory)?;
        let copy = partial.path().join(part.file_name());
        io::copy(&mut content, &mut File::create(&copy)?)?;
        fs::set_permissions(&copy, Permissions::from_mode(0o755))?;
        if !is_one_of(&copy, expected) {
            let reason = format!("`{}` is not the program that the run used", part.file_name());
            return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
        }
        let file = describe(&copy)?;
        if let Some(intact) = self.find(part, slice::from_ref(&file)) {
            return Ok(intact);
        }
        let path = self.path(part, &file).expect("our own hashes are well-formed");
        match fs::rename(partial.path(), path.parent().expect("it is in a directory")) {
            // Unless another process added it first.
            Err(error) if !path.exists() => Err(error),
            _ => Ok(path),
        }
    }

    /// The most recently used first.
    ///
    /// # Errors
    /// If the directory cannot be read.
    pub fn entries(&self) -> io::Result<Vec<Entry>> {
        let all = match fs::read_dir(&self.directory) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            all => all?,
        };
        let entry = |found: fs::DirEntry| {
            let used = found.metadata().ok().filter(fs::Metadata::is_dir)?.modified().ok()?;
            let name = found.file_name().into_string().ok()?;
            let is_abandoned = used.elapsed().is_ok_and(|age| age > ABANDONED);
            let is_part =
                Part::ALL.iter().any(|it| name.starts_with(&format!("{}-", it.file_name())));
            let size =
                |part: &Part| Some(found.path().join(part.file_name()).metadata().ok()?.len());
            let size = Part::ALL.iter().filter_map(size).sum();
            let is_ours = is_part || (name.starts_with(PARTIAL) && is_abandoned);
            is_ours.then(|| Entry { directory: found.path(), size, used })
        };
        let mut entries: Vec<Entry> = all.flatten().filter_map(entry).collect();
        entries.sort_by(|a, b| (b.used, &b.directory).cmp(&(a.used, &a.directory)));
        Ok(entries)
    }

    /// Deletes the least recently used programs, except the `needed` ones, until at most `limit` bytes are left.
    /// Returns what it deleted.
    ///
    /// # Errors
    /// If one cannot be deleted.
    pub fn prune(&self, limit: u64, needed: &[PathBuf]) -> io::Result<Vec<Entry>> {
        let mut entries = self.entries()?;
        let mut total: u64 = entries.iter().map(|entry| entry.size).sum();
        entries.retain(|entry| !needed.iter().any(|path| path.starts_with(&entry.directory)));
        let mut deleted = Vec::new();
        while let Some(entry) = entries.pop_if(|_| total > limit) {
            match fs::remove_dir_all(&entry.directory) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => total -= entry.size,
            }
            deleted.push(entry);
        }
        Ok(deleted)
    }
}

/// The time is that of the directory, because a guest sees that of the program. A read-only cache stays usable.
fn mark_used(program: &Path) {
    let directory = program.parent().and_then(|directory| File::open(directory).ok());
    let _ = directory.map(|directory| directory.set_modified(SystemTime::now()));
}

#[cfg(test)]
mod tests {
    use super::{Cache, PARTIAL, Part, describe};
    use chaos_property::ProgramFile;
    use std::fs::{self, File};
    use std::path::PathBuf;
    use std::time::SystemTime;
    use tempfile::TempDir;

    /// Programs of 1000 bytes, and a cache with room for three.
    struct Fixture(TempDir, Cache);

    impl Fixture {
        fn new() -> Fixture {
            let root = tempfile::tempdir().unwrap();
            let cache = Cache { directory: root.path().join("builds"), limit: 3_000 };
            Fixture(root, cache)
        }

        fn program(&self, name: char) -> PathBuf {
            let path = self.0.path().join(name.to_string());
            fs::write(&path, name.to_string().repeat(1_000)).unwrap();
            path
        }

        fn keep(&self, chaos: char) {
            let (chaos, kernel) = (self.program(chaos), self.program('k'));
            self.1.keep([(Part::Chaos, &chaos), (Part::Kernel, &kernel)]).unwrap();
        }

        fn find(&self, chaos: char) -> Option<PathBuf> {
            self.1.find(Part::Chaos, &[describe(&self.program(chaos)).unwrap()])
        }
    }

    #[test]
    fn the_least_recently_used_program_is_evicted() {
        let cache = Fixture::new();
        cache.keep('a');
        cache.keep('b');
        assert!(cache.find('a').is_some());
        cache.keep('c');
        assert_eq!(['a', 'b', 'c'].map(|name| cache.find(name).is_some()), [true, false, true]);
        assert_eq!(cache.1.prune(0, &[]).unwrap().len(), 3);
        assert!(cache.1.entries().unwrap().is_empty());
    }

    #[test]
    fn a_small_cache_holds_only_the_running_build_and_an_empty_one_nothing() {
        for (limit, entries) in [(1, 2), (0, 0)] {
            let mut cache = Fixture::new();
            cache.1.limit = limit;
            cache.keep('a');
            cache.keep('b');
            assert_eq!(cache.1.entries().unwrap().len(), entries);
        }
    }

    #[test]
    fn a_damaged_program_is_never_returned_and_is_copied_again() {
        let cache = Fixture::new();
        cache.keep('a');
        fs::write(cache.find('a').unwrap(), "a".repeat(999)).unwrap();
        assert_eq!(cache.find('a'), None);
        cache.keep('a');
        assert_eq!(fs::read(cache.find('a').unwrap()).unwrap().len(), 1_000);
    }

    #[test]
    fn a_hash_cannot_lead_out_of_the_cache() {
        let file = ProgramFile { path: String::new(), size: 1, hash: "0/../../bin".to_owned() };
        assert_eq!(Fixture::new().1.path(Part::Chaos, &file), None);
    }

    #[test]
    fn pruning_removes_abandoned_copies_and_nothing_foreign() {
        let cache = Fixture::new();
        let [abandoned, running, foreign] =
            [&format!("{PARTIAL}1"), &format!("{PARTIAL}2"), "notes"]
                .map(|name| cache.1.directory.join(name));
        for directory in [&abandoned, &running, &foreign] {
            fs::create_dir_all(directory).unwrap();
            fs::write(directory.join("chaos"), "half").unwrap();
        }
        File::open(&abandoned).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        cache.1.prune(0, &[]).unwrap();
        assert_eq!([abandoned, running, foreign].map(|it| it.exists()), [false, true, true]);
    }
}
