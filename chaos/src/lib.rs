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
pub mod capture;
#[doc(hidden)]
pub mod check;
#[doc(hidden)]
pub mod client;
#[doc(hidden)]
pub mod clock;
#[doc(hidden)]
pub mod crash_reports;
#[doc(hidden)]
pub mod diagnostic;
#[doc(hidden)]
pub mod driver;
#[doc(hidden)]
pub mod election;
mod escapes;
#[doc(hidden)]
pub mod experiment;
#[doc(hidden)]
pub mod facts;
#[doc(hidden)]
pub mod faults;
#[doc(hidden)]
pub mod finding;
#[doc(hidden)]
pub mod log_times;
#[doc(hidden)]
pub mod machine_log;
#[doc(hidden)]
pub mod nemesis;
#[doc(hidden)]
pub mod network;
#[doc(hidden)]
pub mod notation;
#[doc(hidden)]
pub mod notes;
#[doc(hidden)]
pub mod plan;
#[doc(hidden)]
pub mod probe;
mod properties;
#[doc(hidden)]
pub mod search;
#[doc(hidden)]
pub mod secret_names;
#[doc(hidden)]
pub mod secrets;
#[allow(clippy::disallowed_methods, reason = "an edge: it keeps failing seeds in a file")]
mod seeds;
#[doc(hidden)]
pub mod shrink;
#[allow(clippy::disallowed_methods, reason = "an edge: it reads workloads and the environment")]
mod simulation;
#[doc(hidden)]
pub mod stack_trace;
#[doc(hidden)]
pub mod story;
#[doc(hidden)]
pub mod targets;
#[doc(hidden)]
pub mod testing;
#[doc(hidden)]
pub mod text;
#[doc(hidden)]
pub mod workload;
#[doc(hidden)]
pub mod world;

pub use chaos_node as node;
pub use chaos_property as property;
pub use chaos_replicated as replicated;
pub use simulation::{Simulation, sim};
