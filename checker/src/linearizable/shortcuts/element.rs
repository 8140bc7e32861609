//! Checks one element of a set at a time.
//!
//! A read of a whole set ties its elements together. If elements are also removed and outcomes are
//! unknown, the number of possible sets explodes. But for one element alone, the set is a register
//! of true and false: whether the element is a member. Operations on other elements do not change
//! the register, and a read of the set reads it. Every linearization of the set is also one of each
//! register. So if one register has none, the set has none, and the few operations on that element
//! explain it. If every register has one, nothing is known, because the orders need not agree.

use std::collections::BTreeSet;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::history::Value;
use crate::linearizable::search::case::{Case, Cut, Span};
use crate::linearizable::search::config::NEVER;
use crate::linearizable::search::interning::Interning;
use crate::linearizable::search::limits::Limits;
use crate::linearizable::search::partition::Step;
use crate::linearizable::search::passes::{Death, End};
use crate::linearizable::search::space::{Space, StateId};
use crate::linearizable::shortcuts::{decide, is_dead};
use crate::rules::{CellAction, Grown, Membership};

/// Decides a case if one element is wrong on its own.
pub(crate) fn refute(space: &Space<'_>, case: &Case, limits: Limits<'_>) -> Option<End> {
    let Wrong { moment, .. } = Account::of(space, case)?.first_wrong(limits)?;
    Some(End::Dead(Box::new(Death::at(moment, case))))
}

/// The element that is wrong on its own, and how many others there are.
pub(crate) fn wrong_element<'a>(
    space: &'a Space<'a>,
    case: &'a Case,
    limits: Limits<'_>,
) -> Option<(&'a Value, usize)> {
    let account = Account::of(space, case)?;
    let Wrong { element, .. } = account.first_wrong(limits)?;
    Some((account.elements[element], account.elements.len() - 1))
}

/// The most operations to search, over all elements.
const EFFORT: usize = 30_000_000;

/// The operations of a case, by element.
struct Account<'a> {
    space: &'a Space<'a>,
    case: &'a Case,
    spans: Vec<Span>,
    /// All elements, in the order of their first appearance.
    elements: Vec<&'a Value>,
    /// The steps on each of them.
    about: Vec<Vec<u32>>,
    /// The steps that read the whole set.
    reads: Vec<u32>,
}

/// An element that is wrong on its own, and the return at which this shows.
#[derive(Clone, Copy, Debug)]
struct Wrong {
    element: usize,
    moment: usize,
}

impl<'a> Account<'a> {
    /// `None` if the object is not a set, or no element is removed.
    fn of(space: &'a Space<'a>, case: &'a Case) -> Option<Account<'a>> {
        let only_grows = |step: &Step| step.code.is_plain() || space.growth(step.code).is_some();
        if case.steps.iter().all(only_grows) {
            return None;
        }
        let mut account = Account {
            space,
            case,
            spans: case.spans(),
            elements: Vec::new(),
            about: Vec::new(),
            reads: Vec::new(),
        };
        let (mut places, mut seen) = (FxHashMap::default(), FxHashSet::default());
        account.note_all(case.initial, &mut places)?;
        for (number, step) in (0..).zip(&case.steps) {
            match (space.membership(step.code), step.code.needed()) {
                // An append to true or false makes no sense.
                (Some((element, action)), _) if !matches!(action, CellAction::Append(_)) => {
                    let place = account.note(element, &mut places);
                    account.about[place].push(number);
                }
                (None, Some(all)) if step.code.is_observer() => {
                    if seen.insert(all) {
                        account.note_all(all, &mut places)?;
                    }
                    account.reads.push(number);
                }
                _ => return None,
            }
        }
        Some(account)
    }

    fn note(&mut self, element: &'a Value, places: &mut FxHashMap<&'a Value, usize>) -> usize {
        *places.entry(element).or_insert_with(|| {
            self.elements.push(element);
            self.about.push(Vec::new());
            self.elements.len() - 1
        })
    }

    fn note_all(&mut self, all: StateId, places: &mut FxHashMap<&'a Value, usize>) -> Option<()> {
        for element in members(self.space, all)? {
            self.note(element, places);
        }
        Some(())
    }

    fn is_member(&self, state: StateId, element: &Value) -> bool {
        members(self.space, state).is_some_and(|all| all.contains(element))
    }

    /// The element that shows a contradiction first, as far as time allows.
    fn first_wrong(&self, limits: Limits<'_>) -> Option<Wrong> {
        let (mut cells, mut space) = (cells(), Space::of(Box::new(cells())));
        let (mut first, mut effort) = (None::<Wrong>, 0);
        for element in 0..self.elements.len() {
            let part = self.part(&mut cells, element, first.map(|wrong| wrong.moment));
            effort += part.moments.len();
            if effort > EFFORT || limits.is_expired() {
                break;
            }
            let moment = wrong_at(&mut space, &part, limits);
            first = moment.map(|at| Wrong { element, moment: at as usize }).or(first);
        }
        first
    }

    /// The case of one element, up to a moment.
    fn part(
        &self,
        cells: &mut Interning<'_, Membership>,
        element: usize,
        until: Option<usize>,
    ) -> Part {
        let mut steps: Vec<u32> = self.about[element].iter().chain(&self.reads).copied().collect();
        steps.sort_unstable();
        let spans = steps.iter().map(|step| self.spans[*step as usize]);
        let moments = spans.flat_map(|span| [span.call, span.ret]).filter(|at| *at != NEVER);
        let mut moments: Vec<u32> =
            moments.filter(|at| until.is_none_or(|until| (*at as usize) < until)).collect();
        moments.sort_unstable();
        let is_member = self.is_member(self.case.initial, self.elements[element]);
        let mut case = Case::new(StateId::from(is_member), steps.len());
        for at in &moments {
            let moment = self.case.moments[*at as usize];
            let step = self.case.steps[moment.operation()];
            if !moment.is_return() {
                let code = cells.encode_action(self.action(&step, self.elements[element]));
                case.open(Step { code, deadline: NEVER, ..step });
            } else if let Ok(place) = steps.binary_search(&(moment.operation() as u32)) {
                // Steps are numbered in the order of their calls.
                case.close(place);
            }
        }
        Part { case, moments }
    }

    /// What a step does to an element.
    fn action(&self, step: &Step, element: &Value) -> CellAction {
        let read = || {
            let found = step.code.needed().is_some_and(|all| self.is_member(all, element));
            CellAction::Read(Value::Bool(found))
        };
        self.space.membership(step.code).map_or_else(read, |(_, action)| action)
    }
}

/// The two states of an element, numbered: 0 is absent, 1 is a member.
fn cells() -> Interning<'static, Membership> {
    static EACH: Membership = Membership::each();
    let mut cells = Interning::new(&EACH);
    for is_member in [false, true] {
        cells.intern(Value::Bool(is_member));
    }
    cells
}

/// The case of one element.
struct Part {
    case: Case,
    /// The index of each of its moments in the whole case.
    moments: Vec<u32>,
}

/// The first return up to which the element is wrong.
fn wrong_at(
    space: &mut Space<'_>,
    Part { case, moments }: &Part,
    limits: Limits<'_>,
) -> Option<u32> {
    let End::Dead(_) = decide(space, case, limits) else { return None };
    let returns = case.moments.iter().enumerate().filter(|(_, moment)| moment.is_return());
    let returns: Vec<usize> = returns.map(|(at, _)| at).collect();
    let start = Cut::start(case.initial);
    let first = returns.partition_point(|last| !is_dead(space, &case.tail(&start, *last), limits));
    returns.get(first).map(|at| moments[*at])
}

fn members<'a>(space: &'a Space<'_>, state: StateId) -> Option<&'a BTreeSet<Value>> {
    match space.grown(state)? {
        Grown::Members(all) => Some(all),
        Grown::List(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::History;
    use crate::linearizable::search::partition::partitions;
    use crate::linearizable::story::explain::possible;
    use crate::rules::Set;
    use crate::testing::three_clients;
    use crate::{Budget, Verdict, check};

    const LIMITS: Limits<'_> =
        Limits { configurations: 100_000, bytes: 1 << 30, expired: &|| false };

    /// Three clients and two elements. `add` and `remove` may return whether they changed anything.
    fn random(seed: u64) -> History {
        let call = |below: &mut dyn FnMut(u64) -> u64| {
            let f = ["add", "add", "remove", "remove", "contains", "read"][below(6) as usize];
            (f, if f == "read" { Value::Nil } else { Value::Int(below(2) as i64) })
        };
        let ret = |below: &mut dyn FnMut(u64) -> u64, f: &str, input| match f {
            "read" => Value::list((0..2).filter(|_| below(2) == 0).map(Value::Int)),
            "contains" => Value::Bool(below(2) == 0),
            _ if below(4) == 0 => Value::Bool(below(2) == 0),
            _ => input,
        };
        three_clients(seed, 20, call, ret)
    }

    #[test]
    fn a_set_with_a_wrong_element_is_wrong() {
        let (mut wrong, mut more, mut right) = (0, 0, 0);
        for seed in 0..40_000 {
            let history = random(seed);
            let mut parts = partitions(&Set, &history).unwrap();
            let Some(part) = parts.first_mut() else { continue };
            let found = Account::of(&part.space, &part.case).and_then(|it| it.first_wrong(LIMITS));
            let is_wrong = possible(&mut part.space, &part.case, LIMITS).is_some();
            let Some(Wrong { moment, .. }) = found else {
                *(if is_wrong { &mut more } else { &mut right }) += 1;
                continue;
            };
            let before = part.case.part(moment, |_| false);
            assert!(possible(&mut part.space, &before, LIMITS).is_some(), "seed {seed}");
            let Some(End::Dead(_)) = refute(&part.space, &part.case, LIMITS) else {
                panic!("seed {seed}")
            };
            wrong += 1;
            let Verdict::Invalid(violation) = check(&Set, &history, &Budget::default()).unwrap()
            else {
                panic!("seed {seed}")
            };
            let culprit = part.operation(&before.steps[before.culprit().unwrap()]);
            let blamed = violation.operation.complete_index;
            assert!(blamed <= culprit.complete_index, "seed {seed}");
        }
        assert!(wrong.min(more).min(right) > 200, "{wrong} {more} {right}");
    }
}
