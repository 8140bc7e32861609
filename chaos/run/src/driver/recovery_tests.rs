//! Runs of the driver against servers whose responses depend on the time and on their load.

use super::{Booted, Command, Driver, Event};
use chaos_check::check::{Property, Status, check, foremost};
use chaos_client::Attempt;
use chaos_node::{KEY_VALUE, Nanos, NodeId, Op, Profile, QUEUE, Reply, Rng, SUBMIT, Value};
use chaos_plan::facts::Recorded;
use chaos_plan::plan::{AllowedLoss, Overtime, Plan};

struct Call {
    op: Op,
    node: NodeId,
    since_faults: Option<Nanos>,
    /// The number of other requests that are under way.
    load: usize,
}

fn plan(profile: Profile, write: &str, property: Property) -> Plan {
    let mut plan = chaos_plan::testing::plan().with_checks(vec![property]).edited(|new| {
        new.nodes = 2;
        new.load.read = profile.read.to_owned();
    });
    plan.baseline.operations = vec![write.to_owned(), plan.load.read.clone()];
    plan.schedule.wait.overtime = Some(Overtime { limit: Overtime::LIMIT, has_deadline: false });
    plan
}

/// The flaw, or `Valid`.
fn verdict(plan: &Plan, profile: Profile, mut server: impl FnMut(Call) -> Reply) -> String {
    let booted = Booted::for_test(plan, profile);
    let (mut driver, mut now) = (Driver::new(plan, &booted), Nanos::ZERO);
    let (mut agenda, mut recorded) = (Vec::new(), Recorded::default());
    driver.record_baseline(now);
    loop {
        match driver.command() {
            Some(Command::Wake { at, alarm }) => agenda.push((at.max(now), Event::Alarm(alarm))),
            Some(Command::Sleep { client, until }) => {
                agenda.push((until, Event::Attempt { client, attempt: Attempt::Elapsed }));
            }
            Some(Command::Send { client, node, request, .. }) => {
                let load = agenda
                    .iter()
                    .filter(|(_, event)| matches!(event, Event::Attempt { .. }))
                    .count();
                let since_faults = driver.phases.healed.map(|healed| now - healed);
                let attempt =
                    Attempt::Answered(server(Call { op: request.op, node, since_faults, load }));
                agenda.push((now + Nanos::from_millis(1), Event::Attempt { client, attempt }));
            }
            Some(Command::Record(node, payload)) => recorded.record(now, node, *payload),
            Some(_) => {}
            None if driver.is_over(now) => break,
            None if driver.is_idle() => driver.start(now),
            None => {
                agenda.sort_by_key(|(at, _)| *at);
                let event;
                (now, event) = agenda.remove(0);
                driver.on(now, event);
            }
        }
    }
    recorded.execution = driver.finish(now);
    let outcomes = check(plan, &recorded, &chaos_checker::Budget::default());
    foremost(&outcomes)
        .map_or_else(|| format!("{:?}", Status::of(&outcomes)), |found| found.flaw.clone())
}

#[test]
fn a_lossy_queue_gets_new_messages_until_one_arrives() {
    for (profile, write, property, flaw) in [
        (SUBMIT, "submit", Property::CONFIRMATION, "never-confirmed"),
        (QUEUE, "enqueue", Property::QUEUE_DELIVERY, "message-lost"),
    ] {
        let mut plan = plan(profile, write, property)
            .edited(|new| new.oracle.allowed_loss = Some(AllowedLoss::Messages));
        plan.baseline.concurrency = (write == "submit").then_some(8);
        for (deaf_for, expected) in [(0, "Valid"), (1, "Valid"), (100, "Valid"), (9999, flaw)] {
            let (mut messages, mut sent) = (Vec::<Op>::new(), 0);
            let found = verdict(&plan, profile, |Call { op, since_faults, .. }| {
                sent += usize::from(op.f == write);
                if op.f == write
                    && since_faults.is_none_or(|time| time >= Nanos::from_secs(deaf_for))
                {
                    messages.push(op.clone());
                }
                Reply::Ok(match op.f.as_str() {
                    "confirm" => Value::Bool(messages.iter().any(|kept| kept.value == op.value)),
                    "dequeue" => messages
                        .pop_if(|kept| kept.key == op.key)
                        .map_or(Value::Nil, |kept| kept.value),
                    _ => Value::Nil,
                })
            });
            assert_eq!(found, expected, "{write}, {deaf_for} s");
            assert!(sent < 100 * plan.load.final_reads.len(), "{sent}");
        }
    }
}

#[test]
fn each_lossy_queue_must_deliver_again() {
    let mut plan = plan(QUEUE, "enqueue", Property::QUEUE_DELIVERY)
        .edited(|new| new.oracle.allowed_loss = Some(AllowedLoss::Messages));
    plan.load.final_reads.push("late".into());
    for (deaf_for, expected) in [(100, "Valid"), (9999, "message-lost")] {
        let (mut messages, mut has_lost) = (Vec::<Op>::new(), false);
        let found = verdict(&plan, QUEUE, |Call { op, since_faults, .. }| {
            if op.f == "enqueue" {
                let is_deaf = op.key == "late".into()
                    && since_faults.is_some_and(|time| time < Nanos::from_secs(deaf_for));
                // One loss of any queue makes the drain wait.
                let is_lost = is_deaf || (since_faults.is_some() && !has_lost);
                has_lost |= is_lost;
                messages.extend((!is_lost).then(|| op.clone()));
            }
            let oldest = messages.iter().position(|kept| op.f == "dequeue" && kept.key == op.key);
            Reply::Ok(oldest.map_or(Value::Nil, |index| messages.remove(index).value))
        });
        assert_eq!(found, expected, "{deaf_for} s");
    }
}

fn concurrent() -> Plan {
    let mut plan = plan(KEY_VALUE, "put", Property::RECOVERY);
    plan.baseline.concurrency = Some(8);
    plan
}

fn admitting(plan: &Plan, mut admits: impl FnMut(Call) -> bool) -> String {
    verdict(plan, KEY_VALUE, |call| {
        if admits(call) { Reply::Ok(Value::Nil) } else { Reply::Fail("busy".to_owned()) }
    })
}

fn pool(before: usize, after: usize) -> impl Fn(Call) -> bool {
    move |call| {
        call.load
            < if call.since_faults.is_some() && call.node == NodeId(2) { after } else { before }
    }
}

#[test]
fn a_pool_must_serve_as_many_requests_as_before_the_faults() {
    for size in 1..10 {
        assert_eq!(admitting(&concurrent(), pool(size, size)), "Valid", "{size}");
    }
    for (before, after) in [(8, 7), (100, 1), (5, 3), (2, 1)] {
        assert_eq!(admitting(&concurrent(), pool(before, after)), "lost-concurrency", "{before}");
    }
}

#[test]
fn older_plans_and_declared_refusals_demand_no_concurrency() {
    let older = plan(KEY_VALUE, "put", Property::RECOVERY);
    assert_eq!(older.fingerprint(), concurrent().fingerprint());
    assert_eq!(admitting(&older, pool(8, 1)), "Valid");
    let refusals = serde_json::from_str(r#"{ "busy": "transient" }"#).unwrap();
    assert_eq!(
        admitting(&concurrent().edited(|new| new.oracle.refusals = refusals), pool(8, 1)),
        "Valid"
    );
}

#[test]
fn a_pool_may_warm_up_until_the_deadline() {
    let warms_up = |call: Call| {
        call.load == 0 || call.since_faults.is_none_or(|time| time > Nanos::from_secs(300))
    };
    let mut plan = concurrent();
    assert_eq!(admitting(&plan, warms_up), "Valid");
    plan.schedule.wait.overtime = None;
    assert_eq!(admitting(&plan, warms_up), "lost-concurrency");
}

#[test]
fn another_node_may_serve_the_concurrent_requests() {
    let leads = |call: Call| call.node.0 == 1 + u16::from(call.since_faults.is_some());
    let found = verdict(&concurrent(), KEY_VALUE, |call| {
        if leads(call) { Reply::Ok(Value::Nil) } else { Reply::Redirect(None) }
    });
    assert_eq!(found, "Valid");
}

#[test]
fn random_conflicts_are_no_loss_of_concurrency() {
    for seed in 0..500 {
        let mut rng = Rng::new(seed);
        let admits = |call: Call| call.load == 0 || rng.below(100) > seed % 100;
        assert_eq!(admitting(&concurrent(), admits), "Valid", "seed {seed}");
    }
}

#[test]
fn a_rate_limiter_gets_the_time_to_refill() {
    let (mut used, interval) = (Nanos::ZERO, Nanos::from_secs(5));
    let admits = |call: Call| match call.since_faults {
        Some(time) if call.load > 0 => {
            let has_token = used + interval <= time;
            used += interval * u64::from(has_token);
            has_token
        }
        _ => true,
    };
    assert_eq!(admitting(&concurrent(), admits), "Valid");
}

#[test]
fn a_read_that_matches_refused_is_no_loss_of_concurrency() {
    let server =
        |call| if pool(8, 1)(call) { Reply::Ok(Value::Nil) } else { Reply::Redirect(None) };
    assert_eq!(verdict(&concurrent(), KEY_VALUE, server), "Valid");
}
