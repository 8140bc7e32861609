//! Facts as stored runs of format 1 and users' properties see them: JSON in notes of the trace, and marks.
//!
//! The topics are frozen, so a new kind of fact needs a file of its own. A note that does not parse stays in the trace,
//! where reports show its text: it may be damaged, or a node's own note with the same topic.

use super::{Facts, Merged, Payload, Recorded, RecordedRun};
use crate::facts::notes::Note;
use chaos_node::Observation;
use chaos_property::{Execution, Run, Traced, Verdict};
use serde::Serialize;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::mem::take;

const NOT_REPEATED: &str = "chaos: not repeated";

/// Derives both directions from one table.
macro_rules! topics {
    ($data:ident; $($topic:literal => $variant:ident $fields:tt,)*) => {
        #[cfg(test)]
        pub(super) const TOPICS: &[&str] = &[$($topic),*];

        #[expect(unused_variables, reason = "the patterns are shared with `encode`")]
        pub(super) fn topic(payload: &Payload) -> &'static str {
            match payload {
                $(Payload::$variant $fields => $topic,)*
            }
        }

        fn encode(payload: &Payload) -> String {
            match payload {
                $(Payload::$variant $fields => json($data),)*
            }
        }

        fn decode(topic: &str, text: &str) -> Option<Payload> {
            match topic {
                $($topic => {
                    let $data = serde_json::from_str(text).ok()?;
                    Some(Payload::$variant $fields)
                })*
                _ => None,
            }
        }
    };
}

topics! {
    data;
    "assertion" => Note(Note::Assertion(data)),
    "test" => Note(Note::Test(data)),
    "command" => Note(Note::Command(data)),
    "compared" => Note(Note::Comparison(data)),
    "exchange" => Note(Note::Exchange(data)),
    "service" => Note(Note::Service(data)),
    "suite" => Note(Note::Suite(data)),
    "diagnostic" => Note(Note::Diagnostic(data)),
    "overdue" => Note(Note::Overdue(data)),
    "waited-for-cpu" => Note(Note::Stalled(data)),
    "violation-final" => Note(Note::Decided(data)),
    "client-hung" => Note(Note::ClientHung(data)),
    "samples" => Samples(data),
    "machine" => MachineLog(data),
    "log-times" => LogTimes(data),
    "packet-capture" => Capture(data),
}

fn json(data: &impl Serialize) -> String {
    serde_json::to_string(data).expect("a fact is plain data")
}

/// The trace of the public execution.
pub fn trace(recorded: &Recorded) -> impl Iterator<Item = Cow<'_, Traced>> {
    recorded.merged().map(|item| match item {
        Merged::Observed(traced) => Cow::Borrowed(traced),
        Merged::Fact(stamp, payload) => Cow::Owned(stamp.traced(topic(payload), encode(payload))),
    })
}

/// The marks of the public execution.
pub fn reached(recorded: &Recorded) -> BTreeSet<String> {
    let mut marks = recorded.reached.clone();
    marks.extend(recorded.facts.declared.iter().map(json));
    if recorded.facts.is_unrepeated {
        marks.insert(NOT_REPEATED.to_owned());
    }
    marks
}

/// Copies nothing if there are no facts, as in the simulator.
pub fn to_public(recorded: &Recorded) -> Cow<'_, Execution> {
    if recorded.facts == Facts::default() {
        return Cow::Borrowed(&recorded.execution);
    }
    let trace = trace(recorded).map(Cow::into_owned).collect();
    Cow::Owned(Execution { trace, reached: reached(recorded), ..recorded.execution.clone() })
}

pub fn from_public(execution: Execution) -> Recorded {
    let mut recorded = Recorded::from(execution);
    for traced in take(&mut recorded.trace) {
        if let Observation::Note { topic, text } = &traced.observation
            && let Some(payload) = decode(topic, text)
        {
            recorded.record(traced.time, traced.node, payload);
        } else {
            recorded.trace.push(traced);
        }
    }
    recorded.facts.is_unrepeated = recorded.reached.remove(NOT_REPEATED);
    for mark in take(&mut recorded.reached) {
        match serde_json::from_str(&mark) {
            Ok(assertion) => recorded.facts.declared.push(assertion),
            Err(_) => _ = recorded.reached.insert(mark),
        }
    }
    recorded
}

/// Applies a check that reads facts to a public run.
pub fn with_facts(run: &Run<'_>, check: fn(&RecordedRun<'_>) -> Verdict) -> Verdict {
    let recorded = from_public(run.execution.clone());
    check(&RecordedRun::new(&recorded, run.timeline, run.terms, run.budget))
}
