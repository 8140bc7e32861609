//! The state of the nodes when the time for elections was over: the workload's `settle` after the
//! last fault, or else the end of the run's wait for the election. The network is whole by then and stays so.

use super::overlap::doubted;
use chaos_consensus::evidence::Said;
use chaos_logs::election::{
    DOUBTFUL_CLAIM, STATUS_LOST, STATUS_RESTORED, UNKNOWN_LEADER, unknown_leader,
};
use chaos_node::{Nanos, NodeId, Observation, Role};
use chaos_plan::facts::RecordedRun;
use chaos_plan::facts::probe::{Samples, Stage};
use chaos_property::{Fact, OutageKind, RoleSpan};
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
pub(super) fn view<'a>(run: &RecordedRun<'a>) -> Result<View<'a>, String> {
    let (execution, timeline) = (run.execution, run.timeline);
    let waited = Samples::of(execution, Stage::Election);
    let time = match &waited {
        Some((traced, _)) => traced.time,
        None => run.end_of_settle()?,
    };
    let mut nodes = BTreeMap::new();
    for node in run.alive(time) {
        let mut kills =
            timeline.outages.iter().filter(|it| it.node == node && it.kind == OutageKind::Killed);
        let kill = kills.rfind(|it| it.from < time);
        // The run waits neither for the victims of the drill, nor for nodes that take no part in the election.
        if let Some((_, samples)) = &waited
            && (samples.unfinished.contains(&node) || kill.is_some_and(|it| it.to.is_none()))
        {
            continue;
        }
        // A node forgets its role and its leader when it is killed.
        let life = kill.map_or(Nanos::ZERO, |it| it.from)..=time;
        let role = timeline.roles.iter().rfind(|it| it.node == node && life.contains(&it.from));
        let own = execution.trace.iter().filter(|it| it.node == node && life.contains(&it.time));
        let is_silent = own.clone().rev().find_map(|traced| match &traced.observation {
            Observation::Note { topic, .. } if topic == STATUS_LOST => Some(true),
            Observation::Note { topic, .. } if topic == STATUS_RESTORED => Some(false),
            _ => None,
        });
        if is_silent == Some(true) {
            return Err(format!("{node} no longer responds to `status`, so its role is unknown"));
        }
        let leader = own.rev().find_map(|traced| match &traced.observation {
            Observation::Follows { leader, .. } => Some(Ok(Said::by(traced, *leader))),
            Observation::Note { topic, text } if topic == UNKNOWN_LEADER => {
                Some(Err(unknown_leader(node, text)))
            }
            _ => None,
        });
        nodes.insert(node, Settled { role, leader: leader.transpose()? });
    }
    let view = View { nodes, time };
    let is_certain = |leader: &&RoleSpan| {
        !doubted(leader.node, run).into_iter().any(|(from, to)| (from..to).contains(&time))
    };
    let leaders = view.leaders();
    if leaders.len() > 1 && leaders.into_iter().filter(is_certain).count() <= 1 {
        return Err(DOUBTFUL_CLAIM.to_owned());
    }
    Ok(view)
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
