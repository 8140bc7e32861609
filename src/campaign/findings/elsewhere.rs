//! Reproduces a failure of real processes in a deterministic backend, where the failure can be shrunk.
//!
//! On real processes the kernel decides in which order messages arrive. A failure that needs a rare order does not reproduce there, and any
//! other takes many slow runs to shrink. The simulator tries thousands of orders in seconds, and `--exact` does the same for programs that
//! the simulator cannot run. A failure that either backend finds reproduces from its seed.

use super::examiner::TIME_LIMIT;
use crate::campaign::config::options::WorldOptions;
use crate::campaign::worlds::needs::WorldNeeds;
use chaos::experiment::WorkBudget;
use chaos::facts::Recorded;
use chaos::plan::Plan;
use chaos::shrink::{Deadline, Goal, Interrupt, Shrunk, another_seed, shrink_to};
use chaos::targets::Targets;
use chaos::world::World;
use std::time::Duration;

/// How long to look for a seed that fails: first in the simulator, then in deterministic mode (`--exact`).
const SEARCH: [Duration; 2] = [Duration::from_secs(6), Duration::from_secs(30)];

/// A failure that was reproduced and shrunk in a deterministic backend, with that backend.
pub struct Again<'t> {
    pub world: Box<dyn World + 't>,
    pub options: WorldOptions,
    pub shrunk: Shrunk,
}

/// Looks for the same failure in the simulator, and else in deterministic mode (`--exact`). None if neither backend can run the target on
/// this machine and show the failure in time.
pub fn again<'t>(
    plan: &Plan,
    goal: &Goal,
    targets: &'t Targets,
    interrupt: &Interrupt,
    progress: &mut dyn FnMut(&Plan, &Recorded),
) -> Option<Again<'t>> {
    let simulator = WorldOptions { sim: true, ..WorldOptions::default() };
    let exact = WorldOptions { exact: true, ..WorldOptions::default() };
    [simulator, exact].into_iter().zip(SEARCH).find_map(|(options, limit)| {
        again_in(options, plan, goal, targets, (interrupt, limit), progress)
    })
}

fn again_in<'t>(
    options: WorldOptions,
    plan: &Plan,
    goal: &Goal,
    targets: &'t Targets,
    (interrupt, limit): (&Interrupt, Duration),
    progress: &mut dyn FnMut(&Plan, &Recorded),
) -> Option<Again<'t>> {
    let world = WorldNeeds::of(plan, &options, None).deterministic(targets).ok()??;
    let search = Deadline::after(limit, interrupt);
    let plan = if options.exact { options.machine.assign(plan.clone(), 0) } else { plan.clone() };
    let plan = another_seed(&plan, goal, &*world, targets, &search)?;
    let deadline = Deadline::for_shrinking(&*world, &WorkBudget::of_finding(0), interrupt)
        .within(Some(TIME_LIMIT));
    let shrunk = shrink_to((&plan, None), goal, &*world, targets, &deadline, progress);
    shrunk.execution.is_some().then_some(Again { world, options, shrunk })
}

#[cfg(test)]
mod tests {
    use super::{Duration, Goal, WorldOptions, again_in};
    use crate::targets;
    use chaos::plan::Size;
    use chaos::shrink::Interrupt;
    use chaos::workload::{draw, load};

    #[test]
    fn a_failure_is_found_again_in_the_simulator_if_that_can_run_the_target() {
        let targets = targets::builtin();
        let again = |text: &str| {
            let plan = draw::plan(&load("w", text, &targets).unwrap(), 19);
            let goal = &Goal::new("linearizable: stale-or-lost-value".to_owned().into(), None);
            // However busy the machine is.
            let patience = Duration::from_secs(600);
            let limit = (&Interrupt::default(), patience);
            let options = WorldOptions { sim: true, ..WorldOptions::default() };
            let found = again_in(options, &plan, goal, &targets, limit, &mut |_, _| {})?;
            Some((plan, found.shrunk.plan))
        };
        let raft = "
target: { name: raft, mutant: answer-before-commit }
nodes: 3
duration: 1s
faults: [{ partition: { shapes: [leader], every: 400ms, lasts: 300ms } }]";
        let (plan, found) = again(raft).expect("many seeds show it");
        assert!(Size::of(&found).operations < Size::of(&plan).operations);
        assert!(again("target: etcd\nduration: 1s").is_none(), "etcd is no code of ours");
    }
}
