//! `counter`: counters, one per key, that every client sees alike.

use super::{Api, Operation, Probe, Profile, Returns};
use crate::Value;

/// Counters, one per key. Each addition adds 1, because many servers can do nothing else.
pub const COUNTER: Profile = Profile {
    name: "counter",
    operations: &[Operation::new("add", 50, |_, _| Value::Int(1)), Operation::read("read", 50)],
    read: "read",
    write: None,
    model: Some("counter"),
    checks: &["linearizable", "no-crash", "recovery"],
    spare: None,
};

pub(super) const APIS: &[Api] = &[Api {
    probe: Some(PROBE),
    ..Api::new(COUNTER, &[("add", Returns::Nothing), ("read", Returns::Sum)])
}];

const PROBE: Probe = Probe {
    value: || Value::Int(1),
    // A retried addition may count twice.
    shows: |found, _| matches!(found, Value::Int(1..)),
    ..Probe::writing("add")
};
