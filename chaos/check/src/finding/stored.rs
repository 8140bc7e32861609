//! The failures of runs that earlier releases stored.

use super::Failure;
use super::violations::Symptom;
use crate::check::Violation;

impl Failure {
    /// For a run that has stored only its violations.
    pub fn without_execution(violation: &Violation) -> Failure {
        Failure::new(&Symptom::plain(violation.clone()))
    }
}
