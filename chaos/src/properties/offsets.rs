//! Logs with offsets, as Kafka has them: each message has one offset of its own, consumers get messages in
//! the order of offsets and skip none, and in the end every node has every acknowledged message.
//!
//! A read has the value `[from, [[offset, message], …]]`. Offsets may have gaps, so one is known only if a
//! client has seen it.

use super::evidence::At;
use super::evidence::listed;
use super::last_reads::{LastReads, last_reads};
use chaos_checker::Value;
use chaos_node::Nanos;
use chaos_property::{Definition, Operation, Run, Timeline, Verdict};
use rustc_hash::FxHashMap;
use std::collections::BTreeMap;

pub(super) static PROPERTY: Definition = Definition {
    name: "offsets",
    about: "each message of a log has one offset, and no consumer misses any",
    demands: "Each message must have one offset, and each offset one message. A consumer must get messages in \
        the order of their offsets, without skipping any. Once faults are over, each node must have every \
        acknowledged message.",
    source: "Maelstrom, kafka",
    timed: true,
    check,
};

/// What clients know of a log: the first operation that showed each offset, with its message.
type Log<'a> = BTreeMap<i64, (&'a Value, Operation<'a>)>;
type Logs<'a> = BTreeMap<Value, Log<'a>>;

fn check(run: &Run<'_>) -> Verdict {
    let logs = match logs(run.timeline) {
        Ok(logs) if logs.is_empty() => {
            return Verdict::Unknown("no client sent or read a message".to_owned());
        }
        Ok(logs) => logs,
        Err(refuted) => return refuted,
    };
    let order = out_of_order(run.timeline).or_else(|| committed_too_far(run.timeline));
    if let Some(refuted) = order.or_else(|| sent_backwards(run.timeline)) {
        return refuted;
    }
    let last = last_reads(run);
    let lost = last.as_ref().ok().and_then(|last| lost(&logs, last));
    match (lost.or_else(|| skipped(run.timeline, &logs)), last) {
        (Some(refuted), _) => refuted,
        (None, Ok(_)) => Verdict::Valid,
        (None, Err(reason)) => Verdict::Unknown(reason),
    }
}

/// The answer to a read: where it begins, and the messages with their offsets.
struct Answer<'a> {
    from: i64,
    messages: Vec<(i64, &'a Value)>,
}

fn answer<'a>(read: &Operation<'a>) -> Option<Answer<'a>> {
    let [from, messages] = read.ok()?.value.as_list()? else { return None };
    let message = |pair: &'a Value| match pair.as_list()? {
        [offset, message] => Some((offset.as_int()?, message)),
        _ => None,
    };
    Some(Answer {
        from: from.as_int()?,
        messages: messages.as_list()?.iter().filter_map(message).collect(),
    })
}

fn node<'a>(operation: &Operation<'a>) -> &'a str {
    operation.end.and_then(|end| end.node.as_deref()).unwrap_or("a node")
}

/// All reads, with their answers.
fn reads<'a>(timeline: &'a Timeline<'a>) -> impl Iterator<Item = (Operation<'a>, Answer<'a>)> {
    timeline.operations.iter().filter_map(|read| Some((*read, answer(read)?)))
}

/// The logs as all clients together saw them, or why they cannot be.
fn logs<'a>(timeline: &'a Timeline<'a>) -> Result<Logs<'a>, Verdict> {
    let sends = timeline.operations.iter().filter(|operation| operation.call.f == "send");
    let sent: FxHashMap<&Value, Operation<'a>> =
        sends.map(|send| (&send.call.value, *send)).collect();
    let (mut logs, mut offsets) = (Logs::new(), FxHashMap::default());
    let mut place = |operation: Operation<'a>, offset: i64, message: &'a Value| {
        let key = operation.key();
        let refute = |flaw, summary, other: &Operation<'_>| {
            Err(Verdict::contradicted(flaw, summary, &[other, &operation]))
        };
        let of = |known: &Operation<'_>| format!("{} and {}", node(known), node(&operation));
        match sent.get(message) {
            None => {
                let summary =
                    format!("{} has {message} in {key}, which no client sent", node(&operation));
                return refute("invented-message", summary, &operation);
            }
            Some(send) if send.failed() => {
                let summary =
                    format!("{} has {message}, although its `send` failed", node(&operation));
                return refute("failed-message", summary, send);
            }
            Some(_) => {}
        }
        let log = logs.entry(key.clone()).or_default();
        let (other, known) = log.entry(offset).or_insert((message, operation));
        if *other != message {
            let summary = format!(
                "offset {offset} of {key} has two messages, {other} and {message}, according to {}",
                of(known)
            );
            return refute("two-messages-at-an-offset", summary, known);
        }
        let (other, known) = offsets.entry(message).or_insert((offset, operation));
        if *other != offset {
            let summary = format!(
                "message {message} of {key} has two offsets, {other} and {offset}, according to {}",
                of(known)
            );
            return refute("duplicate-message", summary, known);
        }
        Ok(())
    };
    for operation in &timeline.operations {
        if operation.call.f == "send"
            && let Some(offset) = operation.ok().and_then(|end| end.value.as_int())
        {
            place(*operation, offset, &operation.call.value)?;
        }
        for (offset, message) in answer(operation).into_iter().flat_map(|answer| answer.messages) {
            place(*operation, offset, message)?;
        }
    }
    Ok(logs)
}

/// A read whose offsets do not increase, or start before the requested offset.
fn out_of_order(timeline: &Timeline<'_>) -> Option<Verdict> {
    reads(timeline).find_map(|(read, answer)| {
        let mut before = answer.from - 1;
        for (offset, _) in &answer.messages {
            if *offset <= before {
                let (node, key, from) = (node(&read), read.key(), answer.from);
                let place = match before < from {
                    true => format!("to a poll from {from} on"),
                    false => format!("behind {before}"),
                };
                let summary = format!("{node} returned offset {offset} of {key} {place}");
                return Some(Verdict::contradicted("reordered-messages", summary, &[&read]));
            }
            before = *offset;
        }
        None
    })
}

/// A consumer that begins after messages that no client has received, so that it skips them.
fn committed_too_far(timeline: &Timeline<'_>) -> Option<Verdict> {
    let mut reads: Vec<_> = reads(timeline).collect();
    reads.sort_by_key(|(read, _)| read.end.map(|end| end.index));
    let mut got: BTreeMap<Value, i64> = BTreeMap::new();
    reads.into_iter().find_map(|(read, answer)| {
        let (key, from) = (read.key(), answer.from);
        let most = got.entry(key.clone()).or_insert(-1);
        if from > *most + 1 {
            let known = if *most < 0 { "nothing".to_owned() } else { format!("only offset {most}") };
            let summary = format!(
                "{} lets a consumer of {key} begin at offset {from}, but clients had got {known} before",
                node(&read)
            );
            return Some(Verdict::contradicted("committed-too-far", summary, &[&read]));
        }
        *most = answer.messages.last().map_or(*most, |(last, _)| *last.max(most));
        None
    })
}

/// Two messages of one client whose offsets are not in the order of sending.
fn sent_backwards(timeline: &Timeline<'_>) -> Option<Verdict> {
    let mut last: BTreeMap<(u64, Value), (i64, Operation<'_>)> = BTreeMap::new();
    let sends = timeline.operations.iter().filter(|operation| operation.call.f == "send");
    sends.into_iter().find_map(|send| {
        let offset = send.ok()?.value.as_int()?;
        let key = send.key();
        let (before, earlier) = last.insert((send.call.process, key.clone()), (offset, *send))?;
        let summary = format!(
            "client {} sent {} and then {} to {key}, but they have the offsets {before} and {offset}",
            send.call.process, earlier.call.value, send.call.value
        );
        let refuted = || Verdict::contradicted("reordered-sends", summary, &[&earlier, send]);
        (offset <= before).then(refuted)
    })
}

/// A message that some nodes do not have in the end.
struct Missing<'a> {
    key: &'a Value,
    offset: i64,
    message: &'a Value,
    /// The operation that showed it first.
    source: &'a Operation<'a>,
    /// The last reads without it, and how many have it.
    lacking: Vec<&'a (&'a str, Operation<'a>)>,
    having: usize,
}

/// The messages that clients knew before the faults ended, and that a node does not have in the end. Those
/// that no node has come first.
fn lost(logs: &Logs<'_>, last: &LastReads<'_>) -> Option<Verdict> {
    let mut all = Vec::new();
    for (key, log) in logs {
        let reads = last.of_key(key).iter();
        let reads: Vec<_> = reads.filter_map(|read| Some((read, answer(&read.1)?))).collect();
        let known =
            |source: &Operation<'_>| source.ok().is_some_and(|end| end.time.0 <= last.healed.0);
        for (offset, (message, source)) in log.iter().filter(|(_, (_, source))| known(source)) {
            let lacks = |answer: &Answer<'_>| {
                answer.messages.binary_search_by_key(offset, |(offset, _)| *offset).is_err()
            };
            let lacking: Vec<_> =
                reads.iter().filter(|(_, answer)| lacks(answer)).map(|(read, _)| *read).collect();
            let having = reads.len() - lacking.len();
            if !lacking.is_empty() {
                all.push(Missing { key, offset: *offset, message, source, lacking, having });
            }
        }
    }
    all.sort_by_key(|missing| missing.having > 0);
    all.first().map(|first| first.refuted(last, all.len() - 1))
}

impl Missing<'_> {
    fn refuted(&self, last: &LastReads<'_>, others: usize) -> Verdict {
        let Missing { key, offset, message, source, lacking, having } = self;
        let names: Vec<&str> = lacking.iter().map(|(name, _)| *name).collect();
        let (flaw, fate) = match (having, names.len()) {
            (0, _) => ("lost-message", "no node has it".to_owned()),
            (_, 1) => ("missing-message", format!("{} does not have it", names[0])),
            _ => ("missing-message", format!("{} do not have it", listed(&names))),
        };
        let said = if source.call.f == "send" { "acknowledged" } else { "returned" };
        let time = At(Nanos(source.end.unwrap_or(source.call).time.0));
        let more = match others {
            0 => String::new(),
            1 => "; so it is with 1 more message".to_owned(),
            others => format!("; so it is with {others} more messages"),
        };
        let summary = format!(
            "message {message} at offset {offset} of {key} is lost: {} {said} it at {time}, but {fate} {}{more}",
            node(source),
            last.when()
        );
        let operations = std::iter::once(*source).chain(lacking.iter().map(|(_, read)| read));
        Verdict::contradicted(flaw, summary, &operations.collect::<Vec<_>>())
    }
}

/// A read that leaves out a message between others.
fn skipped(timeline: &Timeline<'_>, logs: &Logs<'_>) -> Option<Verdict> {
    reads(timeline).find_map(|(read, answer)| {
        let (last, _) = answer.messages.last()?;
        let key = read.key();
        let mut got = answer.messages.iter().map(|(offset, _)| offset).peekable();
        let known = logs.get(&key)?.range(answer.from..*last);
        for (offset, (message, source)) in known {
            while got.next_if(|next| *next < offset).is_some() {}
            if got.peek() != Some(&offset) {
                let summary = format!(
                    "{} skipped message {message} at offset {offset} of {key} in a poll from {} to {last}",
                    node(&read),
                    answer.from
                );
                return Some(Verdict::contradicted("skipped-message", summary, &[source, &read]));
            }
        }
        None
    })
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::properties::last_reads::tests::{judged, unsettled};
    use crate::testing::{Clients, invalid, is_unknown, is_valid};
    use chaos_checker::{EventType, Value};

    fn answer(from: i64, messages: &[(i64, i64)]) -> Result<Value, EventType> {
        let pair =
            |(offset, message): &(i64, i64)| Value::list([(*offset).into(), (*message).into()]);
        Ok(Value::list([from.into(), Value::list(messages.iter().map(pair))]))
    }

    /// Client 0 sends 70 and 71, which get the offsets 0 and 2. Whether it sends 72 is unknown.
    fn send(clients: &mut Clients) -> &mut Clients {
        clients.did(0, (10, 20), ("send", "k1", 70.into()), Ok(0.into())).by(1);
        clients.did(0, (30, 40), ("send", "k1", 71.into()), Ok(2.into())).by(1);
        clients.did(0, (50, 60), ("send", "k1", 72.into()), Err(EventType::Info)).by(1)
    }

    fn poll(clients: &mut Clients, at: u64, node: u16, from: i64, messages: &[(i64, i64)]) {
        let f = if at > 1_000 { "read" } else { "poll" };
        clients.did(9, (at, at + 1), (f, "k1", Value::Nil), answer(from, messages)).by(node);
    }

    #[track_caller]
    fn flaw(flaw: &str, sentence: &str, script: impl FnOnce(&mut Clients)) {
        let violation = invalid(judged(&PROPERTY, |clients| script(send(clients))));
        assert_eq!((violation.flaw.as_str(), violation.summary.as_str()), (flaw, sentence));
    }

    #[test]
    fn gaps_and_messages_in_doubt_are_fine() {
        is_valid(&judged(&PROPERTY, |clients| {
            poll(send(clients), 70, 2, 0, &[(0, 70)]);
            poll(clients, 80, 2, 1, &[]);
            poll(clients, 90, 1, 1, &[(2, 71)]);
            poll(clients, 1_200, 1, 0, &[(0, 70), (2, 71), (5, 72)]);
            poll(clients, 1_300, 2, 0, &[(0, 70), (2, 71)]);
        }));
    }

    #[test]
    fn an_offset_has_one_message_and_a_message_has_one_offset() {
        let wanted = "offset 2 of \"k1\" has two messages, 71 and 72, according to n1 and n2";
        flaw("two-messages-at-an-offset", wanted, |clients| {
            poll(clients, 70, 2, 0, &[(0, 70), (2, 72)]);
        });
        let wanted = "message 71 of \"k1\" has two offsets, 2 and 3, according to n1 and n2";
        flaw("duplicate-message", wanted, |clients| {
            poll(clients, 70, 2, 0, &[(0, 70), (2, 71), (3, 71)]);
        });
    }

    #[test]
    fn messages_come_in_the_order_of_their_offsets() {
        let wanted = "n2 returned offset 0 of \"k1\" behind 2";
        flaw("reordered-messages", wanted, |clients| poll(clients, 70, 2, 0, &[(2, 71), (0, 70)]));
        let wanted = "n2 returned offset 0 of \"k1\" to a poll from 1 on";
        flaw("reordered-messages", wanted, |clients| poll(clients, 70, 2, 1, &[(0, 70), (2, 71)]));
        let wanted = "client 1 sent 73 and then 74 to \"k1\", but they have the offsets 9 and 8";
        flaw("reordered-sends", wanted, |clients| {
            clients.did(1, (70, 75), ("send", "k1", 73.into()), Ok(9.into()));
            clients.did(1, (80, 85), ("send", "k1", 74.into()), Ok(8.into()));
        });
    }

    #[test]
    fn a_consumer_skips_nothing() {
        let wanted = "n2 skipped message 71 at offset 2 of \"k1\" in a poll from 0 to 5";
        flaw("skipped-message", wanted, |clients| poll(clients, 70, 2, 0, &[(0, 70), (5, 72)]));
        let wanted = "n2 lets a consumer of \"k1\" begin at offset 3, but clients had got only offset 0 before";
        flaw("committed-too-far", wanted, |clients| {
            poll(clients, 70, 2, 0, &[(0, 70)]);
            poll(clients, 80, 2, 3, &[]);
        });
    }

    #[test]
    fn lost_messages_are_named_with_the_nodes_that_lack_them() {
        let wanted = "message 71 at offset 2 of \"k1\" is lost: n1 acknowledged it at 0.040 s, but n2 does not \
                      have it 0.100 s after the last fault";
        flaw("missing-message", wanted, |clients| {
            poll(clients, 1_200, 1, 0, &[(0, 70), (2, 71)]);
            poll(clients, 1_300, 2, 0, &[(0, 70)]);
        });
        let wanted = "message 70 at offset 0 of \"k1\" is lost: n1 acknowledged it at 0.020 s, but no node has \
                      it 0.100 s after the last fault; so it is with 1 more message";
        flaw("lost-message", wanted, |clients| poll(clients, 1_200, 1, 0, &[]));
    }

    #[test]
    fn messages_that_cannot_be_are_found() {
        let wanted = "n2 has 99 in \"k1\", which no client sent";
        flaw("invented-message", wanted, |clients| poll(clients, 70, 2, 0, &[(0, 99)]));
        let wanted = "n2 has 73, although its `send` failed";
        flaw("failed-message", wanted, |clients| {
            clients.did(0, (62, 65), ("send", "k1", 73.into()), Err(EventType::Fail));
            poll(clients, 70, 2, 0, &[(3, 73)]);
        });
    }

    #[test]
    fn without_messages_or_last_reads_nothing_is_decided() {
        is_unknown(&unsettled(&PROPERTY), "no client sent or read a message");
        let early = judged(&PROPERTY, |clients| poll(send(clients), 70, 2, 0, &[(0, 70)]));
        is_unknown(&early, "no node responded to a read after the last fault");
    }
}
