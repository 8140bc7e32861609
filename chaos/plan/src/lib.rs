//! The data of a run: its plan with the faults, and the facts and diagnostics that a backend records.
//!
//! Nothing here is a stable API.

#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only the other crates of chaos use it")]

mod allowed_loss;
pub mod diagnostic;
pub mod facts;
pub mod faults;
pub mod interrupt;
pub mod limit;
pub mod names;
pub mod plan;
pub mod property;
pub mod quantities;
mod sample;
mod stage;
pub mod targets;
pub mod testing;
pub mod validation;
pub mod vocabulary;
pub mod world_kind;

/// The Python module `chaos_api`, for scenarios and models.
pub const PYTHON_MODULE: &str = include_str!("chaos_api.py");
