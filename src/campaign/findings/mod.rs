//! Analyzes failures after the last run: which faults each needs, its smallest plan, and how often it reproduces.

mod causes;
mod elsewhere;
mod examiner;
mod known;
mod recalled;
mod shrinking;
mod subject;

pub(super) use examiner::Examiner;
pub(super) use recalled::{Interrupted, recall};
