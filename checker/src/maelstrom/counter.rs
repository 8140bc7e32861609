//! `g-counter` and `pn-counter`. Only final reads are checked, each by itself.

use super::guarantees::counter::Sums;
use super::{Stop, final_reads, violation};
use crate::Budget;
use crate::history::{By, Operation, Outcome};
use crate::rules::{Counter, CounterAction, Rules};

pub(super) const GUARANTEE: &str =
    "each final read is the sum of all acknowledged adds and any of those in doubt";

pub(super) fn check<'a>(all: &'a [Operation], budget: &Budget<'_>) -> Result<(), Stop<'a>> {
    final_reads::check_each(all, |read| {
        let found = number(read)?;
        let adds = all.iter().filter(|one| one.f == "add" && one.outcome != Outcome::Fail);
        let adds: Result<Vec<_>, _> = adds.map(|add| Ok((add, number(add)?))).collect();
        let sums = Sums::at(read, &adds?);
        if sums.contain(found, budget).map_err(Stop::Unknown)? {
            return Ok(());
        }
        let (certain, (lowest, highest)) = (sums.certain, sums.bounds().into_inner());
        let doubt = match (lowest..=highest).contains(&found) {
            true => ", and no choice of those in doubt makes up the difference".to_owned(),
            false if lowest == highest => String::new(),
            false => format!(", and those in doubt allow {lowest} to {highest}"),
        };
        let sentence = format!(
            "the final read of {} returned {found}, but the acknowledged adds sum to {certain}{doubt}",
            By(read)
        );
        Err(violation(sentence, &[read]))
    })
}

fn number(operation: &Operation) -> Result<i128, Stop<'_>> {
    match Counter.action(operation) {
        Ok(CounterAction::Add(number) | CounterAction::Read(number)) => Ok(number.into()),
        _ => Err(Stop::Misfit(operation, "expected an integer")),
    }
}
