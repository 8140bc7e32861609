//! `chaos` finds the bugs that distributed systems hide until production.
//!
//! The straight line, each step a module (see `docs/ARCHITECTURE.md`):
//!
//! ```text
//! YAML ─load→ Workload ─plan(seed)→ Plan ─execute(world)→ Execution ─check→ Verdict ─report→ files
//! ```
//!
//! The API is [`main`] alone. The modules are public only for this package's own tests, benches and
//! examples.

#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]

#[doc(hidden)]
#[allow(clippy::disallowed_methods, reason = "an edge: it reads what programs write")]
pub mod antithesis;
#[allow(clippy::disallowed_methods, reason = "an edge: it drives campaigns by the clock")]
mod campaign;
#[allow(clippy::disallowed_methods, reason = "an edge: it reads the user's files")]
mod cli;
#[doc(hidden)]
pub mod compose;
#[doc(hidden)]
#[allow(clippy::disallowed_methods, reason = "an edge: it reads projects and starts containers")]
pub mod container;
#[allow(clippy::disallowed_methods, reason = "an edge: it reads the environment")]
mod environment;
#[doc(hidden)]
#[allow(clippy::disallowed_methods, reason = "an edge: it runs clusters in a Linux of their own")]
pub mod exact;
#[doc(hidden)]
#[allow(clippy::disallowed_methods, reason = "an edge: it stores files and runs container engines")]
pub mod image;
#[allow(clippy::disallowed_methods, reason = "an edge: it reads limits of the system")]
mod memory;
mod output;
#[doc(hidden)]
#[allow(clippy::disallowed_methods, reason = "an edge: it runs clusters of real processes")]
pub mod process;
#[doc(hidden)]
pub mod record;
#[doc(hidden)]
#[allow(clippy::disallowed_methods, reason = "an edge: it writes files and to the terminal")]
pub mod report;
pub mod server;
#[allow(clippy::disallowed_methods, reason = "an edge: it makes system calls")]
mod sys;
#[doc(hidden)]
pub mod targets;
#[allow(clippy::disallowed_methods, reason = "an edge: it runs futures on threads")]
mod why;

#[doc(hidden)]
pub use chaos_host as host;
pub use cli::{ExitCode, main};
pub use sys::allocator::Allocator;
