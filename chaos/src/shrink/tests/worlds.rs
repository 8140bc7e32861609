//! Shrinking in worlds that are interrupted, break down, or have boots.

use crate::check::{ViolationKind, check, foremost};
use crate::experiment::Rate;
use crate::facts::Recorded;
use crate::plan::{Boot, Plan};
use crate::shrink::{Deadline, Interrupt, Trials, replays, shrink};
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
    let of_ten = |failed| replays::repeats(Rate { failed, of: 10 });
    assert_eq!((of_ten(10), of_ten(9), of_ten(8), of_ten(5)), (1, 1, 2, 4));
    assert_eq!((of_ten(1), of_ten(0)), (10, 10));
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
    let outcomes = check(&plan, &crate::world::sim::execute(&plan, targets), &Budget::default());
    let kind = foremost(&outcomes).expect("a violation").kind();
    (plan, kind)
}

#[test]
fn an_interrupt_stops_every_part_of_shrinking() {
    let targets = crate::test_targets();
    let (plan, kind) = failing(&targets);
    // While the original is repeated, during the search, and both with the smallest plan so far.
    for executions in [1, 4, 11, 19] {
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
pub(in crate::shrink) struct Booting<'a>(pub Simulator<'a>);

impl World for Booting<'_> {
    fn kind(&self) -> WorldKind {
        WorldKind::Exact
    }

    fn jobs(&self) -> usize {
        1
    }

    fn complete(&self, plan: Plan) -> Plan {
        plan.edited(|plan| plan.exact.boot = Some(Boot::of(plan)))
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
    let found = shrink(&plan, &kind, &world, &targets, &deadline, &mut |it| {
        assert_eq!(it.exact.boot, boot);
    });
    assert!(found.plan.script().len() < plan.script().len());
    assert_eq!(found.plan.exact.boot, boot);
}

#[test]
fn an_exact_run_shrinks_alike_on_any_number_of_cpus_until_its_work_is_used_up() {
    let targets = crate::test_targets();
    let text = "target: { name: raft, mutant: answer-before-commit }\nnodes: 3\nrate: 20/s\nfaults: [partition: {}]";
    let plan = draw::plan(&load("w.yaml", text, &targets).unwrap(), 3);
    let kind = ViolationKind::any(crate::plan::Property::LINEARIZABLE);
    let [one, many] = [1, 7].map(|threads| {
        let world = Booting(Simulator { targets: &targets, threads, run_timeout: None });
        let deadline = Deadline::for_shrinking(
            &world,
            &crate::experiment::WorkBudget::new(4000),
            &Interrupt::default(),
        )
        .minimizing();
        let found = shrink(&plan, &kind, &world, &targets, &deadline, &mut |_| {});
        assert!(!found.minimal && !found.is_out_of_time && found.passes.trials() >= 40);
        (found.passes.trials(), found.plan)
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
        plan.clone()
            .with_clients(clients)
            .with_faults(faults)
            .edited(|new| new.nodes = [1, 2, 3, 5][index])
    };
    let found = trials.first(4, &sized, &|plan, _| Some(plan.nodes));
    assert_eq!(found.map(|found| (found.index, found.what)), Some((2, 3)));
}
