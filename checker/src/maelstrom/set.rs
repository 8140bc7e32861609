//! `broadcast` and `g-set`. Only final reads have to be complete.

use super::guarantees::Recorded;
use super::guarantees::set::{Set, Unexplained};
use super::{Stop, final_reads, return_time, succeeded, violation};
use crate::history::{Brief, By, Operation, Value};

pub(super) const GUARANTEE: &str =
    "the final reads agree and contain each acknowledged element; no read invents or repeats one";

pub(super) fn check(all: &[Operation]) -> Result<(), Stop<'_>> {
    let mut set = Set::new(all.iter().filter(|one| one.f != "read").map(|add| (&add.input, add)));
    for read in all.iter().filter(|one| one.f == "read" && succeeded(one)) {
        set.read(read, elements(read)?)
            .map_err(|(element, why)| unexplained(read, element, why))?;
    }
    final_reads::check_each(all, |read| {
        let missing = set.missing_from(elements(read)?, |known| known.add.precedes(read));
        let Some(first) = missing.first() else { return Ok(()) };
        let (how, witness) = match first.read {
            Some(witness) if !succeeded(first.add) => ("read", witness),
            _ => ("acknowledged", first.add),
        };
        let more = match missing.len() - 1 {
            0 => String::new(),
            more => format!(", along with {more} more"),
        };
        let (element, time, client) = (Brief(first.element), return_time(witness), By(read));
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

fn unexplained(read: &Operation, element: &Value, why: Unexplained<&Operation>) -> Stop<'static> {
    let (why, add) = match why {
        Unexplained::Invented => (", which no client added", None),
        Unexplained::Repeated(add) => (" more often than it was added", Some(add)),
        Unexplained::Failed(add) => (", although adding it failed", Some(add)),
        Unexplained::Early(add) => (" before it was added", Some(add)),
    };
    let evidence: Vec<_> = add.into_iter().chain([read]).collect();
    violation(format!("{} read {}{why}", By(read), Brief(element)), &evidence)
}
