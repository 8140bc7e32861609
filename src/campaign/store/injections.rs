//! Counts which faults of a run were injected, and which were refused or left out.

use crate::record::Injections;
use chaos::faults::was_injected;
use chaos_property::{FaultRecord, Skipped};
use std::collections::{BTreeMap, BTreeSet};

fn is_left_out(fault: &FaultRecord) -> bool {
    fault.detail.skipped == Some(Skipped::Unsupported)
}

/// The descriptions of the faults that the run's execution mode cannot inject.
pub fn left_out(faults: &[FaultRecord]) -> BTreeSet<String> {
    let missed = faults.iter().filter(|fault| is_left_out(fault));
    missed.map(|fault| fault.what.clone()).collect()
}

/// The first fault of a run that failed with an error, if none was injected. The error is part of its description.
pub fn not_injected(faults: &[FaultRecord]) -> Option<String> {
    let failed = faults.iter().find(|it| it.applied.is_some() || it.detail.skipped.is_some());
    failed.filter(|_| !faults.iter().any(was_injected)).map(|fault| fault.what.clone())
}

/// Counts for each kind of fault how often it was due, was injected, and failed.
pub fn injections(faults: &[FaultRecord]) -> BTreeMap<String, Injections> {
    let mut kinds = BTreeMap::<String, Injections>::new();
    for fault in faults.iter().filter(|fault| !is_left_out(fault)) {
        let injected = was_injected(fault);
        let failed = fault.applied.is_some() && !injected;
        let one = Injections { due: 1, injected: injected.into(), failed: failed.into() };
        kinds.entry(fault.kind.clone()).or_default().add(one);
    }
    kinds
}
