//! Values in messages. Long lists and texts are abbreviated to their first and last parts.

use std::borrow::Cow;
use std::fmt;

use super::Value;

/// Longer lists show this many elements at each end.
const LIST_ENDS: usize = 6;

/// Texts of more characters are abbreviated.
const LONG_TEXT: usize = 72;
/// Abbreviated texts show this many characters at each end.
const TEXT_ENDS: usize = 24;

/// Displays a value, abbreviated if it is long.
pub(crate) struct Brief<'a>(pub(crate) &'a Value);

impl fmt::Display for Brief<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Value::Nil | Value::Bool(_) | Value::Int(_) => write!(f, "{}", self.0),
            Value::Text(text) => f.write_str(&brief_text(text)),
            Value::List(values) => write!(f, "[{}]", brief_elements(values.iter())),
        }
    }
}

/// Displays a key like [`Brief`], but text without quotes where that is unambiguous.
pub(crate) struct Bare<'a>(pub(crate) &'a Value);

impl fmt::Display for Bare<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Value::Text(text) => f.write_str(&brief_word(text)),
            other => write!(f, "{}", Brief(other)),
        }
    }
}

pub(crate) fn brief_elements<'a>(elements: impl ExactSizeIterator<Item = &'a Value>) -> String {
    let length = elements.len();
    let shown = elements.enumerate().filter_map(|(at, element)| match at {
        _ if at < LIST_ENDS || at + LIST_ENDS >= length => Some(Brief(element).to_string()),
        LIST_ENDS => Some(format!("…({})…", length - 2 * LIST_ENDS)),
        _ => None,
    });
    shown.collect::<Vec<_>>().join(" ")
}

fn brief_text(text: &str) -> String {
    if !is_long_text(text) {
        return format!("{text:?}");
    }
    let end = text.char_indices().nth(TEXT_ENDS).map_or(text.len(), |(at, _)| at);
    let start = text.char_indices().nth_back(TEXT_ENDS - 1).map_or(0, |(at, _)| at);
    let omitted = text[end..start].chars().count();
    format!("{:?}…({omitted})…{:?}", &text[..end], &text[start..])
}

/// The word without quotes; long words and control characters are quoted and escaped.
pub(crate) fn brief_word(word: &str) -> Cow<'_, str> {
    match is_long_text(word) || word.chars().any(char::is_control) {
        true => brief_text(word).into(),
        false => word.into(),
    }
}

/// The text from shortly before the place where it differs from the most similar other one. `None` if that place is
/// near its start, so that an abbreviation shows it anyway.
#[must_use]
pub fn from_difference<'a>(text: &str, others: impl Iterator<Item = &'a str>) -> Option<String> {
    const BEFORE: usize = 8;
    let equal = |other: &str| text.chars().zip(other.chars()).take_while(|(a, b)| a == b).count();
    let equal = others.filter(|other| *other != text).map(equal).max()?;
    let (at, _) = text.char_indices().nth(equal.checked_sub(BEFORE)?)?;
    (equal > 2 * BEFORE).then(|| format!("…{}", &text[at..]))
}

/// Whether [`Brief`] abbreviates the text.
pub(crate) fn is_long_text(text: &str) -> bool {
    text.char_indices().nth(LONG_TEXT).is_some()
}

/// Whether [`Brief`] abbreviates a list of this length.
pub(crate) fn is_long_list(length: usize) -> bool {
    length > 2 * LIST_ENDS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_words_only_where_necessary() {
        assert_eq!(brief_word("k 1"), "k 1");
        assert_eq!(brief_word("k\u{1b}[31m"), "\"k\\u{1b}[31m\"");
        assert!(brief_word(&"k".repeat(4_000)).len() < 100);
    }

    #[test]
    fn abbreviates_long_values_to_both_ends() {
        let shown = |value: Value| Brief(&value).to_string();
        let numbers = |length: i64| Value::list((0..length).map(Value::Int));
        assert_eq!(shown(numbers(12)), "[0 1 2 3 4 5 6 7 8 9 10 11]");
        assert_eq!(shown(numbers(99)), "[0 1 2 3 4 5 …(87)… 93 94 95 96 97 98]");
        assert_eq!(shown(Value::list([numbers(99)])), "[[0 1 2 3 4 5 …(87)… 93 94 95 96 97 98]]");
        let text = |length: usize| Value::from("äb\"d".repeat(length / 4));
        assert_eq!(shown(text(72)), format!("{:?}", "äb\"d".repeat(18)));
        let end = format!("{:?}", "äb\"d".repeat(6));
        assert_eq!(shown(text(4_000)), format!("{end}…(3952)…{end}"));
    }
}
