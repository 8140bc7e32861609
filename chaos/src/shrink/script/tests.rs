use super::translate::translate;
use super::*;
use crate::check::{Status, check, foremost};
use crate::facts::Recorded;
use crate::plan::Size;
use crate::plan::script::ScriptStep;
use crate::search::simulated_scripts;
use crate::shrink::tests::worlds::Booting;
use crate::shrink::{Deadline, Goal, Interrupt, Trials};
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

/// The script that the guesses with this text in their names lead to, if it also fails in another schedule.
fn script(
    name: &str,
    plan: &Plan,
    failed: &Failed,
    goal: &Goal,
    Trials { world, targets, .. }: Trials<'_>,
) -> Option<Plan> {
    let oracle = Oracle {
        world,
        targets,
        deadline: &Deadline::for_shrinking(
            world,
            &crate::experiment::WorkBudget::of_finding(0),
            &Interrupt::default(),
        ),
        judge: &|plan, execution, stop| goal.evidence(plan, execution, stop),
        repeats: 1,
        is_timed: false,
        overtime: Nanos::MAX,
    };
    let progress = &mut |_: &Plan, _: &crate::facts::Recorded| {};
    let mut shrinker = Shrinker::new(plan.clone(), failed.clone(), oracle, progress);
    let guesses = Vec::from_iter(GUESSES.into_iter().filter(|guess| guess.0.contains(name)));
    Source { run: plan.clone(), events: Events::of(plan, failed), targets, is_timed: false }
        .derive(&mut shrinker, &guesses);
    (shrinker.failures > 1).then_some(shrinker.plan)
}

/// The scripts for the first failures of these plans.
fn derived(plans: impl Iterator<Item = Plan>, threads: usize) -> Vec<Plan> {
    let targets = &crate::test_targets();
    let trials = Trials {
        world: &Booting(Simulator { targets, threads, run_timeout: None }),
        targets,
        stop: &|| false,
    };
    let failures = plans.filter_map(|plan| {
        let execution = execute(&plan, targets);
        let goal = Goal::new(foremost(&check(&plan, &execution, &Budget::default()))?.kind(), None);
        let (goal, failed) = goal.starting_from(&plan, execution, trials);
        Some(script("", &plan, &failed, &goal, trials))
    });
    failures.take(4).flatten().collect()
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
    let generated = derived((0..100).filter_map(simulated_scripts(&broken).unwrap()), 1);
    assert!(
        timetables.len() >= 2 && generated.len() >= 2,
        "{} {}",
        timetables.len(),
        generated.len()
    );
    for script in timetables.iter().chain(&generated) {
        let steps = steps_of(script).join("\n");
        assert!(script.script().len() <= 10, "{steps}");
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
    let world = &Booting(Simulator { targets, threads: 1, run_timeout: None });
    let trials = Trials { world, targets, stop: &|| false };
    let found = (0..100).filter_map(simulated_scripts(&broken).unwrap()).find_map(|plan| {
        let execution = execute(&plan, targets);
        let kind = foremost(&check(&plan, &execution, &Budget::default()))?.kind();
        let (goal, failed) = Goal::new(kind, None).starting_from(&plan, execution, trials);
        examine(&plan, &failed, &goal, trials)
    });
    found.expect("no failure had it")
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
        WorldKind::Exact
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

/// A correct run with a long outage of all nodes.
fn with_outage() -> (Plan, Recorded) {
    let keys = "keys: 2\nduration: 4s\nrate: 20/s\noperations: { put: 1, get: 1 }\n\
                faults: [kill: { victims: [all], every: 2s, lasts: 2s }]";
    let plan = draw::plan(&workload("", keys), 1);
    let execution = execute(&plan, &crate::test_targets());
    (plan, execution)
}

#[test]
fn the_script_for_a_refused_write_has_that_write() {
    let (plan, mut execution) = with_outage();
    let is_read = |event: &&chaos_checker::Event| {
        event.kind == EventType::Ok && event.f == "get" && !event.value.is_nil()
    };
    let value = execution.history.iter().find(is_read).unwrap().value.clone();
    let writes = Timeline::of(&execution).operations;
    let end = writes.iter().find(|write| write.call.value == value).unwrap().end.unwrap().index;
    execution.history.iter_mut().find(|event| event.index == end).unwrap().kind = EventType::Fail;
    let goal = Goal::showing(crate::finding::Signature::any(crate::plan::Property::LINEARIZABLE));
    let evidence = goal.evidence(&plan, &execution, &|| false).unwrap();
    let events = Events::of(&plan, &Failed { execution, evidence });
    assert_eq!(crate::client::to_checker(&events.misread_write().unwrap().op.value), value);
}

#[test]
fn the_onset_of_an_unreadable_key_is_its_last_success_and_the_faults_of_its_next_writes() {
    let (plan, mut execution) = with_outage();
    let onsets = |execution: &Recorded| {
        let failed = Failed { execution: execution.clone(), evidence: Default::default() };
        let events = Events::of(&plan, &failed);
        (events.onsets(), events)
    };
    assert!(onsets(&execution).0.is_empty(), "the cluster has recovered");

    let down = execution.faults[0].applied.unwrap();
    for end in execution.history.iter_mut().filter(|event| event.time.0 > down.0) {
        if end.kind != EventType::Invoke && end.key == Some("k2".into()) {
            end.kind = EventType::Info;
        }
    }
    execution.phases.recovered = None;
    let (slices, events) = onsets(&execution);
    let [alone, with_writes] = &slices[..] else { panic!("{slices:?}") };
    let writes = Vec::from_iter(with_writes.requests.iter().map(|index| &events.requests[*index]));
    assert!(alone.requests.is_empty() && alone.injections == with_writes.injections);
    assert!(!alone.injections.is_empty());
    assert!(alone.injections.iter().all(|index| events.injections[*index].record == 0));
    assert!(writes.iter().all(|write| write.op.key == "k2".into() && !write.is_read));
    assert!(writes[0].is_ok && writes.len() > 1 && writes[1..].iter().all(|write| !write.is_ok));
}

#[test]
fn a_backlog_is_one_step_and_stays_only_if_the_bug_needs_it() {
    let mutant = "mutant: answer-before-commit";
    for (threshold, bursts) in [(0, 0), (30, 1)] {
        let plan = first_of_churn(mutant, |plan, failed, goal, trials| {
            // The bug exists only in long plans, like one that needs a snapshot.
            let world = &Stub(&|plan| match plan.operations().count() > threshold {
                true => execute(plan, &crate::test_targets()),
                false => without_mutant(plan),
            });
            let trials = Trials { world, ..trials };
            script("catch-up", plan, failed, goal, trials)
        });
        let (size, steps) = (Size::of(&plan), steps_of(&plan).join("\n"));
        assert_eq!(steps.matches("repeat: {").count(), bursts, "{steps}");
        assert!((threshold + 1..=threshold * 2 + 10).contains(&size.operations), "{steps}");
        assert!(size.steps == steps.matches(" - ").count() && size.steps <= 30, "{steps}");
        assert_eq!(draw::plan(&workload("", &steps), 1).script().len(), plan.script().len());
        assert!(runs_with(Status::Invalid, mutant, &steps) >= 5, "{steps}");
        assert_eq!(runs_with(Status::Valid, "", &steps), 20, "{steps}");
    }
}

#[test]
fn a_script_is_the_same_on_any_number_of_cpus() {
    let broken = workload("mutant: deposed-leader-read", "");
    let [one, many] = [1, 5]
        .map(|threads| derived((0..100).filter_map(simulated_scripts(&broken).unwrap()), threads));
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
    assert!(plan.load.final_reads.contains(&"k7".into()));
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
        assert_eq!(
            crate::experiment::vary::until(&plan, Nanos(1)).schedule.duration,
            plan.schedule.duration
        );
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
        let round = plan.script()[..3].iter().map(|step| ScriptStep::new(0, step.act.clone()));
        plan.set_script(round.cycle().take(60).collect());
        plan.load.policy.timeouts.operation = Nanos::from_millis(10);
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
            result: Value::Nil,
            node: Some(chaos_node::NodeId(node)),
            call: Nanos(call),
            end: Nanos(end),
            released: Nanos(end),
            is_ok: true,
            is_refused: false,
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
            let acts = translate(plan, events, &events.slice(&[fault], &[], Pace::Prompt));
            (events.hides_leader == forwards && !events.elections.is_empty())
                .then(|| steps_of(&plans::with_steps(plan, events, &acts)).join("\n"))
        })
    };
    for (forwards, role) in [(false, "nodes: [follower]"), (true, "nodes: [one]")] {
        let steps = steps(forwards);
        assert!(steps.contains(role), "{steps}");
    }
}

#[test]
fn a_watch_is_written_as_it_is_read_and_needs_its_fault() {
    let watch = "  - watch: { point: 'truncate:log.#>write:log.#', nodes: [n1] }";
    let lines = ["steps:", watch, "  - inject: { fault: { kill: {} }, nodes: [n1] }"];
    let written = workload("", &lines.join("\n"));
    assert!(written.needs_exact());
    let mut plan = draw::plan(&written, 1);
    for step in plan.script_mut() {
        step.line = 0;
    }
    assert_eq!(steps_of(&plan), lines);
    for (step, message) in
        [(watch, "needs a later `inject`"), ("  - watch: { point: log }", "expected an I/O point")]
    {
        let error =
            load("w.yaml", &format!("target: raft\nsteps:\n{step}"), &crate::test_targets())
                .unwrap_err();
        assert!(error.to_string().contains(message), "{error}");
    }
}
