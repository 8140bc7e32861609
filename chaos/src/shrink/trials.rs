//! Tries plans in a [`World`], until one of them fails.
//!
//! On real processes the kernel schedules: a plan that fails may pass the next time, and a plan that
//! hardly ever fails may do so once by chance. Following such a chance would lead to a plan that cannot
//! be reproduced. So it is measured how often the original plan fails. Each candidate is tried as
//! often as such a plan needs to fail almost certainly, and is accepted only if it fails **again** when
//! it is tried as often once more.

use super::Deadline;
use super::{Failure, Oracle, Shrinker, reseeded, witness};
use crate::check::{Verdict, Violation, ViolationKind, check};
use crate::plan::{Boot, Plan, Property, Size};
use crate::targets::Targets;
use crate::world::{Batch, World};
use chaos_checker::Budget;
use chaos_node::Nanos;
use chaos_property::Execution;
use serde::{Deserialize, Serialize};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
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

/// The most configurations that the check of a candidate may explore. A candidate that needs more is not
/// simple enough.
const MAX_CONFIGURATIONS: usize = 200_000;

/// How many of several executions of a plan failed in the same way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replays {
    pub failed: usize,
    pub of: usize,
}

/// A smaller plan that fails in the same way.
pub struct Shrunk {
    pub plan: Plan,
    /// An execution of the plan that shows the violation. None if the original never failed again.
    pub execution: Option<Execution>,
    /// How often the plan failed when it was repeated. None in the simulator, where it always fails, and
    /// if there was no time.
    pub replays: Option<Replays>,
    /// How many plans were executed to find it.
    pub trials: u64,
    /// Whether nothing more can be removed; otherwise the time was over.
    pub minimal: bool,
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
    let (began, plan) = (Instant::now(), &world.complete(plan.clone()));
    let (replays, failing) = replays(plan, kind, world, targets, deadline, ENOUGH);
    let Some((execution, seen)) = failing else {
        let (plan, replays) = (plan.clone(), Some(replays));
        return Shrunk { plan, execution: None, replays, trials: 0, minimal: false };
    };
    // One lost write shows as a stale or as an impossible value, by the operations around it. Slow worlds have
    // no time to keep that.
    let is_loose = !world.kind().is_quick() && kind.property() == Some(Property::LINEARIZABLE);
    let kind = if is_loose { &ViolationKind::any(Property::LINEARIZABLE) } else { kind };
    // Measuring the result will take as long again.
    let search = match world.kind().is_deterministic() {
        true => deadline.for_cost(began.elapsed()),
        false => deadline.earlier(began.elapsed()),
    };
    let is_small = AtomicBool::new(false);
    let is_enough = || is_small.load(Ordering::Relaxed) && search.is_enough();
    let expired = || search.is_over() || is_enough() || world.breakdown().is_some();
    let progress = &mut |plan: &Plan| {
        is_small.store(Size::of(plan).is_readable(), Ordering::Relaxed);
        progress(plan);
    };
    let budget = Budget { expired: &expired, ..Budget::default() };
    let evidence =
        violation(plan, &execution, kind, &budget).map(|it| it.evidence).unwrap_or_default();
    let cuts = witness::candidates(plan, &execution, &evidence);
    let candidates = Candidates {
        trials: Trials { world, targets, stop: &expired },
        kind,
        tries: tries(replays),
        failing: Mutex::new(execution),
    };
    let cut = candidates.first(cuts.len(), &|index| cuts[index].clone());
    let (start, seen) = cut.map_or((plan, seen), |cut| (&cuts[cut.index], cut.seen));
    progress(start);
    let promised = kind.property() == Some(Property::SCRIPT);
    let shrinker = Shrinker {
        oracle: &candidates,
        expired: &expired,
        seen,
        progress,
        promised,
        is_quick: world.kind().is_quick(),
    };
    let found = super::search(start, shrinker);
    let replays = match (world.kind().is_deterministic(), found.plan == *plan) {
        (true, _) => None,
        (false, true) => Some(replays),
        (false, false) => Some(measure(&found.plan, kind, world, targets, deadline)),
    };
    Shrunk {
        plan: found.plan,
        execution: Some(candidates.failing.into_inner().unwrap_or_else(PoisonError::into_inner)),
        replays: replays.filter(|replays| replays.of > 0),
        trials: found.trials,
        minimal: found.minimal,
    }
}

/// The plan with another seed, so that it shows a violation of this kind. None if no seed does in time.
pub fn another_seed(
    plan: &Plan,
    kind: &ViolationKind,
    world: &dyn World,
    targets: &Targets,
    deadline: &Deadline,
) -> Option<Plan> {
    let stop = || deadline.is_over();
    let budget = Budget { expired: &stop, ..Budget::default() };
    let plan = &world.complete(plan.clone());
    let reseeded = |index: usize| {
        let seed = reseeded(plan.seed, 0, index - index % SEEDS_OF_BOOT);
        let boot = plan.boot.clone().map(|boot| Boot { seed, ..boot });
        Plan { seed: reseeded(plan.seed, 0, index), boot, ..plan.clone() }
    };
    let fails = |plan: &Plan, execution: &Execution| seen(plan, execution, kind, &budget);
    let found = Trials { world, targets, stop: &stop }.first(MOST_SEEDS, &reseeded, &fails)?;
    Some(reseeded(found.index))
}

/// Measures how often a plan shows a violation of this kind.
pub fn measure(
    plan: &Plan,
    kind: &ViolationKind,
    world: &dyn World,
    targets: &Targets,
    deadline: &Deadline,
) -> Replays {
    replays(plan, kind, world, targets, deadline, REPLAYS).0
}

/// Measures how often a plan fails, and returns an execution that does, with the time when the violation
/// was visible. Stops after `enough` failures. One execution suffices in the simulator.
fn replays(
    plan: &Plan,
    kind: &ViolationKind,
    world: &dyn World,
    targets: &Targets,
    deadline: &Deadline,
    enough: usize,
) -> (Replays, Option<(Execution, Nanos)>) {
    let (failed, of) = (AtomicUsize::new(0), AtomicUsize::new(0));
    let failing = Mutex::new(None);
    let stop = || deadline.is_over();
    let count = if world.kind().is_deterministic() { 1 } else { REPLAYS };
    Trials { world, targets, stop: &stop }.first(count, &|_| plan.clone(), &|plan, execution| {
        let seen = seen(plan, execution, kind, &Budget { expired: &stop, ..Budget::default() });
        let mut failures = 0;
        if let Some(seen) = seen {
            failures = failed.fetch_add(1, Ordering::Relaxed) + 1;
            let mut failing = failing.lock().unwrap_or_else(PoisonError::into_inner);
            failing.get_or_insert_with(|| (execution.clone(), seen));
        }
        if seen.is_some() || execution.trouble.is_none() {
            of.fetch_add(1, Ordering::Relaxed);
        }
        (failures >= enough).then_some(())
    });
    let replays = Replays { failed: failed.into_inner(), of: of.into_inner() };
    (replays, failing.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// How many tries a plan needs to fail at least once with a probability of 90 %.
fn tries(replays: Replays) -> usize {
    let (of, passes) = (replays.of as u64, (replays.of - replays.failed) as u64);
    let surely = |tries: &u32| 10 * passes.pow(*tries) <= of.pow(*tries);
    (1..MAX_TRIES as u32).find(surely).map_or(MAX_TRIES, |tries| tries as usize)
}

/// When a violation of this kind was visible in an execution, in the plan's time. None if there is
/// none. Other properties are not checked.
fn seen(
    plan: &Plan,
    execution: &Execution,
    kind: &ViolationKind,
    budget: &Budget<'_>,
) -> Option<Nanos> {
    let violation = violation(plan, execution, kind, budget)?;
    let ready = execution.phases.ready.unwrap_or_default();
    let time = violation.time.map(|time| time.saturating_sub(ready));
    Some(time.map_or(plan.duration, |time| time.min(plan.duration)))
}

fn violation(
    plan: &Plan,
    execution: &Execution,
    kind: &ViolationKind,
    budget: &Budget<'_>,
) -> Option<Violation> {
    let judged = Plan { checks: vec![kind.property()?], ..plan.clone() };
    check(&judged, execution, budget).into_iter().find_map(|outcome| match outcome.verdict {
        Verdict::Invalid(violation) if kind.matches(&violation.kind()) => Some(*violation),
        _ => None,
    })
}

/// Candidates of a search, tried in a world.
struct Candidates<'a> {
    trials: Trials<'a>,
    kind: &'a ViolationKind,
    tries: usize,
    /// The execution of the last plan that failed.
    failing: Mutex<Execution>,
}

impl Oracle for Candidates<'_> {
    fn first(&self, count: usize, plan: &(dyn Fn(usize) -> Plan + Sync)) -> Option<Failure> {
        let mut from = 0;
        while from < count {
            let mut found = self.once(count - from, &|index| plan(from + index))?;
            let index = from + found.index;
            if !self.trials.world.kind().is_deterministic() {
                let Some(again) = self.once(1, &|_| plan(index)) else {
                    from = index + 1;
                    continue;
                };
                found = again;
            }
            *self.failing.lock().unwrap_or_else(PoisonError::into_inner) = found.execution;
            return Some(Failure { index, seen: found.what });
        }
        None
    }
}

impl Candidates<'_> {
    /// The first plan that fails in one of its tries.
    fn once(&self, count: usize, plan: &(dyn Fn(usize) -> Plan + Sync)) -> Option<Found<Nanos>> {
        let budget = Budget {
            configurations: MAX_CONFIGURATIONS,
            expired: self.trials.stop,
            ..Budget::default()
        };
        let fails = |plan: &Plan, execution: &Execution| seen(plan, execution, self.kind, &budget);
        let nth = |trial: usize| plan(trial / self.tries);
        let found = self.trials.first(count * self.tries, &nth, &fails)?;
        Some(Found { index: found.index / self.tries, ..found })
    }
}

/// A world to try plans in, and a closure that ends the work.
#[derive(Clone, Copy)]
pub struct Trials<'a> {
    pub world: &'a dyn World,
    pub targets: &'a Targets,
    pub stop: &'a (dyn Fn() -> bool + Sync),
}

/// The first execution in which something was found.
pub struct Found<T> {
    /// The number of its plan.
    pub index: usize,
    pub execution: Execution,
    pub what: T,
}

/// What is looked for in an execution of a plan.
type Judge<'a, T> = dyn Fn(&Plan, &Execution) -> Option<T> + Sync + 'a;

impl Trials<'_> {
    /// Executes `count` plans until `judge` finds something. Returns the first finding in the order of
    /// the plans, not of time, so that the result does not depend on the number of threads.
    pub fn first<T: Send>(
        &self,
        count: usize,
        plan: &(dyn Fn(usize) -> Plan + Sync),
        judge: &Judge<'_, T>,
    ) -> Option<Found<T>> {
        let (next, end, found) = (AtomicUsize::new(0), AtomicUsize::new(count), Mutex::new(None));
        let batch = FirstOf { trials: self, plan, judge, next, end, found };
        self.world.execute(&batch);
        batch.found.into_inner().unwrap_or_else(PoisonError::into_inner)
    }
}

struct FirstOf<'a, T> {
    trials: &'a Trials<'a>,
    plan: &'a (dyn Fn(usize) -> Plan + Sync),
    judge: &'a Judge<'a, T>,
    next: AtomicUsize,
    /// Plans from here on are no longer of interest.
    end: AtomicUsize,
    found: Mutex<Option<Found<T>>>,
}

impl<T: Send> Batch for FirstOf<'_, T> {
    fn next(&self) -> Option<(usize, Plan)> {
        loop {
            let index = self.next.fetch_add(1, Ordering::Relaxed);
            if self.is_cancelled(index) {
                return None;
            }
            let plan = (self.plan)(index);
            // A target may refuse a smaller cluster.
            if plan.check(self.trials.targets).is_ok() {
                return Some((index, plan));
            }
        }
    }

    fn is_cancelled(&self, index: usize) -> bool {
        index >= self.end.load(Ordering::Relaxed) || (self.trials.stop)()
    }

    fn ended(&self, index: usize, plan: Plan, execution: Execution) {
        let Some(what) = (self.judge)(&plan, &execution) else { return };
        let mut found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        if self.end.fetch_min(index, Ordering::Relaxed) > index {
            *found = Some(Found { index, execution, what });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Deadline, Interrupt};
    use super::{MAX_TRIES, REPLAYS, Replays, Trials, shrink, tries};
    use crate::check::{ViolationKind, check, foremost};
    use crate::plan::{Boot, Plan};
    use crate::targets::Targets;
    use crate::workload::{draw, load};
    use crate::world::sim::Simulator;
    use crate::world::{Batch, World, WorldKind};
    use chaos_checker::Budget;
    use chaos_node::{ConfigError, Node, NodeConfig, Target};
    use chaos_property::Execution;
    use std::sync::atomic::{AtomicU64, Ordering};
    use std::time::Duration;

    #[test]
    fn plans_that_fail_seldom_are_tried_more_often() {
        let of_ten = |failed| tries(Replays { failed, of: REPLAYS });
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

        fn record(&self, _: &Plan, execution: Execution) -> Execution {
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

        fn ended(&self, number: usize, plan: Plan, execution: Execution) {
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
        let targets = Targets::own();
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
        let targets = Targets::own();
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

        fn record(&self, _: &Plan, execution: Execution) -> Execution {
            execution
        }
    }

    #[test]
    fn every_smaller_plan_has_the_boot_of_the_original() {
        let targets = Targets::own();
        let (plan, kind) = failing(&targets);
        let world = Booting(Simulator { targets: &targets, threads: 1, run_timeout: None });
        let (boot, deadline) =
            (Some(Boot::of(&plan)), Deadline::after(Duration::MAX, &Interrupt::default()));
        let found =
            shrink(&plan, &kind, &world, &targets, &deadline, &mut |it| assert_eq!(it.boot, boot));
        assert!(found.plan.script.len() < plan.script.len());
        assert_eq!(found.plan.boot, boot);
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
        let targets = Targets::own().with(&[&Trio]);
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
