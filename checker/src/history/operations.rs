//! The operations that etcd's robustness tests save: a request with its call, its response and its return.
//!
//! They are read as operations on single keys. A transaction becomes one operation for each key that it read or
//! wrote, all between its call and its return. So a violation is always real, but whether several keys changed at
//! once is not judged, nor are revisions and leases.

use std::collections::BTreeSet;
use std::io::BufRead;

use rustc_hash::FxHashMap;

use super::edn::Forms;
use super::form::Form;
use super::whole::{self, Whole};
use super::{History, HistoryError, Malformed, Value};

/// Reads the operations of etcd's robustness tests, one after another or in a list.
///
/// # Errors
/// [`HistoryError`], with the line, if the text is malformed.
pub(super) fn read_operations(source: impl BufRead) -> Result<History, HistoryError> {
    let (mut forms, mut saved) = (Forms::json(source), Vec::new());
    forms.enter_list()?;
    while let Some(form) = forms.next()? {
        saved.push((forms.line, form));
    }
    let mut reader = Reader::default();
    saved.iter().for_each(|(_, operation)| reader.look(operation));
    for (line, operation) in &saved {
        let expected = "an operation with ClientId, Input, Call, Output and Return";
        reader.operation(*line, operation).ok_or_else(|| {
            let reason = Malformed::expected(expected, "another one");
            HistoryError::Malformed { line: *line, reason }
        })?;
    }
    let note =
        "each key is checked alone: revisions, leases and the atomicity of transactions are not";
    Ok(whole::history(reader.operations).with_note(note.to_owned()))
}

#[derive(Default)]
struct Reader<'f> {
    operations: Vec<Whole>,
    /// What each key held since a revision.
    values: FxHashMap<(&'f str, i64), Value>,
    /// All keys, and those that were put with a lease.
    keys: BTreeSet<&'f str>,
    leased: BTreeSet<(i64, &'f str)>,
}

/// A step of a transaction.
enum Step<'f> {
    /// All keys from the first one up to the second. Without a second, the first alone.
    Range(&'f str, Option<String>),
    Put(&'f str, Value, i64),
    Delete(&'f str),
}

impl<'f> Reader<'f> {
    /// Notes keys, leases and revisions.
    fn look(&mut self, operation: &'f Form) {
        let Some(output) = operation.get("Output") else { return };
        let revision = number(output, "Revision");
        let txn = operation.get("Input").and_then(|input| input.get("Txn"));
        for branch in ["OperationsOnSuccess", "OperationsOnFailure"] {
            for step in txn.into_iter().flat_map(|txn| list(txn, branch)).filter_map(step) {
                if let Step::Put(key, value, lease) = step {
                    self.keys.insert(key);
                    self.leased.insert((lease, key));
                    if is_known(output) && failed(output) == (branch == "OperationsOnFailure") {
                        self.values.insert((key, revision), value);
                    }
                }
            }
        }
    }

    fn operation(&mut self, line: u64, operation: &'f Form) -> Option<()> {
        let (input, output) = (operation.get("Input")?, operation.get("Output")?);
        let whole = Whole {
            line,
            process: u64::try_from(number(operation, "ClientId")).ok()?,
            f: "get".into(),
            key: None,
            input: Value::Nil,
            output: Value::Nil,
            start: operation.get("Call")?.int()?,
            end: is_known(output).then_some(operation.get("Return")?.int()?),
        };
        match input.get("Type")?.name()? {
            "txn" => self.transaction(input.get("Txn")?, output, &whole),
            // A read of an old revision may be stale.
            "range" if number(input.get("Range")?, "Revision") == 0 => {
                let (Some(range), Some(found)) = (range(input.get("Range")?), output.get("Range"))
                else {
                    return Some(());
                };
                self.step(range, found, &whole);
            }
            "leaseRevoke" => {
                let lease = number(input.get("LeaseRevoke")?, "LeaseID");
                let keys: Vec<&str> =
                    self.leased.iter().filter(|one| one.0 == lease).map(|one| one.1).collect();
                // A key that was put again since then stays.
                for key in keys {
                    self.write(key, "delete", Value::Nil, &Whole { end: None, ..whole.clone() });
                }
            }
            _ => {}
        }
        Some(())
    }

    fn transaction(&mut self, txn: &'f Form, output: &'f Form, whole: &Whole) {
        let branch = if failed(output) { "OperationsOnFailure" } else { "OperationsOnSuccess" };
        if !is_known(output) {
            let steps =
                ["OperationsOnSuccess", "OperationsOnFailure"].map(|branch| list(txn, branch));
            for step in steps.into_iter().flatten().filter_map(step) {
                self.step(step, &Form::Nil, whole);
            }
            return;
        }
        let replaced = self.condition(txn).filter(|_| !failed(output));
        let results = output.get("Txn").map_or(&[][..], |txn| list(txn, "Results"));
        for (step, result) in list(txn, branch).iter().filter_map(step).zip(results) {
            match (step, &replaced) {
                (Step::Put(key, value, _), Some((same, before))) if key == *same => {
                    let input = Value::list([before.clone(), value]);
                    self.write(key, "cas", input, whole);
                }
                (step, _) => self.step(step, result, whole),
            }
        }
    }

    /// The key and the value that a transaction demands, if this is all that it demands.
    fn condition(&self, txn: &'f Form) -> Option<(&'f str, Value)> {
        let [condition] = list(txn, "Conditions") else { return None };
        let (key, revision) =
            (condition.get("Key")?.name()?, number(condition, "ExpectedRevision"));
        match revision {
            _ if number(condition, "ExpectedVersion") != 0 => None,
            0 => Some((key, Value::Nil)),
            _ => Some((key, self.values.get(&(key, revision))?.clone())),
        }
    }

    fn step(&mut self, step: Step<'f>, result: &'f Form, whole: &Whole) {
        let (start, end) = match step {
            Step::Put(key, value, _) => return self.write(key, "put", value, whole),
            Step::Delete(key) => return self.write(key, "delete", Value::Nil, whole),
            Step::Range(..) if whole.end.is_none() => return,
            Step::Range(start, end) => (start, end),
        };
        let found = list(result, "KVs").iter();
        let found: Vec<(&str, Value)> =
            found.filter_map(|pair| Some((pair.get("Key")?.name()?, value(pair)))).collect();
        let missing = match &end {
            None => vec![start],
            // A limit leaves keys out.
            Some(_) if number(result, "Count") != found.len() as i64 => vec![],
            Some(end) => {
                self.keys.range(start..).copied().take_while(|key| *key < end.as_str()).collect()
            }
        };
        let missing = missing.into_iter().filter(|key| found.iter().all(|(one, _)| one != key));
        let read = |(key, output): (&str, Value)| Whole {
            key: Some(Value::from(key)),
            output,
            ..whole.clone()
        };
        let all = missing.map(|key| (key, Value::Nil)).chain(found.iter().cloned());
        self.operations.extend(all.map(read).collect::<Vec<_>>());
    }

    fn write(&mut self, key: &str, f: &str, input: Value, whole: &Whole) {
        let key = Some(Value::from(key));
        self.operations.push(Whole { f: f.into(), key, input, ..whole.clone() });
    }
}

/// A step as versions since 2023 write it, with a field for each type, or as those before.
fn step(form: &Form) -> Option<Step<'_>> {
    let name = form.get("Type")?.name()?.trim_end_matches("-operation");
    let part = |name: &str| form.get(name).filter(|part| matches!(part, Form::Map(_)));
    Some(match name {
        "range" => range(part("Range").unwrap_or(form))?,
        "put" => {
            let put = part("Put").unwrap_or(form);
            Step::Put(put.get("Key")?.name()?, value(put), number(put, "LeaseID"))
        }
        "delete" => Step::Delete(part("Delete").unwrap_or(form).get("Key")?.name()?),
        _ => return None,
    })
}

fn range(form: &Form) -> Option<Step<'_>> {
    let start = form.get("Start").or_else(|| form.get("Key"))?.name()?;
    let end = form.get("End").and_then(Form::name).filter(|end| !end.is_empty());
    let prefix = form.get("WithPrefix") == Some(&Form::Bool(true));
    Some(Step::Range(
        start,
        if prefix { Some(format!("{start}\u{10ffff}")) } else { end.map(str::to_owned) },
    ))
}

/// The value of a key. Long ones are saved as a hash.
fn value(form: &Form) -> Value {
    let Some(value) = form.get("Value") else { return Value::from("") };
    match number(value, "Hash") {
        0 => Value::from(value.get("Value").and_then(Form::name).unwrap_or_default()),
        hash => Value::from(format!("hash {hash}")),
    }
}

/// Whether the client received the response. Otherwise the request may still take effect.
fn is_known(output: &Form) -> bool {
    let text =
        |name: &str| output.get(name).and_then(Form::name).is_some_and(|text| !text.is_empty());
    let flag = |name: &str| output.get(name) == Some(&Form::Bool(true));
    !text("Error") && !text("ClientError") && !flag("Persisted") && !flag("PartialResponse")
}

fn failed(output: &Form) -> bool {
    output.get("Txn").and_then(|txn| txn.get("Failure")) == Some(&Form::Bool(true))
}

fn number(form: &Form, name: &str) -> i64 {
    form.get(name).and_then(Form::int).unwrap_or(0)
}

fn list<'f>(form: &'f Form, name: &str) -> &'f [Form] {
    match form.get(name) {
        Some(Form::List(forms)) => forms,
        _ => &[],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(lines: &[String]) -> Vec<String> {
        let history = read_operations(lines.join("\n").as_bytes()).unwrap();
        history.operations().iter().map(ToString::to_string).collect()
    }

    fn saved(time: i64, input: &str, output: &str) -> String {
        let end = time + 1;
        format!(
            r#"{{"ClientId":3,"Input":{{{input}}},"Call":{time},"Output":{{{output}}},"Return":{end}}}"#
        )
    }

    fn put(key: &str, value: i64, conditions: &str) -> String {
        let put = format!(
            r#"{{"Type":"put-operation","Put":{{"Key":"{key}","Value":{{"Value":"{value}"}},"LeaseID":7}}}}"#
        );
        format!(r#""Type":"txn","Txn":{{"Conditions":{conditions},"OperationsOnSuccess":[{put}]}}"#)
    }

    fn done(revision: i64) -> String {
        format!(r#""Txn":{{"Failure":false,"Results":[{{"KVs":null}}]}},"Revision":{revision}"#)
    }

    #[test]
    fn transactions_become_operations_on_keys() {
        let condition = r#"[{"Key":"a","ExpectedRevision":2}]"#;
        let get = r#""Type":"range","Range":{"Start":"a","End":"c","Limit":0,"Revision":0}"#;
        let found = r#""Range":{"KVs":[{"Key":"a","Value":{"Value":"2"}}],"Count":1},"Revision":3"#;
        let lines = [
            saved(0, &put("a", 1, "null"), &done(2)),
            saved(10, &put("a", 2, condition), &done(3)),
            saved(20, &put("b", 3, "null"), r#""Error":"timeout""#),
            saved(30, get, found),
            saved(40, r#""Type":"leaseRevoke","LeaseRevoke":{"LeaseID":7}"#, r#""Revision":4"#),
        ];
        let expected = [
            r#"put a "1""#,
            r#"cas a ["1" "2"]"#,
            r#"put b "3" → ?"#,
            "get b → nil",
            r#"get a → "2""#,
            "delete a → ?",
            "delete b → ?",
        ];
        assert_eq!(told(&lines), expected);
    }
}
