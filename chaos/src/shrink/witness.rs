//! A short cut: the violation itself names the operations that matter.
//!
//! Delta debugging needs many trials to remove hundreds of operations. So the first
//! candidates keep only the operations of the evidence, each at the time and the node at which it happened.

use crate::facts::Recorded;
use crate::plan::{ClientPlan, Plan, PlannedOperation};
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
        self.evidence
            .time
            .map_or(plan.duration, |time| time.saturating_sub(ready).min(plan.duration))
    }
}

/// Plans with ever more of the operations that happened before the violation.
pub(super) fn candidates(plan: &Plan, Failed { execution, evidence }: &Failed) -> Vec<Plan> {
    let timeline = Timeline::of(execution);
    let is_named = |operation: &Operation<'_>| evidence.events.contains(&operation.call.index);
    let named: Vec<_> = timeline.operations.iter().filter(|it| is_named(it)).collect();
    let (Some(first), Some(last)) = (named.first(), evidence.events.iter().max()) else {
        return Vec::new();
    };
    let mut related = happened(plan, execution, &timeline);
    related.retain(|Happened { operation, .. }| {
        operation.call.index <= *last && named.iter().any(|one| one.key() == operation.key())
    });
    let start = related.partition_point(|it| it.operation.call.index < first.call.index);
    let with = |more: &dyn Fn(usize) -> bool| {
        let mut clients = vec![ClientPlan { operations: Vec::new() }; plan.clients.len()];
        for (_, it) in
            related.iter().enumerate().filter(|(at, it)| is_named(&it.operation) || more(*at))
        {
            clients[it.operation.call.process as usize].operations.push(it.planned.clone());
        }
        Plan { clients, ..plan.clone() }
    };
    // The evidence begins with a state, which the last acknowledged writes before it made.
    let wrote = |at: &usize| {
        let operation = related[*at].operation;
        operation.ok().is_some() && (operation.call.f != plan.read || plan.reads_in_transactions())
    };
    let writes = |count| (0..start).rev().filter(wrote).take(count).collect::<Vec<_>>();
    let few = [0, 1, 4, 16].map(writes).map(|writes| with(&|at| writes.contains(&at)));
    let mut plans: Vec<Plan> = few.into_iter().chain([with(&|_| true)]).collect();
    plans.dedup();
    plans
}

/// An operation of the plan that began.
pub(super) struct Happened<'a> {
    pub(super) operation: Operation<'a>,
    /// Its place among those of its client.
    pub(super) place: usize,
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
        plan.clients.iter().map(|it| it.operations.iter().enumerate().peekable()).collect();
    let ready = execution.phases.ready.unwrap_or_default();
    let find = |operation: &Operation<'a>| {
        let call = operation.call;
        // Follow-up operations are in no plan.
        let fits = |(_, it): &(usize, &PlannedOperation)| Api::is_recorded_as(&it.op.f, &call.f);
        let (place, planned) = clients.get_mut(call.process as usize)?.next_if(fits)?;
        let node =
            operation.end.and_then(|end| end.node.as_deref()?.strip_prefix('n')?.parse().ok());
        let at = Nanos(call.time.0).saturating_sub(ready);
        let planned = PlannedOperation { at, first: node.map(NodeId), ..planned.clone() };
        Some(Happened { operation: *operation, place, planned })
    };
    timeline.operations.iter().filter_map(find).collect()
}
