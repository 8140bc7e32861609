//! Network partitions. Clients still reach every node.
//!
//! A partition **may** drop any message between nodes, also in only one direction. It **never** closes a connection or
//! cuts off clients.

use super::source::{Draw, Keys, Reader, keys, one_of};
use super::strike::{Link, Strike, Struck};
use super::victims::{names, some};
use super::{Between, Fault, Kind, Strikes};
use chaos_network::{LinkParams, Ppm};
use chaos_node::{NodeId, Rng};
use chaos_notation::Diagnostic;
use chaos_notation::Spanned;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub const KIND: Kind = Kind {
    name: "partition",
    about: "links are cut in one of these shapes: halves, one, leader, majority-ring, bridge, one-way, flaky, \
            deaf-leader, chain, only-leader",
    by_default: true,
    outage: None,
};

keys! {
    /// Partitions the network.
    pub struct PartitionFile, lasts 500 ms, on links {
        /// The shapes to sample from: by default all that the number of nodes allows.
        shapes: Option<Spanned<Vec<Spanned<Shape>>>>,
    }
}

impl Keys for PartitionFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        if let Some(between) = self.between(reader)? {
            if let Some(shapes) = self.shapes {
                let message = "the named links are the shape: remove `shapes`".to_owned();
                return Err(reader.mistake(shapes.place, message));
            }
            let partition = Partition { between: Some(between), ..Partition::of(Shape::Halves) };
            return Ok(Draw::new(move |_| partition.clone()));
        }
        let possible = |shape: &Shape| shape.least_nodes() <= reader.nodes;
        let usual: Vec<Shape> = Shape::ALL.into_iter().filter(possible).collect();
        let shapes = match self.shapes {
            None if usual.is_empty() => {
                let message = "a partition needs 2 nodes: the cluster has 1".to_owned();
                return Err(reader.mistake(reader.place, message));
            }
            None => usual,
            Some(written) => {
                let shapes = reader.list("shapes", Some(written), &[])?;
                if let Some(shape) = shapes.iter().find(|shape| !possible(&shape.value)) {
                    let (name, least) = (shape.value.name(), shape.value.least_nodes());
                    let nodes = reader.nodes;
                    let message = format!("`{name}` needs {least} nodes: the cluster has {nodes}");
                    return Err(reader.mistake(shape.place, message));
                }
                shapes.into_iter().map(|shape| shape.value).collect()
            }
        };
        Ok(Draw::new(move |rng| Partition::of(one_of(&shapes, rng))))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Partition {
    pub shape: Shape,
    /// The node that the shape `one` isolates, if not any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeId>,
    /// The links to cut, in the place of a shape.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub between: Option<Between>,
}

impl Partition {
    pub fn of(shape: Shape) -> Partition {
        Partition { shape, node: None, between: None }
    }
}

/// The shape of a partition. `chaos schema` describes each one:
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum Shape {
    /// A majority on one side, the other nodes on the other side.
    Halves,
    /// One node is isolated.
    One,
    /// The leader is isolated, or any node if there is no leader.
    Leader,
    /// Each node reaches a majority, but no two nodes reach the same one.
    MajorityRing,
    /// Two halves that only one node in the middle reaches.
    Bridge,
    /// One node receives messages, but no node receives its messages.
    OneWay,
    /// The links of one node lose half of all messages.
    Flaky,
    /// The other nodes receive the leader's messages, but it receives none. Any node if there is no
    /// leader.
    DeafLeader,
    /// The nodes form a random row, and each reaches only its neighbours.
    Chain,
    /// One node reaches only the leader, or only one other node if there is no leader.
    OnlyLeader,
}

impl Shape {
    const ALL: [Shape; 10] = [
        Shape::Halves,
        Shape::One,
        Shape::Leader,
        Shape::MajorityRing,
        Shape::Bridge,
        Shape::OneWay,
        Shape::Flaky,
        Shape::DeafLeader,
        Shape::Chain,
        Shape::OnlyLeader,
    ];

    fn least_nodes(self) -> u16 {
        match self {
            Shape::Halves
            | Shape::One
            | Shape::Leader
            | Shape::OneWay
            | Shape::Flaky
            | Shape::DeafLeader => 2,
            Shape::MajorityRing => 4,
            Shape::Bridge | Shape::Chain | Shape::OnlyLeader => 3,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Shape::Halves => "halves",
            Shape::One => "one",
            Shape::Leader => "leader",
            Shape::MajorityRing => "majority-ring",
            Shape::Bridge => "bridge",
            Shape::OneWay => "one-way",
            Shape::Flaky => "flaky",
            Shape::DeafLeader => "deaf-leader",
            Shape::Chain => "chain",
            Shape::OnlyLeader => "only-leader",
        }
    }
}

impl Strikes for Partition {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        let nodes = strike.nodes;
        if let Some(between) = &self.between {
            let links = between.links(nodes);
            strike.cut(&links);
            return between.record("no messages", &links);
        }
        let Split { words, victims, sides, links } =
            match self.node.filter(|node| self.shape == Shape::One && nodes.contains(node)) {
                Some(node) => alone("isolate", node, nodes),
                None => split(self.shape, nodes, strike.leader, &mut strike.rng),
            };
        match self.shape {
            Shape::Flaky => {
                strike.degrade(&links, LinkParams { loss: Ppm(500_000), ..LinkParams::default() });
            }
            _ => strike.cut(&links),
        }
        let all: Vec<String> = sides.iter().map(|side| names(side)).collect();
        Struck {
            what: format!("{words}: {}", all.join(" | ")),
            victims,
            sides,
            ..Struck::default()
        }
    }

    fn keys(&self) -> Option<Vec<String>> {
        Some(Vec::from_iter(
            self.between.is_none().then(|| format!("shapes: [{}]", self.shape.name())),
        ))
    }

    fn between_mut(&mut self) -> Option<&mut Between> {
        self.between.as_mut()
    }

    fn is_possible(&self, nodes: u16) -> bool {
        self.shape.least_nodes() <= nodes
    }

    fn milder(&self) -> Vec<Fault> {
        match self.shape {
            Shape::One => Vec::new(),
            _ if self.between.is_some() => Vec::new(),
            _ => vec![Partition::of(Shape::One).into()],
        }
    }
}

/// A partition of concrete nodes.
struct Split {
    words: &'static str,
    victims: Vec<NodeId>,
    /// The nodes that stay together. Nodes on no side form the rest.
    sides: Vec<Vec<NodeId>>,
    /// The links that the partition cuts or makes lossy.
    links: Vec<Link>,
}

fn split(shape: Shape, nodes: &[NodeId], leader: Option<NodeId>, rng: &mut Rng) -> Split {
    match (shape, leader) {
        (Shape::Halves, _) => {
            let minority = some(nodes.len() / 2, nodes, rng);
            let mut others = nodes.to_vec();
            others.retain(|node| !minority.contains(node));
            let cut = |link: &Link| minority.contains(&link.from) != minority.contains(&link.to);
            let links = links(nodes, cut);
            Split {
                words: "halves",
                victims: minority.clone(),
                sides: vec![minority, others],
                links,
            }
        }
        (Shape::Leader, Some(leader)) => alone("isolate the leader", leader, nodes),
        (Shape::Leader | Shape::One, _) => alone("isolate", some(1, nodes, rng)[0], nodes),
        (Shape::MajorityRing, _) => majority_ring(nodes, rng),
        (Shape::Bridge, _) => bridge(nodes, rng),
        (Shape::OneWay, _) => {
            let mute = some(1, nodes, rng);
            let links = links(nodes, |link| mute.contains(&link.from));
            Split {
                words: "one-way, no messages from",
                victims: mute.clone(),
                sides: vec![mute],
                links,
            }
        }
        (Shape::Flaky, _) => {
            let node = *rng.pick(nodes).expect("a cluster has nodes");
            alone("flaky, half of the messages lost", node, nodes)
        }
        (Shape::DeafLeader, _) => {
            let deaf = leader.unwrap_or_else(|| some(1, nodes, rng)[0]);
            let links = links(nodes, |link| link.to == deaf);
            let sides = vec![vec![deaf]];
            Split { words: "one-way, no messages to", victims: vec![deaf], sides, links }
        }
        (Shape::Chain, _) => chain(nodes, rng),
        (Shape::OnlyLeader, _) => only_leader(nodes, leader, rng),
    }
}

/// All links between the nodes for which this holds.
fn links(nodes: &[NodeId], which: impl Fn(&Link) -> bool) -> Vec<Link> {
    Link::between(nodes).into_iter().filter(which).collect()
}

/// One node with all links from and to it.
fn alone(words: &'static str, node: NodeId, nodes: &[NodeId]) -> Split {
    let links = links(nodes, |link| link.touches(node));
    Split { words, victims: vec![node], sides: vec![vec![node]], links }
}

/// Puts the nodes into a random ring. Each reaches only its nearest neighbours, just enough for a
/// majority with itself (a shape of Jepsen).
fn majority_ring(nodes: &[NodeId], rng: &mut Rng) -> Split {
    let mut ring = nodes.to_vec();
    rng.shuffle(&mut ring);
    let count = ring.len();
    let reach = (count / 2).div_ceil(2);
    let place = |node: NodeId| ring.iter().position(|other| *other == node).unwrap_or(0);
    let far = |link: &Link| {
        let apart = place(link.from).abs_diff(place(link.to));
        apart.min(count - apart) > reach
    };
    let links = links(nodes, far);
    Split { words: "majority ring", victims: nodes.to_vec(), sides: vec![ring], links }
}

fn bridge(nodes: &[NodeId], rng: &mut Rng) -> Split {
    let mut mixed = nodes.to_vec();
    rng.shuffle(&mut mixed);
    let middle = mixed.remove(0);
    let right = mixed.split_off(mixed.len() / 2);
    let across =
        |a: &[NodeId], b: &[NodeId], link: &Link| a.contains(&link.from) && b.contains(&link.to);
    let cut = |link: &Link| across(&mixed, &right, link) || across(&right, &mixed, link);
    let links = links(nodes, cut);
    Split { words: "bridge", victims: vec![middle], sides: vec![mixed, vec![middle], right], links }
}

fn chain(nodes: &[NodeId], rng: &mut Rng) -> Split {
    let mut row = nodes.to_vec();
    rng.shuffle(&mut row);
    let near = |link: &Link| {
        row.windows(2).any(|pair| pair.contains(&link.from) && pair.contains(&link.to))
    };
    let links = links(nodes, |link| !near(link));
    Split { words: "chain", victims: nodes.to_vec(), sides: vec![row], links }
}

fn only_leader(nodes: &[NodeId], leader: Option<NodeId>, rng: &mut Rng) -> Split {
    let mut others = nodes.to_vec();
    rng.shuffle(&mut others);
    let leader = leader.unwrap_or(others[0]);
    others.retain(|node| *node != leader);
    let node = others[0];
    let links = links(nodes, |link| link.touches(node) && !link.touches(leader));
    Split { words: "reaches only", victims: vec![node], sides: vec![vec![node, leader]], links }
}

#[cfg(test)]
mod tests {
    use super::{KIND, Link, Shape, split};
    use chaos_node::{NodeId, Rng};
    use std::collections::BTreeSet;

    fn nodes(count: u16) -> Vec<NodeId> {
        (1..=count).map(NodeId).collect()
    }

    #[test]
    fn the_list_names_every_shape() {
        for shape in Shape::ALL {
            assert!(KIND.about.contains(shape.name()), "{shape:?}");
            assert_eq!(serde_json::to_value(shape).unwrap(), shape.name());
        }
    }

    #[test]
    fn in_a_majority_ring_each_node_reaches_a_majority_and_no_two_the_same() {
        for count in [4, 5, 7, 9] {
            let links = split(Shape::MajorityRing, &nodes(count), None, &mut Rng::new(5)).links;
            let reaches = |from: u16, to: u16| {
                from == to || !links.contains(&Link { from: NodeId(from), to: NodeId(to) })
            };
            let reached =
                |me: u16| -> Vec<u16> { (1..=count).filter(|&to| reaches(me, to)).collect() };
            let all: BTreeSet<Vec<u16>> = (1..=count).map(reached).collect();
            assert_eq!(all.len(), usize::from(count), "{count} nodes");
            assert!(
                all.iter().all(|reached| reached.len() > usize::from(count) / 2),
                "{count} nodes"
            );
            assert!(all.iter().any(|reached| reached.len() < usize::from(count)), "{count} nodes");
        }
    }

    #[test]
    fn shapes_cut_the_links_that_they_name() {
        let split = |shape| split(shape, &nodes(5), Some(NodeId(2)), &mut Rng::new(3));
        let leader = split(Shape::Leader);
        assert_eq!((leader.victims, leader.links.len()), (vec![NodeId(2)], 8));
        let one_way = split(Shape::OneWay);
        let mute = one_way.victims[0];
        assert!(one_way.links.iter().all(|link| link.from == mute) && one_way.links.len() == 4);
        let halves = split(Shape::Halves);
        assert_eq!((halves.sides[0].len(), halves.sides[1].len(), halves.links.len()), (2, 3, 12));
        let bridge = split(Shape::Bridge);
        assert!(bridge.links.iter().all(|link| !link.touches(bridge.victims[0])));
        assert_eq!(bridge.links.len(), 8);
        let deaf = split(Shape::DeafLeader);
        assert!(deaf.links.iter().all(|link| link.to == NodeId(2)) && deaf.links.len() == 4);
        let chain = split(Shape::Chain);
        let reached = |node| 4 - chain.links.iter().filter(|link| link.from == node).count();
        assert_eq!(
            chain.sides[0].iter().copied().map(reached).collect::<Vec<_>>(),
            [1, 2, 2, 2, 1]
        );
        let only = split(Shape::OnlyLeader);
        let node = only.victims[0];
        assert!(only.links.iter().all(|link| link.touches(node) && !link.touches(NodeId(2))));
        assert_eq!(only.links.len(), 6);
    }
}
