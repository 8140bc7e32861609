//! Executes a plan: the driver and its nemesis for every backend, and the simulator.
//!
//! Nothing here is a stable API.

#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only the other crates of chaos use it")]

pub mod driver;
pub mod nemesis;
pub mod world;

#[cfg(test)]
fn test_targets() -> chaos_plan::targets::Targets {
    chaos_plan::targets::Targets::none().with(&[&chaos_raft::Raft, &chaos_bully::Bully])
}
