//! Executes a failed plan with fewer faults, to find out which classes of them it needs.

use super::lab::{Lab, Purpose, Series};
use super::vary::{self, Fork};
use crate::check::{PropertyExt, Violation, overtime_to_show};
use crate::finding::needs::{Need, Needs, strongest};
use crate::finding::{Case, Failure, Signature};
use crate::plan::Plan;
use crate::world::WorldKind;
use chaos_node::Nanos;
use std::collections::BTreeSet;
use std::ops::Range;

/// How long a shortened trial runs past the time of the original violation, which may occur later with fewer faults.
const SLACK: Nanos = Nanos::from_secs(1);

/// A fault counts as needed only if the failure recurs with it this many times, in at most `MAX_SCHEDULES` other schedules.
const RECURRENCES: usize = 2;
const MAX_SCHEDULES: usize = 4;

pub struct Narrowed {
    /// An execution that has the same symptom with the fewest fault classes. `None` if no class could be removed.
    pub case: Option<Case>,
    /// Whether a fault class was kept without evidence: the trials without it were inconclusive, or may have passed by chance.
    pub is_provisional: bool,
}

pub async fn narrow(lab: Lab, run: Case, signature: Signature) -> Narrowed {
    lab.learn(&run);
    let mut narrowed: Option<Case> = None;
    'narrower: loop {
        let case = narrowed.as_ref().unwrap_or(&run);
        let Some(failure) = case.find(&signature) else {
            return Narrowed { case: None, is_provisional: true };
        };
        let suspects = &failure.id.needs;
        // Skip the sets of faults that would make this a finding that the workload accepts. `acceptance` decides those.
        let is_fewer = |needs: &Needs| {
            needs.is_subset(suspects)
                && needs != suspects
                && !lab.context.accepted.contains(&failure.id.with_needs(needs.clone()))
        };
        let mut candidates = subsets(suspects);
        candidates.retain(is_fewer);
        let mut plans: Vec<_> =
            candidates.iter().map(|needs| case.restricted(failure, needs)).collect();
        if lab.context.world == WorldKind::Exact {
            shorten(&mut plans, case, &signature);
        }
        // Most unneeded faults are ruled out in the first schedule. The others count as needed if the plan passes without them in
        // twice as many schedules as the failure took to recur.
        let (mut schedules, mut is_provisional) = (0..1, false);
        while !schedules.is_empty() && !plans.is_empty() {
            let mut trials = with_fewer_faults(&lab, plans.clone(), schedules.clone());
            let mut passed = BTreeSet::new();
            while let Some((number, trial)) = trials.next().await {
                if trial.find(&signature).is_some_and(|found: &Failure| is_fewer(&found.id.needs)) {
                    narrowed = Some(trial);
                    continue 'narrower;
                } else if trial.decides(&signature) {
                    passed.insert(number % plans.len());
                }
            }
            drop(trials);
            is_provisional = passed.len() < plans.len() || lab.is_unfinished();
            if is_provisional || schedules.start > 0 {
                break;
            } else if lab.is_out_of_work() {
                is_provisional = true;
                break;
            }
            let took = schedules_to_recur(&lab, case, &signature).await;
            (schedules, is_provisional) = (1..2 * took.unwrap_or(0), took.is_none());
            // What fails with few faults also fails with more, so only the largest subsets are tried in further schedules.
            let mut subsets = candidates.iter();
            plans.retain(|_| {
                subsets.next().is_some_and(|own| {
                    candidates.iter().filter(|other| own.is_subset(other)).count() == 1
                })
            });
        }
        discard_timeouts(&lab, &run);
        let Some(case) = narrowed else { return Narrowed { case: None, is_provisional } };
        let case = with_all_checks(&lab, case, &run.plan, &signature).await;
        return Narrowed { is_provisional: is_provisional || case.is_none(), case };
    }
}

/// Tries to reproduce the symptom of a run with only the fault classes in `kept`, in the run's own schedule. The trial is not
/// shortened, because a different cause may show at any time.
pub async fn with_only(lab: Lab, run: Case, signature: Signature, kept: Needs) -> Option<Case> {
    lab.learn(&run);
    let mut plans = vec![run.restricted(run.find(&signature)?, &kept)];
    if lab.context.world == WorldKind::Exact
        && let Some(violation) = signature.violation(&run.plan, &run.execution, &run.outcomes)
    {
        limit_overtime(&mut plans[0], &run, &violation);
    }
    let is_new = |found: &Failure| {
        found.id.needs.is_subset(&kept) && !found.id.is_covered_by(&lab.context.accepted)
    };
    let (mut trials, mut found) = (with_fewer_faults(&lab, plans, 0..1), None);
    while found.is_none()
        && let Some((_, trial)) = trials.next().await
    {
        found = trial.find(&signature).is_some_and(is_new).then_some(trial);
    }
    drop(trials);
    discard_timeouts(&lab, &run);
    with_all_checks(&lab, found?, &run.plan, &signature).await
}

/// Exact trials have a short wait, so their timeouts are not reported as further failures.
fn discard_timeouts(lab: &Lab, run: &Case) {
    if lab.context.world == WorldKind::Exact && !run.plan.has_deadline() {
        lab.discard_timeouts();
    }
}

/// The number of other schedules that it takes for the failure to recur `RECURRENCES` times. `None` if it is too rare for that.
async fn schedules_to_recur(lab: &Lab, case: &Case, signature: &Signature) -> Option<usize> {
    let mut plans = vec![case.plan.clone()];
    if lab.context.world == WorldKind::Exact {
        plans[0].limit_overtime(short_wait(case, signature));
    }
    let mut trials = if case.plan.is_derived_script() {
        // Use the same schedules with which the measurement of this plan's failure rate begins.
        lab.series(Purpose::AnotherSchedule, MAX_SCHEDULES, move |number| {
            vary::neighbour(&plans[0], number as u64)
        })
    } else {
        if lab.context.world == WorldKind::Exact && !case.plan.has_generated_steps() {
            shorten(&mut plans, case, signature);
        }
        in_schedules(lab, Purpose::AnotherSchedule, plans, 1..1 + MAX_SCHEDULES)
    };
    let mut failures = 0;
    loop {
        let (number, trial) = trials.next().await?;
        failures += usize::from(
            trial
                .failures
                .iter()
                .any(|failure| signature.matches(failure) || signature.is_sibling(failure)),
        );
        if failures == RECURRENCES {
            return Some((number + 1).div_ceil(seeds_per_schedule(lab)));
        }
    }
}

/// Reruns a [shortened](shorten) case with all checks and the full wait for recovery. `None` if it then no longer fails in that way.
async fn with_all_checks(
    lab: &Lab,
    case: Case,
    original: &Plan,
    signature: &Signature,
) -> Option<Case> {
    let mut plan = case.plan.clone().with_checks(original.oracle.checks.clone());
    plan.schedule.wait.overtime = original.schedule.wait.overtime;
    let id = |case: &Case| case.find(signature).map(|failure| failure.id.clone());
    if plan == case.plan {
        return Some(case);
    }
    lab.execute(Purpose::FewerFaults, plan).await.filter(|whole| id(whole) == id(&case))
}

/// Shortens the plans of trials, so that they end soon after the time of the original violation.
fn shorten(plans: &mut [Plan], case: &Case, signature: &Signature) {
    let Some(violation) = signature.violation(&case.plan, &case.execution, &case.outcomes) else {
        return;
    };
    let seen = violation.time.zip(case.execution.phases.ready);
    let end = seen.map_or(Nanos::MAX, |(seen, ready)| seen.saturating_sub(ready) + SLACK);
    for plan in plans {
        if end < plan.schedule.duration {
            *plan = super::vary::until(plan, end);
        }
        limit_overtime(plan, case, &violation);
    }
}

/// How long the deterministic trials about the failure of this case wait for recovery. Only the counterexample waits in full.
fn short_wait(case: &Case, signature: &Signature) -> Nanos {
    let violation = signature.violation(&case.plan, &case.execution, &case.outcomes);
    let seen = violation.and_then(|violation| violation.time);
    overtime_to_show(&case.plan, signature.property(), seen, &case.execution)
}

/// Shortens a trial's wait for recovery. Unless the violation is that of a time limit, the trial then checks no such limit.
fn limit_overtime(plan: &mut Plan, case: &Case, violation: &Violation) {
    let (property, seen) = (violation.property, violation.time);
    if plan.schedule.wait.overtime.is_some() && (seen.is_some() || property.is_timed()) {
        plan.limit_overtime(overtime_to_show(&case.plan, Some(property), seen, &case.execution));
        plan.oracle.checks.retain(|check| property.is_timed() || !check.is_timed());
    }
}

/// The subsets of fault classes to try: the empty set, each class alone, and all classes but one.
fn subsets(suspects: &Needs) -> Vec<Needs> {
    let mut all = vec![Needs::new()];
    all.extend(suspects.iter().map(Need::with_implied));
    all.extend(strongest(suspects).into_iter().map(|need| suspects - &[need].into()));
    let mut seen = BTreeSet::new();
    all.retain(|needs| seen.insert(needs.clone()));
    all
}

pub(super) fn with_fewer_faults(
    lab: &Lab,
    plans: Vec<Plan>,
    schedules: Range<usize>,
) -> Series<'_> {
    in_schedules(lab, Purpose::FewerFaults, plans, schedules)
}

/// The number of seeds that count as one schedule. The simulator gets more, because its runs are cheap and fail more rarely.
fn seeds_per_schedule(lab: &Lab) -> usize {
    if lab.context.world.is_quick() { 16 } else { 1 }
}

/// Requests a trial for each plan in each schedule, ordered by schedule. Schedule 0 is a plan's original one.
fn in_schedules(
    lab: &Lab,
    purpose: Purpose,
    plans: Vec<Plan>,
    schedules: Range<usize>,
) -> Series<'_> {
    let fork = if lab.context.world == WorldKind::Exact {
        Fork::At(Nanos::ZERO, None)
    } else {
        Fork::Start
    };
    let seeds = seeds_per_schedule(lab);
    lab.series(purpose, plans.len() * schedules.len() * seeds, move |number| {
        let (plan, schedule) =
            (plans[number % plans.len()].clone(), schedules.start * seeds + number / plans.len());
        let seed = vary::seed(plan.id.seed, &format!("schedule {schedule}"));
        if schedule == 0 { plan } else { vary::reschedule(plan, fork, seed) }
    })
}
