//! Mistakes in workload files, with their places.

use serde::de;
use std::fmt;

/// Line and column, from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Location {
    pub line: u64,
    pub column: u64,
}

impl Location {
    pub const UNKNOWN: Location = Location { line: 0, column: 0 };

    pub(super) fn of(place: serde_saphyr::Location) -> Location {
        Location { line: place.line(), column: place.column() }
    }
}

/// A value that does not fit its key, or text that is no YAML.
#[derive(Debug)]
pub struct Misfit {
    pub place: Location,
    pub message: String,
    pub help: Option<String>,
}

/// A word that is none of the known ones.
pub fn unknown(what: &str, written: &str, known: &[&str]) -> Misfit {
    Misfit {
        place: Location::UNKNOWN,
        message: format!("unknown {what} `{written}`, expected one of: {}", known.join(", ")),
        help: did_you_mean(written, known.iter().copied()),
    }
}

impl de::Error for Misfit {
    fn custom<T: fmt::Display>(message: T) -> Misfit {
        Misfit { place: Location::UNKNOWN, message: message.to_string(), help: None }
    }
    fn unknown_field(field: &str, known: &'static [&'static str]) -> Misfit {
        unknown("key", field, known)
    }
    fn unknown_variant(variant: &str, known: &'static [&'static str]) -> Misfit {
        unknown("value", variant, known)
    }
    fn missing_field(field: &'static str) -> Misfit {
        Misfit::custom(format!("the key `{field}` is missing"))
    }
}

impl fmt::Display for Misfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Misfit {}

/// A workload file: its name as the user gave it, and its text.
#[derive(Clone, Copy)]
pub struct Document<'a> {
    pub name: &'a str,
    pub text: &'a str,
}

impl Document<'_> {
    pub fn mistake(self, place: Location, message: String) -> Diagnostic {
        let known = place != Location::UNKNOWN;
        let place = known.then_some((place.line, place.column));
        Diagnostic::at(self.name, self.text, place, message)
    }

    /// An [`unknown`] word at a place.
    pub fn unknown(self, place: Location, what: &str, written: &str, known: &[&str]) -> Diagnostic {
        self.misfit(Misfit { place, ..unknown(what, written, known) })
    }

    pub fn misfit(self, misfit: Misfit) -> Diagnostic {
        self.mistake(misfit.place, misfit.message).with_help(misfit.help)
    }

    /// A missing key, which belongs where the first key is.
    pub fn missing(self, key: &str) -> Diagnostic {
        let is_key = |line: &str| !line.trim().is_empty() && !line.starts_with('#');
        let line = self.text.lines().position(is_key).unwrap_or(0) as u64 + 1;
        let message = format!("the key `{key}` is missing");
        Diagnostic::at(self.name, self.text, Some((line, 1)), message)
    }
}

/// A mistake in a workload file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// The file's name, as the user gave it.
    pub file: String,
    /// Line and column, from 1. `None` for the whole file.
    pub place: Option<(u64, u64)>,
    /// The mistake, and what was expected.
    pub message: String,
    /// A guess at what the user meant.
    pub help: Option<String>,
    /// The line's text.
    pub line: Option<String>,
}

impl Diagnostic {
    pub fn at(file: &str, text: &str, place: Option<(u64, u64)>, message: String) -> Diagnostic {
        let line = place.and_then(|(line, _)| {
            let index = usize::try_from(line).ok()?.checked_sub(1)?;
            text.lines().nth(index).map(|line| line.chars().take(200).collect())
        });
        Diagnostic { file: file.to_owned(), place, message, help: None, line }
    }

    #[must_use]
    pub fn with_help(self, help: Option<String>) -> Diagnostic {
        Diagnostic { help, ..self }
    }
}

/// Suggests the known word that is most similar, if one is similar enough.
pub fn did_you_mean<'a>(written: &str, known: impl IntoIterator<Item = &'a str>) -> Option<String> {
    let near = |word: &&str| strsim::damerau_levenshtein(written, word);
    let best = known.into_iter().min_by_key(near)?;
    let limit = (best.len().max(written.len()) / 3).max(1);
    (near(&best) <= limit).then(|| format!("did you mean `{best}`?"))
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", escaped(&self.message))?;
        if let Some((line, column)) = self.place {
            write!(f, "\n  --> {}:{line}:{column}", self.file)?;
            if let Some(text) = &self.line {
                let number = line.to_string();
                let gap = " ".repeat(number.len());
                let indent = " ".repeat(usize::try_from(column.saturating_sub(1)).unwrap_or(0));
                let text = escaped(text);
                write!(f, "\n {gap} |\n {number} | {text}\n {gap} | {indent}^")?;
            }
        } else {
            write!(f, "\n  --> {}", self.file)?;
        }
        match &self.help {
            Some(help) => write!(f, "\n  help: {help}"),
            None => Ok(()),
        }
    }
}

impl std::error::Error for Diagnostic {}

/// Escapes control characters, so that a file cannot control the terminal.
fn escaped(text: &str) -> String {
    let escape =
        |c: char| if c.is_control() { c.escape_debug().to_string() } else { c.to_string() };
    text.chars().map(escape).collect()
}

#[cfg(test)]
mod tests {
    use super::{Diagnostic, did_you_mean};

    #[test]
    fn a_mistake_shows_its_line() {
        let text = "target: raft\nnodes: minority\n";
        let mistake =
            Diagnostic::at("w.yaml", text, Some((2, 8)), "no".into()).with_help(Some("yes".into()));
        let expected =
            "no\n  --> w.yaml:2:8\n   |\n 2 | nodes: minority\n   |        ^\n  help: yes";
        assert_eq!(mistake.to_string(), expected);
    }

    #[test]
    fn only_similar_words_are_suggested() {
        let known = ["partition", "pause", "kill"];
        assert_eq!(did_you_mean("partiton", known), Some("did you mean `partition`?".into()));
        assert_eq!(did_you_mean("meteorite", known), None);
        assert_eq!(did_you_mean("x", []), None);
    }

    #[test]
    fn control_characters_never_reach_the_terminal() {
        let mistake = Diagnostic::at("w", "\u{1b}[2J", Some((1, 1)), "bad \u{7}".into());
        assert!(!mistake.to_string().contains(['\u{1b}', '\u{7}']));
    }
}
