//! `records`: files to which clients append records at least once, as in the Google File System.

use super::{Api, Operation, Probe, Profile, Returns};
use crate::Value;

/// Files of records, one per key.
const RECORDS: Profile = Profile {
    name: "records",
    operations: &[
        // May return the offset of the record.
        Operation::new("append", 60, |values, _| Value::Text(values.fresh().to_string())),
        // Returns all records, each as a text or as `[offset, text]`.
        Operation::read("read", 40),
    ],
    read: "read",
    write: Some("append"),
    model: None,
    checks: &["record-append", "no-crash", "recovery"],
    spare: None,
};

pub(super) const APIS: &[Api] = &[Api {
    probe: Some(Probe { shows, ..Probe::writing("append") }),
    ..Api::new(RECORDS, &[("append", Returns::Offset), ("read", Returns::Records)])
}];

fn shows(found: &Value, appended: &Value) -> bool {
    let is_appended = |record: &Value| match record {
        Value::List(parts) => parts.last().is_some_and(|text| text.plain() == appended.plain()),
        text => text.plain() == appended.plain(),
    };
    matches!(found, Value::List(records) if records.iter().any(is_appended))
}
