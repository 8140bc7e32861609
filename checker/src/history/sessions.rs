//! Transactions on registers that tell only what each client did in which order, as the tools for isolation
//! levels read them:
//!
//! * the text of Plume, `PolySI`, `IsoVista` and AWDIT: `w(key,value,client,transaction)` and `r(…)`, one a line. The
//!   transaction -1 was aborted;
//! * the JSON of `DBCop`: a list of transactions for each client, as `data`.
//!
//! In both a register holds 0 at first, unless a transaction writes 0.

use std::collections::BTreeSet;
use std::io::BufRead;

use rustc_hash::FxHashMap;
use serde::Deserialize;

use super::form::Form;
use super::jsonl::{is_remark, malformed, read_line};
use super::{Event, EventType, History, HistoryError, Malformed, Nanos, Operation, Value};

/// A read or a write of a register.
#[derive(Clone, Debug, PartialEq)]
struct Step {
    writes: bool,
    key: Value,
    value: Value,
}

#[derive(Debug)]
struct Transaction {
    client: u64,
    committed: bool,
    steps: Vec<Step>,
}

/// Reads the text of Plume.
///
/// # Errors
/// [`HistoryError`], with the line, if the text is malformed.
pub(super) fn read_plume(mut source: impl BufRead) -> Result<History, HistoryError> {
    let mut transactions: Vec<Transaction> = Vec::new();
    let mut places = FxHashMap::default();
    let (mut buffer, mut line) = (Vec::new(), 0);
    while read_line(&mut source, &mut buffer, line + 1)? {
        line += 1;
        if is_remark(&buffer) {
            continue;
        }
        let expected = "r(key,value,client,transaction) or w(…)";
        let text = String::from_utf8_lossy(&buffer);
        let refuse = || malformed(&buffer, line, Malformed::unexpected(expected, text.trim()));
        let (step, client, number) = step(text.trim()).ok_or_else(refuse)?;
        // Each aborted write stands alone.
        let committed = number >= 0;
        let next = transactions.len();
        let place = if committed { *places.entry((client, number)).or_insert(next) } else { next };
        if place == next {
            transactions.push(Transaction { client, committed, steps: vec![] });
        }
        transactions[place].steps.push(step);
    }
    Ok(history(transactions))
}

fn step(text: &str) -> Option<(Step, u64, i64)> {
    let (name, rest) = text.split_once('(')?;
    let writes = match name.trim() {
        "r" | "R" => false,
        "w" | "W" => true,
        _ => return None,
    };
    let numbers = rest.strip_suffix(')')?.split(',');
    let numbers: Vec<i64> = numbers.map(|word| word.trim().parse().ok()).collect::<Option<_>>()?;
    let [key, value, client, transaction] = numbers[..] else { return None };
    let step = Step { writes, key: Value::Int(key), value: Value::Int(value) };
    Some((step, u64::try_from(client).ok()?, transaction))
}

/// Reads the JSON of `DBCop`.
///
/// # Errors
/// [`HistoryError`], with the line, if the text is malformed.
pub(super) fn read_dbcop(source: impl BufRead) -> Result<History, HistoryError> {
    #[derive(Deserialize)]
    struct File {
        data: Vec<Vec<Entry>>,
    }

    #[derive(Deserialize)]
    struct Entry {
        events: Vec<Form>,
        #[serde(alias = "success")]
        committed: bool,
    }

    let file: File = serde_json::from_reader(source).map_err(|error| {
        let line = error.line().max(1) as u64;
        match error.is_io() {
            true => HistoryError::Io { line, source: error.into() },
            false => HistoryError::Malformed { line, reason: Malformed::Json(error.to_string()) },
        }
    })?;
    let mut transactions = Vec::new();
    for (client, session) in (0..).zip(file.data) {
        for Entry { events, committed } in session {
            let expected = "an event like [\"r\", 0, 1] or [\"w\", 0, 1]";
            let event =
                |form| event(form).ok_or_else(|| Malformed::expected(expected, "another one"));
            let steps = events.iter().map(event).collect::<Result<Vec<_>, _>>();
            let steps = steps.map_err(|reason| HistoryError::Malformed { line: 1, reason })?;
            transactions.push(Transaction { client, committed, steps });
        }
    }
    Ok(history(transactions))
}

/// An event in one of the three ways in which versions of `DBCop` write it.
fn event(form: &Form) -> Option<Step> {
    let (writes, key, value) = match (form, form.get("Read"), form.get("Write")) {
        (Form::List(parts), ..) => match &parts[..] {
            [Form::Text(f), key, value] if f == "r" || f == "w" => (f == "w", key, value),
            _ => return None,
        },
        (_, Some(read), _) => (false, read.get("variable")?, read.get("version")?),
        (_, _, Some(write)) => (true, write.get("variable")?, write.get("version")?),
        _ => (*form.get("write")? == Form::Bool(true), form.get("variable")?, form.get("value")?),
    };
    Some(Step { writes, key: key.clone().value().ok()?, value: value.clone().value().ok()? })
}

fn history(transactions: Vec<Transaction>) -> History {
    let steps = || transactions.iter().flat_map(|one| &one.steps);
    let zeros = steps().filter(|step| step.writes && step.value == Value::Int(0));
    let zeros: BTreeSet<Value> = zeros.map(|step| step.key.clone()).collect();
    let told = |step: Step| {
        let initial = !step.writes && step.value == Value::Int(0) && !zeros.contains(&step.key);
        let value = if initial { Value::Nil } else { step.value };
        Value::list([Value::from(if step.writes { "w" } else { "r" }), step.key, value])
    };
    let operation = |one: Transaction| {
        let event = Event {
            index: 0,
            time: Nanos(0),
            process: one.client,
            kind: if one.committed { EventType::Ok } else { EventType::Fail },
            f: "txn".to_owned(),
            key: None,
            value: Value::list(one.steps.into_iter().map(&told)),
            error: None,
            node: None,
        };
        Operation::alone(event, None)
    };
    History::of_sessions(transactions.into_iter().map(operation).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(history: &History) -> Vec<String> {
        let told = |one: &Operation| format!("{}: {}", one.process, one.input);
        history.operations().iter().map(told).collect()
    }

    #[test]
    fn reads_the_text_of_plume() {
        let text = "w(0,1,0,0)\nr(0,1,1,1)\nw(5,7,0,0)\nr(5,0,1,1)\nw(5,8,2,-1)\n";
        let history = read_plume(text.as_bytes()).unwrap();
        let expected =
            [r#"0: [["w" 0 1] ["w" 5 7]]"#, r#"1: [["r" 0 1] ["r" 5 nil]]"#, r#"2: [["w" 5 8]]"#];
        assert_eq!(told(&history), expected);
        assert!(!history.has_real_time());
        let error = read_plume("w(0,1,0,0)\nx(1)\n".as_bytes()).unwrap_err().to_string();
        assert!(error.starts_with("line 2: expected r(key,"), "{error}");
    }

    #[test]
    fn reads_the_json_of_all_versions_of_dbcop() {
        let events = [
            r#"["w", 0, 1], ["r", 1, null]"#,
            r#"{"Write":{"variable":0,"version":1}}, {"Read":{"variable":1,"version":null}}"#,
            r#"{"write":true,"variable":0,"value":1,"success":true},
               {"write":false,"variable":1,"value":0,"success":true}"#,
        ];
        for events in events {
            let text = format!(r#"{{"data": [[{{"events": [{events}], "committed": true}}]]}}"#);
            let history = read_dbcop(text.as_bytes()).unwrap();
            assert_eq!(told(&history), [r#"0: [["w" 0 1] ["r" 1 nil]]"#]);
        }
    }
}
