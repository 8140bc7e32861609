//! Trees of host files: bind mounts, secrets and libraries.
//!
//! A tree is found again by a stamp of its files' metadata, without reading them. Directories get the time 0, because
//! theirs changes with each temporary file.

use super::digest::{Digest, Hashing};
use super::store::Store;
use super::tree::{self, Attributes, Inode, Kind, Tree};
use super::{ImageError, invalid};
use std::fs::{self, File, Metadata};
use std::io::{self, Read, Write};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

const MAX_ENTRIES: usize = 200_000;
const MAX_BYTES: u64 = 2 << 30;
/// A file that changed this recently can change again without getting another timestamp.
const CLOCK_TICK: Duration = Duration::from_millis(20);

/// A file or directory of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// In the tree. Missing parents are created, and belong to root.
    pub path: String,
    pub content: Content,
    /// The user and group of all its files.
    pub owner: (u32, u32),
    /// Of a single file. The default is that of the host's file, or 0644.
    pub mode: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    /// A file, or a directory with all below it. Only a symbolic link at the top is followed. Sockets and devices
    /// below it are skipped.
    Path(PathBuf),
    Bytes(Vec<u8>),
}

enum Source<'a> {
    Host(PathBuf),
    Memory(&'a [u8]),
}

struct Scan<'a> {
    tree: Tree<Source<'a>>,
    excluded: Vec<PathBuf>,
    stamp: Hashing<io::Sink>,
    bytes: u64,
    began: SystemTime,
    /// Whether every later change will change the stamp.
    is_settled: bool,
}

impl Store {
    /// Copies files into a tree. `excluded` paths, and the store itself, are left out of directories.
    ///
    /// # Errors
    /// If a file cannot be read, or there are more than 200,000 files or 2 GiB.
    pub fn snapshot(&self, entries: &[Entry], excluded: &[PathBuf]) -> Result<Digest, ImageError> {
        let excluded = excluded.iter().map(PathBuf::as_path).chain([self.path()]);
        let mut scan = Scan {
            tree: Tree::new(Attributes::IMPLIED),
            excluded: excluded.flat_map(Path::canonicalize).collect(),
            stamp: Hashing::new(io::sink()),
            bytes: 0,
            began: SystemTime::now(),
            is_settled: true,
        };
        let mut label = None;
        for entry in entries {
            let name = match &entry.content {
                Content::Path(path) => label.insert(path).display().to_string(),
                Content::Bytes(_) => entry.path.clone(),
            };
            scan.add(entry)
                .map_err(|it| ImageError::usage(format!("cannot copy `{name}`: {it}")))?;
        }
        let key = format!("snapshot {}", scan.stamp.digest());
        if let Some(tree) = self.recall(&key).filter(|tree| self.squashfs(tree).is_ok()) {
            return Ok(tree);
        }
        let label = label.map_or("files".to_owned(), |path| format!("files of {}", path.display()));
        let tree = self.add(&scan.tree, &label, |source, _| match source {
            Source::Memory(bytes) => Ok(Box::new(*bytes) as Box<dyn Read>),
            Source::Host(path) => {
                Ok(Box::new(File::open(path).map_err(|it| unreadable(path, &it))?))
            }
        });
        let place = format!("cannot copy {label} to `{}`", self.path().display());
        let tree = tree.map_err(|error| ImageError::from(error).context(place))?;
        if scan.is_settled {
            self.remember(&key, &tree);
        }
        Ok(tree)
    }
}

impl<'a> Scan<'a> {
    fn add(&mut self, entry: &'a Entry) -> io::Result<()> {
        let path = tree::clean(entry.path.as_bytes());
        let (uid, gid) = entry.owner;
        let mode = entry.mode.map(|mode| mode as u16 & 0o7777);
        writeln!(self.stamp, "entry {path:?} {uid} {gid} {mode:?}")?;
        let top = match &entry.content {
            Content::Path(top) => top.canonicalize()?,
            Content::Bytes(bytes) => {
                writeln!(self.stamp, "{}", Digest::of(bytes))?;
                let attributes = Attributes { mode: mode.unwrap_or(0o644), uid, gid, mtime: 0 };
                let kind = Kind::File { size: bytes.len() as u64, data: Source::Memory(bytes) };
                return self.tree.insert(&path, Inode { attributes, kind }).map(drop);
            }
        };
        let inode = self.inode(&top, &top.metadata()?, entry.owner)?;
        let mut inode = inode.ok_or_else(|| invalid("it is a socket or a device"))?;
        if !inode.kind.is_directory() {
            inode.attributes.mode = mode.unwrap_or(inode.attributes.mode);
            return self.tree.insert(&path, inode).map(drop);
        }
        let mut pending = vec![(self.tree.insert(&path, inode)?, top)];
        while let Some((parent, directory)) = pending.pop() {
            let listing = fs::read_dir(&directory).map_err(|it| unreadable(&directory, &it))?;
            let names = listing.take(MAX_ENTRIES + 1).map(|entry| Ok(entry?.file_name()));
            let mut names = names.collect::<io::Result<Vec<_>>>()?;
            self.check_count(names.len())?;
            names.sort();
            for name in names {
                let path = directory.join(&name);
                if self.excluded.contains(&path) {
                    continue;
                }
                let metadata = match path.symlink_metadata() {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                    metadata => metadata.map_err(|it| unreadable(&path, &it))?,
                };
                if let Some(inode) = self.inode(&path, &metadata, entry.owner)? {
                    let id = self.tree.create(parent, name.as_bytes(), inode)?;
                    pending.extend(metadata.is_dir().then_some((id, path)));
                }
            }
        }
        Ok(())
    }

    fn check_count(&self, more: usize) -> io::Result<()> {
        if self.tree.len() + more > MAX_ENTRIES {
            return Err(over_limit(&format!("{MAX_ENTRIES} files")));
        }
        Ok(())
    }

    fn inode(
        &mut self,
        path: &Path,
        metadata: &Metadata,
        (uid, gid): (u32, u32),
    ) -> io::Result<Option<Inode<Source<'a>>>> {
        let size = metadata.len();
        let kind = match metadata.file_type() {
            it if it.is_dir() => Kind::directory(),
            it if it.is_file() => {
                self.bytes = self.bytes.saturating_add(size);
                Kind::File { size, data: Source::Host(path.to_owned()) }
            }
            it if it.is_symlink() => Kind::Symlink(path.read_link()?.into_os_string().into_vec()),
            it if it.is_fifo() => Kind::Fifo,
            _ => return Ok(None),
        };
        if self.bytes > MAX_BYTES {
            return Err(over_limit(&format!("{} GiB", MAX_BYTES >> 30)));
        }
        let mut attributes =
            Attributes { mode: metadata.mode() as u16 & 0o7777, uid, gid, mtime: 0 };
        self.stamp.write_all(path.as_os_str().as_bytes())?;
        writeln!(self.stamp, "\0{}", metadata.mode())?;
        if !kind.is_directory() {
            attributes.mtime = metadata.mtime().try_into().unwrap_or(0);
            writeln!(self.stamp, "{}", stamp(metadata))?;
            let changed =
                Duration::new(metadata.ctime().max(0) as u64, metadata.ctime_nsec() as u32);
            self.is_settled &= SystemTime::UNIX_EPOCH + changed + CLOCK_TICK < self.began;
        }
        Ok(Some(Inode { attributes, kind }))
    }
}

/// Changes whenever a file does.
pub(super) fn stamp(file: &Metadata) -> String {
    let times = [file.mtime(), file.mtime_nsec(), file.ctime(), file.ctime_nsec()];
    format!("{} {} {times:?}", file.ino(), file.len())
}

fn over_limit(limit: &str) -> io::Error {
    invalid(format!(
        "the mounted files exceed the limit of {limit}: mount a smaller directory, or put the files into the image"
    ))
}

fn unreadable(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("cannot read `{}`: {error}", path.display()))
}
