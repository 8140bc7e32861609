//! What a campaign does with its findings after the last run: needed faults, controls, shrinking and measurements.

mod causes;
mod elsewhere;
mod examiner;
mod recalled;
mod shrinking;
mod subject;

pub(super) use examiner::Examiner;
pub(super) use recalled::{Interrupted, recall};
