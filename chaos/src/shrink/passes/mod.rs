//! The shrinking passes, each of which proposes smaller plans, and the order in which they run.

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

/// The passes that cut down a long run with few executions. They go first, which makes all later passes cheaper.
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

/// The passes for a failure of the user's own script. Its steps and nodes define the expectation, so they must stay.
const KEEP_STEPS: (&[Pass], &[Pass]) = (
    &[("steps", steps::end), ("operations", operations::remove)],
    &[("clients", operations::simplify)],
);

/// For each early round, which removes large chunks: the schedules to try per candidate, and the most chunks per list.
const COARSE: [(usize, usize); 5] = [(1, 16), (4, 16), (16, 16), (4, 64), (16, 64)];
/// The schedules to try per candidate in each later round. A plan is minimal if no smaller plan fails in any of them.
const FINE: [usize; 5] = [1, 4, 16, 64, 256];
/// Limits a round's schedules per candidate times the plan's steps, faults and operations. So a large plan gets fewer
/// rounds: its remaining parts usually fill a buffer or reach a threshold, which no schedule changes.
const MAX_ROUND: usize = 2048;
/// The most schedules to try for making a test fail again. Nearly all bugs of `benches/races.py` need fewer.
const MAX_SCHEDULES: usize = 100;

/// Runs all passes, and returns whether the resulting plan is minimal.
pub(super) fn run(shrinker: &mut Shrinker<'_>, keeps_steps: bool) -> bool {
    if shrinker.is_exact() && shrinker.plan.target.is_test() {
        shrinker.may_stop_early = false;
        shrinker.with_half(|shrinker| shrinker.pass("tests", selection::only_failing_test));
    } else if shrinker.plan.scenario().is_some() {
        // The program decides the steps, so only the load in the background can shrink.
        shrinker.with_half(|shrinker| shrinker.pass("operations", operations::remove));
    } else {
        shrinker.with_half(script::derive);
        shrinker.pass("values", operations::unpad);
        let gains = shrinker.gains();
        if shrinker.is_exact() {
            shrinker.with_half(|shrinker| reduce(shrinker, keeps_steps));
        } else {
            reduce(shrinker, keeps_steps);
        }
        (shrinker.attempts, shrinker.pieces) = (1, usize::MAX);
        // The smaller plan shows which events matter, so try again to turn it into a script.
        if shrinker.gains() > gains {
            shrinker.with_half(script::derive);
        }
    }
    // Even a short plan may damage needless files or vary the virtual machine needlessly, so do not stop early.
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
            // These passes have a candidate for each pair of steps, faults or operations, so try fewer schedules.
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

/// Whether an exact campaign stops shrinking at this plan, because a smaller one would fail in fewer schedules.
pub fn is_short(plan: &Plan) -> bool {
    match plan.kind() {
        PlanKind::Derived => true,
        PlanKind::Timetable => Size::of(plan).is_readable(),
        PlanKind::Written => Size::of(plan).is_readable() && plan.script().len() <= script::SHORT,
        PlanKind::Generated => false,
    }
}
