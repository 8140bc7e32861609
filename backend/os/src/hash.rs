//! The hash of a file, which needs optimized code.

use std::fs::{File, Metadata};
use std::io::{self, BufRead, BufReader, Read};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// A larger file is hashed in parts of this size, in bytes.
const PART: u64 = 256 << 20;

/// A private file up to this size, in bytes, may hold a password that could be guessed from its hash.
const GUESSABLE: u64 = 256;

/// The hash that a run may store for a file.
#[allow(clippy::disallowed_methods, reason = "an edge: it reads the file")]
pub fn of_file(path: &Path, metadata: &Metadata) -> io::Result<u64> {
    // Neither executable, nor readable by others.
    if metadata.len() <= GUESSABLE && metadata.mode() & 0o177 == 0 {
        return of_modification_time(metadata);
    }
    let file = File::open(path)?;
    let mut hash = 0_u64;
    for _ in 0..metadata.len().div_ceil(PART).max(1) {
        hash = hash.rotate_left(1) ^ fnv1a_of(&mut (&file).take(PART))?;
    }
    Ok(hash)
}

/// A hash that changes with each write to a file, and says nothing about its content.
pub fn of_modification_time(metadata: &Metadata) -> io::Result<u64> {
    fnv1a_of(&mut format!("{}.{}", metadata.mtime(), metadata.mtime_nsec()).as_bytes())
}

/// The 64-bit FNV-1a hash of all that a reader has, in constant memory.
fn fnv1a_of(reader: &mut dyn Read) -> io::Result<u64> {
    let mut reader = BufReader::with_capacity(64 << 10, reader);
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    loop {
        let bytes = reader.fill_buf()?;
        if bytes.is_empty() {
            return Ok(hash);
        }
        for byte in bytes {
            hash = (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
        let length = bytes.len();
        reader.consume(length);
    }
}
