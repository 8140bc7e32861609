//! Makes the run shorter.

use super::Shrinker;
use crate::experiment::vary::until;
use crate::plan::Plan;
use chaos_node::Nanos;
use std::collections::BTreeSet;

/// The shortest span that is removed, and the minimum length of a fault or a wait.
pub(super) const SHORT: Nanos = Nanos::from_millis(1);
/// The most distinct start times of operations and faults in a plan whose pauses are removed. Each costs executions.
const MOST_MOMENTS: usize = 48;

/// About how long a simulated cluster needs to start and to recover, whatever the plan.
const AROUND: Nanos = Nanos::from_millis(300);
/// The shortest part of a run that is tried alone is its duration halved this many times.
const HALVINGS: u32 = 7;

/// Tries short parts of the run that end when the violation was visible, the shortest first.
///
/// Such a part begins with an empty cluster, so it may need another seed to fail. But many seeds of a short part take
/// no longer than one execution of the whole run.
pub(super) fn focus(shrinker: &mut Shrinker<'_>) {
    if shrinker.oracle.world.kind().is_quick() && shrinker.plan.script().is_empty() {
        while focused(shrinker) {}
    } else {
        end(shrinker);
    }
}

/// Tries to end the run when the violation became visible. Returns that shortened plan, even if it passes.
fn end(shrinker: &mut Shrinker<'_>) -> Plan {
    let (plan, end) = (shrinker.plan.clone(), shrinker.failed.seen(&shrinker.plan) + SHORT);
    let whole = until(&plan, end.min(plan.schedule.duration));
    if whole != plan && end < plan.schedule.duration && !plan.is_derived_script() {
        shrinker.consider(1, 1, &|_| whole.clone());
    }
    whole
}

fn focused(shrinker: &mut Shrinker<'_>) -> bool {
    let whole = end(shrinker);
    let spans = (1..=HALVINGS).rev().map(|halvings| whole.schedule.duration / 2_u64.pow(halvings));
    let mut spans = spans.filter(|span| *span >= SHORT);
    spans.any(|span| {
        let part = since(&whole, whole.schedule.duration - span);
        let seeds = (whole.schedule.duration + AROUND).0 / (span + AROUND).0;
        shrinker.consider(1, seeds as usize, &|_| part.clone()).is_some()
    })
}

/// The plan without everything that ends by `from`, with the rest moved earlier by `from`.
fn since(plan: &Plan, from: Nanos) -> Plan {
    let mut plan = plan.clone().with_duration(plan.schedule.duration - from);
    for client in &mut plan.load.clients {
        client.operations.retain(|operation| operation.at >= from);
        client.operations.iter_mut().for_each(|operation| operation.at = operation.at - from);
    }
    plan.retain_faults(|fault| fault.at + fault.lasts > from);
    for fault in plan.faults_mut() {
        fault.lasts = (fault.at + fault.lasts).saturating_sub(fault.at.max(from));
        fault.at = fault.at.saturating_sub(from);
    }
    plan
}

fn shorten(shrinker: &mut Shrinker<'_>) {
    const SIXTEENTHS: [u64; 5] = [2, 4, 8, 12, 15];
    // Do not cut a script short by a time limit, because its steps would then not describe what happens.
    if shrinker.plan.is_derived_script() {
        return;
    }
    shrinker.fixpoint(&|plan| {
        let lengths = SIXTEENTHS.iter().map(|part| plan.schedule.duration * *part / 16);
        let lengths =
            lengths.filter(|length| *length >= SHORT && plan.schedule.duration - *length >= SHORT);
        lengths.map(|length| until(plan, length)).collect()
    });
}

/// Removes pauses between operations and faults.
pub(super) fn compact(shrinker: &mut Shrinker<'_>) {
    shorten(shrinker);
    shrinker.fixpoint(&|plan| {
        let moments = moments(plan);
        if moments.len() > MOST_MOMENTS {
            return Vec::new();
        }
        let mut before = Nanos::ZERO;
        let mut plans = Vec::new();
        for moment in moments {
            let gap = moment - before;
            if gap >= SHORT {
                plans.extend([gap, gap / 2].map(|less| earlier(plan, moment, less)));
            }
            before = moment;
        }
        plans
    });
}

fn moments(plan: &Plan) -> BTreeSet<Nanos> {
    let operations = plan.load.clients.iter().flat_map(|client| &client.operations);
    let operations = operations.map(|operation| operation.at);
    operations.chain(plan.faults().iter().map(|fault| fault.at)).collect()
}

/// Moves each operation and fault that begins at `from` or later to `less` earlier.
fn earlier(plan: &Plan, from: Nanos, less: Nanos) -> Plan {
    let moved = |at: Nanos| if at >= from { at - less } else { at };
    let mut plan = plan.clone();
    for operation in plan.load.clients.iter_mut().flat_map(|client| &mut client.operations) {
        operation.at = moved(operation.at);
    }
    for fault in plan.faults_mut() {
        fault.at = moved(fault.at);
    }
    plan.faults_mut().sort_by_key(|fault| (fault.at, fault.draw));
    until(&plan, plan.schedule.duration - less)
}
