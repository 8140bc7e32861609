//! The state of the cluster as a script knows it, from the nodes' reports and the injected faults.

use chaos_node::{NodeId, Observation, Role};
use chaos_plan::faults::{Link, Order};
use chaos_plan::plan::script::Act;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug)]
struct Seen {
    up: bool,
    role: Option<Role>,
    term: u64,
    applied: u64,
    /// The index of the last log entry that the node's snapshot covers.
    first: u64,
    /// The index of the last entry in the node's log.
    last: u64,
}

impl Seen {
    const NEW: Seen = Seen { up: true, role: None, term: 0, applied: 0, first: 0, last: 0 };
}

#[derive(Clone, Debug)]
pub(super) struct Cluster {
    seen: BTreeMap<NodeId, Seen>,
    /// The links that each fault of the script cuts.
    cuts: BTreeMap<usize, Vec<Link>>,
    paused: BTreeSet<NodeId>,
    elected: Option<NodeId>,
    committed: u64,
    term: u64,
    has_reported_log: bool,
    /// How often a node has become leader.
    pub(super) elections: u64,
}

impl Cluster {
    pub(super) fn new(nodes: &[NodeId]) -> Cluster {
        let seen = nodes.iter().map(|node| (*node, Seen::NEW)).collect();
        Cluster {
            seen,
            cuts: BTreeMap::new(),
            paused: BTreeSet::new(),
            elected: None,
            committed: 0,
            term: 0,
            has_reported_log: false,
            elections: 0,
        }
    }

    pub(super) fn observed(&mut self, node: NodeId, observation: &Observation, is_current: bool) {
        let Some(seen) = self.seen.get_mut(&node) else { return };
        self.committed = self.committed.max(committed(observation));
        self.term = self.term.max(term(observation));
        self.has_reported_log |= self.committed > 0
            || matches!(observation, Observation::Restored { .. } | Observation::Appended { .. });
        if let Observation::Role { role: Role::Leader, term } = observation {
            self.elections += u64::from(seen.role != Some(Role::Leader) || *term > seen.term);
        }
        // The node was killed after it sent this report, so the report says nothing about its current state.
        if !is_current {
            return;
        }
        match observation {
            Observation::Role { role, term } => {
                (seen.role, seen.term) = (Some(*role), *term);
                let is_newer = |other| self.leads(other) && self.seen[&other].term > *term;
                if *role == Role::Leader && !self.elected.is_some_and(is_newer) {
                    self.elected = Some(node);
                }
            }
            Observation::Restored { index, .. } | Observation::Installed { index, .. } => {
                (seen.applied, seen.first, seen.last) = (*index, *index, *index);
            }
            Observation::Appended { index, .. } => seen.last = *index,
            Observation::Truncated { from } => seen.last = from.saturating_sub(1),
            Observation::Compacted { index } => seen.first = *index,
            Observation::Applied { index, .. } => seen.applied = *index,
            Observation::Committed { .. }
            | Observation::Follows { .. }
            | Observation::Lease(_)
            | Observation::Note { .. }
            | Observation::Ballot { .. }
            | Observation::Chosen { .. }
            | Observation::Stored { .. }
            | Observation::Sent { .. }
            | Observation::Delivered { .. } => {}
        }
    }

    /// Why this step passed vacuously, if no node has ever reported what the step checks.
    pub(super) fn missing_evidence(&self, act: &Act) -> Option<&'static str> {
        match act {
            Act::NoCommit { .. } | Act::Agree { .. } | Act::Log { .. }
                if !self.has_reported_log =>
            {
                Some("`no-commit`, `agree` and `log` need nodes that report their logs")
            }
            Act::SameTerm { .. } if self.term == 0 => {
                Some("`same-term` needs the terms of leaders, and no node has reported one")
            }
            Act::NoLeader { .. } | Act::StepsDown { .. } if self.elections == 0 => Some(
                "`no-leader` and `steps-down` need reports of leaders, and no node has sent one",
            ),
            _ => None,
        }
    }

    pub(super) fn set_up(&mut self, node: NodeId, up: bool) {
        if let Some(seen) = self.seen.get_mut(&node) {
            // Forget the node's role and log, which it reports again when it starts.
            *seen = Seen { up, term: seen.term, ..Seen::NEW };
        }
    }

    pub(super) fn is_up(&self, node: NodeId) -> bool {
        self.seen.get(&node).is_some_and(|seen| seen.up)
    }

    pub(super) fn ordered(&mut self, orders: &[Order]) {
        for order in orders {
            match *order {
                Order::Kill(node)
                | Order::CutPower { node, .. }
                | Order::Terminate { node, .. } => {
                    self.paused.remove(&node);
                    self.set_up(node, false);
                }
                Order::Start(node) => self.set_up(node, true),
                Order::Pause(node) => _ = self.paused.insert(node),
                Order::Resume(node) => _ = self.paused.remove(&node),
                Order::Cut { fault, from, to } => {
                    self.cuts.entry(fault).or_default().push(Link { from, to });
                }
                Order::Lift { fault } => _ = self.cuts.remove(&fault),
                _ => {}
            }
        }
    }

    /// The node that became leader last. It may have stepped down or died since.
    pub(super) fn elected(&self) -> Option<NodeId> {
        self.elected
    }

    /// The highest index that any node reported as committed.
    pub(super) fn committed(&self) -> u64 {
        self.committed
    }

    pub(super) fn term(&self) -> u64 {
        self.term
    }

    pub(super) fn up(&self) -> usize {
        self.seen.values().filter(|seen| seen.up).count()
    }

    pub(super) fn down(&self) -> Vec<NodeId> {
        self.seen.keys().copied().filter(|node| !self.is_up(*node)).collect()
    }

    pub(super) fn majority(&self) -> usize {
        self.seen.len() / 2 + 1
    }

    /// Whether the node is up and reaches a majority, itself included.
    pub(super) fn has_majority(&self, node: NodeId) -> bool {
        let reached = |other: &NodeId| self.is_up(*other) && self.linked(node, *other);
        self.is_up(node)
            && self.seen.keys().filter(|other| reached(other)).count() >= self.majority()
    }

    fn linked(&self, one: NodeId, other: NodeId) -> bool {
        let cut = |link: &Link| link.touches(one) && link.touches(other);
        let is_paused = self.paused.contains(&one) || self.paused.contains(&other);
        one == other || !(is_paused || self.cuts.values().flatten().any(cut))
    }

    /// The leader that reaches a majority, if no node that it reaches is in a newer term.
    pub(super) fn leader(&self) -> Option<NodeId> {
        let newest = |node: NodeId| {
            let reached = self.seen.iter().filter(|(other, _)| self.linked(node, **other));
            reached.filter(|(_, seen)| seen.up).all(|(_, seen)| seen.term <= self.seen[&node].term)
        };
        let leads = |node: &NodeId| self.leads(*node) && self.has_majority(*node) && newest(*node);
        let leaders = self.seen.keys().copied().filter(leads);
        leaders.max_by_key(|node| self.seen[node].term)
    }

    /// Whether the node is up and believes that it leads.
    pub(super) fn leads(&self, node: NodeId) -> bool {
        self.seen.get(&node).is_some_and(|seen| seen.up && seen.role == Some(Role::Leader))
    }

    /// The nodes that reach a majority but have not applied all committed entries.
    pub(super) fn behind(&self) -> Vec<NodeId> {
        let late = |node: &NodeId| self.has_majority(*node) && self.applied(*node) < self.committed;
        self.seen.keys().copied().filter(late).collect()
    }

    pub(super) fn applied(&self, node: NodeId) -> u64 {
        self.seen.get(&node).map_or(0, |seen| seen.applied)
    }

    /// The length of the longest log of a node that is up, and the node.
    pub(super) fn longest_log(&self) -> Option<(u64, NodeId)> {
        let length = |(node, seen): (&NodeId, &Seen)| {
            seen.up.then_some((seen.last.saturating_sub(seen.first), *node))
        };
        self.seen.iter().filter_map(length).max()
    }

    /// The role and term of each node, for the message of a failed step.
    pub(super) fn describe(&self) -> String {
        let node = |(node, seen): (&NodeId, &Seen)| {
            let role = match seen.role {
                _ if !seen.up => "down",
                None => "up",
                Some(Role::Follower) => "follower",
                Some(Role::Candidate) => "candidate",
                Some(Role::Leader) => "leader",
            };
            match (seen.role, seen.term) {
                (None, 0) => format!("{node} {role}"),
                (_, term) => format!("{node} {role} in term {term}"),
            }
        };
        self.seen.iter().map(node).collect::<Vec<_>>().join(", ")
    }
}

/// The log index that the observation shows to be committed, or 0.
pub(super) fn committed(observation: &Observation) -> u64 {
    match observation {
        Observation::Committed { index, .. } | Observation::Applied { index, .. } => *index,
        _ => 0,
    }
}

pub(super) fn term(observation: &Observation) -> u64 {
    if let Observation::Role { term, .. } = observation { *term } else { 0 }
}
