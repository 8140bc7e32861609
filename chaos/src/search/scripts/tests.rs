//! The simulator executes these plans, because it is quick.

use super::{Family, Scripts};
use crate::check::{Reactions, Status, check, foremost};
use crate::facts::Recorded;
use crate::plan::script::Act;
use crate::plan::{Overtime, Plan, Size};
use crate::shrink::{Deadline, Interrupt, shrink};
use crate::workload::{Workload, load};
use crate::world::WorldKind;
use crate::world::sim::{Simulator, execute};
use chaos_checker::Budget;
use chaos_node::{Nanos, Profile};
use chaos_property::{ScriptEnd, Timeline};
use std::collections::BTreeSet;
use std::time::Duration;

const RAFT: &str = "target: raft\nnodes: 3";

fn workload(text: &str) -> Workload {
    load("w", text, &crate::test_targets()).unwrap()
}

fn plan(workload: &Workload, world: WorldKind, family: Family, turn: u64, seed: u64) -> Plan {
    Scripts { workload, world, points: &[] }.plan(family, turn, seed).unwrap()
}

fn plans(workload: &Workload, count: u64) -> Vec<Plan> {
    let world = WorldKind::Processes;
    let [has_deck, has_churn] =
        [Family::Deck, Family::Churn].map(|family| family.applies(workload, world));
    let plan = |seed: u64| {
        let family = if has_churn && seed.is_multiple_of(2) { Family::Churn } else { Family::Deck };
        plan(workload, world, family, seed / 2, seed)
    };
    if has_deck || has_churn { (0..count).map(plan).collect() } else { Vec::new() }
}

fn run(plan: &Plan) -> Recorded {
    plan.check(&crate::test_targets()).unwrap();
    execute(plan, &crate::test_targets())
}

#[test]
fn a_correct_raft_reacts_to_all_sequences_and_is_valid() {
    let workload = workload("target: raft\nnodes: [1, 3, 5]\ndefault_faults: thorough");
    for plan in plans(&workload, 40)
        .into_iter()
        .chain(plans(&self::workload(&format!("{RAFT}\nrate: [2/s, 150/s]")), 80))
    {
        let execution = run(&plan);
        let outcomes = check(&plan, &execution, &Budget::default());
        assert_eq!(Status::of(&outcomes), Status::Valid, "seed {}: {outcomes:?}", plan.id.seed);
        assert_eq!(execution.script, Some(ScriptEnd::Passed), "seed {}", plan.id.seed);
        let stored: Plan = serde_json::from_str(&serde_json::to_string(&plan).unwrap()).unwrap();
        assert_eq!(run(&stored).trace_hash, execution.trace_hash);
    }
}

#[test]
fn the_number_of_failovers_does_not_depend_on_the_election_timeout() {
    for timeout in ["150ms", "2s"] {
        let text = format!(
            "target: {{ name: raft, options: {{ election_timeout: {timeout} }} }}\nnodes: 3"
        );
        let plan = &plans(&workload(&text), 1)[0];
        let execution = run(plan);
        let reactions = Reactions::of(plan, &execution, &Timeline::of(&execution));
        assert!(reactions.failovers >= 4 && reactions.catch_ups >= 3, "{timeout}: {reactions:?}");
    }
}

#[test]
fn a_pair_without_failover_ends_its_sequences_and_is_valid() {
    let plan = &plans(&workload("target: raft\nnodes: 2"), 1)[0];
    let execution = run(plan);
    assert!(
        crate::check::missed_reaction(plan, &execution)
            .unwrap()
            .contains("expected a leader among")
    );
    assert_eq!(Status::of(&check(plan, &execution, &Budget::default())), Status::Valid);
}

#[test]
fn what_a_workload_states_is_kept() {
    let plans = |keys: &str| plans(&workload(&format!("{RAFT}\n{keys}")), 8);
    for keys in [
        "duration: 3s",
        "calm: 1s",
        "checks: [stability]",
        "operations: { get: 1 }",
        "swarm: false",
    ] {
        assert!(plans(keys).is_empty(), "{keys}");
    }
    for keys in ["lasts: 1s", "every: 1s", "when: election", "victims: [n1]"] {
        assert!(plans(&format!("faults: [kill: {{ {keys} }}]")).is_empty(), "{keys}");
    }
    let stated =
        plans("faults: [pause: {}]\nkeys: 2\nrate: 5/s\noperations: { append: 1, get: 1 }");
    assert_eq!(stated.len(), 8);
    for plan in stated {
        assert!(
            plan.all_faults().all(|fault| fault.kind() == "pause")
                && plan.load.final_reads.len() == 2
        );
        let names: BTreeSet<_> = plan.operations().map(|it| &*it.op.f).collect();
        assert_eq!(names, ["append", "get"].into());
        let time: Nanos = plan.operations().map(|it| it.at).sum();
        assert!(time / plan.operations().count() as u64 >= Nanos::from_millis(180));
    }
}

#[test]
fn a_drill_that_is_not_promised_needs_its_control() {
    let plain = workload(RAFT);
    let overtime = Some(Overtime { limit: Overtime::LIMIT, has_deadline: false });
    let server = Workload { overtime, profile: Profile { spare: None, ..plain.profile }, ..plain };
    let is_drill = |act: &Act| matches!(act, Act::Drill { .. });
    let with_drill = |workload| {
        plans(workload, 8).into_iter().find(|it| it.script().iter().any(|it| is_drill(&it.act)))
    };
    let plan = with_drill(&server).unwrap();
    assert!(run(&plan).phases.drilled.is_some());
    assert_eq!(run(&plan.with_duration(Nanos::from_millis(1))).phases.drilled, None);
    let declined = Workload { drill: Some(false), ..server.clone() };
    assert!(with_drill(&declined).is_none());
}

/// The minimized first failure of a Raft with stale reads.
fn counterexample(family: Family) -> Plan {
    let (targets, mut workload) =
        (crate::test_targets(), workload(&format!("{RAFT}\nchecks: [linearizable]")));
    workload.target.mutant = Some("deposed-leader-read".to_owned());
    let failure =
        |plan| Some((foremost(&check(&plan, &run(&plan), &Budget::default()))?.kind(), plan));
    let (kind, plan) = (0..20)
        .map(|turn| plan(&workload, WorldKind::Processes, family, turn, turn))
        .find_map(failure)
        .unwrap();
    let world = Simulator { targets: &targets, threads: 1, run_timeout: None };
    let deadline = Deadline::after(Duration::MAX, &Interrupt::default());
    shrink(&plan, &kind, &world, &targets, &deadline, &mut |_| {}).plan
}

/// A read must follow an election within a millisecond, which only a step that waits can ensure.
#[test]
fn churn_shrinks_to_a_few_steps() {
    let found = counterexample(Family::Churn);
    assert!(found.script().len() <= 6 && found.operations().count() <= 3, "{}", Size::of(&found));
}

#[test]
fn a_failure_shrinks_to_a_short_timetable() {
    let found = counterexample(Family::Deck);
    assert!(found.script().is_empty() && Size::of(&found).is_readable(), "{}", Size::of(&found));
}

#[test]
fn a_timetable_has_the_faults_of_its_churn_with_their_scaled_delays() {
    let faults = |execution: &Recorded| -> BTreeSet<String> {
        let injected =
            crate::faults::before_drill(execution).iter().filter(|fault| fault.applied.is_some());
        injected.map(|fault| fault.what.clone()).collect()
    };
    let mut delays = 0;
    for plan in
        plans(&workload(&format!("{RAFT}\nchecks: [election-safety]")), 12).iter().step_by(2)
    {
        let execution = run(plan);
        delays += execution.faults.iter().filter(|fault| fault.kind == "slow-link").count();
        assert_eq!(faults(&run(&plan.as_executed(&execution))), faults(&execution));
    }
    assert!(delays > 0);
}

#[test]
fn churn_slows_down_no_leader_that_must_stay_available() {
    for (check, expected) in [("election-safety", true), ("availability", false)] {
        let workload = workload(&format!("target: raft\nchecks: [{check}]"));
        let mut plans =
            (0..20).map(|turn| plan(&workload, WorldKind::Sim, Family::Churn, turn, turn));
        assert_eq!(
            plans.any(|plan| plan.all_faults().any(|fault| fault.kind() == "slow-link")),
            expected
        );
    }
}
