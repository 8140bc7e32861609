//! Runs clusters of processes and containers, on the host or inside the guest of an exact run.
//!
//! Nothing here is a stable API.

#![cfg(target_os = "linux")]
#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only the other crates of chaos use it")]

#[allow(clippy::disallowed_methods, reason = "an edge: it reads what programs write")]
pub mod antithesis;
#[allow(clippy::disallowed_methods, reason = "an edge: it reads projects and starts containers")]
pub mod container;
#[allow(clippy::disallowed_methods, reason = "an edge: it stores files and runs container engines")]
pub mod image;
#[allow(clippy::disallowed_methods, reason = "an edge: it runs clusters of real processes")]
mod mounts;
pub mod process;

use chaos_backend_formats::{compose, test_output};
use chaos_host as host;
use chaos_os::environment;
