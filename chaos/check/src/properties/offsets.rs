//! Logs with offsets, as Kafka has them: each message has one offset of its own, consumers get messages in
//! the order of offsets and skip none, and in the end every node has every acknowledged message.
//!
//! A read has the value `[from, [[offset, message], …]]`. Offsets may have gaps, so one is known only if a
//! client has seen it.

use super::flaws::{LOST_WRITE, MISSING_WRITE, and_others, ranked, worst};
use super::last_reads::{LastReads, last_reads, node};
use chaos_checker::Value;
use chaos_checker::maelstrom::guarantees::log::{self, Conflict, Jump, reordered_sends};
use chaos_consensus::evidence::At;
use chaos_consensus::evidence::listed;
use chaos_node::Nanos;
use chaos_node::behaviour::POLL;
use chaos_property::{Definition, Operation, Run, Timeline, Verdict};
use chaos_text::text::shortened;
use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

pub(crate) static PROPERTY: Definition = Definition {
    name: "offsets",
    about: "each message of a log has one offset, and no consumer misses any",
    demands: "Each message must have one offset, and each offset one message. A consumer must get messages in \
        the order of their offsets, without skipping any. Once faults are over, each node must have every \
        acknowledged message.",
    source: "Maelstrom, kafka",
    timed: true,
    check: |run| worst(verdicts(run, true)),
};

type Entry<'a> = log::Entry<'a, Operation<'a>>;
type Logs<'a> = log::Logs<'a, Operation<'a>>;

/// The flaws of a loss, by whether its `send` was acknowledged and whether any node has the message.
pub(crate) const LOSSES: [&str; 4] = [LOST_WRITE, MISSING_WRITE, "lost-message", "missing-message"];

/// If `lost_polls_consume`, each poll with an unknown outcome may have moved a consumer on.
pub(crate) fn verdicts(run: &Run<'_>, lost_polls_consume: bool) -> Vec<Verdict> {
    let (logs, mut all) = logs(run.timeline);
    if logs.entries().next().is_none() {
        all.push(Verdict::Unknown("no client sent or read a message".to_owned()));
    }
    all.extend(unreadable(run.timeline));
    all.extend(out_of_order(run.timeline, &logs));
    all.extend(committed_too_far(run.timeline, lost_polls_consume));
    all.extend(sent_backwards(run.timeline));
    match last_reads(run) {
        Ok(last) => all.extend(lost(run.timeline, &logs, &last)),
        Err(reason) => all.push(Verdict::Unknown(reason)),
    }
    all.extend(skipped(run.timeline, &logs));
    ranked(all)
}

/// The other checks skip a result of the wrong shape, which may have been the one that shows a violation.
fn unreadable(timeline: &Timeline<'_>) -> Option<Verdict> {
    timeline.operations.iter().find_map(|operation| {
        let (f, result) = (&*operation.call.f, &operation.ok()?.value);
        let listed = || Some(result.as_list()?.get(1)?.as_list()?.len());
        let (is_whole, expected) = match f {
            "send" => (sent(operation).is_some(), "an offset"),
            POLL | "read" => (
                answer(operation).is_some_and(|answer| Some(answer.messages.len()) == listed()),
                "`[from, [[offset, message], …]]`",
            ),
            _ => return None,
        };
        (!is_whole).then(|| {
            let shown = result.to_string();
            Verdict::Unknown(format!("`{f}` returned {}, not {expected}", shortened(&shown, 100)))
        })
    })
}

/// The answer to a read: where it begins, and the messages with their offsets.
struct Answer<'a> {
    from: i64,
    messages: Vec<Entry<'a>>,
}

fn answer<'a>(read: &Operation<'a>) -> Option<Answer<'a>> {
    let [from, messages] = read.ok()?.value.as_list()? else { return None };
    let message = |pair: &'a Value| match pair.as_list()? {
        [offset, message] => Some(Entry::new(key(read), offset.as_int()?, message, *read)),
        _ => None,
    };
    Some(Answer {
        from: from.as_int()?,
        messages: messages.as_list()?.iter().filter_map(message).collect(),
    })
}

impl<'a> Answer<'a> {
    /// Each message, after the offset that the consumer had reached before it.
    fn steps(&self) -> impl Iterator<Item = (i64, &Entry<'a>)> {
        let offsets = self.messages.iter().map(|entry| entry.offset);
        std::iter::once(self.from.saturating_sub(1)).chain(offsets).zip(&self.messages)
    }
}

fn key<'a>(operation: &Operation<'a>) -> &'a Value {
    operation.call.key.as_ref().unwrap_or(&Value::Nil)
}

/// The entry of an acknowledged `send`.
fn sent<'a>(send: &Operation<'a>) -> Option<Entry<'a>> {
    let offset = send.ok()?.value.as_int()?;
    (send.call.f == "send").then(|| Entry::new(key(send), offset, &send.call.value, *send))
}

/// All reads, with their answers.
fn reads<'a>(timeline: &'a Timeline<'a>) -> impl Iterator<Item = (Operation<'a>, Answer<'a>)> {
    timeline.operations.iter().filter_map(|read| Some((*read, answer(read)?)))
}

/// The logs as all clients together saw them, and a violation for each way in which an entry does not fit in.
fn logs<'a>(timeline: &'a Timeline<'a>) -> (Logs<'a>, Vec<Verdict>) {
    let mut conflicts = Vec::new();
    let sends = timeline.operations.iter().filter(|operation| operation.call.f == "send");
    let mut logs = Logs::new(sends.map(|send| (key(send), &send.call.value, *send)));
    for operation in &timeline.operations {
        let polled = answer(operation).map_or_default(|answer| answer.messages);
        for entry in sent(operation).into_iter().chain(polled) {
            if let Err(conflict) = logs.insert(entry)
                && conflicts.iter().all(|(_, known)| discriminant(known) != discriminant(&conflict))
            {
                conflicts.push((entry, conflict));
            }
        }
    }
    (logs, conflicts.into_iter().map(|(entry, conflict)| conflicting(&entry, conflict)).collect())
}

fn conflicting<'a>(entry: &Entry<'a>, conflict: Conflict<'a, Operation<'a>>) -> Verdict {
    let Entry { key, offset, message, by, .. } = entry;
    let sources = |other: &Entry<'_>| format!("according to {} and {}", node(&other.by), node(by));
    let (flaw, summary, other) = match conflict {
        Conflict::Invented => {
            let summary = format!("{} has {message} in {key}, which no client sent", node(by));
            ("invented-message", summary, *by)
        }
        Conflict::Failed(send) => {
            let summary = format!("{} has {message}, although its `send` failed", node(by));
            ("failed-message", summary, send)
        }
        Conflict::SharedOffset(other) => {
            let both = format!("{} and {message}, {}", other.message, sources(&other));
            let summary = format!("offset {offset} of {key} has two messages, {both}");
            ("two-messages-at-an-offset", summary, other.by)
        }
        Conflict::Duplicate(other) => {
            let both = format!("{} and {offset}, {}", other.offset, sources(&other));
            let summary = format!("message {message} of {key} has two offsets, {both}");
            ("duplicate-message", summary, other.by)
        }
    };
    Verdict::contradicted(flaw, summary, &[&other, by])
}

/// A read whose offsets do not increase, or start before the requested offset.
fn out_of_order(timeline: &Timeline<'_>, logs: &Logs<'_>) -> Option<Verdict> {
    reads(timeline).find_map(|(read, answer)| {
        let (last, Entry { key, offset, .. }) = answer
            .steps()
            .find(|(last, next)| matches!(logs.jump(*last, next), Some(Jump::Backwards)))?;
        let place = match last < answer.from {
            true => format!("to a poll from {} on", answer.from),
            false => format!("behind {last}"),
        };
        let summary = format!("{} returned offset {offset} of {key} {place}", node(&read));
        Some(Verdict::contradicted("reordered-messages", summary, &[&read]))
    })
}

/// A consumer that begins after messages that no client has received, so that it skips them.
fn committed_too_far(timeline: &Timeline<'_>, lost_polls_consume: bool) -> Option<Verdict> {
    let may_have_consumed = |poll: &&Operation<'_>| {
        lost_polls_consume && poll.call.f == POLL && poll.ok().is_none() && !poll.failed()
    };
    let mut lost_polls: Vec<_> = timeline.operations.iter().filter(may_have_consumed).collect();
    let mut reads: Vec<_> = reads(timeline).collect();
    reads.sort_by_key(|(read, _)| read.end.map(|end| end.index));
    let mut got: BTreeMap<Value, i64> = BTreeMap::new();
    reads.into_iter().find_map(|(read, answer)| {
        let (key, from) = (read.key(), answer.from);
        let most = got.entry(key.clone()).or_insert(-1);
        if from > *most + 1
            && let Some(index) = lost_polls.iter().position(|poll| poll.key() == key && !read.is_before(poll))
        {
            lost_polls.remove(index);
            *most = from - 1;
        } else if from > *most + 1 {
            let known = if *most < 0 { "nothing".to_owned() } else { format!("only offset {most}") };
            let summary = format!(
                "{} lets a consumer of {key} begin at offset {from}, but clients had got {known} before",
                node(&read)
            );
            return Some(Verdict::contradicted("committed-too-far", summary, &[&read]));
        }
        *most = answer.messages.last().map_or(*most, |last| last.offset.max(*most));
        None
    })
}

/// Two messages of one client whose offsets are not in the order of sending.
fn sent_backwards(timeline: &Timeline<'_>) -> Option<Verdict> {
    let [first, second] = reordered_sends(timeline.operations.iter().filter_map(sent))?;
    let summary = format!(
        "client {} sent {} and then {} to {}, but they have the offsets {} and {}",
        first.by.call.process,
        first.message,
        second.message,
        first.key,
        first.offset,
        second.offset
    );
    Some(Verdict::contradicted("reordered-sends", summary, &[&first.by, &second.by]))
}

/// A message that some nodes do not have in the end.
struct Missing<'a> {
    /// That of its `send`, if that was acknowledged.
    entry: Entry<'a>,
    /// The last reads without it.
    lacking: Vec<&'a (&'a str, Operation<'a>)>,
    is_lost: bool,
}

/// The messages that clients knew before the faults ended, and that a node does not have in the end: one of each flaw.
/// Another message may have taken the offset of a lost one, so reads are searched for the message.
fn lost<'a>(timeline: &Timeline<'a>, logs: &Logs<'a>, last: &'a LastReads<'a>) -> Vec<Verdict> {
    let acknowledged: Vec<_> = timeline.operations.iter().filter_map(sent).collect();
    let sends: BTreeMap<_, _> =
        acknowledged.iter().map(|entry| ((entry.key, entry.message), *entry)).collect();
    let is_due = |entry: &&Entry<'_>| entry.by.ok().is_some_and(|end| end.time.0 <= last.healed.0);
    let mut due: BTreeMap<&Value, BTreeMap<&Value, Entry<'a>>> = BTreeMap::new();
    for entry in logs.entries().chain(&acknowledged).filter(is_due) {
        let source = sends.get(&(entry.key, entry.message)).unwrap_or(entry);
        due.entry(entry.key).or_default().insert(entry.message, *source);
    }
    let mut all = Vec::new();
    for (key, log) in due {
        let contents = |read: &'a (&'a str, Operation<'a>)| {
            let messages = answer(&read.1)?.messages.into_iter().map(|entry| entry.message);
            Some((read, messages.collect::<BTreeSet<_>>()))
        };
        let reads: Vec<_> = last.of_key(key).iter().filter_map(contents).collect();
        for entry in log.into_values() {
            let lacking = reads.iter().filter(|(_, messages)| !messages.contains(entry.message));
            let lacking: Vec<_> = lacking.map(|(read, _)| *read).collect();
            if !lacking.is_empty() {
                all.push(Missing { entry, is_lost: lacking.len() == reads.len(), lacking });
            }
        }
    }
    all.sort_by_key(|missing| (missing.entry.key, missing.entry.offset));
    let first_of = |flaw| {
        let alike: Vec<_> = all.iter().filter(|missing| missing.flaw() == flaw).collect();
        alike.first().map(|first| first.refuted(last, alike.len()))
    };
    LOSSES.into_iter().filter_map(first_of).collect()
}

impl Missing<'_> {
    fn is_acknowledged(&self) -> bool {
        self.entry.by.call.f == "send"
    }

    fn flaw(&self) -> &'static str {
        let [lost_write, missing_write, lost_message, missing_message] = LOSSES;
        match (self.is_acknowledged(), self.is_lost) {
            (true, true) => lost_write,
            (true, false) => missing_write,
            (false, true) => lost_message,
            (false, false) => missing_message,
        }
    }

    /// `alike` is the number of losses with its flaw in all keys.
    fn refuted(&self, last: &LastReads<'_>, alike: usize) -> Verdict {
        let Missing { entry, lacking, is_lost } = self;
        let Entry { key, offset, message, by: source, .. } = entry;
        let names: Vec<&str> = lacking.iter().map(|(name, _)| *name).collect();
        let fate = match (is_lost, names.len()) {
            (true, _) => "no node has it".to_owned(),
            (false, 1) => format!("{} does not have it", names[0]),
            (false, _) => format!("{} do not have it", listed(&names)),
        };
        let said = if self.is_acknowledged() { "acknowledged" } else { "returned" };
        let time = At(Nanos(source.end.unwrap_or(source.call).time.0));
        let more = and_others(alike, "message", self.is_acknowledged());
        let summary = format!(
            "message {message} at offset {offset} of {key} is lost: {} {said} it at {time}, but {fate} {}{more}",
            node(source),
            last.when()
        );
        let operations = std::iter::once(source).chain(lacking.iter().map(|(_, read)| read));
        Verdict::contradicted(self.flaw(), summary, &operations.collect::<Vec<_>>())
    }
}

/// A read that leaves out a message between others.
fn skipped(timeline: &Timeline<'_>, logs: &Logs<'_>) -> Option<Verdict> {
    reads(timeline).find_map(|(read, answer)| {
        let Entry { key, offset, message, by, .. } =
            answer.steps().find_map(|(last, next)| match logs.jump(last, next)? {
                Jump::Over(skipped) => Some(skipped),
                Jump::Backwards => None,
            })?;
        let summary = format!(
            "{} skipped message {message} at offset {offset} of {key} in a poll from {} to {}",
            node(&read),
            answer.from,
            answer.messages.last()?.offset
        );
        Some(Verdict::contradicted("skipped-message", summary, &[&by, &read]))
    })
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::properties::last_reads::tests::{flaws, judged, unsettled};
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
    fn a_result_of_the_wrong_shape_is_no_pass() {
        let half = Value::list([0.into(), Value::list([Value::list([0.into()])])]);
        let listed = "`poll` returned [0 [[0]]], not `[from, [[offset, message], …]]`";
        for (f, argument, result, reason) in [
            ("send", 73.into(), "sent".into(), "`send` returned \"sent\", not an offset"),
            ("poll", Value::Nil, half, listed),
        ] {
            is_unknown(
                &judged(&PROPERTY, |clients| {
                    send(clients).did(1, (70, 75), (f, "k1", argument), Ok(result));
                    poll(clients, 1_200, 1, 0, &[(0, 70), (2, 71)]);
                    poll(clients, 1_300, 2, 0, &[(0, 70), (2, 71)]);
                }),
                reason,
            );
        }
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
        flaw("missing-write", wanted, |clients| {
            poll(clients, 1_200, 1, 0, &[(0, 70), (2, 71)]);
            poll(clients, 1_300, 2, 0, &[(0, 70)]);
        });
        let wanted = "message 70 at offset 0 of \"k1\" is lost: n1 acknowledged it at 0.020 s, but no node has \
                      it 0.100 s after the last fault; so it is with 1 more acknowledged message";
        flaw("lost-write", wanted, |clients| poll(clients, 1_200, 1, 0, &[]));
    }

    #[test]
    fn a_lost_write_comes_first_and_hides_no_other_flaw() {
        let ending_with = |messages: &[(i64, i64)]| {
            let found = flaws(&PROPERTY, |clients| {
                poll(send(clients), 70, 2, 0, &[(0, 70), (2, 71), (3, 72), (4, 72)]);
                poll(clients, 1_200, 1, 0, messages);
            });
            found.join(" ")
        };
        assert_eq!(ending_with(&[(0, 70), (2, 71)]), "duplicate-message lost-message");
        assert_eq!(ending_with(&[(0, 70)]), "lost-write duplicate-message lost-message");
        let overwritten = "lost-write duplicate-message two-messages-at-an-offset";
        assert_eq!(ending_with(&[(0, 70), (2, 72)]), overwritten);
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

    #[test]
    fn a_poll_without_a_response_explains_one_jump_of_a_consumer() {
        static KEEPS_POSITION: super::Definition = super::Definition { ..PROPERTY };
        let jump = |clients: &mut Clients, key, outcome| {
            clients.did(8, (62, 65), ("poll", key, Value::Nil), Err(outcome));
            poll(clients, 70, 2, 1, &[]);
        };
        is_valid(&judged(&KEEPS_POSITION, |clients| {
            jump(send(clients), "k1", EventType::Info);
            poll(clients, 80, 2, 1, &[]);
            poll(clients, 1_200, 1, 0, &[(0, 70), (2, 71)]);
        }));
        for (key, outcome, next) in
            [("k1", EventType::Fail, 1), ("k2", EventType::Info, 1), ("k1", EventType::Info, 3)]
        {
            let verdict = judged(&KEEPS_POSITION, |clients| {
                jump(send(clients), key, outcome);
                poll(clients, 80, 2, next, &[]);
            });
            assert_eq!(invalid(verdict).flaw, "committed-too-far");
        }
    }
}
