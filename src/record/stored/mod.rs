//! The stored form of records, and the conversion of what earlier releases stored.
//!
//! A field that an earlier release lacks has `#[serde(default)]`. That is all it needs, unless this module converts it:
//!
//! * The `nodes` and the `mutant` of a workload are then unknown, and so is the amount that a property has checked.
//! * An exact run or regression without a `boot` had the boot that its seed implies.
//! * A [regression](super::Regression) without a stored plan has a seed and the fingerprint of that seed's plan.

mod reasons;
mod run;
mod start;

pub use reasons::{reasons, unexplained_response};
#[cfg(test)]
pub(crate) use run::derive_failures;
pub use run::{read_run, write_run};
pub(super) use start::StoredStart;

use chaos::diagnostic::Diagnostic;
use std::collections::BTreeSet;

/// The stored diagnostics, or else the sentences that earlier releases stored in their place.
fn or_sentences(diagnostics: BTreeSet<Diagnostic>, sentences: Vec<String>) -> BTreeSet<Diagnostic> {
    if !diagnostics.is_empty() {
        return diagnostics;
    }
    sentences.into_iter().map(|text| Diagnostic::Uncoded { text }).collect()
}

/// What the summary of a failure adds to a heading such as `TestA failed`. A run stores both as one sentence.
pub fn beyond_heading<'a>(summary: &'a str, heading: &str) -> Option<&'a str> {
    (summary != heading).then(|| summary.trim_prefix(&format!("{heading}: ")))
}

/// Stores `sweep`, the number of fault scenarios that a campaign tries first, as the pair `(length, 0)`. Only earlier
/// releases set the second number.
pub(super) mod sweep {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    #[allow(clippy::ref_option, reason = "serde passes a reference to the field")]
    pub fn serialize<S: Serializer>(length: &Option<u64>, to: S) -> Result<S::Ok, S::Error> {
        length.map(|length| (length, 0)).serialize(to)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
        Ok(Option::<(u64, u64)>::deserialize(from)?.map(|(length, _)| length))
    }
}
