//! What workloads and seeds meant in earlier releases. Campaigns and `regressions.jsonl` store both.

mod sampling;

pub use sampling::{Sampling, possible_plans, saved_plan};

use crate::Workload;
use crate::file::File;
use chaos_plan::plan::Property;

/// Earlier releases had this warning, which has become a note. `allow_warnings` may still name it.
pub(crate) const FORMER_WARNING: &str = "accepted-id-wide";

/// Replaces `mutual-exclusion` with `linearizable`, which earlier releases checked for locks.
pub fn with_linearizable_locks(checks: Vec<Property>) -> Vec<Property> {
    checks.into_iter().map(predecessor).collect()
}

fn predecessor(check: Property) -> Property {
    if check == Property::MUTUAL_EXCLUSION { Property::LINEARIZABLE } else { check }
}

/// Adjusts default checks: a lock workload that refers to `linearizable` keeps that instead of `mutual-exclusion`.
pub(crate) fn as_named_by(file: &File, checks: Vec<Property>) -> Vec<Property> {
    let is_named = file.consistency.is_some()
        || file.expect.as_ref().is_some_and(|expected| expected.value == Property::LINEARIZABLE)
        || file.accept.keys().any(|id| id.starts_with(Property::LINEARIZABLE.name()));
    if is_named { with_linearizable_locks(checks) } else { checks }
}

/// Removes the defaults that were added after the workload's [`Sampling`] version, so that a saved seed keeps its plan.
pub(crate) fn use_defaults_of_sampling(workload: &mut Workload) {
    let sampling = workload.sampling;
    workload.faults.retain(|source| !source.is_compose_default || sampling.has_compose_faults());
    if !sampling.has_truncated_responses() {
        for source in &mut workload.faults {
            source.draw.omit_truncation();
        }
    }
    if !sampling.has_final_checks() {
        workload.default_settle = workload.default_settle.map(|_| chaos_node::Nanos::ZERO);
        let checks =
            workload.oracle.checks.iter().filter_map(|check| former_default(*check, workload));
        workload.oracle.checks = checks.collect();
    }
}

/// The check that earlier releases had by default in place of `check`, if any. Their saved seeds must keep their plans.
fn former_default(check: Property, workload: &Workload) -> Option<Property> {
    let Workload { target, profile, requested, .. } = workload;
    let lacks_model =
        target.server().is_some() && !target.is_clientless() && profile.model.is_none();
    if requested.contains(&check) {
        Some(check)
    } else {
        let is_new = [Property::LOCK_LIVENESS, Property::TRANSFERS].contains(&check)
            || (check == Property::ELECTION_SAFETY && lacks_model)
            || (check == Property::SCRIPT && !requested.is_empty());
        (!is_new).then_some(predecessor(check))
    }
}
