//! `lock`: locks, one per key, that know their owner.

use super::{Operation, Profile};
use crate::Value;

/// Locks, one per key. A client that got a lock holds it for a moment, and releases it.
pub const LOCK: Profile = Profile {
    name: "lock",
    operations: &[
        // Its argument is a new name for the owner. Returns false if the lock is held.
        Operation::new("acquire", 100, |values, _| Value::Text(values.fresh().to_string())),
        // Follows each `acquire` that may have succeeded, with the same owner.
        Operation::new("release", 0, |_, _| Value::Nil),
        // Shows that the cluster serves.
        Operation::read("holder", 0).unmodelled(),
    ],
    read: "holder",
    write: None,
    model: Some("mutex"),
    checks: &["linearizable", "no-crash", "recovery"],
    spare: None,
};
