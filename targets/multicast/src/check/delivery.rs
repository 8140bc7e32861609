//! Delivery: in the end, all live nodes have delivered every message of a live node.
//!
//! The workload's `settle` is the time for that after the last fault. Messages that were sent in its
//! second half do not count.

use super::{Group, Life};
use chaos_node::{Nanos, NodeId};
use chaos_property::{Definition, Fact, Run, Traced, Verdict};
use std::collections::BTreeMap;

pub(super) static PROPERTY: Definition = Definition {
    name: "delivery",
    about: "every message reaches all live nodes once faults are over",
    demands: "Within `settle` after the last fault, all live nodes must have delivered every message that a \
        live node sent.",
    source: "Birman, Schiper and Stephenson 1991, §2",
    timed: true,
    check,
};

fn check(run: &Run<'_>) -> Verdict {
    let time = match run.settled() {
        Ok(time) => time,
        Err(reason) => return Verdict::Unknown(reason),
    };
    let alive: Vec<NodeId> = run.alive(time).collect();
    let seen = run.execution.trace.partition_point(|traced| traced.time <= time);
    judge(&run.execution.trace[..seen], &alive, time, run.terms.settle)
}

fn judge(trace: &[Traced], alive: &[NodeId], time: Nanos, settle: Nanos) -> Verdict {
    let group = Group::of(trace);
    // The last life of each node.
    let last: BTreeMap<NodeId, &Life<'_>> =
        group.lives.iter().map(|life| (life.node, life)).collect();
    let live = || alive.iter().filter_map(|node| last.get(node).copied());
    let due = time.saturating_sub(settle / 2);
    let sent = live().flat_map(|life| &life.events);
    let sent: Vec<_> = sent.filter(|event| event.sent && event.traced.time <= due).collect();
    if sent.is_empty() {
        return Verdict::Unknown("no live node sent a message".to_owned());
    }
    for node in alive {
        let places = last.get(node).map(|life| life.places(group.names.len()));
        let misses =
            |message: usize| places.as_ref().is_none_or(|places| places[message].is_none());
        if let Some(event) = sent.iter().find(|event| misses(event.message)) {
            let (message, sender) = (group.name(event), event.traced.node);
            let summary = format!(
                "{node} has not delivered {message} from {sender}, {settle} after the last fault"
            );
            let facts = vec![
                event.traced.fact(format!("sends {message}")),
                Fact::of(*node, time, format!("has not delivered {message}")),
            ];
            return Verdict::refuted("message-not-delivered", summary, facts);
        }
    }
    Verdict::Valid
}

#[cfg(test)]
mod tests {
    use super::super::testing::trace;
    use super::judge;
    use chaos_node::{Nanos, NodeId};
    use chaos_property::Verdict;
    use chaos_property::testing::{invalid, is_unknown, is_valid};

    fn judged(script: &str, alive: &[u16]) -> Verdict {
        let alive: Vec<NodeId> = alive.iter().copied().map(NodeId).collect();
        judge(trace(script).done(), &alive, Nanos::from_millis(20), Nanos::from_millis(20))
    }

    #[test]
    fn all_live_nodes_need_the_messages_of_live_nodes() {
        is_valid(&judged("1>a 1<a 2<a 3>b", &[1, 2]));
        let violation = invalid(judged("1>a 1<a 2<a", &[1, 2, 3]));
        assert_eq!(violation.summary, "n3 has not delivered a from n1, 20ms after the last fault");
    }

    #[test]
    fn what_a_node_forgot_in_a_restart_is_missing() {
        invalid(judged("1>a 1<a 2<a 2! 1>b 1<b 2<b", &[1, 2]));
        invalid(judged("1>a 1<a 2<a 2!", &[1, 2]));
        is_valid(&judged("1>a 1<a 2<a 2! 2<a 1>b 1<b 2<b", &[1, 2]));
    }

    #[test]
    fn a_message_that_was_just_sent_may_be_under_way() {
        is_valid(&judged("1>a 1<a 2<a 1! 1>a 1<a 2! 2<a 2! 2<a 1>b 1>c", &[1, 2]));
    }

    #[test]
    fn without_messages_nothing_is_decided() {
        is_unknown(&judged("1<a", &[1]), "no live node sent a message");
    }
}
