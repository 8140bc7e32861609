//! Makes the run shorter.

use super::witness::Failed;
use super::{Goal, Search};
use crate::experiment::vary::until;
use crate::plan::{Baseline, Plan, Property};
use chaos_node::Nanos;
use std::collections::BTreeSet;

/// Shorter spans are not removed.
const SHORT: Nanos = Nanos::from_millis(1);
/// Plans with more moments are not compacted, since each moment needs a trial.
const MOST_MOMENTS: usize = 48;

/// How much longer than in the failing run a trial waits at least for the final reads.
const LEAST_RECOVERY: Nanos = Nanos::from_secs(6);

/// About how long a simulated cluster needs to start and to recover, whatever the plan.
const AROUND: Nanos = Nanos::from_millis(300);
/// How often the run is halved for the shortest part that is tried alone.
const HALVINGS: u32 = 7;

/// Tries short parts of the run that end when the violation was visible, the shortest first.
///
/// A part begins with an empty cluster, so much is different, and it may need another seed to fail. But
/// many short parts take no longer than the whole run.
pub(super) fn focus(search: &mut Search<'_>) {
    while search.plan.script.is_empty() && focused(search) {}
}

/// Ends the run when the violation was visible. Returns the plan that ends then, which may not fail any more.
pub(super) fn end(search: &mut Search<'_>) -> Plan {
    let (plan, end) = (search.plan.clone(), search.seen + SHORT);
    let whole = until(&plan, end.min(plan.duration));
    if whole != plan && end < plan.duration && !plan.is_derived_script() {
        search.first_of(1, 1, &|_| whole.clone());
    }
    whole
}

fn focused(search: &mut Search<'_>) -> bool {
    let whole = end(search);
    let spans = (1..=HALVINGS).rev().map(|halvings| whole.duration / 2_u64.pow(halvings));
    let mut spans = spans.filter(|span| *span >= SHORT);
    spans.any(|span| {
        let part = since(&whole, whole.duration - span);
        let seeds = (whole.duration + AROUND).0 / (span + AROUND).0;
        search.first_of(1, seeds as usize, &|_| part.clone()).is_some()
    })
}

/// The plan without everything that ends at this time or earlier. What is left begins so much earlier.
fn since(plan: &Plan, from: Nanos) -> Plan {
    let mut plan = Plan { duration: plan.duration - from, ..plan.clone() };
    for client in &mut plan.clients {
        client.operations.retain(|operation| operation.at >= from);
        client.operations.iter_mut().for_each(|operation| operation.at = operation.at - from);
    }
    plan.faults.retain(|fault| fault.at + fault.lasts > from);
    for fault in &mut plan.faults {
        fault.lasts = (fault.at + fault.lasts).saturating_sub(fault.at.max(from));
        fault.at = fault.at.saturating_sub(from);
    }
    plan
}

/// How long trials wait for a cluster that does not recover. They take a late recovery for none, so the result of a
/// search has to fail with the whole overtime too.
pub(super) fn overtime_of_trials(plan: &Plan, failed: &Failed, goal: &Goal) -> Nanos {
    plan.overtime_to_show(goal.signature.property(), failed.evidence.time, &failed.execution)
}

/// The plan without a long wait for a cluster that does not recover, unless the violation needs that. It then checks
/// no property with a time limit.
pub(super) fn hurried(plan: &Plan, failed: &Failed, violated: Option<Property>) -> Plan {
    let healed = failed.execution.phases.healed.unwrap_or_default();
    let needed = failed.evidence.time.map_or(plan.recovery, |seen| seen.saturating_sub(healed));
    let recovery = needed * 2 + LEAST_RECOVERY;
    if violated.is_none_or(|it| it.definition().timed)
        || (recovery >= plan.recovery && plan.baseline.overtime.is_none())
    {
        return plan.clone();
    }
    let checks = plan.checks.iter().copied().filter(|it| !it.definition().timed).collect();
    let baseline = Baseline { startup: Nanos::ZERO, overtime: None, ..plan.baseline.clone() };
    Plan { recovery, checks, baseline, ..plan.clone() }
}

/// Undoes [`hurried`].
pub(super) fn unhurried(plan: &Plan, original: &Plan) -> Plan {
    let baseline = Baseline {
        startup: original.baseline.startup,
        overtime: original.baseline.overtime,
        ..plan.baseline.clone()
    };
    Plan { baseline, recovery: original.recovery, checks: original.checks.clone(), ..plan.clone() }
}

pub(super) fn shorten(search: &mut Search<'_>) {
    const SIXTEENTHS: [u64; 5] = [2, 4, 8, 12, 15];
    // Its steps would no longer say all that happens.
    if search.plan.is_derived_script() {
        return;
    }
    search.fixpoint(&|plan| {
        let lengths = SIXTEENTHS.iter().map(|part| plan.duration * *part / 16);
        let lengths = lengths.filter(|length| *length >= SHORT && plan.duration - *length >= SHORT);
        lengths.map(|length| until(plan, length)).collect()
    });
}

/// Removes pauses between operations and faults.
pub(super) fn compact(search: &mut Search<'_>) {
    search.fixpoint(&|plan| {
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
pub(super) fn moments(plan: &Plan) -> BTreeSet<Nanos> {
    let operations = plan.clients.iter().flat_map(|client| &client.operations);
    let operations = operations.map(|operation| operation.at);
    operations.chain(plan.faults.iter().map(|fault| fault.at)).collect()
}

/// Moves everything that begins at `from` or later.
fn earlier(plan: &Plan, from: Nanos, less: Nanos) -> Plan {
    let moved = |at: Nanos| if at >= from { at - less } else { at };
    let mut plan = plan.clone();
    for operation in plan.clients.iter_mut().flat_map(|client| &mut client.operations) {
        operation.at = moved(operation.at);
    }
    for fault in &mut plan.faults {
        fault.at = moved(fault.at);
    }
    plan.faults.sort_by_key(|fault| (fault.at, fault.draw));
    until(&plan, plan.duration - less)
}
