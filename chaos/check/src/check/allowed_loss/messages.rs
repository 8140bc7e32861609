//! `at_most_once`: any message or job may be lost, but none is made up or delivered twice. Of the messages that are
//! sent after the faults, several must arrive, and at least one in each queue.
//!
//! The usual properties check this, on a history in which each send that may be lost has an unknown outcome.

use super::Excused;
use chaos_checker::{EventType, Value};
use chaos_plan::facts::Recorded;
use chaos_plan::plan::{AllowedLoss, Plan, Property};
use chaos_property::{Execution, Operation, Timeline};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

struct Message<'a> {
    send: Operation<'a>,
    follows_faults: bool,
    has_arrived: bool,
}

/// The execution with an unknown outcome for each send that may be lost, if `at_most_once` weakens this property.
pub(crate) fn apply<'a>(
    plan: &Plan,
    property: Property,
    execution: &'a Recorded,
) -> Cow<'a, Recorded> {
    if plan.oracle.allowed_loss != Some(AllowedLoss::Messages)
        || !AllowedLoss::Messages.weakens(property)
    {
        return Cow::Borrowed(execution);
    }
    let (mut optional, messages) = (BTreeMap::new(), sent(execution));
    let working = working_queues(plan, &messages);
    for Message { send, follows_faults, has_arrived } in messages {
        // A plan without a baseline sends no extra messages after the faults, so one working queue must suffice.
        let works = working.contains(&send.key())
            || (plan.baseline.operations.is_empty() && !working.is_empty());
        if !follows_faults || (works && !has_arrived) {
            optional.extend(send.ok().map(|end| (end.index, send.call.value.clone())));
        }
    }
    let mut execution = execution.clone();
    for event in &mut execution.history {
        if let Some(argument) = optional.remove(&event.index) {
            (event.kind, event.value) = (EventType::Info, argument);
        }
    }
    Cow::Owned(execution)
}

/// The queues that have delivered after the faults. Empty if under `streak` messages arrived and over `streak` did not.
fn working_queues(plan: &Plan, messages: &[Message<'_>]) -> BTreeSet<Value> {
    let recent = messages.iter().filter(|message| message.follows_faults);
    let (arrived, lost): (Vec<_>, Vec<_>) = recent.partition(|message| message.has_arrived);
    let streak = plan.baseline.streak as usize;
    if arrived.len() < streak
        && lost.iter().filter(|message| message.send.ok().is_some()).count() > streak
    {
        return BTreeSet::new();
    }
    arrived.iter().map(|message| message.send.key()).collect()
}

pub(super) fn excused(execution: &Execution) -> Excused {
    // `missing` counts each recovered queue's losses since its last delivery. They count only once another arrives.
    let (mut all, mut missing, mut without_fault) = (sent(execution), BTreeMap::new(), 0);
    all.retain(|message| message.send.ok().is_some());
    for message in all.iter().filter(|message| message.follows_faults) {
        if message.has_arrived {
            without_fault += missing.insert(message.send.key(), 0).unwrap_or(0);
        } else if let Some(count) = missing.get_mut(&message.send.key()) {
            *count += 1;
        }
    }
    let excused = all.iter().filter(|message| !message.has_arrived).count() as u64;
    Excused {
        promise: AllowedLoss::Messages,
        acknowledged: all.len() as u64,
        excused,
        without_fault,
    }
}

/// All messages and jobs that clients sent, in the order of their calls and whatever their outcome.
fn sent(execution: &Execution) -> Vec<Message<'_>> {
    let mut operations = Timeline::of(execution).operations;
    let has_acks = operations.iter().any(|operation| operation.call.f == "ack");
    let arrival =
        |operation: &Operation<'_>| match (operation.call.f.as_str(), &operation.ok()?.value) {
            ("ack", _) | ("confirm", Value::Bool(true)) => Some(operation.call.value.clone()),
            ("dequeue", message) if !has_acks => Some(message.clone()),
            _ => None,
        };
    let arrived: BTreeSet<_> = operations.iter().filter_map(arrival).collect();
    operations.retain(|send| ["enqueue", "submit"].contains(&&*send.call.f));
    // If no send succeeded after the faults, as in a workload without faults, all sends count as after them.
    let last = operations.iter().rfind(|send| send.ok().is_some());
    let last = last.map_or(0, |send| send.call.time.0);
    let healed = execution.phases.healed.filter(|healed| healed.0 <= last).unwrap_or_default();
    Vec::from_iter(operations.into_iter().map(|send| Message {
        send,
        follows_faults: send.call.time.0 >= healed.0,
        has_arrived: arrived.contains(&send.call.value),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::{Status, check};
    use crate::testing::{Clients, plan};
    use chaos_node::Nanos;

    /// Two messages precede the end of the faults, three follow it, and nobody sends the sixth.
    #[test]
    fn each_number_of_deliveries_gets_the_verdict_of_the_definition() {
        let checks = vec![Property::QUEUE_DELIVERY, Property::QUEUE_ONCE];
        let plan = plan()
            .with_checks(checks)
            .edited(|new| new.oracle.allowed_loss = Some(AllowedLoss::Messages));
        for number in 0..3_u64.pow(6) {
            let counts = [0, 1, 2, 3, 4, 5].map(|digit| number / 3_u64.pow(digit) % 3);
            let mut execution = Clients::execution(|clients| {
                for (index, count) in (0..).zip(counts) {
                    let (message, at) = (Value::from(format!("m{index}")), index * 1000);
                    if index < 5 {
                        let send = ("enqueue", "q", message.clone());
                        clients.did(0, (at, at + 1), send, Ok(Value::Nil));
                    }
                    for at in (1..=count).map(|copy| at + 10 * copy) {
                        let receive = ("dequeue", "q", Value::Nil);
                        clients.did(0, (at, at + 1), receive, Ok(message.clone()));
                    }
                }
                clients.did(0, (99_000, 99_001), ("dequeue", "q", Value::Nil), Ok(Value::Nil));
            });
            let phases = &mut execution.phases;
            (phases.healed, phases.end) = (Some(Nanos::from_millis(1500)), Nanos::from_secs(100));
            phases.recovered = phases.healed;
            let gaps = u64::from(matches!(counts[2..5], [1 | 2, 0, 1 | 2]));
            assert_eq!(excused(&execution).without_fault, gaps, "{counts:?}");
            let holds = !counts.contains(&2) && counts[5] == 0 && counts[2..5].contains(&1);
            let status = Status::of(&check(&plan, &execution.into(), &Default::default()));
            assert_eq!(status, if holds { Status::Valid } else { Status::Invalid }, "{counts:?}");
        }
    }
}
