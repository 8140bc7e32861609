//! Writes and reads the subset of squashfs 4.0 that trees use.
//!
//! Nothing is compressed, and there are no fragments, extended attributes or directory indexes. So a file's contents
//! are one range of bytes, and the layout is known before the first byte is written:
//!
//! ```text
//! superblock │ contents │ inode table │ directory table │ id table │ index of the id table │ padding
//! ```
//!
//! A table is cut into blocks of 8 KiB, each after a header of two bytes. The bytes depend on the tree alone. The crate
//! `backhand` is not used because it cannot write hard links. The format is defined by Linux's `fs/squashfs`.

use super::invalid;
use super::tree::{self, Attributes, Id, Inode, Kind, MAX_BYTES, MAX_ENTRIES, ROOT, Step, Tree};
use bytes::{Buf, BufMut};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::unix::fs::FileExt;

const MAGIC: u32 = 0x7371_7368;
const SUPERBLOCK: u64 = 96;
const BLOCK: u64 = 128 << 10;
const TABLE_BLOCK: usize = 8 << 10;
const TABLE_BLOCK_STORED: usize = TABLE_BLOCK + 2;
const UNCOMPRESSED_BLOCK: u32 = 1 << 24;
const UNCOMPRESSED_TABLE_BLOCK: u16 = 1 << 15;
/// The kernel requires a compressor that it knows, even if no block uses it.
const GZIP: u16 = 1;
/// Uncompressed inodes, data, fragments and ids; no fragments; no extended attributes.
const FLAGS: u16 = 0x1 | 0x2 | 0x8 | 0x800 | 0x10 | 0x200;
/// A loop device ignores a partial sector.
const PADDING: u64 = 4 << 10;
const MAX_TABLES: u64 = 1 << 30;
/// The largest file that [`write`] can produce.
pub(super) const MAX_SIZE: u64 = MAX_BYTES + MAX_TABLES;

const DIRECTORY: u16 = 1;
const FILE: u16 = 2;
const SYMLINK: u16 = 3;
const FIFO: u16 = 6;
const EXTENDED_DIRECTORY: u16 = 8;
const EXTENDED_FILE: u16 = 9;

/// A directory's size includes three bytes for `.` and `..`, which are not stored.
const DOTS: usize = 3;
const ENTRIES_PER_HEADER: usize = 256;

/// Where an inode is stored.
#[derive(Clone, Copy, Default)]
struct Slot {
    /// From 1.
    number: u32,
    parent: u32,
    links: u32,
    /// In the inode table, without the headers of blocks.
    position: usize,
}

/// Writes a tree. `open` returns the contents of a file.
pub(super) fn write<'a, D, R: Read>(
    tree: &'a Tree<D>,
    out: &mut impl Write,
    mut open: impl FnMut(&'a D, u64) -> io::Result<R>,
) -> io::Result<()> {
    let (order, slots) = lay_out(tree)?;
    let owners = order.iter().map(|&id| tree.inode(id).attributes).flat_map(|it| [it.uid, it.gid]);
    let ids: Vec<u32> = owners.collect::<BTreeSet<_>>().into_iter().collect();
    let id_count =
        u16::try_from(ids.len()).map_err(|_| invalid("it has more than 65535 users and groups"))?;
    let mut tables = Tables { inodes: Vec::new(), directories: Vec::new(), data_end: SUPERBLOCK };
    for &id in &order {
        tables.add(tree, id, &slots, &ids);
    }

    let mut tail = Vec::new();
    let mut append = |table: &[u8]| {
        let start = tables.data_end + tail.len() as u64;
        for block in table.chunks(TABLE_BLOCK) {
            tail.put_u16_le(block.len() as u16 | UNCOMPRESSED_TABLE_BLOCK);
            tail.put_slice(block);
        }
        start
    };
    let (inodes, directories) = (append(&tables.inodes), append(&tables.directories));
    let id_blocks = append(&ids.iter().flat_map(|id| id.to_le_bytes()).collect::<Vec<_>>());
    let id_index = tables.data_end + tail.len() as u64;
    for block in (id_blocks..id_index).step_by(TABLE_BLOCK_STORED) {
        tail.put_u64_le(block);
    }
    let used = tables.data_end + tail.len() as u64;
    tail.put_bytes(0, (used.next_multiple_of(PADDING) - used) as usize);

    let (time, fragments, root, absent) = (0, 0, 0, u64::MAX);
    let mut head = Vec::new();
    head.extend(
        [MAGIC, order.len() as u32, time, BLOCK as u32, fragments].map(u32::to_le_bytes).concat(),
    );
    head.extend([GZIP, BLOCK.ilog2() as u16, FLAGS, id_count, 4, 0].map(u16::to_le_bytes).concat());
    let starts = [root, used, id_index, absent, inodes, directories, id_blocks, absent];
    head.extend(starts.map(u64::to_le_bytes).concat());
    out.write_all(&head)?;
    for &id in &order {
        if let Kind::File { size, data } = &tree.inode(id).kind
            && io::copy(&mut open(data, *size)?.take(*size), out)? < *size
        {
            return Err(invalid("a file was truncated while it was read"));
        }
    }
    out.write_all(&tail)
}

/// The reachable inodes in the order of the table, and the slot of each id.
fn lay_out<D>(tree: &Tree<D>) -> io::Result<(Vec<Id>, Vec<Slot>)> {
    let mut slots = vec![Slot::default(); tree.len()];
    let mut order = vec![ROOT];
    slots[ROOT] = Slot { number: 1, links: 2, ..Slot::default() };
    for link in tree.links()? {
        if slots[link.id].number == 0 {
            order.push(link.id);
            slots[link.id].number = order.len() as u32;
        }
        slots[link.id].links += 1;
        if tree.inode(link.id).kind.is_directory() {
            slots[link.id].parent = slots[link.parent].number;
            slots[link.id].links += 1;
            slots[link.parent].links += 1;
        }
    }
    slots[ROOT].parent = order.len() as u32 + 1;
    let mut position = 0;
    for &id in &order {
        slots[id].position = position;
        position += match &tree.inode(id).kind {
            Kind::Directory(_) => 40,
            Kind::File { size, .. } => 56 + 4 * size.div_ceil(BLOCK) as usize,
            Kind::Symlink(target) => 24 + target.len(),
            Kind::Fifo => 20,
        };
    }
    Ok((order, slots))
}

/// The start of the stored block that holds a position of a table, and the offset in that block.
fn address(position: usize) -> (u32, u16) {
    ((position / TABLE_BLOCK * TABLE_BLOCK_STORED) as u32, (position % TABLE_BLOCK) as u16)
}

fn position(block: u32, offset: u16) -> usize {
    block as usize / TABLE_BLOCK_STORED * TABLE_BLOCK + usize::from(offset)
}

struct Tables {
    inodes: Vec<u8>,
    directories: Vec<u8>,
    data_end: u64,
}

impl Tables {
    fn add<D>(&mut self, tree: &Tree<D>, id: Id, slots: &[Slot], ids: &[u32]) {
        let (Inode { attributes, kind }, slot, out) = (tree.inode(id), slots[id], &mut self.inodes);
        assert_eq!(out.len(), slot.position, "inodes have the sizes of the layout");
        out.put_u16_le(match basic_type(kind) {
            DIRECTORY => EXTENDED_DIRECTORY,
            FILE => EXTENDED_FILE,
            other => other,
        });
        out.put_u16_le(attributes.mode);
        for owner in [attributes.uid, attributes.gid] {
            out.put_u16_le(ids.partition_point(|&id| id < owner) as u16);
        }
        out.put_u32_le(attributes.mtime);
        out.put_u32_le(slot.number);
        let (no_fragment, no_xattrs) = (u32::MAX, u32::MAX);
        match kind {
            Kind::Directory(children) => {
                let start = self.directories.len();
                list(tree, children, slots, &mut self.directories);
                let size = (self.directories.len() - start + DOTS) as u32;
                let (block, offset) = address(start);
                out.extend([slot.links, size, block, slot.parent].map(u32::to_le_bytes).concat());
                out.extend([0, offset].map(u16::to_le_bytes).concat());
                out.put_u32_le(no_xattrs);
            }
            Kind::File { size, .. } => {
                out.extend([self.data_end, *size, 0].map(u64::to_le_bytes).concat());
                out.extend([slot.links, no_fragment, 0, no_xattrs].map(u32::to_le_bytes).concat());
                for start in (0..*size).step_by(BLOCK as usize) {
                    out.put_u32_le(BLOCK.min(size - start) as u32 | UNCOMPRESSED_BLOCK);
                }
                self.data_end += size;
            }
            Kind::Symlink(target) => {
                out.extend([slot.links, target.len() as u32].map(u32::to_le_bytes).concat());
                out.put_slice(target);
            }
            Kind::Fifo => out.put_u32_le(slot.links),
        }
    }
}

fn basic_type<D>(kind: &Kind<D>) -> u16 {
    match kind {
        Kind::Directory(_) => DIRECTORY,
        Kind::File { .. } => FILE,
        Kind::Symlink(_) => SYMLINK,
        Kind::Fifo => FIFO,
    }
}

/// Entries share a header if their inodes start in one block. Their numbers then differ by less than 8 KiB / 20.
fn list<D>(tree: &Tree<D>, children: &BTreeMap<Vec<u8>, Id>, slots: &[Slot], out: &mut Vec<u8>) {
    let block = |id: &Id| address(slots[*id].position).0;
    let children: Vec<(&Vec<u8>, &Id)> = children.iter().collect();
    let runs = children.chunk_by(|a, b| block(a.1) == block(b.1));
    for run in runs.flat_map(|run| run.chunks(ENTRIES_PER_HEADER)) {
        let base = slots[*run[0].1].number;
        out.extend([run.len() as u32 - 1, block(run[0].1), base].map(u32::to_le_bytes).concat());
        for &(name, &id) in run {
            out.put_u16_le(address(slots[id].position).1);
            out.put_u16_le(slots[id].number.wrapping_sub(base) as u16);
            out.put_u16_le(basic_type(&tree.inode(id).kind));
            out.put_u16_le(name.len() as u16 - 1);
            out.put_slice(name);
        }
    }
}

/// A range of a file, read without moving the file's cursor.
pub(super) struct Range<'a> {
    pub(super) file: &'a File,
    pub(super) start: u64,
    pub(super) size: u64,
}

impl Read for Range<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let wanted = self.size.min(buffer.len() as u64) as usize;
        let count = self.file.read_at(&mut buffer[..wanted], self.start)?;
        self.start += count as u64;
        self.size -= count as u64;
        Ok(count)
    }
}

/// The tables of a file that anyone may have written. The data of a [`Kind::File`] is its offset in that file.
pub(super) struct Reader {
    inodes: Vec<u8>,
    directories: Vec<u8>,
    ids: Vec<u32>,
    data_end: u64,
}

/// A name, and the position of its inode.
type Listed<'a> = (&'a [u8], usize);

fn damaged() -> io::Error {
    invalid("it is damaged, or not a squashfs file that chaos wrote")
}

/// Splits off the next bytes.
fn take<'a>(bytes: &mut &'a [u8], count: usize) -> io::Result<&'a [u8]> {
    bytes.split_off(..count).ok_or_else(damaged)
}

impl Reader {
    pub(super) fn new(file: &File) -> io::Result<Reader> {
        let mut head = [0; SUPERBLOCK as usize];
        file.read_exact_at(&mut head, 0).map_err(|_| damaged())?;
        let field = |offset: usize| (&head[offset..]).get_u64_le();
        let starts @ [inodes, directories, ids, end] = [64, 72, 80, 48].map(field);
        let is_ours = head.starts_with(&MAGIC.to_le_bytes()) && field(32) == 0;
        if !is_ours
            || !starts.is_sorted()
            || end > file.metadata()?.len()
            || end - inodes > MAX_TABLES
        {
            return Err(damaged());
        }
        let table = |start: u64, end: u64| {
            let mut stored = vec![0; (end - start) as usize];
            file.read_exact_at(&mut stored, start)?;
            let mut table = Vec::with_capacity(stored.len());
            for mut block in stored.chunks(TABLE_BLOCK_STORED) {
                if take(&mut block, 2)?.get_u16_le()
                    != block.len() as u16 | UNCOMPRESSED_TABLE_BLOCK
                {
                    return Err(damaged());
                }
                table.extend_from_slice(block);
            }
            Ok(table)
        };
        Ok(Reader {
            inodes: table(inodes, directories)?,
            directories: table(directories, ids)?,
            ids: table(ids, end)?.as_chunks().0.iter().copied().map(u32::from_le_bytes).collect(),
            data_end: inodes,
        })
    }

    /// The inode at a position. A directory is empty, and comes with its listing.
    fn inode(&self, at: usize) -> io::Result<(Inode<u64>, &[u8])> {
        let mut rest = self.inodes.get(at..).ok_or_else(damaged)?;
        let mut head = take(&mut rest, 16)?;
        let (kind, mode) = (head.get_u16_le(), head.get_u16_le() & 0o7777);
        let mut owner =
            || self.ids.get(usize::from(head.get_u16_le())).copied().ok_or_else(damaged);
        let (uid, gid) = (owner()?, owner()?);
        let attributes = Attributes { mode, uid, gid, mtime: head.get_u32_le() };
        let mut listing: &[u8] = &[];
        let kind = match kind {
            EXTENDED_DIRECTORY => {
                let body = take(&mut rest, 24)?;
                let size = ((&body[4..]).get_u32_le() as usize).saturating_sub(DOTS);
                let start = position((&body[8..]).get_u32_le(), (&body[18..]).get_u16_le());
                listing = self.directories.get(start..start + size).ok_or_else(damaged)?;
                Kind::directory()
            }
            EXTENDED_FILE => {
                let mut body = take(&mut rest, 40)?;
                let (data, size) = (body.get_u64_le(), body.get_u64_le());
                if data.saturating_add(size) > self.data_end {
                    return Err(damaged());
                }
                Kind::File { size, data }
            }
            SYMLINK => {
                let size = (&take(&mut rest, 8)?[4..]).get_u32_le();
                Kind::Symlink(take(&mut rest, size as usize)?.to_vec())
            }
            FIFO => Kind::Fifo,
            _ => return Err(damaged()),
        };
        Ok((Inode { attributes, kind }, listing))
    }

    /// The file at a path, following symbolic links.
    pub(super) fn find(&self, path: &[u8]) -> io::Result<Option<Kind<u64>>> {
        self.resolve(path)?.map(|at| Ok(self.inode(at)?.0.kind)).transpose()
    }

    /// The entries of a directory, with the permissions of those that lead to regular files.
    pub(super) fn list(&self, path: &[u8]) -> io::Result<BTreeMap<String, Option<u32>>> {
        let mut all = BTreeMap::new();
        let Some(at) = self.resolve(path)? else { return Ok(all) };
        for (name, _) in entries(self.inode(at)?.1)? {
            let inode =
                self.resolve(&[path, b"/", name].concat())?.map(|at| self.inode(at)).transpose()?;
            let file = inode.filter(|(inode, _)| matches!(inode.kind, Kind::File { .. }));
            all.insert(
                String::from_utf8_lossy(name).into_owned(),
                file.map(|(it, _)| it.attributes.mode.into()),
            );
        }
        Ok(all)
    }

    fn resolve(&self, path: &[u8]) -> io::Result<Option<usize>> {
        tree::resolve(0, path, |parent, name| {
            let entries = entries(self.inode(parent)?.1)?;
            let Some(&(_, at)) = entries.iter().find(|entry| entry.0 == name) else {
                return Ok(None);
            };
            Ok(Some(match self.inode(at)?.0.kind {
                Kind::Symlink(target) => Step::Follow(target),
                _ => Step::Enter(at),
            }))
        })
    }

    /// Reads and validates the whole index. Inodes that overlap are refused, so the tree is no larger than the file.
    pub(super) fn tree(&self) -> io::Result<Tree<u64>> {
        let (root, listing) = self.inode(0)?;
        if !root.kind.is_directory() {
            return Err(damaged());
        }
        let mut tree = Tree::new(root.attributes);
        let mut known = BTreeMap::from([(0, ROOT)]);
        let mut pending = vec![(ROOT, listing)];
        let (mut count, mut contents, mut targets) = (0, 0, 0);
        while let Some((parent, listing)) = pending.pop() {
            for (name, at) in entries(listing)? {
                count += 1;
                if count > 2 * MAX_ENTRIES || tree.child(parent, name).is_some() {
                    return Err(damaged());
                }
                if let Some(&id) = known.get(&at) {
                    tree.link(parent, name, id)?;
                    continue;
                }
                let (inode, listing) = self.inode(at)?;
                match &inode.kind {
                    Kind::File { size, .. } => contents += size,
                    Kind::Symlink(target) => targets += target.len(),
                    _ => {}
                }
                if contents > self.data_end || targets > self.inodes.len() {
                    return Err(damaged());
                }
                let id = tree.create(parent, name, inode)?;
                known.insert(at, id);
                pending.push((id, listing));
            }
        }
        Ok(tree)
    }
}

fn entries(mut listing: &[u8]) -> io::Result<Vec<Listed<'_>>> {
    let mut entries = Vec::new();
    while !listing.is_empty() {
        let mut header = take(&mut listing, 12)?;
        let (last, block) = (header.get_u32_le(), header.get_u32_le());
        for _ in 0..=last {
            let mut entry = take(&mut listing, 8)?;
            let at = position(block, entry.get_u16_le());
            entries.push((take(&mut listing, usize::from((&entry[4..]).get_u16_le()) + 1)?, at));
        }
    }
    Ok(entries)
}
