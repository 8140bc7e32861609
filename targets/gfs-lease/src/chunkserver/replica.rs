//! A replica on disk: its version, its number of mutations, its bytes, and a checksum for each
//! block (paper §5.2).
//!
//! Each mutation writes the whole replica to a new file, which then replaces the old one
//! atomically.

use crate::api::runs;
use crate::message::{Chunk, Serial, Version};
use crate::record::{crc32, scan};
use chaos_node::{Context, decode, encode};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Replica {
    pub(super) version: Version,
    /// The last applied mutation of that version.
    pub(super) serial: Serial,
    bytes: Vec<u8>,
    /// The checksum of each block.
    sums: Vec<u32>,
    /// The checksum of everything else.
    sum: u32,
}

impl Replica {
    /// A new replica with these bytes.
    pub(super) fn new(version: Version, bytes: Vec<u8>, block: usize) -> Replica {
        let mut replica = Replica { version, serial: Serial(0), bytes, sums: Vec::new(), sum: 0 };
        replica.seal(block);
        replica
    }

    pub(super) fn length(&self) -> u64 {
        self.bytes.len() as u64
    }

    /// Starts another version.
    pub(super) fn raise(&mut self, version: Version) {
        (self.version, self.serial) = (version, Serial(0));
        self.sum = self.head();
    }

    /// Writes the bytes at this offset. A gap before them is filled with zeros.
    pub(super) fn put(&mut self, serial: Serial, offset: usize, bytes: &[u8], block: usize) {
        let end = offset + bytes.len();
        if self.bytes.len() < end {
            self.bytes.resize(end, 0);
        }
        self.bytes[offset..end].copy_from_slice(bytes);
        self.serial = serial;
        self.seal(block);
    }

    /// The bytes, if all checksums match.
    pub(super) fn verified(&self, block: usize) -> Option<&[u8]> {
        (self.sums == sums(&self.bytes, block)).then_some(&self.bytes)
    }

    /// The bytes, unverified.
    pub(super) fn unverified(&self) -> &[u8] {
        &self.bytes
    }

    /// Its records, or else the parts that were written, for a story.
    pub(super) fn content(&self, block: usize) -> String {
        let quoted = |(_, text): (usize, &[u8])| format!("\"{}\"", String::from_utf8_lossy(text));
        let mut content = Vec::from_iter(scan(&self.bytes).into_iter().map(quoted)).join(" ");
        if content.is_empty() {
            content = runs(&String::from_utf8_lossy(&self.bytes).replace('\0', "."));
        }
        if self.verified(block).is_none() { format!("wrong checksum: {content}") } else { content }
    }

    fn seal(&mut self, block: usize) {
        self.sums = sums(&self.bytes, block);
        self.sum = self.head();
    }

    fn head(&self) -> u32 {
        crc32(&encode(&(self.version, self.serial, &self.sums)))
    }

    /// Reads the replica of a chunk; none if its metadata is damaged.
    pub(super) fn load(ctx: &Context<'_>, chunk: Chunk) -> Option<Replica> {
        let replica: Replica = decode(&ctx.disk().read(&file(chunk))?).ok()?;
        (replica.sum == replica.head()).then_some(replica)
    }

    pub(super) fn save(&self, ctx: &mut Context<'_>, chunk: Chunk) {
        let aside = format!("{}.new", file(chunk));
        ctx.write(&aside, encode(self));
        ctx.rename(&aside, &file(chunk));
        ctx.sync();
    }

    /// Deletes a replica from disk.
    pub(super) fn erase(ctx: &mut Context<'_>, chunk: Chunk) {
        ctx.write(&file(chunk), Vec::new());
        ctx.sync();
    }

    /// The chunks that have a file on disk.
    pub(super) fn stored(ctx: &Context<'_>) -> Vec<Chunk> {
        let files = ctx.disk().files();
        let number = |file: &String| file.strip_prefix("chunk-")?.parse().ok().map(Chunk);
        files.iter().filter_map(number).collect()
    }
}

fn file(chunk: Chunk) -> String {
    format!("chunk-{}", chunk.0)
}

fn sums(bytes: &[u8], block: usize) -> Vec<u32> {
    bytes.chunks(block).map(crc32).collect()
}

#[cfg(test)]
mod tests {
    use super::Replica;
    use crate::message::{Serial, Version};

    #[test]
    fn a_gap_is_zeros_and_every_block_is_checked() {
        let mut replica = Replica::new(Version(1), b"abc".to_vec(), 4);
        replica.put(Serial(1), 6, b"xy", 4);
        assert_eq!(replica.verified(4), Some(&b"abc\0\0\0xy"[..]));
        for at in 0..8 {
            let mut damaged = replica.clone();
            damaged.bytes[at] ^= 1;
            assert_eq!(damaged.verified(4), None);
        }
    }
}
