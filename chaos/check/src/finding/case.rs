//! A checked execution.

use super::needs::{Classifier, Needs};
use super::{Failure, Id, Signature, failures};
use crate::check::{Outcome, Property, Status, Verdict, Violation, check, doubted_flaw};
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
    /// `accepted` are the findings that the workload accepts. Whether a failure is one of them
    /// takes trials.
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

    /// An accepted flaw must not pass a property that has another flaw whose verdict is unknown.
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

    /// Whether it has a verdict on the property of a failure.
    pub fn decides(&self, signature: &Signature) -> bool {
        let outcome = signature.property().and_then(|property| self.outcome(property));
        outcome.is_some_and(|outcome| !matches!(outcome.verdict, Verdict::Unknown(_)))
    }

    pub fn find(&self, signature: &Signature) -> Option<&Failure> {
        self.failures.iter().find(|failure| signature.matches(failure))
    }

    /// The failures that are neither accepted nor consequences.
    pub fn open(&self) -> impl Iterator<Item = &Failure> {
        self.failures.iter().filter(|failure| !failure.is_accepted && failure.follows.is_none())
    }

    /// Whether it has a failure that no accepted finding can explain.
    pub fn is_new(&self, accepted: &BTreeSet<Id>) -> bool {
        self.open().any(|failure| !failure.id.is_covered_by(accepted))
    }

    /// Makes these properties unknown, because a control has shown that their violations prove nothing.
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

    /// The needs of all its faults, also of those after the failure.
    pub fn injected(&self, failure: &Failure) -> Needs {
        let classifier = Classifier { plan: &self.plan, crashed: failure.crashed };
        let faults = if self.plan.has_written_steps() {
            Vec::new()
        } else {
            classifier.suspects(&self.execution, None)
        };
        faults.into_iter().flat_map(|fault| classifier.of(fault)).collect()
    }

    /// Its plan with only these classes of faults.
    pub fn restricted(&self, failure: &Failure, kept: &Needs) -> Plan {
        Classifier { plan: &self.plan, crashed: failure.crashed }.restricted(&self.execution, kept)
    }
}
