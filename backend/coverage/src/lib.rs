//! The coverage of unmodified programs, for the tool `chaos`. Nothing here is a stable API.
//!
//! A program or a Python file is a [`Unit`]: a graph of blocks, each with at most one source line. A [`Collector`] finds
//! the units that runs execute, and saves which blocks they reach. A [`Coverage`] reads that back, and ranks what never ran.

#![allow(missing_docs, reason = "only `chaos-cli` and its backend use it")]

#[allow(clippy::disallowed_methods, reason = "an edge: it reads sources")]
mod checkout;
mod collector;
mod gaps;
#[allow(clippy::disallowed_methods, reason = "an edge: it reads programs")]
mod native;
pub mod python;
mod selection;
#[allow(clippy::disallowed_methods, reason = "an edge: it writes and reads a campaign's folder")]
mod store;
mod summary;
mod unit;

pub use collector::{Breakpoint, Collector, Hit};
pub use gaps::Gap;
pub use selection::Selection;
pub use store::{FOLDER, copy};
pub use summary::{Coverage, CoveredFile, LineState};
pub use unit::{Reach, Unit};
