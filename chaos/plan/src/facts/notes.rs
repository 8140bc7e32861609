//! What a run records besides its history: assertions, tests, test commands, requests and baselines.
//!
//! They are part of the [facts](crate::facts) of a run.

use crate::diagnostic::Diagnostic;
use crate::facts::probe::{Probe, Sample, Samples, Stage};
use crate::facts::{Payload, Recorded, Stamp};
use crate::property::Property;
use crate::quantities::span;
use chaos_node::{Nanos, NodeId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The topic of a log line that matches a `never_logged` pattern.
pub const LOGGED: &str = "log";
/// The topic of the note that marks the beginning of an episode.
pub const EPISODE: &str = "pattern";
/// The topic of the notes on the steps that a scenario requests.
pub const STEP: &str = "step";

/// The topic of a sentence about the operations that work at a node before the faults.
pub const BASELINE: &str = "baseline";

/// The topic of a step of `setup`.
pub const SETUP: &str = "setup";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Note {
    Assertion(Hit),
    Test(TestResult),
    Command(CommandEnd),
    Comparison(Comparison),
    Exchange(Exchange),
    Service(ServiceState),
    Suite(SuiteResult),
    Diagnostic(Diagnostic),
    /// The usual time of this stage is over, and the run keeps waiting.
    Overdue(Stage),
    /// The cluster served only after its deadline, but had waited up to this long for a CPU.
    Stalled(Nanos),
    /// The run got no overtime, because it had violated this property for good.
    Decided(Property),
    /// The final reads ended after their client program had hung this many times in a row.
    ClientHung(u32),
}

/// The project's suite was run again after the faults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SuiteResult {
    /// How many tests had to pass. A command that names none counts as one.
    pub required: u64,
    /// Those that did not pass twice before the faults.
    pub excluded: BTreeSet<String>,
    pub failure: Option<SuiteFailure>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SuiteFailure {
    /// None if the command names no test that failed.
    pub test: Option<String>,
    /// Why, or nothing.
    pub message: String,
    /// The end of the command's output.
    pub output: String,
}

impl SuiteResult {
    pub fn of(execution: &Recorded) -> Option<(&Stamp, SuiteResult)> {
        let results = Note::all(execution).filter_map(|(stamp, note)| match note {
            Note::Suite(result) => Some((stamp, result)),
            _ => None,
        });
        results.last()
    }
}

/// What the samples of operations show, for the log of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Comparison {
    /// How many operations had to succeed.
    pub operations: u64,
    pub loss: Option<Loss>,
}

impl Comparison {
    pub fn of(samples: &Samples) -> Comparison {
        let is_required =
            |sample: &&Sample| matches!(sample.probe, Probe::Succeeds(_)) && sample.works();
        let loss = samples.lost().first().map(|lost| Loss {
            probe: lost.probe.clone(),
            node: lost.node,
            reason: lost.reason().to_owned(),
        });
        Comparison { operations: samples.before.iter().filter(is_required).count() as u64, loss }
    }
}

/// Something that no longer works.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    #[serde(rename = "ability")]
    pub probe: Probe,
    pub node: NodeId,
    pub reason: String,
}

/// The last request of an operation, as it went over the wire.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exchange {
    /// The index of the operation's end in the history.
    pub event: u64,
    pub request: String,
    pub response: Option<String>,
}

/// A container before the faults.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServiceState {
    /// Whether it has exited with 0.
    pub is_job: bool,
    /// Whether its file says that it is no job.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_permanent: bool,
    /// The TCP ports on which other nodes can reach it.
    pub ports: BTreeSet<u16>,
    /// Whether it has no port, and keeps sending.
    pub polls: bool,
    /// The services to which it keeps a connection open, if it has no port.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub peers: BTreeSet<String>,
    /// The number of its processes, by the name of their program.
    pub programs: BTreeMap<String, usize>,
}

/// What a container is, by its behaviour without faults. A longer look can only turn one into a later one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ServiceKind {
    /// It keeps running without a port.
    Worker,
    /// It listens on a port.
    Server,
    /// It exits with 0.
    Job,
}

impl Exchange {
    /// Those of a run, by their event.
    pub fn all(execution: &Recorded) -> BTreeMap<u64, Exchange> {
        let exchanges = execution.facts.entries.iter().filter_map(|(_, payload)| match payload {
            Payload::Note(Note::Exchange(exchange)) => Some((exchange.event, exchange.clone())),
            _ => None,
        });
        exchanges.collect()
    }
}

impl ServiceState {
    /// Whether it listens, or the user has declared that it never exits.
    pub fn is_service(&self) -> bool {
        self.is_permanent || !self.ports.is_empty()
    }

    pub fn kind(&self) -> ServiceKind {
        match (self.is_job, self.ports.is_empty()) {
            (true, _) => ServiceKind::Job,
            (false, true) => ServiceKind::Worker,
            (false, false) => ServiceKind::Server,
        }
    }

    /// What works in this state.
    pub fn samples(&self, node: NodeId) -> Vec<Sample> {
        let mut probes: Vec<Probe> = self.ports.iter().copied().map(Probe::Port).collect();
        for (name, count) in &self.programs {
            probes.extend(std::iter::repeat_n(Probe::Process(name.clone()), *count));
        }
        probes.extend(self.polls.then_some(Probe::Traffic));
        probes.extend(self.peers.iter().cloned().map(Probe::Connection));
        probes.into_iter().map(|probe| Sample::new(probe, node, Ok(()))).collect()
    }

    pub fn processes(&self) -> usize {
        self.programs.values().sum()
    }

    pub fn all(execution: &Recorded) -> BTreeMap<NodeId, ServiceState> {
        let state = |(stamp, note): (&Stamp, Note)| match note {
            Note::Service(state) => Some((stamp.node, state)),
            _ => None,
        };
        Note::all(execution).filter_map(state).collect()
    }
}

/// An assertion of an Antithesis SDK. Its message identifies it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assertion {
    pub message: String,
    pub kind: AssertionKind,
    /// `file:line`, or empty.
    pub location: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AssertionKind {
    Always,
    AlwaysOrUnreachable,
    Sometimes,
    Reachable,
    Unreachable,
}

/// An assertion was evaluated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hit {
    pub assertion: Assertion,
    pub holds: bool,
    /// As JSON, or empty.
    pub details: String,
}

/// The result of one test of a test command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TestResult {
    pub name: String,
    pub outcome: TestOutcome,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Nanos>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TestOutcome {
    Skipped,
    Passed,
    Failed,
}

/// A test command is over.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandEnd {
    pub command: String,
    /// The client that ran it. None before and after the faults.
    pub client: Option<u64>,
    /// Whether it only prepares the run.
    pub is_setup: bool,
    pub result: CommandResult,
    /// The subtests of Go and pytest, which reports count as their parent.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub subtests: BTreeMap<String, TestOutcome>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CommandResult {
    Passed,
    Failed(CommandFailure),
    /// Chaos killed it or its container.
    Interrupted,
    /// It needs all others to have finished, and one was killed.
    Skipped,
    /// It tested nothing, for this reason.
    Inconclusive(String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandFailure {
    /// What failures are grouped by: a test, a command, or how it exited.
    pub kind: String,
    pub summary: String,
    /// The end of its output.
    pub output: String,
    /// The summaries of further tests that failed, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub others: BTreeMap<String, String>,
    /// Whether the runner stopped before it had run all tests.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stopped_early: bool,
}

impl Note {
    /// In order of time, without the many [exchanges](Exchange::all).
    pub fn all(execution: &Recorded) -> impl Iterator<Item = (&Stamp, Note)> {
        execution.facts.entries.iter().filter_map(|(stamp, payload)| match payload {
            Payload::Note(Note::Exchange(_)) => None,
            Payload::Note(note) => Some((stamp, note.clone())),
            _ => None,
        })
    }

    /// Those that the backend has recorded.
    pub fn diagnostics(execution: &Recorded) -> impl Iterator<Item = Diagnostic> {
        Note::all(execution).filter_map(|(_, note)| match note {
            Note::Diagnostic(diagnostic) => Some(diagnostic),
            _ => None,
        })
    }

    /// The stages that went into overtime, and when.
    pub fn overdue(execution: &Recorded) -> impl Iterator<Item = (Nanos, Stage)> {
        Note::all(execution).filter_map(|(stamp, note)| match note {
            Note::Overdue(stage) => Some((stamp.time, stage)),
            _ => None,
        })
    }

    /// How long the cluster waited for a CPU, if it served only after a deadline.
    pub fn stalled(execution: &Recorded) -> Option<Nanos> {
        Note::all(execution).find_map(|(_, note)| match note {
            Note::Stalled(time) => Some(time),
            _ => None,
        })
    }

    /// The violated property for which the run stopped waiting.
    pub fn decided(execution: &Recorded) -> Option<Property> {
        Note::all(execution).find_map(|(_, note)| match note {
            Note::Decided(property) => Some(property),
            _ => None,
        })
    }

    pub fn is_failure(&self) -> bool {
        match self {
            Note::Assertion(hit) => hit.is_violation(),
            Note::Test(test) => test.outcome == TestOutcome::Failed,
            Note::Command(end) => matches!(end.result, CommandResult::Failed(_)),
            Note::Comparison(comparison) => comparison.loss.is_some(),
            Note::Suite(result) => result.failure.is_some(),
            Note::Exchange(_)
            | Note::Service(_)
            | Note::Diagnostic(_)
            | Note::Overdue(_)
            | Note::Decided(_)
            | Note::ClientHung(_)
            | Note::Stalled(_) => false,
        }
    }
}

impl Assertion {
    pub fn declared(execution: &Recorded) -> impl Iterator<Item = Assertion> {
        execution.facts.declared.iter().cloned()
    }
}

impl AssertionKind {
    pub fn name(self) -> &'static str {
        match self {
            AssertionKind::Always => "always",
            AssertionKind::AlwaysOrUnreachable => "always-or-unreachable",
            AssertionKind::Sometimes => "sometimes",
            AssertionKind::Reachable => "reachable",
            AssertionKind::Unreachable => "unreachable",
        }
    }

    /// Whether it should hold in some run of a campaign.
    pub fn is_expected(self) -> bool {
        !matches!(self, AssertionKind::AlwaysOrUnreachable | AssertionKind::Unreachable)
    }
}

impl Hit {
    pub fn is_violation(&self) -> bool {
        !self.holds && self.assertion.kind != AssertionKind::Sometimes
    }
}

impl fmt::Display for Hit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Assertion { message, kind, location } = &self.assertion;
        let result = match (kind, self.holds) {
            (AssertionKind::Reachable | AssertionKind::Unreachable, _) => "reached",
            (_, true) => "true",
            (_, false) => "false",
        };
        write!(f, "{} \"{message}\" was {result}", kind.name())?;
        if !location.is_empty() {
            write!(f, " at {location}")?;
        }
        if self.details.is_empty() { Ok(()) } else { write!(f, ": {}", self.details) }
    }
}

impl fmt::Display for Exchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} → {}", self.request, self.response.as_deref().unwrap_or("no response"))
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Note::Assertion(hit) => hit.fmt(f),
            Note::Comparison(Comparison { loss: Some(loss), .. }) => write!(f, "{}", loss.reason),
            Note::Comparison(_) => f.write_str("all that worked before the faults works again"),
            Note::Exchange(exchange) => exchange.fmt(f),
            Note::Overdue(stage) => write!(f, "still waiting for {}", stage.awaited()),
            Note::Decided(property) => {
                write!(f, "stopped waiting, because `{property}` is violated")
            }
            Note::ClientHung(count) => write!(f, "the client program hung {count} times in a row"),
            Note::Stalled(time) => {
                write!(f, "served after the deadline, but waited up to {} for a CPU", span(*time))
            }
            Note::Diagnostic(diagnostic) => diagnostic.fmt(f),
            Note::Suite(SuiteResult { failure: None, .. }) => f.write_str("the suite passes again"),
            Note::Suite(_) => f.write_str("the suite no longer passes"),
            Note::Service(ServiceState { is_job: true, .. }) => f.write_str("it is a finished job"),
            Note::Service(ServiceState { ports, programs, polls, .. }) => {
                let programs: Vec<&str> = programs.keys().map(String::as_str).collect();
                write!(
                    f,
                    "it runs {}{}",
                    programs.join(", "),
                    if *polls { "; keeps sending" } else { "" }
                )?;
                ports.iter().try_for_each(|port| write!(f, "; listens on {port}"))
            }
            Note::Test(TestResult { name, outcome, .. }) => match outcome {
                TestOutcome::Skipped => write!(f, "{name} was skipped"),
                TestOutcome::Passed => write!(f, "{name} passed"),
                TestOutcome::Failed => write!(f, "{name} failed"),
            },
            Note::Command(CommandEnd { command, result, .. }) => match result {
                CommandResult::Passed => write!(f, "{command} passed"),
                CommandResult::Failed(failure) => f.write_str(&failure.summary),
                CommandResult::Interrupted => write!(f, "{command} was killed"),
                CommandResult::Skipped => {
                    write!(f, "{command} was skipped, because a command was killed")
                }
                CommandResult::Inconclusive(reason) => f.write_str(reason),
            },
        }
    }
}

/// A user's name as the [flaw](chaos_property::Evidence::flaw) of a violation.
pub fn flaw(name: &str) -> String {
    name.split_whitespace().collect::<Vec<_>>().join("-").chars().take(200).collect()
}

/// For tests: a run with one of these notes each second.
pub fn execution(notes: &[Note]) -> Recorded {
    let mut execution = Recorded::default();
    for (note, second) in notes.iter().zip(1..) {
        execution.record(Nanos::from_secs(second), NodeId(1), note.clone());
    }
    execution
}
