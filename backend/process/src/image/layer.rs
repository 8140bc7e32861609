//! Flattens the layers of an image into one tree, by the rules of the OCI image specification.
//!
//! A layer is a tar stream. Its entry `.wh.NAME` deletes `NAME` of the lower layers, and `.wh..wh..opq` all that they
//! have in that directory. Contents go to a spool file, so memory grows only with the number of entries.

use super::digest::{Digest, Hashing};
use super::tree::{self, Attributes, Inode, Kind, MAX_BYTES, MAX_ENTRIES, MAX_PATH, Tree};
use super::{invalid, shown};
use flate2::bufread::MultiGzDecoder;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};
use std::cell::Cell;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Read, Seek, SeekFrom, Write};
use tar::EntryType;

const WHITEOUT: &[u8] = b".wh.";
const OPAQUE: &[u8] = b".wh..wh..opq";
/// The `tar` crate holds the extension headers of an entry in memory.
pub(super) const MAX_HEADERS: u64 = 1 << 20;
/// Paths and link targets in all layers.
const MAX_PATH_BYTES: usize = 256 << 20;
pub(super) const BUFFER: usize = 128 << 10;

/// The layers so far. The data of a file is its offset in the spool.
pub(super) struct Layers<'a> {
    tree: Tree<u64>,
    spool: BufWriter<&'a File>,
    spooled: u64,
    entries: usize,
    path_bytes: usize,
    /// Device nodes are dropped, and so are hard links to them.
    devices: BTreeSet<Vec<u8>>,
}

enum Change {
    Add(Inode<u64>),
    HardLink(Vec<u8>),
    Device,
    Whiteout,
}

impl<'a> Layers<'a> {
    pub(super) fn new(spool: &'a File) -> Layers<'a> {
        Layers {
            tree: Tree::new(Attributes::IMPLIED),
            spool: BufWriter::with_capacity(BUFFER, spool),
            spooled: 0,
            entries: 0,
            path_bytes: 0,
            devices: BTreeSet::new(),
        }
    }

    /// Applies the next layer. `expected` is the digest of its uncompressed stream.
    pub(super) fn apply(&mut self, layer: impl Read, expected: &Digest) -> io::Result<()> {
        let mut stream = Hashing::new(decompress(layer)?);
        let changes = self.read(BufReader::with_capacity(BUFFER, &mut stream))?;
        let found = stream.digest();
        if found != *expected {
            return Err(invalid(format!(
                "it is damaged: its digest is `{found}`, not `{expected}`"
            )));
        }
        for (path, change) in &changes {
            self.delete(path, change).map_err(|error| at(path, &error))?;
        }
        for (path, change) in changes {
            self.add(&path, change).map_err(|error| at(&path, &error))?;
        }
        Ok(())
    }

    pub(super) fn finish(mut self) -> io::Result<Tree<u64>> {
        self.spool.flush()?;
        Ok(self.tree)
    }

    fn read(&mut self, stream: impl Read) -> io::Result<Vec<(Vec<u8>, Change)>> {
        let allowance = Cell::new(MAX_HEADERS);
        let mut archive = tar::Archive::new(Metered { stream, allowance: &allowance });
        let mut changes = Vec::new();
        for entry in archive.entries()? {
            let mut entry = entry?;
            let path = tree::clean(&entry.path_bytes());
            self.entries += 1;
            self.path_bytes += path.len() + entry.link_name_bytes().map_or(0, |link| link.len());
            if self.entries > MAX_ENTRIES {
                return Err(tree::too_many_entries());
            }
            if path.len() > MAX_PATH {
                return Err(at(&path, &invalid(format!("the path exceeds {MAX_PATH} bytes"))));
            }
            if self.path_bytes > MAX_PATH_BYTES {
                return Err(invalid(format!("its paths exceed {} MiB", MAX_PATH_BYTES >> 20)));
            }
            if entry.size() > MAX_BYTES - self.spooled {
                return Err(tree::too_many_bytes());
            }
            allowance.set(entry.size() + MAX_HEADERS);
            changes.extend(self.change(&path, &mut entry)?.map(|change| (path, change)));
            allowance.set(MAX_HEADERS);
        }
        // The digest includes the padding after the last entry.
        allowance.set(16 * MAX_HEADERS);
        io::copy(&mut archive.into_inner(), &mut io::sink())?;
        Ok(changes)
    }

    fn change(
        &mut self,
        path: &[u8],
        entry: &mut tar::Entry<impl Read>,
    ) -> io::Result<Option<Change>> {
        let (data, size) = (self.spooled, io::copy(entry, &mut self.spool)?);
        self.spooled += size;
        if size < entry.size() {
            return Err(at(path, &invalid("the layer ends inside this file")));
        }
        let (parent, name) = tree::split(path);
        if parent.starts_with(WHITEOUT) {
            // The bookkeeping of AUFS, in old images.
            return Ok(None);
        }
        if name.starts_with(WHITEOUT) {
            return Ok(Some(Change::Whiteout));
        }
        let target = entry.link_name_bytes().unwrap_or_default();
        let header = entry.header();
        let kind = match header.entry_type() {
            EntryType::Directory => Kind::directory(),
            EntryType::Regular if entry.path_bytes().ends_with(b"/") => Kind::directory(),
            EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => {
                Kind::File { size, data }
            }
            EntryType::Symlink => Kind::Symlink(target.into_owned()),
            EntryType::Fifo => Kind::Fifo,
            EntryType::Link => return Ok(Some(Change::HardLink(tree::clean(&target)))),
            EntryType::Char | EntryType::Block => return Ok(Some(Change::Device)),
            _ => return Ok(None),
        };
        // Some writers leave fields blank.
        let number =
            |field: io::Result<u64>| field.ok().and_then(|it| it.try_into().ok()).unwrap_or(0);
        let attributes = Attributes {
            mode: if matches!(kind, Kind::Symlink(_)) {
                0o777
            } else {
                header.mode()? as u16 & 0o7777
            },
            uid: number(header.uid()),
            gid: number(header.gid()),
            mtime: number(header.mtime()),
        };
        Ok(Some(Change::Add(Inode { attributes, kind })))
    }

    /// The first pass, which sees only the lower layers. A directory deletes a symbolic link of its name now, so that
    /// its whiteouts do not reach the link's target.
    fn delete(&mut self, path: &[u8], change: &Change) -> io::Result<()> {
        let (parent, name) = tree::split(path);
        let is_directory = matches!(change, Change::Add(inode) if inode.kind.is_directory());
        if !is_directory && !matches!(change, Change::Whiteout) {
            return Ok(());
        }
        let Some(parent) = self.tree.find(parent)? else { return Ok(()) };
        if !is_directory {
            self.tree.remove(parent, (name != OPAQUE).then(|| &name[WHITEOUT.len()..]));
        } else if let Some(old) = self.tree.child(parent, name)
            && !self.tree.inode(old).kind.is_directory()
        {
            self.tree.remove(parent, Some(name));
        }
        Ok(())
    }

    fn add(&mut self, path: &[u8], change: Change) -> io::Result<()> {
        let (parent, name) = tree::split(path);
        match change {
            Change::Add(inode) => drop(self.tree.insert(path, inode)?),
            Change::HardLink(target) => {
                let (directory, original) = tree::split(&target);
                let parent = self.tree.make_directories(parent)?;
                match self.tree.find(directory)?.and_then(|it| self.tree.child(it, original)) {
                    Some(id) => self.tree.link(parent, name, id)?,
                    None if self.devices.contains(&target) => self.tree.remove(parent, Some(name)),
                    None => {
                        let target = shown(&target);
                        return Err(invalid(format!(
                            "it links to `{target}`, which is not in the image"
                        )));
                    }
                }
            }
            Change::Device => {
                let parent = self.tree.make_directories(parent)?;
                self.tree.remove(parent, Some(name));
                self.devices.insert(path.to_vec());
            }
            Change::Whiteout => {}
        }
        Ok(())
    }
}

fn at(path: &[u8], error: &io::Error) -> io::Error {
    invalid(format!("`/{}`: {error}", shown(path)))
}

/// Fails when more than the allowance is read.
pub(super) struct Metered<'a, R> {
    pub(super) stream: R,
    pub(super) allowance: &'a Cell<u64>,
}

impl<R: Read> Read for Metered<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.stream.read(buffer)?;
        let left = self.allowance.get().checked_sub(count as u64);
        self.allowance
            .set(left.ok_or_else(|| invalid("a tar header or the padding is too large"))?);
        Ok(count)
    }
}

impl<R: Seek> Seek for Metered<'_, R> {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        self.stream.seek(position)
    }
}

const GZIP: &[u8] = &[0x1f, 0x8b];
const ZSTD: &[u8] = &[0x28, 0xb5, 0x2f, 0xfd];

pub(super) fn is_compressed(start: &[u8]) -> bool {
    start.starts_with(GZIP) || start.starts_with(ZSTD)
}

/// Detects the compression from the first bytes: Docker's archives have no media types.
pub(super) fn decompress<'a>(stream: impl Read + 'a) -> io::Result<Box<dyn Read + 'a>> {
    let mut stream = BufReader::with_capacity(BUFFER, stream);
    let start = stream.fill_buf()?;
    Ok(if start.starts_with(GZIP) {
        Box::new(MultiGzDecoder::new(stream))
    } else if start.starts_with(ZSTD) {
        Box::new(Zstd { stream, frame: FrameDecoder::new() })
    } else {
        Box::new(stream)
    })
}

/// Decodes any number of frames. `zstd:chunked` layers have one for each file, and skippable ones.
struct Zstd<R> {
    stream: R,
    frame: FrameDecoder,
}

impl<R: BufRead> Read for Zstd<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let damaged = |error| invalid(format!("invalid zstd stream: {error}"));
        while self.frame.can_collect() == 0 {
            if !self.frame.is_finished() {
                let one = BlockDecodingStrategy::UptoBlocks(1);
                self.frame.decode_blocks(&mut self.stream, one).map_err(damaged)?;
            } else if self.stream.fill_buf()?.is_empty() {
                return Ok(0);
            } else {
                match self.frame.reset(&mut self.stream) {
                    Err(FrameDecoderError::ReadFrameHeaderError(
                        ReadFrameHeaderError::SkipFrame { length, .. },
                    )) => drop(io::copy(
                        &mut (&mut self.stream).take(length.into()),
                        &mut io::sink(),
                    )?),
                    other => other.map_err(damaged)?,
                }
            }
        }
        self.frame.read(buffer)
    }
}
