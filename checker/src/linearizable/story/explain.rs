//! Turns a failed search into a [`Violation`].
//!
//! The history is searched again, exactly, up to the operation to blame (see `blame`), and then
//! with as few operations as possible (see `minimise`). `ground` turns those into a counterexample.

use std::collections::BTreeSet;

use super::blame::{Blamed, WIDE, blamed_part};
use super::elements::{abridged, alone, with_few};
use super::ground::{Grounded, ground, is_affordable};
use super::minimise::minimise;
use super::violation::{Ending, Violation, because, cause, producers, sentence};
use crate::history::Moment;
use crate::linearizable::Make;
use crate::linearizable::search::case::{Case, Cut};
use crate::linearizable::search::config::Config;
use crate::linearizable::search::demand::Demand;
use crate::linearizable::search::frontier::Search;
use crate::linearizable::search::limits::{Limits, Stop};
use crate::linearizable::search::partition::{Others, Partition};
use crate::linearizable::search::passes::{Death, End, with_words};
use crate::linearizable::search::pool::OVERDRAWN;
use crate::linearizable::search::space::{Code, Need, Space, StateId};
use crate::linearizable::search::walk::Walk;
use crate::linearizable::shortcuts::element::wrong_element;
use crate::rules::Membership;

/// The most configurations to look at for the possible states.
const MOST_MET: usize = 10_000;

/// Explains a violation; `None` if it could not be confirmed. `tell` also gets the
/// counterexample, in the partition that it belongs to: the given one, or one with fewer elements.
pub(crate) fn explain<T>(
    partition: &mut Partition<'_>,
    death: &Death,
    limits: Limits<'_>,
    tell: impl FnOnce(Violation, &mut Partition<'_>, Grounded) -> T,
) -> Option<T> {
    let Blamed { part, whole, last, is_from_start } = blamed_part(partition, death, limits)?;
    if let Some((history, others)) = abridged(partition, &part, limits)
        && let Some(mut few) = with_few(&partition.space, &history, partition, others)
    {
        let case = few.case.clone();
        let violation = violation_of(&mut few, &case, Some(&case), limits)?;
        if is_from_start {
            return Some(tell(violation, &mut few, Grounded { anchor: None, case }));
        }
        let grounded = ground(partition, None, last, limits);
        return Some(tell(grounded.shown_in(violation, partition), partition, grounded));
    }
    // From the start: after a later cut, the contradiction may depend on other elements.
    let case = partition.case.tail(&Cut::start(partition.case.initial), last);
    if let Some((element, others)) = wrong_element(&partition.space, &case, limits) {
        let (model, history) = (Membership::of(element.clone()), alone(partition, &case, element));
        let space = Space::new(&model);
        let others = Others { elements: others, have_places: false };
        let mut alone = with_few(&space, &history, partition, others)?;
        let End::Dead(death) = alone.search(limits) else { return None };
        return explain(&mut alone, &death, limits, tell);
    }
    let unreduced = (is_from_start && is_affordable(&part)).then(|| part.clone());
    let case = minimise(&mut partition.space, part, limits);
    let violation = violation_of(partition, &case, whole.as_ref(), limits)?;
    let from_start = unreduced.or(is_from_start.then_some(case));
    let grounded = ground(partition, from_start, last, limits);
    Some(tell(grounded.shown_in(violation, partition), partition, grounded))
}

/// Explains a dead case, which is also the counterexample. `whole` is what the case was reduced from.
fn violation_of(
    partition: &mut Partition<'_>,
    case: &Case,
    whole: Option<&Case>,
    limits: Limits<'_>,
) -> Option<Violation> {
    // With gaps, the states would be those of a log without gaps.
    let whole = whole.filter(|_| !partition.others.have_places);
    let possible = possible_in(&mut partition.space, case, whole, limits)?;
    let culprit = case.culprit().unwrap_or(0);
    let code = case.steps[culprit].code;
    let operation = partition.operation(&case.steps[culprit]).clone();
    let producers = producers(partition, &operation, code);
    let (found, mut difference) = nearest_first(partition, code.need, possible.some);
    let all = if possible.are_all { &found[..] } else { &[] };
    let describe = |state: StateId| partition.space.describe(state);
    let mut states: Vec<String> = all.iter().map(|state| describe(*state)).collect();
    let answers = all.iter().filter_map(|state| partition.space.answer(*state, code));
    let answers = Vec::from_iter(answers.collect::<BTreeSet<String>>());
    if code.needed().is_some_and(|needed| states.contains(&describe(needed))) {
        // The needed state was possible, but not at that moment: it would contradict the sentence.
        (states, difference) = (Vec::new(), None);
    }
    let was_first = code.needed() == Some(partition.case.initial);
    let right = if answers.is_empty() { &states } else { &answers };
    let left_out = partition.others.elements;
    // Only for a read is the state also the result that was possible.
    let are_results = !answers.is_empty() || code.make == Make::Same;
    let because = because(&producers, was_first, (right, are_results), difference.as_deref());
    let operations =
        Vec::from_iter(case.steps.iter().map(|step| partition.operation(step).clone()));
    Some(Violation {
        key: partition.key.clone(),
        sentence: sentence(partition.in_full(&operation), left_out, &because),
        cause: cause(partition, code, &producers),
        needed: needed(&partition.space, code),
        states,
        producers,
        counterexample: operations.clone(),
        left_out,
        start: describe(partition.case.initial),
        is_for_any_start: false,
        ending: Ending { start: describe(case.initial), operations },
        operation,
    })
}

/// The state that an action needs, in words.
pub(super) fn needed(space: &Space<'_>, code: Code) -> Option<String> {
    match code.need {
        Need::Is(state) => Some(space.describe(state)),
        Need::Not(state) => Some(format!("anything but {}", space.describe(state))),
        Need::Any | Need::Opaque => None,
    }
}

/// The possible states at the end of the whole; `None` if the case has a linearization after all.
fn possible_in(
    space: &mut Space<'_>,
    case: &Case,
    whole: Option<&Case>,
    limits: Limits<'_>,
) -> Option<States> {
    let few = Limits { configurations: limits.configurations.min(MOST_MET), ..limits };
    let confirmed = possible(space, case, few)?;
    match whole.filter(|whole| whole.steps.len() <= WIDE) {
        Some(whole) if whole.steps.len() == case.steps.len() => Some(confirmed),
        Some(whole) => possible(space, whole, few),
        None => Some(States { are_all: false, ..confirmed }),
    }
}

/// Puts the state first that is most similar to the needed one, and describes the difference.
fn nearest_first(
    partition: &Partition<'_>,
    need: Need,
    mut states: Vec<StateId>,
) -> (Vec<StateId>, Option<String>) {
    let Need::Is(needed) = need else { return (states, None) };
    let space = &partition.space;
    let distance = |possible: &StateId| space.distance(*possible, needed);
    let far = states.iter().enumerate().filter_map(|(at, state)| Some((distance(state)?, at)));
    let Some((_, at)) = far.min() else { return (states, None) };
    states[..=at].rotate_right(1);
    let difference = space.difference(states[0], needed);
    (states, difference)
}

/// The states that were possible when the last operation of a case had to take effect, none of
/// which allowed it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct States {
    pub(crate) some: Vec<StateId>,
    /// Whether these are all.
    pub(crate) are_all: bool,
}

/// The possible states, or some of them if the search has to stop; `None` if the case has a
/// linearization.
///
/// They are the states of all configurations between the call and the return of the last operation.
/// The search must not look ahead here, or it would die before that.
///
/// In a plain case, operations of unknown outcome are first borrowed without limit. Then
/// configurations do not differ by what they have used, and if there is no linearization even so,
/// there is none. A state that needs more operations than were called is not possible.
pub(crate) fn possible(space: &mut Space<'_>, case: &Case, limits: Limits<'_>) -> Option<States> {
    let open = case.concurrency();
    with_words!(open, W => {
        let meet = |space: &mut Space<'_>, exact| {
            let search = Search::new(case.initial, Demand::default(), exact, limits);
            meet::<W>(space, Walk::new(case, search))
        };
        let lavish = if case.is_plain() { meet(space, false) } else { None };
        match lavish {
            Some(states) if states.are_all => Some(states),
            _ => meet(space, true),
        }
    })
}

fn meet<const W: usize>(space: &mut Space<'_>, mut walk: Walk<'_, W>) -> Option<States> {
    let case = walk.case;
    let is_culprit = |moment: &Moment| Some(moment.operation()) == case.culprit();
    let called = case.moments.iter().position(is_culprit).unwrap_or(0);
    let mut met = Met::default();
    let stop = loop {
        if walk.at > called {
            met.note(&walk.search.frontier);
        }
        walk.search.seen.clear();
        match walk.pass(space) {
            Ok(()) if walk.is_over() => return None,
            Ok(()) if walk.at > called => met.note(walk.search.seen.iter()),
            Ok(()) => {}
            Err(stop) => break stop,
        }
    };
    met.note(walk.search.seen.iter());
    let is_last = walk.at + 1 == case.moments.len();
    let are_all = is_last && stop == Stop::Dead && met.overdrawn.is_subset(&met.honest);
    let some = if is_last { met.honest.into_iter().collect() } else { Vec::new() };
    Some(States { some, are_all })
}

/// States, by whether some configuration got there without an overdraft.
#[derive(Default)]
struct Met {
    honest: BTreeSet<StateId>,
    overdrawn: BTreeSet<StateId>,
}

impl Met {
    fn note<'a, const W: usize>(&mut self, configs: impl IntoIterator<Item = &'a Config<W>>) {
        for config in configs {
            let states = match config.usage {
                OVERDRAWN => &mut self.overdrawn,
                _ => &mut self.honest,
            };
            states.insert(config.state);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Event, EventType, History, Nanos, Value};
    use crate::linearizable::Verdict;
    use crate::linearizable::search::guess::tests::{LIMITS, random};
    use crate::linearizable::search::partition::partitions;
    use crate::rules::Register;
    use crate::testing::event;
    use crate::{Budget, check};

    /// The events after so many writes.
    fn padded(writes: u64, events: Vec<Event>) -> History {
        let write = |index: u64| {
            let kind = if index.is_multiple_of(2) { EventType::Invoke } else { EventType::Ok };
            event(index, 1_000_000, kind, "write", Value::Int(0))
        };
        let mut all: Vec<Event> = (0..2 * writes).map(write).chain(events).collect();
        for (index, event) in (0..).zip(&mut all) {
            (event.index, event.time) = (index, Nanos(index));
        }
        History::from_events(all).unwrap()
    }

    #[test]
    fn no_linearization_survives_the_blamed_return() {
        let model = Register::with_initial(Value::Int(0));
        let (mut blamed, mut late) = ([0, 0], 0);
        for seed in 0..20_000 {
            // Long histories are searched in another way.
            let is_long = seed % 10 == 0;
            let history = padded(if is_long { 600 } else { 0 }, random(seed));
            let verdict = check(&model, &history, &Budget::default()).unwrap();
            let Verdict::Invalid(violation) = verdict else { continue };
            let mut part = partitions(&model, &history).unwrap().remove(0);
            let index = violation.operation.invoke_index;
            let steps = part.case.steps.iter();
            let mut of = steps.filter(|step| part.operation(step).invoke_index == index);
            let ret = of.next().unwrap().deadline as usize;
            let before = part.case.part(ret, |_| false);
            assert!(possible(&mut part.space, &before, LIMITS).is_some(), "{seed}: {violation}");
            let earlier = part.case.moments[..ret].iter().rposition(|moment| moment.is_return());
            let earlier = part.case.part(earlier.unwrap_or(0), |_| false);
            let is_first = possible(&mut part.space, &earlier, LIMITS).is_none();
            late += u32::from(!is_first && !is_long);
            blamed[usize::from(is_long)] += 1;
        }
        assert!(blamed[0] > 5_000 && blamed[1] > 500, "{blamed:?}");
        // After a late cut, an earlier contradiction may not show.
        assert!(late < 5, "{late} of {blamed:?} are not the first");
    }

    /// Two operations of unknown outcome can have written the 1 that was read first, so either of
    /// them may be left for the second read.
    #[test]
    fn an_operation_of_unknown_outcome_is_used_only_once() {
        let pair = |from: i64, to: i64| Value::list([from.into(), to.into()]);
        let did: [(u64, EventType, &str, Value); 18] = [
            (1, EventType::Invoke, "write", 1.into()),
            (1, EventType::Info, "write", Value::Nil),
            (2, EventType::Invoke, "cas", pair(0, 1)),
            (2, EventType::Info, "cas", Value::Nil),
            (3, EventType::Invoke, "read", Value::Nil),
            (3, EventType::Ok, "read", 1.into()),
            (4, EventType::Invoke, "cas", pair(3, 4)),
            (5, EventType::Invoke, "write", 3.into()),
            (5, EventType::Ok, "write", 3.into()),
            (5, EventType::Invoke, "write", 2.into()),
            (5, EventType::Ok, "write", 2.into()),
            (3, EventType::Invoke, "read", Value::Nil),
            (3, EventType::Ok, "read", 1.into()),
            (3, EventType::Invoke, "read", Value::Nil),
            (3, EventType::Ok, "read", 2.into()),
            (5, EventType::Invoke, "write", 3.into()),
            (5, EventType::Ok, "write", 3.into()),
            (4, EventType::Ok, "cas", pair(3, 4)),
        ];
        let events: Vec<Event> = did
            .into_iter()
            .map(|(process, kind, f, value)| event(0, process, kind, f, value))
            .collect();
        let model = Register::with_initial(Value::Int(0));
        for writes in [0, 600, 1_500] {
            let history = padded(writes, events.clone());
            match check(&model, &history, &Budget::default()).unwrap() {
                Verdict::Invalid(why) => assert_eq!(why.operation.output, 2.into(), "{why}"),
                other => panic!("{other}"),
            }
        }
    }
}
