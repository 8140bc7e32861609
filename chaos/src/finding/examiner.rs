//! Executes a failed plan with fewer faults, to find out which it needs, and whether it is an accepted finding.

use super::needs::{Classifier, Needs, strongest};
use super::{Failure, Id, Signature, failures};
use crate::check::{Outcome, Status, check};
use crate::facts::Recorded;
use crate::plan::{Noise, Plan};
use crate::search::Trials;
use crate::world::WorldKind;
use chaos_checker::Budget;
use chaos_node::{Nanos, Rng};
use std::collections::BTreeSet;

/// A checked execution.
#[derive(Clone)]
pub struct Case {
    pub plan: Plan,
    pub execution: Recorded,
    pub outcomes: Vec<Outcome>,
    pub failures: Vec<Failure>,
}

impl Case {
    /// Accepts the failures that need no further execution for that: their run has had no other faults.
    pub fn new(
        plan: Plan,
        execution: Recorded,
        outcomes: Vec<Outcome>,
        accepted: &BTreeSet<Id>,
    ) -> Case {
        let mut failures =
            failures(&plan, &execution, &outcomes, &|id| accepted.iter().any(|it| it.covers(id)));
        for failure in &mut failures {
            failure.is_accepted = accepted.contains(&failure.id)
                && (failure.id.needs.is_empty()
                    || injected(&plan, &execution, failure) == failure.id.needs);
        }
        Case { plan, execution, outcomes, failures }
    }

    pub fn find(&self, signature: &Signature) -> Option<&Failure> {
        self.failures.iter().find(|it| signature.matches(it))
    }

    /// The failures that are neither accepted nor consequences.
    pub fn open(&self) -> impl Iterator<Item = &Failure> {
        self.failures.iter().filter(|it| !it.is_accepted && it.follows.is_none())
    }

    /// Whether [`Examiner::accept`] has something to decide.
    pub fn may_be_accepted(&self, accepted: &BTreeSet<Id>) -> bool {
        self.open().any(|failure| accepted.iter().any(|it| it.covers(&failure.id)))
    }

    /// Whether it has a failure that no accepted finding can explain.
    pub fn is_new(&self, accepted: &BTreeSet<Id>) -> bool {
        self.open().any(|failure| !accepted.iter().any(|it| it.covers(&failure.id)))
    }

    fn restricted(&self, failure: &Failure, kept: &Needs) -> Plan {
        Classifier { plan: &self.plan, crashed: failure.crashed }.restricted(&self.execution, kept)
    }
}

/// The needs of all faults of a run, also of those after the failure.
fn injected(plan: &Plan, execution: &Recorded, failure: &Failure) -> Needs {
    let classifier = Classifier { plan, crashed: failure.crashed };
    classifier.suspects(execution, None).into_iter().flat_map(|it| classifier.of(it)).collect()
}

#[derive(Clone, Copy)]
pub struct Examiner<'a> {
    pub trials: Trials<'a>,
    /// The findings that the workload accepts.
    pub accepted: &'a BTreeSet<Id>,
}

impl Examiner<'_> {
    /// The same symptom with as few needs as trials can show. None if all suspects stay.
    pub fn narrow(
        &self,
        case: &Case,
        signature: &Signature,
        tries_without_faults: bool,
    ) -> Option<Case> {
        let mut tried = BTreeSet::new();
        if !tries_without_faults {
            tried.insert(Needs::new());
        }
        let mut narrowed: Option<Case> = None;
        loop {
            let case = narrowed.as_ref().unwrap_or(case);
            let failure = case.find(signature)?;
            let all = &failure.id.needs;
            let mut candidates = vec![Needs::new()];
            candidates.extend(all.iter().map(super::needs::Need::with_implied));
            candidates.extend(strongest(all).into_iter().map(|it| all - &[it].into()));
            // That a failure is an accepted one is not decided here.
            let is_open = |needs: &Needs| {
                !self
                    .accepted
                    .iter()
                    .any(|it| it.symptom() == signature.id.symptom() && it.needs == *needs)
            };
            candidates.retain(|needs| needs != all && is_open(needs) && !tried.contains(needs));
            let mut seen = BTreeSet::new();
            candidates.retain(|needs| seen.insert(needs.clone()));
            let plans: Vec<_> = candidates.iter().map(|it| case.restricted(failure, it)).collect();
            let is_narrower = |it: &Failure| {
                it.id.needs.is_subset(all) && it.id.needs != *all && is_open(&it.id.needs)
            };
            // Few bugs need several classes of faults, so that conclusion gets more schedules.
            let schedules = self.schedules(if all.len() > 1 { 2 } else { 1 });
            let Some((index, next)) =
                self.first(&plans, schedules, &|it| it.find(signature).is_some_and(is_narrower))
            else {
                return narrowed;
            };
            if !self.trials.world.kind().is_quick() {
                tried.extend(candidates.into_iter().take(index));
            }
            narrowed = Some(next);
        }
    }

    /// Accepts each failure that occurs with only the faults of an accepted finding, and not without them.
    ///
    /// If the run without those faults fails in another way, an accepted finding has hidden that, and it is returned instead.
    pub fn accept(&self, mut case: Case) -> Case {
        for index in 0..case.failures.len() {
            let failure = case.failures[index].clone();
            let candidates: Vec<_> =
                self.accepted.iter().filter(|it| it.covers(&failure.id)).collect();
            if failure.is_accepted || failure.follows.is_some() || candidates.is_empty() {
                continue;
            }
            let is_exact_match = self.accepted.contains(&failure.id);
            if candidates.iter().all(|it| !it.needs.is_empty()) {
                let removed = candidates.iter().flat_map(|it| strongest(&it.needs)).collect();
                let rest = case.restricted(
                    &failure,
                    &(&injected(&case.plan, &case.execution, &failure) - &removed),
                );
                let rest = self.first(&[rest], 1, &|_| true).map(|(_, it)| it);
                let is_clear = match rest {
                    Some(rest) if rest.is_new(self.accepted) && !case.is_new(self.accepted) => {
                        return self.accept(rest);
                    }
                    Some(rest) => {
                        Status::of(&rest.outcomes) != Status::Unknown
                            && rest.find(&failure.signature()).is_none()
                    }
                    None => false,
                };
                if !is_clear && !is_exact_match {
                    continue;
                }
            }
            let shown = if is_exact_match {
                Some(failure)
            } else {
                self.shown_by(&case, &failure, &candidates)
            };
            if let Some(shown) = shown {
                let own = &mut case.failures[index];
                (own.id, own.title.trigger, own.is_accepted) =
                    (shown.id, shown.title.trigger, true);
            }
        }
        case
    }

    /// The failure in an execution that has only the faults of one of these findings.
    fn shown_by(&self, case: &Case, failure: &Failure, candidates: &[&Id]) -> Option<Failure> {
        let plans: Vec<_> =
            candidates.iter().map(|it| case.restricted(failure, &it.needs)).collect();
        let is_candidate = |it: &Failure| candidates.contains(&&it.id);
        let (_, found) =
            self.first(&plans, self.schedules(8), &|it| it.failures.iter().any(is_candidate))?;
        found.failures.into_iter().find(is_candidate)
    }

    /// Simulated runs are cheap, and their failures are rarer.
    fn schedules(&self, count: usize) -> usize {
        if self.trials.world.kind().is_quick() { 16 * count } else { count }
    }

    /// The first case that shows something, with the number of its trial. Each plan runs once before any runs again.
    fn first(
        &self,
        plans: &[Plan],
        schedules: usize,
        shows: &(dyn Fn(&Case) -> bool + Sync),
    ) -> Option<(usize, Case)> {
        let nth = |trial: usize| {
            let (mut plan, schedule) = (plans[trial % plans.len()].clone(), trial / plans.len());
            let seed = Rng::stream(plan.seed, &format!("schedule {schedule}")).below(1_000_000);
            match self.trials.world.kind() {
                _ if schedule == 0 => {}
                WorldKind::Exact => plan.noise = vec![Noise { at: Nanos::ZERO, seed, keep: None }],
                WorldKind::Sim | WorldKind::Processes => plan.seed = seed,
            }
            plan
        };
        let judge =
            |plan: &Plan, execution: &Recorded| Some(self.check(plan, execution)).filter(shows);
        let found = self.trials.first(plans.len() * schedules, &nth, &judge)?;
        Some((found.index, found.what))
    }

    pub fn check(&self, plan: &Plan, execution: &Recorded) -> Case {
        let outcomes =
            check(plan, execution, &Budget { expired: self.trials.stop, ..Budget::default() });
        Case::new(plan.clone(), execution.clone(), outcomes, self.accepted)
    }
}
