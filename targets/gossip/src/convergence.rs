//! Convergence: some time after the last fault, all live nodes store the same (Demers et al. 1987).
//!
//! The workload's `settle` states that time: divided by the interval between two rounds, it is the
//! number of rounds. Clients must have stopped to write in its first half.

use chaos_node::{Nanos, NodeId, Observation, Value};
use chaos_property::{Definition, Fact, OutageKind, Run, Traced, Verdict};
use std::collections::BTreeMap;

pub(crate) static PROPERTY: Definition = Definition {
    name: "convergence",
    about: "all live nodes store the same once faults are over",
    demands: "Once `settle` has passed after the last fault, all live nodes must store the same data.",
    source: "Demers et al. 1987",
    timed: true,
    check,
};

/// What each node reported last about an item.
type Replicas<'a> = BTreeMap<NodeId, &'a Traced>;

fn check(run: &Run<'_>) -> Verdict {
    let time = match run.settled() {
        Ok(time) => time,
        Err(reason) => return Verdict::Unknown(reason),
    };
    if writes_after(run, Nanos(time.0 - run.terms.settle.0 / 2)) {
        return Verdict::Unknown("clients still wrote when half of `settle` was over".to_owned());
    }
    let nodes: Vec<NodeId> = run.alive(time).collect();
    let items = items(run, &nodes, time);
    if items.is_empty() {
        return Verdict::Unknown("no node reported what it stores".to_owned());
    }
    let differs = items.iter().find_map(|(item, replicas)| {
        let groups = groups(&nodes, replicas);
        (groups.len() > 1).then(|| diverged(run, item, replicas, &groups))
    });
    differs.unwrap_or(Verdict::Valid)
}

/// Whether a client that worked during the faults was not done by this time.
fn writes_after(run: &Run<'_>, time: Nanos) -> bool {
    let mut operations = run.timeline.operations.iter();
    operations.any(|operation| {
        let end = operation.end.map_or(u64::MAX, |end| end.time.0);
        operation.call.time.0 <= time.0 && end > time.0
    })
}

/// The replicas of every item at this time.
fn items<'a>(run: &Run<'a>, nodes: &[NodeId], time: Nanos) -> BTreeMap<&'a str, Replicas<'a>> {
    // A killed node forgets.
    let mut since: BTreeMap<NodeId, Nanos> = nodes.iter().map(|id| (*id, Nanos::ZERO)).collect();
    let kills = run.timeline.outages.iter().filter(|outage| outage.kind == OutageKind::Killed);
    for kill in kills.filter(|kill| kill.from <= time) {
        since.entry(kill.node).and_modify(|since| *since = kill.from.max(*since));
    }
    let mut items: BTreeMap<&str, Replicas<'_>> = BTreeMap::new();
    for traced in run.execution.trace.iter().filter(|traced| traced.time <= time) {
        if let Observation::Stored { item, .. } = &traced.observation
            && since.get(&traced.node).is_some_and(|since| traced.time >= *since)
        {
            items.entry(item).or_default().insert(traced.node, traced);
        }
    }
    items
}

/// The nodes by what they store, the smallest group first.
fn groups<'a>(nodes: &[NodeId], replicas: &Replicas<'a>) -> Vec<(&'a Value, Vec<NodeId>)> {
    let mut groups: BTreeMap<&Value, Vec<NodeId>> = BTreeMap::new();
    for node in nodes {
        let value = match replicas.get(node).map(|traced| &traced.observation) {
            Some(Observation::Stored { value, .. }) => value,
            _ => &Value::Nil,
        };
        groups.entry(value).or_default().push(*node);
    }
    let mut groups: Vec<_> = groups.into_iter().collect();
    groups.sort_by_key(|(_, nodes)| nodes.len());
    groups
}

fn diverged(
    run: &Run<'_>,
    item: &str,
    replicas: &Replicas<'_>,
    groups: &[(&Value, Vec<NodeId>)],
) -> Verdict {
    let said = |(value, nodes): &(&Value, Vec<NodeId>)| {
        let names: Vec<String> = nodes.iter().map(ToString::to_string).collect();
        let verb = if nodes.len() == 1 { "stores" } else { "store" };
        let what = if **value == Value::Nil { "nothing".to_owned() } else { value.to_string() };
        format!("{} {verb} {what}", names.join(", "))
    };
    let settle = run.terms.settle;
    let groups: Vec<String> = groups.iter().map(said).collect();
    let (behind, others) = (&groups[0], groups[1..].join(", and "));
    let summary = format!("{behind} for {item}, but {others}, {settle} after the last fault");
    let stored = |traced: &&Traced| match &traced.observation {
        Observation::Stored { value, .. } => traced.fact(format!("stores {item} = {value}")),
        _ => traced.fact(String::new()),
    };
    let healed = run.execution.phases.healed.unwrap_or_default();
    let phases = [
        Fact::at(healed, "all faults were over".to_owned()),
        Fact::at(healed + settle, "all nodes had to store the same".to_owned()),
    ];
    let facts = replicas.values().map(stored).chain(phases).collect();
    Verdict::refuted("replicas-differ", summary, facts)
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use chaos_checker::Budget;
    use chaos_node::{Nanos, NodeId, Observation, Value};
    use chaos_property::testing::{Clients, Trace, invalid, is_unknown, is_valid};
    use chaos_property::{Execution, FaultRecord, Run, Terms, Timeline, Verdict};

    const MS: fn(u64) -> Nanos = Nanos::from_millis;

    fn judge(execution: &Execution) -> Verdict {
        let terms = Terms {
            settle: MS(100),
            recovery: MS(100),
            failover: None,
            operation: MS(100),
            final_reads: &[],
            model: "",
            unmodelled: &[],
            ..Terms::default()
        };
        let (timeline, budget) = (&Timeline::of(execution), &Budget::default());
        (PROPERTY.check)(&Run { execution, timeline, terms, budget })
    }

    /// Three nodes that store these values of `x`, one after the other.
    fn stored(stores: &[(u16, &str)]) -> Execution {
        let mut trace = Trace::new();
        for (node, value) in stores {
            let value = if value.is_empty() { Value::Nil } else { Value::from(*value) };
            trace.reports(*node, Observation::Stored { item: "x".to_owned(), value });
        }
        let mut execution = trace.execution(3);
        execution.phases.end += MS(100);
        execution
    }

    #[test]
    fn equal_replicas_have_converged() {
        is_valid(&judge(&stored(&[(1, "5"), (2, "5"), (1, "7"), (3, "7"), (2, "7")])));
    }

    #[test]
    fn a_deleted_item_is_the_same_as_one_that_was_never_heard_of() {
        is_valid(&judge(&stored(&[(1, "5"), (2, "5"), (1, ""), (2, "")])));
    }

    #[test]
    fn a_replica_that_stayed_behind_is_found() {
        let violation =
            invalid(judge(&stored(&[(1, "5"), (2, "5"), (3, "5"), (1, "7"), (3, "7")])));
        let wanted = "n2 stores \"5\" for x, but n1, n3 store \"7\", 100ms after the last fault";
        assert_eq!(violation.summary, wanted);
    }

    #[test]
    fn a_killed_node_forgets() {
        let mut execution = stored(&[(1, "5"), (2, "5"), (3, "5")]);
        execution.faults.push(FaultRecord {
            index: 0,
            kind: "kill".to_owned(),
            what: String::new(),
            victims: vec![NodeId(2)],
            sides: Vec::new(),
            cut: Vec::new(),
            attempted: MS(4),
            applied: Some(MS(4)),
            ended: Some(MS(5)),
            effect: None,
            ..FaultRecord::default()
        });
        let violation = invalid(judge(&execution));
        let wanted = "n2 stores nothing for x, but n1, n3 store \"5\", 100ms after the last fault";
        assert_eq!(violation.summary, wanted);
    }

    #[test]
    fn while_clients_write_nothing_is_decided() {
        let mut execution = stored(&[(1, "5")]);
        let mut clients = Clients::default();
        execution.history = clients.did(0, (1, 90), ("set", "x", 5.into()), Ok(1.into())).done();
        is_unknown(&judge(&execution), "clients still wrote when half of `settle` was over");
        is_unknown(&judge(&stored(&[])), "no node reported what it stores");
    }
}
