//! What a campaign does with its findings after the last run: it finds the needed faults, runs controls, shrinks, and measures rates.

mod causes;
mod elsewhere;
mod examiner;
mod recalled;
mod shrinking;
mod subject;

pub(super) use examiner::Examiner;
pub(super) use recalled::{Interrupted, recall};
