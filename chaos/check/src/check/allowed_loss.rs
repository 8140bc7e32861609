//! Checks a system that promises less than durability. An operation that it may have lost gets an unknown outcome, and
//! the usual property decides the rest.

use crate::check::anomaly::corrupt_read;
use chaos_checker::{EventType, Value};
use chaos_client::INITIAL_STATE;
use chaos_node::Nanos;
use chaos_plan::facts::Recorded;
use chaos_plan::faults::{Outage, kill, outage, power_cut, wipe};
use chaos_plan::plan::{AllowedLoss, Plan, Property};
use chaos_property::{Execution, FaultRecord, Operation, Timeline};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// The execution as this property must see it.
pub(crate) fn apply<'a>(
    plan: &Plan,
    property: Property,
    execution: &'a Recorded,
) -> Cow<'a, Recorded> {
    let Some(loss) = plan.allowed_loss.filter(|loss| loss.weakens(property)) else {
        return Cow::Borrowed(execution);
    };
    let mut execution = execution.clone();
    match loss {
        AllowedLoss::Recent(window) => doubt_recent(&mut execution, &plan.model, window),
        AllowedLoss::Messages => {
            let owed = owed_messages(&execution).0;
            doubt(&mut execution, |operation| {
                is_sent(operation) && !owed.contains(&operation.call.value)
            });
        }
    }
    Cow::Owned(execution)
}

/// Whether a queue that may lose messages has shown that it works after the faults.
pub fn has_delivered(execution: &Execution) -> bool {
    owed_messages(execution).1
}

fn doubt(execution: &mut Execution, may_be_lost: impl Fn(&Operation<'_>) -> bool) {
    let operations = Timeline::of(execution).operations.into_iter().filter(may_be_lost);
    let mut arguments: BTreeMap<u64, Value> = operations
        .filter_map(|operation| Some((operation.ok()?.index, operation.call.value.clone())))
        .collect();
    for event in &mut execution.history {
        if let Some(argument) = arguments.remove(&event.index)
            && event.node.as_deref() != Some(INITIAL_STATE)
        {
            (event.kind, event.value) = (EventType::Info, argument);
        }
    }
}

/// Reads count too, because they may have seen a write that was then lost. No loss explains a value that nobody wrote.
pub(super) fn doubt_recent(execution: &mut Execution, model: &str, window: Nanos) {
    let mut spans = Vec::new();
    for crash in execution.faults.iter().filter(|fault| outage(fault) == Some(Outage::Killed)) {
        let Some(time) = crash.applied else { continue };
        // The victim of a graceful shutdown exits at an unknown time.
        let is_sudden =
            [kill::KIND.name, power_cut::KIND.name, wipe::KIND.name].contains(&crash.kind.as_str());
        let end = if is_sudden { time } else { crash.ended.unwrap_or(Nanos::MAX) };
        spans.push((start_of(window, time, crash, &execution.faults), end));
    }
    let corrupt = corrupt_read(model, execution).map(|read| read.call.index);
    doubt(execution, |operation| {
        let (call, end) = (operation.call.time.0, operation.end.unwrap_or(operation.call).time.0);
        Some(operation.call.index) != corrupt
            && spans.iter().any(|(from, to)| from.0 <= end && call <= to.0)
    });
}

/// A node that is paused, cut off or without a disk cannot flush, so the time of its other faults does not count.
fn start_of(window: Nanos, time: Nanos, crash: &FaultRecord, faults: &[FaultRecord]) -> Nanos {
    let hinders = |fault: &&FaultRecord| {
        outage(fault) != Some(Outage::Killed)
            && (!fault.cut.is_empty()
                || fault.victims.iter().any(|node| crash.victims.contains(node)))
    };
    let mut spans: Vec<_> = faults
        .iter()
        .filter(hinders)
        .filter_map(|fault| Some((fault.ended.unwrap_or(time), fault.applied?)))
        .collect();
    spans.sort_unstable();
    let (mut time, mut left) = (time, window);
    for (to, from) in spans.into_iter().rev() {
        let healthy = time.saturating_sub(to);
        if healthy >= left {
            break;
        }
        (time, left) = (time.min(from), left - healthy);
    }
    time.saturating_sub(left)
}

fn is_sent(operation: &Operation<'_>) -> bool {
    ["enqueue", "submit"].contains(&operation.call.f.as_str()) && operation.ok().is_some()
}

/// Of the messages that were sent after the faults, those that arrived, or else all. Also returns whether any arrived.
fn owed_messages(execution: &Execution) -> (BTreeSet<Value>, bool) {
    let (operations, healed) =
        (Timeline::of(execution).operations, execution.phases.healed.unwrap_or_default());
    let mut sent = Vec::from_iter(operations.iter().filter(|operation| is_sent(operation)));
    // A workload without faults sends none at its end.
    if sent.last().is_some_and(|last| last.call.time.0 >= healed.0) {
        sent.retain(|operation| operation.call.time.0 >= healed.0);
    }
    let has_acks = operations.iter().any(|operation| operation.call.f == "ack");
    let arrival =
        |operation: &Operation<'_>| match (operation.call.f.as_str(), &operation.ok()?.value) {
            ("ack", _) | ("confirm", Value::Bool(true)) => Some(operation.call.value.clone()),
            ("dequeue", message) if !has_acks => Some(message.clone()),
            _ => None,
        };
    let sent: BTreeSet<_> = sent.iter().map(|operation| operation.call.value.clone()).collect();
    let arrived: BTreeSet<_> =
        operations.iter().filter_map(arrival).filter(|message| sent.contains(message)).collect();
    if arrived.is_empty() { (sent, false) } else { (arrived, true) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::fault;

    #[test]
    fn only_the_healthy_time_of_the_victim_counts() {
        let (crash, at) = (fault("kill", (1000, 1100), &[1], &[]), Nanos::from_millis);
        for (kind, span, victim, start) in [
            ("pause", (100, 700), 1, 800),
            ("pause", (500, 900), 1, 400),
            ("pause", (500, 1200), 1, 300),
            ("pause", (1100, 1200), 1, 800),
            ("pause", (500, 900), 2, 800),
            ("kill", (500, 900), 1, 800),
        ] {
            let faults = [fault(kind, span, &[victim], &[])];
            assert_eq!(start_of(at(200), at(1000), &crash, &faults), at(start), "{kind} {span:?}");
        }
    }

    #[test]
    fn a_crash_may_lose_only_the_stated_time() {
        use crate::check::{Status, check};
        use crate::testing::{fault, history};
        use chaos_node::Nanos;
        use chaos_plan::plan::AllowedLoss;
        for (window, killed, status) in [
            (None, 2100, Status::Invalid),
            (Some(200), 2100, Status::Valid),
            (Some(200), 2500, Status::Invalid),
        ] {
            let (mut plan, mut execution) = history("kv", "put=a put=b get=a");
            plan.allowed_loss = window.map(Nanos::from_millis).map(AllowedLoss::Recent);
            execution.nodes = vec![Default::default()];
            execution.faults = vec![fault("kill", (killed, killed + 100), &[1], &[])];
            let outcomes = check(&plan, &execution.into(), &Default::default());
            assert_eq!(Status::of(&outcomes), status, "{window:?}, {killed}");
        }
    }
}
