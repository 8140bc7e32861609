//! Whether the cluster or its clients noticed any fault. A pause that is shorter than every timeout takes effect,
//! but exercises no code that handles failures.

use crate::client::Completion;
use crate::plan::Plan;
use chaos_checker::{Event, EventType};
use chaos_node::{Nanos, Observation, Role};
use chaos_property::{Execution, Operation, Timeline};
use std::collections::BTreeSet;

/// What a summary says if no run noticed a fault.
pub const UNNOTICED: &str = "no fault caused a failed request, a retry or a leader change, so failure handling \
    was not tested. Set `lasts` of a fault above the system's timeouts, and `duration` above that";

/// Whether a request failed or was retried, or a leader was elected, from the first fault on. None if no fault
/// took effect, if there are no clients, or if a script says itself what must be seen.
pub fn noticed(plan: &Plan, execution: &Execution) -> Option<bool> {
    let effective = execution.faults.iter().filter(|fault| fault.effect.is_some());
    let is_telling = plan.script.is_empty() && !plan.target.is_clientless();
    let first = effective.filter_map(|fault| fault.applied).min().filter(|_| is_telling)?;
    let mut later = execution.trace.iter().filter(|traced| traced.time >= first);
    let reacted = later.any(|traced| match &traced.observation {
        Observation::Role { role, .. } => *role == Role::Leader,
        Observation::Note { topic, .. } => topic == Completion::RETRY,
        _ => false,
    });
    // Nodes that respond from their own state fail no request during a partition.
    let has_diverged = plan.read_each_node
        && execution.faults.iter().any(|fault| fault.effect.is_some() && !fault.cut.is_empty());
    let has_timed_out = || has_slow_request(execution, first, plan.timeouts.attempt);
    Some(
        reacted || has_diverged || has_failed_request(&execution.history, first) || has_timed_out(),
    )
}

/// The history does not show the retry of a read, but it takes longer than an attempt. A server that is so slow
/// without faults has longer timeouts.
fn has_slow_request(execution: &Execution, since: Nanos, attempt: Nanos) -> bool {
    let end_if_slow = |operation: &Operation<'_>| {
        let end = operation.end?.time.0;
        (end.saturating_sub(operation.call.time.0) >= attempt.0).then_some(end)
    };
    let first = Timeline::of(execution).operations.iter().filter_map(end_if_slow).min();
    first.is_some_and(|end| end >= since.0)
}

/// A node that refuses a request by the rules of its API, such as a sale without stock, does so without faults, too.
fn has_failed_request(history: &[Event], since: Nanos) -> bool {
    let (before, after) = history.split_at(history.partition_point(|event| event.time.0 < since.0));
    let usual: BTreeSet<_> = before.iter().filter_map(refusal).collect();
    let is_new = |reason: String| !usual.contains(&reason);
    after.iter().any(|event| event.kind == EventType::Info || refusal(event).is_some_and(is_new))
}

/// The reason of a definite failure, without the numbers that differ each time.
fn refusal(event: &Event) -> Option<String> {
    let reason = event.error.as_deref().unwrap_or_default();
    (event.kind == EventType::Fail).then(|| reason.replace(|c: char| c.is_ascii_digit(), ""))
}

#[cfg(test)]
mod tests {
    use super::noticed;
    use crate::plan::Plan;
    use crate::targets::Targets;
    use crate::workload::{draw, load};
    use crate::world::sim::execute;

    fn plan(faults: &str) -> Plan {
        let text =
            format!("target: raft\nswarm: false\ndrill: false\nduration: 1s\nfaults: [{faults}]");
        draw::plan(&load("w.yaml", &text, &Targets::own()).unwrap(), 1)
    }

    fn with(faults: &str) -> Option<bool> {
        let plan = plan(faults);
        noticed(&plan, &execute(&plan, &Targets::own()))
    }

    #[test]
    fn a_partition_tests_nodes_that_respond_from_their_own_state() {
        let plan = plan("partition: { every: 100ms, lasts: 60ms }");
        let mut execution = execute(&plan, &Targets::own());
        (execution.history, execution.trace) = (Vec::new(), Vec::new());
        assert_eq!(noticed(&plan, &execution), Some(false));
        assert_eq!(noticed(&Plan { read_each_node: true, ..plan }, &execution), Some(true));
    }

    #[test]
    fn only_a_fault_that_outlasts_a_timeout_is_noticed() {
        assert_eq!(with(""), None);
        assert_eq!(with("pause: { victims: [leader], every: 200ms, lasts: 2ms }"), Some(false));
        assert_eq!(with("pause: { victims: [leader], every: 200ms, lasts: 600ms }"), Some(true));
    }
}
