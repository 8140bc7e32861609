//! `echo`: nodes return what they get.

use super::{Api, Operation, Profile, Returns};
use crate::Value;

/// Nodes return what they get. It shows whether a node speaks the protocol at all.
pub const ECHO: Profile = Profile {
    name: "echo",
    operations: &[Operation { reads: true, ..ECHO_OPERATION }],
    read: "echo",
    write: None,
    model: None,
    checks: &["same-answer", "no-crash", "recovery"],
    spare: None,
};

const ECHO_OPERATION: Operation =
    Operation::new("echo", 100, |values, _| Value::Text(format!("Please echo {}", values.fresh())))
        .without_key()
        .of_own_state();

pub(super) const APIS: &[Api] =
    &[Api { creating: &["echo"], ..Api::new(ECHO, &[("echo", Returns::Message)]) }];
