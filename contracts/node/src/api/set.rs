//! `set`: sets, one per key, such as shopping carts.

use super::{Api, Operation, Probe, Profile, Returns};
use crate::Value;

/// Sets, one per key. Each element is added once.
pub const SET: Profile = Profile {
    name: "set",
    operations: &[
        Operation::new("add", 35, |values, _| values.write()),
        // The element that was added last, or one that never is.
        Operation::new("remove", 20, |values, _| match values.held() {
            Value::Nil => Value::from("0"),
            held => held,
        }),
        // Returns all elements, in any order.
        Operation::read("read", 45),
    ],
    read: "read",
    write: Some("add"),
    model: Some("set"),
    checks: &["linearizable", "no-crash", "recovery"],
    spare: None,
};

pub(super) const APIS: &[Api] = &[Api {
    handle: Some(("add", "remove")),
    probe: Some(Probe { undo: Some("remove"), ..Probe::writing("add") }),
    ..Api::new(
        SET,
        &[("add", Returns::Nothing), ("remove", Returns::Removed), ("read", Returns::Texts)],
    )
}];
