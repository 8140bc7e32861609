//! Snapshots (paper §3.4): a copy of a directory that takes no time, because its files share their
//! chunks with the originals.
//!
//! First the master revokes all leases of the chunks, so that every client that wants to change
//! one has to ask the master for a primary. The master then gives the file a new chunk
//! (*copy-on-write*), which each chunkserver copies from its own replica. Meanwhile the paths are
//! locked, because a new lease would escape the revocation. Once no lease is left, the master logs
//! the snapshot in one record: that is its instant.

use super::Master;
use super::namespace::Record;
use crate::message::{Answer, Chunk, Message};
use crate::mutant::Mutant;
use crate::node::Out;
use std::collections::BTreeSet;

/// A snapshot that waits for leases to end.
#[derive(Debug)]
pub(super) struct Revoking {
    from: String,
    to: String,
    session: u64,
    sequence: u64,
    pub(super) leased: BTreeSet<Chunk>,
}

impl Master {
    /// Starts or continues a snapshot; returns its answer once it is made.
    pub(super) fn snapshot(
        &mut self,
        out: &mut Out<'_, '_>,
        (from, to): (String, String),
        (session, sequence): (u64, u64),
    ) -> Option<Answer> {
        if let Some(before) = self.log.namespace.answered(session, sequence) {
            return before.cloned();
        }
        if self.locks.take(session, &[&from, &to]) {
            let leased: BTreeSet<Chunk> = match self.settings.has(Mutant::SnapshotKeepsLeases) {
                true => BTreeSet::new(),
                false => self.log.namespace.below(&from).collect(),
            };
            if !self.settings.has(Mutant::NoPathLocks) {
                self.work.retain(|chunk, _| !leased.contains(chunk));
            }
            self.revoking.push(Revoking { from, to, session, sequence, leased });
            self.revoke(out);
        }
        self.log.namespace.answered(session, sequence)?.cloned()
    }

    /// Whether a snapshot waits for the end of the chunk's lease, so that no new one may be
    /// granted.
    pub(super) fn is_frozen(&self, chunk: Chunk) -> bool {
        let waits = |revoking: &Revoking| {
            self.log.namespace.below(&revoking.from).any(|below| below == chunk)
        };
        !self.settings.has(Mutant::NoPathLocks) && self.revoking.iter().any(waits)
    }

    /// Revokes the leases that snapshots wait for, and makes the snapshots that wait for none.
    pub(super) fn revoke(&mut self, out: &mut Out<'_, '_>) {
        let now = out.now();
        for mut revoking in std::mem::take(&mut self.revoking) {
            revoking.leased.retain(|chunk| now < self.quiet || self.lease(now, *chunk).is_some());
            for chunk in &revoking.leased {
                if let Some(lease) = self.leases.get(chunk) {
                    let (chunk, version) = (*chunk, lease.version);
                    out.send(lease.holder, Message::Revoke { chunk, version });
                }
            }
            match revoking.leased.is_empty() {
                false => self.revoking.push(revoking),
                true => {
                    let Revoking { from, to, session, sequence, .. } = revoking;
                    self.log.append(out.ctx, &Record::Snapshot { from, to, session, sequence });
                    self.locks.release(session);
                    self.forget();
                }
            }
        }
    }
}
