//! One run of a distributed system: its workload, plan, faults, driver, simulator and checks.
//!
//! The crate `chaos` searches and shrinks on top of it, and `chaos-backend` executes its plans on real processes. Nothing
//! here is a stable API. `chaos/tests/layers.rs` lists the modules in the order in which they may import each other.

#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only the other crates of chaos use it")]

pub mod check;
pub mod client;
pub mod clock;
pub mod crash_reports;
pub mod diagnostic;
pub mod driver;
pub mod election;
mod escapes;
pub mod facts;
pub mod faults;
pub mod finding;
pub mod interrupt;
mod names;
pub mod nemesis;
pub mod network;
pub mod notation;
pub mod plan;
pub mod properties;
mod property;
mod quantities;
pub mod secret_names;
pub mod secrets;
pub mod stack_trace;
pub mod story;
pub mod targets;
pub mod testing;
pub mod text;
pub mod workload;
pub mod world;
mod world_kind;
