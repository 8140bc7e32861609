//! Decides the order of every two writes of a register by the cycles that an order would make.
//!
//! If `v` was written before `w`, then all transactions that read `v` came before `w`, too. If one of them is known
//! to come after `w`, then `w` was written before `v`, which gives new dependencies, and so on (C. Papadimitriou, *The
//! serializability of concurrent database updates*, 1979, calls this a polygraph; C. Tan et al., *Cobra*, OSDI
//! 2020, and K. Huang et al., *PolySI*, VLDB 2023, prune like this). Mostly nothing is left to decide then, and the
//! transactions can be placed one after the other. Where none fits next, the two writes that are in the way get an
//! order, and the other one if that contradicts something.

use std::collections::BTreeSet;

use super::graph::{Edges, Kinds, WW};
use super::infer::Reach;
use super::log::{Log, NONE};
use super::orders::{Orders, turns};
use super::reads::Reads;
use super::serial::{Search, Serial};
use crate::Budget;

/// A larger graph takes too much memory: the square of this in bits.
const LARGEST: usize = 40_000;

/// Searches for an order of all committed transactions that explains every read and agrees with these `edges`.
pub(super) fn solve(
    log: &Log<'_>,
    reads: &Reads,
    orders: &Orders,
    edges: Edges,
    kinds: Kinds,
    budget: &Budget<'_>,
) -> Serial {
    if edges.vertices() > LARGEST {
        return Serial::Unknown;
    }
    let graph = edges.graph();
    // The caller finds and tells the cycle.
    let Some(turn) = turns(log, &graph, kinds) else { return Serial::Impossible(0) };
    let mut readers = vec![vec![]; log.versions.len()];
    for read in reads.all.iter().filter(|read| read.version != NONE) {
        readers[read.version as usize].push(read.reader);
    }
    let mut written = vec![vec![]; log.transactions.len()];
    for version in (0..log.keys.len() as u32).flat_map(|key| orders.unsorted(key)) {
        written[log.version(*version).writer as usize].push(*version);
    }
    let reach = Reach::new(&graph, kinds, &turn);
    let changed = (0..log.transactions.len() as u32).collect();
    let (trail, kinds) = (vec![], kinds | WW);
    let solver =
        Solver { log, reads, orders, kinds, edges, reach, readers, written, changed, trail };
    solver.solve(budget)
}

struct Solver<'a> {
    log: &'a Log<'a>,
    reads: &'a Reads,
    orders: &'a Orders,
    kinds: Kinds,
    edges: Edges,
    /// What is known to come after each transaction.
    reach: Reach,
    /// The transactions that read each version, and the versions that each transaction wrote.
    readers: Vec<Vec<u32>>,
    written: Vec<Vec<u32>>,
    /// The transactions of which more is known to come after them.
    changed: BTreeSet<u32>,
    /// Parts of `reach` before they changed.
    trail: Vec<(usize, u64)>,
}

/// The transaction at which an order contradicts what is known.
struct Contradiction(u32);

/// An order of two versions that was tried, and what was known before.
struct Choice {
    first: u32,
    second: u32,
    trail: usize,
    edges: usize,
}

impl Solver<'_> {
    fn solve(mut self, budget: &Budget<'_>) -> Serial {
        let mut choices: Vec<Choice> = vec![];
        let mut state = self.infer();
        loop {
            if (budget.expired)() {
                return Serial::Unknown;
            }
            if let Err(Contradiction(stuck)) = state {
                let Some(choice) = choices.pop() else { return Serial::Impossible(stuck) };
                self.undo(&choice);
                state = self.order(choice.second, choice.first).and_then(|()| self.infer());
                continue;
            }
            let (first, second) = match self.place() {
                Placed::All => return Serial::Found,
                Placed::Stuck(first, second) => (first, second),
                Placed::Lost => return Serial::Unknown,
            };
            choices.push(Choice {
                first,
                second,
                trail: self.trail.len(),
                edges: self.edges.len(),
            });
            state = self.order(first, second).and_then(|()| self.infer());
        }
    }

    fn undo(&mut self, choice: &Choice) {
        for (place, before) in self.trail.drain(choice.trail..).rev() {
            self.reach.restore(place, before);
        }
        self.edges.truncate(choice.edges);
        self.changed.clear();
    }

    fn writer(&self, version: u32) -> u32 {
        self.log.version(version).writer
    }

    /// Orders all pairs of writes for which only one order is possible.
    fn infer(&mut self) -> Result<(), Contradiction> {
        while let Some(one) = self.changed.pop_first() {
            for at in 0..self.written[one as usize].len() {
                let version = self.written[one as usize][at];
                for other in self.orders.unsorted(self.log.version(version).key) {
                    if self.precedes(one, *other) {
                        self.order(version, *other)?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Whether a transaction came before the writer of a version, or before one that read it.
    fn precedes(&self, one: u32, version: u32) -> bool {
        let writer = self.writer(version);
        let after = |other: &u32| *other != one && self.reach.has(one, *other);
        writer != one && (after(&writer) || self.readers[version as usize].iter().any(after))
    }

    /// Notes that a version was written before another one.
    fn order(&mut self, first: u32, second: u32) -> Result<(), Contradiction> {
        let next = self.writer(second);
        self.add(self.writer(first), next, second)?;
        for at in 0..self.readers[first as usize].len() {
            self.add(self.readers[first as usize][at], next, second)?;
        }
        Ok(())
    }

    fn add(&mut self, from: u32, to: u32, version: u32) -> Result<(), Contradiction> {
        if from == to || self.reach.has(from, to) {
            return Ok(());
        }
        if self.reach.has(to, from) {
            return Err(Contradiction(to));
        }
        self.edges.link(from, to, WW, version);
        for vertex in 0..self.reach.len() as u32 {
            if (vertex == from || self.reach.has(vertex, from)) && !self.reach.has(vertex, to) {
                self.reach.add_noted(vertex, to, &mut self.trail);
                if (vertex as usize) < self.written.len() {
                    self.changed.insert(vertex);
                }
            }
        }
        Ok(())
    }

    /// Places the transactions one after the other, each as soon as all before it are placed and it fits.
    fn place(&self) -> Placed {
        let (graph, count) = (self.edges.graph(), self.log.transactions.len());
        let mut waits_for = graph.in_degrees(self.kinds);
        let returned = |vertex: u32| match self.log.history.operations().get(vertex as usize) {
            Some(one) => (one.complete_index.unwrap_or(u64::MAX), vertex),
            None => (0, vertex),
        };
        let committed =
            |vertex: u32| self.orders.committed.get(vertex as usize).copied() != Some(false);
        let ready = (0..graph.len() as u32).filter(|one| waits_for[*one as usize] == 0);
        let mut ready: BTreeSet<(u64, u32)> =
            ready.filter(|one| committed(*one)).map(returned).collect();
        let mut registers = Search::new(self.log, self.reads, self.orders, false);
        while !ready.is_empty() {
            let is_junction = |vertex: u32| vertex as usize >= count;
            let mut fitting =
                ready.iter().filter(|(_, one)| is_junction(*one) || registers.fits(*one));
            let Some(next) = fitting.next().copied() else {
                let stuck = ready.iter().find_map(|(_, one)| registers.in_the_way(*one));
                return stuck.map_or(Placed::Lost, |(first, second)| Placed::Stuck(first, second));
            };
            ready.remove(&next);
            if !is_junction(next.1) {
                registers.place(next.1);
            }
            for to in graph.successors(next.1, self.kinds) {
                waits_for[to as usize] -= 1;
                if waits_for[to as usize] == 0 {
                    ready.insert(returned(to));
                }
            }
        }
        if registers.is_done() { Placed::All } else { Placed::Lost }
    }
}

enum Placed {
    All,
    /// No transaction fits next, because of these two versions of a register.
    Stuck(u32, u32),
    /// This cannot happen, because an order of two versions would solve it.
    Lost,
}
