//! `consensus`: one decision per key, which is never changed.

use super::{Api, Operation, Profile, Returns};
use crate::Value;

/// One decision per key. Clients propose values, and one of them is chosen for ever.
pub const CONSENSUS: Profile = Profile {
    name: "consensus",
    operations: &[
        // Returns the chosen value: this one or another. Clients ask all nodes, so that proposals
        // compete.
        Operation {
            anywhere: true,
            ..Operation::new("propose", 60, |values, _| Value::Text(values.fresh().to_string()))
        },
        // Returns the chosen value, or nil if there is none yet.
        Operation { anywhere: true, ..Operation::read("get", 40) },
    ],
    read: "get",
    write: Some("propose"),
    model: Some("consensus"),
    checks: &["linearizable", "no-crash", "recovery"],
    spare: None,
};

pub(super) const APIS: &[Api] = &[Api {
    creating: &["propose"],
    ..Api::new(CONSENSUS, &[("propose", Returns::Text), ("get", Returns::Text)])
}];
