//! Tables: CSV with the names of the fields in its first row, as spreadsheets save it, and `history.txt`, which
//! Jepsen writes beside each `history.edn`, with a process, a type, an operation, a value and an error per line.
//!
//! CSV has no types. A cell of digits is a number, except in a history that appends to text: there `1` and `2`
//! make `12`, and spaces count.

use std::io::BufRead;

use csv::{ReaderBuilder, StringRecord};

use super::collector::Collector;
use super::edn::Forms;
use super::form::Form;
use super::operation_record::column;
use super::renames::Renames;
use super::vocabulary::Role;
use super::{History, HistoryError, Malformed};

/// The rows in which the names of the fields are searched: people write a title above them.
const TITLES: u64 = 20;

/// What may stand between cells.
const DELIMITERS: [u8; 4] = *b",;\t|";

/// Reads a table with the names of the fields in its first row.
///
/// # Errors
/// [`HistoryError`], with the line, if the text is malformed or the events contradict each other.
pub(super) fn read_csv(
    mut source: impl BufRead,
    renames: &Renames,
) -> Result<History, HistoryError> {
    // The types of the cells depend on all rows. The text is smaller than the history.
    let mut text = Vec::new();
    source.read_to_end(&mut text).map_err(|source| HistoryError::Io { line: 1, source })?;
    let delimiter = delimiter(&text, renames).unwrap_or(b',');
    let appends_text = appends_text(&text, delimiter, renames)?;
    let mut header: Option<Header> = None;
    let mut collector = Collector::strict(renames);
    rows(&text[..], delimiter, true, |line, cells| {
        let starts_table = match &header {
            None => is_header(cells.iter(), renames),
            Some(header) => header.is_repeated(cells),
        };
        if starts_table {
            header = Some(Header::of(cells, renames));
            return Ok(());
        }
        let Some(header) = &header else {
            let expected = "the names of the columns, such as process,type,f,key,value";
            let found = cells.iter().collect::<Vec<_>>().join(",");
            let late = || malformed(line, Malformed::unexpected(expected, &found));
            return if line < TITLES { Ok(()) } else { Err(late()) };
        };
        if cells.iter().skip(header.columns.len()).any(|cell| !cell.trim().is_empty()) {
            let fix = format!("put values with a `{}` in quotes", char::from(delimiter));
            return Err(malformed(line, Malformed::unclear("more cells than columns", fix)));
        }
        let start = cells.position().map_or(0, csv::Position::byte) as usize;
        let quoted = quoted(&text[start..], delimiter).chain(std::iter::repeat(false));
        let is_cas = cells.iter().any(|cell| renames.standard_operation(cell.trim()) == "cas");
        let mut fields = Vec::with_capacity(cells.len());
        for (((name, role), cell), is_quoted) in header.columns.iter().zip(cells).zip(quoted) {
            let is_data = holds_data(*role);
            let cell = match (is_data, appends_text) {
                (true, _) if is_quoted => cell,
                (true, true) => header.text(cells, cell),
                _ => unpadded(cell),
            };
            let form = match role {
                _ if cell.is_empty() && *role == Some(Role::Expected) => Ok(Form::Nil),
                _ if cell.is_empty() && matches!(role, Some(Role::Error | Role::Return)) => {
                    Ok(Form::Nil)
                }
                _ if cell.is_empty() => continue,
                _ if is_data && appends_text => text_form(cell, is_cas),
                _ if is_data || *role == Some(Role::Key) => form(cell),
                _ if is_nil(cell) => Ok(Form::Nil),
                _ => Ok(flag(cell).unwrap_or_else(|| Form::Text(cell.to_owned()))),
            };
            fields.push((name.as_str().into(), form.map_err(|why| malformed(line, why))?));
        }
        collector.add(line, fields)
    })?;
    collector.finish()
}

/// Reads Jepsen's `history.txt`.
///
/// # Errors
/// [`HistoryError`], with the line, if the text is malformed or the events contradict each other.
pub(super) fn read_history_txt(
    source: impl BufRead,
    renames: &Renames,
) -> Result<History, HistoryError> {
    const COLUMNS: [&str; 5] = ["process", "type", "f", "value", "error"];
    let mut collector = Collector::jepsen(renames);
    rows(source, b'\t', false, |line, cells| {
        let mut fields = Vec::with_capacity(COLUMNS.len());
        for (name, cell) in COLUMNS.into_iter().zip(cells) {
            fields.push((name.into(), Forms::edn(cell.as_bytes()).next()?.unwrap_or(Form::Nil)));
        }
        collector.add(line, fields)
    })?;
    collector.finish()
}

/// Passes each row that is not empty to `work`, with its line.
fn rows(
    source: impl BufRead,
    delimiter: u8,
    quoting: bool,
    mut work: impl FnMut(u64, &StringRecord) -> Result<(), HistoryError>,
) -> Result<(), HistoryError> {
    let mut builder = ReaderBuilder::new();
    builder.has_headers(false).flexible(true);
    let mut reader = builder.delimiter(delimiter).quoting(quoting).from_reader(source);
    let mut cells = StringRecord::new();
    loop {
        let line = reader.position().line();
        match reader.read_record(&mut cells) {
            Ok(false) => return Ok(()),
            Ok(true) => {}
            Err(error) => {
                return Err(match error.into_kind() {
                    csv::ErrorKind::Io(source) => HistoryError::Io { line, source },
                    _ => malformed(line, Malformed::NotUtf8),
                });
            }
        }
        let line = cells.position().map_or(line, csv::Position::line);
        let is_comment = cells.get(0).is_some_and(|cell| cell.trim().starts_with('#'));
        if !is_comment && cells.iter().any(|cell| !cell.trim().is_empty()) {
            work(line, &cells)?;
        }
    }
}

fn holds_data(role: Option<Role>) -> bool {
    matches!(role, Some(Role::Value | Role::Input | Role::Output | Role::Expected | Role::New))
}

struct Header {
    columns: Vec<(String, Option<Role>)>,
}

impl Header {
    fn of(cells: &StringRecord, renames: &Renames) -> Header {
        let column = |name: &str| (name.to_owned(), column(renames.field(name).unwrap_or(name)));
        let columns = cells.iter().map(unpadded).map(column).collect();
        Header { columns }
    }

    /// The text of a value without quotes. It loses only the padding that the other cells of its row have, too.
    fn text<'c>(&self, row: &StringRecord, cell: &'c str) -> &'c str {
        let others = self.columns.iter().zip(row).filter(|((_, role), _)| !holds_data(*role));
        let others = others.map(|(_, other)| other).filter(|other| !other.trim().is_empty());
        let is_aligned =
            others.clone().any(|other| other.ends_with(' ') || other.starts_with("  "));
        let is_padded = others.clone().any(|other| other.starts_with(' '));
        match cell.strip_prefix(' ') {
            _ if is_aligned || is_padded && cell.trim_start().starts_with('"') => unpadded(cell),
            Some(rest) if is_padded => rest,
            _ => cell,
        }
    }

    /// Whether another file begins here, with the same columns in any order.
    fn is_repeated(&self, cells: &StringRecord) -> bool {
        let is_name = |cell: &str| self.columns.iter().any(|it| it.0.eq_ignore_ascii_case(cell));
        cells.len() > 1 && cells.iter().map(unpadded).all(is_name)
    }
}

/// What stands between the cells of a table, if one of its first lines names the columns.
pub(super) fn delimiter(start: &[u8], renames: &Renames) -> Option<u8> {
    let mut lines = start.split(|byte| *byte == b'\n').take(TITLES as usize);
    lines.find_map(|line| {
        let line = String::from_utf8_lossy(line);
        DELIMITERS.into_iter().find(|mark| is_header(line.split(char::from(*mark)), renames))
    })
}

/// Whether the cells name a type and an operation, or three fields of any kind.
fn is_header<'c>(cells: impl Iterator<Item = &'c str>, renames: &Renames) -> bool {
    let names = cells.map(unpadded).filter(|name| name.contains(char::is_alphabetic));
    let roles = names.filter_map(|name| column(renames.field(name).unwrap_or(name)));
    let roles: Vec<Role> = roles.collect();
    roles.len() >= 3 || roles.contains(&Role::Type) && roles.contains(&Role::Name)
}

/// Whether the history appends to the text of keys. A log has `append` too, but it is read with `read`.
fn appends_text(text: &[u8], delimiter: u8, renames: &Renames) -> Result<bool, HistoryError> {
    let (mut columns, mut appends, mut reads) = (None::<Vec<usize>>, false, false);
    rows(text, delimiter, true, |_, cells| {
        let Some(columns) = &columns else {
            let all = Header::of(cells, renames).columns.into_iter().enumerate();
            let names = all.filter(|(_, (_, role))| matches!(role, Some(Role::Name | Role::Type)));
            columns = is_header(cells.iter(), renames).then(|| names.map(|(at, _)| at).collect());
            return Ok(());
        };
        for name in columns.iter().filter_map(|at| cells.get(*at)) {
            let f = renames.standard_operation(unpadded(name));
            (appends, reads) = (appends || f == "append", reads || f == "read");
        }
        Ok(())
    })?;
    Ok(appends && !reads)
}

/// For each cell of the row at the start of the text, whether it is in quotes. The `csv` crate does not say.
fn quoted(text: &[u8], delimiter: u8) -> impl Iterator<Item = bool> {
    let mut rest = &text[text.iter().take_while(|byte| b"\r\n".contains(byte)).count()..];
    std::iter::from_fn(move || {
        let (is_quoted, mut inside) = (*rest.first()? == b'"', false);
        let end = rest.iter().position(|byte| {
            inside ^= is_quoted && *byte == b'"';
            !inside && [delimiter, b'\r', b'\n'].contains(byte)
        });
        rest = end.filter(|end| rest[*end] == delimiter).map_or(&[], |end| &rest[end + 1..]);
        Some(is_quoted)
    })
}

/// The cell without the spaces around it. After a space, the `csv` crate takes quotes for text.
fn unpadded(cell: &str) -> &str {
    let cell = cell.trim();
    cell.strip_prefix('"').and_then(|cell| cell.strip_suffix('"')).unwrap_or(cell)
}

/// The value in a cell. A number and the same number as text look alike, so both are a number.
fn form(cell: &str) -> Result<Form, Malformed> {
    let number = cell.parse::<f64>().is_ok() && cell.bytes().any(|byte| byte.is_ascii_digit());
    Ok(match cell {
        _ if cell.starts_with(['[', '{', '(']) => {
            let forms = if cell.contains("\":") { Forms::json } else { Forms::edn };
            let form = forms(cell.as_bytes()).next();
            form.ok().flatten().ok_or_else(|| Malformed::unexpected("a value", cell))?
        }
        _ if number && (cell.contains("e+") || cell.contains("E+")) => {
            let expected = "all digits: a spreadsheet has rounded the number";
            return Err(Malformed::unexpected(expected, cell));
        }
        // Such as the hash 12e4.
        _ if number && cell.contains(['e', 'E']) => Form::Text(cell.to_owned()),
        _ if number && (cell.contains('.') || !has_leading_zero(cell)) => match cell.parse() {
            Ok(number) => Form::Int(number),
            Err(_) => Form::Other(cell.to_owned()),
        },
        _ if is_nil(cell) => Form::Nil,
        _ => flag(cell).unwrap_or_else(|| Form::Text(cell.to_owned())),
    })
}

/// The value in a cell of a history of texts. Only a `cas` has a pair and a boolean.
fn text_form(cell: &str, is_cas: bool) -> Result<Form, Malformed> {
    let as_text = |form| match form {
        Form::Int(number) => Form::Text(number.to_string()),
        Form::Other(text) => Form::Text(text),
        form => form,
    };
    if cell.starts_with('{') && cell.contains("\":") || is_cas && cell.starts_with('[') {
        return Ok(match form(cell)? {
            Form::List(pair) => Form::List(pair.into_iter().map(as_text).collect()),
            other => other,
        });
    }
    let text = || if is_nil(cell) { Form::Nil } else { Form::Text(cell.to_owned()) };
    Ok(flag(cell).filter(|_| is_cas).unwrap_or_else(text))
}

fn is_nil(cell: &str) -> bool {
    matches!(cell, "nil" | "null" | "NULL" | "None" | "<nil>")
}

fn flag(cell: &str) -> Option<Form> {
    [true, false]
        .into_iter()
        .zip(["true", "false"])
        .find_map(|(is, word)| cell.eq_ignore_ascii_case(word).then_some(Form::Bool(is)))
}

fn has_leading_zero(number: &str) -> bool {
    let digits = number.trim_start_matches(['-', '+']);
    digits.len() > 1 && digits.starts_with('0')
}

fn malformed(line: u64, reason: Malformed) -> HistoryError {
    HistoryError::Malformed { line, reason }
}
