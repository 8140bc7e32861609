//! Errors in histories. Each names the line at fault.

use std::fmt;
use std::io;

use thiserror::Error;

/// Why a history cannot be read.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum HistoryError {
    /// The events contradict each other.
    #[error("line {line}: {reason}")]
    Dishonest {
        /// The line of the event, or its position, counted from 1.
        line: u64,
        /// The contradiction.
        reason: Dishonest,
    },
    /// The text does not match the format.
    #[error("line {line}: {reason}")]
    Malformed {
        /// The line, counted from 1.
        line: u64,
        /// The mismatch.
        reason: Malformed,
    },
    /// The first line with text fits no format.
    #[error("line {line}: {reason}\n{ACCEPTED}")]
    Unrecognized {
        /// The line, counted from 1.
        line: u64,
        /// How it differs from the format that it resembles most.
        reason: Malformed,
    },
    /// Reading or writing failed.
    #[error("line {line}: {source}")]
    Io {
        /// The line that was being read or written.
        line: u64,
        /// The error of the operating system.
        source: io::Error,
    },
}

/// The formats that can be read, with an example.
const ACCEPTED: &str = r#"  a history has one event a line, such as
    {"process":1,"type":"invoke","f":"put","key":"x","value":1}
    {"process":1,"type":"ok","f":"put","key":"x","value":1}
  or one operation a line, such as
    {"process":1,"f":"put","key":"x","value":1,"call":10,"return":25}
  or the same as a JSON list, as EDN or as CSV with these names in its first row;
  `--rename FROM=TO` translates other names;
  histories of Jepsen, Porcupine, etcd, Plume and DBCop are read, too"#;

impl HistoryError {
    /// The line, counted from 1.
    #[must_use]
    pub fn line(&self) -> u64 {
        let (HistoryError::Dishonest { line, .. }
        | HistoryError::Malformed { line, .. }
        | HistoryError::Unrecognized { line, .. }
        | HistoryError::Io { line, .. }) = self;
        *line
    }
}

/// How the events of a history contradict each other.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Dishonest {
    /// A process without an open operation completes one.
    #[error(
        "process {process} completes `{}`, but has no operation open: its `invoke` event is missing",
        Short(f)
    )]
    NoInvocation {
        /// The process.
        process: u64,
        /// The completed operation.
        f: String,
    },
    /// A process with an open operation invokes another.
    #[error("process {process} invokes `{}`, but its `{}` is still open", Short(f), Short(open))]
    TwoOpen {
        /// The process.
        process: u64,
        /// The open operation.
        open: String,
        /// The invoked operation.
        f: String,
    },
    /// The completion names a different operation than the invocation.
    #[error("process {process} completes `{}`, but it invoked `{}`", Short(f), Short(open))]
    OtherOperation {
        /// The process.
        process: u64,
        /// The invoked operation.
        open: String,
        /// The completed operation.
        f: String,
    },
    /// The completion names a different key than the invocation.
    #[error("process {process} completes `{}` with a different key than it invoked", Short(f))]
    OtherKey {
        /// The process.
        process: u64,
        /// The operation.
        f: String,
    },
    /// An event is earlier than the one before it.
    #[error(
        "the time decreases from {} to {} nanoseconds: sort the events by time, or number them with `index`",
        .before.0, .now.0
    )]
    TimeBackwards {
        /// The time of the previous event.
        before: super::Nanos,
        /// The time of this event.
        now: super::Nanos,
    },
    /// The index does not increase.
    #[error("index {now} follows index {before}: indexes must increase")]
    IndexBackwards {
        /// The index of the previous event.
        before: u64,
        /// The index of this event.
        now: u64,
    },
    /// An operation ends before it starts.
    #[error("the operation ends at {ret}, before its start at {call}")]
    ReturnBeforeCall {
        /// When it starts.
        call: i64,
        /// When it ends.
        ret: i64,
    },
    /// The history is too long to number its operations.
    #[error("more than {0} operations: split the history")]
    TooLong(u64),
}

/// How a text differs from its format.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Malformed {
    /// The line is not a JSON event.
    #[error("not an event: {}", Short(.0))]
    Json(String),
    /// The event is too long to hold in memory.
    #[error("the event is longer than {0} bytes")]
    TooLong(usize),
    /// The file ends within an event: probably its writer was killed.
    #[error("the last line is cut off: {}", Short(.0))]
    Truncated(String),
    /// The text is not UTF-8.
    #[error("the line is not UTF-8")]
    NotUtf8,
    /// Lists are nested too deeply.
    #[error("nested deeper than {0} levels")]
    TooDeep(usize),
    /// The format requires something else.
    #[error("expected {expected}, found {}", Short(found))]
    Expected {
        /// What the format requires.
        expected: &'static str,
        /// What the file contains: a description, or its text in backticks.
        found: String,
    },
    /// The meaning of a record is not certain, and a guess could change the verdict.
    #[error("{}: {}", Short(problem), Cut(fix, 240))]
    #[non_exhaustive]
    Unclear {
        /// What is not certain.
        problem: String,
        /// How to settle it.
        fix: String,
    },
}

impl Malformed {
    pub(super) fn unclear(problem: impl Into<String>, fix: impl Into<String>) -> Malformed {
        Malformed::Unclear { problem: problem.into(), fix: fix.into() }
    }

    /// `known` lists the fields that it may be.
    pub(super) fn unknown_field(name: &str, known: &str) -> Malformed {
        let rename = super::renames::flag(name, "FIELD");
        let fix = format!("add {rename}, where FIELD is {known} or ignore");
        Malformed::unclear(format!("unknown field `{name}`"), fix)
    }

    pub(super) fn expected(expected: &'static str, found: impl Into<String>) -> Malformed {
        Malformed::Expected { expected, found: found.into() }
    }

    /// Like [`Malformed::expected`], with the text of the file.
    pub(super) fn unexpected(expected: &'static str, text: &str) -> Malformed {
        const QUOTED: usize = 80;
        let found = match text.char_indices().nth(QUOTED) {
            Some((end, _)) => format!("`{}…`", &text[..end]),
            None => format!("`{text}`"),
        };
        Malformed::expected(expected, found)
    }
}

/// Text from a file, shortened and escaped so that it fits on one line of a message.
struct Short<'a>(&'a str);

impl fmt::Display for Short<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Cut(self.0, 120).fmt(f)
    }
}

/// Like [`Short`], with the greatest width.
struct Cut<'a>(&'a str, usize);

impl fmt::Display for Cut<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut room = self.1;
        for letter in self.0.chars() {
            let escaped = letter.is_control().then(|| letter.escape_default());
            let width = escaped.as_ref().map_or(1, |escaped| escaped.len());
            if width > room {
                return f.write_str("…");
            }
            room -= width;
            match escaped {
                Some(escaped) => write!(f, "{escaped}")?,
                None => write!(f, "{letter}")?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_quote_files_briefly_and_on_one_line() {
        let message = |text: &str| Malformed::Json(text.to_owned()).to_string();
        assert_eq!(message("ä\n\u{1b}[2J"), "not an event: ä\\n\\u{1b}[2J");
        assert_eq!(message(&"x".repeat(1 << 20)), format!("not an event: {}…", "x".repeat(120)));
        assert_eq!(message(&"\0".repeat(120)), format!("not an event: {}…", "\\u{0}".repeat(24)));
        let expected = |text: &str| Malformed::unexpected("a number", text).to_string();
        assert_eq!(expected("a"), "expected a number, found `a`");
        assert_eq!(
            expected(&"ä".repeat(81)),
            format!("expected a number, found `{}…`", "ä".repeat(80))
        );
    }
}
