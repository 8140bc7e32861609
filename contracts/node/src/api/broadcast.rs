//! `broadcast`: messages that must reach every node.

use super::{Api, Operation, Profile, Returns, Values};
use crate::Value;

/// Messages that must reach every node. Each one is a new number.
pub const BROADCAST: Profile = Profile {
    name: "broadcast",
    operations: &[
        Operation::new("broadcast", 50, |values, _| number(values)).without_key(),
        // Returns all messages that the node knows, in any order.
        Operation::read("read", 50).without_key().of_own_state(),
    ],
    read: "read",
    write: None,
    model: None,
    checks: &["same-set", "no-crash", "recovery"],
    spare: None,
};

/// A number that no operation of the run had before.
pub(super) fn number(values: &mut Values) -> Value {
    Value::Int(i64::try_from(values.fresh()).unwrap_or(i64::MAX))
}

pub(super) const APIS: &[Api] =
    &[Api::new(BROADCAST, &[("broadcast", Returns::Nothing), ("read", Returns::Numbers)])];
