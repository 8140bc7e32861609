//! Makes the run shorter.

use super::Shrinker;
use crate::experiment::vary::until;
use crate::plan::Plan;
use chaos_node::Nanos;
use std::collections::BTreeSet;

/// The shortest span that is removed, and the minimum length of a fault or a wait.
pub(super) const SHORT: Nanos = Nanos::from_millis(1);
/// Plans with more moments are not compacted, since each moment needs a trial.
const MOST_MOMENTS: usize = 48;

/// About how long a simulated cluster needs to start and to recover, whatever the plan.
const AROUND: Nanos = Nanos::from_millis(300);
/// How often the run is halved for the shortest part that is tried alone.
const HALVINGS: u32 = 7;

/// Tries short parts of the run that end when the violation was visible, the shortest first.
///
/// A part begins with an empty cluster, so much is different, and it may need another seed to fail. But
/// many short parts take no longer than the whole run.
pub(super) fn focus(shrinker: &mut Shrinker<'_>) {
    if shrinker.oracle.world.kind().is_quick() && shrinker.plan.script().is_empty() {
        while focused(shrinker) {}
    } else {
        end(shrinker);
    }
}

/// Ends the run when the violation was visible. Returns the plan that ends then, which may not fail any more.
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

/// The plan without everything that ends at this time or earlier. What is left begins so much earlier.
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
    // Its steps would no longer say all that happens.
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

/// When operations and faults begin.
fn moments(plan: &Plan) -> BTreeSet<Nanos> {
    let operations = plan.load.clients.iter().flat_map(|client| &client.operations);
    let operations = operations.map(|operation| operation.at);
    operations.chain(plan.faults().iter().map(|fault| fault.at)).collect()
}

/// Moves everything that begins at `from` or later.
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
