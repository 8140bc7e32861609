//! What chaos records about a run besides its [`Execution`], which is public and cannot get new fields.
//!
//! Inside chaos a run travels as [`Recorded`], and its [`Facts`] are types. Stored runs and users' properties see them as
//! notes and marks of the execution, and only [`stored`] converts between the two forms.
//!
//! A `Recorded` dereferences to its execution *without* the facts. Code that stores or compares a whole run must go
//! through `stored`.

pub mod capture;
pub mod log_times;
pub mod machine_log;
pub mod notes;
pub mod probe;
mod redaction;
pub mod steps;
pub mod stored;
#[cfg(test)]
mod tests;
pub mod work;
pub mod written;

pub use redaction::hide_secrets;

use crate::facts::capture::Capture;
use crate::facts::log_times::LogTimes;
use crate::facts::machine_log::MachineLog;
use crate::facts::notes::{Assertion, Note};
use crate::facts::probe::Samples;
use crate::facts::steps::{ListingRecord, StepRecord};
use crate::facts::work::Work;
use crate::facts::written::Written;
use chaos_checker::{Budget, Event};
use chaos_node::{Nanos, NodeId, Observation};
use chaos_property::{Execution, Fact, Repeat, Run, Terms, Timeline, Traced};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::ops::{Deref, DerefMut};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Recorded {
    pub execution: Execution,
    pub facts: Facts,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Facts {
    /// The recorded facts, in order of time.
    pub entries: Vec<(Stamp, Payload)>,
    /// All assertions that the programs under test declare, whether or not they were evaluated.
    pub declared: Vec<Assertion>,
    /// Whether a deterministic run was executed only once, without a second execution to compare. Its [`Repeat`] is then meaningless.
    pub is_unrepeated: bool,
    /// Whether the backend has already added the packets and the inputs that a saved run needs.
    #[serde(skip)]
    pub is_recorded: bool,
    /// The work that a deterministic run cost. Only the host measures it, and it is not part of the stored trace.
    #[serde(skip)]
    pub work: Option<Work>,
    /// The files that the run wrote. No check reads them, and a stored run keeps them as separate files.
    #[serde(skip)]
    pub written: Written,
    /// The steps of simulated nodes, recorded together with their messages. A stored run keeps them in a separate file.
    #[serde(skip)]
    pub steps: Vec<StepRecord>,
    /// Listings of the files of real nodes. No check reads them, and a stored run keeps them in a separate file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub listings: Vec<ListingRecord>,
}

/// When and where a fact was recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp {
    pub time: Nanos,
    pub node: NodeId,
    /// The number of observations in the trace before this fact. Timestamps cannot give that order, because many are equal.
    position: usize,
}

/// The content of a fact. In a stored run, each becomes an entry of the trace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Payload {
    Note(Note),
    Samples(Samples),
    MachineLog(MachineLog),
    LogTimes(LogTimes),
    Capture(Capture),
}

enum Merged<'a> {
    Observed(&'a Traced),
    Fact(&'a Stamp, &'a Payload),
}

/// One line of a run's event log: an observation of a node, or a [`Note`] formatted as text.
pub struct LogLine<'a> {
    pub traced: Cow<'a, Traced>,
    pub note: Option<&'a Note>,
}

/// A [`Run`] for the built-in checks that read facts.
pub struct RecordedRun<'a> {
    pub execution: &'a Recorded,
    run: Run<'a>,
}

impl Recorded {
    /// Whether both runs had the same operations and observations until their faults ended.
    pub fn begins_like(&self, other: &Recorded) -> bool {
        let Some(healed) = self.phases.healed else { return false };
        let start = |run: &'_ Recorded| {
            let events = run.history.partition_point(|event| event.time.0 <= healed.0);
            (events, run.trace.partition_point(|traced| traced.time <= healed))
        };
        let (events, observations) = start(self);
        (other.phases.ready, other.phases.healed) == (self.phases.ready, self.phases.healed)
            && start(other) == (events, observations)
            && other.history[..events] == self.history[..events]
            && other.trace[..observations] == self.trace[..observations]
    }

    /// An empty run that holds only the reason why it cannot be checked.
    pub fn inconclusive(reason: String) -> Recorded {
        Execution { trouble: Some(reason), ..Execution::default() }.into()
    }

    /// Adds a fact after all that was recorded so far.
    pub fn record(&mut self, time: Nanos, node: NodeId, payload: impl Into<Payload>) {
        self.facts.push(&self.execution.trace, time, node, payload.into());
    }

    /// Adds a fact about the whole run.
    pub(crate) fn attach(&mut self, node: NodeId, payload: Payload) {
        self.record(self.last_time().unwrap_or_default(), node, payload);
    }

    /// The time of the last observation or fact.
    pub fn last_time(&self) -> Option<Nanos> {
        let observed = self.trace.last().map(|traced| traced.time);
        observed.max(self.facts.entries.last().map(|(stamp, _)| stamp.time))
    }

    /// Sorts observations and facts by time and node, as one stable sequence.
    #[inline]
    pub fn sort(&mut self) {
        let keys = self.trace.iter().zip(0..);
        let mut keys: Vec<_> =
            keys.map(|(traced, index)| (traced.time, traced.node, index)).collect();
        keys.sort_unstable();
        for (stamp, _) in &mut self.facts.entries {
            stamp.position =
                keys.partition_point(|key| *key < (stamp.time, stamp.node, stamp.position));
        }
        self.facts.entries.sort_by_key(|(stamp, _)| (stamp.time, stamp.node));
        self.trace.sort_by_key(|traced| (traced.time, traced.node));
    }

    /// Splits a chunk off a long run. The chunk holds `history`, and the requests and responses so far, which are moved out of `self`.
    #[must_use]
    pub fn split_off(&mut self, history: Vec<Event>) -> Recorded {
        let is_exchange = |(_, payload): &mut (Stamp, Payload)| {
            matches!(payload, Payload::Note(Note::Exchange(_)))
        };
        let entries = self.facts.entries.extract_if(.., is_exchange).collect();
        Recorded {
            execution: Execution { history, ..Execution::default() },
            facts: Facts { entries, ..Facts::default() },
        }
    }

    /// Merges the chunks from `split_off` back into this run, whose trace must be sorted.
    pub fn rejoin(&mut self, parts: Vec<Recorded>) {
        if parts.is_empty() {
            return;
        }
        let last = std::mem::take(&mut self.history);
        for Recorded { execution, facts } in parts {
            self.history.extend(execution.history);
            for (stamp, payload) in facts.entries {
                let position = self.trace.partition_point(|traced| {
                    (traced.time, traced.node) <= (stamp.time, stamp.node)
                });
                self.facts.entries.push((Stamp { position, ..stamp }, payload));
            }
        }
        self.history.extend(last);
        self.facts.entries.sort_by_key(|(stamp, _)| (stamp.position, stamp.time, stamp.node));
    }

    /// Compares this with a second execution of its plan, facts included.
    pub fn compare(&self, second: &Recorded) -> Repeat {
        Repeat::of(&stored::to_public(self), &stored::to_public(second))
    }

    /// The observations and notes of all nodes, in order of time.
    pub fn log(&self) -> impl Iterator<Item = LogLine<'_>> {
        self.merged().filter_map(|item| match item {
            Merged::Observed(traced) => Some(LogLine { traced: Cow::Borrowed(traced), note: None }),
            Merged::Fact(stamp, payload @ Payload::Note(note)) => {
                let traced = stamp.traced(stored::topic(payload), note.to_string());
                Some(LogLine { traced: Cow::Owned(traced), note: Some(note) })
            }
            Merged::Fact(..) => None,
        })
    }

    fn merged(&self) -> impl Iterator<Item = Merged<'_>> {
        let mut trace = self.trace.iter().enumerate().peekable();
        let mut facts = self.facts.entries.iter().peekable();
        std::iter::from_fn(move || {
            let next = trace.peek().map_or(usize::MAX, |(index, _)| *index);
            match facts.next_if(|(stamp, _)| stamp.position <= next) {
                Some((stamp, payload)) => Some(Merged::Fact(stamp, payload)),
                None => trace.next().map(|(_, traced)| Merged::Observed(traced)),
            }
        })
    }
}

impl Facts {
    /// Adds a fact after the observations of `trace`.
    pub fn push(&mut self, trace: &[Traced], time: Nanos, node: NodeId, payload: Payload) {
        self.entries.push((Stamp { time, node, position: trace.len() }, payload));
    }
}

impl Stamp {
    /// A line of evidence at this time and node.
    pub fn fact(&self, text: String) -> Fact {
        Fact::of(self.node, self.time, text)
    }

    fn traced(&self, topic: &str, text: String) -> Traced {
        let observation = Observation::Note { topic: topic.to_owned(), text };
        Traced { time: self.time, node: self.node, clock: self.time, observation }
    }
}

impl LogLine<'_> {
    /// Whether the line is left out of its node's log, as bookkeeping and client requests are, because they are too frequent.
    pub fn is_hidden(&self) -> bool {
        self.traced.observation.is_bookkeeping() || matches!(self.note, Some(Note::Exchange(_)))
    }
}

impl<'a> RecordedRun<'a> {
    pub fn new(
        execution: &'a Recorded,
        timeline: &'a Timeline<'a>,
        terms: Terms<'a>,
        budget: &'a Budget<'a>,
    ) -> RecordedRun<'a> {
        RecordedRun { execution, run: Run { execution, timeline, terms, budget } }
    }
}

/// Wraps an execution that has no facts. For a stored execution use [`stored::from_public`], which extracts its facts.
impl From<Execution> for Recorded {
    fn from(execution: Execution) -> Recorded {
        Recorded { execution, facts: Facts::default() }
    }
}

impl From<Note> for Payload {
    fn from(note: Note) -> Payload {
        Payload::Note(note)
    }
}

impl From<Samples> for Payload {
    fn from(samples: Samples) -> Payload {
        Payload::Samples(samples)
    }
}

impl Deref for Recorded {
    type Target = Execution;

    fn deref(&self) -> &Execution {
        &self.execution
    }
}

impl DerefMut for Recorded {
    fn deref_mut(&mut self) -> &mut Execution {
        &mut self.execution
    }
}

impl<'a> Deref for RecordedRun<'a> {
    type Target = Run<'a>;

    fn deref(&self) -> &Run<'a> {
        &self.run
    }
}
