//! The longest time in which two running nodes led, by their own reports.
//!
//! A paused leader cannot know that it was replaced, so it counts again only a second after it resumes. Nor does a node
//! count while it does not respond to `status`, or after the process that logged its election may have exited.

use super::connections::{Connections, Span};
use chaos_logs::election::{
    CLAIM_DOUBTED, CLAIM_SETTLED, STATUS_LOST, STATUS_RESTORED, STATUS_TIMEOUT, STEADY,
    presumes_leaders,
};
use chaos_node::{Nanos, NodeId, Observation, Role};
use chaos_plan::faults::outage;
use chaos_plan::plan::server::ServerPlan;
use chaos_property::Run;

/// A node may log that it has stepped down just after it has, and two polls of `status` have different ages.
const LOG_TOLERANCE: Nanos = Nanos::from_millis(50);
const STATUS_TOLERANCE: Nanos = Nanos::from_millis(300);

#[derive(Clone, Copy)]
pub(crate) struct Overlap {
    pub(crate) nodes: [NodeId; 2],
    pub(crate) from: Nanos,
    pub(crate) length: Nanos,
}

/// Whether nodes say when they begin to lead, and when they stop.
pub fn is_visible(server: &ServerPlan) -> bool {
    server.reports_step_downs() && !presumes_leaders(server)
}

pub(crate) fn tolerance(server: &ServerPlan) -> Nanos {
    if server.status.is_some() { STATUS_TOLERANCE } else { LOG_TOLERANCE }
}

/// None if the delay of reports explains each overlap.
pub(crate) fn longest(server: &ServerPlan, run: &Run<'_>) -> Option<Overlap> {
    longest_of(server, run, |node| without(leading(node, run), doubted(node, run)))
}

/// Whether leaders overlap if none of them has exited below a supervisor.
pub(super) fn is_possible(server: &ServerPlan, run: &Run<'_>) -> bool {
    longest_of(server, run, |node| leading(node, run)).is_some()
}

fn longest_of(
    server: &ServerPlan,
    run: &Run<'_>,
    spans_of: impl Fn(NodeId) -> Vec<Span>,
) -> Option<Overlap> {
    let nodes = (1..=run.execution.nodes.len() as u16).map(NodeId);
    let mut spans: Vec<_> =
        nodes.flat_map(|node| spans_of(node).into_iter().map(move |span| (span, node))).collect();
    spans.sort_unstable();
    let (mut all, mut latest) = (Vec::new(), (Nanos::ZERO, NodeId(1)));
    for ((from, to), node) in spans {
        let (end, other) = latest;
        all.push(Overlap { nodes: [other, node], from, length: end.min(to).saturating_sub(from) });
        latest = latest.max((to, node));
    }
    all.into_iter()
        .filter(|overlap| overlap.length > tolerance(server))
        .max_by_key(|overlap| overlap.length)
}

/// The times in which a node ran and led.
fn leading(node: NodeId, run: &Run<'_>) -> Vec<Span> {
    let mut spans: Vec<Span> = Vec::new();
    for role in
        run.timeline.roles.iter().filter(|role| role.node == node && role.role == Role::Leader)
    {
        let from = spans.pop_if(|(_, to)| *to == role.from).map_or(role.from, |(from, _)| from);
        spans.push((from, role.to));
    }
    without(spans, unobserved(node, run))
}

fn without(mut spans: Vec<Span>, gaps: Vec<Span>) -> Vec<Span> {
    for (start, end) in gaps {
        let parts =
            spans.into_iter().flat_map(|(from, to)| [(from, to.min(start)), (from.max(end), to)]);
        spans = parts.filter(|(from, to)| from < to).collect();
    }
    spans
}

/// The times from the exit of a process that may have been a node's leader to that node's next report.
pub(super) fn doubted(node: NodeId, run: &Run<'_>) -> Vec<Span> {
    let (mut all, mut since) = (Vec::new(), None);
    for traced in run.execution.trace.iter().filter(|traced| traced.node == node) {
        match &traced.observation {
            Observation::Note { topic, .. } if topic == CLAIM_DOUBTED => since = Some(traced.time),
            Observation::Note { topic, .. } if topic != CLAIM_SETTLED => {}
            Observation::Note { .. } | Observation::Role { .. } => {
                all.extend(since.take().map(|from| (from, traced.time)));
            }
            _ => {}
        }
    }
    all.extend(since.map(|from| (from, Nanos::MAX)));
    all
}

/// Whether the process may have exited that logged the election of the last leader.
pub(crate) fn ends_in_doubt(run: &Run<'_>) -> bool {
    let last = run
        .timeline
        .roles
        .iter()
        .filter(|span| span.role == Role::Leader)
        .max_by_key(|span| span.to);
    last.is_some_and(|span| doubted(span.node, run).iter().any(|(_, to)| *to == Nanos::MAX))
}

fn unobserved(node: NodeId, run: &Run<'_>) -> Vec<Span> {
    let (end, mut all) = (run.execution.phases.end, Vec::new());
    for traced in run.execution.trace.iter().filter(|traced| traced.node == node) {
        let Observation::Note { topic, .. } = &traced.observation else { continue };
        if topic == STATUS_LOST {
            let mut later = run
                .timeline
                .roles
                .iter()
                .filter(|role| role.node == node && role.from > traced.time);
            all.push((
                traced.time.saturating_sub(STATUS_TIMEOUT),
                later.next().map_or(end, |role| role.from),
            ));
        } else if topic == STATUS_RESTORED
            && let Some((_, to)) = all.last_mut()
        {
            *to = traced.time;
        }
    }
    for fault in run.execution.faults.iter().filter(|fault| fault.victims.contains(&node)) {
        if let (Some(from), Some(chaos_plan::faults::Outage::Paused)) =
            (fault.applied, outage(fault))
        {
            all.push((from, Connections::of(run).over(fault).min(end) + STEADY));
        }
    }
    all
}
