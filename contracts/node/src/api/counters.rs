//! `g-counter` and `pn-counter`: a number to which all nodes add.

use super::{Api, Operation, Profile, Returns};
use crate::Value;

/// A counter that only grows. In the end, each node knows the sum of all additions.
pub const GROW_COUNTER: Profile = Profile {
    name: "g-counter",
    operations: &[
        Operation::new("add", 50, |_, rng| Value::Int(rng.within(0..=5) as i64)).without_key(),
        READ,
    ],
    read: "read",
    write: None,
    model: None,
    checks: &["same-sum", "no-crash", "recovery"],
    spare: None,
};

/// A counter that also shrinks: some additions are negative.
pub const UP_DOWN_COUNTER: Profile = Profile {
    name: "pn-counter",
    operations: &[
        Operation::new("add", 50, |_, rng| Value::Int(rng.within(0..=10) as i64 - 5)).without_key(),
        READ,
    ],
    ..GROW_COUNTER
};

/// Returns the sum that the node knows.
const READ: Operation = Operation::read("read", 50).without_key().of_own_state();

pub(super) const APIS: &[Api] = &[
    Api::new(GROW_COUNTER, &[("add", Returns::Nothing), ("read", Returns::Sum)]),
    Api::new(UP_DOWN_COUNTER, &[("add", Returns::Nothing), ("read", Returns::Sum)]),
];
