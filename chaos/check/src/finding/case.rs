//! A case: one execution of a plan, with its verdicts and failures.

use super::needs::{Classifier, Needs};
use super::{Failure, Id, Signature, failures};
use crate::check::{
    Outcome, Property, PropertyExt, Status, Verdict, Violation, check, doubted_flaw,
};
use chaos_checker::Budget;
use chaos_plan::facts::Recorded;
use chaos_plan::plan::Plan;
use std::collections::BTreeSet;

/// A plan with its execution, verdicts and failures.
#[derive(Clone)]
pub struct Case {
    pub plan: Plan,
    pub execution: Recorded,
    pub outcomes: Vec<Outcome>,
    pub failures: Vec<Failure>,
}

impl Case {
    /// Derives the failures from the outcomes. `accepted` are the known findings that the workload tolerates. No failure is marked
    /// as accepted here, because that takes further executions.
    pub fn new(
        plan: Plan,
        execution: Recorded,
        outcomes: Vec<Outcome>,
        accepted: &BTreeSet<Id>,
    ) -> Case {
        let failures = failures(&plan, &execution, &outcomes, &|id| id.is_covered_by(accepted));
        let case = Case { plan, execution, outcomes, failures };
        match case.doubt_behind_acceptance(accepted) {
            Some((property, reason)) => case.doubting(&[property], &reason, accepted),
            None => case,
        }
    }

    /// A property that is violated in one way and undecided in another, with the reason, if all failures may be known
    /// bugs that the workload accepts. Accepting the violation must not make the undecided part pass.
    fn doubt_behind_acceptance(&self, accepted: &BTreeSet<Id>) -> Option<(Property, String)> {
        if self.is_new(accepted) {
            return None;
        }
        self.violations().find_map(|Violation { property, .. }| {
            Some((*property, doubted_flaw(*property, &self.plan, &self.execution)?))
        })
    }

    pub fn check(
        plan: Plan,
        execution: Recorded,
        accepted: &BTreeSet<Id>,
        budget: &Budget<'_>,
    ) -> Case {
        let outcomes = check(&plan, &execution, budget);
        Case::new(plan, execution, outcomes, accepted)
    }

    pub fn status(&self) -> Status {
        Status::of(&self.outcomes)
    }

    pub fn outcome(&self, property: Property) -> Option<&Outcome> {
        self.outcomes.iter().find(|outcome| outcome.property == property)
    }

    pub fn violations(&self) -> impl Iterator<Item = &Violation> {
        self.outcomes.iter().filter_map(Outcome::violation)
    }

    pub fn violates(&self, property: Property) -> bool {
        self.outcome(property).is_some_and(|outcome| matches!(outcome.verdict, Verdict::Invalid(_)))
    }

    /// Whether the case has a definite verdict, valid or invalid, on the property of `signature`.
    pub fn decides(&self, signature: &Signature) -> bool {
        let outcome = signature.property().and_then(|property| self.outcome(property));
        outcome.is_some_and(|outcome| !matches!(outcome.verdict, Verdict::Unknown(_)))
    }

    pub fn find(&self, signature: &Signature) -> Option<&Failure> {
        self.failures.iter().find(|failure| signature.matches(failure))
    }

    /// The symptoms that follow from `cause`, and that may reveal its bug in another run. A crash or wrong data can lead to an
    /// outage, but is noticed before it. So a run that begins with the outage has another bug.
    pub fn leads_to(&self, cause: &Failure) -> BTreeSet<String> {
        let is_timed = |failure: &Failure| failure.property().is_some_and(|own| own.is_timed());
        let later = self.failures.iter().filter(|later| {
            later.follows.as_deref() == Some(cause.id.symptom())
                && is_timed(later) == is_timed(cause)
        });
        later.map(|later| later.id.symptom().to_owned()).collect()
    }

    /// The failures that the workload does not accept, and that are not consequences of an earlier failure.
    pub fn open(&self) -> impl Iterator<Item = &Failure> {
        self.failures.iter().filter(|failure| !failure.is_accepted && failure.follows.is_none())
    }

    /// Whether the case has a failure that cannot be one of the workload's accepted findings.
    pub fn is_new(&self, accepted: &BTreeSet<Id>) -> bool {
        self.open().any(|failure| !failure.id.is_covered_by(accepted))
    }

    /// Makes these properties unknown, for example because a re-execution showed that the test itself violated them.
    pub fn doubting(
        mut self,
        properties: &[Property],
        reason: &str,
        accepted: &BTreeSet<Id>,
    ) -> Case {
        for outcome in &mut self.outcomes {
            if properties.contains(&outcome.property) {
                (outcome.verdict, outcome.checked) = (Verdict::Unknown(reason.to_owned()), Some(0));
            }
        }
        Case::new(self.plan, self.execution, self.outcomes, accepted)
    }

    /// The fault classes of all faults that took effect in the run, including those after the failure.
    pub fn injected(&self, failure: &Failure) -> Needs {
        let classifier = Classifier { plan: &self.plan, crashed: failure.crashed };
        let faults = if self.plan.has_written_steps() {
            Vec::new()
        } else {
            classifier.suspects(&self.execution, None)
        };
        faults.into_iter().flat_map(|fault| classifier.of(fault)).collect()
    }

    /// The plan of this case with only the faults whose classes are in `kept`.
    pub fn restricted(&self, failure: &Failure, kept: &Needs) -> Plan {
        Classifier { plan: &self.plan, crashed: failure.crashed }.restricted(&self.execution, kept)
    }
}
