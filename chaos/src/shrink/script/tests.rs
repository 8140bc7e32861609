use super::transfer::Transfer;
use super::*;
use crate::check::{Status, check, foremost};
use crate::plan::Size;
use crate::plan::script::ScriptStep;
use crate::search::simulated_patterns;
use crate::workload::{draw, load, steps_of};
use crate::world::sim::{Simulator, execute};
use crate::world::{Batch, World, WorldKind};
use chaos_checker::Budget;
use chaos_node::Nanos;

fn workload(mutant: &str, rest: &str) -> crate::workload::Workload {
    let text =
        format!("target: {{ name: raft, {mutant} }}\nnodes: 3\nchecks: [linearizable]\n{rest}");
    load("w.yaml", &text, &crate::test_targets()).unwrap_or_else(|error| panic!("{error}"))
}

/// The scripts for the first failures of these plans.
fn derived(plans: impl Iterator<Item = Plan>, threads: usize) -> Vec<Plan> {
    let targets = &crate::test_targets();
    let trials = Trials {
        world: &Simulator { targets, threads, run_timeout: None },
        targets,
        stop: &|| false,
    };
    let failures = plans.filter_map(|plan| {
        let execution = execute(&plan, targets);
        let goal = Goal::new(foremost(&check(&plan, &execution, &Budget::default()))?.kind(), None);
        Some(derive(&plan, &execution, &goal, trials))
    });
    failures.take(4).flatten().map(|(plan, _)| plan).collect()
}

fn runs_with(status: Status, mutant: &str, steps: &str) -> usize {
    let workload = workload(mutant, steps);
    let plans = (0..20).map(|seed| draw::plan(&workload, seed));
    let result = |plan: &Plan| {
        Status::of(&check(plan, &execute(plan, &crate::test_targets()), &Budget::default()))
    };
    plans.filter(|plan| result(plan) == status).count()
}

#[test]
fn the_printed_steps_fail_in_a_workload_until_the_bug_is_fixed() {
    let mutant = "mutant: answer-before-commit";
    let broken = workload(mutant, "faults: [partition: {}]");
    let timetables = derived((0..100).map(|seed| draw::plan(&broken, seed)), 1);
    let patterns = derived((0..100).filter_map(simulated_patterns(&broken).unwrap()), 1);
    assert!(
        timetables.len() >= 2 && patterns.len() >= 2,
        "{} {}",
        timetables.len(),
        patterns.len()
    );
    for script in timetables.iter().chain(&patterns) {
        let steps = steps_of(script).join("\n");
        assert!(script.script.len() <= 10, "{steps}");
        assert!(runs_with(Status::Invalid, mutant, &steps) >= 10, "{steps}");
        assert_eq!(runs_with(Status::Valid, "", &steps), 20, "{steps}");
    }
}

/// Calls `examine` for the runs under churn that violate a property, until it returns something.
fn first_of_churn<T>(
    mutant: &str,
    examine: impl Fn(&Plan, &Failed, &Goal, Trials<'_>) -> Option<T>,
) -> T {
    let (targets, broken) = (&crate::test_targets(), workload(mutant, ""));
    let world = &Simulator { targets, threads: 1, run_timeout: None };
    let trials = Trials { world, targets, stop: &|| false };
    let found = (0..100).filter_map(simulated_patterns(&broken).unwrap()).find_map(|plan| {
        let execution = execute(&plan, targets);
        let kind = foremost(&check(&plan, &execution, &Budget::default()))?.kind();
        let (goal, failed) = Goal::new(kind, None).starting_from(&plan, execution, trials);
        examine(&plan, &failed, &goal, trials)
    });
    found.expect("no failure had it")
}

#[test]
fn a_loop_is_printed_as_one_round_that_fails_until_the_bug_is_fixed() {
    let mutant = "mutant: answer-before-commit";
    let (plan, _) = first_of_churn(mutant, |plan, failed, goal, trials| {
        Search::new(plan, failed, goal, &Events::of(plan, failed), trials).script_with_loop()
    });
    let (lines, rounds) = (steps_of(&plan), plan.rounds().unwrap());
    let steps = lines.join("\n");
    assert!(steps.contains(&format!("times: {rounds}\n")) && lines.len() <= LONGEST, "{steps}");
    assert_eq!(Size::of(&plan).steps, steps.matches(" - ").count());
    assert_eq!(draw::plan(&workload("", &steps), 1).script.len(), plan.script.len());
    assert!(runs_with(Status::Invalid, mutant, &steps) >= 5, "{steps}");
    assert_eq!(runs_with(Status::Valid, "", &steps), 20, "{steps}");

    let values: Vec<_> =
        plan.operations().filter_map(|planned| planned.op.value.as_text()).collect();
    assert!(values.len() >= rounds);
    assert_eq!(std::collections::BTreeSet::from_iter(&values).len(), values.len());
}

fn without_mutant(plan: &Plan) -> Recorded {
    let mut correct = plan.clone();
    correct.target.mutant = None;
    execute(&correct, &crate::test_targets())
}

/// Executes plans with this function.
struct Stub<'a>(&'a (dyn Fn(&Plan) -> Recorded + Sync));

impl World for Stub<'_> {
    fn kind(&self) -> WorldKind {
        WorldKind::Sim
    }

    fn jobs(&self) -> usize {
        1
    }

    fn execute(&self, batch: &dyn Batch) {
        while let Some((number, plan)) = batch.next() {
            let execution = self.0(&plan);
            batch.ended(number, plan, execution);
        }
    }

    fn record(&self, _: &Plan, execution: Recorded) -> Recorded {
        execution
    }
}

#[test]
fn a_backlog_is_one_step_and_stays_only_if_the_bug_needs_it() {
    let mutant = "mutant: answer-before-commit";
    for (threshold, bursts) in [(0, 0), (30, 1)] {
        let (plan, _) = first_of_churn(mutant, |plan, failed, goal, trials| {
            // The bug exists only in long plans, like one that needs a snapshot.
            let world = &Stub(&|plan| match plan.operations().count() > threshold {
                true => execute(plan, &crate::test_targets()),
                false => without_mutant(plan),
            });
            let trials = Trials { world, ..trials };
            Search::new(plan, failed, goal, &Events::of(plan, failed), trials).script_with_backlog()
        });
        let (size, steps) = (Size::of(&plan), steps_of(&plan).join("\n"));
        assert_eq!(steps.matches("repeat: {").count(), bursts, "{steps}");
        assert!((threshold + 1..=threshold * 2 + 10).contains(&size.operations), "{steps}");
        assert!(size.steps == steps.matches(" - ").count() && size.steps <= LONGEST, "{steps}");
        assert_eq!(draw::plan(&workload("", &steps), 1).script.len(), plan.script.len());
        assert!(runs_with(Status::Invalid, mutant, &steps) >= 5, "{steps}");
        assert_eq!(runs_with(Status::Valid, "", &steps), 20, "{steps}");
    }
}

#[test]
fn partitions_make_the_follower_of_a_transfer_serve_the_last_read() {
    let steps = first_of_churn("mutant: answer-before-commit", |plan, failed, _, trials| {
        let events = &Events::of(plan, failed);
        let steps = |transfer: &Transfer| {
            let acts = plans::unroll(plan, trials.targets, &transfer.acts(), 1).unwrap();
            steps_of(&plans::with_steps(plan, events, &acts)).join("\n")
        };
        let all = Vec::from_iter(Transfer::all(plan, events).iter().map(steps));
        all.iter().any(|steps| steps.contains("partition")).then(|| all[0].clone())
    });
    let leads = |seed: &u64| {
        let execution = execute(&draw::plan(&workload("", &steps), *seed), &crate::test_targets());
        let mut reads = Timeline::of(&execution).operations;
        reads.retain(|read| read.call.time.0 >= execution.faults[2].attempted.0);
        let node = reads.iter().find_map(|read| read.ok()?.node.as_ref()?.parse().ok());
        node == Some(execution.faults[0].victims[0])
    };
    assert!((0..10).filter(leads).count() >= 9, "{steps}");
}

/// In plans with more than so many operations, the first victim loses its data, as if by a bad snapshot.
fn with_bad_snapshot(plan: &Plan, threshold: usize) -> Recorded {
    let mut execution = without_mutant(plan);
    let victim = execution.faults[0].victims[0].to_string();
    if plan.operations().count() > threshold {
        for event in &mut execution.history {
            if event.f == "get" && event.node.as_deref() == Some(&victim) {
                event.value = Value::Nil;
            }
        }
    }
    execution
}

#[test]
fn a_transfer_is_the_result_only_if_the_bug_needs_its_writes() {
    let script = |threshold: usize| {
        first_of_churn("mutant: answer-before-commit", |plan, failed, _, trials| {
            let events = &Events::of(plan, failed);
            let acts = Transfer::all(plan, events).first()?.acts();
            let whole =
                &plans::with_steps(plan, events, &plans::unroll(plan, trials.targets, &acts, 1)?);
            let outcomes = check(whole, &with_bad_snapshot(whole, 50), &Budget::default());
            let goal = &Goal::new(foremost(&outcomes)?.kind(), None);
            let world = &Stub(&|plan| with_bad_snapshot(plan, threshold));
            Some(
                Search::new(plan, failed, goal, events, Trials { world, ..trials })
                    .script_with_transfer(),
            )
        })
    };
    assert!(script(0).is_none());
    let steps = steps_of(&script(30).unwrap().0).join("\n");
    assert!(steps.contains("repeat: { times: 40,") && steps.contains("as: old"), "{steps}");
    assert_eq!(runs_with(Status::Valid, "", &steps), 20, "{steps}");
}

#[test]
fn a_script_ends_as_soon_as_the_final_reads_show_the_damage() {
    let with_loss = |plan: &Plan| {
        let mut execution = without_mutant(plan);
        if execution.faults.len() > 1 {
            for event in execution.history.iter_mut().filter(|event| event.f == "get") {
                event.value = Value::Nil;
            }
        }
        execution
    };
    let round =
        "inject: { fault: { pause: {} }, as: a }, send: { op: put, key: k1, not: [a] }, end: a";
    let steps = format!("steps: [repeat: {{ times: 4, steps: [{round}] }}]");
    let plan = &draw::plan(&workload("", &steps), 1);
    let trials =
        Trials { world: &Stub(&with_loss), targets: &crate::test_targets(), stop: &|| false };
    let kind = foremost(&check(plan, &with_loss(plan), &Budget::default())).unwrap().kind();
    let (goal, failed) = Goal::new(kind, None).starting_from(plan, with_loss(plan), trials);
    let acts = Vec::from_iter(plan.script.iter().map(|step| step.act.clone()));
    let slice = Slice::new(&[], &[], Pace::Prompt);
    let mut best = Candidate { slice, acts: acts.clone(), failures: vec![0, 1, 2] };
    Search::new(plan, &failed, &goal, &Events::of(plan, &failed), trials).end_early(&mut best);
    assert_eq!(best.acts.split_last().unwrap().1, &acts[..4]);
}

#[test]
fn a_loop_with_a_backlog_and_concurrent_writes_can_be_pasted() {
    let mutant = "mutant: answer-before-commit";
    let plan = first_of_churn(mutant, |plan, failed, _, trials| {
        let events = &Events::of(plan, failed);
        let slice = events.loops().into_iter().find(|slice| slice.concurrent > 1)?;
        let acts =
            plans::unroll(plan, trials.targets, &translate(plan, events, &slice), slice.rounds)?;
        Some(plans::with_steps(plan, events, &acts))
    });
    let steps = steps_of(&plan).join("\n");
    assert!(
        steps.contains("repeat: { times: 50,") && steps.contains("wait: false }] }"),
        "{steps}"
    );
    assert_eq!(draw::plan(&workload("", &steps), 1).script.len(), plan.script.len());
    assert_eq!(Size::of(&plan).steps, steps.matches(" - ").count());
}

#[test]
fn later_violations_are_those_of_other_reads() {
    let ends = first_of_churn("mutant: deposed-leader-read", |plan, failed, goal, trials| {
        let mut all = later_violations(plan, failed, goal, trials);
        all.push(Events::of(plan, failed));
        (all.len() > 2).then(|| Vec::from_iter(all.iter().map(|events| events.core.clone())))
    });
    assert_eq!(std::collections::BTreeSet::from_iter(&ends).len(), ends.len(), "{ends:?}");
}

#[test]
fn a_script_is_the_same_on_any_number_of_cpus() {
    let broken = workload("mutant: deposed-leader-read", "");
    let [one, many] = [1, 5]
        .map(|threads| derived((0..100).filter_map(simulated_patterns(&broken).unwrap()), threads));
    assert!(!one.is_empty() && one == many);
}

#[test]
fn a_send_outlasts_an_election_unless_it_names_its_node() {
    let steps = "clients: 1\nduration: 20s\nrate: 5/s\noperations: { put: 1 }\nsteps:
  - send: { op: put, key: k7, value: '2' }
  - inject: { fault: { kill: { victims: [all] }, }, as: down-1 }
  - wait: 10ms
  - send: { op: get, key: k7, to: n1 }
  - end: down-1
  - inject: { fault: { kill: { victims: [all], lasts: 3s } } }
  - send: { op: get, key: k7 }
  - repeat: { times: 3, steps: [send: { op: put }] }";
    let plan = draw::plan(&workload("", steps), 1);
    assert!(plan.final_reads.contains(&"k7".into()));
    let values: Vec<_> =
        plan.operations().filter_map(|planned| planned.op.value.as_text()).collect();
    assert_eq!(std::collections::BTreeSet::from_iter(&values).len(), values.len());

    let execution = execute(&plan, &crate::test_targets());
    let mut reads = chaos_property::Timeline::of(&execution).operations;
    reads.retain(|operation| operation.call.process == 1 && operation.call.f == "get");
    let (last, failed) = reads.split_last().unwrap();
    assert!(failed.len() >= 3 && failed.iter().all(|read| read.ok().is_none()));
    assert_eq!(last.ok().unwrap().value, "2".into());
}

#[test]
fn a_script_whose_operation_nobody_serves_is_unknown() {
    for (keys, status) in [
        ("within: 1s", Status::Unknown),
        ("not: [all]", Status::Unknown),
        ("within: 0s", Status::Valid),
    ] {
        let text = format!(
            "target: raft\nsteps: [cut: {{ nodes: [all] }}, send: {{ op: get, {keys} }}, heal, send: {{ op: put }}]"
        );
        let plan = draw::plan(&load("w.yaml", &text, &crate::test_targets()).unwrap(), 1);
        let outcomes = check(&plan, &execute(&plan, &crate::test_targets()), &Budget::default());
        assert_eq!(Status::of(&outcomes), status, "{keys}");
        assert_eq!(crate::experiment::vary::until(&plan, Nanos(1)).duration, plan.duration);
    }
}

#[test]
fn a_loop_ends_at_an_outage_only_if_no_fault_explains_it() {
    // No election is that fast.
    let (kill, read) = (
        "inject: { fault: { kill: { victims: [all] } }, as: a }",
        "send: { op: get, within: 1ms }",
    );
    for (round, kills) in
        [(format!("{kill}, {read}, end: a"), 20), (format!("{kill}, end: a, {read}"), 1)]
    {
        let keys = format!("duration: 5m\nsteps: [repeat: {{ times: 20, steps: [{round}] }}]");
        let mut plan = draw::plan(&workload("", &keys), 1);
        let round = plan.script[..3].iter().map(|step| ScriptStep::new(0, step.act.clone()));
        plan.script = round.cycle().take(60).collect();
        plan.timeouts.operation = Nanos::from_millis(10);
        let faults = &execute(&plan, &crate::test_targets()).faults;
        assert_eq!(faults.iter().map(|fault| fault.victims.len()).sum::<usize>(), 3 * kills);
    }
}

#[test]
fn a_late_response_of_a_deposed_leader_is_no_election() {
    let op = crate::testing::plan().read_of(&"k1".into()).op;
    let leaders = |writes: &[(u16, u64, u64)], faults: usize| {
        let request = |&(node, call, end): &(u16, u64, u64)| events::Request {
            op: op.clone(),
            node: Some(chaos_node::NodeId(node)),
            call: Nanos(call),
            end: Nanos(end),
            released: Nanos(end),
            is_ok: true,
            is_read: false,
            is_direct: false,
            once: false,
            is_named: false,
        };
        let requests = Vec::from_iter(writes.iter().map(request));
        Vec::from_iter(
            events::inferred_elections(&requests, faults).iter().map(|election| election.node.0),
        )
    };
    assert_eq!(leaders(&[(1, 0, 1), (1, 2, 6), (2, 4, 5), (2, 7, 8)], 1), [1, 2]);
    let alternating = [(1, 0, 1), (2, 2, 3), (1, 4, 5), (2, 6, 7)];
    assert_eq!(leaders(&alternating, 3), [1, 2, 1, 2]);
    assert!(leaders(&alternating, 1).is_empty());
}

#[test]
fn a_script_names_no_follower_if_every_node_may_acknowledge_writes() {
    let steps = |forwards: bool| {
        first_of_churn("mutant: answer-before-commit", |plan, failed, _, _| {
            let mut failed = failed.clone();
            failed.execution.trace.clear();
            let is_write =
                |event: &&mut chaos_checker::Event| event.kind == EventType::Ok && event.f != "get";
            let first = failed.execution.history.iter_mut().find(is_write)?;
            if forwards {
                first.node =
                    Some(if first.node.as_deref() == Some("n1") { "n2" } else { "n1" }.into());
            }
            let events = &Events::of(plan, &failed);
            let is_of_follower =
                |fault: &events::Injection| fault.victim.is_some() && !events.hits_leader(fault);
            let fault = events.injections.iter().position(is_of_follower)?;
            let acts = translate(plan, events, &Slice::new(&[fault], &[], Pace::Prompt));
            (events.hides_leader == forwards && !events.elections.is_empty())
                .then(|| steps_of(&plans::with_steps(plan, events, &acts)).join("\n"))
        })
    };
    for (forwards, role) in [(false, "nodes: [follower]"), (true, "nodes: [one]")] {
        let steps = steps(forwards);
        assert!(steps.contains(role), "{steps}");
    }
}
