//! The election of the user's server, as its log lines and status responses show it.
//!
//! [`Rules`] turn a line or a response into a [`Report`], and an [`Observer`] turns reports into the observations that
//! properties read. What the workload does not describe is unknown: a node that has logged its election may have
//! stepped down since.

mod observer;
mod rules;

pub use observer::Observer;
pub use rules::{Report, Rules};

use chaos_node::{Nanos, NodeId};
use chaos_plan::plan::server::ServerPlan;
use chaos_plan::plan::{Plan, Property};

/// How long an outcome must hold, because a node that has just returned may still challenge it.
pub const STEADY: Nanos = Nanos::from_secs(1);

/// How long chaos waits for the response to `status`.
pub const STATUS_TIMEOUT: Nanos = Nanos::from_secs(2);

/// The topic of a note that a leader has stated the term 0. In a role, 0 stands for no term.
pub const TERM_ZERO: &str = "term-zero";
/// The topic of a note that several groups of `leader` could be the term.
pub const AMBIGUOUS_TERM: &str = "ambiguous-term";

/// The topic of a note with the name of a leader that is no node.
pub const UNKNOWN_LEADER: &str = "unknown-leader";

/// The topics of the notes that a node has stopped responding to `status`, and that it responds again.
pub const STATUS_LOST: &str = "status-lost";
pub const STATUS_RESTORED: &str = "status-restored";

/// The topics of the notes that the process which logged a node's election may have exited, and that the node has
/// reported again.
pub const CLAIM_DOUBTED: &str = "claim-doubted";
pub const CLAIM_SETTLED: &str = "claim-settled";

pub const DOUBTFUL_CLAIM: &str = "two nodes seem to lead, but a process of one has exited since its election, and may \
    have been the leader. Let its supervisor print a line for `steps_down`, as in `while :; do ./app; echo I step down; done`, \
    or add `status`";

pub fn unknown_leader(node: NodeId, name: &str) -> String {
    format!(
        "{node} follows `{name}`, which is not the name of a node: say what your program calls its nodes, as in \
         `names: '${{number}}'` (from 1), `names: 'node${{index}}'` (from 0) or `names: [a, b, c]`"
    )
}

/// Whether only its followers may show that a node leads.
pub fn presumes_leaders(server: &ServerPlan) -> bool {
    server.follows.is_some() && server.leader.is_none() && server.status.is_none()
}

pub fn has_terms(server: &ServerPlan) -> bool {
    Rules::new(server).is_ok_and(|rules| rules.has_terms())
}

/// The default properties about the outcome of an election. One without any other check is unknown, not valid.
pub fn properties(server: &ServerPlan) -> Vec<Property> {
    let mut all = Vec::new();
    if server.reports_followers() {
        all.push(Property::AGREEMENT);
    }
    if server.reports_step_downs() || (server.is_election() && !has_terms(server)) {
        all.push(Property::TERMINATION);
    }
    all
}

/// Whether a run waits until the election is over. With `settle`, the workload says when it must be.
pub fn is_awaited(plan: &Plan) -> bool {
    (plan.oracle.settle == Nanos::ZERO || plan.schedule.wait.awaits_convergence)
        && plan.target.server().is_some_and(ServerPlan::reports_step_downs)
        && Property::OF_OUTCOME.iter().any(|it| plan.oracle.checks.contains(it))
}

/// What the workload must add before this property can be checked.
pub fn missing_evidence(property: Property, server: &ServerPlan) -> Option<&'static str> {
    let needs_roles = Property::OF_OUTCOME.contains(&property) || property == Property::LEADERSHIP;
    if property == Property::AGREEMENT && !server.reports_followers() {
        Some(
            r"nothing says whom a node follows: add a pattern such as `follows: 'the leader is (\S+)'`, or `status` with `follows`",
        )
    } else if needs_roles && !server.reports_step_downs() {
        Some(
            r"nothing says who still leads: add a pattern such as `follows: 'the leader is (\S+)'` or `steps_down: 'stepping down'`, or a `status` request",
        )
    } else if property == Property::ELECTION_SAFETY && !has_terms(server) {
        Some(
            r"nothing says in which term a node leads: give `leader` a group, as in `leader: 'leader of term (\d+)'`, or add `status` with `leads` and `term`",
        )
    } else {
        None
    }
}
