//! JSON lines, the format of `history.jsonl`: one [`Event`] per line.
//!
//! Empty lines and comments are skipped. A last line without a newline must still be a complete event. If it is not, its
//! writer was probably killed, and a verdict on the rest could be wrong. Events without an index or a time
//! happened in the order of their lines.

use std::io::{BufRead, Read, Write};

use super::clerk::Clerk;
use super::collector::Collector;
use super::edn::Forms;
use super::form::Form;
use super::record::{Fields, Object, Record, pairs};
use super::{Dishonest, Event, History, HistoryError, Malformed, Nanos, Renames};

/// Bounds the memory that one line can take.
const LONGEST_LINE: usize = 16 << 20;

/// Reads a history in JSON lines.
///
/// # Errors
/// [`HistoryError`], with the line, if the text is malformed or the events contradict each other.
pub fn read_jsonl(source: impl BufRead) -> Result<History, HistoryError> {
    read_lines(source, &Renames::default())
}

pub(super) fn read_lines(source: impl BufRead, renames: &Renames) -> Result<History, HistoryError> {
    let (mut lines, mut collector) = (Lines::new(source), Collector::strict(renames));
    while lines.advance()? {
        collector.add(lines.line, parse(&lines.buffer, lines.line)?)?;
    }
    collector.finish()
}

/// Iterates over the events of a file in JSON lines, for histories that do not fit in memory.
///
/// It cannot sort, so a time that decreases is an error, unless the event has an index. Then the event gets the time
/// of the one before.
#[derive(Debug)]
pub struct Events<R> {
    lines: Lines<R>,
    clerk: Clerk,
    renames: Renames,
    /// The latest time, exactly and as in an event.
    ticks: Option<i128>,
    time: Nanos,
}

impl<R: BufRead> Events<R> {
    /// Starts at the beginning of `source`.
    #[must_use]
    pub fn new(source: R) -> Events<R> {
        Events::renamed(source, Renames::default())
    }

    /// Like [`new`](Events::new), for a file with names of its own.
    #[must_use]
    pub fn renamed(source: R, renames: Renames) -> Events<R> {
        let (lines, clerk) = (Lines::new(source), Clerk::strict());
        Events { lines, clerk, renames, ticks: None, time: Nanos(0) }
    }

    /// The line of the last event, counted from 1.
    #[must_use]
    pub fn line(&self) -> u64 {
        self.lines.line
    }

    fn read(&mut self) -> Result<Option<Event>, HistoryError> {
        while self.lines.advance()? {
            let line = self.lines.line;
            let malformed = |reason| HistoryError::Malformed { line, reason };
            let record = Record::of(parse(&self.lines.buffer, line)?, &self.renames);
            let record = record.map_err(malformed)?;
            let ticks = record.time.filter(|_| record.index.is_none()).map(|time| time.ticks);
            let Some(event) = self.clerk.event(record).map_err(malformed)? else { continue };
            if ticks.is_some() && ticks < self.ticks {
                let reason = Dishonest::TimeBackwards { before: self.time, now: event.time };
                return Err(HistoryError::Dishonest { line, reason });
            }
            (self.ticks, self.time) = (self.ticks.max(ticks), self.time.max(event.time));
            return Ok(Some(Event { time: self.time, ..event }));
        }
        Ok(None)
    }
}

impl<R: BufRead> Iterator for Events<R> {
    type Item = Result<Event, HistoryError>;

    fn next(&mut self) -> Option<Result<Event, HistoryError>> {
        self.read().transpose()
    }
}

/// Iterates over the records.
#[derive(Debug)]
struct Lines<R> {
    source: R,
    buffer: Vec<u8>,
    line: u64,
}

impl<R: BufRead> Lines<R> {
    fn new(source: R) -> Lines<R> {
        Lines { source, buffer: Vec::new(), line: 0 }
    }

    /// Reads the next line with a record into the buffer. Returns `false` at the end.
    fn advance(&mut self) -> Result<bool, HistoryError> {
        while read_line(&mut self.source, &mut self.buffer, self.line + 1)? {
            self.line += 1;
            if !is_remark(&self.buffer) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Whether the line is empty or a comment.
pub(super) fn is_remark(line: &[u8]) -> bool {
    let text = line.trim_ascii();
    text.is_empty() || [&b"#"[..], b"//", b";"].iter().any(|mark| text.starts_with(mark))
}

/// Writes events as JSON lines.
///
/// # Errors
/// [`HistoryError::Io`] if writing fails.
pub fn write_jsonl<'a>(
    mut sink: impl Write,
    events: impl IntoIterator<Item = &'a Event>,
) -> Result<(), HistoryError> {
    for (line, event) in (1..).zip(events) {
        let io = |source| HistoryError::Io { line, source };
        serde_json::to_writer(&mut sink, event).map_err(|error| io(error.into()))?;
        sink.write_all(b"\n").map_err(io)?;
    }
    Ok(())
}

/// Reads up to and including the next newline. Returns `false` at the end of the source.
pub(super) fn read_line(
    source: &mut impl BufRead,
    buffer: &mut Vec<u8>,
    line: u64,
) -> Result<bool, HistoryError> {
    buffer.clear();
    let read = source
        .by_ref()
        .take(LONGEST_LINE as u64 + 1)
        .read_until(b'\n', buffer)
        .map_err(|source| HistoryError::Io { line, source })?;
    if buffer.len() > LONGEST_LINE {
        return Err(HistoryError::Malformed { line, reason: Malformed::TooLong(LONGEST_LINE) });
    }
    Ok(read > 0)
}

fn parse(buffer: &[u8], number: u64) -> Result<Fields<'_>, HistoryError> {
    let Object(fields) = serde_json::from_slice(buffer).map_err(|error| {
        // The parser saw a single line, so its line number is always 1.
        let message = error.to_string();
        let message = message.rsplit_once(" at line ").map_or(message.as_str(), |(text, _)| text);
        let reason = Malformed::Json(format!("{message}, column {}", error.column()));
        malformed(buffer, number, reason)
    })?;
    // `serde_json` rounds decimals to 64 bits, which could make different numbers equal.
    if fields.iter().any(|(_, form)| has_decimal(form))
        && let Ok(Some(Form::Map(exact))) = Forms::json(buffer).next()
    {
        return Ok(pairs(exact));
    }
    Ok(fields)
}

fn has_decimal(form: &Form) -> bool {
    match form {
        Form::List(forms) | Form::Map(forms) => forms.iter().any(has_decimal),
        form => matches!(form, Form::Other(_)),
    }
}

/// The error for a malformed line: cut off, if the line does not end in a newline.
pub(super) fn malformed(buffer: &[u8], line: u64, reason: Malformed) -> HistoryError {
    let complete = buffer.ends_with(b"\n");
    let reason = if complete { reason } else { Malformed::Truncated(reason.to_string()) };
    HistoryError::Malformed { line, reason }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{EventType, Value};

    const LINE: &str =
        r#"{"index":0,"time":12345,"process":3,"type":"invoke","f":"write","key":"x","value":7}"#;

    #[test]
    fn writes_the_documented_line_and_reads_it_back() {
        let event: Event = serde_json::from_str(LINE).unwrap();
        assert_eq!((event.time, event.kind), (Nanos(12345), EventType::Invoke));
        assert_eq!((event.key.clone(), event.value.clone()), (Some("x".into()), Value::Int(7)));
        let mut written = Vec::new();
        write_jsonl(&mut written, [&event]).unwrap();
        assert_eq!(String::from_utf8(written).unwrap(), format!("{LINE}\n"));
    }

    #[test]
    fn ignores_unknown_fields_and_empty_lines() {
        let text = format!("\n{}\n\n", LINE.replace("{\"index\"", "{\"new\":{},\"index\""));
        assert_eq!(read_jsonl(text.as_bytes()).unwrap().len(), 1);
    }

    #[test]
    fn the_order_of_lines_replaces_indexes_and_times() {
        let text = "{\"process\":1,\"type\":\"invoke\",\"f\":\"read\"}\n\n\
                    {\"process\":1,\"type\":\"ok\",\"f\":\"read\",\"value\":7}\n";
        let history = read_jsonl(text.as_bytes()).unwrap();
        let read = &history.operations()[0];
        assert_eq!((read.invoke_index, read.complete_index), (0, Some(1)));
    }

    #[test]
    fn mistakes_in_lines_written_by_hand_are_found() {
        let start = r#"{"process":1,"type":"invoke","f":"put","key":"x""#;
        for (rest, wanted) in
            [("}", "`put` needs a `value`"), (r#","val":7}"#, "unknown field `val`")]
        {
            let error = read_jsonl(format!("{start}{rest}\n").as_bytes()).unwrap_err().to_string();
            assert!(error.contains(wanted), "{error}");
        }
    }

    #[test]
    fn reports_a_truncated_last_line() {
        let text = format!("{LINE}\n{}", &LINE[..40]);
        let error = read_jsonl(text.as_bytes()).unwrap_err().to_string();
        assert!(error.starts_with("line 2: the last line is cut off"), "{error}");
    }

    #[test]
    fn reads_decimals_and_long_integers_without_rounding() {
        for number in ["1.5", "0.10000000000000000001", "92233720368547758080000000001"] {
            let text = LINE.replace(":7}", &format!(":{number}}}"));
            assert_eq!(read_jsonl(text.as_bytes()).unwrap().operations()[0].input, number.into());
        }
    }

    #[test]
    fn rejects_deep_nesting() {
        let deep = format!("{}{}", "[".repeat(100_000), "]".repeat(100_000));
        let text = LINE.replace(":7}", &format!(":{deep}}}"));
        assert!(read_jsonl(text.as_bytes()).unwrap_err().to_string().contains("recursion"));
    }

    #[test]
    fn rejects_an_endless_line_without_reading_all_of_it() {
        let endless = std::io::BufReader::new(std::io::repeat(b' '));
        let error = read_jsonl(endless).unwrap_err().to_string();
        assert!(error.contains("longer than"), "{error}");
    }
}
