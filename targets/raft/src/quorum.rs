//! The members of a cluster, and their majorities.
//!
//! During a membership change there are two groups of members, the old and the new one. Such a *joint*
//! configuration needs a majority of each group for everything (paper §6). No other module counts nodes.

use chaos_node::NodeId;
use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Quorum {
    members: Vec<NodeId>,
    /// The members after the change, if one is under way.
    next: Option<Vec<NodeId>>,
}

impl Quorum {
    /// # Panics
    /// If there are no members.
    pub(crate) fn new(members: Vec<NodeId>) -> Quorum {
        assert!(!members.is_empty(), "a cluster has at least one node");
        Quorum { members, next: None }
    }

    /// The joint configuration that leads to these members.
    pub(crate) fn towards(&self, next: Vec<NodeId>) -> Quorum {
        assert!(!next.is_empty(), "a cluster has at least one node");
        Quorum { members: self.members.clone(), next: Some(next) }
    }

    /// The configuration to which a joint one leads.
    pub(crate) fn next(&self) -> Option<Quorum> {
        self.next.clone().map(Quorum::new)
    }

    /// The members, unless a change is under way.
    pub(crate) fn settled(&self) -> Option<&[NodeId]> {
        self.next.is_none().then_some(&self.members)
    }

    /// Whether another node may have sent it.
    pub(crate) fn is_possible(&self) -> bool {
        self.groups().all(|group| !group.is_empty())
    }

    fn groups(&self) -> impl Iterator<Item = &Vec<NodeId>> {
        [&self.members].into_iter().chain(&self.next)
    }

    pub(crate) fn holds(&self, node: NodeId) -> bool {
        self.groups().any(|group| group.contains(&node))
    }

    /// The members of both groups without this node.
    pub(crate) fn others(&self, than: NodeId) -> impl Iterator<Item = NodeId> {
        let new = self.next.iter().flatten().filter(|node| !self.members.contains(node));
        self.members.iter().chain(new).copied().filter(move |node| *node != than)
    }

    /// Whether these nodes are a majority of each group. Counts a node as often as it is there.
    pub(crate) fn reached(&self, nodes: &(impl Iterator<Item = NodeId> + Clone)) -> bool {
        let count = |group: &Vec<NodeId>| nodes.clone().filter(|node| group.contains(node)).count();
        let has_majority = |group: &Vec<NodeId>| count(group) > group.len() / 2;
        // Most calls have too few nodes, whichever they are.
        nodes.clone().count() > self.members.len() / 2
            && has_majority(&self.members)
            && self.next.as_ref().is_none_or(has_majority)
    }

    /// The greatest value that a majority of each group has reached.
    pub(crate) fn reached_by_majority<T: Ord + Copy>(&self, value: impl Fn(NodeId) -> T) -> T {
        let of_group = |group: &Vec<NodeId>| {
            let mut values: Vec<T> = group.iter().map(|node| value(*node)).collect();
            values.sort_unstable();
            values[(group.len() - 1) / 2]
        };
        self.groups().map(of_group).min().expect("a cluster has at least one node")
    }
}

impl fmt::Display for Quorum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (group, arrow) in std::iter::once(&self.members).chain(&self.next).zip(["", " → "]) {
            for (place, node) in group.iter().enumerate() {
                f.write_str(if place == 0 { arrow } else { " " })?;
                node.fmt(f)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::Quorum;
    use chaos_node::NodeId;

    fn nodes(numbers: &[u16]) -> Vec<NodeId> {
        numbers.iter().copied().map(NodeId).collect()
    }

    fn reached(quorum: &Quorum, by: &[u16]) -> bool {
        quorum.reached(&nodes(by).into_iter())
    }

    #[test]
    fn a_majority_is_more_than_half() {
        let of = |n: u16| Quorum::new((1..=n).map(NodeId).collect());
        assert!(reached(&of(1), &[1]));
        assert!(!reached(&of(4), &[1, 2]) && reached(&of(4), &[1, 2, 4]));
        assert!(!reached(&of(5), &[2, 5]) && reached(&of(5), &[1, 2, 5]));
        assert!(!reached(&of(3), &[1, 4, 5]), "others do not count");
    }

    #[test]
    fn a_change_needs_both_majorities() {
        let joint = Quorum::new(nodes(&[1, 2, 3])).towards(nodes(&[3, 4, 5]));
        assert!(!reached(&joint, &[1, 2, 3]) && !reached(&joint, &[3, 4, 5]));
        assert!(reached(&joint, &[2, 3, 4]));
        assert_eq!(joint.others(NodeId(3)).collect::<Vec<_>>(), nodes(&[1, 2, 4, 5]));
        let value = |node: NodeId| u64::from(node.0);
        assert_eq!(joint.reached_by_majority(value), 2);
        assert_eq!(joint.next(), Some(Quorum::new(nodes(&[3, 4, 5]))));
    }

    #[test]
    fn a_majority_has_reached_the_median_rounded_down() {
        let of = |values: &[u64]| {
            let quorum = Quorum::new((1..=values.len() as u16).map(NodeId).collect());
            quorum.reached_by_majority(|node| values[usize::from(node.0) - 1])
        };
        assert_eq!(of(&[7]), 7);
        assert_eq!(of(&[9, 3]), 3);
        assert_eq!(of(&[1, 5, 9]), 5);
        assert_eq!(of(&[1, 2, 8, 9]), 2);
        assert_eq!(of(&[4, 4, 1, 0, 9]), 4);
    }
}
