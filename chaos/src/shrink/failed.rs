//! A failed execution, and the operations of the plan that happened in it.

use crate::facts::Recorded;
use crate::plan::{Plan, PlannedOperation};
use chaos_node::behaviour::Api;
use chaos_node::{Nanos, NodeId};
use chaos_property::{Evidence, Execution, Operation, Timeline};

#[derive(Clone)]
pub(super) struct Failed {
    pub(super) execution: Recorded,
    pub(super) evidence: Evidence,
}

impl Failed {
    /// The time at which the violation became visible, counted from when the cluster was ready.
    pub(super) fn seen(&self, plan: &Plan) -> Nanos {
        let ready = self.execution.phases.ready.unwrap_or_default();
        self.evidence.time.map_or(plan.schedule.duration, |time| {
            time.saturating_sub(ready).min(plan.schedule.duration)
        })
    }
}

/// A planned operation that a client invoked in the execution.
pub(super) struct Happened<'a> {
    pub(super) operation: Operation<'a>,
    /// The operation as planned, but with its actual invocation time and the node that the client tried last.
    pub(super) planned: PlannedOperation,
}

/// The planned operations that clients invoked, in the order of their invocation.
pub(super) fn happened<'a>(
    plan: &Plan,
    execution: &Execution,
    timeline: &Timeline<'a>,
) -> Vec<Happened<'a>> {
    let mut clients: Vec<_> =
        plan.load.clients.iter().map(|it| it.operations.iter().peekable()).collect();
    let ready = execution.phases.ready.unwrap_or_default();
    let find = |operation: &Operation<'a>| {
        let call = operation.call;
        // Skip follow-up operations, such as the release of a lock, which are in no plan.
        let fits = |next: &&PlannedOperation| Api::is_recorded_as(&next.op.f, &call.f);
        let planned = clients.get_mut(call.process as usize)?.next_if(fits)?;
        let node =
            operation.end.and_then(|end| end.node.as_deref()?.strip_prefix('n')?.parse().ok());
        let at = Nanos(call.time.0).saturating_sub(ready);
        let planned = PlannedOperation { at, first: node.map(NodeId), ..planned.clone() };
        Some(Happened { operation: *operation, planned })
    };
    timeline.operations.iter().filter_map(find).collect()
}
