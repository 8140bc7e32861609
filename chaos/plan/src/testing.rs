//! Plans and executions for tests, beside those that [`chaos_property::testing`] builds.

use crate::plan::{ClientPlan, PLAN_VERSION, Plan, TargetPlan, Timeouts};
use crate::property::Property;
use chaos_checker::Value;
use chaos_network::LinkParams;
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
        index: 0,
        kind: kind.to_owned(),
        what: String::new(),
        victims: victims.iter().copied().map(NodeId).collect(),
        sides: Vec::new(),
        cut: cut.iter().map(|(from, to)| (NodeId(*from), NodeId(*to))).collect(),
        attempted: Nanos::from_millis(from),
        applied: Some(Nanos::from_millis(from)),
        ended: Some(Nanos::from_millis(to)),
        effect: Some(String::new()),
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
    Plan {
        version: PLAN_VERSION,
        rules: 0,
        workload: "raft-kv".to_owned(),
        seed: 7,
        target: TargetPlan {
            server: None,
            name: "raft".to_owned(),
            program: None,
            mutant: None,
            options: Options::default(),
        },
        nodes: 5,
        duration: Nanos::from_secs(3),
        recovery: Nanos::from_secs(2),
        settle: Nanos::ZERO,
        failover: None,
        lease: None,
        allowed_loss: None,
        leader_changes: None,
        messages_per_operation: None,
        read: "get".to_owned(),
        write: None,
        read_each_node: false,
        unmodelled: Vec::new(),
        timeouts: Timeouts { attempt: Nanos::from_millis(200), operation: Nanos::from_secs(1) },
        clients: vec![ClientPlan { operations: Vec::new() }; 5],
        network: LinkParams::default(),
        faults: Vec::new(),
        script: Vec::new(),
        drill: Vec::new(),
        tour: Vec::new(),
        final_reads: vec!["x".into(), "y".into()],
        model: "kv".to_owned(),
        boot: None,
        baseline: crate::plan::Baseline::default(),
        noise: Vec::new(),
        machine: None,
        preemption: false,
        focus: None,
        lineage: None,
        max_value_size: 0,
        logged_crashes: Default::default(),
        refusals: crate::plan::Refusals::default(),
        invariants: Vec::new(),
        retries: 0,
        sticky: false,
        template: None,
        checks: RAFT.iter().filter_map(|name| Property::named(name)).collect(),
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
        Plan { model: model.to_owned(), nodes: 1, checks: vec![Property::LINEARIZABLE], ..plan() },
        execution,
    )
}
