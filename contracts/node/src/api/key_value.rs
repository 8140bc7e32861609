//! `kv`: a store of keys and values.

use super::{Operation, Profile};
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
        Operation::new("cas", 20, |values, _| Value::List(vec![values.held(), values.write()])),
        Operation::new("delete", 5, |values, _| values.delete()),
    ],
    read: "get",
    write: Some("put"),
    model: Some("kv"),
    checks: &["linearizable", "no-crash", "recovery"],
    spare: None,
};
