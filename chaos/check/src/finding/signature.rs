//! The one definition of "the same failure". Experiments, shrinking, `why` and regressions all use it.

use super::{Failure, Id, violations};
use crate::check::{Outcome, Property, Violation, ViolationKind};
use chaos_plan::facts::Recorded;
use chaos_plan::plan::Plan;
use std::collections::BTreeSet;
use std::fmt;

/// Recognizes a failure in another execution by its symptom, regardless of which faults preceded it.
#[derive(Clone, Debug)]
pub enum Signature {
    /// Matches failures with the symptom of this finding.
    Symptom {
        id: Id,
        /// If set, an unclassified anomaly does not match, because the system is known to have several different anomalies.
        needs_proof: bool,
    },
    /// Matches by the property and the kind of violation, for a failure that has no finding id.
    Kind(ViolationKind),
}

impl Signature {
    /// A signature that matches any violation of a property.
    pub fn any(property: Property) -> Signature {
        Signature::Kind(ViolationKind::any(property))
    }

    /// The violated property. `None` if a stored failure names a property that this binary does not have.
    pub fn property(&self) -> Option<Property> {
        match self {
            Signature::Symptom { id, .. } => Property::named(id.property()),
            Signature::Kind(kind) => kind.property(),
        }
    }

    /// The signature to look for in a run with different operations. Only `Kind` is relaxed; a symptom does not depend on them.
    #[must_use]
    pub fn for_other_operations(self) -> Signature {
        match self {
            Signature::Kind(kind) => Signature::Kind(kind.for_other_operations()),
            symptom @ Signature::Symptom { .. } => symptom,
        }
    }

    pub fn matches(&self, failure: &Failure) -> bool {
        match self {
            // A crashed node does not serve, but that is not the hang or the outage that a finding describes.
            Signature::Symptom { .. } if failure.follows_crash() => false,
            Signature::Symptom { id, needs_proof } => {
                failure.has_symptom(id.symptom())
                    || failure.id.property() == id.symptom()
                    || id.may_be(&failure.id)
                    || (failure.id.may_be(id) && !needs_proof)
            }
            Signature::Kind(kind) => kind.matches(&failure.kind),
        }
    }

    /// Whether a failure that does not match is likely to be the same bug under another schedule.
    pub fn is_sibling(&self, failure: &Failure) -> bool {
        matches!(self, Signature::Symptom { id, .. } if id.is_sibling_of(&failure.id))
    }

    /// Whether a failure that does not match may be the same bug in a new form. A bug that lost acknowledged writes
    /// counts as fixed if the store loses only unacknowledged writes.
    pub fn may_have_become(&self, failure: &Failure) -> bool {
        let is_loss = matches!(self, Signature::Symptom { id, .. } if id.loses_write());
        failure.property() == self.property()
            && !failure.follows_crash()
            && !(is_loss && failure.id.loses_unacknowledged())
    }

    /// Whether `failure` shows that the bug with this signature is still present after a fix.
    pub fn recurs_in(&self, failure: &Failure) -> bool {
        self.matches(failure) || (!failure.is_accepted && self.is_sibling(failure))
    }

    /// The related symptoms that a counterexample may show instead, such as a lost write for a stale read. Symptoms of accepted
    /// findings are excluded, because they may be a different bug.
    pub fn siblings(&self, accepted: &BTreeSet<Id>) -> Vec<Signature> {
        let Signature::Symptom { id, needs_proof: false } = self else { return Vec::new() };
        let is_new =
            |sibling: &Id| accepted.iter().all(|known| known.symptom() != sibling.symptom());
        id.siblings()
            .filter(is_new)
            .map(|id| Signature::Symptom { id, needs_proof: false })
            .collect()
    }

    /// The first violation in an execution that matches this signature.
    pub fn violation(
        &self,
        plan: &Plan,
        execution: &Recorded,
        outcomes: &[Outcome],
    ) -> Option<Violation> {
        let mut all = violations::symptoms(plan, execution, outcomes).into_iter();
        all.find(|symptom| self.matches(&Failure::new(symptom))).map(|symptom| symptom.violation)
    }
}

impl fmt::Display for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Signature::Symptom { id, .. } => f.write_str(id.symptom()),
            Signature::Kind(kind) => kind.fmt(f),
        }
    }
}
