//! The stored form of records, and the conversion of what earlier releases stored.

mod start;

pub(super) use start::StoredStart;

use chaos::diagnostic::Diagnostic;
use std::collections::BTreeSet;

/// The stored diagnostics, or else the sentences that earlier releases stored in their place.
fn or_sentences(diagnostics: BTreeSet<Diagnostic>, sentences: Vec<String>) -> BTreeSet<Diagnostic> {
    if !diagnostics.is_empty() {
        return diagnostics;
    }
    sentences.into_iter().map(|text| Diagnostic::OlderRelease { text }).collect()
}
