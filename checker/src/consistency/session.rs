//! Checks the session guarantees, in polynomial time.
//!
//! The smallest view that a read can have follows from the reads-from relation alone. It requires
//! of the order of writes only this: all other writes to the same key in the view precede the write
//! that the read observed. So the guarantees hold if these requirements, together with those of the
//! guarantees on the order, have no cycle.
//!
//! Views are bit sets of 64 writes to one key at a time. This takes `O(n · writes / 64)` time and
//! `O(n)` memory.

use super::graph::{Graph, Why, violation};
use super::reads_from::{Id, ReadsFrom, Source, not_a_register};
use super::{Anomaly, Finding, Guarantees, Link, Relation, Undecided};
use crate::Budget;
use crate::history::By;

pub(super) fn check(
    reads_from: &ReadsFrom<'_>,
    guarantees: Guarantees,
    budget: &Budget<'_>,
) -> Finding {
    let order = match (guarantees.writes_follow_reads, Graph::of(reads_from).order()) {
        (true, Err(cycle)) => return violation(reads_from, &cycle),
        (true, Ok(order)) => order,
        // Without this guarantee a write depends on its session alone, so the order of accesses
        // suffices.
        (false, _) => (0..reads_from.accesses.len()).collect(),
    };
    let mut views = Views::new(reads_from, guarantees, order);
    let mut written = vec![Vec::new(); reads_from.keys];
    for (id, access) in reads_from.accesses.iter().enumerate().filter(|(_, access)| access.writes) {
        written[access.key].push(id);
    }
    for writes in written.iter().flat_map(|writes| writes.chunks(64)) {
        if (budget.expired)() {
            return Finding::Unknown(Undecided::Time);
        }
        if views.graph.edges() > budget.bytes / 16 {
            return Finding::Unknown(Undecided::Space);
        }
        if let Some(violation) = views.order_writes(writes) {
            return violation;
        }
    }
    match (views.graph.order(), reads_from.failed_comparison()) {
        (Err(cycle), _) => violation(reads_from, &cycle),
        (Ok(_), Some(comparison)) => not_a_register(comparison),
        (Ok(_), None) => Finding::Valid,
    }
}

struct Views<'r, 'a> {
    reads_from: &'r ReadsFrom<'a>,
    guarantees: Guarantees,
    order: Vec<Id>,
    /// The order of writes. With `n` accesses, node `i` is the write `i`, and node `n + i`
    /// everything that the session has read up to access `i`.
    graph: Graph,
}

impl<'r, 'a> Views<'r, 'a> {
    fn new(reads_from: &'r ReadsFrom<'a>, guarantees: Guarantees, order: Vec<Id>) -> Views<'r, 'a> {
        let count = reads_from.accesses.len();
        let mut graph = Graph::new(2 * count);
        let mut last_write: Vec<Option<Id>> = vec![None; count];
        for (id, access) in reads_from.accesses.iter().enumerate() {
            let wrote = access.previous.and_then(|previous| last_write[previous]);
            last_write[id] = if access.writes { Some(id) } else { wrote };
            if let (true, true, Some(wrote)) = (guarantees.monotonic_writes, access.writes, wrote) {
                graph.add(wrote, id, Why::Session);
            }
            if guarantees.writes_follow_reads {
                follow_reads(&mut graph, reads_from, id);
            }
        }
        for version in &reads_from.versions.all {
            if let Some(base) = version.base {
                let base = reads_from.versions.all[base as usize].write;
                graph.add(base, version.write, Why::ReadBy);
            }
        }
        Views { reads_from, guarantees, order, graph }
    }

    /// For up to 64 writes to one key: orders those in the view of a read before the write that it
    /// observed. Returns a violation if the read observed the initial value although its view
    /// contains a write.
    fn order_writes(&mut self, writes: &[Id]) -> Option<Finding> {
        let accesses = &self.reads_from.accesses;
        let key = accesses[*writes.first()?].key;
        let mut bits = vec![0u64; accesses.len()];
        writes.iter().zip(0..).for_each(|(write, bit)| bits[*write] = 1 << bit);
        let views = self.views(&bits);
        let versions = &self.reads_from.versions;
        let mut memo = vec![None; versions.all.len()];
        let mut observed = |id: Id| versions.union(accesses[id].version, &bits, &mut memo);
        for (id, access) in accesses.iter().enumerate().filter(|(_, access)| access.key == key) {
            let mut hidden = match access.source {
                Source::Any | Source::Other => continue,
                Source::Initial => views[id],
                Source::Write(_) => views[id] & !observed(id),
            };
            // With monotonic reads, the previous read already ordered the writes in its view.
            if let Some(previous) = access.previous_read.filter(|_| self.guarantees.monotonic_reads)
                && accesses[previous].version.is_some()
                && access.version.is_some()
            {
                hidden &= !views[previous] | observed(previous);
            }
            let root = access.version.and_then(|top| versions.all[top as usize].root);
            while hidden != 0 {
                let write = writes[hidden.trailing_zeros() as usize];
                hidden &= hidden - 1;
                match root {
                    Some(root) => self.graph.add(write, root, Why::HiddenFrom(id as u32)),
                    None => return Some(missed_write(self.reads_from, write, id)),
                }
            }
        }
        None
    }

    /// The smallest view of each access, restricted to the writes that have a bit.
    fn views(&self, bits: &[u64]) -> Vec<u64> {
        let count = bits.len();
        let (mut depends, mut written, mut observed) =
            (bits.to_vec(), vec![0; count], vec![0; count]);
        let mut views = vec![0; count];
        let mut memo = vec![None; self.reads_from.versions.all.len()];
        // Without writes-follow-reads, a read can come before the write that it observed in this
        // order. The second pass then knows what that write depends on.
        let passes = if self.guarantees.writes_follow_reads { 1 } else { 2 };
        for id in (0..passes).flat_map(|_| self.order.iter().copied()) {
            if Some(&id) == self.order.first() {
                memo.fill(None);
            }
            let access = &self.reads_from.accesses[id];
            let of_previous = |sets: &[u64]| access.previous.map_or(0, |previous| sets[previous]);
            let (written_before, observed_before) = (of_previous(&written), of_previous(&observed));
            let found = self.reads_from.versions.union(access.version, &depends, &mut memo);
            observed[id] = observed_before | found;
            if access.writes {
                depends[id] |= if self.guarantees.monotonic_writes { written_before } else { 0 };
                depends[id] |= if self.guarantees.writes_follow_reads { observed[id] } else { 0 };
            }
            written[id] = written_before | if access.writes { depends[id] } else { 0 };
            views[id] = found
                | if self.guarantees.read_your_writes { written_before } else { 0 }
                | if self.guarantees.monotonic_reads { observed_before } else { 0 };
        }
        views
    }
}

/// Orders everything that a session has read before its later writes.
fn follow_reads(graph: &mut Graph, reads_from: &ReadsFrom<'_>, id: Id) {
    let (access, count) = (&reads_from.accesses[id], reads_from.accesses.len());
    reads_from.newly_observed(id).for_each(|write| graph.add(write, count + id, Why::ReadBy));
    if let Some(previous) = access.previous {
        graph.add(count + previous, count + id, Why::Session);
    }
    if access.writes {
        graph.add(count + id, id, Why::Session);
    }
}

/// A read observed the initial value although its view contains a write.
fn missed_write(reads_from: &ReadsFrom<'_>, write: Id, read: Id) -> Finding {
    let (write, read) = (reads_from.accesses[write].operation, reads_from.accesses[read].operation);
    let sentence =
        format!("{}: {read} is the initial value, although the session must see {write}", By(read));
    let relation = Relation::HiddenFrom(Box::new(read.clone()));
    let cycle = vec![Link { operation: write.clone(), relation }];
    Finding::Invalid(Box::new(Anomaly { sentence, cycle }))
}
