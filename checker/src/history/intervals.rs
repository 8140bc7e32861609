//! Intervals, the format of the polynomial-time monitoring tools: a header `# queue`, then one line
//! `enq 7 0 12` per operation, with its name, value, start and end. Each operation gets a client of
//! its own.
//!
//! An operation that ends at the time at which another starts precedes it. The value -1 of `deq`,
//! `pop`, `poll` and `peek` means that the collection was empty.

use std::io::BufRead;

use super::jsonl::{malformed, read_line};
use super::whole::{Whole, history};
use super::{Dishonest, History, HistoryError, Malformed, Renames, Value};

/// Reads a file of intervals.
///
/// # Errors
/// [`HistoryError`], with the line, if the text is malformed or an interval ends before it starts.
pub fn read_intervals(source: impl BufRead) -> Result<History, HistoryError> {
    read(source, &Renames::default())
}

pub(super) fn read(mut source: impl BufRead, renames: &Renames) -> Result<History, HistoryError> {
    let mut intervals = Vec::new();
    let (mut buffer, mut line) = (Vec::new(), 0);
    while read_line(&mut source, &mut buffer, line + 1)? {
        line += 1;
        let malformed = |reason| malformed(&buffer, line, reason);
        let text = std::str::from_utf8(&buffer).map_err(|_| malformed(Malformed::NotUtf8))?.trim();
        if text.is_empty() || text.starts_with('#') {
            continue;
        }
        let interval = interval(text, line, intervals.len() as u64, renames).map_err(malformed)?;
        if let Some(ret) = interval.end.filter(|end| *end < interval.start) {
            let reason = Dishonest::ReturnBeforeCall { call: interval.start, ret };
            return Err(HistoryError::Dishonest { line, reason });
        }
        intervals.push(interval);
    }
    Ok(history(intervals))
}

fn interval(text: &str, line: u64, process: u64, renames: &Renames) -> Result<Whole, Malformed> {
    let words: Vec<&str> = text.split_ascii_whitespace().collect();
    let (f, value, start, end) = match words[..] {
        [f, value, start, end] => (f, value, start, end),
        _ => return Err(Malformed::unexpected("a name, a value, a start and an end", text)),
    };
    let f = &*renames.operation(f);
    let number =
        |word: &str| word.parse::<i64>().map_err(|_| Malformed::unexpected("an integer", word));
    let (start, end) = (number(start)?, Some(number(end)?));
    let value = value.parse().map_or_else(|_| Value::from(value), Value::Int);
    let returns_value = matches!(f, "deq" | "pop" | "poll" | "peek");
    let (input, output) = match value {
        Value::Int(-1) if returns_value => (Value::Nil, Value::Nil),
        value if returns_value => (Value::Nil, value),
        value => (value.clone(), value),
    };
    Ok(Whole { line, process, f: f.into(), key: None, input, output, start, end })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ends_precede_starts_at_the_same_time() {
        let history =
            read_intervals("# queue\nenq 2 0 1\ndeq 2 1 1\npeek -1 1 2\n".as_bytes()).unwrap();
        let order: Vec<bool> = history.moments().iter().map(|moment| moment.is_return()).collect();
        assert_eq!(order, [false, true, false, false, true, true]);
        assert_eq!(history.operations()[1].output, Value::Int(2));
        assert_eq!(history.operations()[2].output, Value::Nil);
    }

    #[test]
    fn rejects_an_end_before_its_start() {
        let error = read_intervals("enq 2 5 1".as_bytes()).unwrap_err().to_string();
        assert_eq!(error, "line 1: the operation ends at 1, before its start at 5");
    }
}
