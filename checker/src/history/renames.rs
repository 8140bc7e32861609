//! A user's own names for operations, fields and outcomes.

use std::borrow::Cow;

use thiserror::Error;

use super::vocabulary::{self, is_operation};
use super::{History, brief_word};

/// The fields that a name can be renamed to.
const FIELDS: [&str; 19] = [
    "process", "type", "f", "key", "value", "index", "time", "error", "node", "call", "return",
    "input", "output", "status", "found", "applied", "expected", "new", IGNORE,
];
const OUTCOMES: [&str; 5] = ["invoke", "ok", "fail", "info", "nil"];

/// A field that is renamed to this is dropped.
pub(super) const IGNORE: &str = "ignore";

/// Translates the names in a file to those of the models. The default changes nothing.
///
/// ```
/// use chaos_checker::history::{Renames, read_renamed};
///
/// let mut renames = Renames::standard();
/// renames.add("increment=add")?;
/// renames.add("by=value")?;
/// let text = r#"{"op":"increment","by":2,"call":10,"return":20}"#;
/// let (_, history) = read_renamed(text.as_bytes(), &renames)?;
/// assert_eq!(history.operations()[0].to_string(), "add 2");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, Default)]
pub struct Renames {
    fields: Vec<(String, String)>,
    outcomes: Vec<(String, String)>,
    operations: Vec<(String, String)>,
    standard: bool,
}

/// Why a rename is refused.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RenameError {
    /// It does not have two names.
    #[error("expected FROM=TO, such as `increment=add`, found `{0}`")]
    Syntax(String),
    /// The new name means nothing.
    #[error(
        "`{0}` is not an operation of a model (such as read, write or add), an outcome ({outcomes}) or a field ({fields})",
        outcomes = OUTCOMES.join(", "), fields = FIELDS.join(", ")
    )]
    Target(String),
    /// The name already has another meaning.
    #[error("`{0}` is renamed twice")]
    Twice(String),
}

impl Renames {
    /// Also reads the usual spellings of operations in events, such as `Put` and `set` for `put`.
    #[must_use]
    pub fn standard() -> Renames {
        Renames { standard: true, ..Renames::default() }
    }

    /// Adds `FROM=TO`. `TO` decides whether an operation, a field or an outcome is renamed.
    ///
    /// # Errors
    /// [`RenameError`] if the text has another form, `TO` is unknown, or `FROM` was renamed before.
    pub fn add(&mut self, rename: &str) -> Result<(), RenameError> {
        let names = rename.rsplit_once('=').map(|(from, to)| (bare(from), bare(to)));
        let Some((from, to)) = names.filter(|(from, to)| !from.is_empty() && !to.is_empty()) else {
            return Err(RenameError::Syntax(rename.to_owned()));
        };
        let list = match to {
            _ if FIELDS.contains(&to) => &mut self.fields,
            _ if OUTCOMES.contains(&to) => &mut self.outcomes,
            _ if is_operation(to) => &mut self.operations,
            _ => return Err(RenameError::Target(to.to_owned())),
        };
        if find(list, from).is_some_and(|before| before != to) {
            return Err(RenameError::Twice(from.to_owned()));
        }
        list.push((from.to_owned(), to.to_owned()));
        Ok(())
    }

    /// Suggests renames for the operations that no model has, if there are any.
    #[must_use]
    pub fn suggest(history: &History) -> Option<String> {
        let mut names = history.operations().iter().map(|operation| operation.f.as_str());
        let name = names.find(|name| !is_operation(name))?;
        Some(match vocabulary::increments(name) {
            true => format!("for a counter, add {}", flag(name, "add")),
            false => format!(
                "add {} with the model's name for it, such as read, write, add or enqueue",
                flag(name, "NAME")
            ),
        })
    }

    pub(super) fn field(&self, name: &str) -> Option<&str> {
        find(&self.fields, name)
    }

    pub(super) fn outcome<'a>(&'a self, word: &'a str) -> &'a str {
        find(&self.outcomes, word).unwrap_or(word)
    }

    /// The name of an operation in an event.
    pub(super) fn operation<'a>(&'a self, name: &'a str) -> Cow<'a, str> {
        match self.standard {
            true => self.standard_operation(name),
            false => find(&self.operations, name).unwrap_or(name).into(),
        }
    }

    pub(super) fn standard_operation<'a>(&'a self, name: &'a str) -> Cow<'a, str> {
        match find(&self.operations, name) {
            Some(renamed) => renamed.into(),
            None if is_operation(name) => name.into(),
            None => vocabulary::operation(name).map_or(name.into(), Cow::Owned),
        }
    }
}

/// The name without the colon of a keyword.
fn bare(name: &str) -> &str {
    name.trim().trim_start_matches(':')
}

fn find<'a>(list: &'a [(String, String)], name: &str) -> Option<&'a str> {
    let found = list.iter().find(|(from, _)| from.eq_ignore_ascii_case(bare(name)));
    found.map(|(_, to)| to.as_str())
}

/// The option that renames a name, quoted so that a shell takes the name as text.
pub(super) fn flag(from: &str, to: &str) -> String {
    let from = brief_word(from);
    match from.chars().all(|letter| letter.is_alphanumeric() || "-_.".contains(letter)) {
        true => format!("`--rename {from}={to}`"),
        false => format!("`--rename '{}={to}'`", from.replace('\'', r"'\''")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_new_name_decides_what_is_renamed() {
        let mut renames = Renames::default();
        for rename in [":put=add", "put=value", "Return=ok"] {
            renames.add(rename).unwrap();
        }
        assert_eq!((&*renames.operation("put"), renames.field("put")), ("add", Some("value")));
        assert_eq!((renames.outcome("return"), renames.field("return")), ("ok", None));
        assert_eq!(renames.add("put"), Err(RenameError::Syntax("put".into())));
        assert_eq!(renames.add("a=plus"), Err(RenameError::Target("plus".into())));
        assert_eq!(renames.add("put=write"), Err(RenameError::Twice("put".into())));
        assert_eq!(flag("a';b", "key"), r"`--rename 'a'\'';b=key'`");
    }
}
