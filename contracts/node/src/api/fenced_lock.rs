//! `fenced-lock`: locks with fencing tokens, one per key.

use super::{Api, Operation, Profile, Returns};
use crate::Value;

/// Locks with fencing tokens, one per key. Checks need no knowledge of the system's inside.
pub const FENCED_LOCK: Profile = Profile {
    name: "fenced-lock",
    operations: &[
        Operation::new("acquire", 40, |_, _| Value::Nil),
        Operation::new("release", 40, |_, _| Value::Nil),
        Operation::read("holder", 20),
    ],
    read: "holder",
    write: None,
    model: Some("fenced-lock"),
    checks: &["linearizable", "no-crash", "recovery"],
    spare: None,
};

pub(super) const APIS: &[Api] = &[Api::new(
    FENCED_LOCK,
    &[("acquire", Returns::Token), ("release", Returns::Whether), ("holder", Returns::Holder)],
)];
