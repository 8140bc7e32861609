//! Runs of the driver against a store whose nodes respond as a test says.

use super::{Booted, Command, Driver, Event};
use chaos_check::check::{Property, check, foremost};
use chaos_checker::Budget;
use chaos_client::Attempt;
use chaos_node::{COUNTER, KEY_VALUE, Nanos, NodeId, Reply, Rng, Value};
use chaos_plan::facts::{Facts, Recorded};
use chaos_plan::faults::NodeSpec;
use chaos_plan::plan::{Baseline, Overtime, Plan};
use chaos_property::{Execution, Traced};
use std::collections::BTreeMap;

/// Gets whether the faults are over, the node and the operation. None leaves the response to the store.
type Quirk<'a> = &'a mut dyn FnMut(bool, u16, &str) -> Option<Attempt>;

fn plan() -> Plan {
    let operations = vec!["get".to_owned(), "put".to_owned()];
    chaos_plan::testing::plan()
        .with_checks(vec![Property::LINEARIZABLE, Property::RECOVERY])
        .edited(|new| {
            new.nodes = 3;
            new.baseline =
                Baseline { keys: vec!["x".into(), "y".into()], operations, ..Baseline::default() };
        })
}

/// The key `y` has a value from the start.
fn execute(plan: &Plan, quirk: Quirk<'_>) -> Recorded {
    let booted =
        Booted::for_test(plan, if plan.oracle.model == "counter" { COUNTER } else { KEY_VALUE });
    let (mut driver, mut now, mut trace) = (Driver::new(plan, &booted), Nanos::ZERO, Vec::new());
    let mut store = BTreeMap::from([(Value::from("y"), Value::from("seeded"))]);
    let mut facts = Facts::default();
    driver.record_baseline(now);
    loop {
        let event;
        (now, event) = match driver.command() {
            Some(Command::Record(node, payload)) => {
                facts.push(&trace, now, node, *payload);
                continue;
            }
            Some(Command::Note(node, observation)) => {
                trace.push(Traced { time: now, node, clock: now, observation });
                continue;
            }
            Some(
                Command::Completed { .. }
                | Command::Inject(_)
                | Command::FindListener(_)
                | Command::FindViolation
                | Command::AdvanceDate(_)
                | Command::Perform(_)
                | Command::Disconnect { .. },
            ) => {
                continue;
            }
            Some(Command::GiveUp(reason)) => {
                return Execution { trouble: Some(reason), ..driver.finish(now) }.into();
            }
            _ if driver.is_over(now) => {
                return Recorded { execution: Execution { trace, ..driver.finish(now) }, facts };
            }
            None => {
                driver.start(now);
                continue;
            }
            Some(Command::Wake { at, alarm }) => (at.max(now), Event::Alarm(alarm)),
            Some(Command::Sleep { client, until }) => {
                (until, Event::Attempt { client, attempt: Attempt::Elapsed })
            }
            Some(Command::Send { client, node, request, until }) => {
                let op = request.op;
                let attempt =
                    quirk(driver.phases.healed.is_some(), node.0, &op.f).unwrap_or_else(|| {
                        store.extend((op.f == "put").then(|| (op.key.clone(), op.value)));
                        Attempt::Answered(Reply::Ok(
                            store.get(&op.key).cloned().unwrap_or_default(),
                        ))
                    });
                let at =
                    if attempt == Attempt::Elapsed { until } else { now + Nanos::from_millis(1) };
                (at, Event::Attempt { client, attempt })
            }
        };
        driver.on(now, event);
    }
}

/// The start of the violation's summary, or `Valid`.
fn verdict(plan: &Plan, quirk: Quirk<'_>) -> String {
    let outcomes = check(plan, &execute(plan, quirk), &Budget::default());
    match foremost(&outcomes) {
        Some(violation) => violation.summary.split(" before the faults").next().unwrap().to_owned(),
        None => format!("{:?}", chaos_check::check::Status::of(&outcomes)),
    }
}

fn error() -> Attempt {
    Attempt::Answered(Reply::Info("503".to_owned()))
}

#[test]
fn the_model_starts_from_the_initial_state() {
    let mut plan = plan();
    assert_eq!(verdict(&plan, &mut |_, _, _| None), "Valid");
    assert_eq!(verdict(&plan, &mut |healed, _, _| (!healed).then(error)), "Unknown");
    plan.baseline.keys.clear();
    assert!(verdict(&plan, &mut |_, _, _| None).contains("seeded"));
}

#[test]
fn each_operation_must_work_again_at_each_node() {
    for broken in ["get", "put"] {
        let found = verdict(&plan(), &mut |healed, node, f| {
            (healed && node == 2 && f == broken).then(error)
        });
        assert_eq!(found, format!("`{broken}` succeeded at n2"));
    }
}

#[test]
fn a_few_errors_after_the_faults_are_allowed() {
    let mut stale_connections = 0..10;
    let quirk = &mut |healed, _, f: &str| {
        (healed && f == "put" && stale_connections.next().is_some()).then(error)
    };
    assert_eq!(verdict(&plan(), quirk), "Valid");
}

#[test]
fn an_operation_must_succeed_as_often_in_a_row_as_before() {
    let mut plan = with_overtime(false);
    plan.baseline.streak = 5;
    let lost = "`put` succeeded several times in a row at n1";
    for (before, after, expected) in [(3, 3, "Valid"), (3, 2, lost), (7, 6, "Valid"), (7, 5, lost)]
    {
        let mut puts = 0;
        let found = verdict(&plan, &mut |healed, _, f| {
            puts += u32::from(f == "put");
            (f == "put" && puts.is_multiple_of(if healed { after } else { before })).then(error)
        });
        assert_eq!(found, expected, "each {before}th fails, and then each {after}th");
    }
}

#[test]
fn a_server_that_fails_at_random_is_blamed_only_if_it_fails_more_often_afterwards() {
    let mut plan = with_overtime(true);
    (plan.baseline.streak, plan.oracle.recovery) = (5, Nanos::from_secs(5));
    let violations = |before: u64, after: u64| {
        let is_violated = |seed: &u64| {
            let mut rng = Rng::new(*seed);
            let execution = execute(&plan, &mut |healed, _, f| {
                (f == "put" && rng.below(100) < if healed { after } else { before }).then(error)
            });
            foremost(&check(&plan, &execution, &Budget::default())).is_some()
        };
        (0..200).filter(is_violated).count()
    };
    assert_eq!([10, 35, 50].map(|percent| violations(percent, percent)), [0; 3]);
    assert_eq!(violations(0, 90), 200);
}

#[test]
fn the_writes_of_a_streak_take_the_keys_in_turn() {
    let mut plan = plan();
    plan.baseline.streak = 5;
    let execution = execute(&plan, &mut |_, _, _| None);
    let writes = execution.history.iter().filter(|event| event.f == "put" && event.node.is_some());
    let keys = Vec::from_iter(writes.filter_map(|event| Some(event.key.as_ref()?.to_string())));
    assert!(keys[0] != keys[1] && keys[0] == keys[2], "{keys:?}");
}

#[test]
fn another_node_may_lead_but_one_must() {
    let redirect = |leader| Attempt::Answered(Reply::Redirect(Some(NodeId(leader))));
    for follower in [|_| error(), redirect] {
        let after_failover_to = |next| {
            verdict(&plan(), &mut |healed, node, f| {
                let leader = if healed { next } else { 1 };
                (f == "put" && node != leader).then(|| follower(leader))
            })
        };
        assert_eq!(after_failover_to(3), "Valid");
        assert_eq!(after_failover_to(9), "`put` succeeded at n1");
    }
}

#[test]
fn a_follower_that_refused_everything_must_still_respond() {
    let quirk = &mut |healed, node, _: &str| {
        (node == 3).then(|| if healed { Attempt::Elapsed } else { error() })
    };
    assert_eq!(verdict(&plan(), quirk), "n3 responded");
    assert_eq!(
        verdict(&plan(), &mut |_, node, _| (node == 3).then_some(Attempt::Elapsed)),
        "Valid"
    );
}

#[test]
fn acknowledged_writes_must_become_visible_again() {
    let quirk = &mut |healed, _, f: &str| {
        (healed && f == "put").then_some(Attempt::Answered(Reply::Ok(Value::Nil)))
    };
    assert_eq!(verdict(&plan(), quirk), "new writes became visible at n1");
}

#[test]
fn only_a_declared_refusal_counts_as_working() {
    let quirk = &mut |healed, _, f: &str| {
        (healed && f == "put").then(|| Attempt::Refused("sold out".to_owned()))
    };
    assert_eq!(verdict(&plan(), quirk), "`put` succeeded at n1");
    let refusals = serde_json::from_str(r#"{ "sold out": "transient" }"#).unwrap();
    assert_eq!(verdict(&plan().edited(|new| new.oracle.refusals = refusals), quirk), "Valid");
}

#[test]
fn new_writes_follow_the_final_reads_and_are_recorded_only_before_a_drill() {
    let calls = |plan: &Plan| {
        assert_eq!(verdict(plan, &mut |_, _, _| None), "Valid");
        let execution = execute(plan, &mut |_, _, _| None);
        let later =
            execution.history.iter().filter(|it| Some(Nanos(it.time.0)) >= execution.phases.healed);
        later.step_by(2).map(|it| it.f.clone()).collect::<Vec<_>>()
    };
    assert_eq!(calls(&plan()), ["get", "get"]);
    assert_eq!(calls(&plan().with_drill(vec![NodeSpec::One]))[..3], ["get", "get", "put"]);
}

#[test]
fn the_refusals_of_followers_are_no_success_but_that_of_a_leader_is() {
    let refusals =
        serde_json::from_str(r#"{ "sold out": "transient", "follower": "transient" }"#).unwrap();
    let plan = plan().edited(|new| new.oracle.refusals = refusals);
    for (of_leader, expected) in [("sold out", "Valid"), ("follower", "`put` succeeded at n1")] {
        let found = verdict(&plan, &mut |healed, node, f| {
            let reason = if node == 1 { healed.then_some(of_leader)? } else { "follower" };
            (f == "put").then(|| Attempt::Refused(reason.to_owned()))
        });
        assert_eq!(found, expected);
    }
}

#[test]
fn a_counter_must_grow_again() {
    let operations = vec!["add".to_owned(), "read".to_owned()];
    let baseline = Baseline { operations, ..Baseline::default() };
    let plan = plan().with_checks(vec![Property::RECOVERY]).edited(|new| {
        new.baseline = baseline;
        new.load.read = "read".to_owned();
        new.oracle.model = "counter".to_owned();
    });
    for (freezes, expected) in [(false, "Valid"), (true, "new writes became visible at n1")] {
        let mut sum = 0;
        let found = verdict(&plan, &mut |healed, _, f| {
            sum += i64::from(f == "add" && !(healed && freezes));
            Some(Attempt::Answered(Reply::Ok(Value::Int(sum))))
        });
        assert_eq!(found, expected);
    }
}

fn with_overtime(has_deadline: bool) -> Plan {
    let mut plan = plan();
    plan.schedule.wait.overtime = Some(Overtime { limit: Overtime::LIMIT, has_deadline });
    plan
}

#[test]
fn a_late_recovery_is_valid_unless_there_is_a_deadline() {
    for (broken, errors) in [("get", 220), ("put", 150)] {
        for (plan, is_valid) in
            [(with_overtime(false), true), (with_overtime(true), false), (plan(), false)]
        {
            let mut errors = 0..errors;
            let found = verdict(&plan, &mut |healed, _, f| {
                (healed && f == broken && errors.next().is_some()).then(error)
            });
            assert_eq!(found == "Valid", is_valid, "{broken}: {found}");
        }
    }
}

#[test]
fn what_never_recovers_is_violated_after_few_requests() {
    for broken in ["get", "put"] {
        let (plan, mut requests) = (with_overtime(false), 0);
        let execution = execute(&plan, &mut |healed, _, f| {
            requests += 1;
            (healed && f == broken).then(error)
        });
        let outcomes = check(&plan, &execution, &Budget::default());
        assert!(foremost(&outcomes).unwrap().time > Some(Overtime::LIMIT));
        assert!(requests < 700, "{requests}");
    }
}

#[test]
fn overtime_changes_nothing_in_a_run_that_recovers_promptly() {
    let [old, new] = [plan(), with_overtime(false)].map(|plan| execute(&plan, &mut |_, _, _| None));
    assert_eq!(
        (&old.history, &old.trace, &old.facts, old.phases),
        (&new.history, &new.trace, &new.facts, new.phases)
    );
}
