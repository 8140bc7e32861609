//! The reads by which replicas must have converged.
//!
//! Maelstrom heals the network, waits, and then lets each client read once. It marks these reads with
//! `:final? true`, except in `g-set`. There only the pause identifies them.

use rustc_hash::FxHashSet;

use super::guarantees::Recorded;
use super::{Stop, no_evidence, succeeded};
use crate::Operation;

/// Maelstrom's ten seconds in nanoseconds, less a margin for its timer.
const PAUSE: u64 = 9_900_000_000;

/// The final reads, whatever their outcome.
pub(super) fn attempted(all: &[Operation]) -> Vec<&Operation> {
    let marked: Vec<_> = all.iter().filter(|one| one.is_final && one.f == "read").collect();
    if !marked.is_empty() {
        return marked;
    }
    let (mut busy, mut last) = (None, &all[..0]);
    for (at, one) in all.iter().enumerate() {
        if busy.is_some_and(|until| one.call.0.saturating_sub(until) >= PAUSE) {
            last = &all[at..];
        }
        busy = busy.max(Some(one.ret.unwrap_or(one.call).0));
    }
    let mut clients = FxHashSet::default();
    match last.iter().all(|one| one.f == "read" && clients.insert(one.process)) {
        true => last.iter().collect(),
        false => Vec::new(),
    }
}

/// Checks each successful final read. To pass, one of them has to follow an acknowledged update.
pub(super) fn check_each<'a>(
    all: &'a [Operation],
    check: impl FnMut(&'a Operation) -> Result<(), Stop<'a>>,
) -> Result<(), Stop<'a>> {
    let mut reads = attempted(all);
    if reads.is_empty() {
        return Err(no_evidence(
            "there is no final read: none has `:final? true` or follows a pause of 10 s",
        ));
    }
    reads.retain(|read| succeeded(read));
    let last = *reads.last().ok_or_else(|| no_evidence("no final read succeeded"))?;
    reads.into_iter().try_for_each(check)?;
    match all.iter().any(|one| one.f != "read" && succeeded(one) && one.precedes(last)) {
        true => Ok(()),
        false => Err(no_evidence("no update was acknowledged before the final reads")),
    }
}
