//! Tests a protocol in a simulated cluster, inside `cargo test`.
//!
//! ```
//! # use chaos_raft::Raft as MyRaft;
//! chaos::sim(&MyRaft).yaml("nodes: 3").runs(20).assert_valid();
//! ```
//!
//! Each run starts a cluster in virtual time, with clients, and lets messages get lost, links break, disks
//! tear and nodes die. Then it is checked that every answer was right. A failure is shrunk, and the
//! panic tells its story and how to repeat it: see [`Simulation`].
//!
//! * [`replicated`] makes a node of a library that replicates a log, such as Raft.
//! * [`node`] is the contract of every other protocol.
//! * [`property`] is the contract of a property of your own.
//!
//! `docs/guides/YOUR_PROTOCOL.md` in the repository is a guide. The hidden modules are the parts of the simulator,
//! which the program `chaos` uses, too. They may change at any time.

#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]

#[doc(hidden)]
pub mod experiment;
#[doc(hidden)]
pub mod search;
#[allow(clippy::disallowed_methods, reason = "an edge: it keeps failing seeds in a file")]
mod seeds;
#[doc(hidden)]
pub mod shrink;
#[allow(clippy::disallowed_methods, reason = "an edge: it reads workloads and the environment")]
mod simulation;

pub use chaos_node as node;
#[doc(hidden)]
pub use chaos_plan::PYTHON_MODULE;
pub use chaos_property as property;
pub use chaos_replicated as replicated;
pub use simulation::{Simulation, sim};
#[doc(hidden)]
pub use {
    chaos_check::{check, explanation, finding, properties, testing},
    chaos_client as client,
    chaos_logs::{crash_reports, election, stack_trace},
    chaos_network::{self as network, clock},
    chaos_notation as notation,
    chaos_plan::{diagnostic, facts, faults, interrupt, limit, plan, targets, vocabulary},
    chaos_run::{driver, nemesis, world},
    chaos_text::{known_secrets, secret_names, secrets, text},
    chaos_workload as workload,
};

#[cfg(test)]
fn test_targets() -> targets::Targets {
    let own: [&'static dyn node::Target; 4] =
        [&chaos_raft::Raft, &chaos_bully::Bully, &chaos_ring::Ring, &chaos_gfs_lease::Gfs];
    targets::Targets::none().with(&own)
}
