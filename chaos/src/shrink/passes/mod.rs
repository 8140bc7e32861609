//! The passes, and the order in which they run.

mod cluster;
mod episodes;
mod evidence;
mod faults;
mod machine;
mod moves;
mod operations;
mod selection;
mod steps;
mod time;

pub(super) use operations::without_unused_keys;

use super::script;
use super::shrinker::Shrinker;
use crate::plan::{Plan, PlanKind, Size};

type Pass = (&'static str, fn(&mut Shrinker<'_>));

/// These cut a long run down with few trials, which makes all later ones cheaper.
const CUT: &[Pass] = &[("episodes", episodes::remove), ("evidence", evidence::isolate)];

const REMOVE: &[Pass] = &[
    ("span", time::focus),
    ("moves", moves::remove),
    ("faults", faults::remove),
    ("steps", steps::remove),
    ("operations", operations::remove),
    ("cluster", cluster::simplify),
];

const SIMPLIFY: &[Pass] = &[
    ("clients", operations::simplify),
    ("milder faults", faults::simplify),
    ("shorter steps", steps::simplify),
    ("pauses", time::compact),
];

/// If a workload's script itself is violated, its steps and its nodes are the promise, and must stay.
const KEEP_STEPS: (&[Pass], &[Pass]) = (
    &[("steps", steps::end), ("operations", operations::remove)],
    &[("clients", operations::simplify)],
);

/// The attempts of each candidate, and the maximum number of pieces of a list, while large parts are removed.
const COARSE: [(usize, usize); 5] = [(1, 16), (4, 16), (16, 16), (4, 64), (16, 64)];
/// The attempts in the later rounds. A minimal case passes in all of them without any one of its parts.
const FINE: [usize; 5] = [1, 4, 16, 64, 256];
/// The maximum of a round's attempts times the parts of the case. So a large case gets fewer rounds: what is left of it
/// usually fills a buffer or reaches a threshold, which no schedule changes.
const MAX_ROUND: usize = 2048;
/// The maximum number of schedules in which a test may fail again. Nearly all bugs of `benches/races.py` need fewer.
const MAX_SCHEDULES: usize = 100;

/// Returns whether the result is minimal.
pub(super) fn run(shrinker: &mut Shrinker<'_>, keeps_steps: bool) -> bool {
    if shrinker.is_exact() && shrinker.plan.target.is_test() {
        shrinker.may_stop_early = false;
        shrinker.with_half(|shrinker| shrinker.pass("tests", selection::only_failing_test));
    } else {
        shrinker.with_half(script::derive);
        shrinker.pass("values", operations::unpad);
        let gains = shrinker.gains();
        shrinker.with_half(|shrinker| reduce(shrinker, keeps_steps));
        (shrinker.attempts, shrinker.pieces) = (1, usize::MAX);
        // Now it is known which events matter.
        if shrinker.gains() > gains {
            shrinker.with_half(script::derive);
        }
    }
    // The size of a case says nothing about its files and its machine.
    shrinker.may_stop_early = false;
    shrinker.with_half(|shrinker| shrinker.pass("files", faults::spare_files));
    if shrinker.is_exact() && shrinker.plan.exact.machine.is_some() {
        shrinker.pass("machine", machine::simplify);
    }
    shrinker.may_stop_early = true;
    !shrinker.is_incomplete
}

fn reduce(shrinker: &mut Shrinker<'_>, keeps_steps: bool) {
    run_once(shrinker, CUT);
    for round in COARSE {
        let is_quick = shrinker.oracle.world.kind().is_quick();
        (shrinker.attempts, shrinker.pieces) = round;
        while !keeps_steps
            && (is_quick || !Size::of(&shrinker.plan).is_readable())
            && run_once(shrinker, REMOVE)
        {}
    }
    let (removing, simplifying) = if keeps_steps { KEEP_STEPS } else { (REMOVE, SIMPLIFY) };
    shrinker.pieces = usize::MAX;
    for attempts in FINE {
        let Size { steps, faults, operations, .. } = Size::of(&shrinker.plan);
        let parts = (steps + faults + operations).max(1);
        if attempts > 1 && attempts * parts > MAX_ROUND {
            break;
        }
        let mut is_smaller = true;
        while is_smaller {
            shrinker.attempts = attempts;
            is_smaller = run_once(shrinker, removing);
            // These passes have a candidate for each pair of parts.
            shrinker.attempts = attempts.min(MAX_ROUND / parts.pow(2)).max(1);
            is_smaller |= run_once(shrinker, simplifying);
        }
    }
}

/// Returns whether the plan became smaller.
fn run_once(shrinker: &mut Shrinker<'_>, passes: &[Pass]) -> bool {
    let before = shrinker.plan.clone();
    for (name, pass) in passes {
        if shrinker.is_over() || (shrinker.oracle.deadline.keeps_slack && is_short(&shrinker.plan))
        {
            shrinker.is_incomplete = true;
            return false;
        }
        shrinker.with_half(|shrinker| shrinker.pass(name, pass));
    }
    shrinker
        .plan
        .clone()
        .with_seed(before.id.seed)
        .edited(|new| new.exact.boot = before.exact.boot.clone())
        != before
}

fn is_short(plan: &Plan) -> bool {
    match plan.kind() {
        PlanKind::Derived => true,
        PlanKind::Timetable => Size::of(plan).is_readable(),
        PlanKind::Written => Size::of(plan).is_readable() && plan.script().len() <= script::SHORT,
        PlanKind::Generated => false,
    }
}
