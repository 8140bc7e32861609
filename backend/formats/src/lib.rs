//! Readers of other tools' formats: Compose files, and the output of test runners. They do no I/O.
//!
//! This is a part of `chaos-backend`, and nothing here is a stable API.

#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only `chaos-backend` uses it")]

pub mod compose;
pub mod test_output;
