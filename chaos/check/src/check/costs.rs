//! How many messages nodes sent to each other in a run, and how long clients waited.

use crate::properties::same_set;
use chaos_node::Nanos;
use chaos_plan::plan::Plan;
use chaos_property::{Execution, Timeline};
use serde::{Deserialize, Serialize};

/// The message count and the latencies of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Costs {
    /// Messages between nodes.
    pub messages: u64,
    /// Operations that clients began.
    pub operations: u64,
    /// How long successful operations took.
    pub latency: Span,
    /// How long it took until every node had a new value, as far as reads show it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_everywhere: Option<Span>,
}

/// The median and the maximum of some durations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    pub median: Nanos,
    pub longest: Nanos,
}

impl Span {
    fn of(mut times: Vec<Nanos>) -> Option<Span> {
        times.sort_unstable();
        Some(Span { median: *times.get(times.len() / 2)?, longest: *times.last()? })
    }
}

impl Costs {
    /// `None` if the messages between nodes are unknown, or no operation succeeded.
    pub fn of(plan: &Plan, execution: &Execution) -> Option<Costs> {
        let messages = execution.messages_sent()?;
        let timeline = Timeline::of(execution);
        let took = timeline.operations.iter().filter_map(|operation| {
            Some(Nanos(operation.ok()?.time.0.saturating_sub(operation.call.time.0)))
        });
        Some(Costs {
            messages,
            operations: timeline.operations.len() as u64,
            latency: Span::of(took.collect())?,
            until_everywhere: plan
                .oracle
                .checks
                .iter()
                .any(|property| property.name() == same_set::PROPERTY.name)
                .then(|| Span::of(same_set::until_everywhere(&timeline)))
                .flatten(),
        })
    }
}
