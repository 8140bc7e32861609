//! What the tool `chaos` and its backend need from any Unix.
//!
//! Nothing here is a stable API.

#![allow(missing_docs, reason = "only the other crates of chaos use it")]

#[allow(unsafe_code, reason = "an allocator is unsafe to implement")]
pub mod allocator;
#[allow(clippy::disallowed_methods, reason = "an edge: it reads the environment")]
pub mod cache;
#[allow(clippy::disallowed_methods, reason = "an edge: it reads the environment")]
pub mod environment;
pub mod hash;
#[allow(clippy::disallowed_methods, reason = "an edge: it reads limits of the system")]
pub mod memory;
pub mod output;
pub mod sync;
