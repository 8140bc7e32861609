//! The order in which the objects of a history are checked. It changes the time, never the verdict.
//!
//! Only the violation that completes first is reported, and to explain one can take much longer than to find it. So
//! when an object turns out to be wrong, the others are searched up to that point, and the one that seems to go wrong
//! first is explained first. From then on, an object is skipped if it is linearizable up to the earliest violation.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};

use super::search::limits::Limits;
use super::search::partition::{Partition, spread};
use super::search::passes::{Death, End, MOST_SLOTS};
use super::shortcuts::decide;
use super::story::blame::suspects;
use super::{Budget, Valid, Verdict};

/// An object without a verdict.
struct Open<'a> {
    part: Partition<'a>,
    /// Set if it has been searched.
    death: Option<Box<Death>>,
}

/// The verdicts, in the order of the objects. If one is invalid, those with later violations may count as valid.
/// `budget` is that of each thread.
pub(super) fn verdicts(
    threads: usize,
    parts: Vec<Partition<'_>>,
    budget: &Budget<'_>,
) -> Vec<Verdict> {
    let (limits, is_alone) = (Limits::of(budget), parts.len() == 1);
    let is_wrong = AtomicBool::new(false);
    let results = spread(threads, parts, |mut part| {
        if is_wrong.load(Relaxed) {
            return Err(Box::new(Open { part, death: None }));
        }
        let end = part.try_search(budget);
        is_wrong.fetch_or(matches!(end, Ok(End::Dead(_))), Relaxed);
        match end {
            // While it waits, the others need the memory.
            Ok(End::Dead(death)) if !is_alone && part.space.bytes() < budget.bytes / 16 => {
                Err(Box::new(Open { part, death: Some(death) }))
            }
            end => Ok(part.verdict(end, budget)),
        }
    });
    let (mut verdicts, mut open, mut earliest) = (Vec::new(), Vec::new(), None);
    for (place, result) in results.into_iter().enumerate() {
        verdicts.push(result.unwrap_or_else(|object| {
            let suspect = object.suspect(earliest, limits);
            earliest = earliest.into_iter().chain(suspect).min();
            open.push((suspect.unwrap_or(u64::MAX), place, object));
            Verdict::Valid(Valid::default())
        }));
    }
    open.sort_by_key(|(suspect, ..)| *suspect);
    let first = AtomicU64::new(verdicts.iter().map(completion).min().unwrap_or(u64::MAX));
    // Until one violation is explained, other threads would explain later ones in vain.
    let later = open.split_off(open.len().min(usize::from(first.load(Relaxed) == u64::MAX)));
    for objects in [open, later] {
        let finished = spread(threads, objects, |(_, place, object)| {
            let verdict = object.finish(first.load(Relaxed), budget);
            first.fetch_min(completion(&verdict), Relaxed);
            (place, verdict)
        });
        finished.into_iter().for_each(|(place, verdict)| verdicts[place] = verdict);
    }
    verdicts
}

/// The event at which a violation completes; `u64::MAX` for other verdicts.
fn completion(verdict: &Verdict) -> u64 {
    match verdict {
        Verdict::Invalid(violation) => violation.operation.complete_index.unwrap_or(u64::MAX),
        Verdict::Valid(_) | Verdict::Unknown(_) => u64::MAX,
    }
}

impl Open<'_> {
    /// The event at which it seems to go wrong, if that is known or before the given one.
    fn suspect(&self, before: Option<u64>, limits: Limits<'_>) -> Option<u64> {
        let event = |part: &Partition<'_>, death: &Death| {
            let moment = part.case.moments.get(suspects(&part.case, death).pop()?)?;
            part.operation(&part.case.steps[moment.operation()]).complete_index
        };
        if let Some(death) = &self.death {
            return event(&self.part, death);
        }
        let (part, End::Dead(death)) = self.search_before(before?, limits)? else { return None };
        event(&part, &death)
    }

    /// Searches the operations before an event, unless that is hard.
    fn search_before(&self, event: u64, limits: Limits<'_>) -> Option<(Partition<'_>, End)> {
        const QUICK: usize = 10_000;
        let Partition { space, case, .. } = &self.part;
        // The fast algorithm for collections does not know operations with a result that never return.
        let is_collection = case.steps.iter().any(|step| space.collection(step.code).is_some());
        if is_collection || limits.is_expired() || case.concurrency() > MOST_SLOTS {
            return None;
        }
        let limits = Limits { configurations: limits.configurations.min(QUICK), ..limits };
        let mut part = self.part.before(event)?;
        let end = decide(&mut part.space, &part.case, limits);
        Some((part, end))
    }

    /// The verdict, unless it cannot have a violation that completes before the event `first`.
    fn finish(mut self, first: u64, budget: &Budget<'_>) -> Verdict {
        let limits = Limits::of(budget);
        if first < u64::MAX && matches!(self.search_before(first, limits), Some((_, End::Alive))) {
            return Verdict::Valid(Valid::default());
        }
        match self.death {
            Some(death) => self.part.verdict(Ok(End::Dead(death)), budget),
            None => self.part.check(budget),
        }
    }
}
