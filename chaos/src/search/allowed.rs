//! The faults that a strategy may aim: only such as the workload's own seeds could inject.

use crate::faults::partition::{Partition, Shape};
use crate::faults::{Fault, NodeSpec, Source, When};
use crate::workload::Workload;
use chaos_node::{NodeId, Rng};

/// Enough to see each form of a fault.
const SAMPLES: usize = 256;

/// A fault of the workload, with all its forms.
pub(super) struct Allowed {
    pub(super) source: Source,
    forms: Vec<Fault>,
    /// The nodes whose roles allow it.
    exposed: Vec<NodeId>,
}

/// Empty where the user has decided what happens: by `steps`, `variants`, `swarm: false` or `when`. Protocols that
/// chaos hosts report their events, at which their seeds aim already.
pub(super) fn all(workload: &Workload) -> Vec<Allowed> {
    let is_open = workload.is_external && workload.swarm && workload.variants.is_empty();
    let allowed = |source: &Source| {
        let (mut rng, mut forms) = (Rng::new(0), Vec::new());
        for fault in (0..SAMPLES).map(|_| source.draw.fault(&mut rng)) {
            if !forms.contains(&fault) {
                forms.push(fault);
            }
        }
        let server = workload.target.server.as_ref();
        let nodes = (1..=workload.sizes().into_iter().min().unwrap_or(0)).map(NodeId);
        let exposed =
            nodes.filter(|node| server.is_none_or(|it| it.exposes(*node, source.kind))).collect();
        Allowed { source: source.clone(), forms, exposed }
    };
    let sources = workload
        .faults
        .iter()
        .filter(|it| is_open && matches!(it.when, None | Some(When::Anytime)));
    sources.map(allowed).collect()
}

impl Allowed {
    /// Its forms with these victims: a node, the leader, or all.
    pub(super) fn on(&self, victims: NodeSpec) -> Vec<Fault> {
        let aimed = self.forms.iter().filter_map(|form| self.aim(form.clone(), victims));
        aimed.filter(|fault| fault.can_hit(&self.exposed)).collect()
    }

    /// Its first form of this kind.
    pub(super) fn form(&self, is_it: &dyn Fn(&Fault) -> bool) -> Option<Fault> {
        self.forms.iter().find(|form| is_it(form) && form.can_hit(&self.exposed)).cloned()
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
