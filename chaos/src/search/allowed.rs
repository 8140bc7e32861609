//! The faults that the search may inject, which are only those that a randomly sampled run of the workload could have.

use crate::faults::partition::{Partition, Shape};
use crate::faults::{Fault, NodeSpec, Source};
use crate::workload::Workload;
use chaos_node::NodeId;

/// A fault of the workload, with its variants (`forms`), such as the shapes of a partition.
pub(super) struct Allowed {
    pub(super) source: Source,
    forms: Vec<Fault>,
    /// The nodes whose roles allow this fault.
    pub(super) exposed: Vec<NodeId>,
}

/// The allowed faults if the target is an unmodified program. Empty for a Rust protocol that chaos hosts, because its
/// randomly sampled runs already trigger faults at the events that it reports.
pub(super) fn all(workload: &Workload) -> Vec<Allowed> {
    if workload.is_external { of_any_target(workload) } else { Vec::new() }
}

/// The allowed faults. Those that the user has fixed by `steps`, `variants`, `swarm: false` or `when` are left out.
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
    /// The variants of this fault that may be aimed at `victims`: one node, the leader, or all nodes.
    pub(super) fn on(&self, victims: NodeSpec) -> Vec<Fault> {
        let aimed = self.forms.iter().filter_map(|form| self.aim(form.clone(), victims));
        aimed.filter(|fault| fault.can_hit(&self.exposed)).collect()
    }

    /// The variants of this fault with the victims that the workload gave them.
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
