use super::{Failed, search};
use crate::client::{Completion, Recorder};
use crate::faults::{View, no_limits};
use crate::nemesis::Nemesis;
use crate::plan::{Boot, Plan, PlannedOperation, Size};
use crate::shrink::identity;
use crate::workload::{draw, load};
use chaos_checker::EventType;
use chaos_node::{Nanos, NodeId, Observation, Rng, Role, Value};
use chaos_property::{Evidence, Execution, FaultRecord, Phases, Traced};
use std::cell::RefCell;
use std::collections::BTreeSet;

/// The oracle gives up after so many passes in a row, so that tests of irreducible failures are quick.
const MOST_PASSES: usize = 100;

/// About 800 operations and 30 faults.
fn plan(seed: u64) -> Plan {
    let text = "target: raft\nnodes: 3\nduration: 8s\nrate: 100/s\nkeys: 20\nswarm: false\nfaults:\n  \
                - kill: { victims: [one], every: 1s, lasts: 50ms }\n  \
                - disk: { kinds: [full, slow], victims: [one], every: 350ms, lasts: 100ms }";
    let plan = draw::plan(&load("w.yaml", text, &crate::test_targets()).unwrap(), seed);
    Plan { boot: Some(Boot::of(&plan)), drill: Vec::new(), tour: Vec::new(), ..plan }
}

/// Every operation succeeds at once, and every fault has an effect. Event `2 n` calls operation `n`.
fn execute(plan: &Plan) -> (Execution, Vec<&PlannedOperation>) {
    plan.check(&crate::test_targets()).expect("every candidate can be executed");
    let clients = plan.clients.iter().zip(0..);
    let mut operations: Vec<_> =
        clients.flat_map(|(it, client)| it.operations.iter().map(move |it| (client, it))).collect();
    operations.sort_by_key(|(_, operation)| operation.at);
    let mut recorder = Recorder::default();
    for (client, PlannedOperation { at, op, first, .. }) in &operations {
        let (kind, value, node) = (EventType::Ok, Value::Nil, first.unwrap_or(NodeId(1)));
        let done = Completion { kind, value, node, error: None, setback: None, remark: None };
        recorder.invoked(*at, *client, op);
        recorder.completed(*at, *client, op, &done);
    }
    let mut nemesis = Nemesis::new(plan, no_limits);
    while let Some(time) = nemesis.next() {
        nemesis.act(time, &View::default());
    }
    let effective = |record| FaultRecord { effect: Some(String::new()), ..record };
    let (ready, healed) = (Some(Nanos::ZERO), Some(plan.duration));
    let execution = Execution {
        history: recorder.into_history(),
        faults: nemesis.records().into_iter().map(effective).collect(),
        phases: Phases { ready, healed, recovered: healed, drilled: None, end: plan.duration },
        ..Execution::default()
    };
    (execution, operations.into_iter().map(|(_, operation)| operation).collect())
}

/// A log is torn if its disk is full during a write. A kill of that node then loses the next `writes` writes, and the
/// evidence names only the last of them.
fn torn_log(plan: &Plan, writes: usize) -> Option<Failed> {
    let (execution, operations) = execute(plan);
    let puts = || operations.iter().enumerate().filter(|(_, it)| it.op.f == "put");
    let of_kind = |what| execution.faults.iter().filter(move |it| it.what.starts_with(what));
    let lost = of_kind("disk: full").find_map(|full| {
        let (start, end) = (full.applied?, full.ended?);
        puts().find(|(_, it)| (start..end).contains(&it.at))?;
        let (lost, put) = puts().filter(|(_, it)| it.at >= end).nth(writes - 1)?;
        of_kind("kill").find(|it| it.victims == full.victims && it.applied > Some(put.at))?;
        Some(2 * lost as u64)
    })?;
    let (events, time) = (vec![lost, lost + 1], Some(plan.duration));
    Some(Failed {
        execution: execution.into(),
        evidence: Evidence { events, time, ..Evidence::default() },
    })
}

/// Whether a plan is one of about every `n`th, by chance.
fn is_lucky(plan: &Plan, n: u64) -> bool {
    Rng::stream(0, &identity(plan)).below(n) == 0
}

struct Outcome {
    plan: Plan,
    /// How many trials it took until the plan was readable.
    trials: Option<usize>,
}

/// Searches with an oracle that asks for `ahead` more plans than it tries, as threads do.
fn shrunk(
    plan: &Plan,
    failed: &Failed,
    ahead: usize,
    fails: &dyn Fn(&Plan) -> Option<Failed>,
) -> Outcome {
    let (tried, mut trials) = (RefCell::new(BTreeSet::new()), None);
    let first = |count: usize, nth: &(dyn Fn(usize) -> Plan + Sync)| {
        (0..count.min(MOST_PASSES)).find_map(|index| {
            nth((index + ahead).min(count - 1));
            assert!(tried.borrow_mut().insert(identity(&nth(index))), "a trial was repeated");
            Some((index, fails(&nth(index))?))
        })
    };
    let plan = search(plan, failed, &first, &mut |plan| {
        trials = trials.or(Size::of(plan).is_readable().then(|| tried.borrow().len()));
    });
    Outcome { plan, trials }
}

/// The trials until each of some torn logs is readable, in order, if only every `n`th candidate with the cause fails.
fn trials_for_torn_logs(n: u64) -> Vec<usize> {
    let failures = (1..).map(plan).filter_map(|plan| Some((torn_log(&plan, 1)?, plan)));
    let trials = failures.take(5).map(|(failed, plan)| {
        let fails = |plan: &Plan| torn_log(plan, 1).filter(|_| is_lucky(plan, n));
        let found = shrunk(&plan, &failed, 0, &fails);
        assert!(fails(&found.plan).is_some());
        found.trials.unwrap_or_else(|| panic!("seed {}: {}", plan.seed, Size::of(&found.plan)))
    });
    let mut trials: Vec<usize> = trials.collect();
    trials.sort_unstable();
    trials
}

#[test]
fn a_failure_with_many_faults_is_readable_after_few_trials() {
    let trials = trials_for_torn_logs(1);
    assert!(trials[2] <= 20 && trials[4] <= 40, "{trials:?}");
}

#[test]
fn a_failure_that_needs_luck_is_retried_until_it_is_readable() {
    let trials = trials_for_torn_logs(4);
    assert!(trials[2] <= 100 && trials[4] <= 200, "{trials:?}");
}

#[test]
fn a_failure_that_needs_many_operations_keeps_about_as_many() {
    let (plan, fails) = (plan(1), |plan: &Plan| torn_log(plan, 20));
    let found = shrunk(&plan, &fails(&plan).unwrap(), 0, &fails).plan;
    let size = Size::of(&found);
    assert!((21..=24).contains(&size.operations) && size.faults == 2, "{size}");
}

#[test]
fn plans_that_are_begun_ahead_change_nothing() {
    let (plan, fails) = (plan(2), |plan: &Plan| torn_log(plan, 1).filter(|_| is_lucky(plan, 2)));
    let failed = torn_log(&plan, 1).unwrap();
    assert_eq!(shrunk(&plan, &failed, 3, &fails).plan, shrunk(&plan, &failed, 0, &fails).plan);
}

#[test]
fn a_failure_of_few_boots_gets_another_boot() {
    let plan = plan(1);
    let fails = |it: &Plan| torn_log(it, if it.boot == plan.boot { 20 } else { 1 });
    let found = shrunk(&plan, &fails(&plan).unwrap(), 0, &fails);
    assert!(found.trials.is_some(), "{}", Size::of(&found.plan));
}

#[test]
fn a_failure_that_only_its_own_run_shows_is_cut_off_after_the_violation() {
    let (plan, seen) = (plan(1), Nanos::from_secs(1));
    let evidence = Evidence { time: Some(seen), ..Evidence::default() };
    let start = |plan: &Plan| {
        let operations = execute(plan).1.into_iter().filter(|it| it.at <= seen).cloned();
        (plan.seed, plan.noise.clone(), operations.collect::<Vec<_>>())
    };
    let fails = |it: &Plan| {
        (start(it) == start(&plan))
            .then(|| Failed { execution: execute(it).0.into(), evidence: evidence.clone() })
    };
    let found = shrunk(&plan, &fails(&plan).unwrap(), 0, &fails).plan;
    assert_eq!(Size::of(&found).operations, start(&plan).2.len());
}

#[test]
fn a_fault_that_hit_a_later_leader_hits_the_first_one_when_it_is_alone() {
    let plan = plan(1);
    let kills = || execute(&plan).0.faults.into_iter().filter(|it| it.kind == "kill");
    let kill = kills().rfind(|it| it.applied.is_some() && it.victims != [NodeId(1)]).unwrap();
    let evidence = Evidence { time: kill.applied, ..Evidence::default() };
    let mut failed = Failed { execution: execute(&plan).0.into(), evidence };
    let elected = |time, node, term| Traced {
        clock: time,
        time,
        node,
        observation: Observation::Role { role: Role::Leader, term },
    };
    failed.execution.trace =
        vec![elected(Nanos::ZERO, NodeId(1), 1), elected(Nanos(1), kill.victims[0], 2)];
    let victims = RefCell::new(Vec::new());
    let first = |_: usize, nth: &(dyn Fn(usize) -> Plan + Sync)| {
        let last = execute(&nth(0)).0.faults.into_iter().rfind(|it| it.kind == "kill");
        victims.replace(last.unwrap().victims);
        None
    };
    search(&plan, &failed, &first, &mut |_| {});
    assert_eq!(victims.into_inner(), [NodeId(1)]);
}
