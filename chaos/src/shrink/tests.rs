use super::{Failure, Oracle, Shrinker, Smallest, Trials, search};
use crate::facts::Recorded;
use crate::faults::Fault;
use crate::faults::links::Links;
use crate::plan::script::Act;
use crate::plan::{Plan, Size};
use crate::workload::{draw, load};
use crate::world::{Batch, World, WorldKind};
use chaos_node::Nanos;
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

/// Tries one plan after the other.
struct OneByOne<F>(F);

impl<F: Fn(&Plan) -> bool> Oracle for OneByOne<F> {
    fn first(&self, count: usize, plan: &(dyn Fn(usize) -> Plan + Sync)) -> Option<Failure> {
        (0..count).find(|index| (self.0)(&plan(*index))).map(|index| failure(index, &plan(index)))
    }
}

/// Tries several plans at once, in a world that executes nothing.
struct Parallel<F> {
    threads: usize,
    fails: F,
}

impl<F: Fn(&Plan) -> bool + Sync> Oracle for Parallel<F> {
    fn first(&self, count: usize, plan: &(dyn Fn(usize) -> Plan + Sync)) -> Option<Failure> {
        let (world, targets) = (Threads(self.threads), crate::test_targets());
        let trials = Trials { world: &world, targets: &targets, stop: &|| false };
        let fails = |plan: &Plan, _: &Recorded| (self.fails)(plan).then_some(());
        trials.first(count, plan, &fails).map(|found| failure(found.index, &plan(found.index)))
    }
}

/// A failure at the end of the plan.
fn failure(index: usize, plan: &Plan) -> Failure {
    Failure { index, seen: plan.duration }
}

struct Threads(usize);

impl World for Threads {
    fn kind(&self) -> WorldKind {
        WorldKind::Sim
    }

    fn jobs(&self) -> usize {
        self.0
    }

    fn execute(&self, batch: &dyn Batch) {
        let work = || {
            while let Some((number, plan)) = batch.next() {
                batch.ended(number, plan, Recorded::default());
            }
        };
        thread::scope(|scope| (0..self.0).for_each(|_| drop(scope.spawn(work))));
    }

    fn record(&self, _: &Plan, execution: Recorded) -> Recorded {
        execution
    }
}

fn plan(seed: u64) -> Plan {
    let text = "target: raft\nduration: 2s\nrate: 60/s\nswarm: false";
    draw::plan(&load("w.yaml", text, &crate::test_targets()).unwrap(), seed)
}

fn shrunk(plan: &Plan, oracle: &dyn Oracle) -> Smallest {
    search(plan, shrinker(oracle, &mut |_| {}))
}

fn shrinker<'a>(oracle: &'a dyn Oracle, progress: &'a mut dyn FnMut(&Plan)) -> Shrinker<'a> {
    Shrinker {
        oracle,
        expired: &|| false,
        seen: Nanos::MAX,
        progress,
        promised: false,
        is_quick: true,
    }
}

fn values(plan: &Plan) -> BTreeSet<String> {
    let operations = plan.clients.iter().flat_map(|client| &client.operations);
    operations.map(|operation| operation.op.value.to_string()).collect()
}

fn count(plan: &Plan, kind: &str) -> usize {
    plan.faults.iter().filter(|fault| fault.fault.kind() == kind).count()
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
        let Smallest { plan: least, minimal, .. } = shrunk(&plan, &OneByOne(&fails));
        prop_assert!(minimal && fails(&least));
        let size = Size::of(&least);
        prop_assert_eq!((size.operations, size.faults), (needed.len(), 2));
        prop_assert_eq!((size.clients, least.final_reads.len()), (1, 1));
        prop_assert!(size.duration <= plan.duration);
    }

    #[test]
    fn any_number_of_threads_finds_the_same_plan(seed in 0_u64..1000) {
        let whole = plan(seed);
        // Whether a plan fails depends on everything in it, even the seed.
        let fails = |plan: &Plan| {
            let weight = plan.seed + plan.faults.iter().map(|fault| fault.draw % 97).sum::<u64>()
                + values(plan).len() as u64;
            plan == &whole || (weight.is_multiple_of(5) && count(plan, "pause") > 0)
        };
        let alone = shrunk(&whole, &OneByOne(&fails));
        for threads in [2, 3] {
            prop_assert_eq!(&shrunk(&whole, &Parallel { threads, fails }), &alone);
        }
        prop_assert!(fails(&alone.plan) && alone.minimal);
        for fault in 0..alone.plan.faults.len() {
            let mut less = alone.plan.clone();
            less.faults.remove(fault);
            prop_assert!(!fails(&less));
        }
    }
}

#[test]
fn other_seeds_are_tried_if_a_race_is_lost() {
    let plan = plan(1);
    let lucky = |plan: &Plan| plan.seed.is_multiple_of(7) || plan.faults.len() > 3;
    let least = shrunk(&plan, &OneByOne(|plan: &Plan| lucky(plan))).plan;
    assert_eq!(least.faults.len(), 0, "one seed in seven fails without any fault");
}

#[test]
fn faults_become_milder_and_nodes_fewer() {
    let plan = plan(3);
    let fails = |plan: &Plan| count(plan, "links") > 0 && plan.nodes >= 3;
    let least = shrunk(&plan, &OneByOne(fails)).plan;
    assert_eq!(least.nodes, 3);
    let Fault::Links(Links { params, .. }) = &least.faults[0].fault else { panic!("{least:?}") };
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
    let is = |wanted: fn(&Act) -> bool| plan.script.iter().position(|step| wanted(&step.act));
    let kill = is(|act| matches!(act, Act::Kill { .. }));
    let cut = is(|act| matches!(act, Act::Cut { .. }));
    kill.is_some() && kill < cut
}

#[test]
fn unneeded_steps_are_removed() {
    let least = shrunk(&script(), &OneByOne(cuts)).plan;
    assert_eq!(least.script.len(), 2, "{:?}", least.script);
    assert_eq!(least.nodes, 3, "the script names n2");
}

#[test]
fn a_violated_script_keeps_its_steps_up_to_the_failure() {
    let (oracle, progress) = (OneByOne(cuts), &mut |_: &Plan| {});
    let shrinker = Shrinker { promised: true, ..shrinker(&oracle, progress) };
    let least = search(&script(), shrinker).plan;
    assert_eq!(least.script, script().script[..6]);
}

#[test]
fn when_the_time_is_over_the_smallest_plan_so_far_is_returned() {
    let (plan, tried) = (plan(5), AtomicU64::new(0));
    let oracle = OneByOne(|plan: &Plan| {
        tried.fetch_add(1, Ordering::Relaxed);
        count(plan, "kill") > 0
    });
    let (expired, progress) = (|| tried.load(Ordering::Relaxed) >= 100, &mut |_: &Plan| {});
    let found = search(&plan, Shrinker { expired: &expired, ..shrinker(&oracle, progress) });
    assert!(!found.minimal);
    assert!(Size::of(&found.plan).operations < Size::of(&plan).operations);
    let (oracle, progress) =
        (OneByOne(|_: &Plan| true), &mut |_: &Plan| panic!("no time was left"));
    let late = Shrinker { expired: &|| true, ..shrinker(&oracle, progress) };
    assert_eq!(search(&plan, late).plan, plan);
}

/// Fails if the last operation of the first half is there, and tells when that is.
struct Late {
    needed: String,
    left: AtomicU64,
}

impl Oracle for Late {
    fn first(&self, count: usize, plan: &(dyn Fn(usize) -> Plan + Sync)) -> Option<Failure> {
        (0..count).find_map(|index| {
            self.left.fetch_sub(1, Ordering::Relaxed);
            let plan = plan(index);
            let mut operations = plan.clients.iter().flat_map(|client| &client.operations);
            let needed =
                operations.find(|operation| operation.op.value.to_string() == self.needed)?;
            Some(Failure { index, seen: needed.at })
        })
    }
}

#[test]
fn a_long_run_is_first_cut_to_a_short_part_that_ends_with_the_violation() {
    let text = "target: raft\nduration: 20s\nrate: 200/s\nswarm: false";
    let plan = draw::plan(&load("w.yaml", text, &crate::test_targets()).unwrap(), 1);
    let operations = plan.clients.iter().flat_map(|client| &client.operations);
    let puts =
        operations.filter(|operation| operation.at < plan.duration / 2 && operation.op.f == "put");
    let last = puts.max_by_key(|operation| operation.at).unwrap();
    let oracle = Late { needed: last.op.value.to_string(), left: AtomicU64::new(2) };
    let (expired, progress) = (|| oracle.left.load(Ordering::Relaxed) == 0, &mut |_: &Plan| {});
    let seen = last.at;
    let found = search(&plan, Shrinker { expired: &expired, seen, ..shrinker(&oracle, progress) });
    assert!(Size::of(&found.plan).operations < 40, "{}", Size::of(&found.plan));
}

/// The smallest plan that a slow world finds in this number of trials.
fn in_few_trials(plan: &Plan, most: u64, fails: impl Fn(&Plan) -> bool) -> Plan {
    let trials = AtomicU64::new(0);
    let oracle =
        OneByOne(|plan: &Plan| trials.fetch_add(1, Ordering::Relaxed) < most && fails(plan));
    let expired = &|| trials.load(Ordering::Relaxed) >= most;
    let (progress, seen) = (&mut |_: &Plan| {}, plan.duration);
    search(plan, Shrinker { expired, seen, is_quick: false, ..shrinker(&oracle, progress) }).plan
}

#[test]
fn unused_keys_go_at_once() {
    let text = "target: raft\nkeys: 5000\nhot_keys: 2\nrate: 4/s\nfaults: []";
    let plan = draw::plan(&load("w.yaml", text, &crate::test_targets()).unwrap(), 1);
    let needed = &plan.clients[0].operations[0].op;
    let fails = |plan: &Plan| {
        let mut operations = plan.clients.iter().flat_map(|client| &client.operations);
        operations.any(|it| it.op == *needed) && plan.final_reads.contains(&needed.key)
    };
    assert_eq!(in_few_trials(&plan, 20, fails).final_reads, ["k1".into(), needed.key.clone()]);
}
