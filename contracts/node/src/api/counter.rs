//! `counter`: counters, one per key, that every client sees alike.

use super::{Operation, Profile};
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
