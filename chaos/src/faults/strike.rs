//! A strike: what a fault sees of the cluster, and the orders that it gives.

use super::NodeSpec;
use super::clock::Skew;
use super::disk::DiskTrouble;
use super::victims::names;
use crate::network::LinkParams;
use chaos_node::{Nanos, NodeId, Rng};
use std::collections::{BTreeMap, BTreeSet};

/// The state of the cluster when the nemesis acts.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// The node that last said that it leads, if it still runs.
    pub leader: Option<NodeId>,
}

/// An order to a world. `fault` is the fault's place in the plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    Kill(NodeId),
    /// Kill a node, and lose what it has not synced. Only if the world's [`Limits`] allow
    /// [`Trouble::PowerCut`].
    CutPower {
        fault: usize,
        node: NodeId,
    },
    /// Delete the files of a killed node.
    Wipe(NodeId),
    /// A killed node starts with its new command from now on.
    Upgrade(NodeId),
    /// Start a killed node on its disk.
    Start(NodeId),
    Pause(NodeId),
    Resume(NodeId),
    /// Drop all messages from one node to another.
    Cut {
        fault: usize,
        from: NodeId,
        to: NodeId,
    },
    /// Add this to what a link does anyway.
    Degrade {
        fault: usize,
        from: NodeId,
        to: NodeId,
        params: LinkParams,
    },
    /// Make something go wrong inside a node's machine. Only if the world's [`Limits`] allow it.
    Trouble {
        fault: usize,
        node: NodeId,
        trouble: Trouble,
    },
    /// Take back all cuts, degradations and troubles of the fault.
    Lift {
        fault: usize,
    },
}

/// Something wrong inside a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    Clock(Skew),
    Disk(DiskTrouble),
    /// Every step of the node takes this long.
    Slow(Nanos),
    /// The machine loses its power, with all that is not on its disk.
    PowerCut,
}

/// Says why a world cannot cause a trouble, if so.
pub type Limits = fn(Trouble) -> Option<&'static str>;

/// The limits of a world that can cause all troubles.
pub fn no_limits(_: Trouble) -> Option<&'static str> {
    None
}

/// A directed link between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Link {
    pub from: NodeId,
    pub to: NodeId,
}

impl Link {
    /// All links between these nodes, in both directions.
    pub(crate) fn between(nodes: &[NodeId]) -> Vec<Link> {
        let links = nodes.iter().flat_map(|&from| nodes.iter().map(move |&to| Link { from, to }));
        links.filter(|link| link.from != link.to).collect()
    }

    pub(crate) fn touches(&self, node: NodeId) -> bool {
        self.from == node || self.to == node
    }
}

/// What faults did and must be taken back at their ends.
#[derive(Debug, Default)]
pub(crate) struct Done {
    /// The faults that keep a node down.
    killers: Holders,
    /// The faults that keep a node paused.
    pausers: Holders,
    /// The faults with an [`Order::Lift`] to come.
    lifted: BTreeSet<usize>,
    upgraded: BTreeSet<NodeId>,
}

/// A strike: the cluster as the fault sees it, and what the fault can do to it.
pub(crate) struct Strike<'a> {
    pub(crate) nodes: &'a [NodeId],
    pub(crate) leader: Option<NodeId>,
    /// The node that reported the event for which the fault waited.
    pub(crate) reporter: Option<NodeId>,
    pub(crate) rng: Rng,
    pub(crate) limits: Limits,
    /// Its place in the plan.
    pub(crate) fault: usize,
    pub(crate) done: &'a mut Done,
    pub(crate) orders: &'a mut Vec<Order>,
}

/// What a strike did.
#[derive(Default)]
pub(crate) struct Struck {
    /// In a few words: `kill n1 n4`.
    pub(crate) what: String,
    /// Empty if there was no node to strike.
    pub(crate) victims: Vec<NodeId>,
    /// For partitions, the nodes that stay together.
    pub(crate) sides: Vec<Vec<NodeId>>,
}

impl Struck {
    pub(super) fn nodes(what: &str, victims: Vec<NodeId>) -> Struck {
        let what = format!("{what} {}", names(&victims)).trim_end().to_owned();
        Struck { what, victims, sides: Vec::new() }
    }
}

impl Strike<'_> {
    /// The nodes that a rule means now. After an event, `one` means the node that reported it.
    pub(super) fn choose(&mut self, victims: NodeSpec) -> Vec<NodeId> {
        match self.reporter {
            Some(reporter) if victims == NodeSpec::One => vec![reporter],
            _ => victims.choose(self.nodes, self.leader, &mut self.rng),
        }
    }

    /// Kills nodes until the fault ends. Returns those that were up.
    pub(super) fn kill(&mut self, nodes: &[NodeId]) -> Vec<NodeId> {
        let killed = hold(&mut self.done.killers, nodes, self.fault);
        self.orders.extend(killed.iter().copied().map(Order::Kill));
        killed
    }

    /// Kills nodes until the fault ends, and changes those that were up. Returns them.
    pub(super) fn replace(&mut self, nodes: &[NodeId], change: fn(NodeId) -> Order) -> Vec<NodeId> {
        let killed = self.kill(nodes);
        self.orders.extend(killed.iter().copied().map(change));
        killed
    }

    /// Upgrades the next node, unless one is down. Returns it.
    pub(super) fn upgrade(&mut self) -> Vec<NodeId> {
        let is_whole = !self.nodes.iter().any(|node| held(&self.done.killers, *node));
        let mut old = self.nodes.to_vec();
        old.retain(|node| is_whole && !self.done.upgraded.contains(node));
        let next = NodeSpec::One.choose(&old, None, &mut self.rng);
        self.done.upgraded.extend(&next);
        self.replace(&next, Order::Upgrade)
    }

    /// Cuts the power of nodes until the fault ends.
    pub(super) fn cut_power(&mut self, victims: NodeSpec) -> Struck {
        const WHAT: &str = "power cut";
        if let Some(reason) = (self.limits)(Trouble::PowerCut) {
            return Struck::nodes(&format!("{WHAT}: {reason}"), Vec::new());
        }
        let nodes = self.choose(victims);
        let struck = hold(&mut self.done.killers, &nodes, self.fault);
        self.orders.extend(struck.iter().map(|&node| Order::CutPower { fault: self.fault, node }));
        Struck::nodes(WHAT, struck)
    }

    /// Pauses nodes until the fault ends. Returns those that were running.
    pub(super) fn pause(&mut self, nodes: &[NodeId]) -> Vec<NodeId> {
        let mut up = nodes.to_vec();
        up.retain(|node| !held(&self.done.killers, *node));
        let paused = hold(&mut self.done.pausers, &up, self.fault);
        self.orders.extend(paused.iter().copied().map(Order::Pause));
        paused
    }

    /// Cuts links until the fault ends.
    pub(super) fn cut(&mut self, links: &[Link]) {
        let fault = self.lifted();
        self.orders.extend(links.iter().map(|&Link { from, to }| Order::Cut { fault, from, to }));
    }

    /// Makes links worse until the fault ends.
    pub(super) fn degrade(&mut self, links: &[Link], params: LinkParams) {
        let fault = self.lifted();
        let degrade = |&Link { from, to }: &Link| Order::Degrade { fault, from, to, params };
        self.orders.extend(links.iter().map(degrade));
    }

    /// Makes something go wrong inside the machines of nodes until the fault ends.
    pub(super) fn trouble(&mut self, victims: NodeSpec, trouble: Trouble, what: &str) -> Struck {
        if let Some(reason) = (self.limits)(trouble) {
            return Struck::nodes(&format!("{what}: {reason}"), Vec::new());
        }
        let (fault, nodes) = (self.lifted(), self.choose(victims));
        self.orders.extend(nodes.iter().map(|&node| Order::Trouble { fault, node, trouble }));
        Struck::nodes(what, nodes)
    }

    /// The fault's place in the plan, which will be lifted at its end.
    fn lifted(&mut self) -> usize {
        self.done.lifted.insert(self.fault);
        self.fault
    }
}

impl Done {
    /// A fault is over: takes back what it did, unless another fault does the same.
    pub(crate) fn end(&mut self, fault: usize, orders: &mut Vec<Order>) {
        let Done { killers, pausers, lifted, .. } = self;
        orders.extend(release(killers, fault).into_iter().map(Order::Start));
        // The pause of a process that died meanwhile is over, too.
        let paused = release(pausers, fault).into_iter().filter(|node| !held(killers, *node));
        orders.extend(paused.map(Order::Resume));
        if lifted.remove(&fault) {
            orders.push(Order::Lift { fault });
        }
    }
}

/// For each node the faults that hold it.
type Holders = BTreeMap<NodeId, BTreeSet<usize>>;

fn held(holders: &Holders, node: NodeId) -> bool {
    holders.get(&node).is_some_and(|faults| !faults.is_empty())
}

/// Lets a fault hold nodes. Returns those that no fault held before.
fn hold(holders: &mut Holders, nodes: &[NodeId], fault: usize) -> Vec<NodeId> {
    let mut newly = Vec::new();
    for node in nodes {
        let faults = holders.entry(*node).or_default();
        if faults.is_empty() {
            newly.push(*node);
        }
        faults.insert(fault);
    }
    newly
}

/// Lets a fault release its nodes. Returns those that no fault holds any more.
fn release(holders: &mut Holders, fault: usize) -> Vec<NodeId> {
    let mut free = Vec::new();
    for (node, faults) in holders {
        if faults.remove(&fault) && faults.is_empty() {
            free.push(*node);
        }
    }
    free
}
