//! The file formats of plans and of their faults, and all that they keep for earlier releases.
//!
//! Reading converts a file to today's types, and writing converts back. Fingerprints, shared snapshots and trace hashes
//! depend on the exact bytes, so a stored field is never renamed or moved, and a new one is omitted while it has its default.

mod faults;
mod plan;
mod rules;
mod target;

pub use faults::{specific_effect, with_detail};
pub use plan::PLAN_VERSION;
pub use rules::Rules;
pub(crate) use target::TargetFile;

pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
