//! Actions are what operators do to a running system: `command`, `upgrade`, `wipe`, and custom client operations.
//!
//! The search does not vary the load, data or timing of an action. It tries each action alone, each pair of actions at
//! once, and a fault at each I/O point (a file change or a send) that an action causes.

use super::allowed::{self, Allowed};
use super::ledger::EntryId;
use super::limits;
use super::listed::{nodes_by_role, of_role, role_of, victim_names};
use crate::faults::command::Stage;
use crate::faults::{Fault, NodeSpec};
use crate::plan::script::{NodeRef, Selection};
use crate::workload::Workload;
use chaos_node::{Nanos, NodeId, Operation};

/// How long clients keep repeating a custom operation that the workload defines.
const OPERATION_LASTS: Nanos = Nanos::from_millis(300);

#[derive(Clone)]
pub(super) enum Deed {
    Fault(Fault),
    Operation(&'static Operation),
}

#[derive(Clone)]
pub(super) struct Action {
    pub deed: Deed,
    /// The name in reports, such as `wipe of a follower`.
    pub name: String,
    /// The index of the first action that differs from this action at most in its node.
    pub origin: usize,
    /// The node role that the action targets, identified by the first node of that role.
    pub role: NodeId,
    /// The nodes that the action targets. `None` if its fault chooses them.
    pub on: Option<Selection>,
    pub lasts: Nanos,
    /// The time between two injections, if the workload states it.
    pub every: Option<Nanos>,
    /// The number of injections in the whole action. A rolling upgrade has at least one per node.
    pub steps: u64,
    /// The to-do entry for testing this action alone. `None` if another shard tests it.
    pub entry: Option<EntryId>,
}

impl Action {
    pub fn restarts(&self) -> bool {
        match &self.deed {
            Deed::Fault(Fault::Command(command)) => command.restart,
            Deed::Fault(fault) => fault.kills(),
            Deed::Operation(_) => false,
        }
    }

    pub fn is_upgrade(&self) -> bool {
        matches!(self.deed, Deed::Fault(Fault::Upgrade(_)))
    }

    /// Whether one run may perform this action any number of times.
    pub fn is_repeatable(&self) -> bool {
        self.every.is_none() && !self.is_upgrade()
    }
}

pub(super) fn is_action(fault: &Fault) -> bool {
    matches!(fault, Fault::Command(_) | Fault::Upgrade(_) | Fault::Wipe(_))
}

pub(super) fn all(workload: &Workload) -> Vec<Action> {
    let (mut list, sources) = (List { workload, all: Vec::new() }, allowed::all(workload));
    if sources.is_empty() || limits::of_episodes(workload).is_some() {
        return list.all;
    }
    for allowed in sources.iter().filter(|allowed| allowed.forms().any(is_action)) {
        list.add_fault(allowed);
    }
    let serving = nodes_by_role(workload).remove(0);
    for &(operation, weight) in &workload.operations {
        if weight > 0 && !operation.reads && workload.target.is_own_operation(operation.f) {
            let name = format!("`{}`", operation.f);
            let action = list.action(Deed::Operation(operation), name, OPERATION_LASTS);
            list.add_at(&action, &serving, &serving);
        }
    }
    list.all
}

/// Index pairs of the actions to run concurrently. Two client operations form no pair: any load mixes them.
pub(super) fn pairs(actions: &[Action]) -> Vec<[usize; 2]> {
    let mut candidates = Vec::from_iter(0..actions.len());
    candidates.retain(|index| actions[*index].origin == *index && !actions[*index].restarts());
    let mut pairs = Vec::new();
    for (place, &first) in candidates.iter().enumerate() {
        for &second in &candidates[place + 1..] {
            if matches!(actions[first].deed, Deed::Fault(_))
                && actions[first].role == actions[second].role
            {
                pairs.push([first, second]);
            }
        }
    }
    pairs
}

struct List<'a> {
    workload: &'a Workload,
    all: Vec<Action>,
}

impl List<'_> {
    fn action(&self, deed: Deed, name: String, lasts: Nanos) -> Action {
        let (origin, role) = (self.all.len(), NodeId(1));
        Action { deed, name, origin, role, on: None, lasts, every: None, steps: 1, entry: None }
    }

    fn of_fault(&self, Allowed { source, .. }: &Allowed, fault: &Fault) -> Action {
        let name = match fault {
            Fault::Command(command) => command.label(Stage::Run),
            Fault::Upgrade(upgrade) if upgrade.rollback => {
                "rolling upgrade and rollback".to_owned()
            }
            Fault::Upgrade(_) => "rolling upgrade".to_owned(),
            _ => fault.kind().to_owned(),
        };
        let every = (!source.has_default_interval).then_some(source.every);
        Action { every, ..self.action(Deed::Fault(fault.clone()), name, source.lasts) }
    }

    fn add_fault(&mut self, allowed: &Allowed) {
        let known = self.all.len();
        for replicas in nodes_by_role(self.workload) {
            let form_at = |node: &NodeId| allowed.on(NodeSpec::Node(*node)).pop();
            let victims =
                Vec::from_iter(replicas.iter().copied().filter(|node| form_at(node).is_some()));
            if let Some(fault) = victims.first().and_then(form_at) {
                self.add_at(&self.of_fault(allowed, &fault), &replicas, &victims);
            }
        }
        if self.all.len() > known {
            return;
        }
        // The fault cannot target a chosen node: the workload aims it at the leader, several nodes, or each in turn.
        for fault in allowed.forms() {
            let mut action = self.of_fault(allowed, fault);
            action.role = role_of(self.workload, allowed.exposed[0]);
            if let Fault::Upgrade(upgrade) = fault {
                action.steps = allowed.exposed.len() as u64 * if upgrade.rollback { 3 } else { 1 };
            }
            self.all.push(action);
        }
    }

    /// Adds `action` once for the leader and once for a follower. `victims` are the `replicas` that it may target.
    fn add_at(&mut self, action: &Action, replicas: &[NodeId], victims: &[NodeId]) {
        let others = (1..=self.workload.nodes).map(NodeId).filter(|node| !victims.contains(node));
        let not = Vec::from_iter(others.map(NodeSpec::Node).map(NodeRef::Spec));
        let references = [NodeRef::Spec(NodeSpec::Leader), NodeRef::Follower];
        for (reference, name) in
            references.into_iter().zip(victim_names(self.workload)).take(victims.len())
        {
            let place = match victims {
                _ if self.workload.nodes == 1 => String::new(),
                [only] => format!(" at {}", self.workload.target.names().of(*only)),
                _ => format!(" at {name}{}", of_role(self.workload, replicas[0])),
            };
            self.all.push(Action {
                name: format!("{}{place}", action.name),
                role: replicas[0],
                on: Some(Selection { nodes: vec![reference], not: not.clone() }),
                ..action.clone()
            });
        }
    }
}
