//! What the tool `chaos` and its backend need from any Unix.
//!
//! Only `chaos-cli` and `chaos-backend` use it, and nothing here is a stable API.

#![allow(missing_docs, reason = "only `chaos-cli` and `chaos-backend` use it")]

#[allow(unsafe_code, reason = "an allocator is unsafe to implement")]
pub mod allocator;
#[allow(clippy::disallowed_methods, reason = "an edge: it reads the environment")]
pub mod cache;
#[allow(clippy::disallowed_methods, reason = "an edge: it reads the environment")]
pub mod environment;
#[allow(clippy::disallowed_methods, reason = "an edge: it reads limits of the system")]
pub mod memory;
pub mod output;
pub mod sync;
