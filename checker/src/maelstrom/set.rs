//! `broadcast` and `g-set`. Only final reads have to be complete. An add that timed out counts once
//! any read has returned its element.

use rustc_hash::{FxHashMap, FxHashSet};

use super::{Stop, final_reads, precedes, return_time, succeeded, violation};
use crate::history::{Brief, By, Operation, Outcome, Value};

pub(super) const GUARANTEE: &str =
    "the final reads agree and contain each acknowledged element; no read invents or repeats one";

pub(super) fn check(all: &[Operation]) -> Result<(), Stop<'_>> {
    let adds: Vec<_> = all.iter().filter(|one| one.f != "read").collect();
    let mut by_element: FxHashMap<&Value, Vec<&Operation>> = FxHashMap::default();
    adds.iter().for_each(|add| by_element.entry(&add.input).or_default().push(add));
    let mut first_reads = FxHashMap::default();
    for read in all.iter().filter(|one| one.f == "read" && succeeded(one)) {
        let mut copies = FxHashMap::default();
        for element in elements(read)? {
            let copies = *copies.entry(element).and_modify(|count| *count += 1).or_insert(1);
            check_origin(read, element, copies, by_element.get(element).map_or(&[], |adds| adds))?;
            first_reads.entry(element).or_insert(read);
        }
    }
    final_reads::check_each(all, |read| {
        let mut covered: FxHashSet<&Value> = elements(read)?.iter().collect();
        let known =
            adds.iter().filter(|add| precedes(add, read)).filter_map(|add| match add.outcome {
                Outcome::Ok => Some((&add.input, "acknowledged", *add)),
                Outcome::Info => Some((&add.input, "read", *first_reads.get(&add.input)?)),
                Outcome::Fail => None,
            });
        let mut missing = known.filter(|(element, ..)| covered.insert(element));
        let Some((element, how, witness)) = missing.next() else { return Ok(()) };
        let more = match missing.count() {
            0 => String::new(),
            more => format!(", along with {more} more"),
        };
        let (element, time, client) = (Brief(element), return_time(witness), By(read));
        let sentence = format!(
            "{element} was {how} at {time}, and is missing from the final read of {client}{more}"
        );
        Err(violation(sentence, &[witness, read]))
    })
}

fn elements(read: &Operation) -> Result<&[Value], Stop<'_>> {
    match &read.output {
        Value::Nil => Ok(&[]),
        output => output.as_list().ok_or(Stop::Misfit(read, "read returns a list")),
    }
}

/// Each copy of an element needs an add of its own.
fn check_origin(
    read: &Operation,
    element: &Value,
    copies: usize,
    adds: &[&Operation],
) -> Result<(), Stop<'static>> {
    let mut possible =
        adds.iter().filter(|add| add.outcome != Outcome::Fail && !precedes(read, add));
    let why = match adds {
        _ if possible.nth(copies - 1).is_some() => return Ok(()),
        [] => ", which no client added",
        _ if copies > 1 => " more often than it was added",
        [add, ..] if add.outcome == Outcome::Fail => ", although adding it failed",
        _ => " before it was added",
    };
    let evidence: Vec<_> = adds.first().copied().into_iter().chain([read]).collect();
    Err(violation(format!("{} read {}{why}", By(read), Brief(element)), &evidence))
}
