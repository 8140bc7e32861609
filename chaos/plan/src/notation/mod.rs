//! How people write things in a workload, and how they learn of a mistake there.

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
