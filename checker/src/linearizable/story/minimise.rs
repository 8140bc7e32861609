//! Finds a small counterexample: as few operations as possible that still cannot be linearized.
//!
//! The following can be left out without making a history harder to linearize:
//! * an operation that changes nothing, such as a read;
//! * a value as a whole, with all operations that write or read it, unless some operation compares
//!   with it or it is the initial value. The other operations find the same values as before. But
//!   an operation that needs *anything but* some value may have found this one, so all of these
//!   have to go first;
//! * a write that no operation can have read: every operation that found its value had returned
//!   before, or another value was found or written in between ([`Clues`]);
//! * operations of unknown outcome that do not lead to a state that a completed operation needs,
//!   not even through each other. In a linearization only a write can follow them, which does not
//!   need them. This does not hold if some operation needs anything but a state.
//!
//! So if the rest has no linearization, the whole has none. Chunks are removed from large to small
//! (Zeller's delta debugging), and every candidate is searched exactly.

use rustc_hash::{FxHashMap, FxHashSet};

use crate::linearizable::search::case::Case;
use crate::linearizable::search::clues::Clues;
use crate::linearizable::search::limits::Limits;
use crate::linearizable::search::partition::Step;
use crate::linearizable::search::space::{Make, Need, Space, StateId};
use crate::linearizable::shortcuts::is_dead;

/// The most operations to search, over all candidates.
const EFFORT: usize = 3_000_000;

/// A counterexample of so few operations is short enough.
const FEW: usize = 2;

/// In a longer case, the older operations are removed first.
const LATEST: usize = 16;

/// Removes operations from a case that has no linearization.
pub(crate) fn minimise(space: &mut Space<'_>, case: Case, limits: Limits<'_>) -> Case {
    let small = without_values(space, case, limits);
    let smaller = match small.steps.len() {
        0..=FEW => small,
        _ => without_groups(space, small, members, limits),
    };
    without_the_useless(space, smaller, limits)
}

/// The first part of [`minimise`]. It keeps all writes of the values that stay.
pub(super) fn without_values(space: &mut Space<'_>, case: Case, limits: Limits<'_>) -> Case {
    let recent = match case.steps.len() {
        0..=LATEST => case,
        _ => {
            let useful = without_the_useless(space, case, limits);
            without_the_old(space, useful, limits)
        }
    };
    without_groups(space, recent, groups, limits)
}

/// Removes parts of a whole, in chunks from large to small, for as long as the rest is wrong. `without` returns
/// the rest if it is wrong.
pub(crate) fn reduce<T, P>(
    mut whole: T,
    parts_of: impl Fn(&T) -> Vec<P>,
    mut without: impl FnMut(&T, &[P]) -> Option<T>,
) -> T {
    let mut parts = parts_of(&whole);
    let mut chunk = parts.len();
    while chunk > 0 {
        let mut from = 0;
        while from < parts.len() {
            let to = parts.len().min(from + chunk);
            if let Some(fewer) = without(&whole, &parts[from..to]) {
                parts = parts_of(&fewer);
                whole = fewer;
            } else {
                from = to;
            }
        }
        chunk /= 2;
    }
    whole
}

/// Removes steps that can be removed together.
fn without_groups(
    space: &mut Space<'_>,
    case: Case,
    groups_of: fn(&Case) -> Vec<Vec<usize>>,
    limits: Limits<'_>,
) -> Case {
    let mut effort = 0;
    reduce(case, groups_of, |case, groups| {
        effort += case.steps.len() + 100;
        if effort > EFFORT || limits.is_expired() {
            return None;
        }
        let fewer = without_all(case, groups);
        is_dead(space, &fewer, limits).then_some(fewer)
    })
}

/// The case without the steps of some groups.
fn without_all<'a>(case: &Case, groups: impl IntoIterator<Item = &'a Vec<usize>>) -> Case {
    let mut drop = vec![false; case.steps.len()];
    groups.into_iter().flatten().for_each(|step| drop[*step] = true);
    case.without(|step| drop[step])
}

/// Removes the operations of unknown outcome that are of no use.
fn without_the_useless(space: &mut Space<'_>, case: Case, limits: Limits<'_>) -> Case {
    match useful_part(&case) {
        Some(part) if is_dead(space, &part, limits) => part,
        _ => case,
    }
}

/// The case without them, if there are any.
fn useful_part(case: &Case) -> Option<Case> {
    if case.steps.iter().all(Step::returns) {
        return None;
    }
    let useful = useful_states(case)?;
    let is_useless = |step: &Step| {
        !step.returns() && step.code.made().is_none_or(|state| !useful.contains(&state))
    };
    let any = case.steps.iter().any(is_useless);
    any.then(|| case.without(|step| is_useless(&case.steps[step])))
}

/// The states that completed operations need, and those from which operations of unknown outcome
/// lead there; `None` if there is more to it.
fn useful_states(case: &Case) -> Option<FxHashSet<StateId>> {
    let others = case.steps.iter().any(|step| matches!(step.code.need, Need::Not(_)));
    if others || !case.is_plain() {
        return None;
    }
    let mut sources = FxHashMap::<StateId, Vec<StateId>>::default();
    for Step { code, .. } in &case.steps {
        if let (Some(from), Some(to)) = (code.needed(), code.made()) {
            sources.entry(to).or_default().push(from);
        }
    }
    let completed = case.steps.iter().filter(|step| step.returns());
    let mut todo: Vec<StateId> = completed.filter_map(|step| step.code.needed()).collect();
    let mut useful = FxHashSet::default();
    while let Some(state) = todo.pop() {
        if useful.insert(state) {
            todo.extend(sources.get(&state).into_iter().flatten());
        }
    }
    Some(useful)
}

/// Most contradictions lie among the latest operations. Tries to remove all older ones, and keeps
/// as few as possible.
fn without_the_old(space: &mut Space<'_>, case: Case, limits: Limits<'_>) -> Case {
    let groups = groups(&case);
    let latest = [1, 2, 4, 8].map(|times| times * LATEST);
    for old in latest.iter().filter_map(|latest| case.steps.len().checked_sub(*latest)) {
        let is_old = |group: &&Vec<usize>| group.iter().all(|step| *step < old);
        let fewer = without_all(&case, groups.iter().filter(is_old));
        if is_dead(space, &fewer, limits) {
            return fewer;
        }
    }
    case
}

/// The groups of steps that can be removed together, in the order of their first steps.
fn groups(case: &Case) -> Vec<Vec<usize>> {
    let culprit = case.culprit();
    let mut groups: Vec<Vec<usize>> = Vec::new();
    let mut by_value: FxHashMap<StateId, Option<usize>> = FxHashMap::default();
    by_value.insert(case.initial, None);
    let mut needs = case.steps.iter().map(|step| step.code.need);
    let plain = case.is_plain() && !needs.any(|need| matches!(need, Need::Not(_)));
    for (number, step) in case.steps.iter().enumerate() {
        for value in compared(step.code.need, step.code.make, plain) {
            by_value.insert(value, None);
        }
        if Some(number) == culprit
            && let Need::Is(value) = step.code.need
        {
            by_value.insert(value, None);
        }
    }
    for (number, step) in case.steps.iter().enumerate() {
        if Some(number) == culprit {
            continue;
        }
        let value = match (step.code.need, step.code.make) {
            (Need::Any, Make::To(value)) | (Need::Is(value), Make::Same) if plain => value,
            _ if step.code.is_observer() => {
                groups.push(vec![number]);
                continue;
            }
            _ => continue,
        };
        match by_value.get(&value) {
            Some(Some(group)) => groups[*group].push(number),
            Some(None) if step.code.is_observer() => groups.push(vec![number]),
            Some(None) => {}
            None => {
                by_value.insert(value, Some(groups.len()));
                groups.push(vec![number]);
            }
        }
    }
    groups
}

/// The steps that can be removed although their value stays: reads, and writes that no operation
/// can have read.
fn members(case: &Case) -> Vec<Vec<usize>> {
    let groups = groups(case).into_iter().filter(|group| group.len() > 1).flatten();
    let readers = groups.filter(|step| case.steps[*step].code.is_observer());
    let (mut unseen, wanted) = (unseen(case), wanted(case));
    // The last write of the needed value stays, because the explanation says how it was
    // overwritten.
    if let Some(last) = unseen.iter().rposition(|step| case.steps[*step].code.made() == wanted) {
        unseen.remove(last);
    }
    let mut alone: Vec<usize> = readers.chain(unseen).collect();
    alone.sort_unstable();
    alone.into_iter().map(|step| vec![step]).collect()
}

/// The state that the last operation needs.
fn wanted(case: &Case) -> Option<StateId> {
    case.culprit().and_then(|culprit| case.steps[culprit].code.needed())
}

/// The writes that no operation can have read.
fn unseen(case: &Case) -> Vec<usize> {
    /// The most pairs of operations to look at.
    const EFFORT: usize = 1_000_000;
    let mut steps = case.steps.iter();
    if !case.is_plain() || steps.any(|step| matches!(step.code.need, Need::Not(_))) {
        return Vec::new();
    }
    let spans = case.spans();
    let steps = || case.steps.iter().enumerate();
    let completed = steps().filter(|(_, step)| step.returns());
    let clues = Clues::of(completed.map(|(number, step)| (step.code, spans[number])));
    let mut finders = FxHashMap::<StateId, Vec<usize>>::default();
    for (number, step) in steps() {
        step.code
            .needed()
            .into_iter()
            .for_each(|state| finders.entry(state).or_default().push(number));
    }
    let mut effort = 0;
    let mut is_unseen = |number: usize, made: StateId| {
        let mut finders = finders.get(&made).map_or(&[][..], Vec::as_slice).iter();
        effort += finders.len();
        effort < EFFORT
            && finders.all(|finder| !clues.allow(Some(spans[number]), spans[*finder], made))
    };
    let culprit = case.culprit();
    let writes = steps().filter(|(number, step)| step.code.is_reset() && Some(*number) != culprit);
    let made = writes.filter_map(|(number, step)| Some((number, step.code.made()?)));
    made.filter(|(number, made)| is_unseen(*number, *made)).map(|(number, _)| number).collect()
}

/// The values that must stay because the step compares with them or swaps them.
pub(super) fn compared(need: Need, make: Make, plain: bool) -> impl Iterator<Item = StateId> {
    let (first, second) = match (need, make) {
        (Need::Is(from), Make::To(to)) if plain => (Some(from), Some(to)),
        (Need::Not(other), _) => (Some(other), None),
        _ => (None, None),
    };
    first.into_iter().chain(second)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::linearizable::search::guess::tests::{LIMITS, found_and_truth};
    use crate::linearizable::story::explain::possible;

    #[test]
    fn removing_unread_writes_makes_no_history_harder() {
        let (mut alive, mut dead) = (0, 0);
        for seed in 0..40_000 {
            let (both, _) = found_and_truth(seed, |space, walk| {
                let case = walk.case.part(8 + seed as usize % 12, |_| false);
                let left_out = unseen(&case);
                let part = case.without(|step| left_out.contains(&step));
                let lives = possible(space, &case, LIMITS).is_none();
                let fewer_live = possible(space, &part, LIMITS).is_none();
                (!left_out.is_empty()).then_some((lives, fewer_live))
            });
            let Some((lives, fewer_live)) = both else { continue };
            // What is left may be easier to linearize, but not harder.
            assert!(fewer_live || !lives, "seed {seed}");
            *(if fewer_live { &mut alive } else { &mut dead }) += 1;
        }
        assert!(alive.min(dead) > 1_000, "{alive} {dead}");
    }

    #[test]
    fn removing_useless_operations_keeps_the_verdict() {
        let (mut alive, mut dead) = (0, 0);
        for seed in 0..40_000 {
            let (both, _) = found_and_truth(seed, |space, walk| {
                let case = walk.case.part(8 + seed as usize % 12, |_| false);
                let part = useful_part(&case)?;
                let lives = possible(space, &case, LIMITS).is_none();
                Some((lives, possible(space, &part, LIMITS).is_none()))
            });
            let Some((lives, part_lives)) = both else { continue };
            assert_eq!(lives, part_lives, "seed {seed}");
            *(if lives { &mut alive } else { &mut dead }) += 1;
        }
        assert!(alive.min(dead) > 1_000, "{alive} {dead}");
    }
}
