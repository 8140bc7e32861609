//! The exact world: a whole run of real processes inside a small Linux of its own, in virtual time.
//!
//! Linux can run as an ordinary program of an ordinary user (User-Mode Linux). Its clock stands still
//! while something computes, and jumps to the next timer when everything waits. So a run depends on
//! nothing but its plan: the same plan gives the same bytes, on any machine, however busy.
//!
//! ```text
//! Exact (a World) ─Order→ Machine: one Linux, pinned to one CPU. Its first process boots a cluster
//!                            │ fork, for each run
//!                 ─Plan→  Machine: runs the plan on the process backend, and reads it in parts
//!                 ←─ Execution ─┘
//! ```
//!
//! [`kernel`] finds and builds that Linux, [`machine`] starts and forks it, and [`snapshots`] keeps the booted ones.
//! [`prefixes`] keeps those in the middle of a run.
//! [`guest`] is its first process, and [`protocol`] what it reads. [`Chance`](chance) samples from each seed what
//! real machines vary by themselves.
//!
//! Nothing here is a stable API.

#![cfg(target_os = "linux")]
#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only the other crates of chaos use it")]
#![allow(clippy::disallowed_methods, reason = "an edge: it runs guests")]

pub mod builds;
mod chance;
mod channel;
mod coverage;
mod environment;
pub mod events;
pub mod guest;
mod host;
mod inside;
mod inventory;
pub mod kernel;
mod limits;
mod loops;
mod machine;
mod memory;
mod opened;
pub mod pack;
mod path;
mod prefixes;
mod protocol;
pub mod python;
mod root;
mod schedule;
mod settings;
mod snapshots;
pub mod stored;
mod symbols;
mod world;

pub use environment::Environment;
pub use host::{BadLimit, Host};
pub use inventory::Change;
pub use limits::{Unfit, host_cpu_limit};
pub use path::Obstacle;
pub use world::Exact;
