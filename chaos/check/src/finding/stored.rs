//! Failures of stored runs that have only their violations, and ids that earlier releases printed.

use super::violations::Symptom;
use super::{Failure, Id};
use crate::check::{Property, Violation};
use chaos_consensus::promises::{BROKEN, FORGOTTEN};

/// The id under which a workload may accept a broken promise. Earlier releases called it forgotten whenever the evidence had more
/// than the two statements, even if the node had repeated the promise after its restart.
pub(super) fn former_id(violation: &Violation) -> Option<Id> {
    let index = BROKEN.iter().position(|flaw| *flaw == violation.flaw)?;
    (violation.property == Property::PROMISES && violation.facts.len() > 2)
        .then(|| Id::new(Property::PROMISES, &[FORGOTTEN[index]]))
}

impl Failure {
    /// A failure built from a violation alone. Without the execution, its id lists no faults.
    pub fn without_execution(violation: &Violation) -> Failure {
        Failure::new(&Symptom::plain(violation.clone()))
    }
}
