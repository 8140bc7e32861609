//! The cache of trees on disk.
//!
//! ```text
//! trees/DIGEST/squashfs    the tree; the time of its directory is that of its last use
//! trees/DIGEST/IDS/root/   its files, owned as one mapping of ids requires
//! blobs/DIGEST             small files
//! memos/DIGEST             results that can be computed again, by the digest of a key
//! partial/NAME/            work in progress, locked by its process
//! ```
//!
//! Everything is written in `partial` and then renamed, so no process sees half of it.

use super::digest::{Digest, Hashing};
use super::extract::extract;
use super::layer::BUFFER;
use super::squashfs::{self, MAX_SIZE, Range, Reader};
use super::tree::{self, Kind, Tree};
use super::{invalid, prune};
use crate::Ids;
use chaos_os::cache;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File};
use std::io::{self, BufWriter, Read, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

pub(super) const TREES: &str = "trees";
pub(super) const BLOBS: &str = "blobs";
pub(super) const MEMOS: &str = "memos";
pub(super) const PARTIAL: &str = "partial";
pub(super) const SQUASHFS: &str = "squashfs";
/// What a tree was first made from.
pub(super) const LABEL: &str = "label";

/// Part of each memo's key. Increase it when the same input gives another tree or configuration.
const VERSION: u32 = 1;
const MAX_READ: u64 = 16 << 20;

/// A cache of trees, which any number of threads and processes may use at once.
#[derive(Clone, Debug)]
pub struct Store {
    directory: PathBuf,
    pub(super) limit: u64,
}

/// A directory for work in progress, deleted when this is dropped.
pub(super) struct Partial {
    pub(super) path: PathBuf,
    _lock: File,
}

impl Drop for Partial {
    fn drop(&mut self) {
        let _ = prune::remove(&self.path);
    }
}

impl Store {
    /// The user's cache, which need not exist yet.
    ///
    /// # Errors
    /// If the environment names none, or an invalid limit.
    pub fn open() -> io::Result<Store> {
        let cache =
            cache::directory().ok_or_else(|| io::Error::other("set HOME or XDG_CACHE_HOME"))?;
        Ok(Store { directory: cache.join("images"), limit: prune::limit()? })
    }

    /// A cache without a size limit.
    pub fn at(directory: PathBuf) -> Store {
        Store { directory, limit: u64::MAX }
    }

    pub fn path(&self) -> &Path {
        &self.directory
    }

    /// The size in bytes above which old trees are evicted.
    pub fn limit(&self) -> u64 {
        self.limit
    }

    /// The file of a tree.
    ///
    /// # Errors
    /// `NotFound` if the cache does not have it.
    pub fn squashfs(&self, tree: &Digest) -> io::Result<PathBuf> {
        let directory = self.entry(TREES, tree);
        mark_used(&directory);
        let path = directory.join(SQUASHFS);
        path.metadata().map_err(|error| self.unreadable("file tree", tree, &error))?;
        Ok(path)
    }

    /// The files of a tree, which must not be changed. `ids` are those of the calling process.
    ///
    /// # Errors
    /// `NotFound` if the cache does not have the tree.
    pub fn directory(&self, tree: &Digest, ids: Ids) -> io::Result<PathBuf> {
        const ROOT: &str = "root";
        let squashfs = self.squashfs(tree)?;
        let extracted = squashfs.with_file_name(match ids {
            Ids::All => "all".to_owned(),
            Ids::Single => "single".to_owned(),
            Ids::Subordinate => {
                let maps = [fs::read("/proc/self/uid_map")?, fs::read("/proc/self/gid_map")?];
                format!("subordinate-{}", Digest::of(&maps.concat()).short())
            }
        });
        if !extracted.exists() {
            let file = File::open(&squashfs)?;
            // It only saves work, so a file system without locks will do.
            let _ = file.lock();
            if !extracted.exists() {
                let partial = self.partial()?;
                extract(&Reader::new(&file)?.tree()?, &file, &partial.path.join(ROOT), ids)?;
                nix::unistd::syncfs(File::open(&partial.path)?)?;
                publish(&partial, &extracted)?;
            }
            let _ = file.unlock();
        }
        Ok(extracted.join(ROOT))
    }

    /// A small file of a tree, following symbolic links inside it. `None` unless it is a regular file.
    ///
    /// # Errors
    /// If the cache does not have the tree, or the file exceeds 16 MiB.
    pub fn read(&self, tree: &Digest, path: &str) -> io::Result<Option<Vec<u8>>> {
        let file = File::open(self.squashfs(tree)?)?;
        let Some(Kind::File { size, data }) = Reader::new(&file)?.find(path.as_bytes())? else {
            return Ok(None);
        };
        if size > MAX_READ {
            return Err(invalid(format!("`{path}` exceeds {} MiB", MAX_READ >> 20)));
        }
        let mut bytes = Vec::new();
        Range { file: &file, start: data, size }.read_to_end(&mut bytes)?;
        Ok(Some(bytes))
    }

    /// The entries of a directory of a tree, with the permissions of those that lead to regular files. Empty unless it is
    /// a directory.
    ///
    /// # Errors
    /// If the cache does not have the tree.
    pub fn list(&self, tree: &Digest, path: &str) -> io::Result<BTreeMap<String, Option<u32>>> {
        Reader::new(&File::open(self.squashfs(tree)?)?)?.list(path.as_bytes())
    }

    /// Stores a small file. One that is there already is not touched.
    ///
    /// # Errors
    /// If the cache cannot be written.
    pub fn add_blob(&self, bytes: &[u8]) -> io::Result<Digest> {
        let digest = Digest::of(bytes);
        if !fs::read(self.entry(BLOBS, &digest)).is_ok_and(|stored| stored == bytes) {
            self.replace(BLOBS, &digest, bytes)?;
        }
        Ok(digest)
    }

    /// # Errors
    /// `NotFound` if the cache does not have it, `InvalidData` if it is damaged.
    pub fn blob(&self, digest: &Digest) -> io::Result<Vec<u8>> {
        let bytes = fs::read(self.entry(BLOBS, digest));
        let bytes = bytes.map_err(|error| self.unreadable("blob", digest, &error))?;
        if Digest::of(&bytes) != *digest {
            return Err(self.unreadable("blob", digest, &invalid("it is damaged")));
        }
        Ok(bytes)
    }

    /// Whether the cache has a blob. It may still be damaged.
    pub fn has_blob(&self, digest: &Digest) -> bool {
        self.blob_file(digest).is_file()
    }

    pub fn blob_file(&self, digest: &Digest) -> PathBuf {
        self.entry(BLOBS, digest)
    }

    /// Adds a tree from a source that is not trusted.
    ///
    /// # Errors
    /// `InvalidData` if it has another digest, or is not a well-formed tree.
    pub fn add_tree(&self, squashfs: impl Read, expected: &Digest) -> io::Result<()> {
        let (partial, digest) = self.stage(|out| {
            let size = io::copy(&mut squashfs.take(MAX_SIZE + 1), out)?;
            if size > MAX_SIZE { Err(tree::too_many_bytes()) } else { Ok(()) }
        })?;
        let refused = |why: &dyn ToString| {
            invalid(format!("cannot use the file tree `{}`: {}", expected.short(), why.to_string()))
        };
        if digest != *expected {
            return Err(refused(&"it has another digest"));
        }
        let reader = Reader::new(&File::open(partial.path.join(SQUASHFS))?);
        reader.and_then(|it| it.tree()?.links().map(drop)).map_err(|error| refused(&error))?;
        self.commit(&partial, &digest)
    }

    /// Stores a tree. `open` returns the contents of a file.
    pub(super) fn add<'a, D, R: Read>(
        &self,
        tree: &'a Tree<D>,
        label: &str,
        open: impl FnMut(&'a D, u64) -> io::Result<R>,
    ) -> io::Result<Digest> {
        let (partial, digest) = self.stage(|out| squashfs::write(tree, out, open))?;
        fs::write(partial.path.join(LABEL), label)?;
        self.commit(&partial, &digest).map(|()| digest)
    }

    fn stage(
        &self,
        write: impl FnOnce(&mut BufWriter<Hashing<File>>) -> io::Result<()>,
    ) -> io::Result<(Partial, Digest)> {
        let partial = self.partial()?;
        let file = File::create(partial.path.join(SQUASHFS))?;
        let mut out = BufWriter::with_capacity(BUFFER, Hashing::new(file));
        write(&mut out)?;
        out.flush()?;
        Ok((partial, out.get_ref().digest()))
    }

    fn commit(&self, partial: &Partial, digest: &Digest) -> io::Result<()> {
        if self.squashfs(digest).is_ok() {
            return Ok(());
        }
        let directory = self.entry(TREES, digest);
        if directory.exists() && self.squashfs(digest).is_err() {
            self.discard(&directory)?;
        }
        File::open(partial.path.join(SQUASHFS))?.sync_all()?;
        self.create(TREES)?;
        publish(partial, &directory)?;
        mark_used(&directory);
        // The tree is usable even if others cannot be deleted.
        let _ = self.evict();
        Ok(())
    }

    /// What [`Store::remember`] stored for this key.
    pub(super) fn recall<T: DeserializeOwned>(&self, key: &str) -> Option<T> {
        let path = self.entry(MEMOS, &memo(key));
        mark_used(&path);
        serde_json::from_slice(&fs::read(path).ok()?).ok()
    }

    /// A memo only saves work, so a read-only cache stays usable.
    pub(super) fn remember(&self, key: &str, value: &impl Serialize) {
        let (name, json) = (memo(key), serde_json::to_vec(value).expect("memos are plain data"));
        if !fs::read(self.entry(MEMOS, &name)).is_ok_and(|old| old == json) {
            let _ = self.replace(MEMOS, &name, &json);
        }
    }

    fn replace(&self, kind: &str, name: &Digest, bytes: &[u8]) -> io::Result<()> {
        let partial = self.partial()?;
        let new = partial.path.join("new");
        fs::write(&new, bytes)?;
        fs::rename(new, self.create(kind)?.join(name.to_string()))
    }

    pub(super) fn partial(&self) -> io::Result<Partial> {
        let path = tempfile::tempdir_in(self.create(PARTIAL)?)?.keep();
        let lock = File::open(&path)?;
        let _ = lock.lock();
        Ok(Partial { path, _lock: lock })
    }

    /// It is in the store, because the temporary directory is often small.
    pub(super) fn anonymous_file(&self) -> io::Result<File> {
        tempfile::tempfile_in(self.create(PARTIAL)?)
    }

    /// Only the user may enter the store: trees hold secrets and setuid programs.
    fn create(&self, name: &str) -> io::Result<PathBuf> {
        let path = self.directory.join(name);
        self.directory.parent().map_or(Ok(()), fs::create_dir_all)?;
        DirBuilder::new().recursive(true).mode(0o700).create(&path)?;
        Ok(path)
    }

    fn entry(&self, kind: &str, digest: &Digest) -> PathBuf {
        self.directory.join(kind).join(digest.to_string())
    }

    fn unreadable(&self, what: &str, digest: &Digest, error: &io::Error) -> io::Error {
        let (digest, store) = (digest.short(), self.directory.display());
        let message = match error.kind() {
            io::ErrorKind::NotFound => format!("the {what} `{digest}` is not in `{store}`"),
            _ => format!("cannot read the {what} `{digest}` in `{store}`: {error}"),
        };
        io::Error::new(error.kind(), message)
    }
}

fn memo(key: &str) -> Digest {
    Digest::of(format!("{VERSION} {key}").as_bytes())
}

fn publish(partial: &Partial, path: &Path) -> io::Result<()> {
    match fs::rename(&partial.path, path) {
        // Unless another process was first.
        Err(error) if !path.exists() => Err(error),
        _ => Ok(()),
    }
}

fn mark_used(path: &Path) {
    let _ = File::open(path).and_then(|file| file.set_modified(SystemTime::now()));
}
