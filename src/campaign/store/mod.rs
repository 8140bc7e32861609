//! Where results go: the folders and records of runs, the totals, and the reports.

pub mod coverage;
pub mod folders;
mod injections;
pub mod logged_error;
pub mod merge;
pub mod results;
pub mod run_record;
pub mod sinks;
mod trials;
