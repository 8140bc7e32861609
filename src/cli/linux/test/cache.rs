//! The files that `chaos test` makes for a campaign: its workload, the variables that a tool adds, and test
//! programs that Go would delete.
//!
//! They are named by their hash, so a saved run finds the same file at the same path.

use crate::platform::exact::kernel;
use crate::platform::image::Digest;
use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// Beyond this size the least recently used files are deleted.
const MOST_BYTES: u64 = 1_000_000_000;

pub(super) fn add(name: &str, bytes: &[u8]) -> io::Result<PathBuf> {
    let cache = kernel::cached()
        .ok_or_else(|| io::Error::other("neither HOME nor XDG_CACHE_HOME is set"))?;
    let all = cache.with_file_name("tests");
    let directory = all.join(&Digest::of(bytes).to_string()[..16]);
    let path = directory.join(name);
    fs::create_dir_all(&directory)?;
    // The time of the file is an input of exact runs, so that of its directory says when it was used.
    File::open(&directory)?.set_modified(SystemTime::now())?;
    if !path.exists() {
        let mut file = tempfile::NamedTempFile::new_in(&directory)?;
        file.write_all(bytes)?;
        file.as_file().set_permissions(Permissions::from_mode(0o700))?;
        file.persist(&path)?;
        prune(&all)?;
    }
    Ok(path)
}

fn prune(all: &Path) -> io::Result<()> {
    let used = |entry: fs::DirEntry| Some((entry.metadata().ok()?.modified().ok()?, entry.path()));
    let mut directories: Vec<_> = fs::read_dir(all)?.flatten().filter_map(used).collect();
    directories.sort();
    let mut total = 0;
    for (used, directory) in directories.into_iter().rev() {
        let files = fs::read_dir(&directory).into_iter().flatten().flatten();
        total += files.filter_map(|file| file.metadata().ok()).map(|it| it.len()).sum::<u64>();
        // A campaign that still runs may need it.
        if total > MOST_BYTES && used.elapsed().is_ok_and(|age| age.as_secs() > 24 * 3600) {
            let _ = fs::remove_dir_all(directory);
        }
    }
    Ok(())
}
