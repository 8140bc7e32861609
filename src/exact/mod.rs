//! The exact world: a whole run of real processes inside a small Linux of its own, in virtual time.
//!
//! Linux can run as an ordinary program of an ordinary user (User-Mode Linux). Its clock stands still
//! while something computes, and jumps to the next timer when everything waits. So a run depends on
//! nothing but its plan: the same plan gives the same bytes, on any machine, however busy.
//!
//! ```text
//! Exact (a World) ─Order→ Machine: one Linux a run, pinned to one processor
//!                            └─ `chaos inside`, its first process ─→ the world of real processes
//!                 ←─ Execution ──────────────────────────────────────────┘
//! ```
//!
//! [`kernel`] finds and builds that Linux, [`Machine`](machine) starts it, and [`guest`] is what its
//! first process does. [`Chance`](chance) draws from each seed what real machines vary by themselves.

pub mod builds;
mod chance;
mod environment;
pub mod guest;
mod hidden;
mod host;
pub mod inside;
mod inventory;
pub mod kernel;
mod machine;
mod opened;
pub mod pack;
mod world;

pub use environment::Environment;
pub use host::{Host, TooSmall};
pub use world::Exact;
