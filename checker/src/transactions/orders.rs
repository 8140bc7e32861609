//! The order in which the versions of each key were written, and the dependencies that follow from it.
//!
//! A read of a list shows the order of its elements, so the longest read of a key gives the order of all
//! its elements but the last ones, which no transaction read. Of registers no order is given.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

use rustc_hash::FxHashMap;

use super::Workload;
use super::graph::{Edges, Graph, Kinds, RW, SESSION, TIME, WR, WW};
use super::log::{Log, NONE, Step};
use super::reads::{Anomalies, Read, Reads, duplicate, incompatible, out_of_order};
use crate::history::Outcome;

/// What is known of the order in which the versions of each key were written.
pub(super) struct Orders {
    /// The versions of each key, as far as their order is known.
    sure: Vec<Vec<u32>>,
    /// Those that came after them, in any order; the last one of each writer.
    rest: Vec<Vec<u32>>,
    /// The place of each version in `sure`, or [`NONE`].
    place: Vec<u32>,
    /// Whether each transaction took effect: it was acknowledged, or others saw what it wrote.
    pub(super) committed: Vec<bool>,
}

impl Orders {
    pub(super) fn new(log: &Log<'_>, reads: &Reads, anomalies: &mut Anomalies) -> Orders {
        let mut orders = Orders {
            sure: vec![vec![]; log.keys.len()],
            rest: vec![vec![]; log.keys.len()],
            place: vec![NONE; log.versions.len()],
            committed: log.transactions.iter().map(|one| one.outcome == Outcome::Ok).collect(),
        };
        if log.workload == Workload::ListAppend {
            orders.sort_lists(log, anomalies);
        }
        let seen = reads.all.iter().filter(|read| read.version != NONE);
        let seen = seen.map(|read| log.version(read.version).writer);
        for writer in seen.filter(|writer| may_commit(log, *writer)) {
            orders.committed[writer as usize] = true;
        }
        for (number, version) in (0..).zip(&log.versions) {
            let unplaced = orders.place[number as usize] == NONE && !version.intermediate;
            if unplaced && version.writer != NONE && orders.committed[version.writer as usize] {
                orders.rest[version.key as usize].push(number);
            }
        }
        orders
    }

    /// Takes the order of the longest read of each list. All other reads must be the beginning of it.
    fn sort_lists(&mut self, log: &Log<'_>, anomalies: &mut Anomalies) {
        let mut longest: Vec<(u32, &[u32])> = vec![(NONE, &[]); log.keys.len()];
        let lists = || {
            log.acknowledged().flat_map(|reader| {
                log.steps(reader).iter().filter_map(move |step| match step {
                    Step::Read { key, found } => Some((reader, *key, log.found(found))),
                    Step::Write { .. } => None,
                })
            })
        };
        for (reader, key, list) in lists() {
            let longest = &mut longest[key as usize];
            if list.len() > longest.1.len() {
                *longest = (reader, list);
            }
        }
        for (reader, key, list) in lists() {
            let longest = longest[key as usize];
            if !longest.1.starts_with(list) {
                incompatible(log, [(reader, list), longest], anomalies);
            }
        }
        for (key, (reader, list)) in longest.into_iter().enumerate() {
            for version in list {
                let writer = log.version(*version).writer;
                if self.place[*version as usize] != NONE {
                    duplicate(log, reader, *version, anomalies);
                } else if may_commit(log, writer) {
                    let before = log.version(*version).before;
                    if before != NONE && self.place[before as usize] == NONE {
                        out_of_order(log, reader, [before, *version], anomalies);
                    }
                    self.committed[writer as usize] = true;
                    self.place[*version as usize] = self.sure[key].len() as u32;
                    self.sure[key].push(*version);
                }
            }
        }
    }

    /// The same with an order for all versions: that in which the graph's transactions could have run, one
    /// after the other. `None` if there is no such order.
    pub(super) fn guessed(&self, log: &Log<'_>, graph: &Graph) -> Option<Orders> {
        let turn = turns(log, graph, WW | WR | TIME).or_else(|| turns(log, graph, WW | WR))?;
        let (mut sure, mut place) = (self.sure.clone(), self.place.clone());
        for (sure, rest) in sure.iter_mut().zip(&self.rest) {
            let known = sure.len();
            sure.extend(rest);
            sure[known..].sort_by_key(|version| turn[log.version(*version).writer as usize]);
            for (at, version) in (0..).zip(sure.iter()) {
                place[*version as usize] = at;
            }
        }
        let rest = vec![vec![]; self.rest.len()];
        Some(Orders { sure, rest, place, committed: self.committed.clone() })
    }

    /// The dependencies that reads and writes prove.
    pub(super) fn dependencies(&self, log: &Log<'_>, reads: &Reads, edges: &mut Edges) {
        let writer = |version: u32| log.version(version).writer;
        for (sure, rest) in self.sure.iter().zip(&self.rest) {
            for pair in sure.windows(2) {
                edges.link(writer(pair[0]), writer(pair[1]), WW, pair[1]);
            }
            for (last, next) in
                sure.last().into_iter().flat_map(|last| rest.iter().map(move |one| (last, one)))
            {
                edges.link(writer(*last), writer(*next), WW, *next);
            }
        }
        let mut up_to_date: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
        for Read { reader, key, version } in &reads.all {
            let sure = &self.sure[*key as usize];
            let next = if *version == NONE {
                0
            } else {
                if may_commit(log, writer(*version)) {
                    edges.link(writer(*version), *reader, WR, *version);
                }
                match self.place[*version as usize] {
                    NONE => continue,
                    place => place as usize + 1,
                }
            };
            match sure.get(next) {
                Some(next) => edges.link(*reader, writer(*next), RW, *next),
                None => up_to_date.entry(*key).or_default().push(*reader),
            }
        }
        for (key, readers) in up_to_date {
            overtake(log, &readers, &self.rest[key as usize], edges);
        }
    }

    /// All versions of a key that committed transactions left.
    pub(super) fn versions(&self, key: u32) -> impl Iterator<Item = u32> {
        self.sure[key as usize].iter().chain(&self.rest[key as usize]).copied()
    }

    /// The versions of a key without a known order.
    pub(super) fn unsorted(&self, key: u32) -> &[u32] {
        &self.rest[key as usize]
    }

    /// Registers: a transaction that read a version did not see the writes that replaced it.
    pub(super) fn replacements(log: &Log<'_>, reads: &Reads, edges: &mut Edges) {
        let mut replaced: FxHashMap<u32, (Vec<u32>, Vec<u32>)> = FxHashMap::default();
        let mut found = Vec::new();
        for read in reads.replaced.iter().filter(|read| read.version != NONE) {
            let last = log.steps(read.reader).iter().rev().find_map(|step| match step {
                Step::Write { version } if log.version(*version).key == read.key => Some(*version),
                _ => None,
            });
            let entry = replaced.entry(read.version).or_default();
            if entry.1.is_empty() {
                found.push(read.version);
            }
            entry.1.extend(last);
        }
        for read in reads.all.iter().filter(|read| read.version != NONE) {
            if let Some((readers, _)) = replaced.get_mut(&read.version) {
                readers.push(read.reader);
            }
        }
        for version in found {
            let (readers, writes) = &replaced[&version];
            overtake(log, readers, writes, edges);
        }
    }
}

/// Whether this may be the writer of a version that others saw.
fn may_commit(log: &Log<'_>, writer: u32) -> bool {
    writer != NONE && log.transactions[writer as usize].outcome != Outcome::Fail
}

/// Each reader came before each writer but itself.
fn overtake(log: &Log<'_>, readers: &[u32], writes: &[u32], edges: &mut Edges) {
    let writer = |version: u32| log.version(version).writer;
    if readers.len() == 1 || writes.len() <= 1 {
        for reader in readers {
            writes.iter().for_each(|version| edges.link(*reader, writer(*version), RW, *version));
        }
        return;
    }
    let mut writers: Vec<u32> = writes.iter().map(|version| writer(*version)).collect();
    writers.sort_unstable();
    let junction = edges.junction();
    let mut both = 0;
    for reader in readers {
        if writers.binary_search(reader).is_err() {
            edges.link(*reader, junction, RW, NONE);
            continue;
        }
        // Two of these prove a lost update. More prove nothing new.
        both += 1;
        if both <= 2 {
            writes.iter().for_each(|version| edges.link(*reader, writer(*version), RW, *version));
        }
    }
    writes.iter().for_each(|version| edges.leave(junction, writer(*version), *version));
}

/// Adds the order of real time, and the order of each client's transactions.
pub(super) fn order_in_time(log: &Log<'_>, committed: &[bool], edges: &mut Edges) {
    let mut sessions: FxHashMap<u64, u32> = FxHashMap::default();
    // All that returned since the last call lead to one junction.
    let (mut returned, mut called): (Option<u32>, bool) = (None, true);
    for moment in log.history.moments() {
        let one = moment.operation() as u32;
        if !committed[one as usize] {
            continue;
        }
        if !moment.is_return() {
            returned.iter().for_each(|junction| edges.leave(*junction, one, NONE));
            called = true;
            let operation = log.operation(one);
            let before = sessions.get(&operation.process);
            before.iter().for_each(|before| edges.link(**before, one, SESSION, NONE));
            // One of unknown outcome may happen after all that its client does later.
            if operation.outcome == Outcome::Ok {
                sessions.insert(operation.process, one);
            }
            continue;
        }
        if called {
            let junction = edges.junction();
            returned.iter().for_each(|before| edges.leave(*before, junction, NONE));
            (returned, called) = (Some(junction), false);
        }
        returned.iter().for_each(|junction| edges.link(one, *junction, TIME, NONE));
    }
    for tie in log.history.precedences().iter().filter(|tie| committed[tie.second]) {
        edges.link(tie.first as u32, tie.second as u32, TIME, NONE);
    }
}

/// Sorts the vertices topologically by the edges of these kinds, and returns the place of each vertex.
/// Otherwise transactions are in the order of their returns.
pub(super) fn turns(log: &Log<'_>, graph: &Graph, kinds: Kinds) -> Option<Vec<u32>> {
    let mut waits_for = graph.in_degrees(kinds);
    let ready = |vertex: u32| match log.history.operations().get(vertex as usize) {
        Some(one) => Reverse((one.complete_index.unwrap_or(u64::MAX), vertex)),
        None => Reverse((0, vertex)),
    };
    let free = (0..graph.len() as u32).filter(|vertex| waits_for[*vertex as usize] == 0);
    let mut heap: BinaryHeap<_> = free.map(ready).collect();
    let (mut turn, mut next) = (vec![NONE; graph.len()], 0);
    while let Some(Reverse((_, vertex))) = heap.pop() {
        turn[vertex as usize] = next;
        next += 1;
        for to in graph.successors(vertex, kinds) {
            waits_for[to as usize] -= 1;
            if waits_for[to as usize] == 0 {
                heap.push(ready(to));
            }
        }
    }
    (next as usize == graph.len()).then_some(turn)
}
