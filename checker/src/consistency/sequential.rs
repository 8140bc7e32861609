//! Checks sequential consistency in two steps.
//!
//! **Inference** finds a partial order that every solution must extend. Let `w` be the write that a
//! read `r` observed, and `v` another write to the same key. If `v` precedes `r`, then `v` precedes
//! `w`. If `w` precedes `v`, then `r` precedes `v`. These rules are applied until nothing changes
//! (Zennou, Bouajjani, Enea & Erradi, *Gradual consistency checking*, CAV 2019). A cycle is a
//! violation.
//!
//! **Search** extends the partial order to a total one, depth first, and remembers failed attempts.
//! Reads are done as soon as possible, since they change nothing. A write must wait until all reads
//! of the value that it overwrites are done. Of several writes, the one that returned first is
//! tried first, because most systems are better than they promise.

use rustc_hash::FxHashSet;

use super::graph::{Graph, Why, violation};
use super::reads_from::{Id, ReadsFrom, Source, not_a_register};
use super::{Anomaly, Finding, Undecided};
use crate::Budget;

/// Accesses processed between two checks of the time limit.
const CLOCK_INTERVAL: usize = 256;

pub(super) fn check(reads_from: &ReadsFrom<'_>, budget: &Budget<'_>) -> Finding {
    if reads_from.accesses.len().saturating_mul(reads_from.sequences.len() + 8) > budget.bytes / 4 {
        return Finding::Unknown(Undecided::Space);
    }
    let mut graph = Graph::of(reads_from);
    let by_key = ByKey::of(reads_from);
    by_key.order_initial_reads(reads_from, &mut graph);
    loop {
        if (budget.expired)() {
            return Finding::Unknown(Undecided::Time);
        }
        if graph.edges() > budget.bytes / 32 {
            return Finding::Unknown(Undecided::Space);
        }
        let order = match graph.order() {
            Ok(order) => order,
            Err(cycle) => return violation(reads_from, &cycle),
        };
        let past = Past::of(reads_from, &graph, &order);
        let edges = graph.edges();
        for id in 0..reads_from.accesses.len() {
            if id.is_multiple_of(CLOCK_INTERVAL) && (budget.expired)() {
                return Finding::Unknown(Undecided::Time);
            }
            by_key.infer(reads_from, &past, id, &mut graph);
        }
        if graph.edges() == edges {
            return match reads_from.failed_comparison() {
                Some(comparison) => not_a_register(comparison),
                None => search(reads_from, &past, budget),
            };
        }
    }
}

/// For each access, the number of accesses of each sequence that precede it (a vector clock).
struct Past {
    sequences: usize,
    counts: Vec<u32>,
}

impl Past {
    fn of(reads_from: &ReadsFrom<'_>, graph: &Graph, order: &[Id]) -> Past {
        let sequences = reads_from.sequences.len();
        let mut past = Past { sequences, counts: vec![0; sequences * reads_from.accesses.len()] };
        for id in order.iter().copied() {
            let access = &reads_from.accesses[id];
            for next in graph.successors(id) {
                for sequence in 0..sequences {
                    let count = past.counts[id * sequences + sequence];
                    let known = &mut past.counts[next * sequences + sequence];
                    *known = count.max(*known);
                }
                let own = &mut past.counts[next * sequences + access.sequence];
                *own = (*own).max(access.position as u32 + 1);
            }
        }
        past
    }

    /// The number of accesses of each sequence that precede this one.
    fn before(&self, id: Id) -> &[u32] {
        &self.counts[id * self.sequences..(id + 1) * self.sequences]
    }

    /// Whether `first` precedes `second`.
    fn precedes(&self, reads_from: &ReadsFrom<'_>, first: Id, second: Id) -> bool {
        let access = &reads_from.accesses[first];
        self.before(second)[access.sequence] as usize > access.position
    }
}

struct ByKey {
    /// The writes to each key, by sequence.
    writes: Vec<Vec<(usize, Vec<Id>)>>,
    /// For each write, the last read of it in each sequence.
    readers: Vec<Vec<Id>>,
}

impl ByKey {
    fn of(reads_from: &ReadsFrom<'_>) -> ByKey {
        let mut by_key = ByKey { writes: vec![Vec::new(); reads_from.keys], readers: Vec::new() };
        by_key.readers.resize(reads_from.accesses.len(), Vec::new());
        for sequence in &reads_from.sequences {
            for id in sequence.iter().copied() {
                let access = &reads_from.accesses[id];
                if access.writes {
                    match by_key.writes[access.key].last_mut() {
                        Some((at, writes)) if *at == access.sequence => writes.push(id),
                        _ => by_key.writes[access.key].push((access.sequence, vec![id])),
                    }
                }
                if let Source::Write(source) = access.source {
                    match by_key.readers[source].last_mut() {
                        Some(last) if reads_from.accesses[*last].sequence == access.sequence => {
                            *last = id;
                        }
                        _ => by_key.readers[source].push(id),
                    }
                }
            }
        }
        by_key
    }

    /// A read of the initial value precedes all writes to its key.
    fn order_initial_reads(&self, reads_from: &ReadsFrom<'_>, graph: &mut Graph) {
        for (id, access) in reads_from.accesses.iter().enumerate() {
            if access.source == Source::Initial {
                let others = |writes: &Vec<Id>| writes.iter().copied().find(|write| *write != id);
                let firsts =
                    self.writes[access.key].iter().filter_map(|(_, writes)| others(writes));
                firsts.for_each(|write| graph.add(id, write, Why::Overwritten));
            }
        }
    }

    /// Applies both rules to the writes that precede an access.
    fn infer(&self, reads_from: &ReadsFrom<'_>, past: &Past, id: Id, graph: &mut Graph) {
        let access = &reads_from.accesses[id];
        for (sequence, writes) in &self.writes[access.key] {
            let before = past.before(id)[*sequence] as usize;
            let known =
                writes.partition_point(|write| reads_from.accesses[*write].position < before);
            let Some(write) = known.checked_sub(1).map(|last| writes[last]) else { continue };
            if let Source::Write(source) = access.source
                && write != source
                && !past.precedes(reads_from, write, source)
            {
                graph.add(write, source, Why::HiddenFrom(id as u32));
            }
            if access.writes {
                let readers = self.readers[write].iter().copied();
                let open =
                    readers.filter(|read| *read != id && !past.precedes(reads_from, *read, id));
                open.for_each(|read| graph.add(read, id, Why::Overwritten));
            }
        }
    }
}

fn search(reads_from: &ReadsFrom<'_>, past: &Past, budget: &Budget<'_>) -> Finding {
    let mut search = Search::new(reads_from, past);
    let (mut tried, mut turns) = (FxHashSet::default(), Vec::new());
    let mut attempts = 0u64;
    loop {
        search.read_all();
        if search.done.len() == reads_from.accesses.len() {
            return Finding::Valid;
        }
        let room = (search.at.len() + search.values.len() + 4) * 8;
        if tried.len() >= budget.configurations.min(budget.bytes / room) {
            return Finding::Unknown(Undecided::Space);
        }
        attempts += 1;
        if attempts.is_multiple_of(64) && (budget.expired)() {
            return Finding::Unknown(Undecided::Time);
        }
        // An attempt that reaches the same state as an earlier one fails like it.
        let fresh = tried.insert((search.at.clone(), search.values.clone()));
        let writes = if fresh { search.writes() } else { Vec::new() };
        turns.push((search.done.len(), writes));
        loop {
            let Some((length, writes)) = turns.last_mut() else { return search.exhausted() };
            search.undo(*length);
            match writes.pop() {
                Some(write) => break search.act(write),
                None => drop(turns.pop()),
            }
        }
    }
}

struct Search<'s, 'a> {
    reads_from: &'s ReadsFrom<'a>,
    past: &'s Past,
    /// The number of accesses done in each sequence.
    at: Vec<u32>,
    /// The last write to each key.
    values: Vec<Option<u32>>,
    /// The number of reads left for each write.
    readers: Vec<u32>,
    /// The order so far: each access, with the last write to its key before it.
    done: Vec<(Id, Option<u32>)>,
    longest: usize,
}

impl<'s, 'a> Search<'s, 'a> {
    fn new(reads_from: &'s ReadsFrom<'a>, past: &'s Past) -> Search<'s, 'a> {
        let mut readers = vec![0; reads_from.accesses.len()];
        for access in &reads_from.accesses {
            if let Source::Write(source) = access.source {
                readers[source] += 1;
            }
        }
        let (at, values) = (vec![0; reads_from.sequences.len()], vec![None; reads_from.keys]);
        Search { reads_from, past, at, values, readers, done: Vec::new(), longest: 0 }
    }

    /// The accesses that can come next according to the partial order and the current values.
    fn heads(&self) -> impl Iterator<Item = Id> {
        let sequences = self.reads_from.sequences.iter().zip(&self.at);
        let heads = sequences.filter_map(|(sequence, at)| sequence.get(*at as usize).copied());
        heads.filter(|head| {
            let mut before = self.past.before(*head).iter().zip(&self.at);
            before.all(|(before, at)| before <= at) && self.source_is_current(*head)
        })
    }

    fn source_is_current(&self, id: Id) -> bool {
        let access = &self.reads_from.accesses[id];
        match access.source {
            Source::Any | Source::Other => true,
            Source::Initial => self.values[access.key].is_none(),
            Source::Write(source) => self.values[access.key] == Some(source as u32),
        }
    }

    fn read_all(&mut self) {
        loop {
            let reads: Vec<Id> =
                self.heads().filter(|head| !self.reads_from.accesses[*head].writes).collect();
            if reads.is_empty() {
                self.longest = self.longest.max(self.done.len());
                return;
            }
            reads.into_iter().for_each(|read| self.act(read));
        }
    }

    /// The writes that can come next, the most promising last.
    fn writes(&self) -> Vec<Id> {
        let may = |head: &Id| {
            let access = &self.reads_from.accesses[*head];
            let reads = u32::from(matches!(access.source, Source::Write(_)));
            access.writes
                && self.values[access.key].is_none_or(|held| self.readers[held as usize] == reads)
        };
        let mut writes: Vec<Id> = self.heads().filter(may).collect();
        let returns = |id: &Id| self.reads_from.accesses[*id].operation.complete_index;
        writes.sort_by_key(|id| std::cmp::Reverse(returns(id).unwrap_or(u64::MAX)));
        writes
    }

    fn act(&mut self, id: Id) {
        let access = &self.reads_from.accesses[id];
        self.done.push((id, self.values[access.key]));
        self.at[access.sequence] += 1;
        if let Source::Write(source) = access.source {
            self.readers[source] -= 1;
        }
        if access.writes {
            self.values[access.key] = Some(id as u32);
        }
    }

    fn undo(&mut self, length: usize) {
        while let Some((id, held)) = (self.done.len() > length).then(|| self.done.pop()).flatten() {
            let access = &self.reads_from.accesses[id];
            self.at[access.sequence] -= 1;
            self.values[access.key] = held;
            if let Source::Write(source) = access.source {
                self.readers[source] += 1;
            }
        }
    }

    /// The finding after all orders were tried.
    fn exhausted(&self) -> Finding {
        let all = self.reads_from.accesses.len();
        Finding::Invalid(Box::new(Anomaly::without_cycle(format!(
            "no order explains all {all} operations; the longest explains {}",
            self.longest
        ))))
    }
}
