//! Reduces a message to the words that are the same each time that its bug occurs.

use super::Frame;
use std::collections::BTreeSet;

const MOST_WORDS: usize = 5;
const DATES: &str =
    "Mon Tue Wed Thu Fri Sat Sun Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec AM PM UTC GMT";
const CONNECTION_FAILURES: [&str; 16] = [
    "dial tcp",
    "read tcp",
    "write tcp",
    "connection refused",
    "connection reset",
    "connection closed",
    "connection terminated",
    "broken pipe",
    "no route to host",
    "is unreachable",
    "no such host",
    "i/o timeout",
    "timed out",
    "deadline exceeded",
    "rpc error",
    "econn",
];

/// The source lines that a message names, as `file:line`.
pub fn source_lines(message: &str) -> BTreeSet<String> {
    let places = message.split(|c: char| c.is_whitespace() || "()[],;'\"`".contains(c));
    let frames = places.filter_map(|place| Frame::at(place.trim_end_matches([':', '.']), ""));
    let is_source = |frame: &Frame| {
        frame.file().rsplit_once('.').is_some_and(|(_, kind)| kind.starts_with(char::is_alphabetic))
    };
    frames.filter(is_source).map(|frame| frame.to_string()).collect()
}

/// The first words, and those of the root cause if they only wrap it.
pub(super) fn signature(message: &str) -> String {
    let message = message.split_once("on an `Err` value: ").map_or(message, |(_, error)| error);
    let message = structured(message).unwrap_or_else(|| message.to_owned());
    let mut text = without_quoted(&message);
    if words(&text).is_empty() {
        text = message.replace(['"', '\''], " ");
    }
    let mut kept = words(&text);
    kept.truncate(MOST_WORDS);
    // A root cause of a single word is probably a value.
    if let Some((context, root)) = text.rsplit_once(": ")
        && words(context).len() >= MOST_WORDS
        && words(root).len() > 1
        && !is_connection_failure(root)
    {
        kept.extend(words(root).into_iter().take(MOST_WORDS));
    }
    kept.extend(message.split_whitespace().find_map(extension));
    kept.join("-").to_lowercase()
}

/// The kind of file that a path names. The rest of the path may vary from run to run.
fn extension(word: &str) -> Option<&str> {
    let (path, extension) =
        word.trim_end_matches([':', ',', '.', '"', '\'', '`']).rsplit_once('.')?;
    let is_plain = extension.len() <= 4 && extension.chars().all(|c| c.is_ascii_lowercase());
    (is_plain && path.contains('/') && !path.contains("://")).then_some(extension)
}

/// The signature of what precedes a failed connection, which takes many forms.
pub(super) fn signature_of_context(message: &str) -> String {
    let parts: Vec<_> =
        message.split(": ").take_while(|part| !is_connection_failure(part)).collect();
    signature(&parts.join(": "))
}

pub(super) fn is_connection_failure(text: &str) -> bool {
    let text = text.to_lowercase();
    let starts_word = |at: usize| !text[..at].ends_with(char::is_alphabetic);
    text == "eof"
        || CONNECTION_FAILURES
            .iter()
            .any(|sign| text.match_indices(sign).any(|(at, _)| starts_word(at)))
}

/// Without those that hold numbers, paths or dates.
fn words(text: &str) -> Vec<&str> {
    let is_plain = |word: &&str| {
        let is_hash = word.len() > 6 && word.chars().all(|c| c.is_ascii_hexdigit());
        let is_date = DATES.split(' ').any(|date| date == *word);
        !word.is_empty()
            && word.chars().all(|c| c.is_ascii_alphabetic() || c == '_')
            && !is_hash
            && !is_date
    };
    let all = text
        .split_whitespace()
        .map(|word| word.trim_matches([':', ',', '.', '[', ']', '(', ')', '`']));
    all.filter(is_plain).collect()
}

/// Leaves the opening quote, so that the word around it is not plain.
fn without_quoted(mut text: &str) -> String {
    let mut kept = String::new();
    while let Some(at) = text.find(['"', '\'']) {
        let (before, quote, rest) = (&text[..at], &text[at..=at], &text[at + 1..]);
        kept.extend([before, quote]);
        text = match rest.split_once(quote) {
            Some((_, after)) if !before.ends_with(char::is_alphanumeric) => after,
            _ => rest,
        };
    }
    kept + text
}

/// The message and the error of a record in JSON or logfmt.
fn structured(line: &str) -> Option<String> {
    let json = serde_json::from_str::<serde_json::Value>(line).ok();
    let field = |name: &str| {
        if let Some(record) = &json {
            return record[name].as_str();
        }
        let value = line.split_once(&format!(" {name}="))?.1;
        match value.strip_prefix('"') {
            Some(quoted) => quoted.split('"').next(),
            None => value.split(' ').next(),
        }
    };
    let message = field("msg").or_else(|| field("message"))?;
    Some(match field("error").or_else(|| field("err")) {
        Some(error) => format!("{message}: {error}"),
        None => message.to_owned(),
    })
}
