//! The independent objects of a history. Linearizability is local (Herlihy & Wing 1990, theorem 1),
//! so each object is checked alone.

use std::panic::resume_unwind;
use std::sync::{Mutex, PoisonError};
use std::thread;

use rustc_hash::FxHashMap;

use super::case::Case;
use super::config::{Deadline, NEVER};
use super::space::{Code, Space};
use crate::history::{History, Moment, Operation, Outcome, Value};
use crate::rules::{NotInModel, Rules};

/// The operations of one independent object, ready to be searched.
pub struct Partition<'a> {
    pub(crate) key: Option<Value>,
    pub(crate) space: Space<'a>,
    pub(crate) case: Case,
    /// How many steps the case had before any were left out.
    pub(crate) operations: usize,
    pub(crate) others: Others,
    pub(crate) history: &'a History,
    /// The history with all elements, if some are left out.
    pub(crate) whole: &'a History,
}

/// Elements of the object that were left out of the case, because it is wrong without them.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Others {
    pub(crate) elements: usize,
    /// Whether they have places of their own in a log. Then the case has gaps.
    pub(crate) have_places: bool,
}

/// An operation of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Step {
    pub(crate) code: Code,
    /// Its index among the history's operations.
    pub(crate) operation: u32,
    /// When it returns, as an index into the moments.
    pub(crate) deadline: Deadline,
    /// Whether its return needs nothing more, so that the search never waits for it.
    pub(crate) satisfied: bool,
}

impl Step {
    /// Whether it certainly took effect.
    pub(crate) fn returns(&self) -> bool {
        self.deadline != NEVER
    }
}

impl Partition<'_> {
    /// The key of the object, if the model has several.
    #[must_use]
    pub fn key(&self) -> Option<&Value> {
        self.key.as_ref()
    }

    /// The number of operations.
    #[must_use]
    pub fn len(&self) -> usize {
        self.case.steps.len()
    }

    /// Whether there are no operations.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.case.steps.is_empty()
    }

    pub(crate) fn operation(&self, step: &Step) -> &Operation {
        &self.history.operations()[step.operation as usize]
    }

    /// An operation as it was, with what it did to the elements that are left out.
    pub(crate) fn in_full<'b>(&'b self, operation: &'b Operation) -> &'b Operation {
        let is_same = |it: &&Operation| it.invoke_index == operation.invoke_index;
        self.whole.operations().iter().find(is_same).unwrap_or(operation)
    }

    /// Builds a history from the steps of a case, in the order of their calls and returns. `told`
    /// returns the operation for a step, or `None` to leave it out.
    pub(crate) fn history_of(
        &self,
        case: &Case,
        mut told: impl FnMut(usize, &Step) -> Option<Operation>,
    ) -> History {
        let mut operations = Vec::new();
        let mut numbers = vec![None; case.steps.len()];
        for (number, step) in case.steps.iter().enumerate() {
            if let Some(operation) = told(number, step) {
                numbers[number] = Some(operations.len());
                operations.push(operation);
            }
        }
        let moments = case.moments.iter().filter_map(|moment| {
            let number = numbers[moment.operation()]?;
            Some(if moment.is_return() { Moment::ret(number) } else { Moment::call(number) })
        });
        let moments = moments.collect();
        History::of(operations, moments)
    }
}

/// Splits a history into its partitions, in the order of their first operations.
///
/// # Errors
/// [`NotInModel`] if the model does not have one of the operations.
pub fn partitions<'a, M: Rules>(
    model: &'a M,
    history: &'a History,
) -> Result<Vec<Partition<'a>>, NotInModel> {
    split(&Space::new(model), history)
}

/// Splits another history of the same model.
pub(crate) fn split<'a>(
    space: &Space<'a>,
    history: &'a History,
) -> Result<Vec<Partition<'a>>, NotInModel> {
    split_until(&|| false, space, history).map(Option::unwrap_or_default)
}

/// How many events are sorted between two looks at the clock.
const OFTEN: usize = 1024;

/// The initial capacity of all partitions but the first, in operations.
const ROOM: usize = 64;

/// Marks an operation that is in no partition.
const NOWHERE: (u32, u32) = (u32::MAX, u32::MAX);

/// Splits a history; `None` if time is up.
pub(crate) fn split_until<'a>(
    expired: &dyn Fn() -> bool,
    space: &Space<'a>,
    history: &'a History,
) -> Result<Option<Vec<Partition<'a>>>, NotInModel> {
    let mut parts = Vec::<Partition<'a>>::new();
    let mut keys = FxHashMap::<Option<Value>, u32>::default();
    let mut places = vec![NOWHERE; history.len()];
    for (at, moment) in history.moments().iter().enumerate() {
        if at.is_multiple_of(OFTEN) && expired() {
            return Ok(None);
        }
        let number = moment.operation();
        if moment.is_return() {
            let (part, step) = places[number];
            if let Some(part) = parts.get_mut(part as usize) {
                part.case.close(step as usize);
            }
            continue;
        }
        let operation = &history.operations()[number];
        if operation.outcome == Outcome::Fail {
            continue;
        }
        let key = space.partition(operation);
        let part = keys.get(&key).copied().unwrap_or(parts.len() as u32);
        if part as usize == parts.len() {
            // Often there is only one object, and capacity that is never touched costs no memory.
            let room = if parts.is_empty() { history.len() } else { ROOM.min(history.len()) };
            parts.push(Partition::new(space.fresh(), history, key.clone(), room));
            keys.insert(key, part);
        }
        if let Some(step) = parts[part as usize].call(number as u32)? {
            places[number] = (part, step);
        }
    }
    Ok(Some(parts))
}

impl<'a> Partition<'a> {
    fn new(mut space: Space<'a>, history: &'a History, key: Option<Value>, room: usize) -> Self {
        let case = Case::new(space.initial(), room);
        Partition {
            key,
            space,
            case,
            operations: 0,
            others: Others::default(),
            history,
            whole: history,
        }
    }

    /// The object up to an event of the history, with states of its own, so that searching it changes nothing here.
    pub(crate) fn before(&self, event: u64) -> Option<Partition<'a>> {
        let step = |moment: &Moment| &self.case.steps[moment.operation()];
        let index = |moment: &Moment| match (moment.is_return(), self.operation(step(moment))) {
            (true, operation) => operation.complete_index,
            (false, operation) => Some(operation.invoke_index),
        };
        let moments = self.case.moments.iter().take_while(|moment| index(moment) < Some(event));
        let mut part = Partition::new(self.space.fresh(), self.history, self.key.clone(), ROOM);
        for moment in moments {
            match moment.is_return() {
                true => part.case.close(moment.operation()),
                false => _ = part.call(step(moment).operation).ok()??,
            }
        }
        Some(part)
    }

    /// Adds the call of an operation, given by its index in the history, and returns its step. `None` if it
    /// carries no information, such as a read of unknown outcome.
    fn call(&mut self, number: u32) -> Result<Option<u32>, NotInModel> {
        let code = self.space.encode(&self.history.operations()[number as usize])?;
        let step = Step { code, operation: number, deadline: NEVER, satisfied: false };
        self.operations += usize::from(!code.is_idle());
        Ok((!code.is_idle()).then(|| self.case.open(step)))
    }
}

/// Applies `work` to all things on several threads. Returns the results in the order of the things.
///
/// # Panics
/// If `work` does.
pub(crate) fn spread<T: Send, R: Send>(
    threads: usize,
    things: Vec<T>,
    work: impl Fn(T) -> R + Sync,
) -> Vec<R> {
    let helpers = threads.min(things.len()).saturating_sub(1);
    if helpers == 0 {
        return things.into_iter().map(work).collect();
    }
    let queue = Mutex::new(things.into_iter().enumerate());
    let next = || queue.lock().unwrap_or_else(PoisonError::into_inner).next();
    let worker = || {
        let mut done = Vec::new();
        while let Some((place, thing)) = next() {
            done.push((place, work(thing)));
        }
        done
    };
    let mut done = thread::scope(|scope| {
        let helpers: Vec<_> = (0..helpers).map(|_| scope.spawn(worker)).collect();
        let mut done = worker();
        for helper in helpers {
            done.extend(helper.join().unwrap_or_else(|panic| resume_unwind(panic)));
        }
        done
    });
    done.sort_unstable_by_key(|(place, _)| *place);
    done.into_iter().map(|(_, result)| result).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_keep_the_order_of_the_things() {
        for threads in [0, 1, 2, 3, 200] {
            let squares = spread(threads, (0..100u64).collect(), |thing| thing * thing);
            assert!((0..).zip(&squares).all(|(thing, square)| *square == thing * thing));
            assert_eq!(squares.len(), 100);
        }
        assert!(spread(3, Vec::<u64>::new(), |thing| thing).is_empty());
    }
}
