//! `kv`: a store of keys and values.

use super::{Api, LongValues, Operation, Probe, Profile, Returns};
use crate::Value;

/// A store of keys and values. Checks need no knowledge of its inside.
pub const KEY_VALUE: Profile = Profile {
    name: "kv",
    operations: &[
        Operation::read("get", 40),
        Operation::new("put", 25, |values, _| values.write()),
        // Text for the end of the value.
        Operation::new("append", 10, |values, _| Value::Text(format!("{},", values.fresh()))),
        // `[from, to]`: the value that the key may hold, and a new one.
        Operation::new("cas", 20, |values, _| values.compare_and_set()),
        Operation::new("delete", 5, |values, _| values.delete()),
    ],
    read: "get",
    write: Some("put"),
    model: Some("kv"),
    checks: &["linearizable", "no-crash", "recovery"],
    spare: None,
};

/// `kv`, for servers that also say which node leads.
#[doc(hidden)]
pub const KEY_VALUE_AND_WHO: Profile = Profile {
    operations: &{
        let [get, put, append, cas, delete] = *KEY_VALUE.operations else {
            panic!("five operations")
        };
        [get, put, append, cas, delete, Operation::question("who", 30)]
    },
    checks: &["linearizable", "one-leader", "no-crash", "recovery"],
    ..KEY_VALUE
};

/// Whether the argument of an operation is an expected value and a new one.
#[doc(hidden)]
#[must_use]
pub fn is_compare_and_set(f: &str) -> bool {
    f == "cas"
}

pub(super) const APIS: &[Api] = &[Api {
    probe: Some(Probe::writing("put")),
    long_values: &[
        ("put", LongValues::Stores),
        ("cas", LongValues::Refers),
        ("append", LongValues::Unaffected),
        ("delete", LongValues::Unaffected),
    ],
    ..Api::new(
        KEY_VALUE,
        &[
            ("get", Returns::Text),
            ("put", Returns::Nothing),
            ("append", Returns::Nothing),
            ("cas", Returns::Whether),
            ("delete", Returns::Anything),
            ("who", Returns::Leader),
        ],
    )
}];
