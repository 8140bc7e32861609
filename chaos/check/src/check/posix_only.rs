//! Labels a violation that follows a disk state which POSIX allows but ext4 never produces.

use super::Evidence;
use chaos_node::Observation;
use chaos_plan::faults::disk::POSIX_ONLY;
use chaos_property::Execution;

/// Appends the last such disk state before the violation to its summary. The grouping of failures is not affected.
pub(super) fn label(mut evidence: Evidence, execution: &Execution) -> Evidence {
    let before = execution.trace.iter().filter(|it| evidence.time.is_none_or(|at| it.time <= at));
    let mut notes = before.filter_map(|traced| match &traced.observation {
        Observation::Note { topic, text } if topic == POSIX_ONLY => Some((traced.node, text)),
        _ => None,
    });
    if let Some((node, text)) = notes.next_back() {
        evidence.summary = format!("{}; before that, on {node}: {text}", evidence.summary);
    }
    evidence
}
