//! Errors in the logs of nodes that kept running. An uncaught exception violates nothing, but its user should hear
//! of it, and find the log.

use chaos::crash_reports::Report;
use chaos::plan::Plan;
use chaos::story::text::shortened;
use chaos_node::NodeId;
use chaos_property::Execution;

/// Characters of an error.
const MOST: usize = 200;

/// The first error that the workload does not allow: `n2 printed: KeyError: 'x'`.
pub(super) fn logged_error(plan: &Plan, execution: &Execution) -> Option<String> {
    let allowed = plan.logged_crashes.allowed().unwrap_or_default();
    let nodes = (1..).map(NodeId).zip(&execution.nodes);
    let mut survivors = nodes.filter(|(_, record)| record.crashed.is_none());
    survivors.find_map(|(node, record)| {
        let report = Report::all(&record.stderr).find(|report| !report.is_allowed(&allowed))?;
        Some(format!("{node} printed: {}", shortened(&report.headline(), MOST)))
    })
}
