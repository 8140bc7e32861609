//! Why operations and faults were refused. No check doubts most refusals, so the reader of a summary must see them.

use chaos::faults::{refusal, was_injected};
use chaos_checker::{Event, EventType};
use chaos_property::FaultRecord;
use std::collections::{BTreeMap, BTreeSet};

/// Reasons of a run, and words of a reason.
const MOST: usize = 12;

/// How many operations failed for each reason.
pub(super) fn refusals(history: &[Event]) -> BTreeMap<String, u64> {
    let mut counts = BTreeMap::new();
    for end in history.iter().filter(|end| end.kind == EventType::Fail) {
        let reason = general(end.error.as_deref().unwrap_or("no reason"));
        if counts.len() < MOST || counts.contains_key(&reason) {
            *counts.entry(reason).or_default() += 1;
        }
    }
    counts
}

/// The faults that the world cannot make. Each of its [limits](chaos::faults::Limits) begins with "only".
pub(super) fn left_out(faults: &[FaultRecord]) -> BTreeSet<String> {
    let missed = faults.iter().filter(|it| {
        refusal(it).is_some_and(|why| why.split(": ").any(|part| part.starts_with("only ")))
    });
    missed.map(|fault| fault.what.clone()).collect()
}

/// The first fault of a run that failed with an error, if none was injected. The error is part of its description.
pub(super) fn not_injected(faults: &[FaultRecord]) -> Option<String> {
    let failed = faults.iter().find(|it| it.applied.is_some() || refusal(it).is_some());
    failed.filter(|_| !faults.iter().any(was_injected)).map(|fault| fault.what.clone())
}

/// The reason without the names and numbers that differ each time.
fn general(reason: &str) -> String {
    let plain = |word| match str::trim_end_matches(word, |c: char| c.is_ascii_digit() || c == ':') {
        "n" if word.ends_with(':') => "on a node,",
        "n" => "a node",
        _ if word.len() > 40 || word.contains(|c: char| c.is_ascii_digit()) => "…",
        _ => word,
    };
    reason.split_whitespace().take(MOST).map(plain).collect::<Vec<_>>().join(" ")
}
