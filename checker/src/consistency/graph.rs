//! A graph of accesses, with an edge from each to those that must come after it. A cycle is a
//! violation.

use petgraph::Direction::Incoming;
use petgraph::algo::{astar, toposort};
use petgraph::graph::{DiGraph, NodeIndex};
use rustc_hash::FxHashSet;

use super::reads_from::{ReadsFrom, Source};
use super::{Anomaly, Finding, Link, Relation};
use crate::history::By;

/// Why one access precedes another; see [`Relation`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Why {
    Session,
    ReadBy,
    /// The number of the read, in 32 bits to keep edges small.
    HiddenFrom(u32),
    Overwritten,
}

#[derive(Debug)]
pub(super) struct Graph(DiGraph<(), Why>);

impl Graph {
    pub(super) fn new(nodes: usize) -> Graph {
        let mut graph = DiGraph::with_capacity(nodes, nodes);
        for _ in 0..nodes {
            graph.add_node(());
        }
        Graph(graph)
    }

    /// The order of each session, and an edge from each write to its reads.
    pub(super) fn of(reads_from: &ReadsFrom<'_>) -> Graph {
        let mut graph = Graph::new(reads_from.accesses.len());
        for (id, access) in reads_from.accesses.iter().enumerate() {
            if let Some(previous) = access.previous {
                graph.add(previous, id, Why::Session);
            }
            reads_from.newly_observed(id).for_each(|write| graph.add(write, id, Why::ReadBy));
            // An append has a source, but no version that it read.
            if let (None, Source::Write(source)) = (access.version, access.source) {
                graph.add(source, id, Why::ReadBy);
            }
        }
        graph
    }

    pub(super) fn add(&mut self, from: usize, to: usize, why: Why) {
        self.0.add_edge(NodeIndex::new(from), NodeIndex::new(to), why);
    }

    pub(super) fn edges(&self) -> usize {
        self.0.edge_count()
    }

    pub(super) fn successors(&self, node: usize) -> impl Iterator<Item = usize> {
        self.0.neighbors(NodeIndex::new(node)).map(NodeIndex::index)
    }

    /// A topological order of the nodes, or a cycle as the error.
    pub(super) fn order(&self) -> Result<Vec<usize>, Vec<(usize, Why)>> {
        match toposort(&self.0, None) {
            Ok(order) => Ok(order.into_iter().map(NodeIndex::index).collect()),
            Err(cycle) => Err(self.cycle(cycle.node_id())),
        }
    }

    /// The shortest cycle through a node, from its first node on: each node, and why it precedes the next.
    fn cycle(&self, start: NodeIndex) -> Vec<(usize, Why)> {
        let last: FxHashSet<NodeIndex> = self.0.neighbors_directed(start, Incoming).collect();
        let found = astar(&self.0, start, |node| last.contains(&node), |_| 1, |_| 0);
        let (_, mut nodes) = found.unwrap_or_default();
        let first = (0..nodes.len()).min_by_key(|at| nodes[*at]);
        nodes.rotate_left(first.unwrap_or(0));
        // Of parallel edges the oldest, which is the least indirect.
        let link = |(from, to): (&NodeIndex, &NodeIndex)| {
            Some((from.index(), *self.0.edges_connecting(*from, *to).last()?.weight()))
        };
        nodes.iter().zip(nodes.iter().cycle().skip(1)).filter_map(link).collect()
    }
}

/// Explains a cycle. Node `n` of a graph stands for the access `n` modulo the number of accesses.
pub(super) fn violation(reads_from: &ReadsFrom<'_>, cycle: &[(usize, Why)]) -> Finding {
    let operation = |node: usize| reads_from.accesses[node % reads_from.accesses.len()].operation;
    let relation = |why: Why| match why {
        Why::Session => Relation::Session,
        Why::ReadBy => Relation::ReadBy,
        Why::HiddenFrom(read) => Relation::HiddenFrom(Box::new(operation(read as usize).clone())),
        Why::Overwritten => Relation::Overwritten,
    };
    let suspect = cycle.iter().find_map(|(node, why)| match why {
        Why::HiddenFrom(read) => Some(*read as usize),
        Why::Overwritten => Some(*node),
        Why::Session | Why::ReadBy => None,
    });
    let suspect = operation(suspect.or(cycle.first().map(|link| link.0)).unwrap_or(0));
    let sentence = format!("no order explains what {} did: {suspect}", By(suspect));
    let link = |(node, why): &(usize, Why)| Link {
        operation: operation(*node).clone(),
        relation: relation(*why),
    };
    Finding::Invalid(Box::new(Anomaly { sentence, cycle: cycle.iter().map(link).collect() }))
}
