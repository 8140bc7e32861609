//! Reads the logs of programs that were not written for chaos: their crashes, stack traces and elections.
//!
//! Nothing here is a stable API.

#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only the other crates of chaos use it")]

pub mod crash_reports;
pub mod election;
pub mod stack_trace;
pub mod stored;
