//! Finds the rollbacks that explain the history of one object.
//!
//! A rollback to a known state at a known instant is two ordinary operations: a read of that state within the window, and
//! a write of it at the crash. While several states or instants are left, these operations allow any of them. That
//! accepts too much, so the choices are halved until one is left for each crash.

use super::Crash;
use crate::history::{Moment, Nanos, Operation};
use crate::linearizable::search::case::Case;
use crate::linearizable::search::config::NEVER;
use crate::linearizable::search::limits::{Limits, Stop};
use crate::linearizable::search::partition::{Partition, Step};
use crate::linearizable::search::passes::{End, MOST_SLOTS, Pass, run_passes};
use crate::linearizable::search::space::{Code, StateId};

/// The maximum number of searches to narrow the choices, for each crash. About ten are usual.
const SEARCHES: usize = 2_000;

/// What may have happened at a crash. Its times are numbers of moments that have passed.
#[derive(Clone, Debug)]
struct Choices {
    crash: Crash,
    since: usize,
    from: usize,
    to: usize,
    /// Empty if nothing is lost.
    states: Vec<StateId>,
}

impl Choices {
    /// None if only one is left.
    fn halves(&self) -> Option<[Choices; 2]> {
        let (mut first, mut second) = (self.clone(), self.clone());
        match self.states.len() {
            1 if self.from < self.to => {
                first.to = self.from.midpoint(self.to);
                second.from = first.to + 1;
            }
            0 | 1 => return None,
            count => first.states = second.states.split_off(count / 2),
        }
        Some([first, second])
    }
}

struct Narrowing<'a, 'b> {
    object: Partition<'a>,
    limits: Limits<'b>,
    crashes: Vec<Choices>,
}

pub(super) fn is_possible(
    object: Partition<'_>,
    crashes: &[Crash],
    limits: Limits<'_>,
) -> Result<bool, Stop> {
    let end = object.case.moments.len();
    Narrowing::new(object, crashes, limits)?.is_possible(end)
}

/// The operation that ends the shortest prefix which no rollbacks explain.
pub(super) fn first_impossible<'a>(
    object: Partition<'a>,
    crashes: &[Crash],
    limits: Limits<'_>,
) -> Result<Option<&'a Operation>, Stop> {
    let (mut good, mut bad) = (0, object.case.moments.len());
    let mut search = Narrowing::new(object, crashes, limits)?;
    if search.is_possible(bad)? {
        return Ok(None);
    }
    while good + 1 < bad {
        let middle = good.midpoint(bad);
        *if search.is_possible(middle) == Ok(false) { &mut bad } else { &mut good } = middle;
    }
    let Partition { case, history, .. } = search.object;
    let step = case.steps[case.moments[good].operation()];
    Ok(Some(&history.operations()[step.operation as usize]))
}

impl<'a, 'b> Narrowing<'a, 'b> {
    fn new(object: Partition<'a>, crashes: &[Crash], limits: Limits<'b>) -> Result<Self, Stop> {
        let time = |moment: &Moment| {
            let operation = object.operation(&object.case.steps[moment.operation()]);
            if moment.is_return() {
                operation.ret.unwrap_or(operation.call)
            } else {
                operation.call
            }
        };
        let times = Vec::from_iter(object.case.moments.iter().map(time));
        let mut this = Narrowing { object, limits, crashes: Vec::new() };
        if crashes.is_empty() || this.may_be_possible(&[], times.len()) == Ok(true) {
            return Ok(this);
        }
        let mut all = Vec::new();
        for crash in crashes {
            let since = times.partition_point(|time| *time < crash.since);
            let [from, to] =
                [crash.from, crash.to].map(|end| times.partition_point(|time| *time <= end));
            // To refute a read that no state satisfies, a search must offer it each state of the window.
            let mut added = this.operations(&all);
            let read = this.object.space.impossible_read();
            let (call, ret) = ((since, crash.since, 0), (to, crash.to, usize::MAX));
            added.push(Added { code: read, call, ret });
            this.search(&added, to, &[Pass::Exact])?;
            let states = this.object.space.offered_states();
            if states.len() > 1 {
                all.push(Choices { crash: *crash, since, from, to, states });
            }
        }
        Ok(Narrowing { crashes: all, ..this })
    }

    /// Whether rollbacks explain the moments before `end`.
    ///
    /// The last crash is decided first, because its states were derived from the earlier ones. A crash at which all choices
    /// fail moves to the front once, so that backtracking does not repeat the choices of unrelated crashes.
    fn is_possible(&mut self, end: usize) -> Result<bool, Stop> {
        let all = Vec::from_iter(self.crashes.iter().filter(|crash| crash.from < end).cloned());
        if !self.may_be_possible(&all, end)? {
            return Ok(false);
        }
        let (mut order, mut promoted) = (Vec::from_iter((0..all.len()).rev()), 0);
        let Some(first) = order.first() else { return Ok(true) };
        // The last is tried first.
        let untried =
            |crash: usize| vec![all[crash].clone(), Choices { states: Vec::new(), ..all[crash] }];
        let (mut chosen, mut stack) = (all.clone(), vec![untried(*first)]);
        for _ in 0..SEARCHES * all.len() {
            let Some(depth) = stack.len().checked_sub(1) else { return Ok(false) };
            let crash = order[depth];
            let Some(choices) = stack[depth].pop() else {
                chosen[crash] = all[crash].clone();
                stack.pop();
                if depth >= promoted.max(1) {
                    order[..=depth].rotate_right(1);
                    (chosen, stack, promoted) = (all.clone(), vec![untried(crash)], promoted + 1);
                }
                continue;
            };
            chosen[crash] = choices;
            if self.may_be_possible(&chosen, end)? {
                match (chosen[crash].halves(), order.get(depth + 1)) {
                    (Some(halves), _) => stack[depth].extend(halves),
                    (None, Some(next)) => stack.push(untried(*next)),
                    (None, None) => return Ok(true),
                }
            }
        }
        Err(Stop::Configurations)
    }

    /// It is exact if each crash has only one choice.
    fn may_be_possible(&mut self, crashes: &[Choices], end: usize) -> Result<bool, Stop> {
        let added = self.operations(crashes);
        self.search(&added, end, &[Pass::Guess, Pass::Exact])
    }

    fn operations(&mut self, crashes: &[Choices]) -> Vec<Added> {
        let (space, mut added) = (&mut self.object.space, Vec::new());
        space.forget_choices();
        for (rank, Choices { crash, since, from, to, states }) in (1..).step_by(3).zip(crashes) {
            if !states.is_empty() {
                // Between two moments the latest instant explains the most.
                let [read_end, call, ret] = [(*to, 0), (*from, 1), (*to, 2)]
                    .map(|(moments, step)| (moments, crash.to, rank + step));
                let read = space.read_of_any(states);
                added.push(Added { code: read, call: (*since, crash.since, 0), ret: read_end });
                added.push(Added { code: space.write_of_any(states), call, ret });
            }
        }
        added
    }

    /// Searches the moments before `end`, with further operations.
    fn search(&mut self, added: &[Added], end: usize, passes: &[Pass]) -> Result<bool, Stop> {
        let Partition { case: whole, space, .. } = &mut self.object;
        let (mut steps, mut moments) = (whole.steps.clone(), Vec::new());
        for Added { code, call, ret } in added {
            moments.extend([(*call, Moment::call(steps.len())), (*ret, Moment::ret(steps.len()))]);
            steps.push(Step { code: *code, operation: 0, deadline: NEVER, satisfied: false });
        }
        moments.extend((0..end).map(|at| ((at, Nanos(u64::MAX), usize::MAX), whole.moments[at])));
        moments.sort_by_key(|(time, _)| *time);
        let (mut case, mut places) = (Case::new(whole.initial, steps.len()), vec![0; steps.len()]);
        for (_, moment) in moments {
            let step = moment.operation();
            if moment.is_return() {
                case.close(places[step] as usize);
            } else {
                places[step] = case.open(Step { deadline: NEVER, ..steps[step] });
            }
        }
        if case.concurrency() > MOST_SLOTS {
            return Err(Stop::Configurations);
        }
        match run_passes(space, &case, passes, self.limits) {
            End::Gave(stop) => Err(stop),
            found => Ok(found == End::Alive),
        }
    }
}

/// An operation that is not in the history.
struct Added {
    code: Code,
    call: Position,
    ret: Position,
}

/// The number of moments that have passed. A time and then a rank order the positions between two moments.
type Position = (usize, Nanos, usize);
