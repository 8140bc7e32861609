//! Scripts: the `steps` of a workload say what happens one after the other, and what must be seen.
//!
//! A step has three forms. In the file it is a `StepFile`, whose documentation is the schema. In a
//! [`Workload`] it is a [`Part`], which may leave something for the seed to draw. In a plan it is a plain
//! [`ScriptStep`] with the line on which it was written. [`crate::nemesis::Script`] plays it.

use super::Workload;
use crate::faults::NodeSpec;
use crate::notation::Spanned;
use crate::notation::units::{Percent, Time};
use crate::notation::{Diagnostic, Document, LinksFile};
use crate::plan::Names;
use crate::plan::script::{Act, MOST_STEPS, MOST_SUBMITTED, NodeRef, ScriptStep};
use chaos_node::{Nanos, Op, Rng, Value, Values};
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// The most bytes that a script may submit.
const MOST_BYTES: usize = 100_000_000;
/// How deep steps may be nested.
const DEEPEST: usize = 8;

/// A part of a script in a workload.
#[derive(Clone, Debug, PartialEq)]
pub enum Part {
    Step(ScriptStep),
    /// Waits for a random time.
    Wait {
        line: u64,
        least: Nanos,
        most: Nanos,
    },
    /// Submits `count` writes of new values, each of `bytes` bytes or more.
    Submit {
        line: u64,
        /// The operation that writes.
        f: &'static str,
        to: Option<NodeRef>,
        count: u16,
        bytes: u32,
    },
    Repeat {
        times: u16,
        parts: Vec<Part>,
    },
    /// Happens with this probability.
    Maybe {
        chance: u32,
        parts: Vec<Part>,
    },
}

/// The size of a script after all repetitions.
#[derive(Clone, Copy, Debug, Default)]
struct Size {
    steps: usize,
    operations: usize,
    bytes: usize,
}

impl Size {
    fn of(parts: &[Part]) -> Size {
        parts.iter().fold(Size::default(), |sum, part| {
            let (times, one) = match part {
                Part::Step(_) | Part::Wait { .. } => (1, Size { steps: 1, ..Size::default() }),
                Part::Submit { count, bytes, .. } => {
                    let operations = usize::from(*count);
                    (1, Size { steps: 1, operations, bytes: operations * *bytes as usize })
                }
                Part::Maybe { parts, .. } => (1, Size::of(parts)),
                Part::Repeat { times, parts } => (usize::from(*times), Size::of(parts)),
            };
            let add = |sum: usize, one: usize| sum.saturating_add(one.saturating_mul(times));
            Size {
                steps: add(sum.steps, one.steps),
                operations: add(sum.operations, one.operations),
                bytes: add(sum.bytes, one.bytes),
            }
        })
    }
}

/// The steps of a seed.
pub(super) fn unroll(workload: &Workload, rng: &mut Rng) -> Vec<ScriptStep> {
    let keys = Values::new(workload.nodes, workload.keys).keys().collect();
    let mut unrolled = Unrolled { keys, steps: Vec::new(), written: 0 };
    unrolled.all(&workload.script, rng);
    unrolled.steps
}

struct Unrolled {
    keys: Vec<Value>,
    steps: Vec<ScriptStep>,
    written: usize,
}

impl Unrolled {
    fn all(&mut self, parts: &[Part], rng: &mut Rng) {
        for part in parts {
            self.one(part, rng);
        }
    }

    fn one(&mut self, part: &Part, rng: &mut Rng) {
        match part {
            Part::Step(step) => self.steps.push(step.clone()),
            Part::Wait { line, least, most } => {
                let time = rng.time(*least..=*most);
                self.steps.push(ScriptStep { line: *line, act: Act::Wait { time } });
            }
            Part::Submit { line, f, to, count, bytes } => {
                let operations = (0..*count).map(|_| self.write(f, *bytes as usize)).collect();
                let act = Act::Submit { to: to.clone(), operations };
                self.steps.push(ScriptStep { line: *line, act });
            }
            Part::Repeat { times, parts } => (0..*times).for_each(|_| self.all(parts, rng)),
            Part::Maybe { chance, parts } => {
                if rng.chance(*chance) {
                    self.all(parts, rng);
                }
            }
        }
    }

    /// A write of a new value, to each key in turn.
    fn write(&mut self, f: &str, width: usize) -> Op {
        let key = self.keys[self.written % self.keys.len()].clone();
        self.written += 1;
        let value = Value::Text(format!("{:0>width$}", format!("s{}", self.written)));
        Op { f: f.to_owned(), key, value }
    }
}

/// Steps as written in the file.
pub(super) type Steps = Vec<Spanned<StepFile>>;

/// A step of a script.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(super) enum StepFile {
    /// Expects that there is a leader that reaches a majority, or soon will be.
    AwaitLeader(AwaitLeaderFile),
    /// Expects that no node becomes leader during this time.
    NoLeader(Time),
    /// Expects that no node enters a newer term during this time.
    SameTerm(Time),
    /// Expects that these nodes stop leading within a time.
    StepsDown(StepsDownFile),
    /// Isolates each of the nodes from all others.
    Cut(NamedNodesFile),
    /// Separates these nodes from the others.
    Split(NamedNodesFile),
    /// Takes back each `cut` of the nodes.
    Reconnect(NodesFile),
    /// Takes back everything that was done to the network.
    Heal,
    /// Kills these nodes. They lose what they had not synced.
    Kill(NamedNodesFile),
    /// Starts the nodes that are down, on their disks.
    Start(NodesFile),
    /// Starts one node if fewer than a majority are up.
    KeepMajority,
    /// Makes all links between nodes worse.
    Links(LinksFile),
    /// Submits writes of new values, all at once, each by a client of its own.
    Submit(SubmitFile),
    /// Expects that everything in the last `submit` is acknowledged within this time.
    Committed(Time),
    /// Expects that no new entry is committed during this time.
    NoCommit(Time),
    /// Expects that within this time all nodes that are up and reach a majority have applied every
    /// committed entry.
    Agree(Time),
    /// Waits.
    Wait(Time),
    /// Waits for a random time.
    WaitBetween(BetweenFile),
    /// Starts to count messages and bytes.
    Count,
    /// Expects at most so many messages between nodes since `count`. Only for nodes written for chaos.
    Messages(MostFile),
    /// Expects at most so many bytes between nodes since `count`. Only for nodes written for chaos.
    Bytes(MostFile),
    /// Expects at most so many entries in the log of each node that is up.
    Log(MostFile),
    /// Repeats steps.
    Repeat(RepeatFile),
    /// Does steps in some runs or repetitions, which each seed samples.
    Maybe(MaybeFile),
}

/// The expected leader.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct AwaitLeaderFile {
    /// The longest time that it may take.
    within: Time,
    /// Nodes that do not count as leaders.
    #[serde(default)]
    not: Vec<Spanned<NodeRef>>,
    /// A name by which later steps can refer to the leader.
    #[serde(rename = "as")]
    #[schemars(with = "Option<String>")]
    name: Option<Spanned<NodeRef>>,
}

/// The nodes that must stop leading.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct StepsDownFile {
    /// The nodes.
    nodes: Vec<Spanned<NodeRef>>,
    /// The longest time that it may take.
    within: Time,
}

/// Nodes that can get a name.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NamedNodesFile {
    /// The nodes.
    nodes: Vec<Spanned<NodeRef>>,
    /// A name by which later steps can refer to these nodes.
    #[serde(rename = "as")]
    #[schemars(with = "Option<String>")]
    name: Option<Spanned<NodeRef>>,
}

/// Nodes.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NodesFile {
    /// The nodes.
    nodes: Vec<Spanned<NodeRef>>,
}

/// Operations to submit.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct SubmitFile {
    /// The number of operations: 1 to 1000.
    #[schemars(with = "u16", range(min = 1, max = 1000))]
    count: Spanned<u64>,
    /// The only node that is asked. By default clients try all nodes.
    to: Option<Spanned<NodeRef>>,
    /// The least length of each value: 0 by default, 100000 at most.
    #[schemars(with = "Option<u32>", range(max = 100_000))]
    bytes: Option<Spanned<u64>>,
}

/// A range of times.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct BetweenFile {
    /// The shortest time.
    least: Time,
    /// The longest time.
    most: Spanned<Time>,
}

/// A limit.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct MostFile {
    /// The limit.
    most: u64,
}

/// Steps to repeat.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct RepeatFile {
    /// How often: 1 to 10000 times.
    #[schemars(with = "u16", range(min = 1, max = 10000))]
    times: Spanned<u64>,
    /// The steps.
    steps: Steps,
}

/// Steps that may happen.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct MaybeFile {
    /// The probability.
    chance: Percent,
    /// The steps.
    steps: Steps,
}

/// Checks the steps of a file, for a cluster of so many nodes.
pub(super) fn read(
    document: Document<'_>,
    written: Option<Spanned<Steps>>,
    nodes: u16,
    services: &Names,
    write: Option<&'static str>,
) -> Result<Vec<Part>, Diagnostic> {
    let Some(written) = written else { return Ok(Vec::new()) };
    let place = written.place;
    let parts = Reader { document, nodes, services, write, names: BTreeSet::new() }
        .parts(written.value, 0)?;
    let Size { steps, operations, bytes } = Size::of(&parts);
    let message = match () {
        () if steps == 0 => "`steps` is empty: add a step, or remove the key".to_owned(),
        () if steps > MOST_STEPS => format!("expected at most {MOST_STEPS} steps, found {steps}"),
        () if operations > MOST_SUBMITTED => {
            format!("expected at most {MOST_SUBMITTED} submitted operations, found {operations}")
        }
        () if bytes > MOST_BYTES => {
            format!("expected at most {MOST_BYTES} submitted bytes, found {bytes}")
        }
        () => return Ok(parts),
    };
    Err(document.mistake(place, message))
}

struct Reader<'a> {
    document: Document<'a>,
    nodes: u16,
    /// The target's operation that writes a value.
    write: Option<&'static str>,
    services: &'a Names,
    /// The names that earlier steps gave.
    names: BTreeSet<String>,
}

impl Reader<'_> {
    fn parts(&mut self, written: Steps, depth: usize) -> Result<Vec<Part>, Diagnostic> {
        written.into_iter().map(|step| self.part(step, depth)).collect()
    }

    fn part(&mut self, written: Spanned<StepFile>, depth: usize) -> Result<Part, Diagnostic> {
        let place = written.place;
        let line = place.line;
        if depth > DEEPEST {
            let message = format!("steps are nested more than {DEEPEST} deep");
            return Err(self.document.mistake(place, message));
        }
        Ok(match written.value {
            StepFile::Repeat(raw) => {
                let times = self.number(&raw.times, 1..=10_000, "times")? as u16;
                Part::Repeat { times, parts: self.parts(raw.steps, depth + 1)? }
            }
            StepFile::Maybe(raw) => {
                Part::Maybe { chance: raw.chance.0.0, parts: self.parts(raw.steps, depth + 1)? }
            }
            StepFile::WaitBetween(raw) => {
                let (least, most) = (raw.least.0, raw.most.value.0);
                if least > most {
                    let message = format!("expected at least {least}, found {most}");
                    return Err(self.document.mistake(raw.most.place, message));
                }
                Part::Wait { line, least, most }
            }
            StepFile::Submit(raw) => {
                let Some(f) = self.write else {
                    let message = "`submit`: the target has no operation that writes a value";
                    return Err(self.document.mistake(place, message.to_owned()));
                };
                let count = self.number(&raw.count, 1..=1000, "operations")? as u16;
                let bytes =
                    raw.bytes.as_ref().map(|bytes| self.number(bytes, 0..=100_000, "bytes"));
                let to = raw.to.as_ref().map(|node| self.node(node)).transpose()?;
                Part::Submit { line, f, to, count, bytes: bytes.transpose()?.unwrap_or(0) as u32 }
            }
            plain => Part::Step(ScriptStep { line, act: self.act(plain)? }),
        })
    }

    fn act(&mut self, written: StepFile) -> Result<Act, Diagnostic> {
        Ok(match written {
            StepFile::AwaitLeader(raw) => {
                let not = self.all(&raw.not)?;
                Act::AwaitLeader { within: raw.within.0, not, name: self.name(raw.name)? }
            }
            StepFile::NoLeader(time) => Act::NoLeader { during: time.0 },
            StepFile::SameTerm(time) => Act::SameTerm { during: time.0 },
            StepFile::StepsDown(raw) => {
                Act::StepsDown { nodes: self.all(&raw.nodes)?, within: raw.within.0 }
            }
            StepFile::Cut(raw) => {
                Act::Cut { nodes: self.all(&raw.nodes)?, name: self.name(raw.name)? }
            }
            StepFile::Split(raw) => {
                Act::Split { nodes: self.all(&raw.nodes)?, name: self.name(raw.name)? }
            }
            StepFile::Reconnect(raw) => Act::Reconnect { nodes: self.all(&raw.nodes)? },
            StepFile::Heal => Act::Heal,
            StepFile::Kill(raw) => {
                Act::Kill { nodes: self.all(&raw.nodes)?, name: self.name(raw.name)? }
            }
            StepFile::Start(raw) => Act::Start { nodes: self.all(&raw.nodes)? },
            StepFile::KeepMajority => Act::KeepMajority,
            StepFile::Links(raw) => Act::Links { params: raw.params() },
            StepFile::Committed(time) => Act::Committed { within: time.0 },
            StepFile::NoCommit(time) => Act::NoCommit { during: time.0 },
            StepFile::Agree(time) => Act::Agree { within: time.0 },
            StepFile::Wait(time) => Act::Wait { time: time.0 },
            StepFile::Count => Act::Count,
            StepFile::Messages(raw) => Act::Messages { most: raw.most },
            StepFile::Bytes(raw) => Act::Bytes { most: raw.most },
            StepFile::Log(raw) => Act::Log { most: raw.most },
            StepFile::Repeat(_)
            | StepFile::Maybe(_)
            | StepFile::WaitBetween(_)
            | StepFile::Submit(_) => unreachable!("`part` reads these"),
        })
    }

    fn number(
        &self,
        written: &Spanned<u64>,
        range: RangeInclusive<u64>,
        what: &str,
    ) -> Result<u64, Diagnostic> {
        if range.contains(&written.value) {
            return Ok(written.value);
        }
        let (least, most) = range.into_inner();
        let message = format!("expected {least} to {most} {what}, found {}", written.value);
        Err(self.document.mistake(written.place, message))
    }

    fn all(&self, written: &[Spanned<NodeRef>]) -> Result<Vec<NodeRef>, Diagnostic> {
        written.iter().map(|node| self.node(node)).collect()
    }

    fn node(&self, written: &Spanned<NodeRef>) -> Result<NodeRef, Diagnostic> {
        let checked = match &written.value {
            NodeRef::Spec(spec @ NodeSpec::Node(_)) => spec.check(self.nodes),
            NodeRef::Named(name) if !self.names.contains(name) => {
                if let [node] = self.services.find(name)[..] {
                    return Ok(NodeRef::Spec(NodeSpec::Node(node)));
                }
                let known = self.names.iter().chain(self.services.services());
                let known: Vec<&str> = known.map(String::as_str).collect();
                Err(match known.is_empty() {
                    true => format!("no earlier step gives the name `{name}`"),
                    false => {
                        format!("unknown name `{name}`, expected one of: {}", known.join(", "))
                    }
                })
            }
            _ => Ok(()),
        };
        match checked {
            Ok(()) => Ok(written.value.clone()),
            Err(message) => Err(self.document.mistake(written.place, message)),
        }
    }

    /// Reads the name that a step gives to nodes.
    fn name(&mut self, written: Option<Spanned<NodeRef>>) -> Result<Option<String>, Diagnostic> {
        match written {
            None => Ok(None),
            Some(Spanned { value: NodeRef::Named(name), .. }) => {
                self.names.insert(name.clone());
                Ok(Some(name))
            }
            Some(taken) => {
                let message = format!("`{}` has a fixed meaning: use another name", taken.value);
                Err(self.document.mistake(taken.place, message))
            }
        }
    }
}
