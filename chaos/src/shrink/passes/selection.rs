//! Selects only the failing test of a test command, which makes each later trial cheaper.

use super::{MAX_SCHEDULES, Shrinker};
use crate::experiment::Witness;
use crate::experiment::vary::{Fork, reschedule};
use crate::facts::notes::{Note, TestOutcome, flaw};
use crate::plan::TargetKind;
use crate::shrink::reseeded;

/// The number of schedules to try for each test that is left out. Without the tests before it, the failing test has
/// another schedule, and may need several attempts to fail again.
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
    // Select by the short name: same-named tests of other packages then run too, so names stay qualified.
    let name = name.rsplit(" > ").next().unwrap_or(name);
    let TargetKind::Test(command) = shrinker.plan.target.kind() else { return };
    if !command.can_select(name) || shrinker.plan.only_test().is_some() {
        return;
    }
    let mut plan = shrinker.plan.clone();
    plan.select_test(Some(name.to_owned()));
    // If the runner stops at a failure, later tests are unknown. So try once even if this seems to be the only test.
    let schedules = (1 + SCHEDULES_PER_TEST * (tests.len() - 1)).min(MAX_SCHEDULES);
    shrinker.consider(schedules, 1, &|index| match index {
        0 => plan.clone(),
        _ => reschedule(plan.clone(), Fork::Boot, reseeded(plan.id.seed, 0, index)),
    });
}
