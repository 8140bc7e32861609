//! The formats of histories, and how to detect them.

use std::fmt;
use std::io::{self, BufRead, Read};

use super::collector::Collector;
use super::edn::Forms;
use super::etcd::read_etcd_log;
use super::jsonl::{is_remark, read_lines};
use super::operations::read_operations;
use super::sessions::{read_dbcop, read_plume};
use super::table::{delimiter, read_csv, read_history_txt};
use super::{History, HistoryError, Malformed, Renames, intervals, jepsen};

/// A format of histories.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Format {
    /// One JSON event or operation per line, as in `history.jsonl`.
    JsonLines,
    /// Jepsen's operation maps in a JSON list.
    Json,
    /// Jepsen's operation maps in EDN.
    Edn,
    /// Logs of Jepsen's etcd tests.
    EtcdLog,
    /// One operation per line: name, value, start and end.
    Intervals,
    /// A table with the names of the fields in its first row.
    Csv,
    /// Jepsen's `history.txt`.
    HistoryTxt,
    /// The operations of etcd's robustness tests.
    EtcdOperations,
    /// The text of Plume, `PolySI`, `IsoVista` and AWDIT.
    Plume,
    /// The JSON of `DBCop`.
    DbCop,
}

impl Format {
    /// Guesses the format from the first bytes of a file.
    #[must_use]
    pub fn guess(start: &[u8]) -> Format {
        Format::guess_renamed(start, &Renames::default())
    }

    fn guess_renamed(start: &[u8], renames: &Renames) -> Format {
        let text = after_remarks(start);
        let after_first = text.get(1..).unwrap_or_default().trim_ascii_start();
        let first_line = text.split(|byte| *byte == b'\n').next().unwrap_or_default();
        match (text.first(), after_first.first()) {
            (Some(b'{' | b'['), _) if is_etcd(text) => Format::EtcdOperations,
            (Some(b'{'), _) if is_dbcop(text) => Format::DbCop,
            (Some(b'{'), Some(b'"')) if is_around_list(text) => Format::Json,
            // An object that goes on in the next line was formatted for people.
            (Some(b'{'), Some(b'"')) if first_line.trim_ascii_end().ends_with(b"}") => {
                Format::JsonLines
            }
            (Some(b'{'), Some(b'"')) if first_line.len() < text.len() => Format::Json,
            (Some(b'{'), Some(b'"')) => Format::JsonLines,
            (Some(b'['), Some(b'{')) if inside(after_first) == Some(b'"') => Format::Json,
            (Some(b'[' | b'(' | b'{' | b'#'), _) => Format::Edn,
            _ if contains(first_line, b"jepsen.util - ") => Format::EtcdLog,
            _ if contains(first_line, b"\t:") => Format::HistoryTxt,
            (Some(b'r' | b'w' | b'R' | b'W'), Some(b'(')) => Format::Plume,
            _ if delimiter(text, renames).is_some() => Format::Csv,
            (Some(first), _) if first.is_ascii_alphabetic() => Format::Intervals,
            _ => Format::JsonLines,
        }
    }

    /// Reads a history in this format.
    ///
    /// # Errors
    /// [`HistoryError`], with the line, if the text is malformed or the events contradict each
    /// other.
    pub fn read(self, source: impl BufRead) -> Result<History, HistoryError> {
        self.read_renamed(source, &Renames::default())
    }

    fn read_renamed(
        self,
        source: impl BufRead,
        renames: &Renames,
    ) -> Result<History, HistoryError> {
        match self {
            Format::JsonLines => read_lines(source, renames),
            Format::Json => jepsen::read(Forms::json(source), Collector::strict(renames)),
            Format::Edn => jepsen::read(Forms::edn(source), Collector::jepsen(renames)),
            Format::EtcdLog => read_etcd_log(source),
            Format::Intervals => intervals::read(source, renames),
            Format::Csv => read_csv(source, renames),
            Format::HistoryTxt => read_history_txt(source, renames),
            Format::EtcdOperations => read_operations(source),
            Format::Plume => read_plume(source),
            Format::DbCop => read_dbcop(source),
        }
    }
}

/// Reads a history and detects its format.
///
/// ```
/// use chaos_checker::{Format, read};
///
/// let (format, history) = read("# queue\nenq 7 0 2\ndeq 7 1 3\n".as_bytes())?;
/// assert_eq!((format, history.len()), (Format::Intervals, 2));
/// # Ok::<(), chaos_checker::HistoryError>(())
/// ```
///
/// # Errors
/// [`HistoryError`], with the line, if the text is malformed or the events contradict each other.
pub fn read(source: impl BufRead) -> Result<(Format, History), HistoryError> {
    read_renamed(source, &Renames::default())
}

/// Like [`read`], for a file with names of its own.
///
/// # Errors
/// [`HistoryError`], with the line, if the text is malformed or the events contradict each other.
pub fn read_renamed(
    mut source: impl BufRead,
    renames: &Renames,
) -> Result<(Format, History), HistoryError> {
    let io = |source| HistoryError::Io { line: 1, source };
    let start = peek(&mut source).map_err(io)?;
    let Some(decode) = utf16(&start) else { return read_text(&start, source, renames) };
    let mut bytes = start;
    source.read_to_end(&mut bytes).map_err(io)?;
    read_text(b"", decode(&bytes[2..]).as_bytes(), renames)
}

/// The format is guessed from so many bytes.
const PEEKED: u64 = 8 << 10;

/// Takes the start of a source, which may come in small pieces.
fn peek(source: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let mut start = Vec::new();
    source.take(PEEKED).read_to_end(&mut start)?;
    Ok(start)
}

/// How to decode the text, if a mark at the start says that it is UTF-16. Windows writes this.
fn utf16(start: &[u8]) -> Option<fn(&[u8]) -> String> {
    match start {
        [0xff, 0xfe, ..] => Some(String::from_utf16le_lossy),
        [0xfe, 0xff, ..] => Some(String::from_utf16be_lossy),
        _ => None,
    }
}

/// Reads UTF-8, of which `start` was taken.
fn read_text(
    start: &[u8],
    mut source: impl BufRead,
    renames: &Renames,
) -> Result<(Format, History), HistoryError> {
    let mut start = start.to_vec();
    if start.is_empty() {
        start = peek(&mut source).map_err(|source| HistoryError::Io { line: 1, source })?;
    }
    let text = start.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&start);
    let format = Format::guess_renamed(text, renames);
    let remarks = &text[..text.len() - after_remarks(text).len()];
    let first = 1 + remarks.iter().filter(|byte| **byte == b'\n').count() as u64;
    let history =
        format.read_renamed(text.chain(source), renames).map_err(|error| match error {
            error @ HistoryError::Malformed { reason: Malformed::Unclear { .. }, .. } => error,
            HistoryError::Malformed { line, reason } if line <= first => {
                HistoryError::Unrecognized { line, reason }
            }
            error => error,
        })?;
    Ok((format, history))
}

/// The first byte within the brackets.
fn inside(text: &[u8]) -> Option<u8> {
    text.get(1..)?.trim_ascii_start().first().copied()
}

/// The text without the comments and empty lines at its start. In EDN, `#` also begins sets and tags.
fn after_remarks(mut text: &[u8]) -> &[u8] {
    loop {
        text = text.trim_ascii_start();
        let is_form = [&b"#{"[..], b"#_", b"#jepsen"].iter().any(|form| text.starts_with(form));
        if text.is_empty() || is_form || !is_remark(text) {
            return text;
        }
        let end = text.iter().position(|byte| *byte == b'\n').unwrap_or(text.len());
        text = &text[end..];
    }
}

/// Whether this is a field in JSON that is not made of events.
fn names(text: &[u8], field: &str) -> bool {
    contains(text, format!("\"{field}\"").as_bytes()) && !contains(text, b"\"process\"")
}

/// Other users of Porcupine have an `Input`, too.
fn is_etcd(text: &[u8]) -> bool {
    let requests = ["Txn", "Range", "LeaseGrant", "LeaseRevoke", "Defragment"];
    names(text, "Input") && requests.iter().any(|request| names(text, request))
}

/// Whether `data` holds a list for each client.
fn is_dbcop(text: &[u8]) -> bool {
    let dense: Vec<u8> = text.iter().copied().filter(|byte| !byte.is_ascii_whitespace()).collect();
    names(text, "data")
        && [&b"\"data\":[["[..], b"\"data\":[]"].iter().any(|it| contains(&dense, it))
}

/// Whether the events are a list within this object.
fn is_around_list(text: &[u8]) -> bool {
    let before = text.windows(2).position(|bytes| bytes == b"[{" || bytes == b"[ ");
    before.is_some_and(|end| !contains(&text[..end], b"\"type\""))
}

fn contains(text: &[u8], word: &[u8]) -> bool {
    text.windows(word.len()).any(|window| window == word)
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Format::JsonLines => "JSON lines",
            Format::Json => "JSON",
            Format::Edn => "EDN",
            Format::EtcdLog => "etcd log",
            Format::Intervals => "intervals",
            Format::Csv => "CSV",
            Format::HistoryTxt => "history.txt",
            Format::EtcdOperations => "etcd operations",
            Format::Plume => "Plume",
            Format::DbCop => "DBCop",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn guesses_from_the_first_bytes() {
        let all = [
            ("\n{\"index\":0}", Format::JsonLines),
            ("[ {\"process\":0}]", Format::Json),
            ("; a comment\n[{:type :ok}]", Format::Edn),
            ("({:type :ok})", Format::Edn),
            ("#jepsen.history.Op{:a 1}", Format::Edn),
            ("INFO  jepsen.util - 0\t:invoke", Format::EtcdLog),
            ("# queue\nenq 1 2 3", Format::Intervals),
            ("# mine\n{\"index\":0}", Format::JsonLines),
            ("{\n  \"index\": 0\n}", Format::Json),
            ("0\t:invoke\t:read\tnil", Format::HistoryTxt),
            ("My test\n\nProcess;Type;F;Value\n", Format::Csv),
            ("", Format::JsonLines),
        ];
        for (text, format) in all {
            assert_eq!(Format::guess(text.as_bytes()), format, "{text}");
        }
    }
}
