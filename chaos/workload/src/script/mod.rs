//! Scripts: the `steps` of a workload say what happens one after the other, and what must be seen.
//!
//! A step has three forms. In the file it is a `StepFile`, whose documentation is the schema. In a [`Workload`] it is a
//! [`Part`], which may leave random choices to the seed. In a plan it is a plain [`ScriptStep`] with the line on which
//! it was written. `Script` in `chaos-run` executes it.

mod file;
mod reader;
mod scenario;
mod send;
mod writer;

pub(super) use file::Steps;
pub(super) use reader::read;
pub use scenario::StepReader;
pub(super) use send::{ClientApi, Numbers, add_keys};
pub use writer::steps_of;

use super::Workload;
use chaos_node::{Nanos, Op, Operation, Rng, Value, Values};
use chaos_plan::faults::Source;
use chaos_plan::plan::script::{Act, Expected, NodeRef, ScenarioTerms, ScriptStep, Selection};

/// A step of a workload's script, or a group of steps, before the seed has made its random choices.
#[derive(Clone, Debug)]
pub enum Part {
    Step(ScriptStep),
    /// Injects a fault whose parameters each seed samples.
    Inject {
        line: u64,
        source: Source,
        seed: Option<u64>,
        on: Option<Selection>,
        name: Option<String>,
    },
    Send {
        line: u64,
        request: send::Request,
        to: Selection,
        within: Nanos,
        waits: bool,
        expect: Option<Value>,
    },
    /// A program requests the steps. `terms` still lacks the `operations`.
    Scenario {
        line: u64,
        operations: Vec<&'static Operation>,
        terms: ScenarioTerms,
    },
    /// Waits for a random time.
    Wait {
        line: u64,
        least: Nanos,
        most: Nanos,
    },
    /// Submits `count` writes of new values, each of `bytes` bytes or more.
    Submit {
        line: u64,
        /// The name of the write operation, such as `put`.
        f: &'static str,
        to: Option<NodeRef>,
        count: u16,
        bytes: u32,
    },
    Repeat {
        times: u16,
        parts: Vec<Part>,
    },
    /// Runs `parts` with the probability `chance`, in millionths.
    Maybe {
        chance: u32,
        parts: Vec<Part>,
    },
}

pub(super) fn sources(parts: &[Part]) -> Vec<&Source> {
    let mut all = Vec::new();
    for part in parts {
        match part {
            Part::Inject { source, .. } => all.push(source),
            Part::Repeat { parts, .. } | Part::Maybe { parts, .. } => all.extend(sources(parts)),
            _ => {}
        }
    }
    all
}

/// The longest total time of the script's waits. Steps that end at an event, such as `await`, do not count.
pub(super) fn waits(parts: &[Part]) -> Nanos {
    let time = |part: &Part| match part {
        Part::Step(step) => match step.act {
            Act::Wait { time } => time.0,
            Act::NoLeader { during } | Act::SameTerm { during } | Act::NoCommit { during } => {
                during.0
            }
            _ => 0,
        },
        Part::Wait { most, .. } => most.0,
        Part::Repeat { times, parts } => waits(parts).0.saturating_mul((*times).into()),
        Part::Maybe { parts, .. } => waits(parts).0,
        Part::Inject { .. } | Part::Send { .. } | Part::Submit { .. } | Part::Scenario { .. } => 0,
    };
    Nanos(parts.iter().map(time).fold(0, u64::saturating_add))
}

pub(super) fn has_faults(parts: &[Part]) -> bool {
    parts.iter().any(|part| match part {
        Part::Inject { .. } | Part::Scenario { .. } => true,
        Part::Step(step) => step.act.fault_kind().is_some(),
        Part::Repeat { parts, .. } | Part::Maybe { parts, .. } => has_faults(parts),
        Part::Send { .. } | Part::Wait { .. } | Part::Submit { .. } => false,
    })
}

/// Expands the workload's script into plain steps: unrolls `repeat`, and samples all random choices.
pub(super) fn unroll(workload: &Workload, rng: &mut Rng) -> Vec<ScriptStep> {
    let values = Values::new(workload.nodes, workload.keys)
        .above(Numbers::of(&workload.script).highest_stated);
    let mut unrolled = Unrolled::new(values, workload.target.server().is_some());
    unrolled.all(&workload.script, &|operation| workload.sends_once(operation), rng);
    unrolled.steps
}

/// Returns whether an operation is never retried.
type SendsOnce<'a> = &'a dyn Fn(&Operation) -> bool;

struct Unrolled {
    is_server: bool,
    values: Values,
    keys: Vec<Value>,
    steps: Vec<ScriptStep>,
    written: usize,
}

impl Unrolled {
    fn new(values: Values, is_server: bool) -> Unrolled {
        Unrolled { is_server, keys: values.keys().collect(), values, steps: Vec::new(), written: 0 }
    }

    fn all(&mut self, parts: &[Part], sends_once: SendsOnce<'_>, rng: &mut Rng) {
        for part in parts {
            self.one(part, sends_once, rng);
        }
    }

    fn one(&mut self, part: &Part, sends_once: SendsOnce<'_>, rng: &mut Rng) {
        match part {
            Part::Step(step) => self.steps.push(step.clone()),
            Part::Inject { line, source, seed, on, name } => {
                let act = Act::Inject {
                    fault: source.draw.fault(rng),
                    draw: seed.unwrap_or_else(|| rng.next_u64()),
                    on: on.clone(),
                    lasts: (!source.has_default_length).then_some(source.lasts),
                    name: name.clone(),
                };
                self.steps.push(ScriptStep::new(*line, act));
            }
            Part::Send { line, request, to, within, waits, expect: value_expected } => {
                let send::Request { operation, key, value } = request.clone();
                let value = value.unwrap_or_else(|| (operation.argument)(&mut self.values, rng));
                let op = Op { f: operation.f.to_owned(), key, value };
                let mut act = Act::send(op, sends_once(operation), to.clone(), *within, *waits);
                if let Act::Send { expect, .. } = &mut act {
                    *expect = value_expected.clone().map(|value| Expected { value });
                }
                self.steps.push(ScriptStep::new(*line, act));
            }
            Part::Scenario { line, operations, terms } => {
                let operations = operations.iter().map(|own| (own.f.to_owned(), sends_once(own)));
                let terms = ScenarioTerms { operations: operations.collect(), ..terms.clone() };
                self.steps.push(ScriptStep::new(*line, Act::Scenario(terms)));
            }
            Part::Wait { line, least, most } => {
                let time = rng.time(*least..=*most);
                self.steps.push(ScriptStep::new(*line, Act::Wait { time }));
            }
            Part::Submit { line, f, to, count, bytes } => {
                let operations = (0..*count).map(|_| self.write(f, *bytes as usize)).collect();
                let act = Act::Submit { to: to.clone(), operations };
                self.steps.push(ScriptStep::new(*line, act));
            }
            Part::Repeat { times, parts } => {
                (0..*times).for_each(|_| self.all(parts, sends_once, rng));
            }
            Part::Maybe { chance, parts } => {
                if rng.chance(*chance) {
                    self.all(parts, sends_once, rng);
                }
            }
        }
    }

    /// A write of a new value, to each key in turn.
    fn write(&mut self, f: &str, width: usize) -> Op {
        let key = self.keys[self.written % self.keys.len()].clone();
        self.written += 1;
        // A width in `format!` has only 16 bits.
        let padded =
            |text: String, width: usize| "0".repeat(width.saturating_sub(text.len())) + &text;
        let value = Value::Text(match self.is_server {
            // A client's default rules parse only numbers. No other write uses a number as high as 90000000.
            true => format!("9{}", padded(self.written.to_string(), width.max(8) - 1)),
            false => padded(format!("s{}", self.written), width),
        });
        Op { f: f.to_owned(), key, value }
    }
}
