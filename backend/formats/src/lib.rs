//! Readers of other tools' formats: Compose files, and the output of test runners. They do no I/O.
//!
//! Nothing here is a stable API.

#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only the other crates of chaos use it")]

pub mod compose;
pub mod test_output;
