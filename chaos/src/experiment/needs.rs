//! Executes a failed plan with fewer faults, to find out which classes of them it needs.

use super::lab::{Lab, Purpose, Series};
use super::vary::{self, Fork};
use crate::finding::needs::{Need, Needs, strongest};
use crate::finding::{Case, Failure, Signature};
use crate::plan::Plan;
use crate::world::WorldKind;
use chaos_node::Nanos;
use std::collections::BTreeSet;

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
        let plans = candidates.iter().map(|needs| case.restricted(failure, needs)).collect();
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
        return Narrowed { case: narrowed, is_provisional };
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
