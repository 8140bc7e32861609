//! Checks that each replica of the user's server took part, since a lone node would pass most checks.
//!
//! A node takes part if it serves an operation, leads or follows a leader. A replica that does none of that may still
//! replicate, so it is reported only if it also exchanged no packet or never responded.

use chaos_node::{NodeId, Observation, Role};
use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::facts::RecordedRun;
use chaos_plan::facts::probe::{Probe, Samples, Stage};
use chaos_plan::plan::Plan;
use std::collections::BTreeSet;

/// The topic of a note that a node exchanged no packet with another one.
pub const NO_TRAFFIC: &str = "no-traffic";

/// One diagnostic for each node without a sign of taking part.
pub(super) fn outsiders(plan: &Plan, run: &RecordedRun<'_>) -> Vec<Diagnostic> {
    if plan.target.server().is_none()
        || plan.serving() < 2
        || plan.target.hides_serving_node()
        || (plan.target.is_clientless() && !plan.target.is_election())
    {
        return Vec::new();
    }
    let served = run
        .timeline
        .operations
        .iter()
        .filter_map(|operation| operation.ok()?.node.as_ref()?.parse().ok());
    let (mut members, mut isolated): (BTreeSet<NodeId>, _) = (served.collect(), BTreeSet::new());
    for traced in &run.execution.trace {
        match &traced.observation {
            Observation::Role { role: Role::Leader, .. }
            | Observation::Follows { leader: Some(_), .. } => _ = members.insert(traced.node),
            Observation::Note { topic, .. } if topic == NO_TRAFFIC => {
                _ = isolated.insert(traced.node);
            }
            _ => {}
        }
    }
    let samples = Samples::of(run.execution, Stage::Operations)
        .map(|(_, all)| [all.before, all.after].concat());
    let mut all = Vec::new();
    for node in (1..=plan.serving()).map(NodeId).filter(|node| !members.contains(node)) {
        let nodes = vec![plan.target.names().of(node)];
        let mut responses = samples
            .iter()
            .flatten()
            .filter(|sample| sample.node == node && sample.probe == Probe::Responds);
        if isolated.contains(&node) {
            all.push(Diagnostic::NeverJoined { nodes });
        } else if samples.is_some() && !responses.any(|sample| sample.works()) {
            all.push(Diagnostic::NeverResponded { nodes });
        }
    }
    all
}
