//! What became of a log entry: which nodes had it, and how others lost it.
//!
//! A property says that an entry is missing. The cause is usually another node, and earlier: one that
//! lost the entry in a restart, deleted it, or called it committed too soon. This module finds that
//! node in the trace.

use crate::evidence::{Entry, named, noted};
use crate::log::Log;
use chaos_node::{Nanos, NodeId, Observation, Role};
use chaos_property::{Fact, Traced};
use std::collections::BTreeMap;

/// What became of an entry on each node.
#[derive(Debug)]
pub(crate) struct Fates {
    entry: Entry,
    /// The number of nodes in the cluster.
    cluster: usize,
    nodes: BTreeMap<NodeId, Holder>,
    /// The leader of each term.
    leaders: BTreeMap<u64, NodeId>,
}

/// A node that may have the entry.
#[derive(Debug, Default)]
struct Holder {
    log: Log,
    term: u64,
    got: Option<Nanos>,
    lost: Option<(Nanos, Loss)>,
    /// When it restarted, while it still reports the log that it found on its disk.
    restarted: Option<Nanos>,
    /// Its last vote while it had the entry.
    vote: Option<Fact>,
    /// What happened to its disk while it had the entry.
    disk: Vec<Fact>,
}

/// How a node lost an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Loss {
    /// The node restarted without it, perhaps with another entry in its place. The trace does not show whether
    /// the entry was never fsynced, or was read wrong.
    Restart { instead: Option<Entry> },
    /// The node deleted or replaced it, in this term.
    Deletion { term: u64 },
    /// Another node's snapshot replaced the log.
    Snapshot { last: u64 },
}

impl Fates {
    /// Follows an entry through a trace of a cluster with so many nodes.
    pub(crate) fn of(entry: Entry, trace: &[Traced], cluster: usize) -> Fates {
        let (nodes, leaders) = (BTreeMap::new(), BTreeMap::new());
        let mut fates = Fates { entry, cluster, nodes, leaders };
        for traced in trace {
            if let Observation::Role { role: Role::Leader, term } = traced.observation {
                fates.leaders.insert(term, traced.node);
            }
            fates.nodes.entry(traced.node).or_default().follow(traced, entry);
        }
        for holder in fates.nodes.values_mut() {
            holder.reported(entry);
        }
        fates
    }

    /// Whether more than half of the nodes have the entry.
    pub(crate) fn is_on_majority(&self) -> bool {
        2 * self.holders().count() > self.cluster
    }

    /// The nodes that have the entry, in words. None if there are none.
    pub(crate) fn held(&self) -> Option<String> {
        self.holders().next().map(|_| named(self.holders()))
    }

    /// How nodes lost the entry, in words. None if none did.
    pub(crate) fn lost(&self, entry: &str) -> Option<String> {
        let (_, _, first) = self.losers().next()?;
        let told = first.told(entry);
        let same = self.losers().filter(|(_, _, loss)| loss.told(entry) == told);
        Some(format!("{} had {told}", named(same.map(|(node, _, _)| node))))
    }

    /// When each node got the entry and how it lost it.
    pub(crate) fn facts(&self) -> Vec<Fact> {
        let entry = self.entry;
        let got = self.nodes.iter().filter_map(|(node, holder)| {
            Some(Fact::of(*node, holder.got?, format!("has {entry} in its log")))
        });
        let lost = self.losers().map(|(node, time, loss)| Fact::of(node, time, self.fact(loss)));
        let votes = self.nodes.values().filter(|it| it.has()).filter_map(|it| it.vote.clone());
        let votes = votes.map(|vote| Fact {
            text: format!("had the entry, and reported: {}", vote.text),
            ..vote
        });
        let disks =
            self.nodes.values().filter(|it| it.lost.is_some()).flat_map(|it| it.disk.clone());
        got.chain(disks).chain(lost).chain(votes).collect()
    }

    fn fact(&self, loss: Loss) -> String {
        let index = self.entry.index;
        match loss {
            Loss::Restart { instead: None } => format!("restarted without entry {index}"),
            Loss::Restart { instead: Some(other) } => {
                format!("restarted with {other} in its place")
            }
            Loss::Deletion { term } => match self.leaders.get(&term) {
                Some(leader) => format!("deleted entry {index} in term {term}, led by {leader}"),
                None => format!("deleted entry {index} in term {term}"),
            },
            Loss::Snapshot { last } => {
                format!("installed a snapshot up to entry {last}, which replaced entry {index}")
            }
        }
    }

    fn holders(&self) -> impl Iterator<Item = NodeId> {
        self.nodes.iter().filter(|(_, holder)| holder.has()).map(|(node, _)| *node)
    }

    fn losers(&self) -> impl Iterator<Item = (NodeId, Nanos, Loss)> {
        self.nodes.iter().filter_map(|(node, it)| it.lost.map(|(time, loss)| (*node, time, loss)))
    }
}

impl Holder {
    fn follow(&mut self, traced: &Traced, entry: Entry) {
        if traced.observation.is_bookkeeping() {
            return;
        }
        if matches!(traced.observation, Observation::Note { .. }) && self.has() {
            self.vote = noted(traced, "vote").or(self.vote.take());
            return self.disk.extend(noted(traced, "disk"));
        }
        // A restarted node reports its log entry by entry.
        let reloads = match traced.observation {
            Observation::Restored { .. } => true,
            Observation::Appended { index, .. } => self.restarted.is_some() && index < entry.index,
            _ => false,
        };
        self.log.follow(&traced.observation);
        match traced.observation {
            Observation::Role { term, .. } => self.term = term,
            Observation::Restored { .. } => self.restarted = Some(traced.time),
            _ => {}
        }
        if self.log.has(entry) {
            self.restarted = None;
            if !self.has() {
                (self.got, self.lost) = (Some(traced.time), None);
            }
        } else if !reloads {
            self.reported(entry);
            if self.has() {
                self.lost = Some((traced.time, self.loss(&traced.observation)));
            }
        }
    }

    fn has(&self) -> bool {
        self.got.is_some() && self.lost.is_none()
    }

    /// The node has reported its whole log after a restart, without the entry.
    fn reported(&mut self, entry: Entry) {
        if let Some(time) = self.restarted.take()
            && self.got.is_some()
        {
            self.lost.get_or_insert((time, Loss::Restart { instead: self.log.get(entry.index) }));
        }
    }

    fn loss(&self, observation: &Observation) -> Loss {
        match observation {
            Observation::Installed { index, .. } => Loss::Snapshot { last: *index },
            _ => Loss::Deletion { term: self.term },
        }
    }
}

impl Loss {
    /// What the node had done.
    fn told(self, entry: &str) -> String {
        match self {
            Loss::Restart { instead: None } => format!("lost {entry} in a restart"),
            Loss::Restart { instead: Some(other) } => {
                format!("restarted with an entry of term {} in place of {entry}", other.term)
            }
            Loss::Deletion { .. } => format!("deleted {entry}"),
            Loss::Snapshot { .. } => format!("replaced {entry} by a snapshot"),
        }
    }
}
