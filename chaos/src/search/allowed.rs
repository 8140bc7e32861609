//! The faults that a generator may aim: only such as the workload's own seeds could inject.

use crate::faults::partition::{Partition, Shape};
use crate::faults::{Fault, NodeSpec, Source};
use crate::workload::Workload;
use chaos_node::NodeId;

/// A fault of the workload, with all its forms.
pub(super) struct Allowed {
    pub(super) source: Source,
    forms: Vec<Fault>,
    /// The nodes whose roles allow it.
    pub(super) exposed: Vec<NodeId>,
}

/// Those of unmodified programs. Protocols that chaos hosts report their events, at which their seeds aim already.
pub(super) fn all(workload: &Workload) -> Vec<Allowed> {
    if workload.is_external { of_any_target(workload) } else { Vec::new() }
}

/// Empty where the user has decided what happens: by `steps`, `variants`, `swarm: false` or `when`.
pub(super) fn of_any_target(workload: &Workload) -> Vec<Allowed> {
    let is_open = workload.swarm && workload.variants.is_empty();
    let allowed = |source: &Source| {
        let nodes = (1..=workload.sizes().into_iter().min().unwrap_or(0)).map(NodeId);
        let exposed = nodes.filter(|node| exposes(workload, *node, source.kind)).collect();
        Allowed { forms: source.forms(), source: source.clone(), exposed }
    };
    let sources = workload.faults.iter().filter(|it| is_open && !it.waits());
    sources.map(allowed).collect()
}

pub(super) fn exposes(workload: &Workload, node: NodeId, kind: &str) -> bool {
    workload.target.server().is_none_or(|server| server.exposes(node, kind))
}

impl Allowed {
    /// Its forms with these victims: a node, the leader, or all.
    pub(super) fn on(&self, victims: NodeSpec) -> Vec<Fault> {
        let aimed = self.forms.iter().filter_map(|form| self.aim(form.clone(), victims));
        aimed.filter(|fault| fault.can_hit(&self.exposed)).collect()
    }

    /// Its forms with their own victims.
    pub(super) fn forms(&self) -> impl Iterator<Item = &Fault> {
        self.forms.iter().filter(|form| form.can_hit(&self.exposed))
    }

    fn aim(&self, mut fault: Fault, victims: NodeSpec) -> Option<Fault> {
        if let Fault::Partition(Partition { shape, node, .. }) = &mut fault {
            match (*shape, victims) {
                (Shape::One, NodeSpec::Node(one)) if self.exposed.contains(&one) => {
                    *node = Some(one);
                }
                (Shape::Leader, NodeSpec::Leader) => {}
                _ => return None,
            }
            return Some(fault);
        }
        let own = std::mem::replace(fault.victims_mut()?, victims);
        let may_be_any =
            matches!(own, NodeSpec::One | NodeSpec::Minority) || self.exposed.len() == 1;
        (own == victims || (may_be_any && matches!(victims, NodeSpec::Node(_)))).then_some(fault)
    }
}
