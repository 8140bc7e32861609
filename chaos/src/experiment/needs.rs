//! Executes a failed plan with fewer faults, to find out which classes of them it needs.

use super::lab::{Lab, Purpose, Series};
use super::vary::{self, Fork};
use crate::finding::needs::{Need, Needs, strongest};
use crate::finding::{Case, Failure, Signature};
use crate::plan::Plan;
use crate::world::WorldKind;
use chaos_node::Nanos;
use std::collections::BTreeSet;

/// With fewer faults a violation may come later.
const SLACK: Nanos = Nanos::from_secs(1);

pub struct Narrowed {
    /// The same symptom with as few needs as trials can show. None if all suspects stay.
    pub case: Option<Case>,
    /// Whether a suspect stays only because no trial without it had a verdict.
    pub is_provisional: bool,
}

pub async fn narrow(
    lab: Lab,
    run: Case,
    signature: Signature,
    tries_without_faults: bool,
) -> Narrowed {
    lab.learn(&run);
    let mut refuted = BTreeSet::new();
    if !tries_without_faults {
        refuted.insert(Needs::new());
    }
    let mut narrowed: Option<Case> = None;
    'narrower: loop {
        let case = narrowed.as_ref().unwrap_or(&run);
        let Some(failure) = case.find(&signature) else {
            return Narrowed { case: None, is_provisional: true };
        };
        let suspects = &failure.id.needs;
        // That a failure is an accepted one is not decided here.
        let is_fewer = |needs: &Needs| {
            needs.is_subset(suspects)
                && needs != suspects
                && !lab.context.accepted.contains(&failure.id.with_needs(needs.clone()))
        };
        let mut candidates = subsets(suspects);
        candidates.retain(|needs| is_fewer(needs) && !refuted.contains(needs));
        let mut plans: Vec<_> =
            candidates.iter().map(|needs| case.restricted(failure, needs)).collect();
        if lab.context.world == WorldKind::Exact {
            shorten(&mut plans, case, &signature);
        }
        // Few bugs need several classes of faults, so that conclusion gets more schedules.
        let mut trials = with_fewer_faults(&lab, plans, if suspects.len() > 1 { 2 } else { 1 });
        let mut passed = BTreeSet::new();
        while let Some((number, trial)) = trials.next().await {
            if trial.find(&signature).is_some_and(|found: &Failure| is_fewer(&found.id.needs)) {
                if !lab.context.world.is_quick() {
                    refuted.extend(passed);
                }
                narrowed = Some(trial);
                continue 'narrower;
            } else if trial.decides(&signature) {
                passed.insert(candidates[number % candidates.len()].clone());
            }
        }
        let is_provisional = passed.len() < candidates.len() || lab.is_unfinished();
        let Some(case) = narrowed else { return Narrowed { case: None, is_provisional } };
        let case = with_all_checks(&lab, case, &run.plan, &signature).await;
        return Narrowed { is_provisional: is_provisional || case.is_none(), case };
    }
}

/// Gives a [shortened](shorten) case all checks and the whole overtime again. None if it then no longer fails.
async fn with_all_checks(
    lab: &Lab,
    case: Case,
    original: &Plan,
    signature: &Signature,
) -> Option<Case> {
    let mut plan = Plan { checks: original.checks.clone(), ..case.plan.clone() };
    plan.baseline.overtime = original.baseline.overtime;
    let id = |case: &Case| case.find(signature).map(|failure| failure.id.clone());
    if plan == case.plan {
        return Some(case);
    }
    lab.execute(Purpose::FewerFaults, plan).await.filter(|whole| id(whole) == id(&case))
}

/// Ends trials soon after the time of the violation. Only one of a time limit needs the whole overtime.
fn shorten(
    plans: &mut [Plan],
    Case { plan: whole, execution, outcomes, .. }: &Case,
    signature: &Signature,
) {
    let Some(violation) = signature.violation(whole, execution, outcomes) else { return };
    let Some((seen, ready)) = violation.time.zip(execution.phases.ready) else { return };
    let end = seen.saturating_sub(ready) + SLACK;
    for plan in plans {
        if end < plan.duration {
            *plan = super::vary::until(plan, end);
        }
        if !violation.property.is_timed() && plan.baseline.overtime.is_some() {
            plan.limit_overtime(whole.overtime_to_show(
                Some(violation.property),
                Some(seen),
                execution,
            ));
            plan.checks.retain(|property| !property.is_timed());
        }
    }
}

/// None of them, each alone, and all but one.
fn subsets(suspects: &Needs) -> Vec<Needs> {
    let mut all = vec![Needs::new()];
    all.extend(suspects.iter().map(Need::with_implied));
    all.extend(strongest(suspects).into_iter().map(|need| suspects - &[need].into()));
    let mut seen = BTreeSet::new();
    all.retain(|needs| seen.insert(needs.clone()));
    all
}

/// Each plan runs under its own schedule before any runs under another.
pub(super) fn with_fewer_faults(lab: &Lab, plans: Vec<Plan>, schedules: usize) -> Series<'_> {
    let (fork, schedules) = match lab.context.world {
        // Simulated runs are cheap, and their failures are rarer.
        WorldKind::Sim => (Fork::Start, 16 * schedules),
        WorldKind::Exact => (Fork::At(Nanos::ZERO, None), schedules),
        WorldKind::Processes => (Fork::Start, schedules),
    };
    lab.series(Purpose::FewerFaults, plans.len() * schedules, move |number| {
        let (plan, schedule) = (plans[number % plans.len()].clone(), number / plans.len());
        let seed = vary::seed(plan.seed, &format!("schedule {schedule}"));
        if schedule == 0 { plan } else { vary::reschedule(plan, fork, seed) }
    })
}
