//! Removes operations, clients and keys.

use super::Shrinker;
use crate::plan::{ClientPlan, Plan, PlannedOperation};
use chaos_node::Value;
use std::collections::BTreeSet;

pub(super) fn remove(shrinker: &mut Shrinker<'_>) {
    shrinker.thin_parts(flat(&shrinker.plan), &with_only);
    shrinker.fixpoint(&|plan| vec![without_unused_keys(plan)]);
}

pub(super) fn unpad(shrinker: &mut Shrinker<'_>) {
    shrinker.fixpoint(&|plan| vec![plan.clone().edited(|new| new.load.max_value_size = 0)]);
}

/// All operations with their clients, ordered by time.
fn flat(plan: &Plan) -> Vec<(usize, PlannedOperation)> {
    let of = |(client, plan): (usize, &ClientPlan)| {
        plan.operations.iter().map(move |operation| (client, operation.clone())).collect::<Vec<_>>()
    };
    let mut all: Vec<_> = plan.load.clients.iter().enumerate().flat_map(of).collect();
    all.sort_by_key(|(client, operation)| (operation.at, *client));
    all
}

fn with_only(plan: &Plan, operations: Vec<(usize, PlannedOperation)>) -> Plan {
    let mut clients = vec![ClientPlan { operations: Vec::new() }; plan.load.clients.len()];
    for (client, operation) in operations {
        clients[client].operations.push(operation);
    }
    plan.clone().with_clients(clients)
}

/// Removes clients, keys, the operations' preferred nodes, and the repetitions of the health checks.
pub(super) fn simplify(shrinker: &mut Shrinker<'_>) {
    shrinker.fixpoint(&no_idle_clients);
    shrinker.fixpoint(&merged);
    shrinker.fixpoint(&fewer_keys);
    shrinker.fixpoint(&no_first);
    shrinker.fixpoint(&no_streak);
}

fn no_streak(plan: &Plan) -> Vec<Plan> {
    let mut less = plan.clone();
    less.baseline.streak = 0;
    vec![less]
}

/// Removes the final reads of all keys that no operation names, at once: there may be thousands.
pub(in crate::shrink) fn without_unused_keys(plan: &Plan) -> Plan {
    let mut named: BTreeSet<&Value> = plan.load.final_reads.first().into_iter().collect();
    for PlannedOperation { op, .. } in plan.operations() {
        named.insert(&op.key);
        add_parts(&op.value, &mut named);
    }
    let mut less = plan.clone();
    less.load.final_reads.retain(|key| named.contains(key));
    // `named` lacks the keys of a script's `submit` steps, so a plan with such steps keeps all health-check keys.
    less.baseline.keys.retain(|key| named.contains(key) || plan.submitted() > 0);
    less
}

/// Collects the elements of an operation's argument, which may be keys, as in the steps of a transaction.
fn add_parts<'a>(value: &'a Value, all: &mut BTreeSet<&'a Value>) {
    match value {
        Value::List(parts) => parts.iter().for_each(|part| add_parts(part, all)),
        _ => drop(all.insert(value)),
    }
}

fn no_idle_clients(plan: &Plan) -> Vec<Plan> {
    let mut less = plan.clone();
    less.load.clients.retain(|client| !client.operations.is_empty());
    vec![less]
}

/// Plans in which one client takes over the operations of all clients, or of one other client.
fn merged(plan: &Plan) -> Vec<Plan> {
    let count = plan.load.clients.len();
    let is_busy = |client: usize| !plan.load.clients[client].operations.is_empty();
    let pairs = (0..count).flat_map(|one| (one + 1..count).map(move |other| (one, other)));
    let pairs = pairs.filter(|(one, other)| is_busy(*one) && is_busy(*other));
    let all = (count > 2).then(|| {
        let operations = flat(plan).into_iter().map(|(_, operation)| operation).collect();
        plan.clone().with_clients(vec![ClientPlan { operations }])
    });
    all.into_iter().chain(pairs.map(|(one, other)| merge(plan, one, other))).collect()
}

fn merge(plan: &Plan, one: usize, other: usize) -> Plan {
    let mut plan = plan.clone();
    let more = plan.load.clients.remove(other).operations;
    let operations = &mut plan.load.clients[one].operations;
    operations.extend(more);
    operations.sort_by_key(|operation| operation.at);
    plan
}

/// Removes final reads, or moves all operations to one key.
fn fewer_keys(plan: &Plan) -> Vec<Plan> {
    let used = |plan: &Plan| -> BTreeSet<Value> {
        let operations = plan.load.clients.iter().flat_map(|client| &client.operations);
        operations.map(|operation| operation.op.key.clone()).collect()
    };
    let mut plans = Vec::new();
    // The first key stays: reading it shows whether the cluster serves.
    for place in 0..plan.load.final_reads.len().saturating_sub(1) {
        let mut less = plan.clone();
        less.load.final_reads.remove(place + 1);
        plans.push(less);
    }
    let keys: Vec<Value> = used(plan).into_iter().collect();
    if keys.len() > 1 {
        plans.extend(keys.iter().map(|key| on(plan, key)));
    }
    if let (Some(first), [only]) = (plan.load.final_reads.first(), &keys[..])
        && first != only
    {
        plans.push(on(plan, first));
    }
    plans
}

fn on(plan: &Plan, key: &Value) -> Plan {
    let mut plan = plan.clone();
    for operation in plan.load.clients.iter_mut().flat_map(|client| &mut client.operations) {
        operation.op.key = key.clone();
    }
    plan
}

/// Plans in which all operations, or one, name no node, and so go to the node that responded last.
fn no_first(plan: &Plan) -> Vec<Plan> {
    let cleared = |only: Option<(usize, usize)>| {
        let mut plan = plan.clone();
        for (client, operations) in plan.load.clients.iter_mut().enumerate() {
            for (place, operation) in operations.operations.iter_mut().enumerate() {
                if only.is_none_or(|only| only == (client, place)) {
                    operation.first = None;
                }
            }
        }
        plan
    };
    let places = plan.load.clients.iter().enumerate().flat_map(|(client, operations)| {
        let named = |(place, operation): (usize, &PlannedOperation)| {
            operation.first.map(|_| Some((client, place)))
        };
        operations.operations.iter().enumerate().filter_map(named).collect::<Vec<_>>()
    });
    std::iter::once(None).chain(places).map(cleared).collect()
}
