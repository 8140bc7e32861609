//! `kafka`: one log for each key.
//!
//! `[[:send key message]]` returns `[[:send key [offset message]]]`, and `[[:poll]]` returns
//! `[[:poll {key [[offset message] …]}]]`. A poll continues where the client's last one stopped. That
//! position is unknown after an `assign`, and after an unsuccessful poll, which may have received
//! messages and then failed to commit. The *final polls* follow an `assign` that seeks to the beginning.
//!
//! Maelstrom's files may name the keys of that `assign` by numbers, and omit the results of the final
//! polls. Then the last messages of a log appear in no poll, although the server returned them.

use std::fmt;

use rustc_hash::{FxHashMap, FxHashSet};

use super::guarantees::Recorded;
use super::guarantees::log::{self, Conflict, Jump, reordered_sends};
use super::{Stop, no_evidence, return_time, succeeded, violation};
use crate::history::{Bare, Brief, By, Operation, Value};

pub(super) const GUARANTEE: &str =
    "each message has its own offset; sends and polls keep their order; none is skipped or lost";

/// Final polls go on for ten seconds if a message is missing. In nanoseconds, less a margin.
const FINAL_POLLS: u64 = 9_000_000_000;

type Entry<'a> = log::Entry<'a, &'a Operation>;
type Logs<'a> = log::Logs<'a, &'a Operation>;

pub(super) fn check(all: &[Operation]) -> Result<(), Stop<'_>> {
    let results = all.iter().map(|one| entries(one).ok_or_else(|| misfit(one)));
    let results = results.collect::<Result<Vec<_>, _>>()?;
    let logs = logs(all, &results)?;
    let sent: Vec<_> = results.iter().flatten().filter(|it| it.by.f == "send").copied().collect();
    if let Some([last, next]) = reordered_sends(sent.iter().copied()) {
        return Err(reordered("sent", &last, &next));
    }
    let mut polls = Polls::default();
    all.iter().zip(&results).try_for_each(|(one, entries)| polls.add(one, entries, &logs))?;
    polls.check_delivery(&sent)?;
    match sent.iter().find(|entry| !polls.contain(entry)) {
        Some(_) if !polls.polled.is_empty() && caught_up_unrecorded(all) => Ok(()),
        Some(entry) => Err(no_evidence(format!("no successful poll reached {entry}"))),
        None if sent.is_empty() => Err(no_evidence("no send was acknowledged")),
        None => Ok(()),
    }
}

/// Whether this is a successful poll whose result the file omits.
pub(super) fn is_unrecorded(poll: &Operation) -> bool {
    poll.f == "poll" && arguments(poll, &poll.output).is_some_and(<[_]>::is_empty)
}

/// Whether the final polls ended early, with a result that the file omits.
fn caught_up_unrecorded(all: &[Operation]) -> bool {
    all.iter().find(|one| one.is_final).zip(all.last()).is_some_and(|(first, last)| {
        is_unrecorded(last) && last.call.0.saturating_sub(first.call.0) < FINAL_POLLS
    })
}

/// The arguments in the input or the output of a `send` or a `poll`.
pub(super) fn arguments<'a>(operation: &Operation, value: &'a Value) -> Option<&'a [Value]> {
    let [step] = value.as_list()? else { return None };
    let [Value::Text(f), arguments @ ..] = step.as_list()? else { return None };
    (*f == operation.f).then_some(arguments)
}

/// What an operation returned. `None` if it has another shape.
fn entries<'a>(by: &'a Operation) -> Option<Vec<Entry<'a>>> {
    let entry = |key, pair: &'a Value| {
        let (offset, message) = pair.as_pair()?;
        Some(Entry { key, offset: offset.as_int()?, message, by })
    };
    let list = |value: &'a Value| if value.is_nil() { Some(&[][..]) } else { value.as_list() };
    let mut entries = Vec::new();
    match (by.f.as_str(), arguments(by, &by.output)) {
        ("send", Some([key, pair])) => entries.push(entry(key, pair)?),
        ("poll", Some([logs])) => {
            for log in list(logs)? {
                let (key, pairs) = log.as_pair()?;
                for pair in list(pairs)? {
                    entries.push(entry(key, pair)?);
                }
            }
        }
        ("send" | "poll", _) if succeeded(by) && !is_unrecorded(by) => return None,
        _ => {}
    }
    Some(entries)
}

fn misfit(operation: &Operation) -> Stop<'_> {
    let expected = match operation.f.as_str() {
        "send" => "send takes [[:send key message]] and returns [[:send key [offset message]]]",
        _ => "poll returns [[:poll {key [[offset message] …]}]]",
    };
    Stop::Misfit(operation, expected)
}

/// Merges what all clients saw.
fn logs<'a>(all: &'a [Operation], results: &[Vec<Entry<'a>>]) -> Result<Logs<'a>, Stop<'a>> {
    let mut sends = Vec::new();
    for send in all.iter().filter(|one| one.f == "send") {
        let Some([key, message]) = arguments(send, &send.input) else { return Err(misfit(send)) };
        sends.push((key, message, send));
    }
    let mut logs = Logs::new(sends);
    for entry in results.iter().flatten() {
        let (sentence, other) = match logs.insert(*entry) {
            Ok(()) => continue,
            Err(Conflict::Invented) => (format!("{entry} was never sent"), entry.by),
            Err(Conflict::Failed(send)) => {
                (format!("{entry} was polled, although its send failed"), send)
            }
            Err(Conflict::SharedOffset(first)) => {
                let message = Brief(entry.message);
                (format!("{first} shares its offset with message {message}"), first.by)
            }
            Err(Conflict::Duplicate(first)) => {
                (format!("{entry} is also at offset {}", first.offset), first.by)
            }
        };
        return Err(violation(sentence, &[other, entry.by]));
    }
    Ok(logs)
}

fn reordered(verb: &str, last: &Entry<'_>, next: &Entry<'_>) -> Stop<'static> {
    let sentence = format!("{} {verb} {next} after offset {}", By(next.by), last.offset);
    violation(sentence, &[last.by, next.by])
}

#[derive(Default)]
struct Consumer<'a> {
    last: FxHashMap<&'a Value, Entry<'a>>,
    /// The keys of its final polls.
    rewound: Vec<Value>,
}

/// What consumers have received.
#[derive(Default)]
struct Polls<'a> {
    consumers: FxHashMap<u64, Consumer<'a>>,
    polled: FxHashSet<(&'a Value, i64)>,
    /// Whether an unsuccessful poll may have consumed messages.
    has_gaps: bool,
    /// For each key, the entry below which the history must show all messages in polls.
    highest: FxHashMap<&'a Value, Entry<'a>>,
    /// For each key, the last final poll, if it found no more messages.
    exhausted: FxHashMap<Value, &'a Operation>,
}

impl<'a> Polls<'a> {
    fn add(
        &mut self,
        operation: &'a Operation,
        entries: &[Entry<'a>],
        logs: &Logs<'a>,
    ) -> Result<(), Stop<'a>> {
        match operation.f.as_str() {
            "send" => {}
            "poll" if succeeded(operation) && !is_unrecorded(operation) => {
                self.poll(operation, entries, logs)?;
            }
            f => {
                self.has_gaps |= f == "poll";
                let rewinds = operation.is_final && succeeded(operation);
                let keys = operation.input.as_list().filter(|_| rewinds).unwrap_or_default();
                let texts = keys.iter().filter_map(|key| Some(key.as_int()?.to_string().into()));
                let rewound = keys.iter().cloned().chain(texts).collect();
                self.consumers
                    .insert(operation.process, Consumer { rewound, ..Consumer::default() });
            }
        }
        Ok(())
    }

    fn poll(
        &mut self,
        poll: &'a Operation,
        entries: &[Entry<'a>],
        logs: &Logs<'a>,
    ) -> Result<(), Stop<'a>> {
        let consumer = self.consumers.entry(poll.process).or_default();
        self.exhausted.extend(consumer.rewound.iter().map(|key| (key.clone(), poll)));
        for entry @ &Entry { key, offset, .. } in entries {
            if let Some(last) = consumer.last.insert(key, *entry)
                && let Some(jump) = logs.jump(last.offset, entry)
            {
                let Jump::Over(skipped) = jump else {
                    return Err(reordered("polled", &last, entry));
                };
                let (client, from) = (By(poll), last.offset);
                let sentence =
                    format!("{client} skipped {skipped}: it polled offset {from}, then {offset}");
                return Err(violation(sentence, &[skipped.by, last.by, poll]));
            }
            self.polled.insert((key, offset));
            self.exhausted.remove(key);
            if self.highest.get(key).is_none_or(|highest| highest.offset < offset)
                && (!self.has_gaps || consumer.rewound.contains(key))
            {
                self.highest.insert(key, *entry);
            }
        }
        Ok(())
    }

    fn contain(&self, entry: &Entry<'a>) -> bool {
        self.polled.contains(&(entry.key, entry.offset))
    }

    fn check_delivery(&self, sent: &[Entry<'a>]) -> Result<(), Stop<'a>> {
        for entry in sent.iter().filter(|entry| !self.contain(entry)) {
            let (why, poll) = match (self.highest.get(entry.key), self.exhausted.get(entry.key)) {
                (Some(later), _) if later.offset > entry.offset => {
                    (format!("all polls, although they reached offset {}", later.offset), later.by)
                }
                (_, Some(poll)) if entry.by.precedes(poll) => ("the final polls".to_owned(), *poll),
                _ => continue,
            };
            let time = return_time(entry.by);
            let sentence = format!("{entry} was acknowledged at {time}, and is missing from {why}");
            return Err(violation(sentence, &[entry.by, poll]));
        }
        Ok(())
    }
}

impl fmt::Display for Entry<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "message {} at offset {} of key {}",
            Brief(self.message),
            self.offset,
            Bare(self.key)
        )
    }
}
