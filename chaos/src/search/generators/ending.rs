//! Ends a run so that later writes cannot cover up damage: clients only read, at every node, and all nodes restart.

use crate::faults::Fault;
use crate::plan::{Moment, NO_MODEL, Plan, PlannedFault, PlannedOperation};
use chaos_node::{Nanos, NodeId};

/// Whether a plan can end with only reads. It needs a write before the faults, or its verdict could be unknown.
pub(super) fn suits(plan: &Plan) -> bool {
    plan.oracle.model != NO_MODEL && !plan.load.final_reads.is_empty() && writes_in_baseline(plan)
}

pub(super) fn writes_in_baseline(plan: &Plan) -> bool {
    plan.load.write.as_ref().is_some_and(|write| plan.baseline.operations.contains(write))
}

/// Replaces all operations after `from` by reads, and injects `restart` at the end, before the final reads.
pub(super) fn add(plan: &mut Plan, from: Nanos, restart: Option<Fault>) {
    let (nodes, mut clients) = (plan.serving(), std::mem::take(&mut plan.load.clients));
    let reads = plan
        .load
        .final_reads
        .iter()
        .flat_map(|key| (1..=nodes).map(move |node| (key, NodeId(node))));
    let mut late: Vec<_> =
        clients.iter_mut().flat_map(|it| &mut it.operations).filter(|it| it.at >= from).collect();
    late.sort_by_key(|operation| operation.at);
    for (operation, (key, node)) in late.into_iter().zip(reads.cycle()) {
        *operation = PlannedOperation { at: operation.at, first: Some(node), ..plan.read_of(key) };
    }
    plan.load.clients = clients;
    let (at, lasts) = (plan.schedule.duration, Nanos::from_millis(10));
    let restart =
        restart.map(|fault| PlannedFault { at, when: Moment::Anytime, lasts, fault, draw: 0 });
    plan.set_faults(plan.faults().iter().cloned().chain(restart).collect());
    plan.schedule.duration += lasts;
}
