//! A failed execution, and the operations of the plan that happened in it.

use crate::facts::Recorded;
use crate::plan::{Plan, PlannedOperation};
use chaos_node::behaviour::Api;
use chaos_node::{Nanos, NodeId};
use chaos_property::{Evidence, Execution, Operation, Timeline};

/// An execution that shows the violation.
#[derive(Clone)]
pub(super) struct Failed {
    pub(super) execution: Recorded,
    pub(super) evidence: Evidence,
}

impl Failed {
    /// When the violation was visible, in the plan's time.
    pub(super) fn seen(&self, plan: &Plan) -> Nanos {
        let ready = self.execution.phases.ready.unwrap_or_default();
        self.evidence.time.map_or(plan.schedule.duration, |time| {
            time.saturating_sub(ready).min(plan.schedule.duration)
        })
    }
}

/// An operation of the plan that began.
pub(super) struct Happened<'a> {
    pub(super) operation: Operation<'a>,
    /// With the time at which it began, and the node that was asked last.
    pub(super) planned: PlannedOperation,
}

/// The operations of the plan that began, in that order.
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
        // Follow-up operations are in no plan.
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
