//! The last stages of a run, against readings that a test makes up.

use super::{Booted, Command, Driver, Event, Outlook, Reading, Task};
use chaos_check::check::{Property, Status, check};
use chaos_node::{KEY_VALUE, Nanos, NodeId};
use chaos_plan::facts::Recorded;
use chaos_plan::facts::notes::Note;
use chaos_plan::facts::probe::{Probe, Sample, Samples, Stage};
use chaos_plan::faults::{Limits, no_limits};
use chaos_plan::plan::{Overtime, Plan};

const REAL_TIME: Limits = |_| Some("no date jump");
const STEADY: Nanos = Nanos::from_secs(2);

/// What the services show. It gets the seconds since the faults by the clock, and by the date.
type Services<'a> = &'a dyn Fn(u64, u64) -> (Result<(), String>, Outlook);

fn plan(has_deadline: bool) -> Plan {
    let mut plan = chaos_plan::testing::plan()
        .with_clients(Vec::new())
        .with_duration(Nanos::ZERO)
        .with_checks(vec![Property::HEALTH])
        .edited(|new| {
            new.load.final_reads = Vec::new();
            new.oracle.recovery = Nanos::from_secs(3);
        });
    plan.schedule.wait.overtime = Some(Overtime { limit: Overtime::LIMIT, has_deadline });
    plan
}

fn execute(plan: &Plan, limits: Limits, services: Services<'_>) -> Recorded {
    let booted = Booted { limits, ..Booted::for_test(plan, KEY_VALUE) };
    let (mut driver, mut recorded) = (Driver::new(plan, &booted), Recorded::default());
    let (mut now, mut jumped, mut has_ended) = (Nanos::ZERO, Nanos::ZERO, false);
    driver.start(now);
    loop {
        match driver.command() {
            Some(Command::Wake { at, alarm }) => {
                now = now.max(at);
                driver.on(now, Event::Alarm(alarm));
            }
            Some(Command::Perform(Task::Sample(stage))) => {
                let (result, outlook) =
                    services(now.as_millis() / 1000, (now + jumped).as_millis() / 1000);
                let after = vec![Sample::new(Probe::HealthCheck, NodeId(1), result)];
                let samples = Samples { after, ..Samples::new(stage, now, now) };
                driver
                    .on(now, Event::Performed(Some(Reading { samples, steady: STEADY, outlook })));
            }
            Some(Command::Perform(_)) => driver.on(now, Event::Performed(None)),
            Some(Command::AdvanceDate(time)) => jumped += time,
            Some(Command::Record(node, fact)) => recorded.record(now, node, *fact),
            Some(Command::GiveUp(reason)) => return Recorded::inconclusive(reason),
            Some(_) => {}
            None if std::mem::replace(&mut has_ended, true) => break,
            None => driver.begin_ending(now),
        }
    }
    Recorded { execution: driver.finish(now), ..recorded }
}

/// The verdict, and the seconds that the run took.
fn result(plan: &Plan, limits: Limits, services: Services<'_>) -> (Status, u64) {
    let execution = execute(plan, limits, services);
    let outcomes = check(plan, &execution, &chaos_checker::Budget::default());
    (Status::of(&outcomes), execution.phases.end.as_millis() / 1000)
}

fn healthy_if(holds: bool) -> (Result<(), String>, Outlook) {
    (if holds { Ok(()) } else { Err("sick".to_owned()) }, Outlook::MayRecover)
}

#[test]
fn only_a_stated_time_is_a_deadline() {
    let late = &|time, _| healthy_if(time >= 100);
    assert_eq!(result(&plan(false), REAL_TIME, late).0, Status::Valid);
    assert_eq!(result(&plan(true), no_limits, late), (Status::Invalid, 3));
    assert_eq!(result(&plan(true), no_limits, &|_, _| healthy_if(true)), (Status::Valid, 2));
}

#[test]
fn a_service_must_stay_healthy() {
    let flaps = &|time: u64, _| healthy_if(time % 3 == 1);
    assert_eq!(result(&plan(false), REAL_TIME, flaps).0, Status::Invalid);
}

#[test]
fn an_exact_run_advances_the_date_before_it_says_never() {
    let lease = &|_, date| healthy_if(date >= 3600);
    assert_eq!(result(&plan(false), REAL_TIME, lease), (Status::Invalid, 360));
    assert_eq!(result(&plan(false), no_limits, lease), (Status::Valid, 362));
    assert_eq!(result(&plan(false), no_limits, &|_, _| healthy_if(false)), (Status::Invalid, 720));
}

#[test]
fn the_control_of_a_date_jump_waits_as_long_without_it() {
    let (mut control, lease) = (plan(false), &|_, date| healthy_if(date >= 3600));
    control.schedule.wait.keeps_date = true;
    assert_eq!(result(&control, no_limits, lease), (Status::Invalid, 720));
}

#[test]
fn the_error_from_before_the_date_jump_is_the_evidence() {
    let expires = &|_, date| {
        (Err(if date < 3600 { "stuck" } else { "token expired" }.to_owned()), Outlook::MayRecover)
    };
    let execution = execute(&plan(false), no_limits, expires);
    let (_, samples) = Samples::of(&execution, Stage::Services).unwrap();
    assert_eq!(samples.lost()[0].reason(), "stuck");
    assert_eq!(
        Vec::from_iter(Note::overdue(&execution).map(|(_, stage)| stage)),
        [Stage::Services]
    );
}

#[test]
fn an_outlook_shortens_the_wait() {
    for (outlook, expected) in [
        (Outlook::Hopeless, (Status::Invalid, 0)),
        (Outlook::UsualTimeOnly, (Status::Invalid, 3)),
        (Outlook::Misdescribed("wrong rule".to_owned()), (Status::Unknown, 0)),
    ] {
        let services = &|_, _| (Err(String::new()), outlook.clone());
        assert_eq!(result(&plan(false), no_limits, services), expected, "{outlook:?}");
    }
}
