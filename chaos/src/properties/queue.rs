//! Work queues as they really are: a message stays until a consumer acknowledges it, and may be delivered
//! again until then. Few queues promise more, so order and single delivery are properties of their own.
//!
//! In a history without any `ack`, a `dequeue` removes its message.

use super::evidence::At;
use chaos_checker::{Event, Value};
use chaos_node::Nanos;
use chaos_property::{Definition, OVERLOADED, Operation, Run, Verdict, is_late};
use std::collections::BTreeMap;

pub(super) static DELIVERY: Definition = Definition {
    name: "queue-delivery",
    about: "a queue loses no message, and makes none up",
    demands: "Each message that a queue accepted must be delivered until a consumer acknowledges it. Each \
        message that it delivers must have been sent.",
    source: "",
    timed: true,
    check: |run| each(run, |queue| queue.made_up().or_else(|| queue.lost(run))),
};

pub(super) static ONCE: Definition = Definition {
    name: "queue-once",
    about: "no message is delivered again after a consumer acknowledged it",
    demands: "Only one consumer may finish a message, and then it must not be delivered again.",
    source: "",
    timed: false,
    check: |run| each(run, |queue| queue.duplicate()),
};

pub(super) static ORDER: Definition = Definition {
    name: "queue-order",
    about: "messages are first delivered in the order in which they were sent",
    demands: "A message must not be delivered while one that was accepted earlier has never been delivered.",
    source: "",
    timed: false,
    check: |run| each(run, |queue| queue.overtaken()),
};

#[derive(Default)]
struct Queue<'a> {
    messages: BTreeMap<&'a Value, Message<'a>>,
    /// The calls of dequeues with an unknown outcome, in order. Each may have taken one message.
    doubts: Vec<&'a Event>,
    last_dequeue: Option<Operation<'a>>,
    has_acks: bool,
}

#[derive(Default)]
struct Message<'a> {
    enqueue: Option<Operation<'a>>,
    /// In the order of their calls.
    deliveries: Vec<Operation<'a>>,
    /// Without those that certainly failed.
    acks: Vec<Operation<'a>>,
}

/// The worst verdict on any queue. `judge` returns `None` for a valid one.
fn each(run: &Run<'_>, judge: impl Fn(&Queue<'_>) -> Option<Verdict>) -> Verdict {
    let queues = queues(&run.timeline.operations);
    let is_used = |queue: &Queue<'_>| queue.accepted().next().is_some();
    let worst =
        queues.values().filter_map(judge).min_by_key(|it| !matches!(it, Verdict::Invalid(_)));
    worst.unwrap_or_else(|| match queues.values().any(is_used) {
        true => Verdict::Valid,
        false => Verdict::Unknown("no queue accepted a message".to_owned()),
    })
}

fn queues<'a>(operations: &[Operation<'a>]) -> BTreeMap<Value, Queue<'a>> {
    let has_acks = operations.iter().any(|operation| operation.call.f == "ack");
    let mut queues = BTreeMap::new();
    for &operation in operations {
        let new = || Queue { has_acks, ..Queue::default() };
        let queue: &mut Queue<'a> = queues.entry(operation.key()).or_insert_with(new);
        let argument = &operation.call.value;
        match (operation.call.f.as_str(), operation.ok()) {
            ("enqueue", _) => queue.messages.entry(argument).or_default().enqueue = Some(operation),
            _ if operation.failed() => {}
            ("ack", _) => queue.messages.entry(argument).or_default().acks.push(operation),
            ("dequeue", None) => queue.doubts.push(operation.call),
            ("dequeue", Some(end)) if !end.value.is_nil() => {
                queue.messages.entry(&end.value).or_default().deliveries.push(operation);
            }
            _ => {}
        }
        if operation.call.f == "dequeue" {
            queue.last_dequeue = Some(operation);
        }
    }
    queues
}

impl<'a> Queue<'a> {
    fn accepted(&self) -> impl Iterator<Item = (&Operation<'a>, &Message<'a>)> {
        let sent = self.messages.values().filter_map(|it| Some((it.enqueue.as_ref()?, it)));
        sent.filter(|(enqueue, _)| enqueue.ok().is_some())
    }

    /// The operations that may have removed a message.
    fn removals<'m>(&self, message: &'m Message<'a>) -> &'m [Operation<'a>] {
        if self.has_acks { &message.acks } else { &message.deliveries }
    }

    fn made_up(&self) -> Option<Verdict> {
        self.messages.iter().find_map(|(value, message)| {
            let delivery = message.deliveries.first()?;
            let got = format!("{} got {value} at {}", client(delivery), end(delivery));
            match message.enqueue.as_ref().filter(|enqueue| !delivery.is_before(enqueue)) {
                None => {
                    let summary = format!("{got}, which no client had sent to this queue");
                    Some(Verdict::contradicted("message-never-sent", summary, &[delivery]))
                }
                Some(enqueue) if enqueue.failed() => {
                    let summary = format!("{got} although the queue had refused it");
                    Some(Verdict::contradicted("refused-message", summary, &[enqueue, delivery]))
                }
                Some(_) => None,
            }
        })
    }

    fn lost(&self, run: &Run<'_>) -> Option<Verdict> {
        let missing: Vec<_> =
            self.accepted().filter(|(_, it)| self.removals(it).is_empty()).collect();
        let excused = if self.has_acks { 0 } else { self.doubts.len() };
        let lost = missing.len().checked_sub(excused).filter(|lost| *lost > 0)?;
        let (enqueue, message) = missing.iter().min_by_key(|(enqueue, _)| enqueue.call.index)?;
        let due = run.execution.phases.healed.map(|healed| healed + run.terms.recovery);
        let is_final = |last: &&Operation<'_>| {
            last.ok().zip(due).is_some_and(|(end, due)| end.value.is_nil() && end.time.0 >= due.0)
        };
        let Some(last) = self.last_dequeue.as_ref().filter(is_final) else {
            return Some(Verdict::Unknown("a queue could not be emptied at the end".to_owned()));
        };
        if is_late(run.execution, run.terms.recovery) {
            return Some(Verdict::Unknown(format!(
                "a message did not come in time, but {OVERLOADED}"
            )));
        }
        let (flaw, fate) = match message.deliveries.last() {
            None => ("message-lost", "was never delivered".to_owned()),
            Some(it) => (
                "not-delivered-again",
                format!("was never redelivered after {} left it unfinished", client(it)),
            ),
        };
        let summary = format!(
            "{} was accepted at {} and {fate}, but the queue was empty at {}; lost: {lost} of {}",
            enqueue.call.value,
            end(enqueue),
            end(last),
            self.accepted().count()
        );
        let story: Vec<_> =
            [*enqueue].into_iter().chain(message.deliveries.last()).chain([last]).collect();
        Some(Verdict::contradicted(flaw, summary, &story))
    }

    fn duplicate(&self) -> Option<Verdict> {
        self.messages.iter().find_map(|(value, message)| {
            let mut finished = self.removals(message).iter().filter(|it| it.ok().is_some());
            let first = finished.next()?;
            let again =
                message.deliveries.iter().find(|it| first.is_before(it)).or(finished.next())?;
            let summary = format!(
                "{} finished {value} at {}, but {} had it too at {}",
                client(first),
                end(first),
                client(again),
                end(again)
            );
            Some(Verdict::contradicted("delivered-twice", summary, &[first, again]))
        })
    }

    fn overtaken(&self) -> Option<Verdict> {
        let ended = |operation: &Operation<'_>| operation.end.map_or(u64::MAX, |end| end.index);
        let delivered =
            self.messages.values().filter_map(|it| it.enqueue.as_ref().zip(it.deliveries.first()));
        let mut delivered: Vec<_> = delivered.collect();
        delivered.sort_by_key(|(enqueue, _)| enqueue.call.index);
        // Of the messages from each one on, the one that was delivered first.
        let mut soonest = delivered.clone();
        for at in (1..soonest.len()).rev() {
            soonest[at - 1] = std::cmp::min_by_key(soonest[at - 1], soonest[at], |it| ended(it.1));
        }
        let overtaking = delivered.iter().filter_map(|&(enqueue, delivery)| {
            let later = delivered.partition_point(|(other, _)| !enqueue.is_before(other));
            let &(sent, early) = soonest.get(later)?;
            early.is_before(delivery).then_some([enqueue, sent, early, delivery])
        });
        let mut overtaking: Vec<_> = overtaking.collect();
        overtaking.sort_by_key(|[_, _, early, _]| ended(early));
        let mut doubts = self.doubts.iter().filter(|_| self.has_acks);
        let story @ [first, second, early, late] = overtaking
            .into_iter()
            .find(|[_, _, early, _]| doubts.next().is_none_or(|call| call.index > ended(early)))?;
        let summary = format!(
            "{} was delivered at {}, but {} only at {} although it had been accepted earlier",
            second.call.value,
            end(early),
            first.call.value,
            end(late)
        );
        Some(Verdict::contradicted("overtaken", summary, &story))
    }
}

fn client(operation: &Operation<'_>) -> String {
    format!("client {}", operation.call.process)
}

fn end(operation: &Operation<'_>) -> At {
    At(Nanos(operation.end.unwrap_or(operation.call).time.0))
}

#[cfg(test)]
mod tests {
    use super::{DELIVERY, ONCE, ORDER};
    use crate::properties::last_reads::tests::judged;
    use chaos_checker::{EventType, Value};
    use chaos_property::{Definition, Verdict};

    /// Judges steps that follow each other: `+a` enqueues, `-a` dequeues, `=a` acknowledges, and `-.` finds
    /// the queue empty. A `?` behind a step makes its outcome unknown, and a `!` makes it fail.
    fn verdict(property: &Definition, steps: &str) -> String {
        let verdict = judged(property, |clients| {
            for (at, step) in (5_000..).step_by(10).zip(steps.split(' ')) {
                let message = Value::from(Some(&step[1..2]).filter(|it| *it != "."));
                let (f, argument, result) = match &step[..1] {
                    "+" => ("enqueue", message, Value::Nil),
                    "-" => ("dequeue", Value::Nil, message),
                    _ => ("ack", message, Value::Nil),
                };
                let result = match &step[2..] {
                    "?" => Err(EventType::Info),
                    "!" => Err(EventType::Fail),
                    _ => Ok(result),
                };
                clients.did(0, (at, at + 5), (f, "q", argument), result);
            }
        });
        match verdict {
            Verdict::Valid => "valid".to_owned(),
            Verdict::Unknown(_) => "unknown".to_owned(),
            Verdict::Invalid(evidence) => evidence.flaw,
        }
    }

    #[test]
    fn each_property_tells_good_histories_from_bad_ones() {
        for (property, steps, wanted) in [
            (&DELIVERY, "+a +b? -a -a =a? -.", "valid"),
            (&DELIVERY, "+a +b -a =a -.", "message-lost"),
            (&DELIVERY, "+a +b -a =a -.? -.", "message-lost"),
            (&DELIVERY, "+a +b -a -.? -.", "valid"),
            (&DELIVERY, "+a +b -.? -.", "message-lost"),
            (&DELIVERY, "+a +b -a -b =b -.", "not-delivered-again"),
            (&DELIVERY, "+a +b -a =a -.!", "unknown"),
            (&DELIVERY, "-b +b", "message-never-sent"),
            (&DELIVERY, "+a! -a", "refused-message"),
            (&DELIVERY, "-.", "unknown"),
            (&ONCE, "+a -a -a =a? -a =a", "valid"),
            (&ONCE, "+a -a =a -a", "delivered-twice"),
            (&ONCE, "+a -a -a =a =a", "delivered-twice"),
            (&ONCE, "+a -a -a", "delivered-twice"),
            (&ORDER, "+a +b -a -b =b -a", "valid"),
            (&ORDER, "+a? +b -b -a", "valid"),
            (&ORDER, "+a +b -b -a", "overtaken"),
            (&ORDER, "+a +b -.? -b =b -a", "valid"),
            (&ORDER, "+a +b -b =b -.? -a", "overtaken"),
            (&ORDER, "+a +b +c -.? -c =c -a -b", "overtaken"),
        ] {
            assert_eq!(verdict(property, steps), wanted, "{}: {steps}", property.name);
        }
    }
}
