//! Tries plans in a [`World`], until one of them fails.
//!
//! On real processes the kernel schedules: a plan that fails may pass the next time, and a plan that
//! hardly ever fails may do so once by chance. Following such a chance would lead to a plan that cannot
//! be reproduced. So it is measured how often the original plan fails. Each candidate is tried as
//! often as such a plan needs to fail almost certainly, and is accepted only if it fails **again** when
//! it is tried as often once more.

use super::Deadline;
use super::allowance::Allowance;
use super::candidates::Candidates;
use super::witness::Failed;
use super::{Goal, Oracle, Smallest, reseeded, script, time};
use crate::check::ViolationKind;
use crate::experiment::Rate;
use crate::experiment::vary::{Fork, reschedule};
use crate::facts::Recorded;
use crate::plan::{Boot, Machine, Plan};
use crate::search::Trials;
use crate::targets::Targets;
use crate::world::{World, WorldKind};
use chaos_node::Nanos;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

/// How often a plan is executed to measure how often it fails.
const REPLAYS: usize = 10;
/// So many failures suffice to begin, because time is short.
const ENOUGH: usize = 3;

/// The most tries of one candidate, however seldom the original plan fails.
const MAX_TRIES: usize = 8;

/// The most seeds to try for a failure that another world has shown.
const MOST_SEEDS: usize = 100_000;

/// How many of those share a boot. The failure may need another first leader, and the search is short.
const SEEDS_OF_BOOT: usize = 8;

/// A smaller plan that fails in the same way.
pub struct Shrunk {
    pub plan: Plan,
    /// An execution of the plan that shows the violation. None if the original never failed again.
    pub execution: Option<Recorded>,
    /// How often the plan failed when it was repeated. None in the simulator, where it always fails, and
    /// if there was no time.
    pub replays: Option<Rate>,
    /// How many plans were executed to find it.
    pub trials: u64,
    /// Whether nothing more can be removed; otherwise the time or the trials were used up.
    pub minimal: bool,
    /// Whether a time limit or an interruption ended the search.
    pub is_out_of_time: bool,
}

/// Shrinks a plan that shows a violation of this kind.
pub fn shrink(
    plan: &Plan,
    kind: &ViolationKind,
    world: &dyn World,
    targets: &Targets,
    deadline: &Deadline,
    progress: &mut dyn FnMut(&Plan),
) -> Shrunk {
    shrink_to((plan, None), &Goal::new(kind.clone(), None), world, targets, deadline, progress)
}

/// What a campaign reports. In exact runs that is a [`script`] if one fails, and else the first readable timetable.
pub fn counterexample(
    plan: &Plan,
    goal: &Goal,
    world: &dyn World,
    targets: &Targets,
    deadline: &Deadline,
    progress: &mut dyn FnMut(&Plan),
) -> Shrunk {
    if world.kind() == WorldKind::Exact
        && let plan = &changeable(world.complete(plan.clone()))
        && let Some(execution) = replays(plan, goal, world, targets, deadline, 1).1
    {
        let trials = Trials { world, targets, stop: &|| deadline.is_over() };
        let script = script::derive(plan, &execution, goal, trials);
        let (plan, execution) = script.unwrap_or((plan.clone(), execution));
        return reduce((&plan, Some(execution)), goal, world, targets, deadline, progress);
    }
    reduce((plan, None), goal, world, targets, deadline, progress)
}

/// The rest of [`counterexample`], once the derivation of a script has been tried.
pub fn reduce(
    start: (&Plan, Option<Recorded>),
    goal: &Goal,
    world: &dyn World,
    targets: &Targets,
    deadline: &Deadline,
    progress: &mut dyn FnMut(&Plan),
) -> Shrunk {
    if world.kind() != WorldKind::Exact {
        return shrink_to(start, goal, world, targets, deadline, progress);
    }
    let deadline = &deadline.keeping_slack();
    let trials = Trials { world, targets, stop: &|| deadline.is_over() };
    let found = shrink_to(start, goal, world, targets, deadline, progress);
    // Now it is known which events matter.
    if Machine::of(&found.plan).is_ordinary()
        && let Some(execution) = &found.execution
        && let Some((script, execution)) = script::derive(&found.plan, execution, goal, trials)
    {
        return shrink_to((&script, Some(execution)), goal, world, targets, deadline, progress);
    }
    found
}

/// Shrinks a plan that shows the goal. In a deterministic world, an execution of the plan saves the first trial.
pub fn shrink_to(
    (plan, known): (&Plan, Option<Recorded>),
    goal: &Goal,
    world: &dyn World,
    targets: &Targets,
    deadline: &Deadline,
    progress: &mut dyn FnMut(&Plan),
) -> Shrunk {
    let (began, plan) = (Instant::now(), &changeable(world.complete(plan.clone())));
    let (replays, failing) = match known.filter(|_| world.kind().is_deterministic()) {
        Some(execution) => (Rate { failed: 1, of: 1 }, Some(execution)),
        None => replays(plan, goal, world, targets, deadline, ENOUGH),
    };
    let Some(execution) = failing else {
        let (plan, replays) = (plan.clone(), Some(replays));
        return Shrunk {
            plan,
            execution: None,
            replays,
            trials: 0,
            minimal: false,
            is_out_of_time: deadline.is_over(),
        };
    };
    let (goal, failed) = goal.starting_from(
        plan,
        execution,
        Trials { world, targets, stop: &|| deadline.is_over() },
    );
    let start = Start { plan, failed, goal, replays };
    let deadline = (deadline, began);
    if world.kind() == WorldKind::Exact && plan.baseline.overtime.is_some() {
        let overtime = time::overtime_of_trials(plan, &start.failed, &start.goal);
        if let Some(found) = search(&start, Some(overtime), (world, targets), deadline, progress) {
            return found;
        }
    }
    search(&start, None, (world, targets), deadline, progress)
        .expect("its trials had the whole overtime")
}

/// The failure from which a search starts.
struct Start<'a> {
    plan: &'a Plan,
    failed: Failed,
    goal: Goal,
    replays: Rate,
}

/// With `overtime`, trials wait no longer than that. None if the result then passes with the whole overtime.
fn search(
    &Start { plan, ref failed, ref goal, replays }: &Start<'_>,
    overtime: Option<Nanos>,
    (world, targets): (&dyn World, &Targets),
    (deadline, began): (&Deadline, Instant),
    progress: &mut dyn FnMut(&Plan),
) -> Option<Shrunk> {
    let is_exact = world.kind() == WorldKind::Exact;
    let allowance = &Allowance::new(match world.kind().is_deterministic() {
        true => deadline.clone(),
        // Measuring the result will take as long again.
        false => deadline.earlier(began.elapsed()),
    });
    let expired = || allowance.left() == 0 || world.breakdown().is_some();
    let progress = &mut |plan: &Plan| {
        allowance.reached(plan);
        progress(plan);
    };
    let mut candidates = Candidates {
        trials: Trials { world, targets, stop: &expired },
        goal,
        overtime,
        tries: tries(replays),
        last: Mutex::new(failed.clone()),
        passed: is_exact.then(Mutex::default),
        allowance,
    };
    let mut found = match is_exact && plan.target.is_test() {
        true => Smallest { plan: plan.clone(), trials: 0, minimal: true },
        false => candidates.smallest(plan, progress),
    };
    let was_out_of_time = allowance.is_out_of_time();
    allowance.begin_machine(&found.plan);
    found.plan = candidates.spare_files(found.plan);
    if is_exact && plan.machine.is_some() {
        found.plan = candidates.simplest_machine(found.plan);
        found.minimal &= Machine::of(&found.plan).minimal;
    }
    if candidates.overtime.take().is_some() && changeable(found.plan.clone()) != *plan {
        candidates.passed = None;
        // Even after an interruption, which would otherwise lose the whole search.
        candidates.trials.stop = &|| false;
        candidates.first(1, &|_| found.plan.clone())?;
    } else if overtime.is_some() {
        *candidates.last() = failed.clone();
    }
    let replays = match (world.kind().is_deterministic(), found.plan == *plan) {
        (true, _) => None,
        (false, true) => Some(replays),
        (false, false) => {
            Some(self::replays(&found.plan, goal, world, targets, deadline, REPLAYS).0)
        }
    };
    let last = candidates.last.into_inner().unwrap_or_else(PoisonError::into_inner);
    Some(Shrunk {
        plan: found.plan,
        trials: if is_exact { allowance.spent() as u64 } else { found.trials },
        execution: Some(last.execution),
        replays: replays.filter(|replays| replays.of > 0),
        minimal: found.minimal,
        is_out_of_time: !found.minimal && (was_out_of_time || allowance.is_out_of_time()),
    })
}

/// The plan without what is only known of exactly this plan.
fn changeable(mut plan: Plan) -> Plan {
    if let Some(machine) = &mut plan.machine {
        (machine.loops, machine.minimal) = (None, false);
    }
    plan
}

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
    // Another seed has other events.
    plan.machine.iter_mut().for_each(|machine| machine.events = None);
    let reseeded = |index: usize| {
        let seed = reseeded(plan.seed, 0, index - index % SEEDS_OF_BOOT);
        let boot = plan.boot.clone().map(|boot| Boot { seed, ..boot });
        reschedule(Plan { boot, ..plan.clone() }, Fork::Start, reseeded(plan.seed, 0, index))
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
    replays(plan, goal, world, targets, deadline, REPLAYS).0
}

/// Measures how often a plan fails, and returns an execution that does. Stops after `enough` failures.
/// One execution suffices in a deterministic world.
fn replays(
    plan: &Plan,
    goal: &Goal,
    world: &dyn World,
    targets: &Targets,
    deadline: &Deadline,
    enough: usize,
) -> (Rate, Option<Recorded>) {
    let (failed, of) = (AtomicUsize::new(0), AtomicUsize::new(0));
    let failing = Mutex::new(None);
    let stop = || deadline.is_over();
    let count = if world.kind().is_deterministic() { 1 } else { REPLAYS };
    Trials { world, targets, stop: &stop }.first(count, &|_| plan.clone(), &|plan, execution| {
        let fails = goal.evidence(plan, execution, &stop).is_some();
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

/// How many tries a plan needs to fail at least once with a probability of 90 %.
fn tries(replays: Rate) -> usize {
    let (of, passes) = (replays.of, replays.of - replays.failed);
    let surely = |tries: &u32| 10 * passes.pow(*tries) <= of.pow(*tries);
    (1..MAX_TRIES as u32).find(surely).map_or(MAX_TRIES, |tries| tries as usize)
}

#[cfg(test)]
mod tests {
    use super::super::{Deadline, Interrupt};
    use super::{MAX_TRIES, REPLAYS, Rate, Trials, shrink, tries};
    use crate::check::{ViolationKind, check, foremost};
    use crate::facts::Recorded;
    use crate::plan::{Boot, Plan};
    use crate::targets::Targets;
    use crate::workload::{draw, load};
    use crate::world::sim::Simulator;
    use crate::world::{Batch, World, WorldKind};
    use chaos_checker::Budget;
    use chaos_node::{ConfigError, Node, NodeConfig, Target};
    use std::sync::atomic::{AtomicU64, Ordering};
    use std::time::Duration;

    #[test]
    fn plans_that_fail_seldom_are_tried_more_often() {
        let of_ten = |failed| tries(Rate { failed, of: REPLAYS as u64 });
        assert_eq!((of_ten(10), of_ten(9), of_ten(8), of_ten(5)), (1, 1, 2, 4));
        assert_eq!((of_ten(1), of_ten(0)), (MAX_TRIES, MAX_TRIES));
    }

    /// A simulator that does not claim to be deterministic, and is interrupted after some executions.
    struct Interrupted<'a> {
        simulator: Simulator<'a>,
        /// Without it, the world breaks down instead.
        interrupt: Option<Interrupt>,
        left: AtomicU64,
    }

    impl World for Interrupted<'_> {
        fn kind(&self) -> WorldKind {
            WorldKind::Processes
        }

        fn breakdown(&self) -> Option<String> {
            let is_over = self.interrupt.is_none() && self.left.load(Ordering::Relaxed) == 0;
            is_over.then(|| "worn out".to_owned())
        }

        fn jobs(&self) -> usize {
            1
        }

        fn execute(&self, batch: &dyn Batch) {
            self.simulator.execute(&Counted { world: self, batch });
        }

        fn record(&self, _: &Plan, execution: Recorded) -> Recorded {
            execution
        }
    }

    struct Counted<'a> {
        world: &'a Interrupted<'a>,
        batch: &'a dyn Batch,
    }

    impl Batch for Counted<'_> {
        fn next(&self) -> Option<(usize, Plan)> {
            self.batch.next().filter(|_| self.world.breakdown().is_none())
        }

        fn is_cancelled(&self, number: usize) -> bool {
            self.batch.is_cancelled(number)
        }

        fn ended(&self, number: usize, plan: Plan, execution: Recorded) {
            self.batch.ended(number, plan, execution);
            let left = self.world.left.fetch_sub(1, Ordering::Relaxed);
            assert!(left > 0, "a plan was executed after the interrupt");
            if let (1, Some(interrupt)) = (left, &self.world.interrupt) {
                interrupt.set();
            }
        }
    }

    /// A plan that fails without luck, and its kind of violation.
    fn failing(targets: &Targets) -> (Plan, ViolationKind) {
        let text = "target: raft\nnodes: 3\nsteps:\n  - await-leader: { within: 5s }\n  \
                    - submit: { count: 3 }\n  - no-commit: 500ms\n  - wait: 1s\n  - heal\n";
        let plan = draw::plan(&load("w.yaml", text, targets).unwrap(), 1);
        let outcomes =
            check(&plan, &crate::world::sim::execute(&plan, targets), &Budget::default());
        let kind = foremost(&outcomes).expect("a violation").kind();
        (plan, kind)
    }

    #[test]
    fn an_interrupt_stops_every_part_of_shrinking() {
        let targets = crate::test_targets();
        let (plan, kind) = failing(&targets);
        // While the original is repeated, during the search, and both with the smallest plan so far.
        for executions in [1, 4, REPLAYS as u64 + 1, REPLAYS as u64 + 9] {
            let simulator = Simulator { targets: &targets, threads: 1, run_timeout: None };
            let interrupt = Interrupt::default();
            let deadline = Deadline::after(Duration::MAX, &interrupt);
            let (interrupt, left) = (Some(interrupt), AtomicU64::new(executions));
            let world = Interrupted { simulator, interrupt, left };
            let found = shrink(&plan, &kind, &world, &targets, &deadline, &mut |_| {});
            assert_eq!(world.left.into_inner(), 0);
            assert!(!found.minimal && found.execution.is_some());
        }
    }

    #[test]
    fn a_plan_is_not_called_minimal_if_its_world_broke_down() {
        let targets = crate::test_targets();
        let (plan, kind) = failing(&targets);
        let simulator = Simulator { targets: &targets, threads: 1, run_timeout: None };
        let world = Interrupted { simulator, interrupt: None, left: AtomicU64::new(4) };
        let deadline = Deadline::after(Duration::MAX, &Interrupt::default());
        let found = shrink(&plan, &kind, &world, &targets, &deadline, &mut |_| {});
        assert!(!found.minimal && found.execution.is_some());
    }

    /// A simulator that names boots, as exact runs do.
    struct Booting<'a>(Simulator<'a>);

    impl World for Booting<'_> {
        fn kind(&self) -> WorldKind {
            WorldKind::Exact
        }

        fn jobs(&self) -> usize {
            1
        }

        fn complete(&self, plan: Plan) -> Plan {
            Plan { boot: Some(Boot::of(&plan)), ..plan }
        }

        fn execute(&self, batch: &dyn Batch) {
            self.0.execute(batch);
        }

        fn record(&self, _: &Plan, execution: Recorded) -> Recorded {
            execution
        }
    }

    #[test]
    fn every_smaller_plan_has_the_boot_of_the_original() {
        let targets = crate::test_targets();
        let (plan, kind) = failing(&targets);
        let world = Booting(Simulator { targets: &targets, threads: 1, run_timeout: None });
        let (boot, deadline) =
            (Some(Boot::of(&plan)), Deadline::after(Duration::MAX, &Interrupt::default()));
        let found =
            shrink(&plan, &kind, &world, &targets, &deadline, &mut |it| assert_eq!(it.boot, boot));
        assert!(found.plan.script.len() < plan.script.len());
        assert_eq!(found.plan.boot, boot);
    }

    #[test]
    fn an_exact_run_shrinks_alike_on_any_number_of_cpus_until_its_trials_are_used_up() {
        let targets = crate::test_targets();
        let text = "target: { name: raft, mutant: answer-before-commit }\nnodes: 3\nrate: 20/s\nfaults: [partition: {}]";
        let plan = draw::plan(&load("w.yaml", text, &targets).unwrap(), 3);
        let kind = ViolationKind::any(crate::plan::Property::LINEARIZABLE);
        let [one, many] = [1, 7].map(|threads| {
            let world = Booting(Simulator { targets: &targets, threads, run_timeout: None });
            let deadline = Deadline::for_shrinking(&world, &Interrupt::default());
            let found = shrink(&plan, &kind, &world, &targets, &deadline, &mut |_| {});
            assert!(!found.minimal && !found.is_out_of_time && found.trials >= 40);
            (found.trials, found.plan)
        });
        assert_eq!(one, many);
    }

    /// Raft that claims to need three nodes.
    struct Trio;

    impl Target for Trio {
        fn name(&self) -> &'static str {
            "trio"
        }

        fn about(&self) -> &'static str {
            "needs three nodes"
        }

        fn min_nodes(&self) -> u16 {
            3
        }

        fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
            assert!(config.nodes.len() >= 3, "too few nodes");
            chaos_raft::Raft.node(config)
        }
    }

    #[test]
    fn no_cluster_is_smaller_than_its_target_allows() {
        let targets = crate::test_targets().with(&[&Trio]);
        let load = |nodes| load("w.yaml", &format!("target: trio\nnodes: {nodes}\n"), &targets);
        let refused = load(1).unwrap_err().to_string();
        assert!(refused.contains("`trio` needs at least 3 nodes, found 1"), "{refused}");
        let plan = draw::plan(&load(5).unwrap(), 1);
        let world = Simulator { targets: &targets, threads: 2, run_timeout: None };
        let trials = Trials { world: &world, targets: &targets, stop: &|| false };
        let sized = |index: usize| {
            let (clients, faults) = (Vec::new(), Vec::new());
            Plan { nodes: [1, 2, 3, 5][index], clients, faults, ..plan.clone() }
        };
        let found = trials.first(4, &sized, &|plan, _| Some(plan.nodes));
        assert_eq!(found.map(|found| (found.index, found.what)), Some((2, 3)));
    }
}
