//! A short cut: the violation itself names the operations that matter.
//!
//! Delta debugging needs many executions to remove hundreds of operations. So the first candidates keep only the
//! operations that the checker's explanation names, each at the time and the node at which it happened.

use super::Shrinker;
use crate::plan::{ClientPlan, Plan};
use crate::shrink::failed::{Failed, Happened, happened};
use chaos_property::{Operation, Timeline};

pub(super) fn isolate(shrinker: &mut Shrinker<'_>) {
    if !shrinker.plan.has_generated_steps() {
        shrinker.first_of(&candidates(&shrinker.plan, &shrinker.failed));
    }
}

/// Plans with ever more of the operations that happened before the violation.
fn candidates(plan: &Plan, Failed { execution, evidence }: &Failed) -> Vec<Plan> {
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
        let mut clients = vec![ClientPlan { operations: Vec::new() }; plan.load.clients.len()];
        for (_, it) in
            related.iter().enumerate().filter(|(at, it)| is_named(&it.operation) || more(*at))
        {
            clients[it.operation.call.process as usize].operations.push(it.planned.clone());
        }
        plan.clone().with_clients(clients)
    };
    // The checker's explanation starts from a state, so also keep the last acknowledged writes that produced it.
    let wrote = |at: &usize| {
        let operation = related[*at].operation;
        operation.ok().is_some()
            && (operation.call.f != plan.load.read || plan.reads_in_transactions())
    };
    let writes = |count| (0..start).rev().filter(wrote).take(count).collect::<Vec<_>>();
    let few = [0, 1, 4, 16].map(writes).map(|writes| with(&|at| writes.contains(&at)));
    let mut plans: Vec<Plan> = few.into_iter().chain([with(&|_| true)]).collect();
    plans.dedup();
    plans
}
