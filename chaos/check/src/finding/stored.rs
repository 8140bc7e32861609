//! Builds failures for stored runs that have only their violations.

use super::Failure;
use super::violations::Symptom;
use crate::check::Violation;

impl Failure {
    /// A failure built from a violation alone. Without the execution, its id lists no faults.
    pub fn without_execution(violation: &Violation) -> Failure {
        Failure::new(&Symptom::plain(violation.clone()))
    }
}
