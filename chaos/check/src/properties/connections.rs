//! Which nodes were connected for a time, as far as the records of the faults tell.
//!
//! A partition only cuts links: its victims are healthy. Every other fault makes its victims
//! *doubtful* while it lasts. A node that lost some messages or had a slow disk may have worked, but
//! nothing can be demanded of it.

use chaos_node::{Nanos, NodeId, Observation};
use chaos_plan::plan::Plan;
use chaos_property::{Execution, FaultRecord, NodeRecord, Operation, OutageKind, Run};
use std::collections::BTreeMap;

/// A time from its start to its end.
pub(super) type Span = (Nanos, Nanos);

pub(super) struct Connections<'a> {
    execution: &'a Execution,
    nodes: Vec<NodeId>,
    /// When nodes may still have been starting, or waiting for delayed messages, although their faults were over.
    aftermaths: Vec<(NodeId, Span)>,
}

impl<'a> Connections<'a> {
    pub(super) fn of(run: &Run<'a>) -> Connections<'a> {
        let nodes = (1..).map(NodeId).zip(&run.execution.nodes).map(|(node, _)| node).collect();
        Connections { execution: run.execution, nodes, aftermaths: Vec::new() }
    }

    /// For unmodified programs, which take time to start. A restarted node is doubtful until it has served a client,
    /// or has had the time to recover.
    pub(super) fn with_startups(mut self, run: &Run<'a>) -> Connections<'a> {
        let kills = run.timeline.outages.iter().filter(|outage| outage.kind == OutageKind::Killed);
        let startups = kills.filter_map(|kill| {
            let (started, name) = (kill.to?, kill.node.to_string());
            let successes = run.timeline.operations.iter().filter_map(Operation::ok);
            let own = successes
                .filter(|end| end.node.as_deref() == Some(&name))
                .map(|end| Nanos(end.time.0));
            let served =
                own.filter(|time| *time > started).fold(started + run.terms.recovery, Nanos::min);
            Some((kill.node, (started, served)))
        });
        self.aftermaths.extend(startups);
        self
    }

    /// A message keeps its delay when its fault ends, so the victims are doubtful for the longest delay of that kind of fault.
    pub(super) fn of_plan(plan: &Plan, run: &Run<'a>) -> Connections<'a> {
        let (mut connections, mut delays) = (Connections::of(run), BTreeMap::new());
        if !plan.excludes_own_time() {
            return connections;
        }
        for fault in plan.all_faults() {
            if let Some(delay) = fault.longest_delay() {
                let longest = delays.entry(fault.kind()).or_insert(Nanos::ZERO);
                *longest = (delay.in_order + delay.hold).max(*longest);
            }
        }
        for fault in run.execution.faults.iter().filter(|fault| fault.applied.is_some()) {
            if let Some((ended, delay)) = fault.ended.zip(delays.get(fault.kind.as_str())) {
                let victims = fault.victims.iter();
                connections.aftermaths.extend(victims.map(|node| (*node, (ended, ended + *delay))));
            }
        }
        connections
    }

    /// When a majority may have become connected: at the start of this span, and after each fault or aftermath in it.
    pub(super) fn beginnings(&self, (from, to): Span) -> impl Iterator<Item = Nanos> {
        let ended = self.execution.faults.iter().filter_map(|fault| fault.ended);
        let ended = ended.chain(self.aftermaths.iter().map(|(_, (_, end))| *end));
        let after =
            ended.map(|ended| ended + Nanos(1)).filter(move |start| (from..to).contains(start));
        [from].into_iter().chain(after)
    }

    /// The largest group of nodes that were healthy and reached each other all the time, if it is a
    /// majority. With a node, the largest group that contains it.
    pub(super) fn majority(&self, with: Option<NodeId>, span: Span) -> Option<Vec<NodeId>> {
        let mut healthy = self.nodes.clone();
        healthy.retain(|node| self.is_healthy(*node, span));
        let group: Vec<NodeId> = with.into_iter().collect();
        if !group.iter().all(|node| healthy.contains(node)) {
            return None;
        }
        let linked = |a: NodeId, b: NodeId| !self.cuts(a, b).any(|fault| overlaps(fault, span));
        healthy.retain(|node| group.iter().all(|member| member != node && linked(*member, *node)));
        let mut largest = largest(group, &healthy, &linked);
        largest.sort_unstable();
        self.is_majority(largest.len()).then_some(largest)
    }

    /// Whether the node ran all the time, and no fault but a partition struck it.
    pub(super) fn is_healthy(&self, node: NodeId, span: Span) -> bool {
        let record = self.execution.nodes.get(usize::from(node.0).wrapping_sub(1));
        let lives =
            |record: &NodeRecord| record.crashed.as_ref().is_none_or(|crash| crash.time > span.1);
        let doubtful = |fault: &FaultRecord| {
            fault.applied.is_some_and(|applied| applied <= span.1) && span.0 <= self.over(fault)
        };
        let is_affected =
            |(own, (from, to)): &(NodeId, Span)| *own == node && *from <= span.1 && span.0 <= *to;
        record.is_some_and(lives)
            && !self.doubts(node).any(doubtful)
            && !self.aftermaths.iter().any(is_affected)
    }

    /// When the victims of a fault surely worked again. A node that was down already is no victim of a
    /// second kill, but stays down until both are over.
    pub(super) fn over(&self, fault: &FaultRecord) -> Nanos {
        let end = |fault: &FaultRecord| fault.ended.unwrap_or(Nanos::MAX);
        if chaos_plan::faults::outage(fault).is_none() {
            return end(fault);
        }
        let mut others: Vec<_> = self
            .execution
            .faults
            .iter()
            .filter(|other| chaos_plan::faults::outage(other) == chaos_plan::faults::outage(fault))
            .collect();
        others.sort_by_key(|other| other.attempted);
        others.into_iter().fold(end(fault), |over, other| {
            let meanwhile = fault.applied <= Some(other.attempted) && other.attempted < over;
            if meanwhile { over.max(end(other)) } else { over }
        })
    }

    /// Whether so many nodes were cut off from this one, or did not run, that the others are no
    /// majority with it.
    pub(super) fn is_alone(&self, node: NodeId, span: Span) -> bool {
        let lasts = |fault: &FaultRecord| {
            fault.applied.is_some_and(|from| from <= span.0)
                && fault.ended.is_none_or(|to| span.1 <= to)
        };
        let stopped = |other: NodeId| {
            let outages =
                self.doubts(other).filter(|fault| chaos_plan::faults::outage(fault).is_some());
            let outages = outages.filter(|fault| !chaos_plan::faults::is_gradual(fault));
            // The simulator lets a victim live until it next replaces a file.
            let outages = outages.filter(|fault| lasts(fault) && !self.has_appended(other, span));
            outages.chain(self.cuts(node, other)).any(lasts)
        };
        let left = self.nodes.iter().filter(|other| **other == node || !stopped(**other)).count();
        !self.is_majority(left)
    }

    fn has_appended(&self, node: NodeId, (from, to): Span) -> bool {
        let mut own = self.execution.trace.iter().filter(|traced| traced.node == node);
        own.any(|traced| {
            from < traced.time
                && traced.time < to
                && matches!(traced.observation, Observation::Appended { .. })
        })
    }

    /// Whether one of these nodes was started again.
    pub(super) fn has_restarted(&self, which: impl Fn(NodeId) -> bool) -> bool {
        let mut nodes = self.nodes.iter().zip(&self.execution.nodes);
        nodes.any(|(node, record)| record.starts > 1 && which(*node))
    }

    fn is_majority(&self, nodes: usize) -> bool {
        nodes > self.nodes.len() / 2
    }

    /// The faults that make a node doubtful.
    fn doubts(&self, node: NodeId) -> impl Iterator<Item = &'a FaultRecord> {
        let faults = self.execution.faults.iter();
        faults.filter(move |fault| fault.cut.is_empty() && fault.victims.contains(&node))
    }

    /// The faults that cut the link between two nodes, in one direction or both.
    fn cuts(&self, a: NodeId, b: NodeId) -> impl Iterator<Item = &'a FaultRecord> {
        let faults = self.execution.faults.iter();
        faults.filter(move |fault| fault.cut.contains(&(a, b)) || fault.cut.contains(&(b, a)))
    }
}

fn overlaps(fault: &FaultRecord, (from, to): Span) -> bool {
    fault.applied.is_some_and(|applied| applied <= to)
        && fault.ended.is_none_or(|ended| from <= ended)
}

/// The largest group that extends this one by some of the candidates. Each of them reaches the whole
/// group.
fn largest(
    group: Vec<NodeId>,
    candidates: &[NodeId],
    linked: &impl Fn(NodeId, NodeId) -> bool,
) -> Vec<NodeId> {
    let Some((first, others)) = candidates.split_first() else { return group };
    let reached: Vec<NodeId> =
        others.iter().copied().filter(|other| linked(*first, *other)).collect();
    let with = largest([&group[..], &[*first]].concat(), &reached, linked);
    // Leaving out a node that reaches all others gains nothing.
    if reached.len() == others.len() {
        return with;
    }
    let without = largest(group, others, linked);
    if without.len() > with.len() { without } else { with }
}

#[cfg(test)]
mod tests {
    use super::Connections;
    use crate::testing::{fault, plan};
    use chaos_checker::Budget;
    use chaos_consensus::evidence::named;
    use chaos_node::{Nanos, NodeId};
    use chaos_property::{Execution, FaultRecord, NodeRecord, Run, Timeline};

    const MS: fn(u64) -> Nanos = Nanos::from_millis;

    /// Asks about the connections of five nodes under these faults.
    fn with<T>(faults: Vec<FaultRecord>, ask: impl Fn(&Connections<'_>) -> T) -> T {
        let nodes = vec![NodeRecord::default(); 5];
        let execution = &Execution { faults, nodes, ..Execution::default() };
        let (timeline, budget, plan) = (&Timeline::of(execution), &Budget::default(), &plan());
        ask(&Connections::of(&Run { execution, timeline, terms: plan.terms(), budget }))
    }

    fn majority(faults: &[FaultRecord], with_node: Option<u16>, span: (u64, u64)) -> String {
        with(faults.to_vec(), |connections| {
            let found = connections.majority(with_node.map(NodeId), (MS(span.0), MS(span.1)));
            found.map_or_else(String::new, |nodes| named(&nodes))
        })
    }

    #[test]
    fn a_majority_reaches_each_other_in_both_directions() {
        let ring = [fault("partition", (10, 20), &[], &[(1, 3), (2, 4), (3, 5), (4, 1), (5, 2)])];
        assert_eq!(majority(&ring, None, (0, 9)), "n1, n2, n3, n4 and n5");
        assert_eq!(majority(&ring, None, (0, 10)), "");
        let mute = [fault("partition", (10, 20), &[1], &[(1, 2), (1, 3), (1, 4), (1, 5)])];
        assert_eq!(majority(&mute, None, (15, 30)), "n2, n3, n4 and n5");
        assert_eq!(majority(&mute, Some(1), (15, 30)), "");
        assert_eq!(majority(&mute, Some(1), (21, 30)), "n1, n2, n3, n4 and n5");
    }

    #[test]
    fn the_largest_group_wins() {
        let split = [fault("partition", (0, 9), &[], &[(1, 3), (1, 4), (1, 5), (2, 5)])];
        assert_eq!(majority(&split, None, (0, 9)), "n2, n3 and n4");
        assert_eq!(majority(&split, Some(5), (0, 9)), "n3, n4 and n5");
        assert_eq!(majority(&split, Some(1), (0, 9)), "");
    }

    #[test]
    fn nothing_is_demanded_of_a_node_that_another_fault_struck() {
        let slow = [fault("slow", (10, 20), &[1, 2], &[])];
        assert_eq!(majority(&slow, None, (20, 30)), "n3, n4 and n5");
        assert_eq!(majority(&slow, Some(1), (20, 30)), "");
    }

    #[test]
    fn a_node_may_stay_down_until_all_kills_are_over() {
        let kills = [fault("kill", (10, 20), &[1], &[]), fault("kill", (15, 30), &[], &[])];
        assert_eq!(majority(&kills[..1], Some(1), (21, 40)), "n1, n2, n3, n4 and n5");
        assert_eq!(majority(&kills, Some(1), (21, 40)), "");
        assert_eq!(majority(&kills, Some(1), (31, 40)), "n1, n2, n3, n4 and n5");
    }

    #[test]
    fn a_pause_that_begins_when_another_ends_does_not_extend_it() {
        let pauses = [fault("pause", (10, 20), &[2], &[]), fault("pause", (20, 90), &[1], &[])];
        assert_eq!(majority(&pauses, None, (21, 40)), "n2, n3, n4 and n5");
    }

    #[test]
    fn a_node_is_alone_if_too_few_others_could_answer_at_any_time() {
        let cut = fault("partition", (10, 30), &[], &[(2, 1), (1, 3)]);
        let alone = |faults: &[FaultRecord], from, to| {
            with(faults.to_vec(), |connections| connections.is_alone(NodeId(1), (MS(from), MS(to))))
        };
        let faults = |kind| [cut.clone(), fault(kind, (10, 20), &[4], &[])];
        assert!(alone(&faults("kill"), 10, 20) && alone(&faults("pause"), 10, 20));
        assert!(!alone(&faults("kill"), 10, 21) && !alone(&faults("kill"), 9, 20));
        assert!(!alone(&faults("slow"), 10, 20), "a slow node may answer");
    }
}
