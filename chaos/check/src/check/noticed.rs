//! Whether the cluster or its clients noticed any fault. A pause that is shorter than every timeout takes effect,
//! but exercises no code that handles failures.

use chaos_checker::{Event, EventType, Value};
use chaos_client::Completion;
use chaos_node::{Nanos, Observation, Role};
use chaos_plan::faults::before_drill;
use chaos_plan::plan::Plan;
use chaos_property::{Execution, FaultRecord, Operation, Timeline};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Whether a request failed or was retried, or a leader was elected, during the faults. A final test with nodes down (a
/// drill) does not count. `None` if no fault took effect, or the run has only a drill, no clients or a user's script.
pub fn noticed(plan: &Plan, execution: &Execution) -> Option<bool> {
    let (faults, drill) = execution.faults.split_at(before_drill(execution).len());
    let has_effect = |fault: &&FaultRecord| fault.effect.is_some();
    let is_telling =
        !plan.has_written_steps() && !plan.target.is_clientless() && !faults.is_empty();
    let effective = execution.faults.iter().filter(has_effect);
    let first = effective.filter_map(|fault| fault.applied).min().filter(|_| is_telling)?;
    let during = first..drill.first().map_or(Nanos(u64::MAX), |fault| fault.attempted);
    let mut later = execution.trace.iter().filter(|traced| during.contains(&traced.time));
    let reacted = later.any(|traced| match &traced.observation {
        Observation::Role { role, .. } => *role == Role::Leader,
        Observation::Note { topic, .. } => topic == Completion::RETRY,
        _ => false,
    });
    // Where each node responds from its own state, no request fails, so a partition longer than the timeout counts.
    let is_long_cut = |fault: &FaultRecord| {
        let until = fault.ended.unwrap_or(execution.phases.end);
        !fault.cut.is_empty()
            && fault.applied.is_some_and(|from| from + plan.load.policy.timeouts.attempt <= until)
    };
    Some(
        reacted
            || (plan.reads_each_node() && faults.iter().filter(has_effect).any(is_long_cut))
            || has_delayed_work(execution, first)
            || has_failed_request(&execution.history, &during)
            || has_slow_request(execution, &during, plan.load.policy.timeouts.attempt),
    )
}

/// Whether the first operation that outlasted the timeout of an attempt ended `during` the faults. That shows a retried
/// read, which the history does not record.
fn has_slow_request(execution: &Execution, during: &Range<Nanos>, attempt: Nanos) -> bool {
    let end_if_slow = |operation: &Operation<'_>| {
        let end = operation.end?.time.0;
        (end.saturating_sub(operation.call.time.0) >= attempt.0).then_some(Nanos(end))
    };
    let first = Timeline::of(execution).operations.iter().filter_map(end_if_slow).min();
    first.is_some_and(|end| during.contains(&end))
}

/// Whether a submitted job stayed undone twice as long as any job took before the faults, which suggests a redelivery.
fn has_delayed_work(execution: &Execution, first_fault: Nanos) -> bool {
    let (mut submitted, mut usual, mut longest) = (BTreeMap::new(), None, 0);
    for operation in Timeline::of(execution).operations {
        let (call, Some(end)) = (operation.call, operation.ok()) else { continue };
        if call.f == "submit" {
            submitted.insert(&call.value, call.time.0);
        } else if end.value != Value::Bool(true) {
            longest = longest.max(submitted.get(&call.value).map_or(0, |at| call.time.0 - at));
        } else if let Some(at) = submitted.remove(&call.value)
            && end.time.0 < first_fault.0
        {
            usual = usual.max(Some(end.time.0 - at));
        }
    }
    longest > usual.map_or(Nanos::from_secs(1).0, |it| 2 * it)
}

/// Whether a request failed `during` the faults. A refusal also seen before them, such as "out of stock", is ignored.
fn has_failed_request(history: &[Event], during: &Range<Nanos>) -> bool {
    let (before, after) =
        history.split_at(history.partition_point(|event| event.time.0 < during.start.0));
    let usual: BTreeSet<_> = before.iter().filter_map(refusal).collect();
    let is_new = |reason: String| !usual.contains(&reason);
    let mut events = after.iter().take_while(|event| event.time.0 < during.end.0);
    events.any(|event| event.kind == EventType::Info || refusal(event).is_some_and(is_new))
}

/// The reason of a definite failure, without the numbers that differ each time.
fn refusal(event: &Event) -> Option<String> {
    let reason = event.error.as_deref().unwrap_or_default();
    (event.kind == EventType::Fail).then(|| reason.replace(|c: char| c.is_ascii_digit(), ""))
}
