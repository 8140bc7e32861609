//! The entry point: splits a history into objects, searches each of them, and combines the
//! verdicts.

use std::fmt;
use std::time::{Duration, Instant};

use super::search::limits::{Limits, Stop};
use super::search::partition::{Partition, split_until};
use super::search::passes::{Death, End, MOST_SLOTS};
use super::search::space::Space;
use super::story::explain::explain;
use super::{Reason, Unknown, Valid, Verdict, precedences, schedule};
use crate::history::History;
use crate::rules::{NotInModel, Rules};

/// What a check may spend.
#[derive(Clone, Copy)]
pub struct Budget<'a> {
    /// The most configurations held at once, for each partition.
    pub configurations: usize,
    /// The most memory for the search, in bytes, without the history.
    pub bytes: usize,
    /// The most time for a check. Without it, no clock is read.
    pub time: Option<Duration>,
    /// Polled often. The check gives up as soon as it returns `true`.
    pub expired: &'a (dyn Fn() -> bool + Sync),
    /// How many partitions are checked at once, each on its own thread; 0 counts as 1. The threads
    /// share the memory. A partition for which its share was too small is checked again with all of
    /// it, so the verdict does not depend on the number of threads, except through the time limit.
    pub threads: usize,
}

impl Default for Budget<'_> {
    /// Ten million configurations, four gigabytes, no time limit, one thread.
    fn default() -> Self {
        // As much as there can be, where addresses have 32 bits.
        let bytes = usize::try_from(4_u64 << 30).unwrap_or(usize::MAX);
        Budget { configurations: 10_000_000, bytes, time: None, expired: &|| false, threads: 1 }
    }
}

impl Budget<'_> {
    /// The default budget with a time limit.
    #[must_use]
    pub fn within(time: Duration) -> Self {
        Budget { time: Some(time), ..Budget::default() }
    }

    /// Runs a check. Its time begins now.
    #[allow(clippy::disallowed_methods, reason = "only if the caller sets a time limit")]
    pub(crate) fn spend<T>(&self, check: impl FnOnce(&Budget<'_>) -> T) -> T {
        let Some(time) = self.time else { return check(self) };
        let start = Instant::now();
        let expired = || start.elapsed() >= time || (self.expired)();
        check(&Budget { expired: &expired, time: None, ..*self })
    }
}

impl fmt::Debug for Budget<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Budget { configurations, bytes, time, threads, expired: _ } = self;
        let mut shown = f.debug_struct("Budget");
        shown.field("configurations", configurations).field("bytes", bytes);
        shown.field("time", time).field("threads", threads).finish_non_exhaustive()
    }
}

/// Decides whether the history is linearizable with respect to the model.
///
/// # Errors
/// [`NotInModel`] if the model does not have one of the operations.
pub fn check<M: Rules>(
    model: &M,
    history: &History,
    budget: &Budget<'_>,
) -> Result<Verdict, NotInModel> {
    check_in(&Space::new(model), history, budget)
}

/// Like [`check`], with a model that is already behind numbers.
pub(crate) fn check_in(
    space: &Space<'_>,
    history: &History,
    budget: &Budget<'_>,
) -> Result<Verdict, NotInModel> {
    budget.spend(|budget| {
        let verdict = judge(space, history, budget)?;
        if !verdict.is_valid() || history.precedences().is_empty() {
            return Ok(verdict);
        }
        Ok(precedences::objection(space, history, budget)?.unwrap_or(verdict))
    })
}

fn judge(space: &Space<'_>, history: &History, budget: &Budget<'_>) -> Result<Verdict, NotInModel> {
    let Some(parts) = split_until(budget.expired, space, history)? else {
        return Ok(Verdict::Unknown(Unknown { key: None, reason: Reason::Time }));
    };
    let shares = budget.threads.min(parts.len()).max(1);
    let share = Budget { bytes: budget.bytes / shares, ..*budget };
    let mut verdicts = schedule::verdicts(shares, parts, &share);
    if shares > 1 && verdicts.iter().any(is_short) {
        // If time is up here, the first verdicts stay.
        let parts = split_until(budget.expired, space, history)?.unwrap_or_default();
        let short = verdicts.iter_mut().zip(parts).filter(|(verdict, _)| is_short(verdict));
        short.for_each(|(verdict, part)| *verdict = part.check(budget));
    }
    Ok(verdicts.into_iter().fold(Verdict::Valid(Valid::default()), Verdict::and))
}

/// Whether the check ran out of memory.
fn is_short(verdict: &Verdict) -> bool {
    matches!(verdict, Verdict::Unknown(Unknown { reason: Reason::Bytes { .. }, .. }))
}

impl Partition<'_> {
    /// Decides whether this object's operations are linearizable.
    #[must_use]
    pub fn check(mut self, budget: &Budget<'_>) -> Verdict {
        let end = self.try_search(budget);
        self.verdict(end, budget)
    }

    /// Searches the object; the error says why that was not tried.
    pub(super) fn try_search(&mut self, budget: &Budget<'_>) -> Result<End, Reason> {
        if (budget.expired)() {
            return Err(Reason::Time);
        }
        let pending = self.case.concurrency();
        if pending > MOST_SLOTS {
            return Err(Reason::Concurrency { pending, limit: MOST_SLOTS });
        }
        Ok(self.search(Limits::of(budget)))
    }

    pub(super) fn verdict(&mut self, end: Result<End, Reason>, budget: &Budget<'_>) -> Verdict {
        let (limits, operations) = (Limits::of(budget), self.operations);
        let end = match end {
            Ok(end) => end,
            Err(reason) => return self.unknown(reason),
        };
        match end {
            End::Alive => Verdict::Valid(Valid { partitions: 1, operations }),
            End::Dead(death) => self.invalid(&death, limits),
            End::Gave(Stop::Expired) => self.unknown(Reason::Time),
            End::Gave(Stop::Bytes) => self.unknown(Reason::Bytes { limit: budget.bytes }),
            End::Gave(Stop::Configurations | Stop::Dead) => {
                self.unknown(Reason::Configurations { limit: budget.configurations })
            }
        }
    }

    /// Reports the violation if a second search of a part of the history confirms it.
    fn invalid(&mut self, death: &Death, limits: Limits<'_>) -> Verdict {
        match explain(self, death, limits, |violation, _, _| violation) {
            Some(violation) => Verdict::Invalid(Box::new(violation)),
            None if limits.is_expired() => self.unknown(Reason::Time),
            None => self.unknown(Reason::Unconfirmed),
        }
    }

    fn unknown(&self, reason: Reason) -> Verdict {
        Verdict::Unknown(Unknown { key: self.key.clone(), reason })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Event, EventType, Value};
    use crate::rules::Register;
    use crate::testing::event;

    /// One read for each key, which returns a value that was never written. From the key `foreign`
    /// on, the operation is not one of a register.
    fn wrong(keys: u64, foreign: Option<u64>) -> History {
        let events = (0..2 * keys).map(|index| {
            let (key, kind) = match index % 2 {
                0 => (index / 2, EventType::Invoke),
                _ => (index / 2, EventType::Ok),
            };
            let f = if foreign.is_some_and(|from| key >= from) { "push" } else { "read" };
            let found = Value::Int(key as i64 + 1);
            Event { key: Some(Value::Int(key as i64)), ..event(index, key, kind, f, found) }
        });
        History::from_events(events.collect::<Vec<_>>()).unwrap()
    }

    #[test]
    fn a_check_ends_with_its_time() {
        let within = |time| check(&Register::default(), &wrong(1, None), &Budget::within(time));
        let late = Verdict::Unknown(Unknown { key: None, reason: Reason::Time });
        assert_eq!(within(Duration::ZERO), Ok(late));
        assert!(within(Duration::MAX).is_ok_and(|verdict| verdict.is_invalid()));
    }

    #[test]
    fn on_several_threads_the_answer_is_the_same() {
        let on = |history: &History, threads: usize| {
            check(&Register::default(), history, &Budget { threads, ..Budget::default() })
        };
        let (unread, mixed) = (wrong(20, None), wrong(20, Some(3)));
        let (verdict, error) = (on(&unread, 1), on(&mixed, 1));
        assert!(matches!(&verdict, Ok(Verdict::Invalid(why)) if why.key == Some(Value::Int(0))));
        assert!(matches!(&error, Err(foreign) if foreign.index == 6), "{error:?}");
        for threads in (0..50).flat_map(|_| [0, 2, 3, 64]) {
            let found = (on(&unread, threads), on(&mixed, threads));
            assert_eq!(found, (verdict.clone(), error.clone()));
        }
    }
}
