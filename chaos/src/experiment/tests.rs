//! Each rule, against programs that are functions from a plan to a made-up execution.

use super::measurement::{TrialResult, measure};
use super::verification::{Claim, Effort, Verification};
use super::*;
use crate::check::{Property, Status};
use crate::facts::Recorded;
use crate::facts::notes::TestOutcome::{Failed, Passed, Skipped};
use crate::facts::notes::{
    CommandEnd, CommandFailure, CommandResult, Note, ServiceState, TestOutcome, TestResult,
};
use crate::facts::probe::{Outcome, Probe, Sample, Samples, Stage};
use crate::faults::NodeSpec;
use crate::faults::command::Command;
use crate::faults::kill::Kill;
use crate::faults::pause::Pause;
use crate::faults::power_cut::PowerCut;
use crate::finding::Case;
use crate::plan::script::{Act, ScriptStep};
use crate::plan::{Moment, Overtime, Plan, PlannedFault};
use crate::testing::{self, Clients};
use crate::world::WorldKind;
use chaos_checker::{Budget, EventType, Value};
use chaos_node::{Nanos, NodeId};
use chaos_property::{Crash, FaultRecord, NodeRecord, Phases, ScriptEnd, ScriptFailure};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

type Program = fn(&Plan) -> Recorded;

const LOSS: &str = "linearizable/lost-write@restart";

fn plan(faults: &str) -> Plan {
    let planned = |kind: &str| {
        let victims = NodeSpec::Node(NodeId(1));
        let fault = match kind {
            "kill" => Kill { victims }.into(),
            "pause" => Pause { victims }.into(),
            "compact" | "backup" => {
                let (run, timeout) = (kind.to_owned(), Nanos(1));
                Command { victims, run, heal: None, restart: false, timeout, overlaps: false }
                    .into()
            }
            _ => PowerCut { victims, spared: Default::default() }.into(),
        };
        PlannedFault { at: Nanos(1), when: Moment::Anytime, lasts: Nanos(1), fault, draw: 0 }
    };
    let checks = vec![Property::LINEARIZABLE, Property::NO_CRASH, Property::RECOVERY];
    testing::plan()
        .with_faults(faults.split_whitespace().map(planned).collect())
        .with_checks(checks)
        .edited(|new| new.nodes = 1)
}

fn has(plan: &Plan, kind: &str) -> bool {
    plan.all_faults().any(|fault| fault.kind() == kind)
}

/// The plan with a script that injects its first fault so many times.
fn as_script(plan: Plan, times: usize) -> Plan {
    let fault = plan.faults()[0].fault.clone();
    let act = Act::Inject { fault, draw: 0, on: None, lasts: None, name: None };
    plan.with_script(vec![ScriptStep::new(0, act); times])
}

/// A write of another key, the write of `x`, the faults, and the final read of `x`.
fn store(plan: &Plan, put: Result<Value, EventType>, get: Result<Value, EventType>) -> Recorded {
    let (at, serves) = (Nanos::from_millis, get.is_ok());
    let mut execution = Clients::execution(|clients| {
        clients.did(0, (1, 2), ("put", "y", 7.into()), Ok(Value::Nil));
        clients.did(0, (10, 20), ("put", "x", 1.into()), put);
        clients.did(0, (300, 310), ("get", "x", Value::Nil), get);
    });
    for (index, fault) in plan.all_faults().enumerate() {
        let record = testing::fault(fault.kind(), (100, 110), &[1], &[]);
        execution.faults.push(FaultRecord { index, ..record });
    }
    let (ready, healed, recovered) = (Some(at(0)), Some(at(200)), serves.then_some(at(310)));
    execution.phases = Phases { ready, healed, recovered, drilled: None, end: at(9000) };
    execution.nodes = vec![NodeRecord { starts: 1, ..NodeRecord::default() }];
    execution.into()
}

fn loses_if(condition: bool, plan: &Plan) -> Recorded {
    store(plan, Ok(Value::Nil), Ok(if condition { Value::Nil } else { 1.into() }))
}

fn volatile(plan: &Plan) -> Recorded {
    loses_if(has(plan, "kill"), plan)
}

fn durable(plan: &Plan) -> Recorded {
    loses_if(false, plan)
}

fn refuses_if(condition: bool, plan: &Plan) -> Recorded {
    if condition { store(plan, Err(EventType::Fail), Ok(Value::Nil)) } else { durable(plan) }
}

fn crashes_if(condition: bool, mut execution: Recorded) -> Recorded {
    let (status, last_words) = ("exit status 1".to_owned(), "unable to lock".to_owned());
    execution.nodes[0].crashed =
        condition.then_some(Crash { time: Nanos::from_secs(1), status, last_words });
    execution
}

fn hangs_if(condition: bool, execution: Recorded) -> Recorded {
    if condition { Recorded::inconclusive("it hangs".to_owned()) } else { execution }
}

fn accepting(ids: &[&str]) -> Arc<Context> {
    let accepted = ids.iter().map(|id| id.parse().unwrap()).collect();
    Arc::new(Context { accepted, ..Context::new(WorldKind::Exact) })
}

fn case(plan: Plan, program: Program, context: &Context) -> Case {
    let execution = program(&plan);
    Case::check(plan, execution, &context.accepted, &Budget::default())
}

/// Executes five trials at a time, of which the last ends first. Stops after so many rounds.
fn drive<T>(mut experiment: Experiment<T>, program: Program, rounds: usize) -> Conclusion<T> {
    for _ in 0..rounds {
        if let Some(conclusion) = experiment.conclusion() {
            return conclusion;
        }
        let trials: Vec<Trial> = std::iter::from_fn(|| experiment.propose(4)).collect();
        assert!(!trials.is_empty(), "it waits for nothing");
        for Trial { id, plan } in trials.into_iter().rev() {
            experiment.observe(id, case(plan, program, experiment.context()));
        }
    }
    experiment.stop()
}

fn examined(plan: Plan, program: Program, context: &Arc<Context>) -> Conclusion<Examined> {
    let run = case(plan, program, context);
    drive(Experiment::new(context, |lab| examine(lab, run, None)), program, usize::MAX)
}

/// The new failures, the diagnostics, and whether the run is kept beside a trial that has its verdict.
fn summary(Conclusion { value, trials, .. }: &Conclusion<Examined>) -> String {
    let mut words: Vec<_> = value.case.open().map(|failure| failure.id.to_string()).collect();
    words.extend(value.diagnostics.iter().map(|diagnostic| diagnostic.code().name.to_owned()));
    if trials.iter().any(|trial| trial.purpose == Purpose::Run && trial.case.is_some()) {
        words.push("kept".to_owned());
    }
    words.join(" ")
}

#[test]
fn an_acceptance_must_explain_the_whole_run() {
    let table: [(&str, Program, &str); 10] = [
        ("kill", volatile, ""),
        ("power-cut", |plan| loses_if(!plan.faults().is_empty(), plan), ""),
        (
            "power-cut",
            |plan| loses_if(has(plan, "power-cut"), plan),
            "linearizable/lost-write@power-cut",
        ),
        ("kill pause", volatile, ""),
        ("kill", |plan| loses_if(true, plan), "linearizable/lost-write kept"),
        ("pause", |plan| loses_if(true, plan), "linearizable/lost-write@network"),
        (
            "kill pause",
            |plan| loses_if(has(plan, "pause"), plan),
            "linearizable/lost-write@network kept",
        ),
        (
            "kill pause",
            |plan| loses_if(plan.faults().len() == 2, plan),
            "linearizable/lost-write@restart+network",
        ),
        ("kill", |plan| hangs_if(plan.faults().is_empty(), volatile(plan)), "acceptance-unproven"),
        (
            "kill pause",
            |plan| crashes_if(!has(plan, "pause"), volatile(plan)),
            "no-crash/unable-to-lock@restart kept",
        ),
    ];
    for (row, (faults, program, expected)) in table.into_iter().enumerate() {
        let conclusion = examined(plan(faults), program, &accepting(&[LOSS]));
        assert_eq!(summary(&conclusion), expected, "row {row}");
        assert_eq!(conclusion.value.case.plan.run_id(), plan(faults).run_id());
    }
    let stronger = accepting(&["linearizable/lost-write@power-cut"]);
    assert_eq!(summary(&examined(plan("kill"), volatile, &stronger)), LOSS);
}

/// Examines a run of a campaign whose earlier runs have concluded these probes.
fn examined_after(
    probes: &[super::Probe],
    plan: Plan,
    program: Program,
    context: &Arc<Context>,
) -> Conclusion<(Examined, Spent)> {
    let (run, probes) = (case(plan, program, context), probes.to_vec());
    let function = async move |lab: Lab| {
        lab.begin(&run, probes);
        (examine(lab.clone(), run, None).await, lab.spent())
    };
    drive(Experiment::new(context, function), program, usize::MAX)
}

#[test]
fn an_acceptance_is_tried_again_only_for_further_suspects() {
    let context = accepting(&[LOSS]);
    let probes = examined_after(&[], plan("kill pause"), volatile, &context).value.1.probes;
    for (faults, trials) in [("kill pause", 0), ("kill", 0), ("kill power-cut", 2)] {
        let conclusion = examined_after(&probes, plan(faults), volatile, &context);
        assert_eq!(
            (conclusion.value.0.case.open().count(), conclusion.trials.len()),
            (0, trials),
            "{faults}"
        );
    }
    let other = examined_after(&probes, plan("pause"), |plan| loses_if(true, plan), &context);
    assert_eq!(other.value.0.case.open().count(), 1);
}

#[test]
fn a_short_wait_never_shows_a_new_violation() {
    fn stuck_if(condition: bool, plan: &Plan) -> Recorded {
        store(plan, Ok(Value::Nil), if condition { Err(EventType::Info) } else { Ok(1.into()) })
    }
    let stuck: Program = |plan| stuck_if(!plan.faults().is_empty(), plan);
    let slow: Program = |plan| stuck_if(plan.schedule.wait.whole_limit.is_some(), plan);
    let waiting = |faults: &str, most: Nanos| {
        let mut plan = plan(faults);
        plan.schedule.wait.overtime =
            Some(Overtime { limit: Overtime::LIMIT, has_deadline: false });
        plan.schedule.wait.shorten(most);
        plan
    };
    for accepted in [&[][..], &["recovery/did-not-serve@restart"]] {
        let context = accepting(accepted);
        let probes =
            examined_after(&[], waiting("kill", Nanos::MAX), stuck, &context).value.1.probes;
        let repeated = if accepted.is_empty() { Status::Unknown } else { Status::Invalid };
        for (faults, program, status, open, is_whole) in [
            ("kill", stuck, repeated, 0, false),
            ("pause", slow, Status::Valid, 0, true),
            ("pause", stuck, Status::Invalid, 1, true),
        ] {
            let plan = waiting(faults, Nanos::from_secs(5));
            assert_eq!(
                plan.clone().edited(|new| new.oracle.failover = None).failover_limit(),
                Some(Overtime::LIMIT)
            );
            let case = examined_after(&probes, plan, program, &context).value.0.case;
            let result =
                (case.status(), case.open().count(), case.plan.schedule.wait.whole_limit.is_none());
            assert_eq!(result, (status, open, is_whole), "{faults} {accepted:?}");
        }
    }
}

#[test]
fn a_former_id_accepts_its_crash_and_the_id_of_another_crash_does_not() {
    for (accepted, is_accepted, narrower) in [
        ("no-crash/unable-to-lock@restart", true, None),
        ("no-crash/exit-status-1@restart", true, Some("no-crash/unable-to-lock")),
        ("no-crash/unable-to-parse@restart", false, None),
    ] {
        let program: Program = |plan| crashes_if(has(plan, "kill"), durable(plan));
        let failure =
            &examined(plan("kill"), program, &accepting(&[accepted])).value.case.failures[0];
        assert_eq!(
            (failure.is_accepted, failure.narrower.as_ref().map(|id| id.symptom())),
            (is_accepted, narrower)
        );
    }
}

#[test]
fn an_id_is_provisional_unless_trials_have_decided_each_suspect() {
    let table: [(Program, usize, Option<&str>, bool); 6] = [
        // A rare race, which no trial has again.
        (
            |plan| loses_if(plan.faults().len() == 2 && plan.exact.noise.is_empty(), plan),
            99,
            None,
            true,
        ),
        // A frequent one, which only the first trials lack.
        (
            |plan| loses_if(plan.faults().len() == 2 || !plan.exact.noise.is_empty(), plan),
            99,
            Some("linearizable/lost-write"),
            false,
        ),
        (volatile, 99, Some(LOSS), false),
        (|plan| loses_if(plan.faults().len() == 2, plan), 99, None, false),
        (|plan| hangs_if(!has(plan, "pause"), volatile(plan)), 99, None, true),
        (volatile, 0, None, true),
    ];
    for (program, rounds, id, is_provisional) in table {
        let context = accepting(&[]);
        let run = case(plan("kill pause"), program, &context);
        let signature = run.failures[0].signature();
        let experiment = Experiment::new(&context, |lab| needs::narrow(lab, run, signature));
        let Conclusion { value, is_unfinished, .. } = drive(experiment, program, rounds);
        assert_eq!(value.case.map(|case| case.failures[0].id.to_string()).as_deref(), id);
        assert_eq!((value.is_provisional, is_unfinished), (is_provisional, rounds == 0));
    }
}

fn of_server(faults: &str) -> Plan {
    let mut plan = plan(faults);
    plan.target.system =
        crate::plan::System::Server(serde_saphyr::from_str("api: kv\npatience: 60").unwrap());
    plan
}

#[test]
fn a_slow_job_excuses_only_its_own_crash() {
    fn project(is_job: bool, loses: bool, plan: &Plan) -> Recorded {
        let is_early = plan.schedule.start.observe == Nanos::ZERO;
        let mut execution = crashes_if(is_early, loses_if(loses && is_early, plan));
        let state = ServiceState { is_job: is_job && !is_early, ..ServiceState::default() };
        execution.record(Nanos::ZERO, NodeId(1), Note::Service(state));
        execution
    }
    let table: [(Program, &str, Status); 3] = [
        (|plan| project(true, false, plan), "kept", Status::Valid),
        (|plan| project(false, false, plan), "no-crash/unable-to-lock@restart", Status::Invalid),
        (|plan| project(true, true, plan), LOSS, Status::Invalid),
    ];
    for (program, expected, status) in table {
        let watch = Some(Watch::new(&of_server("")));
        let context = Arc::new(Context { watch, ..Context::new(WorldKind::Processes) });
        for _ in 0..2 {
            let conclusion = examined(of_server("kill"), program, &context);
            assert_eq!(
                (&*summary(&conclusion), conclusion.value.case.status()),
                (expected, status)
            );
            assert_eq!(
                conclusion.trials.iter().filter(|trial| trial.purpose == Purpose::Watch).count(),
                1
            );
        }
    }
}

#[test]
fn a_refusal_is_blamed_on_the_faults_only_if_its_control_passes() {
    fn full_if(condition: bool, mut execution: Recorded) -> Recorded {
        let before = vec![Sample::new(Probe::Succeeds("put".to_owned()), NodeId(1), Ok(()))];
        let (mut after, time) = (before.clone(), execution.phases.end);
        if condition {
            after[0].outcome = Outcome::Refused { status: Some(422), reason: "full".to_owned() };
        }
        let samples = Samples { before, after, ..Samples::new(Stage::Operations, time, time) };
        execution.record(time, NodeId(1), samples);
        execution
    }
    let table: [(Program, &str, Status); 4] = [
        (
            |plan| full_if(has(plan, "kill"), durable(plan)),
            "recovery/did-not-serve@restart",
            Status::Invalid,
        ),
        (|plan| full_if(true, durable(plan)), "refused-without-faults", Status::Unknown),
        (
            |plan| hangs_if(plan.faults().is_empty(), full_if(true, durable(plan))),
            "",
            Status::Unknown,
        ),
        (
            |plan| full_if(true, loses_if(plan.faults().is_empty(), plan)),
            "linearizable/lost-write refused-without-faults kept",
            Status::Invalid,
        ),
    ];
    for (program, expected, status) in table {
        let conclusion = examined(of_server("kill"), program, &accepting(&[]));
        assert_eq!((&*summary(&conclusion), conclusion.value.case.status()), (expected, status));
    }
}

#[test]
fn lost_concurrency_is_blamed_only_if_its_control_keeps_it() {
    fn narrow_if(condition: bool, mut execution: Recorded) -> Recorded {
        let result = if condition { Err("busy".to_owned()) } else { Ok(()) };
        let [before, after] = [Ok(()), result]
            .map(|result| vec![Sample::new(Probe::Concurrent(8), NodeId(1), result)]);
        let time = execution.phases.end;
        let samples = Samples { before, after, ..Samples::new(Stage::Operations, time, time) };
        execution.record(time, NodeId(1), samples);
        execution
    }
    let programs: [Program; 2] =
        [|plan| narrow_if(has(plan, "kill"), durable(plan)), |plan| narrow_if(true, durable(plan))];
    let status =
        |program| examined(of_server("kill"), program, &accepting(&[])).value.case.status();
    assert_eq!(programs.map(status), [Status::Invalid, Status::Unknown]);
}

#[test]
fn an_outage_under_a_pause_gets_a_drill_only_if_a_kill_is_survived() {
    fn cluster(survives: [bool; 2], plan: &Plan) -> Recorded {
        let (at, mut execution) = (Nanos::from_millis, durable(plan));
        execution.nodes.resize(3, NodeRecord::default());
        if plan.drill().is_empty() {
            let (expected, seen) = Default::default();
            let step =
                ScriptFailure { step: 1, line: 0, expected, seen, entered: at(100), time: at(110) };
            execution.script = Some(ScriptEnd::Failed(step));
        } else {
            execution.faults =
                vec![FaultRecord { ended: None, ..testing::fault("pause", (400, 400), &[1], &[]) }];
            execution.phases.drilled =
                survives[usize::from(plan.schedule.silence.is_some())].then_some(at(500));
        }
        execution
    }
    let table: [(Program, &str, usize); 4] = [
        (|plan| cluster([false, false], plan), "", 1),
        (|plan| cluster([true, true], plan), "", 3),
        // The steps leave a replica stuck.
        (
            |plan| cluster([plan.script().is_empty(), true], plan),
            "recovery/did-not-serve@network",
            4,
        ),
        (|plan| cluster([true, false], plan), "recovery/did-not-serve@network", 3),
    ];
    let mut plan = as_script(of_server("pause"), 1).edited(|new| new.nodes = 3);
    plan.schedule.wait.overtime = Some(Overtime { limit: Overtime::LIMIT, has_deadline: false });
    for (program, expected, executions) in table {
        let context = Arc::new(Context { may_drill: true, ..Context::new(WorldKind::Exact) });
        let conclusion = examined(plan.clone(), program, &context);
        assert_eq!((&*summary(&conclusion), conclusion.trials.len()), (expected, executions));
    }
    // In real time only every third boot makes the victim its permanent primary.
    let random_primary: Program = |plan| {
        static BOOTS: AtomicUsize = AtomicUsize::new(0);
        cluster([BOOTS.fetch_add(1, Ordering::Relaxed) % 3 != 2, false], plan)
    };
    let context = Arc::new(Context { may_drill: true, ..Context::new(WorldKind::Processes) });
    assert_eq!(examined(plan.clone(), random_primary, &context).value.case.status(), Status::Valid);
    let inconclusive: [Program; 2] = [
        |plan| hangs_if(plan.schedule.silence.is_some(), cluster([true, true], plan)),
        |plan| hangs_if(!plan.drill().is_empty(), cluster([true, true], plan)),
    ];
    for program in inconclusive {
        let context = Arc::new(Context { may_drill: true, ..Context::new(WorldKind::Exact) });
        assert_eq!(examined(plan.clone(), program, &context).value.case.status(), Status::Unknown);
    }
}

#[test]
fn churn_that_gave_up_on_a_majority_gets_the_control_of_a_drill() {
    /// The first failover takes 100 ms, and the last operation succeeds before 400 ms.
    fn churn(plan: &Plan, kind: &str, span: (u64, u64), victims: &[u16]) -> Recorded {
        let mut execution = durable(plan);
        execution.nodes.resize(3, NodeRecord::default());
        let second = FaultRecord { index: 1, ..testing::fault(kind, span, victims, &[]) };
        execution.faults = vec![testing::fault("pause", (0, 100), &[1], &[]), second];
        let end = Some(Nanos::from_secs(2));
        (execution.phases.healed, execution.phases.recovered) = (end, end);
        execution
    }
    let table: [(Program, usize); 5] = [
        (|plan| churn(plan, "pause", (400, 1100), &[2]), 1),
        (|plan| churn(plan, "pause", (400, 900), &[2]), 0),
        (|plan| churn(plan, "pause", (150, 1100), &[2]), 0),
        (|plan| churn(plan, "pause", (400, 1100), &[2, 3]), 0),
        (|plan| churn(plan, "kill", (400, 1100), &[2]), 0),
    ];
    let step = ScriptStep { scaled: true, ..ScriptStep::new(0, Act::Heal) };
    let mut plan = of_server("pause").with_script(vec![step]).edited(|new| new.nodes = 3);
    plan.target.system = crate::plan::System::Server(
        serde_saphyr::from_str("api: kv\npatience: 60\nclient: ./client").unwrap(),
    );
    plan.schedule.wait.overtime = Some(Overtime { limit: Overtime::LIMIT, has_deadline: false });
    for (row, (program, executions)) in table.into_iter().enumerate() {
        let context = Arc::new(Context { may_drill: true, ..Context::new(WorldKind::Exact) });
        let conclusion = examined(plan.clone(), program, &context);
        assert_eq!(
            (&*summary(&conclusion), conclusion.trials.len()),
            ("", executions),
            "row {row}"
        );
    }
}

#[test]
fn only_a_violation_after_the_wipe_has_noticed_it() {
    for (wiped, expected) in [(100, None), (400, Some("loss-untested"))] {
        let mut trial = case(plan("kill"), volatile, &accepting(&[]));
        trial.execution.faults = vec![testing::fault("wipe", (wiped, wiped + 10), &[1], &[])];
        assert_eq!(wipe::conclusion(&trial).map(|diagnostic| diagnostic.code().name), expected);
    }
}

/// Measures a failure of `broken`, and verifies `edited`. The original plan has two faults, and the new run three.
fn verified(
    small: &Plan,
    broken: Program,
    edited: Program,
    rounds: usize,
) -> (Verification, Status) {
    verified_accepting(&[], small, broken, edited, rounds)
}

fn verified_accepting(
    ids: &[&str],
    small: &Plan,
    broken: Program,
    edited: Program,
    rounds: usize,
) -> (Verification, Status) {
    let context = accepting(ids);
    let failure = case(small.clone(), broken, &context).failures.remove(0);
    let signature = failure.signature();
    let experiment = Experiment::new(&context, |lab| {
        measure(lab, small.clone(), None, signature.clone(), Nanos::MAX)
    });
    let measured = drive(experiment, broken, usize::MAX).value;
    let with = |faults| vec![small.clone().with_faults(plan(faults).faults().to_vec())];
    let claim = Claim {
        signature,
        before: measured.rate,
        witnesses: measured.witnesses,
        faults: NeededFaults::of(&failure.id, small),
        originals: with("kill pause"),
        new_runs: Vec::new(),
        earlier: Verification::default(),
        effort: Effort::REQUESTED,
        points: None,
        objection: None,
    };
    let (run, own) = (case(small.clone(), edited, &context), Some(claim.clone()));
    let mut last =
        drive(Experiment::new(&context, |lab| examine(lab, run, own)), edited, rounds).value;
    let mut verification = last.verification.unwrap();
    if verification.is_fixed() {
        last = examined(with("kill pause kill").remove(0), edited, &context).value;
        verification.add_new_run(&claim.judge_new_run(&last, &context.accepted), true);
    }
    (verification, last.case.status())
}

#[test]
fn a_fix_needs_evidence_and_breadth() {
    use Status::{Invalid, Valid};
    let table: [(Program, bool, Status, &str); 9] = [
        (durable, true, Valid, "Only a longer campaign"),
        (|plan| refuses_if(has(plan, "kill"), plan), true, Valid, "1 new run passed"),
        (
            |plan| crashes_if(plan.faults().len() == 3, durable(plan)),
            false,
            Invalid,
            "another failure occurred",
        ),
        (|plan| loses_if(plan.id.seed % 4 == 0, plan), false, Invalid, ""),
        (
            |plan| loses_if(plan.faults().len() == 2, plan),
            false,
            Invalid,
            "in which it was found still fails",
        ),
        (
            |plan| loses_if(plan.faults().len() == 3, plan),
            false,
            Invalid,
            "a new run has the same symptom",
        ),
        (|plan| refuses_if(true, plan), false, Valid, "`put x` no longer succeeds"),
        (
            |plan| store(plan, Ok(Value::Nil), Err(EventType::Fail)),
            false,
            Invalid,
            "another failure hides it",
        ),
        (|plan| hangs_if(plan.id.seed % 2 == 0, durable(plan)), false, Valid, "had no verdict"),
    ];
    for (row, (edited, is_fixed, expected, words)) in table.into_iter().enumerate() {
        let (verification, status) = verified(&plan("kill"), volatile, edited, usize::MAX);
        assert_eq!(
            (verification.is_fixed(), status),
            (is_fixed, expected),
            "row {row}: {verification:?}"
        );
        assert!(verification.scope().contains(words), "row {row}: {verification:?}");
    }
    let (stopped, _) = verified(&plan("kill"), volatile, durable, 1);
    assert!(stopped.now.of == 5 && stopped.unfinished && !stopped.is_fixed(), "{stopped:?}");
}

fn with_long_wait(faults: &str) -> Plan {
    let overtime = Some(Overtime { limit: Overtime::LIMIT, has_deadline: false });
    plan(faults).edited(|plan| plan.schedule.wait.overtime = overtime)
}

fn never_recovers(plan: &Plan) -> Recorded {
    store(plan, Ok(Value::Nil), Err(EventType::Info))
}

#[test]
fn a_measurement_waits_briefly_and_ends_early_once_its_work_is_used_up() {
    let stuck_briefly: Program = |plan| {
        assert_eq!(plan.schedule.wait.overtime.unwrap().limit, Nanos::from_secs(20));
        never_recovers(plan)
    };
    for (work, failed) in [(u64::MAX, 8), (6, 6), (0, 5)] {
        let context =
            Arc::new(Context { work: WorkBudget::new(work), ..Context::new(WorldKind::Exact) });
        let small = with_long_wait("kill");
        let signature = case(small.clone(), never_recovers, &context).failures[0].signature();
        let function = |lab| measure(lab, small.clone(), None, signature, Nanos::from_secs(20));
        let measured = drive(Experiment::new(&context, function), stuck_briefly, usize::MAX);
        assert_eq!(measured.value.rate, Some(Rate { failed, of: failed }));
        assert!(
            measured.value.plan == small
                && measured.trials.iter().all(|trial| trial.case.is_none())
        );
    }
}

#[test]
fn a_fix_that_recovers_slowly_is_verified_in_more_schedules() {
    let slow: Program = |plan| {
        let mut execution = durable(plan);
        execution.phases.end = Nanos::from_secs(200);
        execution
    };
    for (fixed, schedules) in [(durable as Program, 8), (slow, 24)] {
        let (verification, status) =
            verified(&with_long_wait("kill"), never_recovers, fixed, usize::MAX);
        assert!(verification.is_fixed() && status == Status::Valid, "{verification:?}");
        assert_eq!(verification.now, Rate { failed: 0, of: schedules });
    }
}

/// A durable store at which this fault has no effect.
fn resists_if(condition: bool, fault: &str, plan: &Plan) -> Recorded {
    let (mut execution, fault) = (durable(plan), self::plan(fault).faults()[0].fault.clone());
    for (record, planned) in execution.faults.iter_mut().zip(plan.faults()) {
        if condition && planned.fault == fault {
            (record.effect, record.what) = (None, "it was refused".to_owned());
        }
    }
    execution
}

#[test]
fn each_fault_that_a_finding_needs_must_take_effect_in_its_verification() {
    let table: [(&str, Program, Option<&str>); 4] = [
        ("kill", |plan| resists_if(true, "kill", plan), Some("a `restart` fault")),
        (
            "kill backup compact",
            |plan| resists_if(true, "compact", plan),
            Some("the command `compact`"),
        ),
        ("kill compact", |plan| resists_if(plan.id.seed % 2 == 0, "compact", plan), None),
        // Only the original plan shows that the fault still works.
        ("kill", |plan| resists_if(plan.faults().len() == 1, "kill", plan), None),
    ];
    for (faults, edited, expected) in table {
        let (verification, _) = verified(&plan(faults), volatile, edited, usize::MAX);
        let doubt =
            |fault| format!("the finding needs {fault}, which never took effect: it was refused");
        assert_eq!(verification.doubt(), expected.map(doubt), "{faults}");
    }
}

#[test]
fn an_unproven_acceptance_leaves_a_fix_unverified() {
    let edited: Program =
        |plan| hangs_if(!has(plan, "kill"), crashes_if(has(plan, "pause"), durable(plan)));
    let crash = case(plan("kill pause"), edited, &accepting(&[])).failures[0].id.to_string();
    let (verification, _) =
        verified_accepting(&[&crash], &plan("kill"), volatile, edited, usize::MAX);
    assert!(
        verification.doubt().unwrap().contains("may not be the accepted"),
        "{crash}: {verification:?}"
    );
}

/// A test with subtests. These are their outcomes for odd seeds, and all pass for the others.
fn suite(name: &str, subtests: &[(&str, TestOutcome)], plan: &Plan) -> Recorded {
    let is_odd = plan.id.seed % 2 == 1;
    let result = |(own, outcome): &(&str, TestOutcome)| {
        (format!("{name}/{own}"), if is_odd { *outcome } else { Passed })
    };
    let subtests: BTreeMap<_, _> = subtests.iter().map(result).collect();
    let worst = *subtests.values().max().unwrap();
    let failure = CommandFailure {
        kind: name.to_owned(),
        summary: String::new(),
        output: String::new(),
        others: [].into(),
        stopped_early: false,
    };
    let result =
        if worst == Failed { CommandResult::Failed(failure) } else { CommandResult::Passed };
    let end =
        CommandEnd { command: "test".to_owned(), client: None, is_setup: false, result, subtests };
    let test = TestResult { name: name.to_owned(), outcome: worst, time: None };
    crate::facts::notes::execution(&[Note::Test(test), Note::Command(end)])
}

fn of_tests() -> Plan {
    plan("").with_checks(vec![Property::TESTS])
}

#[test]
fn a_test_is_fixed_only_if_it_passes_in_every_schedule() {
    let table: [(Program, _); 4] = [
        (|plan| suite("coin", &[("a", Passed)], plan), None),
        (|plan| suite("coin", &[("a", Skipped)], plan), Some("coin")),
        (|plan| suite("coin", &[("a", Skipped), ("b", Passed)], plan), Some("coin/a")),
        (|plan| suite("another", &[("a", Passed)], plan), Some("coin")),
    ];
    for (edited, missing) in table {
        let (verification, _) =
            verified(&of_tests(), |plan| suite("coin", &[("a", Failed)], plan), edited, usize::MAX);
        let doubt = missing.map(|test| format!("the test `{test}` was skipped or did not run"));
        assert_eq!((verification.is_fixed(), verification.doubt()), (missing.is_none(), doubt));
    }
}

#[test]
fn an_accepted_subtest_hides_no_other() {
    for (accepted, new, narrower) in [
        (&[][..], "tests/T", 0),
        (&["tests/T/a"], "tests/T/b", 0),
        (&["tests/T/a", "tests/T/b"], "", 0),
        (&["tests/T"], "", 2),
    ] {
        let conclusion = examined(
            of_tests(),
            |plan| suite("T", &[("a", Failed), ("b", Failed)], plan),
            &accepting(accepted),
        );
        let wide =
            conclusion.value.case.failures.iter().filter(|failure| failure.narrower.is_some());
        assert_eq!((&*summary(&conclusion), wide.count()), (new, narrower));
    }
}

#[test]
fn a_measurement_counts_siblings_of_a_rare_failure_and_prefers_a_plan_that_fails() {
    let measured = |symptom: &str, small: &str| {
        let signature =
            crate::finding::Signature::Symptom { id: symptom.parse().unwrap(), needs_proof: true };
        let function =
            |lab| measure(lab, plan(small), Some(plan("kill pause")), signature, Nanos::MAX);
        let Conclusion { value, trials, .. } =
            drive(Experiment::new(&accepting(&[]), function), volatile, 99);
        (value.rate.unwrap().failed, value.plan.faults().len(), trials.len())
    };
    assert_eq!(measured(LOSS, "kill"), (8, 1, 8));
    assert_eq!(measured(LOSS, "pause"), (8, 2, 18));
    assert_eq!(measured("linearizable/stale-read", "kill"), (8, 1, 8));
    assert_eq!(measured("linearizable/duplicate", "kill"), (0, 1, 20));
}

#[test]
fn a_loop_that_ends_early_is_no_pass() {
    let (plan, accepted) = (as_script(plan("kill"), 20), &std::collections::BTreeSet::new());
    let judge = |execution| Case::check(plan.clone(), execution, accepted, &Budget::default());
    let signature = &judge(volatile(&plan)).failures[0].signature();
    for (end, result) in [
        (ScriptEnd::Passed, TrialResult::Passed),
        (ScriptEnd::Unseen("no node serves".to_owned()), TrialResult::Inconclusive),
    ] {
        let mut execution = durable(&plan);
        execution.script = Some(end);
        assert_eq!(TrialResult::of(&judge(execution), signature, &[].into(), accepted), result);
    }
}

#[test]
fn a_rare_failure_needs_more_passes() {
    let is_fixed = |(failed, of), now: (u64, u64)| {
        Verification {
            differs: false,
            before: Some(Rate { failed, of }),
            now: Rate { failed: now.0, of: now.1 },
            ..Verification::default()
        }
        .is_fixed()
    };
    assert!(is_fixed((31, 50), (0, 50)) && is_fixed((8, 100), (0, 150)));
    assert!(
        !is_fixed((31, 50), (1, 50))
            && !is_fixed((8, 100), (0, 50))
            && !is_fixed((0, 50), (0, 2000))
    );
    assert!(
        !Verification {
            differs: false,
            before: None,
            now: Rate { failed: 0, of: 2000 },
            ..Verification::default()
        }
        .is_fixed()
    );
}

/// It never serves, and has waited for a CPU for this many milliseconds.
fn unserved(plan: &Plan, lag: u64) -> Recorded {
    let mut execution = store(plan, Ok(Value::Nil), Err(EventType::Info));
    execution.phases = Phases { end: execution.phases.end, ..Phases::default() };
    execution.lag = Nanos::from_millis(lag);
    execution
}

#[test]
fn a_run_is_repeated_once_if_only_a_stall_made_it_unknown() {
    use Status::{Invalid, Unknown, Valid};
    let unbooted: Program = |plan| {
        let mut execution = unserved(plan, 8000);
        execution.trouble = Some("n1 ended before the cluster served".to_owned());
        execution
    };
    let stalled: Program = |plan| unserved(plan, 900);
    let cut_short: Program = |plan| {
        let mut execution = unserved(plan, 900);
        execution.phases.ready = Some(Nanos::ZERO);
        execution
    };
    let table: [(Program, Program, Status, bool); 8] = [
        (stalled, durable, Valid, true),
        (stalled, volatile, Invalid, true),
        (stalled, |plan| unserved(plan, 0), Invalid, true),
        (stalled, stalled, Unknown, true),
        (unbooted, durable, Unknown, false),
        (cut_short, durable, Unknown, false),
        (|plan| unserved(plan, 0), durable, Invalid, false),
        (|plan| crashes_if(true, unserved(plan, 900)), durable, Invalid, false),
    ];
    let context = &Arc::new(Context::new(WorldKind::Processes));
    for (row, (first, second, status, is_repeated)) in table.into_iter().enumerate() {
        let run = case(plan("kill"), first, context);
        let ended = drive(Experiment::new(context, |lab| examine(lab, run, None)), second, 9);
        assert_eq!(ended.value.case.status(), status, "row {row}");
        assert_eq!(
            summary(&ended).ends_with("repeated-after-stall kept"),
            is_repeated,
            "row {row}"
        );
        let repetitions = ended.trials.iter().filter(|trial| trial.purpose == Purpose::AfterStall);
        assert_eq!(repetitions.count(), usize::from(is_repeated), "row {row}");
    }
}
