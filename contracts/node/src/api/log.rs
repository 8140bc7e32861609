//! `log`: append-only logs, one per key, as message queues with replay offer them.

use super::{Api, Operation, Probe, Profile, Returns};
use crate::Value;

/// Append-only logs, one per key.
pub const LOG: Profile = Profile {
    name: "log",
    operations: &[
        Operation::new("append", 60, |values, _| Value::Text(values.fresh().to_string())),
        // Returns all elements.
        Operation::read("read", 40),
    ],
    read: "read",
    write: Some("append"),
    model: Some("log"),
    checks: &["linearizable", "no-crash", "recovery"],
    spare: None,
};

pub(super) const APIS: &[Api] = &[Api {
    probe: Some(Probe::writing("append")),
    ..Api::new(LOG, &[("append", Returns::Nothing), ("read", Returns::Texts)])
}];
