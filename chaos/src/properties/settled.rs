//! The state of the nodes when the time for elections was over: the workload's `settle` after the
//! last fault. The network is whole by then and stays so.

use super::evidence::Said;
use chaos_node::{Nanos, NodeId, Observation, Role};
use chaos_property::{Fact, RoleSpan, Run};
use std::collections::BTreeMap;

/// What a live node reported last.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Settled<'a> {
    pub(super) role: Option<&'a RoleSpan>,
    /// The leader that it followed, if it knew one.
    pub(super) leader: Option<Said<Option<NodeId>>>,
}

/// The live nodes at that time.
#[derive(Debug)]
pub(super) struct View<'a> {
    pub(super) nodes: BTreeMap<NodeId, Settled<'a>>,
    time: Nanos,
}

/// The view, or why there is none.
pub(super) fn view<'a>(run: &Run<'a>) -> Result<View<'a>, String> {
    let (execution, timeline) = (run.execution, run.timeline);
    let time = run.settled()?;
    let mut nodes: BTreeMap<NodeId, Settled<'a>> =
        run.alive(time).map(|id| (id, Settled::default())).collect();
    for span in timeline.roles.iter().filter(|span| span.from <= time) {
        if let Some(settled) = nodes.get_mut(&span.node) {
            settled.role = Some(span);
        }
    }
    for traced in execution.trace.iter().filter(|traced| traced.time <= time) {
        if let Observation::Follows { leader, .. } = traced.observation
            && let Some(settled) = nodes.get_mut(&traced.node)
        {
            settled.leader = Some(Said::by(traced, leader));
        }
    }
    Ok(View { nodes, time })
}

impl<'a> View<'a> {
    /// The last role of each node that reported one.
    pub(super) fn roles(&self) -> Vec<&'a RoleSpan> {
        self.nodes.values().filter_map(|settled| settled.role).collect()
    }

    /// The nodes that led.
    pub(super) fn leaders(&self) -> Vec<&'a RoleSpan> {
        self.roles().into_iter().filter(|span| span.role == Role::Leader).collect()
    }

    /// The end of the time for elections, as a fact.
    pub(super) fn deadline(&self) -> Fact {
        Fact::at(self.time, "the time for elections was over".to_owned())
    }
}
