//! Selects only the failing test of a test command, which makes each later trial cheaper.

use super::{MAX_SCHEDULES, Shrinker};
use crate::experiment::Witness;
use crate::experiment::vary::{Fork, reschedule};
use crate::facts::notes::{Note, TestOutcome, flaw};
use crate::plan::TargetKind;
use crate::shrink::reseeded;

/// Without the tests before it, a test has another schedule, and may need several to fail again. Each test that is left
/// out pays for this many.
const SCHEDULES_PER_TEST: usize = 5;

pub(super) fn only_failing_test(shrinker: &mut Shrinker<'_>) {
    let mut tests = Vec::new();
    for (_, note) in Note::all(&shrinker.failed.execution) {
        if let Note::Test(test) = note
            && test.outcome != TestOutcome::Skipped
        {
            tests.push(test.name);
        }
    }
    let failed = Witness::of_failed_command(&shrinker.failed.evidence.flaw);
    let Some(name) = tests.iter().find(|name| failed == Some(Witness::Test(flaw(name)))) else {
        return;
    };
    // Its namesakes in other packages run too, so that it keeps its qualified name.
    let name = name.rsplit(" > ").next().unwrap_or(name);
    let TargetKind::Test(command) = shrinker.plan.target.kind() else { return };
    if !command.can_select(name) || shrinker.plan.only_test().is_some() {
        return;
    }
    let mut plan = shrinker.plan.clone();
    plan.select_test(Some(name.to_owned()));
    // A runner that stops at a failure names no later test, so the first may seem to be the only one.
    let schedules = (1 + SCHEDULES_PER_TEST * (tests.len() - 1)).min(MAX_SCHEDULES);
    shrinker.consider(schedules, 1, &|index| match index {
        0 => plan.clone(),
        _ => reschedule(plan.clone(), Fork::Boot, reseeded(plan.id.seed, 0, index)),
    });
}
