//! Decides whether a recorded run is valid, and describes its violations.
//!
//! Nothing here is a stable API.

#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only the other crates of chaos use it")]

pub mod check;
pub mod explanation;
pub mod finding;
pub mod properties;
pub mod testing;
#[cfg(test)]
mod tests;
