//! `chaos` finds the bugs that distributed systems hide until production.
//!
//! The straight line, each step a module (see `docs/ARCHITECTURE.md`):
//!
//! ```text
//! YAML ─load→ Workload ─plan(seed)→ Plan ─execute(world)→ Execution ─check→ Verdict ─report→ files
//! ```
//!
//! Real clusters run in `chaos-backend`. This crate has the commands, campaigns and reports.
//!
//! The API is [`main`] alone. The modules are public only for this package's own tests, benches and
//! examples.

#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]

#[allow(clippy::disallowed_methods, reason = "an edge: it drives campaigns by the clock")]
mod campaign;
#[allow(clippy::disallowed_methods, reason = "an edge: it reads the user's files")]
mod cli;
#[doc(hidden)]
pub mod record;
#[doc(hidden)]
#[allow(clippy::disallowed_methods, reason = "an edge: it writes files and to the terminal")]
pub mod report;
mod secrets;
pub mod server;
mod sync;
#[doc(hidden)]
pub mod targets;
#[allow(clippy::disallowed_methods, reason = "an edge: it runs futures on threads")]
mod why;

use chaos_os::{allocator, environment, memory, output};

pub use allocator::Allocator;
#[doc(hidden)]
pub use chaos_backend::{antithesis, compose, container, exact, image, process};
#[doc(hidden)]
pub use chaos_host as host;
pub use cli::{ExitCode, main};
