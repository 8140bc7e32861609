//! Repeats one plan: to measure how often it fails in real time, or to find a seed with which it fails.

use super::shrinker::SCHEDULES;
use super::{Deadline, Goal, Trials, changeable, reseeded};
use crate::experiment::Rate;
use crate::experiment::vary::{Fork, reschedule};
use crate::facts::Recorded;
use crate::plan::{Boot, Plan};
use crate::targets::Targets;
use crate::world::World;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

/// How often a plan is executed to measure how often it fails.
const REPLAYS: usize = 10;

/// The most seeds to try when reproducing a failure that another mode, such as real time, has shown.
const MOST_SEEDS: usize = 100_000;

/// How many seeds share one boot of the cluster. Boots must vary, because the failure may need another first leader.
const SEEDS_OF_BOOT: usize = 8;

/// The plan with another seed, so that it shows a violation of this kind. None if no seed does in time.
pub fn another_seed(
    plan: &Plan,
    goal: &Goal,
    world: &dyn World,
    targets: &Targets,
    deadline: &Deadline,
) -> Option<Plan> {
    let stop = || deadline.is_over();
    let mut plan = changeable(world.complete(plan.clone()));
    // The listed scheduler events, such as preemptions, belong to the old seed, so drop the list.
    plan.exact.machine.iter_mut().for_each(|machine| machine.events = None);
    let reseeded = |index: usize| {
        let seed = reseeded(plan.id.seed, 0, index - index % SEEDS_OF_BOOT);
        let boot = plan.exact.boot.clone().map(|boot| Boot { seed, ..boot });
        reschedule(
            plan.clone().edited(|new| new.exact.boot = boot),
            Fork::Start,
            reseeded(plan.id.seed, 0, index),
        )
    };
    let fails = |plan: &Plan, execution: &Recorded| goal.evidence(plan, execution, &stop);
    let found = Trials { world, targets, stop: &stop }.first(MOST_SEEDS, &reseeded, &fails)?;
    Some(reseeded(found.index))
}

/// Measures how often a plan shows the goal.
pub fn measure(
    plan: &Plan,
    goal: &Goal,
    world: &dyn World,
    targets: &Targets,
    deadline: &Deadline,
) -> Rate {
    replays(plan, goal, Trials { world, targets, stop: &|| deadline.is_over() }, REPLAYS).0
}

/// Returns a rough failure rate from a few executions, and one failing execution if there was any.
pub(super) fn first_failures(
    plan: &Plan,
    goal: &Goal,
    trials: Trials<'_>,
) -> (Rate, Option<Recorded>) {
    replays(plan, goal, trials, SCHEDULES)
}

/// Measures how often a plan fails, and returns an execution that does. Stops after `enough` failures.
/// One execution suffices in a deterministic world.
fn replays(
    plan: &Plan,
    goal: &Goal,
    trials: Trials<'_>,
    enough: usize,
) -> (Rate, Option<Recorded>) {
    let (failed, of) = (AtomicUsize::new(0), AtomicUsize::new(0));
    let failing = Mutex::new(None);
    let count = if trials.world.kind().is_deterministic() { 1 } else { REPLAYS };
    trials.first(count, &|_| plan.clone(), &|plan, execution| {
        let fails = goal.evidence(plan, execution, trials.stop).is_some();
        let mut failures = 0;
        if fails {
            failures = failed.fetch_add(1, Ordering::Relaxed) + 1;
            let mut failing = failing.lock().unwrap_or_else(PoisonError::into_inner);
            failing.get_or_insert_with(|| execution.clone());
        }
        if fails || execution.trouble.is_none() {
            of.fetch_add(1, Ordering::Relaxed);
        }
        (failures >= enough).then_some(())
    });
    let replays = Rate { failed: failed.into_inner() as u64, of: of.into_inner() as u64 };
    (replays, failing.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// How many executions a plan with this failure rate needs to fail at least once with a probability of 90 %.
pub(super) fn repeats(replays: Rate) -> usize {
    let (of, passes) = (replays.of, replays.of - replays.failed);
    let surely = |tries: &u32| 10 * passes.pow(*tries) <= of.pow(*tries);
    (1..REPLAYS as u32).find(surely).map_or(REPLAYS, |tries| tries as usize)
}
