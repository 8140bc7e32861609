//! The role of the node that returned a wrong result. A new leader and a deposed one return stale values for different reasons.

use super::{Case, Signature};
use chaos_node::{Nanos, Role};
use chaos_property::Timeline;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Responder {
    Leader,
    /// A node that still claimed to lead after another one had been elected.
    DeposedLeader,
}

impl Responder {
    /// `None` if no response shows the failure, or if a follower sent it. Also for a lost write, which any node
    /// may reveal.
    pub fn of(case: &Case, signature: &Signature) -> Option<Responder> {
        if case.find(signature)?.id.loses_write() {
            return None;
        }
        let violation = signature.violation(&case.plan, &case.execution, &case.outcomes)?;
        let timeline = Timeline::of(&case.execution);
        let (call, response) = timeline.operations.iter().find_map(|operation| {
            let response = operation.ok()?;
            let is_wrong = violation.time == Some(Nanos(response.time.0))
                && violation.events.contains(&operation.call.index);
            is_wrong.then_some((Nanos(operation.call.time.0), response))
        })?;
        let node = response.node.as_deref()?;
        let elected = || {
            let spans = timeline.roles.iter();
            spans.filter(|span| span.role == Role::Leader && span.from.0 <= response.time.0)
        };
        let newest = elected().max_by_key(|span| (span.term, span.from))?;
        if newest.node.to_string() == node {
            return Some(Responder::Leader);
        }
        let claims_to_lead = elected().any(|span| span.node.to_string() == node && span.to >= call);
        claims_to_lead.then_some(Responder::DeposedLeader)
    }
}
