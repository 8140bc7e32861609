//! Reads the YAML and the units of a workload, and reports an error with its place in the file.
//!
//! Nothing here is a stable API.

#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only the other crates of chaos use it")]

mod diagnostic;
mod links;
pub mod units;
mod yaml;

pub use diagnostic::{Diagnostic, Document, Location, Misfit, did_you_mean, unknown};
pub use links::LinksFile;
pub use yaml::{Spanned, Tree};

/// A mapping of YAML in one line, from entries such as `delay: 5ms`.
pub fn flow_mapping(entries: &[String]) -> String {
    if entries.is_empty() { "{}".to_owned() } else { format!("{{ {} }}", entries.join(", ")) }
}
