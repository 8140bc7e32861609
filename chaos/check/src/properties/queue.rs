//! Work queues as they really are: a message stays until a consumer acknowledges it, and may be delivered
//! again until then. Few queues promise more, so order and single delivery are properties of their own.
//!
//! In a history without any `ack`, a `dequeue` removes its message. One with an unknown outcome may
//! [excuse](super::excuses) the loss of one message.

use super::excuses::Excuses;
use super::flaws::{ranked, worst};
use chaos_checker::Value;
use chaos_consensus::evidence::At;
use chaos_node::Nanos;
use chaos_plan::facts::{Recorded, RecordedRun, stored};
use chaos_plan::plan::Plan;
use chaos_property::{Definition, Operation, Run, Timeline, Verdict};
use std::collections::BTreeMap;

pub(crate) static DELIVERY: Definition = Definition {
    name: "queue-delivery",
    about: "a queue loses no message, and makes none up",
    demands: "Each message that a queue accepted must be delivered until a consumer acknowledges it. Each \
        message that it delivers must have been sent.",
    source: "",
    timed: true,
    check: |run| stored::with_facts(run, |run| worst(delivery(run))),
};

pub(crate) static ONCE: Definition = Definition {
    name: "queue-once",
    about: "no message is delivered again after a consumer acknowledged it",
    demands: "Only one consumer may acknowledge a message, which must not be redelivered afterwards.",
    source: "",
    timed: false,
    check: |run| worst(each(run, |queue| queue.duplicate(queue.has_acks))),
};

pub(crate) static ORDER: Definition = Definition {
    name: "queue-order",
    about: "messages are first delivered in the order in which they were sent",
    demands: "A message must not be delivered while one that was accepted earlier has never been delivered.",
    source: "",
    timed: false,
    check: |run| stored::with_facts(run, order),
};

#[derive(Default)]
struct Queue<'a> {
    messages: BTreeMap<&'a Value, Message<'a>>,
    /// The dequeues with an unknown outcome.
    doubts: Vec<Operation<'a>>,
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

/// The accepted messages that no consumer finished.
struct Missing<'q, 'a> {
    /// With their enqueues, in the order of those.
    lost: Vec<(&'q Operation<'a>, &'q Message<'a>)>,
    /// How many more may have gone to dequeues with an unknown outcome.
    excused: usize,
}

/// How many accepted messages were never delivered, and do not violate `queue-delivery` only because a dequeue with an
/// unknown outcome may have taken them.
pub fn excused_losses(plan: &Plan, execution: &Recorded) -> u64 {
    if plan.oracle.allowed_loss.is_some()
        || plan.oracle.checks.iter().all(|property| property.name() != DELIVERY.name)
    {
        return 0;
    }
    let queues = queues(&Timeline::of(execution).operations);
    queues.values().map(|queue| queue.missing(execution).excused as u64).sum()
}

pub(crate) fn delivery(run: &RecordedRun<'_>) -> Vec<Verdict> {
    each(run, |queue| [queue.lost(run), queue.made_up()].concat())
}

/// Not even a message that its consumer left unfinished may come again.
pub(crate) fn at_most_once(run: &Run<'_>) -> Verdict {
    worst(each(run, |queue| queue.duplicate(false)))
}

pub(crate) fn order(run: &RecordedRun<'_>) -> Verdict {
    worst(each(run, |queue| queue.overtaken(run.execution)))
}

/// The verdicts on all queues, the worst first. `judge` returns none for a valid queue.
fn each<V: IntoIterator<Item = Verdict>>(
    run: &Run<'_>,
    judge: impl Fn(&Queue<'_>) -> V,
) -> Vec<Verdict> {
    let queues = queues(&run.timeline.operations);
    let is_used = queues.values().any(|queue| queue.accepted().next().is_some());
    let unused = (!is_used).then(|| Verdict::Unknown("no queue accepted a message".to_owned()));
    ranked(queues.values().flat_map(judge).chain(unused))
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
            ("dequeue", None) => queue.doubts.push(operation),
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

    fn made_up(&self) -> Vec<Verdict> {
        ranked(self.messages.iter().filter_map(|(value, message)| {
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
        }))
    }

    fn missing(&self, execution: &Recorded) -> Missing<'_, 'a> {
        let mut lost: Vec<_> =
            self.accepted().filter(|(_, it)| self.removals(it).is_empty()).collect();
        lost.sort_by_key(|(enqueue, _)| enqueue.call.index);
        let all = lost.len();
        if !self.has_acks && all > 0 {
            let mut excuses = Excuses::new(&self.doubts, execution);
            lost.retain(|(enqueue, _)| !excuses.take(enqueue.call, u64::MAX));
        }
        Missing { excused: all - lost.len(), lost }
    }

    /// The first message that was never delivered, and the first that was not delivered again.
    fn lost(&self, run: &RecordedRun<'_>) -> Vec<Verdict> {
        let missing = self.missing(run.execution);
        let first = |was_delivered: bool| {
            let mut lost = missing.lost.iter();
            let (enqueue, message) =
                lost.find(|(_, message)| message.deliveries.is_empty() != was_delivered)?;
            Some(self.loss(run, enqueue, message, &missing))
        };
        [false, true].into_iter().filter_map(first).collect()
    }

    fn loss(
        &self,
        run: &RecordedRun<'_>,
        enqueue: &Operation<'a>,
        message: &Message<'a>,
        Missing { lost, excused }: &Missing<'_, 'a>,
    ) -> Verdict {
        let due = run.execution.phases.healed.map(|healed| healed + run.terms.recovery);
        let is_final = |last: &&Operation<'_>| {
            last.ok().zip(due).is_some_and(|(end, due)| end.value.is_nil() && end.time.0 >= due.0)
        };
        let Some(last) = self.last_dequeue.as_ref().filter(is_final) else {
            return Verdict::Unknown("a queue could not be emptied at the end".to_owned());
        };
        let (flaw, fate) = match message.deliveries.last() {
            None => ("message-lost", "was never delivered".to_owned()),
            Some(it) => (
                "not-delivered-again",
                format!("was never redelivered after {} left it unfinished", client(it)),
            ),
        };
        let more = match excused {
            0 => String::new(),
            _ => format!(", and {excused} more that indeterminate dequeues may have taken"),
        };
        let summary = format!(
            "{} was accepted at {} and {fate}, but the queue was empty at {}; lost: {} of {}{more}",
            enqueue.call.value,
            end(enqueue),
            end(last),
            lost.len(),
            self.accepted().count()
        );
        let story: Vec<_> =
            [enqueue].into_iter().chain(message.deliveries.last()).chain([last]).collect();
        Verdict::contradicted(flaw, summary, &story)
    }

    fn duplicate(&self, may_redeliver: bool) -> Option<Verdict> {
        self.messages.iter().find_map(|(value, message)| {
            let removals = if may_redeliver { &message.acks } else { &message.deliveries };
            let mut finished = removals.iter().filter(|it| it.ok().is_some());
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

    fn overtaken(&self, execution: &Recorded) -> Option<Verdict> {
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
        if overtaking.is_empty() {
            return None;
        }
        let mut excuses = Excuses::new(if self.has_acks { &self.doubts } else { &[] }, execution);
        let story @ [first, second, early, late] = overtaking
            .into_iter()
            .find(|[first, _, early, _]| !excuses.take(first.call, ended(early)))?;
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
    use super::{DELIVERY, ONCE, ORDER, excused_losses};
    use crate::testing::{Clients, fault, invalid, is_valid, judge, plan};
    use chaos_checker::{EventType, Value};
    use chaos_node::Nanos;
    use chaos_plan::facts::Recorded;
    use chaos_plan::facts::notes::{self, Exchange, Note};

    use chaos_property::{Definition, Execution, NodeRecord, Verdict};

    /// HTTP requests that follow each other: `+a` enqueues, `-a` dequeues, `=a` acknowledges, and `-.` finds
    /// the queue empty. A `?` behind a step makes its outcome unknown, and a `!` makes it fail. A word is a fault
    /// of the only node.
    fn execution(steps: &str) -> Recorded {
        let mut faults = Vec::new();
        let mut execution = Clients::execution(|clients| {
            for (at, step) in (5_000..).step_by(10).zip(steps.split(' ')) {
                if step.starts_with(char::is_alphabetic) {
                    faults.push(fault(step, (at, at + 5), &[1], &[]));
                    continue;
                }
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
        let exchange =
            |event| Note::Exchange(Exchange { event, request: String::new(), response: None });
        let exchanges: Vec<_> = execution.history.iter().map(|it| exchange(it.index)).collect();
        execution.phases.healed = Some(Nanos::from_secs(1));
        let execution = Execution { faults, nodes: vec![NodeRecord::default()], ..execution };
        Recorded { execution, ..notes::execution(&exchanges) }
    }

    fn verdict(property: &'static Definition, steps: &str) -> String {
        match judge(property, &plan(), &execution(steps)) {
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
            (&DELIVERY, "+a +b +c -a -c =c -.", "message-lost"),
            (&DELIVERY, "+a +b -x -a =a -.", "message-lost"),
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

    #[test]
    fn a_dequeue_excuses_only_a_message_that_it_could_have_taken() {
        for (property, steps, wanted) in [
            (&DELIVERY, "+a -.! -.", "message-lost"),
            (&DELIVERY, "+a -.? kill -.", "valid"),
            (&DELIVERY, "-.? kill +a -.", "message-lost"),
            (&DELIVERY, "-.? pause +a -.", "valid"),
            (&DELIVERY, "+a -.? power-cut +b -.? -.", "valid"),
            (&DELIVERY, "+a -.? -.? power-cut +b -.", "message-lost"),
            (&ORDER, "-.? +a +b -b =b -a", "valid"),
            (&ORDER, "-.? kill +a +b -b =b -a", "overtaken"),
        ] {
            assert_eq!(verdict(property, steps), wanted, "{}: {steps}", property.name);
        }
    }

    #[test]
    fn a_dequeue_may_survive_a_kill_at_another_node_or_in_a_client_program() {
        let lost = execution("-.? kill +a -.");
        let nodes = vec![NodeRecord::default(); 2];
        let execution = Execution { nodes, ..lost.execution.clone() };
        is_valid(&judge(&DELIVERY, &plan(), &Recorded { execution, ..lost.clone() }));
        is_valid(&judge(&DELIVERY, &plan(), &lost.execution));
    }

    #[test]
    fn excused_losses_are_counted() {
        let plan = plan().with_checks(serde_json::from_str(r#"["queue-delivery"]"#).unwrap());
        let count = |steps| excused_losses(&plan, &execution(steps));
        assert_eq!(count("+a -.? -a -."), 0);
        assert_eq!(count("+a +b -.? -.? -.? -."), 2);
        assert_eq!(count("+a +b -a =a -.? -."), 0);
        let summary = invalid(judge(&DELIVERY, &plan, &execution("+a +b -.? -."))).summary;
        assert!(
            summary
                .ends_with("lost: 1 of 2, and 1 more that indeterminate dequeues may have taken")
        );
    }
}
