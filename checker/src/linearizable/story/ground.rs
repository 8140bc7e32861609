//! Finds a counterexample that a reader can check without believing in a state.
//!
//! A search explains a violation from the last state that was certain. A counterexample instead begins in the initial
//! state, or with an *anchor*: a successful operation after which only one state is possible, such as a write or a
//! read. Whatever returned before the anchor was called is irrelevant. Whatever overlaps the anchor may have come before
//! it, so it may take effect or not. If the operations after the anchor have no order even so, they and the anchor have
//! none from any state.

use super::blame::WIDE;
use super::dependents::{Access, with_dependents};
use super::minimise::{minimise, reduce, without_values};
use super::violation::Violation;
use crate::history::Moment;
use crate::linearizable::search::case::{Case, Cut};
use crate::linearizable::search::config::NEVER;
use crate::linearizable::search::limits::Limits;
use crate::linearizable::search::partition::{Partition, Step};
use crate::linearizable::search::space::{Code, Space, StateId};
use crate::linearizable::shortcuts::is_dead;

/// A counterexample of so few operations is not compared with others.
const SHORT: usize = 4;

/// So many of the latest anchors are tried. Before them, the distance doubles with each try.
const NEAREST: usize = 8;

/// The most configurations of a search for a shorter counterexample.
const CONFIGURATIONS: usize = 2_000;

/// The most operations that are left out one by one.
const PRUNED: usize = 100;

/// A case without a linearization, which begins in the initial state or in the state that its anchor leaves.
pub(crate) struct Grounded {
    pub(crate) anchor: Option<Step>,
    pub(crate) case: Case,
}

impl Grounded {
    /// With the anchor, in the order of their calls.
    pub(super) fn steps(&self) -> Vec<Step> {
        let mut steps = Vec::from_iter(self.case.steps.iter().copied().chain(self.anchor));
        steps.sort_by_key(|step| step.operation);
        steps
    }

    fn len(&self) -> usize {
        self.case.steps.len() + usize::from(self.anchor.is_some())
    }

    /// Makes it the counterexample of the violation.
    pub(super) fn shown_in(&self, violation: Violation, partition: &Partition<'_>) -> Violation {
        let operation = |step: &Step| partition.operation(step).clone();
        let counterexample = self.steps().iter().map(operation).collect();
        Violation { counterexample, is_for_any_start: self.anchor.is_some(), ..violation }
    }
}

/// A counterexample for a partition that has no linearization up to the return `last`. `from_start` is a part of it
/// that has none from the initial state, if that is known. At worst, it is the whole partition up to that return.
pub(super) fn ground(
    partition: &mut Partition<'_>,
    from_start: Option<Case>,
    last: usize,
    limits: Limits<'_>,
) -> Grounded {
    let limits = Limits { configurations: limits.configurations.min(CONFIGURATIONS), ..limits };
    let (space, whole) = (&mut partition.space, &partition.case);
    let unanchored = |space: &mut Space<'_>, case: Case| Grounded {
        anchor: None,
        case: shortened(space, case, limits),
    };
    let Some(anchored) = anchored(space, whole, last, limits) else {
        return unanchored(
            space,
            from_start.unwrap_or_else(|| whole.tail(&Cut::start(whole.initial), last)),
        );
    };
    // From the start, no change can be left out that depends on the state, such as an append.
    let may_be_longer = anchored.len() > SHORT && last <= 2 * WIDE && whole.is_plain();
    let from_start =
        from_start.or_else(|| may_be_longer.then(|| whole.tail(&Cut::start(whole.initial), last)));
    match from_start.map(|case| unanchored(space, case)) {
        Some(unanchored) if unanchored.len() <= anchored.len() => unanchored,
        _ => anchored,
    }
}

/// Whether the case can be searched many times.
pub(super) fn is_affordable(case: &Case) -> bool {
    case.steps.len() <= WIDE || case.is_plain()
}

/// The counterexample with the latest anchor that was found to suffice.
fn anchored(
    space: &mut Space<'_>,
    whole: &Case,
    last: usize,
    limits: Limits<'_>,
) -> Option<Grounded> {
    let call_of = |step: usize, ret: usize| {
        whole.moments[..ret].iter().rposition(|moment| *moment == Moment::call(step))
    };
    let blamed_call = call_of(whole.moments[last].operation(), last)?;
    let returns = whole.moments[..blamed_call].iter().rev().filter(|moment| moment.is_return());
    let anchors = returns
        .map(|moment| moment.operation())
        .filter_map(|step| Some((step, state_after(whole.steps[step].code)?)));
    for (distance, (number, state)) in anchors.enumerate() {
        if distance > NEAREST && !distance.is_power_of_two() {
            continue;
        }
        let anchor = whole.steps[number];
        let ret = anchor.deadline as usize;
        let window = window(whole, (call_of(number, ret)?, ret), state, last);
        if !is_affordable(&window) || limits.is_expired() {
            return None;
        }
        if is_dead(space, &window, limits) {
            return Some(Grounded { anchor: Some(anchor), case: shortened(space, window, limits) });
        }
    }
    None
}

/// The state after an action, if only one is possible.
fn state_after(code: Code) -> Option<StateId> {
    if code.is_observer() { code.needed() } else { code.made() }
}

/// What may take effect after the anchor with this call and return, up to the moment `last`.
fn window(whole: &Case, (call, ret): (usize, usize), state: StateId, last: usize) -> Case {
    let mut window = Case::new(state, (last - call).div_ceil(2));
    let mut places = vec![u32::MAX; whole.steps.len()];
    for (at, moment) in whole.moments[..=last].iter().enumerate() {
        let (number, step) = (moment.operation(), whole.steps[moment.operation()]);
        let may_be_earlier = at < ret;
        let is_irrelevant =
            (step.deadline as usize) < call || may_be_earlier && step.code.is_observer();
        if moment.is_return() {
            if places[number] != u32::MAX {
                window.close(places[number] as usize);
            }
        } else if at != call && !is_irrelevant {
            places[number] =
                window.open(Step { deadline: NEVER, satisfied: may_be_earlier, ..step });
        }
    }
    window
}

/// `minimise` also drops the writes that other operations hide. A reader would miss those, so they stay in a case of a
/// readable size.
fn shortened(space: &mut Space<'_>, case: Case, limits: Limits<'_>) -> Case {
    if !is_affordable(&case) {
        return case;
    }
    let mut case = without_values(space, case, limits);
    if case.steps.len() > PRUNED {
        case = minimise(space, case, limits);
    }
    pruned(space, case, limits)
}

/// Leaves out operations together with those that depend on them. Unlike `minimise`, this also shortens chains of `cas`.
fn pruned(space: &mut Space<'_>, case: Case, limits: Limits<'_>) -> Case {
    if !(2..=PRUNED).contains(&case.steps.len()) {
        return case;
    }
    let others = |case: &Case| {
        Vec::from_iter((0..case.steps.len()).filter(|step| Some(*step) != case.culprit()))
    };
    reduce(case, others, |case, steps| {
        let accesses = case.steps.iter().zip(case.spans()).map(|(step, span)| Access {
            object: 0,
            code: step.code,
            call: span.call.into(),
            ret: if step.returns() { span.ret.into() } else { u64::MAX },
        });
        let is_dropped = with_dependents(&Vec::from_iter(accesses), steps);
        if is_dropped[case.culprit()?] {
            return None;
        }
        let fewer = case.without(|step| is_dropped[step]);
        is_dead(space, &fewer, limits).then_some(fewer)
    })
}
