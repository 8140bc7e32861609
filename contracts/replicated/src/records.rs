//! Append-only files of checksummed records.
//!
//! The header of a record holds its length, its CRC-32 and the offset at which its batch of writes
//! starts:
//!
//! ```text
//! length: u32 │ crc: u32 │ batch: u64 │ payload: length bytes      (all little-endian)
//! ```
//!
//! The checksum covers `batch` and the payload. `batch` distinguishes two kinds of damage. A crash
//! can tear the last batch, which was not synced yet: no other node relies on it, so the damaged
//! record and all after it are dropped. But if an intact record of a *later* batch follows, the
//! damaged record had been synced: the disk lost durable data, and the node must stop. A torn last
//! batch cannot be distinguished from a synced one that was corrupted later; see Alagappan et al.,
//! *Protocol-Aware Recovery for Consensus-Based Storage* (FAST 2018).

use std::ops::Range;

const HEADER: usize = 16;

/// Appends a record to `out`. `batch` is the length of the file at its last sync.
///
/// # Panics
/// If the payload has 4 GiB or more.
pub fn write(out: &mut Vec<u8>, batch: u64, payload: &[u8]) {
    write_with(out, batch, |out| out.extend_from_slice(payload));
}

/// Like [`write()`], for a payload that `append` adds to `out`.
///
/// # Panics
/// If the payload has 4 GiB or more.
#[inline]
pub fn write_with(out: &mut Vec<u8>, batch: u64, append: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    out.extend_from_slice(&[0; 8]);
    out.extend_from_slice(&batch.to_le_bytes());
    append(out);
    let (header, covered) = out[start..].split_at_mut(8);
    let length = u32::try_from(covered.len() - 8).expect("a record is smaller than 4 GiB");
    header[..4].copy_from_slice(&length.to_le_bytes());
    header[4..].copy_from_slice(&crc32fast::hash(covered).to_le_bytes());
}

/// The records of a file.
#[derive(Debug, PartialEq, Eq)]
pub struct Scan {
    /// The byte ranges of the intact payloads, in order.
    pub payloads: Vec<Range<usize>>,
    /// The length of the file without its torn end.
    pub intact: usize,
}

/// Synced data is damaged.
#[derive(Debug, PartialEq, Eq)]
pub struct Damaged {
    /// The offset of the first damaged record.
    pub at: usize,
}

/// Reads a file up to its end or up to a torn batch.
///
/// # Errors
/// If a damaged record had been synced.
pub fn scan(bytes: &[u8]) -> Result<Scan, Damaged> {
    let mut payloads = Vec::new();
    let mut at = 0;
    while let Some((payload, _)) = record(bytes, at) {
        at = payload.end;
        payloads.push(payload);
    }
    let later = (at + 1..bytes.len()).filter_map(|start| record(bytes, start));
    if later.into_iter().any(|(_, batch)| batch > at as u64) {
        return Err(Damaged { at });
    }
    Ok(Scan { payloads, intact: at })
}

/// The payload and the batch of the record at this offset, if it is intact.
fn record(bytes: &[u8], at: usize) -> Option<(Range<usize>, u64)> {
    let header: &[u8; HEADER] = bytes.get(at..)?.first_chunk()?;
    let [l0, l1, l2, l3, c0, c1, c2, c3, batch @ ..] = *header;
    let length = u32::from_le_bytes([l0, l1, l2, l3]) as usize;
    let start = at + HEADER;
    let covered = bytes.get(start - batch.len()..start.checked_add(length)?)?;
    let batch = u64::from_le_bytes(batch);
    let intact = crc32fast::hash(covered) == u32::from_le_bytes([c0, c1, c2, c3]);
    intact.then_some((start..start + length, batch))
}

#[cfg(test)]
mod tests {
    use super::{Damaged, Scan, scan, write};

    /// Three batches: one record, two records, one record.
    fn file() -> (Vec<u8>, [usize; 4]) {
        let mut bytes = Vec::new();
        write(&mut bytes, 0, b"one");
        let second = bytes.len();
        write(&mut bytes, second as u64, b"two");
        let third = bytes.len();
        write(&mut bytes, second as u64, b"three");
        let fourth = bytes.len();
        write(&mut bytes, fourth as u64, b"four");
        (bytes, [0, second, third, fourth])
    }

    fn texts(bytes: &[u8]) -> Vec<&str> {
        let Scan { payloads, .. } = scan(bytes).unwrap();
        payloads.into_iter().map(|range| std::str::from_utf8(&bytes[range]).unwrap()).collect()
    }

    #[test]
    fn reads_what_was_written() {
        assert_eq!(texts(&file().0), ["one", "two", "three", "four"]);
        assert_eq!(scan(&[]), Ok(Scan { payloads: vec![], intact: 0 }));
    }

    #[test]
    fn a_cut_anywhere_leaves_the_whole_records_in_front_of_it() {
        let (bytes, starts) = file();
        for cut in 0..bytes.len() {
            let whole = starts.iter().skip(1).filter(|start| **start <= cut).count();
            assert_eq!(scan(&bytes[..cut]).unwrap().payloads.len(), whole, "cut at {cut}");
        }
    }

    #[test]
    fn a_tail_of_zeros_is_torn() {
        let (mut bytes, _) = file();
        let len = bytes.len();
        bytes.extend_from_slice(&[0; 100]);
        assert_eq!(scan(&bytes).unwrap().intact, len);
    }

    #[test]
    fn a_batch_torn_at_its_front_is_dropped_whole() {
        let (bytes, [_, second, third, fourth]) = file();
        let mut torn = bytes[..fourth].to_vec();
        torn[second..third].fill(0);
        assert_eq!(texts(&torn), ["one"]);
    }

    #[test]
    fn damage_in_front_of_a_later_batch_is_not_a_torn_tail() {
        let (bytes, [_, second, _, fourth]) = file();
        for at in 0..fourth {
            let mut rotten = bytes.clone();
            rotten[at] ^= 0x10;
            let Damaged { at: found } = scan(&rotten).unwrap_err();
            assert!(found == 0 || found >= second && found < fourth, "{at} {found}");
        }
    }
}
