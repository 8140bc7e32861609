//! Registers show no order of writes, but much of it follows from the reads.
//!
//! A transaction `r` read the value that `w` wrote, and `o` wrote the same register. Then `o` came before
//! `w`, or after `r`. If one of the two contradicts the dependencies, the other one must hold, which gives a
//! new dependency (C. Papadimitriou, *The serializability of concurrent database updates*, 1979).

use rustc_hash::FxHashSet;
use std::collections::VecDeque;

use super::graph::{Edges, Graph, INFERRED, Kinds, Link, RW, Rule, WR, WW};
use super::log::{Log, NONE};
use super::orders::{Orders, turns};
use super::reads::{Read, Reads};

/// Longer graphs take too much memory: the square of this in bits.
const LONGEST: usize = 16_384;
/// Each round infers from what the last one found.
const ROUNDS: usize = 64;

/// Adds dependencies that follow from the known ones of these kinds.
pub(super) fn infer(
    log: &Log<'_>,
    reads: &Reads,
    orders: &Orders,
    kinds: Kinds,
    edges: &mut Edges,
) {
    let mut missed = FxHashSet::default();
    let writer = |version: u32| log.version(version).writer;
    for _ in 0..ROUNDS {
        if edges.vertices() > LONGEST {
            return;
        }
        let (graph, known) = (edges.graph(), edges.len());
        // A cycle proves all that is needed.
        let Some(turn) = turns(log, &graph, kinds) else { return };
        let mut reach = Reach::new(&graph, kinds, &turn);
        for read in reads.all.iter().filter(|read| read.version != NONE) {
            let (seen, reader) = (writer(read.version), read.reader);
            if seen == NONE || !orders.committed[seen as usize] {
                continue;
            }
            for version in orders.unsorted(read.key) {
                let other = writer(*version);
                if other == seen || other == reader {
                    continue;
                }
                let follows = reach.has(seen, other) && !reach.has(reader, other);
                if follows && missed.insert((reader, other)) {
                    edges.link(reader, other, RW, *version);
                    if kinds & RW != 0 {
                        reach.add(reader, other);
                    }
                }
                if reach.has(other, reader) && !reach.has(other, seen) {
                    edges.link(other, seen, WW | INFERRED, read.version);
                    reach.add(other, seen);
                }
            }
        }
        if edges.len() == known {
            return;
        }
    }
}

/// Why an inferred link holds: a transaction that read its version, and those through which that one follows the
/// overwritten writer. Empty if reads, sessions and real time do not show it.
pub(super) fn witnesses(log: &Log<'_>, reads: &Reads, link: &Link) -> Vec<u32> {
    let mut readers = vec![Vec::new(); log.transactions.len()];
    for read in reads.all.iter().filter(|read| read.version != NONE) {
        if let Some(of_writer) = readers.get_mut(log.version(read.version).writer as usize) {
            of_writer.push(read.reader);
        }
    }
    let (mut previous, mut queue) = (vec![NONE; readers.len()], VecDeque::from([link.from]));
    while let Some(writer) = queue.pop_front() {
        for reader in std::mem::take(&mut readers[writer as usize]) {
            if previous[reader as usize] == NONE {
                previous[reader as usize] = writer;
                queue.push_back(reader);
            }
        }
    }
    let of_version =
        reads.all.iter().filter(|read| read.version == link.version && read.reader != link.from);
    let mut candidates = of_version.map(|read| read.reader);
    let is_later = |reader: &u32| {
        let (writer, reader) = (log.operation(link.from), log.operation(*reader));
        let end = if writer.process == reader.process {
            Some(writer.invoke_index)
        } else {
            writer.ret.and(writer.complete_index)
        };
        end.is_some_and(|end| end < reader.invoke_index)
    };
    let reader = candidates
        .clone()
        .find(|reader| previous[*reader as usize] != NONE)
        .or_else(|| candidates.find(is_later));
    std::iter::successors(reader, |one| {
        Some(previous[*one as usize]).filter(|one| ![NONE, link.from].contains(one))
    })
    .collect()
}

/// Reads that real time refutes: another write began after the one that was read had returned, and returned
/// before the read began. Returns the readers, and the versions that they missed.
pub(super) fn stale(log: &Log<'_>, reads: &Reads, orders: &Orders) -> Vec<(u32, u32)> {
    let returned = |version: u32| {
        let writer = Some(log.version(version).writer).filter(|writer| *writer != NONE)?;
        log.operation(writer).complete_index.filter(|_| log.operation(writer).ret.is_some())
    };
    // The writes of each key by their returns, each with the one that was called last until then.
    let latest = |key: u32| {
        let writes = orders.unsorted(key).iter();
        let mut writes: Vec<_> = writes.filter_map(|one| Some((returned(*one)?, *one))).collect();
        writes.sort_unstable();
        let mut last = (0, 0);
        for (_, version) in &mut writes {
            let called = log.operation(log.version(*version).writer).invoke_index;
            last = last.max((called, *version));
            *version = last.1;
        }
        writes
    };
    let latest: Vec<_> = (0..log.keys.len() as u32).map(latest).collect();
    let missed = |read: &Read| {
        let seen = returned(Some(read.version).filter(|version| *version != NONE)?)?;
        let writes = &latest[read.key as usize];
        let called = log.operation(read.reader).invoke_index;
        let before = writes.partition_point(|(returned, _)| *returned < called);
        let (_, version) = writes[before.checked_sub(1)?];
        let began = log.operation(log.version(version).writer).invoke_index;
        (began > seen).then_some((read.reader, version))
    };
    reads.all.iter().filter_map(missed).collect()
}

/// Two transactions that write the same key do not overlap under snapshot isolation. So if one of them missed a
/// write of the other, or of a transaction that the other one depends on, it came first.
pub(super) fn conflicts(log: &Log<'_>, orders: &Orders, edges: &mut Edges) {
    if edges.vertices() > LONGEST {
        return;
    }
    let graph = edges.graph().under(Rule { kinds: WW | WR | RW, apart: true });
    let writer = |version: u32| log.version(version).writer;
    for writes in (0..log.keys.len() as u32).map(|key| orders.unsorted(key)) {
        for one in writes.iter().filter(|_| writes.len() > 1).map(|version| writer(*version)) {
            let behind = graph.behind(one);
            for version in writes.iter().filter(|version| behind[writer(**version) as usize]) {
                edges.link(one, writer(*version), WW | INFERRED, *version);
            }
        }
    }
}

/// Which vertices are reached from each vertex, as bits.
pub(super) struct Reach {
    words: usize,
    bits: Vec<u64>,
}

impl Reach {
    pub(super) fn new(graph: &Graph, kinds: Kinds, turn: &[u32]) -> Reach {
        let words = graph.len().div_ceil(64);
        let mut reach = Reach { words, bits: vec![0; words * graph.len()] };
        let mut last_first: Vec<u32> = (0..graph.len() as u32).collect();
        last_first.sort_by_key(|vertex| std::cmp::Reverse(turn[*vertex as usize]));
        for vertex in last_first {
            graph.successors(vertex, kinds).for_each(|next| reach.add(vertex, next));
        }
        reach
    }

    pub(super) fn len(&self) -> usize {
        self.bits.len().checked_div(self.words).unwrap_or(0)
    }

    pub(super) fn has(&self, from: u32, to: u32) -> bool {
        self.bits[from as usize * self.words + to as usize / 64] >> (to % 64) & 1 == 1
    }

    /// Adds an edge, and all that is reached behind it.
    fn add(&mut self, from: u32, to: u32) {
        let (from, next) = (from as usize * self.words, to as usize * self.words);
        for word in 0..self.words {
            self.bits[from + word] |= self.bits[next + word];
        }
        self.bits[from + to as usize / 64] |= 1 << (to % 64);
    }

    /// The same, and notes what changes.
    pub(super) fn add_noted(&mut self, from: u32, to: u32, trail: &mut Vec<(usize, u64)>) {
        let (first, next) = (from as usize * self.words, to as usize * self.words);
        for word in 0..self.words {
            let itself = if word == to as usize / 64 { 1 << (to % 64) } else { 0 };
            let more = self.bits[next + word] | itself;
            let bits = &mut self.bits[first + word];
            if *bits | more != *bits {
                trail.push((first + word, *bits));
                *bits |= more;
            }
        }
    }

    pub(super) fn restore(&mut self, place: usize, before: u64) {
        self.bits[place] = before;
    }
}
