//! Plans and executions for tests, beside those that [`chaos_property::testing`] builds.

use crate::plan::{
    ClientPlan, ClientPolicy, Load, Oracle, Plan, PlanId, ReadNodes, Rules, Schedule, System,
    TargetPlan, Timeouts,
};
use crate::property::Property;
use chaos_checker::Value;
use chaos_node::{Nanos, NodeId, Options};
pub use chaos_property::testing::{Clients, Trace, digest, invalid, is_unknown, is_valid};
use chaos_property::{Execution, FaultRecord};

/// A fault of this kind that struck from one time to another, in milliseconds, and the links that it cut.
pub fn fault(
    kind: &str,
    (from, to): (u64, u64),
    victims: &[u16],
    cut: &[(u16, u16)],
) -> FaultRecord {
    FaultRecord {
        kind: kind.to_owned(),
        victims: victims.iter().copied().map(NodeId).collect(),
        cut: cut.iter().map(|(from, to)| (NodeId(*from), NodeId(*to))).collect(),
        attempted: Nanos::from_millis(from),
        applied: Some(Nanos::from_millis(from)),
        ended: Some(Nanos::from_millis(to)),
        effect: Some(String::new()),
        ..FaultRecord::default()
    }
}

/// What is checked of Raft.
pub const RAFT: [&str; 11] = [
    "linearizable",
    "election-safety",
    "leader-append-only",
    "log-matching",
    "leader-completeness",
    "state-machine-safety",
    "commit-rule",
    "no-crash",
    "recovery",
    "availability",
    "leadership",
];

/// A plan for five nodes that asks for all of that.
pub fn plan() -> Plan {
    let timeouts = Timeouts { attempt: Nanos::from_millis(200), operation: Nanos::from_secs(1) };
    Plan {
        id: PlanId {
            workload: "raft-kv".to_owned(),
            seed: 7,
            lineage: None,
            rules: Rules::default(),
        },
        target: TargetPlan {
            name: "raft".to_owned(),
            system: System::Known,
            mutant: None,
            options: Options::default(),
            scenario: None,
        },
        nodes: 5,
        load: Load {
            clients: vec![ClientPlan { operations: Vec::new() }; 5],
            policy: ClientPolicy { timeouts, retries: 0, sticky: false },
            max_value_size: 0,
            template: None,
            focus: None,
            final_reads: vec!["x".into(), "y".into()],
            timed_keys: None,
            read_nodes: ReadNodes::Any,
            read: "get".to_owned(),
            write: None,
            unmodelled: Vec::new(),
        },
        schedule: Schedule { duration: Nanos::from_secs(3), ..Schedule::default() },
        oracle: Oracle {
            checks: RAFT.iter().filter_map(|name| Property::named(name)).collect(),
            model: "kv".to_owned(),
            recovery: Nanos::from_secs(2),
            ..Oracle::default()
        },
        baseline: Default::default(),
        exact: Default::default(),
    }
}

/// Operations such as `put=a` and `get=a`, one each second. The last is a final read.
pub fn history(model: &str, operations: &str) -> (Plan, Execution) {
    let mut execution = Clients::execution(|clients| {
        for (second, operation) in (1..).zip(operations.split(' ')) {
            let (f, text) = operation.split_once('=').expect("an operation has a value");
            let value: Value = serde_json::from_str(text).unwrap_or_else(|_| text.into());
            let (argument, result) = if ["get", "read"].contains(&f) {
                (Value::Nil, value)
            } else {
                (value, Value::Nil)
            };
            clients.did(0, (second * 1000, second * 1000 + 1), (f, "k", argument), Ok(result));
        }
    });
    execution.phases.healed = Some(Nanos::from_secs(operations.split(' ').count() as u64));
    (
        plan().with_checks(vec![Property::LINEARIZABLE]).edited(|new| {
            new.oracle.model = model.to_owned();
            new.nodes = 1;
        }),
        execution,
    )
}
