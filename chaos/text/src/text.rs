//! Text for people: escaped, shortened, coloured.
//!
//! Whatever comes from a node, a client, a file or the command line is escaped before it is shown.

use crate::escapes::without_escapes;
use anstyle::{AnsiColor, Style};
use chaos_checker::Value;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC};
use std::borrow::Cow;
use std::fmt::Write;

/// What a component of a URL must escape: all but the unreserved characters of RFC 3986.
pub const URL_RESERVED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Escapes control characters, so that a text cannot move the cursor, change colours or reverse the
/// direction of writing; the result is one line.
pub fn one_line(text: &str) -> Cow<'_, str> {
    escaped(text, harmful)
}

/// The same, but keeps line breaks and tabs.
pub fn lines(text: &str) -> Cow<'_, str> {
    escaped(text, |c| harmful(c) && c != '\n' && c != '\t')
}

/// Leaves out an incomplete last line.
pub fn whole_lines(received: &[u8]) -> &[u8] {
    &received[..received.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1)]
}

/// Escapes what CI runners would execute as a command in a program's output: `::` at the start of a line, and
/// `##[` or `##vso[` anywhere. For text that is broken into lines already.
pub fn without_ci_commands(text: &str) -> String {
    let line = |line: &str| match line.trim_start().starts_with("::") {
        true => line.replacen(':', "\\x3a", 1),
        false => line.to_owned(),
    };
    let text: String = text.split_inclusive('\n').map(line).collect();
    text.replace("##[", "#\\x23[").replace("##vso[", "#\\x23vso[")
}

/// Joins the first few of a list that can be as long as a library has files.
pub fn listed(items: &[String]) -> String {
    const SHOWN: usize = 10;
    match items.split_at_checked(SHOWN) {
        Some((shown, rest @ [_, ..])) => format!("{}, and {} more", shown.join(", "), rest.len()),
        _ => items.join(", "),
    }
}

/// The first characters, with `…` if there are more.
pub fn shortened(text: &str, most: usize) -> Cow<'_, str> {
    match text.char_indices().nth(most) {
        None => Cow::Borrowed(text),
        Some((end, _)) => Cow::Owned(format!("{}…", &text[..end])),
    }
}

/// Like [`shortened`], but also keeps the end, with half as many characters.
pub fn both_ends(text: &str, most: usize) -> Cow<'_, str> {
    let length = text.chars().count();
    if length <= most + most / 2 {
        return Cow::Borrowed(text);
    }
    let end: String = text.chars().skip(length - most / 2).collect();
    Cow::Owned(format!("{}{end}", shortened(text, most)))
}

/// A key without the quotes of a text.
pub fn bare(key: &Value) -> String {
    match key {
        Value::Text(text) => text.to_string(),
        Value::Nil | Value::Bool(_) | Value::Int(_) | Value::List(_) => key.to_string(),
    }
}

/// Breaks a text between words, so that its lines have at most so many columns if possible.
pub fn wrapped(text: &str, width: usize) -> Vec<Cow<'_, str>> {
    textwrap::wrap(text, wrapping(width).break_words(false))
}

/// Paths and names stay whole at their hyphens.
pub fn wrapping(width: usize) -> textwrap::Options<'static> {
    textwrap::Options::new(width).word_splitter(textwrap::WordSplitter::NoHyphenation)
}

/// The last lines within a number of bytes, and how many bytes come before them.
pub fn tail(text: &str, most: usize) -> (&str, usize) {
    if text.len() <= most {
        return (text, 0);
    }
    let mut start = text.len() - most;
    while !text.is_char_boundary(start) {
        start += 1;
    }
    let start = text[start..].find('\n').map_or(start, |newline| start + newline + 1);
    (&text[start..], start)
}

fn escaped(text: &str, harmful: impl Fn(char) -> bool) -> Cow<'_, str> {
    if !text.contains(&harmful) {
        return Cow::Borrowed(text);
    }
    let mut safe = String::with_capacity(text.len() + 16);
    for c in text.chars() {
        match c {
            '\n' if harmful(c) => safe.push_str("\\n"),
            '\t' if harmful(c) => safe.push_str("\\t"),
            c if c.is_ascii() && harmful(c) => {
                let _ = write!(safe, "\\x{:02x}", u32::from(c));
            }
            c if harmful(c) => {
                let _ = write!(safe, "\\u{{{:x}}}", u32::from(c));
            }
            c => safe.push(c),
        }
    }
    Cow::Owned(safe)
}

/// Control characters, those that change the direction of writing, and those that XML forbids.
fn harmful(c: char) -> bool {
    let turns = matches!(c, '\u{61c}' | '\u{200e}'..='\u{200f}' | '\u{2028}'..='\u{202e}');
    c.is_control()
        || turns
        || matches!(c, '\u{2066}'..='\u{2069}' | '\u{feff}' | '\u{fffe}'..='\u{ffff}')
}

/// Colours for a terminal. They never carry a meaning of their own.
#[derive(Clone, Copy, Debug)]
pub struct Paint {
    pub colours: bool,
}

impl Paint {
    pub fn new(colours: bool) -> Paint {
        Paint { colours }
    }

    pub fn bold(self, text: &str) -> String {
        self.with(Style::new().bold(), text)
    }

    pub fn good(self, text: &str) -> String {
        self.with(AnsiColor::Green.on_default(), text)
    }

    pub fn bad(self, text: &str) -> String {
        self.with(AnsiColor::Red.on_default().bold(), text)
    }

    pub fn doubtful(self, text: &str) -> String {
        self.with(AnsiColor::Yellow.on_default(), text)
    }

    pub fn fault(self, text: &str) -> String {
        self.with(AnsiColor::Magenta.on_default(), text)
    }

    fn with(self, style: Style, text: &str) -> String {
        match self.colours {
            true => format!("{style}{text}{style:#}"),
            false => text.to_owned(),
        }
    }
}

/// Removes colour codes and all other escape sequences, and blanks at the end.
pub fn without_colours(line: &str) -> Cow<'_, str> {
    match without_escapes(line) {
        Cow::Borrowed(plain) => plain.trim_end().into(),
        Cow::Owned(plain) => plain.trim_end().to_owned().into(),
    }
}

#[cfg(test)]
mod tests {
    use super::{both_ends, lines, one_line, shortened, tail};

    #[test]
    fn control_characters_are_escaped() {
        let escape = "a\u{1b}[2Jb\r\n\tc\u{202e}d\u{9b}";
        assert_eq!(one_line(escape), "a\\x1b[2Jb\\x0d\\n\\tc\\u{202e}d\\u{9b}");
        assert_eq!(lines(escape), "a\\x1b[2Jb\\x0d\n\tc\\u{202e}d\\u{9b}");
        assert_eq!(one_line("größer → 7"), "größer → 7");
    }

    #[test]
    fn commands_for_ci_runners_are_escaped() {
        let log = "std::vec at ::1\n  ::error::boom\nsaid ##[error]boom";
        let escaped = "std::vec at ::1\n  \\x3a:error::boom\nsaid #\\x23[error]boom";
        assert_eq!(super::without_ci_commands(log), escaped);
    }

    #[test]
    fn long_texts_are_cut_at_characters_and_lines() {
        assert_eq!(shortened("äöü", 3), "äöü");
        assert_eq!(shortened("äöüß", 3), "äöü…");
        assert_eq!(both_ends("äöü", 2), "äöü");
        assert_eq!(both_ends("äöüß", 2), "äö…ß");
        assert_eq!(tail("one\ntwo\nthree", 9), ("three", 8));
        assert_eq!(tail("ääää", 3), ("ä", 6));
        assert_eq!(tail("short", 100), ("short", 0));
    }
}
