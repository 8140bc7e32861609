//! A violation, as data for reports and in words.

use std::fmt;

use serde::Serialize;

use crate::history::{Answer, Bare, Brief, By, Nanos, Operation, Outcome, Value};
use crate::history::{brief_word, from_difference};
use crate::linearizable::search::partition::{Partition, Step};
use crate::linearizable::search::space::{Code, Make, Need, StateId};

/// Why a partition has no linearization.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Violation {
    /// The key of the object, if the model has several.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<Value>,
    /// The violation in one sentence.
    pub sentence: String,
    /// The kind of defect, to group violations by.
    pub cause: Cause,
    /// The operation to blame: the first one that cannot return in any linearization, as far as the
    /// search could tell.
    pub operation: Operation,
    /// The state that it needed, if the model says so.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needed: Option<String>,
    /// The states that were possible between its call and its return, if all of them are known. The
    /// one most similar to the needed state comes first.
    pub states: Vec<String>,
    /// The operations that could have led to the needed state, and why each of them did not.
    pub producers: Vec<Producer>,
    /// Operations that cannot be linearized by themselves, in the order of their calls. No other
    /// operation of the history can make up for that. Mostly they are few.
    pub counterexample: Vec<Operation>,
    /// How many elements of a set, a log or a collection are left out of all this, because they
    /// have nothing to do with it.
    #[serde(skip_serializing_if = "is_none")]
    pub left_out: usize,
    /// The initial state of the object, in which the counterexample begins.
    pub start: String,
    /// Whether the counterexample has no order from any other state either, because one of its
    /// operations establishes the state that the later ones contradict.
    pub is_for_any_start: bool,
    #[doc(hidden)]
    #[serde(skip)]
    pub ending: Ending,
}

/// The last operations of a contradiction, without those that establish the state before them. They locate a
/// violation in a run, but only the counterexample proves it.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ending {
    /// The only state that was possible before them.
    pub start: String,
    /// In the order of their calls.
    pub operations: Vec<Operation>,
}

impl Violation {
    /// A violation that its sentence and its operations explain, without states. `start` is the initial state.
    pub(crate) fn plain(
        sentence: String,
        blamed: &Operation,
        counterexample: Vec<Operation>,
        start: &str,
    ) -> Violation {
        Violation {
            key: blamed.key.clone(),
            sentence,
            cause: Cause::Impossible,
            operation: blamed.clone(),
            needed: None,
            states: Vec::new(),
            producers: Vec::new(),
            ending: Ending { start: start.to_owned(), operations: counterexample.clone() },
            counterexample,
            left_out: 0,
            start: start.to_owned(),
            is_for_any_start: false,
        }
    }

    /// What the counterexample assumes about the state before it.
    pub(super) fn premise(&self) -> String {
        match self.is_for_any_start {
            true => "whatever the state was before".to_owned(),
            false => format!("starting from {}", self.start),
        }
    }
}

/// The kind of defect that a violation shows. It does not depend on how the violation is described.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// The operation saw an old state: a stale read, or a lost write.
    Stale,
    /// The operation saw a value that no operation had written.
    Unwritten,
    /// The operation's result is wrong in another way.
    Impossible,
}

/// An operation that could have led to the needed state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Producer {
    /// The operation.
    pub operation: Operation,
    /// Why it did not.
    pub why: WhyOut,
}

/// Why an operation did not lead to the state that another one needed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "reason")]
#[non_exhaustive]
pub enum WhyOut {
    /// It failed.
    Failed,
    /// It was called after the other one had returned.
    NotYetCalled,
    /// Another operation took effect in between.
    Overwritten {
        /// The operation in between.
        by: Box<Operation>,
    },
    /// The times would allow it, but the order that the other operations force does not.
    NoPlace,
}

/// A longer counterexample is cut to its last operations.
const MOST: usize = 50;

fn is_none(count: &usize) -> bool {
    *count == 0
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.sentence)?;
        match &self.needed {
            Some(needed) if self.states.is_empty() => {
                writeln!(f, "  its result requires the state to be {needed}")?;
            }
            Some(needed) => {
                let possible = Possible(&self.states);
                writeln!(
                    f,
                    "  its result requires the state to be {needed}, but it was {possible}"
                )?;
            }
            None => {}
        }
        for Producer { operation, why } in &self.producers {
            writeln!(f, "  {}: {why}", Told(operation))?;
        }
        let claim = match self.counterexample.len() {
            1 => "this operation is impossible",
            _ => "these operations cannot be ordered",
        };
        writeln!(f, "  {claim}, {}:", self.premise())?;
        let more = self.counterexample.len().saturating_sub(MOST);
        if more > 0 {
            let (from, _) = self.counterexample[0].span();
            writeln!(f, "    {more} more, from {from} on, and")?;
        }
        let shown = &self.counterexample[more..];
        let producers = self.producers.iter().map(|producer| &producer.operation);
        let values = Vec::from_iter(shown.iter().chain(producers).flat_map(Operation::values));
        for operation in shown {
            writeln!(f, "    {}", Told(operation))?;
            for value in operation.values() {
                if let Some(part) = hidden_difference(value, &values) {
                    writeln!(f, "      differs from a value that is abbreviated alike in {part}")?;
                }
            }
        }
        Ok(())
    }
}

/// The part in which a value differs from another one, if their abbreviations are the same.
fn hidden_difference(value: &Value, others: &[&Value]) -> Option<String> {
    const SHOWN: usize = 40;
    let brief = Brief(value).to_string();
    if !brief.contains('…') {
        return None;
    }
    let alike = others.iter().filter(|other| **other != value && Brief(other).to_string() == brief);
    let alike = Vec::from_iter(alike.map(ToString::to_string));
    let rest = from_difference(&value.to_string(), alike.iter().map(String::as_str))?;
    let part = String::from_iter(rest.chars().take(SHOWN));
    Some(format!("{}…", brief_word(&part)))
}

impl fmt::Display for WhyOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            WhyOut::Failed => f.write_str("failed"),
            WhyOut::NotYetCalled => f.write_str("not yet called"),
            WhyOut::Overwritten { by } => write!(f, "overwritten by {}", Told(by)),
            WhyOut::NoPlace => f.write_str("no order of the other operations leaves it a place"),
        }
    }
}

/// The possible states.
pub(crate) struct Possible<'a>(pub(crate) &'a [String]);

impl fmt::Display for Possible<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const MOST: usize = 4;
        match self.0 {
            few if few.len() <= MOST => f.write_str(&few.join(" or ")),
            all => {
                let (shown, others) = all.split_at(MOST - 1);
                write!(f, "{} or one of {} others", shown.join(" or "), others.len())
            }
        }
    }
}

/// An operation with its client and times.
pub(crate) struct Told<'a>(pub(crate) &'a Operation);

impl fmt::Display for Told<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Told(operation) = self;
        let (call, ret) = operation.span();
        let ret = ret.as_deref().unwrap_or("?");
        write!(f, "{}: {operation}  [{call}, {ret}]", By(operation))?;
        operation.place_in_file().map_or(Ok(()), |place| write!(f, "  {place}"))
    }
}

/// What an operation did: `get x by client 4 returned 7`.
pub(crate) struct Deed<'a>(pub(crate) &'a Operation);

impl fmt::Display for Deed<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Deed(operation) = self;
        write!(f, "{}", Request(operation))?;
        match operation.tells() {
            true => write!(f, " returned {}", Answer(operation)),
            false => f.write_str(" completed"),
        }
    }
}

/// The request of an operation: `remove 7 by client 0`.
pub(crate) struct Request<'a>(pub(crate) &'a Operation);

impl fmt::Display for Request<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Request(operation) = self;
        f.write_str(&brief_word(&operation.f))?;
        if let Some(key) = &operation.key {
            write!(f, " {}", Bare(key))?;
        }
        let reads = operation.f == "read" || operation.f == "get";
        let repeats = reads && operation.input == operation.output;
        match (&*operation.f, operation.input.as_list()) {
            ("cas", Some([from, to])) => write!(f, " from {} to {}", Brief(from), Brief(to))?,
            _ if !operation.input.is_nil() && !repeats => {
                write!(f, " {}", Brief(&operation.input))?;
            }
            _ => {}
        }
        write!(f, " by {}", By(operation))
    }
}

/// The operations that could have led to the state that the operation needed.
pub(crate) fn producers(
    partition: &Partition<'_>,
    operation: &Operation,
    code: Code,
) -> Vec<Producer> {
    const MOST: usize = 8;
    let Need::Is(needed) = code.need else { return Vec::new() };
    let makers = partition.case.steps.iter().filter(|step| step.code.make == Make::To(needed));
    let makers = makers.map(|step| partition.operation(step));
    let makers: Vec<&Operation> =
        makers.filter(|maker| maker.invoke_index != operation.invoke_index).collect();
    // Of many, those called last before the return are the most likely.
    let before =
        makers.partition_point(|maker| Some(maker.invoke_index) < operation.complete_index);
    let from = before.saturating_sub(MOST / 2);
    let shown = makers.into_iter().skip(from).take(MOST);
    let producer = |maker: &Operation| Producer {
        operation: maker.clone(),
        why: why_out(partition, needed, maker, operation),
    };
    shown.map(producer).collect()
}

fn why_out(
    partition: &Partition<'_>,
    needed: StateId,
    maker: &Operation,
    found: &Operation,
) -> WhyOut {
    if Some(maker.invoke_index) > found.complete_index {
        return WhyOut::NotYetCalled;
    }
    if maker.outcome == Outcome::Fail {
        return WhyOut::Failed;
    }
    let between = |other: &&Operation| precedes(maker, other) && precedes(other, found);
    let overwrites = |step: &&Step| step.code.made().is_some_and(|made| made != needed);
    let others = partition.case.steps.iter().filter(overwrites);
    let others = others.map(|step| partition.operation(step));
    match others.filter(between).max_by_key(|other| other.complete_index) {
        Some(other) => WhyOut::Overwritten { by: Box::new(other.clone()) },
        None => WhyOut::NoPlace,
    }
}

/// Whether the first operation certainly came before the second.
fn precedes(first: &Operation, second: &Operation) -> bool {
    first.outcome == Outcome::Ok && first.complete_index < Some(second.invoke_index)
}

/// The kind of defect, given the code of the operation to blame and the producers of what it needed.
pub(crate) fn cause(partition: &Partition<'_>, code: Code, producers: &[Producer]) -> Cause {
    let Some(needed) = code.needed() else { return Cause::Impossible };
    let existed =
        |producer: &Producer| matches!(producer.why, WhyOut::Overwritten { .. } | WhyOut::NoPlace);
    if needed == partition.case.initial || producers.iter().any(existed) {
        return Cause::Stale;
    }
    // An append or the like can lead to states that no single operation names.
    match partition.case.steps.iter().any(|step| step.code.make == Make::Opaque) {
        true => Cause::Impossible,
        false => Cause::Unwritten,
    }
}

/// What happened and why it is impossible, in one sentence. The reason does not count so many elements.
pub(crate) fn sentence(operation: &Operation, left_out: usize, because: &str) -> String {
    let (deed, at) = (Deed(operation), At(operation.ret));
    let apart_from = match left_out {
        0 => String::new(),
        1 => ", apart from 1 other element,".to_owned(),
        _ => format!(", apart from {left_out} other elements,"),
    };
    format!("{deed}{at} although{apart_from} {because}")
}

/// Why an operation is impossible. `was_first` says whether the needed state was the initial one,
/// `states` are those that were possible, and `difference` is how the first of them differs from the
/// needed one.
pub(crate) fn because(
    producers: &[Producer],
    was_first: bool,
    (states, are_results): (&[String], bool),
    difference: Option<&str>,
) -> String {
    match overwriter(producers) {
        Some(by) => format!("{} had been acknowledged{}", acknowledged(by), At(by.ret)),
        None => match producers {
            [first, ..] if !was_first && producers.iter().all(is_late) => {
                match first.operation.call {
                    Nanos(0) => "that was only written later".to_owned(),
                    time => format!("that was first written at {time}"),
                }
            }
            _ if !are_results && !states.is_empty() && difference.is_none() => {
                format!("the state was already {}", Possible(states))
            }
            _ => impossible(states, difference),
        },
    }
}

fn is_late(producer: &Producer) -> bool {
    producer.why == WhyOut::NotYetCalled
}

/// The last operation that has overwritten the needed state, if this is the reason.
fn overwriter(producers: &[Producer]) -> Option<&Operation> {
    if producers.iter().any(|producer| producer.why == WhyOut::NoPlace) {
        return None;
    }
    producers.iter().rev().find_map(|producer| match &producer.why {
        WhyOut::Overwritten { by } => Some(&**by),
        WhyOut::Failed | WhyOut::NotYetCalled | WhyOut::NoPlace => None,
    })
}

/// The value that an operation has written. If it writes none, the operation.
fn acknowledged(operation: &Operation) -> String {
    match (operation.f.as_str(), operation.input.as_pair()) {
        ("cas", Some((_, to))) => Brief(to).to_string(),
        ("write" | "put", _) => Brief(&operation.input).to_string(),
        _ => Request(operation).to_string(),
    }
}

fn impossible(states: &[String], difference: Option<&str>) -> String {
    match (states, difference) {
        ([], None) => "no order of the operations allows it".to_owned(),
        ([], Some(told)) => {
            format!("no order of the operations allows it: one that was possible {told}")
        }
        (_, None) => format!("only {} was possible", Possible(states)),
        ([one], Some(told)) => format!("only {one} was possible, which {told}"),
        (_, Some(told)) => {
            format!("only {} was possible, of which the first {told}", Possible(states))
        }
    }
}

/// A time, if the history has times.
pub(crate) struct At(pub(crate) Option<Nanos>);

impl std::fmt::Display for At {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let time = self.0.filter(|time| *time != Nanos(0));
        time.map_or(Ok(()), |time| write!(f, " at {time}"))
    }
}
