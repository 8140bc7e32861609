//! A short cut: the violation itself names the operations that matter.
//!
//! Where a trial takes seconds, delta debugging cannot remove hundreds of operations in time. So the first
//! candidates keep only the operations of the evidence, each at the time and the node at which it happened.

use crate::plan::{ClientPlan, Plan, PlannedOperation};
use chaos_node::behaviour::Api;
use chaos_node::{Nanos, NodeId};
use chaos_property::{Evidence, Execution, Operation, Timeline};

/// Plans with ever more of the operations that happened before the violation.
pub(super) fn candidates(plan: &Plan, execution: &Execution, evidence: &Evidence) -> Vec<Plan> {
    let timeline = Timeline::of(execution);
    let is_named = |operation: &Operation<'_>| evidence.events.contains(&operation.call.index);
    let named: Vec<_> = timeline.operations.iter().filter(|it| is_named(it)).collect();
    let (Some(first), Some(last)) = (named.first(), evidence.events.iter().max()) else {
        return Vec::new();
    };
    let mut related = happened(plan, execution, &timeline);
    related
        .retain(|(it, _)| it.call.index <= *last && named.iter().any(|one| one.key() == it.key()));
    let start = related.partition_point(|(it, _)| it.call.index < first.call.index);
    let with = |more: &dyn Fn(usize) -> bool| {
        let mut clients = vec![ClientPlan { operations: Vec::new() }; plan.clients.len()];
        for (_, (it, planned)) in
            related.iter().enumerate().filter(|(at, (it, _))| is_named(it) || more(*at))
        {
            clients[it.call.process as usize].operations.push(planned.clone());
        }
        Plan { clients, ..plan.clone() }
    };
    // The evidence begins with a state, which the last acknowledged writes before it made.
    let wrote = |at: &usize| related[*at].0.ok().is_some() && related[*at].0.call.f != plan.read;
    let writes = |count| (0..start).rev().filter(wrote).take(count).collect::<Vec<_>>();
    let few = [0, 1, 4, 16].map(writes).map(|writes| with(&|at| writes.contains(&at)));
    let mut plans: Vec<Plan> = few.into_iter().chain([with(&|_| true)]).collect();
    plans.dedup();
    plans
}

/// The operations of the plan that began, each as it happened.
fn happened<'a>(
    plan: &Plan,
    execution: &Execution,
    timeline: &Timeline<'a>,
) -> Vec<(Operation<'a>, PlannedOperation)> {
    let mut clients: Vec<_> =
        plan.clients.iter().map(|it| it.operations.iter().peekable()).collect();
    let ready = execution.phases.ready.unwrap_or_default();
    let find = |operation: &Operation<'a>| {
        let call = operation.call;
        // Follow-up operations are in no plan.
        let fits = |it: &&PlannedOperation| Api::is_recorded_as(&it.op.f, &call.f);
        let planned = clients.get_mut(call.process as usize)?.next_if(fits)?;
        let node =
            operation.end.and_then(|end| end.node.as_deref()?.strip_prefix('n')?.parse().ok());
        let at = Nanos(call.time.0).saturating_sub(ready);
        Some((*operation, PlannedOperation { at, first: node.map(NodeId), ..planned.clone() }))
    };
    timeline.operations.iter().filter_map(find).collect()
}
