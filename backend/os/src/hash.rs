//! The hash of large files, which needs optimized code.

use std::io::{self, BufRead, BufReader, Read};

/// The 64-bit FNV-1a hash of all that a reader has, in constant memory.
pub fn fnv1a_of(reader: &mut dyn Read) -> io::Result<u64> {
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
