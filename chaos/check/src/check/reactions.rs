//! Counts the failovers, catch-ups and restarts in a run. Faults that provoke no such reaction test little.

use chaos_checker::Value;
use chaos_node::{Nanos, NodeId, Role};
use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::faults::outage;
use chaos_plan::plan::Plan;
use chaos_property::{Execution, FaultRecord, Operation, ScriptEnd, Timeline};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How often the system reacted to faults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Reactions {
    /// Another node became leader. If nodes report no leader: the one that had acknowledged the last write was
    /// absent, and another acknowledged the next.
    pub failovers: u64,
    /// Those of the second kind, which nodes without a leader also have.
    pub inferred_failovers: u64,
    /// A replica returned that had missed a write.
    pub catch_ups: u64,
    /// A node started again.
    pub restarts: u64,
    /// A run passed its drill or tour.
    pub drills: u64,
}

/// An acknowledged operation that has an argument, and so is taken to be a write.
struct Write {
    began: Nanos,
    ended: Nanos,
    node: NodeId,
}

impl Write {
    fn of(operation: &Operation<'_>) -> Option<Write> {
        let ok = operation
            .ok()
            .filter(|it| !operation.call.value.is_nil() && it.value != Value::Bool(false))?;
        Some(Write {
            began: Nanos(operation.call.time.0),
            ended: Nanos(ok.time.0),
            node: ok.node.as_ref()?.parse().ok()?,
        })
    }
}

impl Reactions {
    pub fn of(plan: &Plan, execution: &Execution, timeline: &Timeline<'_>) -> Reactions {
        let ready = execution.phases.ready.unwrap_or(Nanos::MAX);
        // Count only leader changes after the first fault: the first election may go on after the cluster serves.
        let first_fault = execution.faults.iter().filter_map(|it| it.applied).min();
        let disturbed = first_fault.unwrap_or(Nanos::MAX).max(ready);
        let leaders: Vec<_> =
            timeline.roles.iter().filter(|span| span.role == Role::Leader).collect();
        let changes = leaders
            .array_windows()
            .filter(|[old, new]| old.node != new.node && new.from > disturbed);
        let mut reactions = Reactions {
            failovers: changes.count() as u64,
            inferred_failovers: 0,
            catch_ups: 0,
            restarts: execution
                .nodes
                .iter()
                .map(|node| u64::from(node.starts.saturating_sub(1)))
                .sum(),
            drills: execution.phases.drilled.is_some().into(),
        };
        let writes: Vec<_> = timeline.operations.iter().filter_map(Write::of).collect();
        let role = |node| plan.target.server()?.role_of(node);
        for fault in &execution.faults {
            let Some(from) = fault.applied else { continue };
            let (absent, to) = (absent(fault, plan.nodes), fault.ended.unwrap_or(Nanos::MAX));
            let (before, after) = writes.split_at(writes.partition_point(|it| it.began < from));
            let mut during = after.iter().take_while(|it| it.began < to);
            if absent.is_empty() || !during.any(|it| it.ended <= to && !absent.contains(&it.node)) {
                continue;
            }
            if leaders.is_empty() && before.last().is_some_and(|it| absent.contains(&it.node)) {
                reactions.failovers += 1;
                reactions.inferred_failovers += 1;
            }
            let has_peer = |node: &&NodeId| {
                (1..=plan.nodes)
                    .map(NodeId)
                    .any(|it| !absent.contains(&it) && role(it) == role(**node))
            };
            if fault.ended.is_some() {
                reactions.catch_ups += absent.iter().filter(has_peer).count() as u64;
            }
        }
        reactions
    }

    pub fn add(&mut self, other: Reactions) {
        self.failovers += other.failovers;
        self.inferred_failovers += other.inferred_failovers;
        self.catch_ups += other.catch_ups;
        self.restarts += other.restarts;
        self.drills += other.drills;
    }

    pub fn is_empty(&self) -> bool {
        *self == Reactions::default()
    }

    /// Whether the warning `gap`, such as "no failover was tested", still applies given these reactions.
    pub fn leave(&self, gap: &Diagnostic) -> bool {
        match gap {
            Diagnostic::NoFailover => self.failovers == 0,
            Diagnostic::NoDrill => self.drills == 0,
            Diagnostic::NoRestart => self.restarts == 0,
            _ => self.restarts > 0,
        }
    }
}

/// The victims of a fault that are down or paused, or that no other node can reach.
pub fn absent(fault: &FaultRecord, nodes: u16) -> Vec<NodeId> {
    let others = || (1..=nodes).map(NodeId).filter(|node| !fault.victims.contains(node));
    let is_cut_off = |node: NodeId| others().all(|other| fault.cut.contains(&(other, node)));
    fault
        .victims
        .iter()
        .copied()
        .filter(|node| outage(fault).is_some() || is_cut_off(*node))
        .collect()
}

/// Describes the reaction that a generated fault script waited for in vain, and the faults that were active then.
pub fn missed_reaction(plan: &Plan, execution: &Execution) -> Option<String> {
    let Some(ScriptEnd::Failed(failure)) =
        execution.script.as_ref().filter(|_| plan.has_generated_steps())
    else {
        return None;
    };
    let is_open =
        |it: &&FaultRecord| it.attempted <= failure.entered && it.ended >= Some(failure.time);
    let faults: Vec<_> =
        execution.faults.iter().filter(is_open).map(|it| format!("`{}`", it.what)).collect();
    let mut text = format!("expected {}", failure.expected);
    if !faults.is_empty() {
        text = format!("during {}, {text}", faults.join(" and "));
    }
    plan.target.names().apply(&mut text);
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::{Execution, FaultRecord, Nanos, Reactions, Timeline};
    use crate::testing::{Trace, fault, plan};

    #[test]
    fn a_change_of_leader_is_a_failover_only_after_the_first_fault() {
        let failovers = |faults: Vec<FaultRecord>| {
            let mut trace = Trace::new();
            trace.leads(1, 1).leads(2, 2);
            let mut execution = Execution { faults, ..trace.execution(3) };
            execution.phases.ready = Some(Nanos::ZERO);
            Reactions::of(&plan(), &execution, &Timeline::of(&execution)).failovers
        };
        let kill = |at| vec![fault("kill", (at, at), &[1], &[])];
        assert_eq!([Vec::new(), kill(0), kill(60_000)].map(failovers), [0, 1, 0]);
    }
}
