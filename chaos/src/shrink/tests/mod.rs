pub(super) mod worlds;

use super::failed::Failed;
use super::shrinker::{Oracle, Shrinker};
use super::{Deadline, Interrupt, Shrunk, passes};
use crate::facts::Recorded;
use crate::faults::Fault;
use crate::faults::links::Links;
use crate::plan::script::{Act, ScriptStep};
use crate::plan::{Plan, Size};
use crate::workload::{draw, load};
use crate::world::{Batch, World, WorldKind};
use chaos_node::Nanos;
use chaos_property::Evidence;
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

/// A world that executes nothing, so that a function of the plan decides whether it fails.
#[derive(Clone, Copy)]
pub(super) struct Stub {
    kind: WorldKind,
    threads: usize,
    trials: usize,
}

impl Default for Stub {
    fn default() -> Stub {
        Stub { kind: WorldKind::Sim, threads: 1, trials: usize::MAX }
    }
}

impl Stub {
    /// `fails` returns the time of the violation.
    pub(super) fn run(
        &self,
        plan: &Plan,
        fails: &(dyn Fn(&Plan) -> Option<Nanos> + Sync),
        passes: impl FnOnce(&mut Shrinker<'_>) -> bool,
    ) -> Shrunk {
        let evidence =
            |plan: &Plan| Some(Evidence { time: Some(fails(plan)?), ..Evidence::default() });
        let mut deadline = Deadline::after(Duration::MAX, &Interrupt::default());
        deadline.work = crate::experiment::WorkBudget::new(self.trials as u64);
        let oracle = Oracle {
            world: self,
            targets: &crate::test_targets(),
            deadline: &deadline,
            judge: &|plan, _, _| evidence(plan),
            repeats: 1,
            is_timed: false,
            overtime: Nanos::MAX,
        };
        let failed =
            Failed { execution: Recorded::default(), evidence: evidence(plan).expect("it fails") };
        let progress = &mut |_: &Plan, _: &crate::facts::Recorded| {};
        let mut shrinker = Shrinker::new(plan.clone(), failed, oracle, progress);
        let minimal = passes(&mut shrinker);
        shrinker.finish(minimal).unwrap()
    }

    fn shrink(&self, plan: &Plan, fails: impl Fn(&Plan) -> bool + Sync) -> Shrunk {
        self.run(plan, &|plan| fails(plan).then_some(plan.schedule.duration), |shrinker| {
            passes::run(shrinker, false)
        })
    }
}

impl World for Stub {
    fn kind(&self) -> WorldKind {
        self.kind
    }

    fn jobs(&self) -> usize {
        self.threads
    }

    fn execute(&self, batch: &dyn Batch) {
        let work = || {
            while let Some((number, plan)) = batch.next() {
                batch.ended(number, plan, Recorded::default());
            }
        };
        thread::scope(|scope| {
            (1..self.threads).for_each(|_| drop(scope.spawn(work)));
            work();
        });
    }

    fn record(&self, _: &Plan, execution: Recorded) -> Recorded {
        execution
    }
}

pub(super) fn plan(seed: u64) -> Plan {
    let text = "target: raft\nduration: 2s\nrate: 60/s\nswarm: false";
    draw::plan(&load("w.yaml", text, &crate::test_targets()).unwrap(), seed)
}

fn shrunk(plan: &Plan, fails: impl Fn(&Plan) -> bool + Sync) -> Shrunk {
    Stub::default().shrink(plan, fails)
}

fn values(plan: &Plan) -> BTreeSet<String> {
    let operations = plan.load.clients.iter().flat_map(|client| &client.operations);
    operations.map(|operation| operation.op.value.to_string()).collect()
}

fn count(plan: &Plan, kind: &str) -> usize {
    plan.faults().iter().filter(|fault| fault.fault.kind() == kind).count()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn exactly_the_needed_parts_are_left(seed in 0_u64..1000, picks in prop::collection::vec(any::<prop::sample::Index>(), 1..4)) {
        let plan = plan(seed);
        let written: Vec<String> = values(&plan).into_iter().filter(|value| value != "nil").collect();
        let needed: BTreeSet<String> = picks.iter().map(|pick| pick.get(&written).clone()).collect();
        let fails = |plan: &Plan| {
            plan.check(&crate::test_targets()).expect("every candidate can be executed");
            needed.is_subset(&values(plan)) && count(plan, "kill") >= 1 && count(plan, "partition") >= 1
        };
        let Shrunk { plan: least, minimal, .. } = shrunk(&plan, fails);
        prop_assert!(minimal && fails(&least));
        let size = Size::of(&least);
        prop_assert_eq!((size.operations, size.faults), (needed.len(), 2));
        prop_assert_eq!((size.clients, least.load.final_reads.len()), (1, 1));
        prop_assert!(size.duration <= plan.schedule.duration);
    }

    #[test]
    fn any_number_of_threads_finds_the_same_plan(seed in 0_u64..1000) {
        let whole = plan(seed);
        // Whether a plan fails depends on everything in it, even the seed.
        let fails = |plan: &Plan| {
            let weight = plan.id.seed + plan.faults().iter().map(|fault| fault.draw % 97).sum::<u64>()
                + values(plan).len() as u64;
            plan == &whole || (weight.is_multiple_of(5) && count(plan, "pause") > 0)
        };
        let alone = shrunk(&whole, fails);
        for threads in [2, 3] {
            let parallel = Stub { threads, ..Stub::default() }.shrink(&whole, fails);
            prop_assert_eq!((&parallel.plan, &parallel.passes), (&alone.plan, &alone.passes));
        }
        prop_assert!(fails(&alone.plan) && alone.minimal);
        for fault in 0..alone.plan.faults().len() {
            let mut faults = alone.plan.faults().to_vec();
faults.remove(fault);
let less = alone.plan.clone().with_faults(faults);
            prop_assert!(!fails(&less));
        }
    }
}

#[test]
fn other_seeds_are_tried_if_a_race_is_lost() {
    let plan = plan(1);
    let lucky = |plan: &Plan| plan.id.seed.is_multiple_of(7) || plan.faults().len() > 3;
    let least = shrunk(&plan, lucky).plan;
    assert_eq!(least.faults().len(), 0, "one seed in seven fails without any fault");
}

#[test]
fn faults_become_milder_and_nodes_fewer() {
    let plan = plan(3);
    let fails = |plan: &Plan| count(plan, "links") > 0 && plan.nodes >= 3;
    let least = shrunk(&plan, fails).plan;
    assert_eq!(least.nodes, 3);
    let Fault::Links(Links { params, .. }) = &least.faults()[0].fault else { panic!("{least:?}") };
    assert_eq!(params.to_string(), "perfect");
}

/// A script of nine steps. Only the third and the sixth matter.
fn script() -> Plan {
    let text = "target: raft\nnodes: 3\nsteps:\n  - await-leader: { within: 5s, as: first }\n  \
                - submit: { count: 8 }\n  - kill: { nodes: [first] }\n  - wait: 1s\n  \
                - start: { nodes: [first] }\n  - cut: { nodes: [n2] }\n  - wait: 1s\n  - heal\n  \
                - committed: 5s\n";
    draw::plan(&load("w.yaml", text, &crate::test_targets()).unwrap(), 1)
}

fn cuts(plan: &Plan) -> bool {
    plan.check(&crate::test_targets()).expect("every candidate can be executed");
    let is = |wanted: fn(&Act) -> bool| plan.script().iter().position(|step| wanted(&step.act));
    let kill = is(|act| matches!(act, Act::Kill { .. }));
    let cut = is(|act| matches!(act, Act::Cut { .. }));
    kill.is_some() && kill < cut
}

#[test]
fn unneeded_steps_are_removed() {
    let least = shrunk(&script(), cuts).plan;
    assert_eq!(least.script().len(), 2, "{:?}", least.script());
    assert_eq!(least.nodes, 3, "the script names n2");
}

#[test]
fn a_violated_script_keeps_its_steps_up_to_the_failure() {
    let fails = |plan: &Plan| cuts(plan).then_some(plan.schedule.duration);
    let least = Stub::default().run(&script(), &fails, |shrinker| passes::run(shrinker, true)).plan;
    assert_eq!(least.script(), &script().script()[..6]);
}

#[test]
fn no_pass_exceeds_the_trials_or_repeats_a_plan_that_passed() {
    for trials in [0, 1, 30, 100] {
        let (plan, passed, executed) = (plan(5), Mutex::new(Vec::new()), AtomicUsize::new(0));
        let found = Stub { kind: WorldKind::Exact, trials, threads: 1 }.shrink(&plan, |plan| {
            executed.fetch_add(1, Ordering::Relaxed);
            if count(plan, "kill") == 0 {
                assert!(!passed.lock().unwrap().contains(plan));
                passed.lock().unwrap().push(plan.clone());
            }
            count(plan, "kill") > 0
        });
        assert_eq!(found.passes.trials(), executed.into_inner() - 1);
        assert!(!found.minimal && found.passes.trials() <= trials);
        assert_eq!(found.plan.faults().len() == 1, trials >= 30);
    }
}

fn derived(acts: &[Act]) -> Plan {
    let script = acts.iter().map(|act| ScriptStep::new(0, act.clone())).collect();
    plan(1).with_script(script).with_faults(Vec::new()).with_clients(Vec::new())
}

#[test]
fn a_script_replaces_another_if_it_fails_more_often_or_is_shorter_and_fails_as_often() {
    let waits = |count| derived(&vec![Act::Wait { time: Nanos(1) }; count]);
    // Scripts of odd length fail only in their own schedule.
    let fails = |plan: &Plan| {
        (plan.script().len().is_multiple_of(2) || plan.id.seed == 1).then_some(Nanos::ZERO)
    };
    Stub { kind: WorldKind::Exact, ..Stub::default() }.run(&waits(5), &fails, |shrinker| {
        for (steps, is_accepted) in
            [(7, false), (3, true), (4, true), (6, false), (1, false), (2, true)]
        {
            assert_eq!(shrinker.first_of(&[waits(steps)]).is_some(), is_accepted, "{steps}");
        }
        true
    });
}

#[test]
fn a_loop_loses_rounds_and_steps_but_not_the_end_of_a_fault() {
    let pause = serde_json::json!({ "inject": { "fault": { "pause": { "victims": "n1" } }, "draw": 0, "name": "old" } });
    let round = [
        serde_json::from_value(pause).unwrap(),
        Act::Wait { time: Nanos(1) },
        Act::End { name: "old".into() },
    ];
    let whole = derived(&vec![&round[..]; 100].concat());
    let found = Stub { trials: 200, ..Stub::default() }
        .shrink(&whole, |plan| plan.all_faults().count() >= 25)
        .plan;
    assert_eq!(found.round(), [whole.script()[0].clone(), whole.script()[2].clone()]);
    assert_eq!(found.rounds(), Some(25));
}

#[test]
fn a_long_run_is_first_cut_to_a_short_part_that_ends_with_the_violation() {
    let text = "target: raft\nduration: 20s\nrate: 200/s\nswarm: false";
    let plan = draw::plan(&load("w.yaml", text, &crate::test_targets()).unwrap(), 1);
    let operations = plan.load.clients.iter().flat_map(|client| &client.operations);
    let puts = operations
        .filter(|operation| operation.at < plan.schedule.duration / 2 && operation.op.f == "put");
    let last = puts.max_by_key(|operation| operation.at).unwrap();
    let fails = |plan: &Plan| Some(plan.operations().find(|planned| planned.op == last.op)?.at);
    let found = Stub { trials: 6, ..Stub::default() }
        .run(&plan, &fails, |shrinker| passes::run(shrinker, false));
    assert!(Size::of(&found.plan).operations < 40, "{}", Size::of(&found.plan));
}

#[test]
fn unused_keys_go_at_once() {
    let text = "target: raft\nkeys: 5000\nhot_keys: 2\nrate: 4/s\nfaults: []";
    let plan = draw::plan(&load("w.yaml", text, &crate::test_targets()).unwrap(), 1);
    let needed = &plan.load.clients[0].operations[0].op;
    let fails = |plan: &Plan| {
        let mut operations = plan.load.clients.iter().flat_map(|client| &client.operations);
        operations.any(|it| it.op == *needed) && plan.load.final_reads.contains(&needed.key)
    };
    assert_eq!(
        Stub { kind: WorldKind::Exact, trials: 60, threads: 1 }
            .shrink(&plan, fails)
            .plan
            .load
            .final_reads,
        ["k1".into(), needed.key.clone()]
    );
}
