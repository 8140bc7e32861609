//! `chaos` finds the bugs that distributed systems hide until production.
//!
//! The straight line, each step a module (see `docs/internals/ARCHITECTURE.md`):
//!
//! ```text
//! YAML ─load→ Workload ─plan(seed)→ Plan ─execute(world)→ Execution ─check→ Verdict ─report→ files
//! ```
//!
//! This crate has the commands, campaigns and reports. Real clusters run in the backend, which needs Linux
//! and the default feature `backend`.
//!
//! The API is [`main`] alone. The modules are public only for this package's own tests, benches and
//! examples.

#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]

// It is a dependency only for its features: see Cargo.toml.
use scopeguard as _;

#[allow(clippy::disallowed_methods, reason = "an edge: it drives campaigns by the clock")]
mod campaign;
#[allow(clippy::disallowed_methods, reason = "an edge: it reads the user's files")]
mod cli;
mod debug_log;
#[allow(clippy::disallowed_methods, reason = "an edge: it opens real clusters")]
mod platform;
#[doc(hidden)]
pub mod record;
#[doc(hidden)]
#[allow(clippy::disallowed_methods, reason = "an edge: it writes files and to the terminal")]
pub mod report;
#[cfg(backend)]
mod secrets;
#[cfg(backend)]
pub mod server;
mod shell;
#[doc(hidden)]
pub mod targets;
#[cfg(backend)]
#[allow(clippy::disallowed_methods, reason = "an edge: it runs futures on threads")]
mod why;

#[cfg(backend)]
use chaos_os::environment;
use chaos_os::{allocator, memory, output};

pub use allocator::Allocator;
pub use cli::{ExitCode, main};
#[cfg(backend)]
#[doc(hidden)]
pub use platform::{antithesis, compose, container, exact, host, image, process};
