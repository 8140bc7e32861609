//! Runs clusters of processes and containers, on the host or inside the guest of an exact run.
//!
//! This is the part of `chaos-backend` that handles each message of a run, so every profile optimizes it. Nothing here is a
//! stable API.

#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only `chaos-backend` uses it")]

#[allow(clippy::disallowed_methods, reason = "an edge: it reads what programs write")]
pub mod antithesis;
#[allow(clippy::disallowed_methods, reason = "an edge: it reads projects and starts containers")]
pub mod container;
#[allow(clippy::disallowed_methods, reason = "an edge: it stores files and runs container engines")]
pub mod image;
#[allow(clippy::disallowed_methods, reason = "an edge: it runs clusters of real processes")]
pub mod process;
pub mod sync;
#[allow(clippy::disallowed_methods, reason = "an edge: it makes system calls")]
pub mod sys;

use chaos_backend_formats::{compose, test_output};
use chaos_host as host;
use chaos_os::environment;
