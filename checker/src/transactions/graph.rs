//! The graph of dependencies, and its cycles.
//!
//! Where each of many transactions came before each of many others, a *junction* stands between them:
//! a vertex that is no transaction. So the graph grows linearly with the history.
//!
//! A [`Rule`] says which cycles are forbidden. They are the cycles of a [`Subgraph`], which has only the edges
//! that the rule allows.

use std::cell::OnceCell;

use petgraph::algo::{astar, kosaraju_scc, toposort};
use petgraph::graph::{DiGraph, EdgeReference, NodeIndex};
use petgraph::visit::{Dfs, EdgeFiltered, EdgeRef, Walker};

use super::anomaly::Relation;
use super::log::NONE;

/// Kinds of edges, as bits.
pub(super) type Kinds = u8;
pub(super) const WW: Kinds = 1;
pub(super) const WR: Kinds = 1 << 1;
pub(super) const RW: Kinds = 1 << 2;
pub(super) const SESSION: Kinds = 1 << 3;
pub(super) const TIME: Kinds = 1 << 4;
/// Follows from other edges, together with this bit.
pub(super) const INFERRED: Kinds = 1 << 6;
/// Leaves a junction. It continues the edge that led there.
const ONWARD: Kinds = 1 << 5;

/// The kind of an edge, and the written value that proves it.
#[derive(Clone, Copy, Debug)]
struct Label {
    kind: Kinds,
    version: u32,
}

impl Label {
    /// Whether it has one of these kinds, or leaves a junction.
    fn follows(self, kinds: Kinds) -> bool {
        self.kind & (kinds | ONWARD) != 0
    }
}

type Labelled = DiGraph<(), Label>;

/// A graph that lists the edges of each vertex in the given order. `DiGraph` lists the newest first.
fn labelled(vertices: usize, edges: &[(u32, u32, Label)]) -> Labelled {
    let mut graph = DiGraph::with_capacity(vertices, edges.len());
    for _ in 0..vertices {
        graph.add_node(());
    }
    for (from, to, label) in edges.iter().rev() {
        graph.add_edge((*from).into(), (*to).into(), *label);
    }
    graph
}

/// Collects edges.
pub(super) struct Edges {
    vertices: u32,
    edges: Vec<(u32, u32, Label)>,
}

impl Edges {
    pub(super) fn new(transactions: usize) -> Edges {
        Edges { vertices: transactions as u32, edges: Vec::new() }
    }

    pub(super) fn link(&mut self, from: u32, to: u32, kind: Kinds, version: u32) {
        if from != to {
            self.edges.push((from, to, Label { kind, version }));
        }
    }

    pub(super) fn len(&self) -> usize {
        self.edges.len()
    }

    pub(super) fn vertices(&self) -> usize {
        self.vertices as usize
    }

    /// Forgets all edges but the first ones.
    pub(super) fn truncate(&mut self, len: usize) {
        self.edges.truncate(len);
    }

    /// Keeps the edges of these kinds, and those that leave junctions.
    pub(super) fn retain(&mut self, kinds: Kinds) {
        self.edges.retain(|(_, _, label)| label.follows(kinds));
    }

    pub(super) fn junction(&mut self) -> u32 {
        self.vertices += 1;
        self.vertices - 1
    }

    pub(super) fn leave(&mut self, junction: u32, to: u32, version: u32) {
        self.link(junction, to, ONWARD, version);
    }

    pub(super) fn graph(&self) -> Graph {
        Graph {
            edges: labelled(self.vertices as usize, &self.edges),
            cyclic: OnceCell::new(),
            untimed: OnceCell::new(),
        }
    }
}

/// Which cycles are forbidden.
#[derive(Clone, Copy)]
pub(super) struct Rule {
    /// The edges that they may have.
    pub(super) kinds: Kinds,
    /// Whether no two missed writes may follow each other.
    pub(super) apart: bool,
}

/// An edge between two transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Link {
    pub(super) from: u32,
    pub(super) to: u32,
    pub(super) kind: Kinds,
    pub(super) version: u32,
}

impl Link {
    pub(super) fn relation(&self) -> Relation {
        match self.kind & !INFERRED {
            WW => Relation::Overwrote,
            WR => Relation::Saw,
            RW => Relation::Missed,
            SESSION => Relation::Session,
            _ => Relation::RealTime,
        }
    }
}

pub(super) struct Graph {
    edges: Labelled,
    /// The part that has all cycles. Mostly it is small, so that each rule takes little time.
    cyclic: OnceCell<Part>,
    /// The part that has all cycles without edges of sessions or time. One stale read makes `cyclic` large.
    untimed: OnceCell<Part>,
}

/// Some vertices of a graph, in ascending order, and edges between their positions in this list.
struct Part {
    vertices: Vec<u32>,
    edges: Vec<(u32, u32, Label)>,
}

impl Graph {
    pub(super) fn len(&self) -> usize {
        self.edges.node_count()
    }

    /// Where the edges of these kinds lead from a vertex.
    pub(super) fn successors(&self, vertex: u32, kinds: Kinds) -> impl Iterator<Item = u32> {
        let edges = self.edges.edges(vertex.into());
        edges.filter(move |edge| edge.weight().follows(kinds)).map(|edge| number(edge.target()))
    }

    /// For each vertex, the number of edges of these kinds that lead to it.
    pub(super) fn in_degrees(&self, kinds: Kinds) -> Vec<u32> {
        let mut degrees = vec![0; self.len()];
        for edge in self.edges.raw_edges() {
            degrees[edge.target().index()] += u32::from(edge.weight.follows(kinds));
        }
        degrees
    }

    /// The edges that a rule allows.
    pub(super) fn under(&self, rule: Rule) -> Subgraph {
        self.part(|_| true, |_, _| true).under(rule)
    }

    pub(super) fn has_cycle(&self, rule: Rule) -> bool {
        let cyclic = self.cyclic();
        match cyclic.edges.iter().all(|(_, _, label)| label.follows(rule.kinds)) && !rule.apart {
            true => !cyclic.edges.is_empty(),
            false => !cyclic.edges.is_empty() && toposort(&cyclic.under(rule).edges, None).is_err(),
        }
    }

    /// A short cycle that begins with an edge of this kind, if there is one.
    pub(super) fn cycle(&self, rule: Rule, first: Kinds) -> Option<Vec<Link>> {
        let part = match rule.kinds & (SESSION | TIME) {
            0 => self.untimed.get_or_init(|| self.cyclic().on_cycles(!(SESSION | TIME))),
            _ => self.cyclic(),
        };
        let can_begin = part.edges.iter().any(|(_, _, label)| label.kind & first != 0);
        can_begin.then(|| part.under(rule).cycle(first))?
    }

    fn cyclic(&self) -> &Part {
        self.cyclic.get_or_init(|| {
            let scc = sccs(&self.edges);
            self.part(|vertex| scc[vertex] != NONE, |from, to| scc[from] == scc[to])
        })
    }

    fn part(&self, keeps: impl Fn(usize) -> bool, links: impl Fn(usize, usize) -> bool) -> Part {
        let vertices = (0..self.len() as u32).filter(|vertex| keeps(*vertex as usize));
        let vertices: Vec<u32> = vertices.collect();
        if vertices.is_empty() {
            return Part { vertices, edges: Vec::new() };
        }
        let mut position = vec![NONE; self.len()];
        (0..).zip(&vertices).for_each(|(at, vertex)| position[*vertex as usize] = at);
        let edges = self.edges.raw_edges().iter().rev().filter_map(|edge| {
            let (from, to) = (edge.source().index(), edge.target().index());
            (keeps(from) && links(from, to)).then(|| (position[from], position[to], edge.weight))
        });
        Part { edges: edges.collect(), vertices }
    }
}

impl Part {
    /// Keeps the edges of these kinds that are on a cycle of such edges.
    fn on_cycles(&self, kinds: Kinds) -> Part {
        let mut edges = self.edges.clone();
        edges.retain(|(_, _, label)| label.follows(kinds));
        let scc = sccs(&labelled(self.vertices.len(), &edges));
        edges.retain(|(from, to, _)| {
            scc[*from as usize] != NONE && scc[*from as usize] == scc[*to as usize]
        });
        Part { vertices: self.vertices.clone(), edges }
    }

    fn under(&self, rule: Rule) -> Subgraph {
        let mut edges = Vec::new();
        for (from, to, label) in self.edges.iter().copied() {
            if !label.follows(rule.kinds) {
                continue;
            }
            let (plain, missed) = (2 * from, 2 * from + 1);
            match label.kind {
                _ if !rule.apart => edges.push((from, to, label)),
                ONWARD => edges.extend([(plain, 2 * to, label), (missed, 2 * to + 1, label)]),
                RW => edges.push((plain, 2 * to + 1, label)),
                _ => edges.extend([(plain, 2 * to, label), (missed, 2 * to, label)]),
            }
        }
        let copies = 1 + usize::from(rule.apart);
        let edges = labelled(copies * self.vertices.len(), &edges);
        Subgraph { edges, vertices: self.vertices.clone(), copies }
    }
}

/// The edges that a rule allows. With [`Rule::apart`] each vertex has two nodes: a missed write leads to the second,
/// and none leaves it.
pub(super) struct Subgraph {
    edges: Labelled,
    vertices: Vec<u32>,
    /// The number of nodes for each vertex.
    copies: usize,
}

/// The search for a shorter cycle ends after so many edges.
const EFFORT: usize = 4_000_000;

impl Subgraph {
    fn vertex(&self, node: NodeIndex) -> u32 {
        self.vertices[node.index() / self.copies]
    }

    /// Which vertices are reached from a transaction, including itself. The subgraph must have all vertices.
    pub(super) fn behind(&self, from: u32) -> Vec<bool> {
        let mut behind = vec![false; self.vertices.len()];
        for node in
            Dfs::new(&self.edges, NodeIndex::new(from as usize * self.copies)).iter(&self.edges)
        {
            behind[self.vertex(node) as usize] = true;
        }
        behind
    }

    fn cycle(&self, first: Kinds) -> Option<Vec<Link>> {
        let scc = sccs(&self.edges);
        let is_inside = |edge: EdgeReference<'_, Label>| {
            scc[edge.source().index()] == scc[edge.target().index()]
        };
        let inside = EdgeFiltered::from_fn(&self.edges, is_inside);
        let nodes = self.edges.node_indices().filter(|node| scc[node.index()] != NONE);
        let edges = nodes.flat_map(|node| self.edges.edges(node));
        let (mut best, mut effort) = (None::<Vec<Link>>, 0);
        for edge in edges.filter(|edge| edge.weight().kind & first != 0 && is_inside(*edge)) {
            let length = |edge: EdgeReference<'_, Label>| {
                effort += 1;
                u32::from(edge.weight().kind != ONWARD)
            };
            let (_, back) = astar(&inside, edge.target(), |at| at == edge.source(), length, |_| 0)?;
            let found = self.links(edge, &back);
            if best.as_ref().is_none_or(|best| found.len() < best.len()) {
                best = Some(found);
            }
            if effort >= EFFORT || best.as_ref().is_some_and(|best| best.len() == 2) {
                break;
            }
        }
        best
    }

    /// An edge and the path back to its source, as links from one transaction to the next.
    fn links(&self, first: EdgeReference<'_, Label>, back: &[NodeIndex]) -> Vec<Link> {
        let between = |pair: &[NodeIndex]| self.edges.edges_connecting(pair[0], pair[1]).next();
        let mut links: Vec<Link> = Vec::new();
        for edge in [first].into_iter().chain(back.windows(2).filter_map(between)) {
            let (Label { kind, version }, to) = (*edge.weight(), self.vertex(edge.target()));
            match links.last_mut() {
                // The last edge out of a junction names the transaction and the value.
                Some(link) if kind == ONWARD => (link.to, link.version) = (to, version),
                _ => links.push(Link { from: self.vertex(edge.source()), to, kind, version }),
            }
        }
        links
    }
}

/// The number of the strongly connected component of each node; [`NONE`] if it is on no cycle.
fn sccs(graph: &Labelled) -> Vec<u32> {
    let mut numbers = vec![NONE; graph.node_count()];
    // `tarjan_scc` recurses, and paths are as long as the history.
    for (number, scc) in (0..).zip(kosaraju_scc(graph)).filter(|(_, scc)| scc.len() > 1) {
        scc.iter().for_each(|node| numbers[node.index()] = number);
    }
    numbers
}

fn number(node: NodeIndex) -> u32 {
    node.index() as u32
}
