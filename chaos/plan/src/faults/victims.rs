//! Rules that choose nodes: `one`, `minority`, `majority`, `all`, `leader`, or a name such as `n2`.

use chaos_node::{NodeId, Rng};
use chaos_notation::string_schema;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::str::FromStr;

/// A rule that chooses nodes. It is applied when a fault strikes, because the leader is only known
/// then.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NodeSpec {
    /// Any one node.
    One,
    /// The most nodes that can be missing while a majority is left: any 2 of 5.
    Minority,
    /// The fewest nodes that are a majority: any 3 of 5.
    Majority,
    All,
    /// The node that last said that it leads. No node if there is none.
    Leader,
    Node(NodeId),
}

impl NodeSpec {
    /// The default victims of most faults.
    pub(super) const FEW: [NodeSpec; 3] = [NodeSpec::One, NodeSpec::Minority, NodeSpec::Leader];

    /// How many of `nodes` nodes it chooses: 0 if the rule makes no sense for so few.
    pub fn count(self, nodes: u16) -> u16 {
        match self {
            NodeSpec::One | NodeSpec::Leader => 1,
            NodeSpec::Minority => nodes.saturating_sub(1) / 2,
            NodeSpec::Majority => nodes / 2 + 1,
            NodeSpec::All => nodes,
            NodeSpec::Node(node) => u16::from((1..=nodes).contains(&node.0)),
        }
    }

    /// Says why it chooses none of `nodes` nodes, if so.
    pub fn check(self, nodes: u16) -> Result<(), String> {
        let size = if nodes == 1 { "1 node".to_owned() } else { format!("{nodes} nodes") };
        match self {
            _ if self.count(nodes) > 0 => Ok(()),
            NodeSpec::Node(node) => Err(format!("no node `{node}`: the cluster has {size}")),
            _ => Err(format!("`{self}` chooses no node: the cluster has {size}")),
        }
    }

    /// The chosen nodes, sorted.
    pub fn choose(self, nodes: &[NodeId], leader: Option<NodeId>, rng: &mut Rng) -> Vec<NodeId> {
        match self {
            NodeSpec::Leader => leader.into_iter().collect(),
            NodeSpec::Node(node) => nodes.iter().copied().filter(|known| *known == node).collect(),
            NodeSpec::One | NodeSpec::Minority | NodeSpec::Majority | NodeSpec::All => {
                let count = self.count(u16::try_from(nodes.len()).unwrap_or(u16::MAX));
                some(usize::from(count), nodes, rng)
            }
        }
    }

    /// Rules for the shrinker that choose fewer nodes, or a fixed one.
    pub(super) fn fewer(self, nodes: u16) -> Vec<NodeSpec> {
        let named = (1..=nodes).map(|node| NodeSpec::Node(NodeId(node)));
        match self {
            NodeSpec::Node(_) | NodeSpec::Leader => Vec::new(),
            NodeSpec::One => named.collect(),
            NodeSpec::Minority | NodeSpec::Majority | NodeSpec::All => {
                let fewer = |spec: &NodeSpec| (1..self.count(nodes)).contains(&spec.count(nodes));
                let smaller = [NodeSpec::Minority, NodeSpec::Majority].into_iter().filter(fewer);
                named.chain([NodeSpec::Leader]).chain(smaller).collect()
            }
        }
    }
}

/// `count` random nodes, sorted.
pub(super) fn some(count: usize, nodes: &[NodeId], rng: &mut Rng) -> Vec<NodeId> {
    let mut nodes = nodes.to_vec();
    rng.shuffle(&mut nodes);
    nodes.truncate(count);
    nodes.sort_unstable();
    nodes
}

/// The nodes' names: `n1 n4`.
pub fn names(nodes: &[NodeId]) -> String {
    nodes.iter().map(NodeId::to_string).collect::<Vec<_>>().join(" ")
}

impl fmt::Display for NodeSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NodeSpec::One => write!(f, "one"),
            NodeSpec::Minority => write!(f, "minority"),
            NodeSpec::Majority => write!(f, "majority"),
            NodeSpec::All => write!(f, "all"),
            NodeSpec::Leader => write!(f, "leader"),
            NodeSpec::Node(node) => write!(f, "{node}"),
        }
    }
}

impl FromStr for NodeSpec {
    type Err = String;

    fn from_str(text: &str) -> Result<NodeSpec, String> {
        let number = text.strip_prefix('n').and_then(|number| number.parse().ok());
        match text {
            "one" => Ok(NodeSpec::One),
            "minority" => Ok(NodeSpec::Minority),
            "majority" => Ok(NodeSpec::Majority),
            "all" => Ok(NodeSpec::All),
            "leader" => Ok(NodeSpec::Leader),
            _ => number.map(|number| NodeSpec::Node(NodeId(number))).ok_or_else(|| {
                format!(
                    "expected one, minority, majority, all, leader or a node such as n2, \
                     found `{text}`"
                )
            }),
        }
    }
}

impl Serialize for NodeSpec {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for NodeSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<NodeSpec, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

string_schema!(
    NodeSpec,
    "^(one|minority|majority|all|leader|n[1-9][0-9]*)$",
    "which nodes: one, minority, majority, all, leader, or a name such as n2"
);

#[cfg(test)]
mod tests {
    use super::NodeSpec;
    use chaos_node::{NodeId, Rng};

    fn nodes(count: u16) -> Vec<NodeId> {
        (1..=count).map(NodeId).collect()
    }

    #[test]
    fn the_leader_is_the_one_at_that_time() {
        let choose = |leader| NodeSpec::Leader.choose(&nodes(3), leader, &mut Rng::new(1));
        assert_eq!(choose(Some(NodeId(3))), [NodeId(3)]);
        assert_eq!(choose(None), []);
    }

    #[test]
    fn rules_choose_the_stated_number_of_nodes() {
        let count = |spec: NodeSpec, n| spec.choose(&nodes(n), None, &mut Rng::new(9)).len();
        assert_eq!([1, 2, 3, 5].map(|n| count(NodeSpec::Minority, n)), [0, 0, 1, 2]);
        assert_eq!([1, 2, 3, 5].map(|n| count(NodeSpec::Majority, n)), [1, 2, 2, 3]);
        assert_eq!([1, 5].map(|n| count(NodeSpec::All, n)), [1, 5]);
    }
}
