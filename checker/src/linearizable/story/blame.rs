//! Finds the operation to blame for a violation.
//!
//! The search looks ahead, so it may die long before the contradiction shows. A search that borrows
//! without limit may die late. The operation to blame is the first one that needs a state which
//! nothing can lead to any more. So the history up to a few candidates is searched again, from the
//! last point with only one configuration or from the start.

use super::minimise::compared;
use crate::linearizable::search::case::{Case, Cut};
use crate::linearizable::search::limits::Limits;
use crate::linearizable::search::partition::Partition;
use crate::linearizable::search::passes::Death;
use crate::linearizable::search::space::{Make, Need, StateId};
use crate::linearizable::shortcuts::is_dead;

/// For a longer case, neither the possible states nor an earlier contradiction are looked for.
pub(crate) const WIDE: usize = 512;

/// A part of a history that has no linearization and ends with the return to blame.
pub(crate) struct Blamed {
    pub(crate) part: Case,
    /// The whole that `part` was taken from, starting at a point with only one configuration.
    /// `None` after an excerpt or a witness.
    pub(crate) whole: Option<Case>,
    /// The index of the return among the moments of the partition.
    pub(crate) last: usize,
    /// Whether `part` begins where the history does, and not in a state that a search arrived at.
    pub(crate) is_from_start: bool,
}

/// What to search of a case.
#[derive(Clone, Copy)]
enum Extent<'a> {
    Excerpt,
    From(&'a Cut),
}

/// The first return up to which the case is dead, as far as that is found; `None` if the violation
/// is not confirmed.
pub(crate) fn blamed_part(
    partition: &mut Partition<'_>,
    death: &Death,
    limits: Limits<'_>,
) -> Option<Blamed> {
    if let Some(part) = death.witness.clone() {
        let is_from_start = part.initial == partition.case.initial;
        return Some(Blamed { part, whole: None, last: death.moment, is_from_start });
    }
    let start = Cut::start(partition.case.initial);
    let last = partition.case.moments.iter().rposition(|moment| moment.is_return())?;
    // Not from `death.cut`: that depends on later operations, so the case may be dead too early. A search that
    // borrows without limit may have passed the contradiction before `death.sure`.
    let sure = if partition.len() <= WIDE { &start } else { &death.sure };
    let extents = [Extent::Excerpt, Extent::From(sure), Extent::From(&start)];
    let suspects = suspects(&partition.case, death);
    // The excerpts of all suspects take less time than the whole history up to one.
    let tries = extents.iter().flat_map(|of| suspects.iter().map(|at| (*at, *of)));
    for (at, extent) in tries.chain([(last, Extent::From(&start))]) {
        if limits.is_expired() {
            return None;
        }
        let Some(part) = dead_part(partition, extent, at, limits) else { continue };
        let from = match extent {
            // A search that borrows without limit may have died late.
            Extent::From(cut) if part.steps.len() <= WIDE => cut.moment,
            Extent::From(_) | Extent::Excerpt => death.moment,
        };
        let (last, part) = earliest(partition, extent, from, (at, part), limits);
        let Extent::From(cut) = extent else {
            return Some(Blamed { part, whole: None, last, is_from_start: true });
        };
        let near = (death.cut != *sure).then_some(Extent::From(&death.cut));
        let near = near.and_then(|near| dead_part(partition, near, last, limits));
        let whole = Some(part.clone());
        let is_from_start = if near.is_some() { death.cut.moment == 0 } else { cut.moment == 0 };
        return Some(Blamed { part: near.unwrap_or(part), whole, last, is_from_start });
    }
    None
}

/// The part up to a return, if it is dead and contains the operation that returns. After a cut that
/// depends on later operations, it may be over already.
fn dead_part(
    partition: &mut Partition<'_>,
    extent: Extent<'_>,
    last: usize,
    limits: Limits<'_>,
) -> Option<Case> {
    let (space, case) = (&mut partition.space, &partition.case);
    let part = match extent {
        Extent::Excerpt => excerpt(case, space.states(), last)?,
        Extent::From(cut) => case.tail(cut, last),
    };
    let wrong = case.steps[case.moments[last].operation()].operation;
    let ends = part.culprit().is_some_and(|culprit| part.steps[culprit].operation == wrong);
    (ends && is_dead(space, &part, limits)).then_some(part)
}

/// The first return from the moment `from` on up to which the part is dead as well. Mostly it is
/// the one that was found.
fn earliest(
    partition: &mut Partition<'_>,
    extent: Extent<'_>,
    from: usize,
    found: (usize, Case),
    limits: Limits<'_>,
) -> (usize, Case) {
    let moments = partition.case.moments[..found.0].iter().enumerate().skip(from);
    let returns = moments.filter(|(_, moment)| moment.is_return()).map(|(at, _)| at);
    let mut returns: Vec<usize> = returns.collect();
    let mut earliest = found;
    let mut at = returns.len().saturating_sub(1);
    while let Some(last) = returns.get(at).copied() {
        match dead_part(partition, extent, last, limits) {
            Some(part) => {
                earliest = (last, part);
                returns.truncate(at);
            }
            None => drop(returns.drain(..=at)),
        }
        at = returns.len() / 2;
    }
    earliest
}

/// The returns at which the contradiction may show, in ascending order.
pub(crate) fn suspects(case: &Case, death: &Death) -> Vec<usize> {
    const MOST: usize = 4;
    let first_to_need = |state: &StateId| {
        let steps = case.steps.iter();
        let needing = steps.filter(|step| step.returns() && step.code.need == Need::Is(*state));
        let returns = needing.map(|step| step.deadline as usize);
        returns.filter(|ret| *ret >= death.moment).min()
    };
    let stranded = death.stranded.iter().take(MOST).filter_map(first_to_need);
    let mut suspects: Vec<usize> = stranded.chain([death.moment]).collect();
    suspects.sort_unstable();
    suspects.dedup();
    suspects
}

/// How many of the latest operations an excerpt has.
const LATEST: usize = 128;

/// Shorter cases are searched as a whole.
const LONG: usize = 8 * LATEST;

/// The latest operations before a return, and those that wrote what they found. `None` if the case
/// is short or not plain.
///
/// Most contradictions lie there. Leaving out the rest makes no history harder to linearize, by the
/// rules of `minimise`. So if an excerpt is dead, the case is.
pub(crate) fn excerpt(case: &Case, states: usize, last: usize) -> Option<Case> {
    if case.steps.len() < LONG || !case.is_plain() {
        return None;
    }
    let called = case.moments[..last].iter().rev().filter(|moment| !moment.is_return());
    let newest = called.map(|call| call.operation()).next()?;
    let recent = newest.saturating_sub(LATEST)..=newest;
    let culprit = case.moments[last].operation();
    if let Need::Not(_) = case.steps[culprit].code.need {
        return None;
    }
    let kept = kept_values(case, states, |step| step == culprit || recent.contains(&step));
    let dropped = |step: usize| {
        if step == culprit {
            return false;
        }
        match (case.steps[step].code.need, case.steps[step].code.make) {
            (Need::Any, Make::To(value)) => !kept[value as usize],
            (Need::Is(value), Make::Same) => !kept[value as usize] || !recent.contains(&step),
            // It may have found a value that is left out.
            (Need::Not(_), _) => true,
            _ => false,
        }
    };
    Some(case.part(last, dropped))
}

/// The values that must stay, and those that the steps of interest find or write.
fn kept_values(case: &Case, states: usize, interest: impl Fn(usize) -> bool) -> Vec<bool> {
    let mut kept = vec![false; states];
    let mut keep = |state: StateId| kept[state as usize] = true;
    keep(case.initial);
    for (number, step) in case.steps.iter().enumerate() {
        compared(step.code.need, step.code.make, true).for_each(&mut keep);
        if interest(number) {
            if let Need::Is(state) = step.code.need {
                keep(state);
            }
            if let Make::To(state) = step.code.make {
                keep(state);
            }
        }
    }
    kept
}
