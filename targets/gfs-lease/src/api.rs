//! What clients do to the file system. Keys are files.

use chaos_node::{Operation, Profile, Rng, Value, Values};

/// The largest offset of a `write`. Chunks are smaller, so writes meet their borders.
const LARGEST_OFFSET: u64 = 700;

pub(crate) const FILES: Profile = Profile {
    name: "files",
    operations: &[
        Operation::new("create", 12, |_, _| Value::Nil),
        Operation::new("delete", 4, |values, _| values.delete()),
        Operation::read("stat", 16),
        Operation::new("rename", 8, Values::rename),
        Operation::new("append", 40, |values, _| Value::Text(record(values))).unmodelled(),
        Operation::read("read", 30).unmodelled(),
        Operation::new("snapshot", 2, |_, _| Value::Nil).unmodelled(),
        Operation::read("read-snapshot", 12).unmodelled(),
        Operation { once: true, ..Operation::new("write", 0, region).unmodelled() },
        Operation::read("content", 0).unmodelled(),
        Operation::read("shadow-stat", 0).unmodelled(),
        Operation::read("shadow-read", 0).unmodelled(),
    ],
    read: "read",
    write: None,
    model: Some("namespace"),
    checks: &[
        "linearizable",
        "lease-exclusive",
        "lease-fencing",
        "mutation-order",
        "record-append",
        "snapshot",
        "no-crash",
        "recovery",
    ],
    spare: None,
};

fn record(values: &mut Values) -> String {
    format!("{},", values.fresh())
}

/// `[offset, text]`.
fn region(values: &mut Values, rng: &mut Rng) -> Value {
    let (offset, times) = (rng.within(0..=LARGEST_OFFSET), rng.within(1..=12));
    let text = record(values).repeat(times as usize);
    Value::List(vec![Value::Int(offset as i64), Value::Text(text)])
}

/// Names the parts of a result.
pub(crate) fn describe_result(function: &str, result: &Value) -> Option<String> {
    let parts = if let Value::List(parts) = result { &parts[..] } else { &[] };
    Some(match (function, result, parts) {
        ("create" | "stat" | "write", Value::Int(file), _) => format!("file {file}"),
        ("create", Value::Bool(false), _) => "it exists".to_owned(),
        ("stat" | "read" | "content" | "read-snapshot", Value::Nil, _) => "no such file".to_owned(),
        ("snapshot", Value::Int(snapshot), _) => format!("snapshot {snapshot}"),
        ("append", _, [file, chunk, offset]) => {
            format!("file {file}, chunk index {chunk}, offset {offset}")
        }
        ("read" | "content", _, [file, Value::List(records)]) => {
            let text = |record: &Value| match record {
                Value::List(fields) => fields.last().map(ToString::to_string),
                _ => None,
            };
            match Vec::from_iter(records.iter().filter_map(text)).join(" ") {
                texts if texts.is_empty() => format!("file {file} without records"),
                texts => format!("file {file} with records {texts}"),
            }
        }
        ("read" | "content", _, [file, bytes]) => {
            format!("file {file} with {}", runs(bytes.as_text()?))
        }
        ("read-snapshot", _, [snapshot, file]) => {
            format!("snapshot {snapshot}: {}", describe_result("read", file)?)
        }
        ("shadow-stat" | "shadow-read", _, [position, age, value]) => {
            let value = describe_result(function.strip_prefix("shadow-")?, value)?;
            format!("{value}, as of log record {position}, at most {age} ms old")
        }
        _ => return None,
    })
}

/// The written parts of a content with their offsets, without the points between them.
pub(crate) fn runs(content: &str) -> String {
    let (mut runs, mut offset) = (Vec::new(), 0);
    for run in content.split('.') {
        if !run.is_empty() {
            runs.push(format!("\"{run}\" at {offset}"));
        }
        offset += run.len() + 1;
    }
    if runs.is_empty() { "no data".to_owned() } else { runs.join(", ") }
}
