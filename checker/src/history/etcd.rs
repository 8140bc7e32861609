//! Logs of Jepsen's etcd tests, which Porcupine and other checkers use as test data:
//! `INFO  jepsen.util - 3 :invoke :write 4`.
//!
//! In these logs a `:fail` of `:cas` means that the comparison took place and found another value.
//! It is read as `ok` with `false`, so that the checker can use the observation. The logs have no
//! times.

use std::io::BufRead;

use super::jsonl::{malformed, read_line};
use super::{Event, EventType, History, HistoryBuilder, HistoryError, Malformed, Nanos, Value};

/// Reads a log of Jepsen's etcd tests.
///
/// # Errors
/// [`HistoryError`], with the line, if the text is malformed or the events contradict each other.
pub fn read_etcd_log(mut source: impl BufRead) -> Result<History, HistoryError> {
    let mut builder = HistoryBuilder::default();
    let (mut buffer, mut line) = (Vec::new(), 0);
    while read_line(&mut source, &mut buffer, line + 1)? {
        line += 1;
        let malformed = |reason| malformed(&buffer, line, reason);
        let text = std::str::from_utf8(&buffer).map_err(|_| malformed(Malformed::NotUtf8))?;
        if let Some(event) = event(text, line).map_err(malformed)? {
            builder.push(line, event)?;
        }
    }
    Ok(builder.finish())
}

fn event(line: &str, index: u64) -> Result<Option<Event>, Malformed> {
    // A search for the whole text would build its tables for each line.
    let after_logger = |(at, _)| line[at..].strip_prefix("jepsen.util - ");
    let Some(rest) = line.match_indices('j').find_map(after_logger) else {
        return match line.trim().is_empty() {
            true => Ok(None),
            false => Err(Malformed::unexpected("`INFO  jepsen.util - …`", line)),
        };
    };
    let mut words = rest.split_ascii_whitespace();
    let mut word =
        |expected| words.next().ok_or_else(|| Malformed::expected(expected, "the end of the line"));
    let process = word("a process")?;
    let Ok(process) = process.parse() else {
        // The logger also has the lines of the nemesis, and messages.
        let is_of_client = matches!(words.next(), Some(":invoke" | ":ok" | ":fail"));
        return match is_of_client && process != ":nemesis" {
            true => Err(Malformed::unexpected("the number of a process", process)),
            false => Ok(None),
        };
    };
    let (kind, f) = (word("a type")?, word("an operation")?);
    let argument: Vec<&str> = words.collect();
    let (kind, value) = outcome(kind, f, &argument)?;
    let f = f.trim_start_matches(':').to_owned();
    let (key, error, node) = (None, None, None);
    Ok(Some(Event { index, time: Nanos(0), process, kind, f, key, value, error, node }))
}

fn outcome(kind: &str, f: &str, argument: &[&str]) -> Result<(EventType, Value), Malformed> {
    match (kind, f) {
        (":invoke", _) => Ok((EventType::Invoke, value(argument)?)),
        (":ok", _) => Ok((EventType::Ok, value(argument)?)),
        (":fail", ":cas") if argument != [":timed-out"] => Ok((EventType::Ok, Value::Bool(false))),
        (":fail", _) => Ok((EventType::Fail, Value::Nil)),
        (":info", _) => Ok((EventType::Info, Value::Nil)),
        _ => Err(Malformed::unexpected("a type: :invoke, :ok, :fail or :info", kind)),
    }
}

/// `nil`, a number, or a pair `[1 2]`.
fn value(words: &[&str]) -> Result<Value, Malformed> {
    let number = |word: &str| {
        let digits = word.trim_matches(['[', ']', ',']);
        digits.parse().map(Value::Int).map_err(|_| Malformed::unexpected("a number", word))
    };
    match words {
        ["nil"] | [] => Ok(Value::Nil),
        [one] => number(one),
        many => {
            Ok(Value::from(many.iter().map(|word| number(word)).collect::<Result<Vec<_>, _>>()?))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Outcome;

    #[test]
    fn a_failed_cas_is_ok_with_false() {
        let text = "INFO  jepsen.util - 3\t:invoke\t:cas\t[1 2]\nINFO  jepsen.util - 3\t:fail\t:cas\t[1 2]\n";
        let history = read_etcd_log(text.as_bytes()).unwrap();
        let [cas] = history.operations() else { panic!() };
        assert_eq!((cas.outcome, &cas.output), (Outcome::Ok, &Value::Bool(false)));
        assert_eq!(cas.input.to_string(), "[1 2]");
    }

    #[test]
    fn an_error_names_the_line() {
        let error = read_etcd_log("INFO  jepsen.util - 3\t:maybe\t:cas\n".as_bytes()).unwrap_err();
        assert!(error.to_string().starts_with("line 1: expected a type"), "{error}");
    }
}
