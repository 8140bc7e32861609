//! `g-set`: a set that only grows, on every node.

use super::broadcast::number;
use super::{Api, Operation, Profile, Returns};

/// A set that only grows. In the end, each node has all elements.
pub const GROW_SET: Profile = Profile {
    name: "g-set",
    operations: &[
        Operation::new("add", 50, |values, _| number(values)).without_key(),
        // Returns the elements that the node knows, in any order.
        Operation::read("read", 50).without_key().of_own_state(),
    ],
    read: "read",
    write: None,
    model: None,
    checks: &["same-set", "no-crash", "recovery"],
    spare: None,
};

pub(super) const APIS: &[Api] =
    &[Api::new(GROW_SET, &[("add", Returns::Nothing), ("read", Returns::Numbers)])];
