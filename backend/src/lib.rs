//! Runs clusters for the tool `chaos`: as processes, as containers, and deterministically in User-Mode Linux.
//!
//! Only `chaos-cli` uses it, and nothing here is a stable API.

#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only `chaos-cli` uses it")]

#[allow(clippy::disallowed_methods, reason = "an edge: it runs clusters in a Linux of their own")]
pub mod exact;

pub use chaos_backend_formats::{compose, test_output};
pub use chaos_backend_process::{antithesis, container, image, process, sys};

use chaos_backend_process::sync;
use chaos_os::{memory, output};
