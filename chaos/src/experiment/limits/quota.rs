//! Refusals by design: a server may have a quota, a cart that fills up, or a session that expires.
//!
//! The control sends the run's requests one at a time and without faults. A refusal that only a burst provokes is no quota.

use super::{Excess, repeated};
use crate::check::control::{self, Refusal};
use crate::check::{Property, Status};
use crate::diagnostic::Diagnostic;
use crate::experiment::excuses::{Excuse, Explanation, awaited, without_faults};
use crate::experiment::lab::{Lab, Purpose};
use crate::experiment::median_latency;
use crate::experiment::vary::labelled;
use crate::facts::probe::{Samples, Stage};
use crate::faults::Fault;
use crate::finding::Case;
use crate::plan::{ClientPlan, Plan, PlannedOperation};
use chaos_checker::{Event, EventType};
use chaos_node::Nanos;
use std::collections::BTreeSet;

/// The shortest time between two requests of a control.
const PAUSE: Nanos = Nanos::from_millis(10);

/// A refusal at the end of a run counts only if the server serves as many requests without faults.
pub(in crate::experiment) const EXCUSE: Excuse = Excuse {
    purpose: Purpose::Control,
    suspects: |run| if run.plan.target.server().is_some() { awaited(run) } else { Vec::new() },
    control: Some(|run, context| {
        let Refusal { since, operation, .. } = control::refusal(&run.execution)?;
        let mut calm = control_of(run, &operation, since)?;
        calm.oracle
            .checks
            .extend(BTreeSet::from_iter(awaited(run).into_iter().chain([Property::RECOVERY])));
        // Make the control try the refused write, which the run may have sent only in its final test with nodes down.
        if !calm.baseline.operations.contains(&operation)
            && calm.load.write.as_ref() == Some(&operation)
        {
            calm.baseline.operations.push(operation);
        }
        // Let the control wait as long as the run did: a temporary limit does not explain a permanent refusal.
        if context.world.is_deterministic() {
            calm.schedule.wait.overtime = run.plan.schedule.wait.overtime;
            // Data may expire during a slow control, which must not end its wait.
            calm.schedule.wait.ends_at_violation = false;
        }
        Some(calm)
    }),
    explains: |run, calm| {
        let Refusal { operation, status, reason, .. } = control::refusal(&run.execution)?;
        // A control whose final reads are refused never gets as far as the other operations. Under a rate limit its last
        // response may even be a success.
        let is_alike = control::refusal(&calm.execution).is_none_or(|other| {
            other.status == status || [&operation, &calm.plan.load.read].contains(&&other.operation)
        });
        // The control also explains the refusal if it was itself mostly refused, and so never reached the quota that the run hit.
        let count = |case, kind| events(case, kind, &operation).count();
        let was_turned_away = count(calm, EventType::Ok)
            < count(run, EventType::Ok).min(count(calm, EventType::Fail));
        if is_another_limit(run, calm) {
            return None;
        }
        let needs_login = matches!(status, Some(300..=399 | 401));
        (was_turned_away || (is_alike && !awaited(calm).is_empty())).then(|| Explanation {
            reason: format!("`{operation}` is refused in a control without faults too: {reason}"),
            excess: (!needs_login).then(|| Excess::Operations {
                count: served_before_refusal(run, &operation),
                refused: operation.clone(),
            }),
            diagnostic: Some(Diagnostic::RefusedWithoutFaults { operation, status }),
            ..Explanation::default()
        })
    },
};

/// Resolves a run that passed only because the workload declares the refusal that an operation got after the faults. Unless a
/// control is refused as early, the run is repeated, and the operation must succeed.
pub(super) async fn after_declared_refusal(lab: &Lab, run: Case) -> Case {
    let samples = Samples::of(&run.execution, Stage::Operations).map(|(_, samples)| samples);
    let Some(samples) = samples.filter(|_| run.status() == Status::Valid) else { return run };
    let unprobed = unprobed_refusal(&run);
    for operation in samples.only_refused.iter().chain(unprobed) {
        let Some(plan) = control_of(&run, operation, samples.began) else { continue };
        let control = lab.execute(Purpose::Control, plan).await;
        let Some(calm) = control.filter(|calm| calm.execution.trouble.is_none()) else {
            let reason = format!(
                "`{operation}` is refused after the faults, and its control is inconclusive"
            );
            return run.doubting(&[Property::RECOVERY], &reason, &lab.context.accepted);
        };
        // The control sends more than the run, and so may reach a quota that the run did not.
        let most = most_served(&run, operation);
        if served_until_refused(&calm, operation).is_some_and(|served| served <= most) {
            continue;
        }
        let plan = run.plan.clone().edited(|plan| {
            plan.schedule.wait.needs_success = true;
            plan.baseline.operations.extend(unprobed.cloned());
        });
        let reason = format!("`{operation}` is refused after the faults, but not without them");
        let run = run.clone().doubting(&[Property::RECOVERY], &reason, &lab.context.accepted);
        let plan = labelled(&run.plan, plan);
        return lab.repeat(Purpose::NeedsSuccess, &run, plan).await.unwrap_or(run);
    }
    run
}

/// Whether the control has reached a limit that the run has not: it was served more often, and then refused in other words.
fn is_another_limit(run: &Case, calm: &Case) -> bool {
    let refusals = control::refusal(&run.execution).zip(control::refusal(&calm.execution));
    // Keys, nodes and counts differ from one refusal to the next.
    let words = |refusal: &Refusal| {
        let all = refusal.reason.split(|letter: char| !letter.is_alphanumeric());
        BTreeSet::from_iter(
            all.filter(|word| word.chars().all(char::is_alphabetic)).map(str::to_owned),
        )
    };
    refusals.is_some_and(|(own, other)| {
        own.operation == other.operation
            && words(&own) != words(&other)
            && events(calm, EventType::Ok, &own.operation).count()
                > most_served(run, &own.operation)
    })
}

/// An upper bound on how often `f` took effect in a run, including its health checks.
fn most_served(run: &Case, f: &str) -> usize {
    let counts = [EventType::Ok, EventType::Info].map(|kind| events(run, kind, f).count());
    counts.iter().sum::<usize>() + checking_writes(run) as usize
}

/// The write, if the health checks leave it to the clients, and those were served at first and only refused at the end.
fn unprobed_refusal(run: &Case) -> Option<&String> {
    let (baseline, write) = (&run.plan.baseline, run.plan.load.write.as_ref()?);
    let last = events(run, EventType::Ok, write).last()?.index;
    let refusals = events(run, EventType::Fail, write).filter(|event| event.index > last);
    let is_declared = run.plan.target.server()?.http()?.client_errors().next().is_some();
    (is_declared
        && baseline.streak > 0
        && !baseline.operations.contains(write)
        && refusals.count() >= baseline.streak as usize)
        .then_some(write)
}

/// How often `f` succeeded before it was first refused. None if it never was.
fn served_until_refused(calm: &Case, f: &str) -> Option<usize> {
    let samples = Samples::of(&calm.execution, Stage::Operations);
    let at_end = samples.is_some_and(|(_, own)| own.only_refused.contains(f));
    let first = events(calm, EventType::Fail, f).next().map(|event| event.index);
    let is_earlier = |event: &&Event| first.is_none_or(|first| event.index < first);
    (at_end || first.is_some()).then(|| events(calm, EventType::Ok, f).filter(is_earlier).count())
}

fn events<'a>(case: &'a Case, kind: EventType, f: &'a str) -> impl Iterator<Item = &'a Event> {
    case.execution.history.iter().filter(move |event| event.kind == kind && event.f == f)
}

/// How many writes the health checks after the faults sent, up to their last successful one. The history may lack them.
pub(super) fn checking_writes(run: &Case) -> u64 {
    Samples::of(&run.execution, Stage::Operations).map_or(0, |(_, own)| own.writes.into())
}

/// The number of successful operations of any kind, up to the last successful `f`.
pub(super) fn served_before_refusal(run: &Case, f: &str) -> u64 {
    let last = events(run, EventType::Ok, f).last().map_or(0, |event| event.index);
    let early = run.execution.history.iter().take_while(|event| event.index <= last);
    early.filter(|event| event.kind == EventType::Ok).count() as u64 + checking_writes(run)
}

/// A plan without faults, in which one client sends at least the requests of a run that was refused `f` from `since` on.
fn control_of(run: &Case, f: &str, since: Nanos) -> Option<Plan> {
    let Case { plan, execution, .. } = run;
    let calm = without_faults(run);
    let mut operations = Vec::from_iter(calm.operations().cloned());
    operations.sort_by_key(|operation| operation.at);
    // The control lasts as long as the run, in which a session may have expired. Time in `idle` faults is excluded, because the
    // user asked for the system to survive it.
    let idle = plan.all_faults().filter_map(|fault| match fault {
        Fault::Idle(idle) => Some(idle.time),
        _ => None,
    });
    let elapsed = since.saturating_sub(execution.phases.ready? + idle.sum());
    let (healed, end) = (calm.schedule.duration, elapsed.max(calm.schedule.duration * 3 / 2));
    let mut extra = repeated(&calm, &plan.load.read, extra_requests(run, operations.len()));
    if f != plan.load.read {
        extra.extend(repeated(
            &calm,
            f,
            events(run, EventType::Invoke, f).count() + checking_writes(run) as usize,
        ));
    }
    let gap = (end - healed) / extra.len().max(1) as u64;
    let spread = |(index, operation)| PlannedOperation { at: healed + gap * index, ..operation };
    operations.extend((0..).zip(extra).map(spread));
    // A client that falls behind never sends its last requests, so it gets twice the time that a request usually took.
    let usual = median_latency(execution, |_, _| true).unwrap_or_default();
    let (mut next, pause) = (Nanos::ZERO, PAUSE.max(usual * 2));
    for operation in &mut operations {
        operation.at = operation.at.max(next);
        next = operation.at + pause;
    }
    Some(calm.with_clients(vec![ClientPlan { operations }]).with_duration(end.max(next)))
}

/// About how many requests the faults have added to the `planned` ones: health checks and retries.
pub(super) fn extra_requests(Case { plan, execution, .. }: &Case, planned: usize) -> usize {
    let count = |kind| {
        let is_early = |event: &&Event| Some(Nanos(event.time.0)) <= execution.phases.healed;
        execution.history.iter().take_while(is_early).filter(|event| event.kind == kind).count()
    };
    let (calls, timeouts) = (count(EventType::Invoke), plan.load.policy.timeouts);
    let attempts = timeouts.operation.0.div_ceil(timeouts.attempt.0) as usize;
    let retries = calls.saturating_sub(count(EventType::Ok)) * attempts;
    calls.saturating_sub(planned) + calls / 2 + retries
}
