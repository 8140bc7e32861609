//! Sets and logs that only grow, in `O(n log n)` and the length of what was read, if the reads tell
//! in which order the elements were added.
//!
//! A read of a whole log shows this order. Of two reads of a set, one must contain the other, and
//! the elements in only one of them were added in between. Elements that were added between the
//! same reads may have come in any order, so also in that of their returns. So a set can be treated
//! as a log: see [`Line`].
//!
//! Every element takes its place as early as possible: after the element before it, after its own
//! call, and after the call of every read that has found fewer elements. If that is too late,
//! because the element or a read that found it has returned, there is no linearization. Nothing
//! else can go wrong, because a read can take effect between any two elements.
//!
//! A place that no read has seen is taken by an element that no read has seen: of those called in
//! time, the one that returns first. (If another one had taken it, the two could change places,
//! because the other one returns later.) The remaining elements are appended in the order of their
//! returns.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};

use rustc_hash::FxHashMap;

use crate::history::Value;
use crate::linearizable::search::case::{Case, Cut, Span};
use crate::linearizable::search::config::NEVER;
use crate::linearizable::search::limits::{Limits, Stop};
use crate::linearizable::search::passes::{Death, End};
use crate::linearizable::search::space::{Make, Need, Space};
use crate::rules::{Grown, Growth};

/// The result of this algorithm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Judged {
    /// The history is linearizable.
    Fine,
    /// It is not.
    Wrong,
    /// The object does not only grow, or the reads do not tell the order.
    Unclear,
    /// Time is up.
    Late,
}

/// Decides a case; `None` if this algorithm cannot.
pub(crate) fn judge(space: &Space<'_>, case: &Case, limits: Limits<'_>) -> Option<End> {
    match judged(space, case, Gaps::Filled, limits) {
        Judged::Fine => Some(End::Alive),
        Judged::Wrong => Some(death(space, case, limits)),
        Judged::Unclear => None,
        Judged::Late => Some(End::Gave(Stop::Expired)),
    }
}

/// Whether a case certainly has no linearization.
pub(crate) fn is_wrong(space: &Space<'_>, case: &Case, gaps: Gaps, limits: Limits<'_>) -> bool {
    judged(space, case, gaps, limits) == Judged::Wrong
}

fn judged(space: &Space<'_>, case: &Case, gaps: Gaps, limits: Limits<'_>) -> Judged {
    match Account::of(space, case, limits).and_then(|account| Line::of(&account, gaps, limits)) {
        Ok(line) => line.fill(),
        Err(judged) => judged,
    }
}

/// Finds the first return up to which there is no linearization.
fn death(space: &Space<'_>, case: &Case, limits: Limits<'_>) -> End {
    let start = Cut::start(case.initial);
    let moments = case.moments.iter().enumerate();
    let returns: Vec<usize> =
        moments.filter(|(_, moment)| moment.is_return()).map(|(at, _)| at).collect();
    let is_wrong = |last| is_wrong(space, &case.tail(&start, last), Gaps::Filled, limits);
    let first = returns.partition_point(|last| !is_wrong(*last));
    if limits.is_expired() {
        return End::Gave(Stop::Expired);
    }
    let moment = returns.get(first).or(returns.last()).copied().unwrap_or(0);
    End::Dead(Box::new(Death::at(moment, case)))
}

/// How many operations are read between two looks at the clock.
const OFTEN: usize = 256;

/// An element, and the span in which it is added.
#[derive(Clone, Copy, Debug)]
struct Element {
    span: Span,
    /// Its place, if an operation has told it.
    at: Option<u32>,
}

/// The evidence of the operations, before the elements are ordered.
struct Account<'a> {
    elements: Vec<Element>,
    /// The reads of the whole object.
    reads: Vec<(Grown<'a>, Span)>,
    /// The places that an operation found empty, and when it was called.
    ends: Vec<(u32, u32)>,
    is_list: bool,
    names: FxHashMap<&'a Value, usize>,
}

impl<'a> Account<'a> {
    fn of(space: &'a Space<'_>, case: &Case, limits: Limits<'_>) -> Result<Account<'a>, Judged> {
        let empty = space.grown(case.initial).ok_or(Judged::Unclear)?;
        if !empty.is_empty() {
            return Err(Judged::Unclear);
        }
        let is_list = matches!(empty, Grown::List(_));
        let (elements, reads, ends) = (Vec::new(), Vec::new(), Vec::new());
        let mut account = Account { elements, reads, ends, is_list, names: FxHashMap::default() };
        let mut finds = Vec::new();
        for (number, (step, span)) in case.steps.iter().zip(case.spans()).enumerate() {
            if number.is_multiple_of(OFTEN) && limits.is_expired() {
                return Err(Judged::Late);
            }
            if step.satisfied {
                return Err(Judged::Unclear);
            }
            if let (Need::Is(state), Make::Same) = (step.code.need, step.code.make) {
                // A read of unknown outcome carries no information.
                if step.returns() {
                    account.reads.push((space.grown(state).ok_or(Judged::Unclear)?, span));
                }
                continue;
            }
            match space.growth(step.code).ok_or(Judged::Unclear)? {
                Growth::Put(element, at) => {
                    account.put(element, at.filter(|_| step.returns()), span)?;
                }
                find if step.returns() => finds.push((find, span)),
                Growth::At(..) | Growth::Has(..) => {}
            }
        }
        finds.into_iter().try_for_each(|(find, span)| account.find(find, span))?;
        Ok(account)
    }

    /// Of equal elements of a set the first one counts, which is added before any of them returns.
    fn put(&mut self, element: &'a Value, at: Option<i64>, span: Span) -> Result<(), Judged> {
        let next = self.elements.len();
        let number = *self.names.entry(element).or_insert(next);
        if number == next {
            self.elements.push(Element { span, at: None });
        } else if self.is_list {
            return Err(Judged::Unclear);
        } else {
            let first = &mut self.elements[number].span;
            first.ret = first.ret.min(span.ret);
        }
        if element.is_nil() {
            return Err(Judged::Unclear);
        }
        at.map_or(Ok(()), |at| self.set_place(number, at))
    }

    /// Notes the place of an element. It cannot have two.
    fn set_place(&mut self, number: usize, at: i64) -> Result<(), Judged> {
        let at = u32::try_from(at).map_err(|_| Judged::Wrong)?;
        match self.elements[number].at.replace(at) {
            Some(other) if other != at => Err(Judged::Wrong),
            _ => Ok(()),
        }
    }

    fn find(&mut self, find: Growth<'a>, span: Span) -> Result<(), Judged> {
        match find {
            Growth::At(at, found) if found.is_nil() => {
                let at = u32::try_from(at).map_err(|_| Judged::Unclear)?;
                self.ends.push((at, span.call));
            }
            Growth::At(at, found) => {
                let number = self.number(found)?;
                self.set_place(number, at)?;
                self.added_by(number, span.ret);
            }
            Growth::Has(element, true) => {
                let number = self.number(element)?;
                self.added_by(number, span.ret);
            }
            Growth::Has(element, false) => {
                if let Some(number) = self.names.get(element) {
                    let own = &mut self.elements[*number].span;
                    own.call = own.call.max(span.call);
                }
            }
            Growth::Put(..) => {}
        }
        Ok(())
    }

    /// The number of an element. It is wrong to find one that was never added.
    fn number(&self, element: &Value) -> Result<usize, Judged> {
        self.names.get(element).copied().ok_or(Judged::Wrong)
    }

    fn added_by(&mut self, number: usize, ret: u32) {
        let own = &mut self.elements[number].span;
        own.ret = own.ret.min(ret);
    }
}

/// A place in the order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Place {
    /// It is taken after `from` and before `until`.
    from: u32,
    until: u32,
    /// Whether it is known which element takes it. Then the element's span is part of the above.
    is_taken: bool,
}

/// The elements at places that no read has seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Gaps {
    /// Elements that no read has seen.
    Filled,
    /// Anything, at any time.
    Free,
}

/// All places up to the last one that a read has seen, and the elements without a place.
struct Line {
    places: Vec<Place>,
    length: usize,
    /// Places behind the last one that are not taken before some moment.
    ends: Vec<(u32, u32)>,
    /// Elements that no read has seen.
    unplaced: Vec<Span>,
}

const OPEN: Place = Place { from: 0, until: NEVER, is_taken: false };

impl Line {
    fn of(account: &Account<'_>, gaps: Gaps, limits: Limits<'_>) -> Result<Line, Judged> {
        let at = known_places(account, limits)?;
        if gaps == Gaps::Free {
            return Line::with_gaps(account, &at);
        }
        let length = at.iter().flatten().map(|at| *at as usize + 1).max().unwrap_or(0);
        if length > account.elements.len() {
            return Err(Judged::Wrong);
        }
        let (places, ends, unplaced) = (vec![OPEN; length], Vec::new(), Vec::new());
        let mut line = Line { places, length, ends, unplaced };
        for (element, at) in account.elements.iter().zip(&at) {
            match at {
                Some(at) => line.take(*at as usize, element.span)?,
                None => line.unplaced.push(element.span),
            }
        }
        for (all, span) in &account.reads {
            if let Some(last) = all.len().checked_sub(1) {
                let last = &mut line.places[last];
                last.until = last.until.min(span.ret);
            }
            line.was_empty(all.len() as u32, span.call);
        }
        account.ends.iter().for_each(|(at, call)| line.was_empty(*at, *call));
        Ok(line)
    }

    /// Has only the places that operations mention. What lies between them does not matter, and it
    /// may be billions of places. For the same reason every other element finds a place.
    fn with_gaps(account: &Account<'_>, at: &[Option<u32>]) -> Result<Line, Judged> {
        let asked = account.ends.iter().map(|(at, _)| *at);
        let told: BTreeSet<u32> = at.iter().flatten().copied().chain(asked).collect();
        let told: Vec<u32> = told.into_iter().collect();
        let place = |at: u32| told.partition_point(|told| *told < at);
        let (places, ends, unplaced) = (vec![OPEN; told.len()], Vec::new(), Vec::new());
        let mut line = Line { length: places.len(), places, ends, unplaced };
        for (element, at) in account.elements.iter().zip(at) {
            at.map_or(Ok(()), |at| line.take(place(at), element.span))?;
        }
        line.places.iter_mut().for_each(|place| place.is_taken = true);
        account.ends.iter().for_each(|(at, call)| line.was_empty(place(*at) as u32, *call));
        Ok(line)
    }

    fn take(&mut self, at: usize, span: Span) -> Result<(), Judged> {
        let place = &mut self.places[at];
        if place.is_taken {
            return Err(Judged::Wrong);
        }
        *place = Place { from: span.call, until: span.ret, is_taken: true };
        Ok(())
    }

    /// An operation that was called at this moment found the place empty.
    fn was_empty(&mut self, at: u32, moment: u32) {
        match self.places.get_mut(at as usize) {
            Some(place) => place.from = place.from.max(moment),
            None => self.ends.push((at, moment)),
        }
    }
}

/// The place of each element.
fn known_places(account: &Account<'_>, limits: Limits<'_>) -> Result<Vec<Option<u32>>, Judged> {
    let (mut lists, mut sets) = (Vec::new(), Vec::new());
    for (all, _) in &account.reads {
        match all {
            Grown::List(all) => lists.push(*all),
            Grown::Members(all) => sets.push(*all),
        }
    }
    let at = account.elements.iter().map(|element| element.at).collect();
    if sets.is_empty() {
        places_in_log(account, at, &lists, limits)
    } else {
        places_in_set(account, at, sets, limits)
    }
}

/// In a log, the longest read tells the places, in addition to what single operations tell.
fn places_in_log(
    account: &Account<'_>,
    mut at: Vec<Option<u32>>,
    reads: &[&[Value]],
    limits: Limits<'_>,
) -> Result<Vec<Option<u32>>, Judged> {
    let longest = reads.iter().max_by_key(|all| all.len()).copied().unwrap_or_default();
    for all in reads {
        if limits.is_expired() {
            return Err(Judged::Late);
        }
        if !longest.starts_with(all) {
            return Err(Judged::Wrong);
        }
    }
    for (place, element) in (0..).zip(longest) {
        let number = account.number(element)?;
        if at[number].replace(place).is_some_and(|other| other != place) {
            return Err(Judged::Wrong);
        }
    }
    Ok(at)
}

/// In a set, elements are ordered by the first read that contains them, and then by their returns.
fn places_in_set(
    account: &Account<'_>,
    mut at: Vec<Option<u32>>,
    mut reads: Vec<&BTreeSet<Value>>,
    limits: Limits<'_>,
) -> Result<Vec<Option<u32>>, Judged> {
    reads.sort_unstable_by_key(|all| all.len());
    let (none, mut next) = (BTreeSet::new(), 0);
    let mut before = &none;
    for all in reads {
        if limits.is_expired() {
            return Err(Judged::Late);
        }
        // Every read must contain all smaller ones.
        if !before.is_subset(all) {
            return Err(Judged::Wrong);
        }
        let new = all.difference(before).map(|element| account.number(element));
        let mut new = new.collect::<Result<Vec<usize>, Judged>>()?;
        new.sort_unstable_by_key(|number| account.elements[*number].span.ret);
        for number in new {
            at[number] = Some(next);
            next += 1;
        }
        before = all;
    }
    Ok(at)
}

impl Line {
    /// Lets every element take its place.
    fn fill(mut self) -> Judged {
        self.spread_deadlines();
        self.unplaced.sort_unstable_by_key(|span| Reverse(span.call));
        let mut called = BinaryHeap::new();
        let mut time = 0;
        for Place { from, until, is_taken } in std::mem::take(&mut self.places) {
            time = time.max(from);
            let mut until = until;
            if !is_taken {
                while let Some(span) = self.unplaced.pop_if(|next| next.call < until) {
                    called.push(Reverse((span.ret, span.call)));
                }
                let Some(Reverse((ret, call))) = called.pop() else { return Judged::Wrong };
                (time, until) = (time.max(call), until.min(ret));
            }
            if time >= until {
                return Judged::Wrong;
            }
        }
        called.extend(self.unplaced.drain(..).map(|span| Reverse((span.ret, span.call))));
        self.fill_end(time, called)
    }

    /// Makes no place due later than the ones after it.
    fn spread_deadlines(&mut self) {
        let mut latest = NEVER;
        for place in self.places.iter_mut().rev() {
            latest = latest.min(place.until);
            place.until = latest;
        }
    }

    /// Appends the remaining elements, except those of unknown outcome.
    fn fill_end(mut self, mut time: u32, mut left: BinaryHeap<Reverse<(u32, u32)>>) -> Judged {
        self.ends.sort_unstable();
        let mut ends = self.ends.into_iter().peekable();
        for place in self.length.. {
            let Some(Reverse((ret, call))) = left.pop().filter(|first| first.0.0 != NEVER) else {
                break;
            };
            while let Some((_, asked)) = ends.next_if(|(at, _)| *at as usize <= place) {
                time = time.max(asked);
            }
            time = time.max(call);
            if time >= ret {
                return Judged::Wrong;
            }
        }
        Judged::Fine
    }
}
