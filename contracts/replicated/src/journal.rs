//! The journal of a node: one file, to which each step appends its records at once. It is never
//! compacted.

use crate::records::{self, Scan};
use chaos_node::{Context, decode, encode};

const FILE: &str = "journal";

/// A node's journal. All of it is durable between two steps.
#[derive(Debug, Default)]
pub struct Journal {
    /// Of the file, in bytes.
    length: u64,
}

impl Journal {
    /// Reads the records, and cuts off a torn end.
    ///
    /// # Panics
    /// If the disk lost synced data.
    pub fn open(ctx: &mut Context<'_>) -> (Journal, Vec<Vec<u8>>) {
        let bytes = ctx.disk().read(FILE).unwrap_or_default();
        let Scan { payloads, intact } = match records::scan(&bytes) {
            Ok(scan) => scan,
            Err(damage) => panic!("the disk lost synced data at byte {} of `{FILE}`", damage.at),
        };
        if intact < bytes.len() {
            ctx.note("disk", format!("cut `{FILE}` from {} to {intact} bytes", bytes.len()));
            ctx.truncate(FILE, intact as u64);
            ctx.sync();
        }
        let steps = payloads.into_iter().map(|range| {
            decode::<Vec<Vec<u8>>>(&bytes[range])
                .unwrap_or_else(|error| panic!("`{FILE}` has an invalid record: {error}"))
        });
        (Journal { length: intact as u64 }, steps.flatten().collect())
    }

    /// Appends the records of a step and waits until they are durable. A crash leaves all or none.
    pub fn append(&mut self, ctx: &mut Context<'_>, step: &[Vec<u8>]) {
        if step.is_empty() {
            return;
        }
        let mut bytes = Vec::new();
        records::write(&mut bytes, self.length, &encode(&step));
        self.length += bytes.len() as u64;
        ctx.append(FILE, bytes);
        ctx.sync();
    }
}

#[cfg(test)]
mod tests {
    use super::{FILE, Journal};
    use chaos_node::{Context, Disk, MemoryDisk, Nanos, NodeId, Rng};
    use std::collections::BTreeMap;

    /// Opens the journal on this disk, appends a step, and carries out the writes.
    fn open(disk: &mut MemoryDisk, step: &[&[u8]]) -> Vec<Vec<u8>> {
        let (mut rng, mut actions) = (Rng::new(1), Vec::new());
        let nodes = [NodeId(1)];
        let seen = disk.clone();
        let mut ctx = Context::new(NodeId(1), &nodes, Nanos::ZERO, &mut rng, &seen, &mut actions);
        let (mut journal, records) = Journal::open(&mut ctx);
        journal.append(&mut ctx, &step.iter().map(|record| record.to_vec()).collect::<Vec<_>>());
        actions.iter().for_each(|action| disk.apply(action));
        records
    }

    #[test]
    fn a_torn_step_is_lost_as_a_whole() {
        let mut disk = MemoryDisk::default();
        open(&mut disk, &[b"one"]);
        let first = disk.read(FILE).unwrap().len();
        open(&mut disk, &[b"two", b"three"]);
        let whole = disk.read(FILE).unwrap();
        for length in first..whole.len() {
            let files = BTreeMap::from([(FILE.to_owned(), whole[..length].to_vec())]);
            let mut torn = MemoryDisk::with_files(files);
            assert_eq!(open(&mut torn, &[b"four"]), [b"one"], "cut to {length}");
            assert_eq!(open(&mut torn, &[]), [&b"one"[..], b"four"], "cut to {length}");
        }
        assert_eq!(open(&mut disk, &[]), [&b"one"[..], b"two", b"three"]);
    }
}
