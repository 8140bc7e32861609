//! The record of one run. A campaign writes and reads millions, so they are not in the tool's unoptimized crate.

pub mod cases;
pub mod run;
