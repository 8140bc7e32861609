//! `g-counter` and `pn-counter`. Only final reads are checked, each by itself. An add is *in doubt* if
//! its outcome is unknown or it overlaps the read.

use super::{Stop, final_reads, precedes, succeeded, violation};
use crate::Budget;
use crate::consistency::Undecided;
use crate::history::{By, Operation, Outcome};
use crate::rules::{Counter, CounterAction, Rules};

pub(super) const GUARANTEE: &str =
    "each final read is the sum of all acknowledged adds and any of those in doubt";

pub(super) fn check<'a>(all: &'a [Operation], budget: &Budget<'_>) -> Result<(), Stop<'a>> {
    final_reads::check_each(all, |read| {
        let (found, mut certain, mut doubtful) = (number(read)?, 0, Vec::new());
        for add in all.iter().filter(|one| one.f == "add" && one.outcome != Outcome::Fail) {
            if succeeded(add) && precedes(add, read) {
                certain += number(add)?;
            } else if !precedes(read, add) {
                doubtful.push(number(add)?);
            }
        }
        let lowest = certain + doubtful.iter().filter(|amount| **amount < 0).sum::<i128>();
        let highest = certain + doubtful.iter().filter(|amount| **amount > 0).sum::<i128>();
        let doubt = match (lowest..=highest).contains(&found) {
            true if is_subset_sum(found - certain, &doubtful, budget)? => return Ok(()),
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

/// Keeps the possible sums as ranges, of which small amounts leave only a few.
fn is_subset_sum(sum: i128, amounts: &[i128], budget: &Budget<'_>) -> Result<bool, Stop<'static>> {
    let (mut ranges, mut amounts) = (Vec::from_iter(std::iter::once(0..1)), amounts.iter());
    while !ranges.iter().any(|range| range.contains(&sum)) {
        let Some(amount) = amounts.next() else { return Ok(false) };
        if (budget.expired)() {
            return Err(Stop::Unknown(Undecided::Time));
        }
        if ranges.len() > budget.configurations / 2 || size_of_val(&ranges[..]) > budget.bytes / 4 {
            return Err(Stop::Unknown(Undecided::Space));
        }
        let shifted: Vec<_> = ranges.iter().map(|it| it.start + amount..it.end + amount).collect();
        ranges.extend(shifted);
        ranges.sort_by_key(|range| range.start);
        ranges.dedup_by(|next, last| {
            let touches = next.start <= last.end;
            if touches {
                last.end = last.end.max(next.end);
            }
            touches
        });
    }
    Ok(true)
}
