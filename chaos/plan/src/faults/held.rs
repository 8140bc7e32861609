//! What faults hold, and how they release it at their ends.

use super::Order;
use super::command::{Command, Stage};
use chaos_node::NodeId;
use std::collections::{BTreeMap, BTreeSet};

/// What faults did and must be taken back at their ends.
#[derive(Debug, Default)]
pub struct Done {
    /// The faults that keep a node down.
    pub(super) killers: Holders,
    /// The faults that keep a node paused.
    pub(super) pausers: Holders,
    /// The faults with an [`Order::Lift`] to come.
    pub(super) lifted: BTreeSet<usize>,
    /// Nodes in their grace period, each with its fault.
    pub(super) stopping: BTreeMap<NodeId, usize>,
    /// The faults whose [`Order::Idle`] is not over.
    pub(super) idling: BTreeSet<usize>,
    /// The nodes that have changed their version in this round of an upgrade, and whether that was to the old one.
    pub(super) upgraded: Vec<NodeId>,
    pub(super) rolls_back: bool,
    /// The first node of each pair changes its version before the second.
    pub(super) upgrade_order: Vec<(NodeId, NodeId)>,
    /// In this round of a rolling restart.
    pub(super) restarted: Vec<NodeId>,
    /// By their faults.
    commands: BTreeMap<usize, ActiveCommand>,
}

#[derive(Debug)]
struct ActiveCommand {
    running: Vec<NodeId>,
    unhealed: Vec<NodeId>,
    /// The victims to kill before the healing.
    unstopped: Vec<NodeId>,
}

impl Done {
    pub fn new(upgrade_order: Vec<(NodeId, NodeId)>) -> Done {
        Done { upgrade_order, ..Done::default() }
    }

    /// Keeps nodes down. Returns those that still run, perhaps in their grace period.
    pub(super) fn kill(&mut self, nodes: &[NodeId], fault: usize) -> Vec<NodeId> {
        let up = hold(&mut self.killers, nodes, fault);
        nodes
            .iter()
            .copied()
            .filter(|it| up.contains(it) || self.stopping.contains_key(it))
            .collect()
    }

    /// Returns its victims: none if another command is under way that it must not overlap. It restarts only nodes that run.
    pub(super) fn begin_command(
        &mut self,
        fault: usize,
        mut nodes: Vec<NodeId>,
        command: &Command,
        orders: &mut Vec<Order>,
    ) -> Vec<NodeId> {
        nodes.retain(|node| {
            !(command.restart && (held(&self.killers, *node) || held(&self.pausers, *node)))
        });
        if !(self.commands.is_empty() || command.overlaps) || nodes.is_empty() {
            return Vec::new();
        }
        let unhealed = if command.heal.is_some() { nodes.clone() } else { Vec::new() };
        let unstopped =
            if command.restart { hold(&mut self.killers, &nodes, fault) } else { Vec::new() };
        self.commands.insert(fault, ActiveCommand { running: nodes.clone(), unhealed, unstopped });
        orders.extend(nodes.iter().map(|&node| Order::Run { fault, node, stage: Stage::Run }));
        nodes
    }

    /// The world has finished an order that takes time.
    pub fn executed(&mut self, fault: usize, node: NodeId) {
        self.idling.remove(&fault);
        self.stopping.retain(|other, its| (*other, *its) != (node, fault));
        if let Some(command) = self.commands.get_mut(&fault) {
            command.running.retain(|other| *other != node);
        }
    }

    /// A fault's time is over: takes back what it did, unless another fault does the same. False if it has to wait
    /// for the world.
    pub fn end(&mut self, fault: usize, orders: &mut Vec<Order>) -> bool {
        let Done { killers, pausers, lifted, stopping, idling, commands, .. } = self;
        if let Some(own) = commands.get_mut(&fault).filter(|own| own.running.is_empty()) {
            orders.extend(own.unstopped.drain(..).map(Order::Kill));
            own.running = std::mem::take(&mut own.unhealed);
            orders.extend(own.running.iter().map(|&node| Order::Run {
                fault,
                node,
                stage: Stage::Heal,
            }));
        }
        commands.retain(|other, command| *other != fault || !command.running.is_empty());
        if commands.contains_key(&fault)
            || stopping.values().any(|its| *its == fault)
            || idling.contains(&fault)
        {
            return false;
        }
        orders.extend(release(killers, fault).into_iter().map(Order::Start));
        // The pause of a process that died meanwhile is over, too.
        let paused = release(pausers, fault).into_iter().filter(|node| !held(killers, *node));
        orders.extend(paused.map(Order::Resume));
        if lifted.remove(&fault) {
            orders.push(Order::Lift { fault });
        }
        true
    }
}

/// For each node the faults that hold it.
pub(super) type Holders = BTreeMap<NodeId, BTreeSet<usize>>;

pub(super) fn held(holders: &Holders, node: NodeId) -> bool {
    holders.get(&node).is_some_and(|faults| !faults.is_empty())
}

/// Lets a fault hold nodes. Returns those that no fault held before.
pub(super) fn hold(holders: &mut Holders, nodes: &[NodeId], fault: usize) -> Vec<NodeId> {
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
