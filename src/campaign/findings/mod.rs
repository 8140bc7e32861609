//! What a campaign does with its findings after the last run.

pub mod causes;
pub mod controls;
mod elsewhere;
mod shrinking;
