//! The key `invariants`: the user's own rules.

use regex_lite::Regex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A rule of your own, with either `never_logged` or `check`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Invariant {
    /// Its name in reports.
    pub name: String,
    /// A regular expression that no log line of any node may match.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub never_logged: Option<String>,
    /// A command that gets the history as JSON Lines on standard input after each run. Exit code 1 and a message
    /// are a violation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<String>,
}

impl Invariant {
    /// # Errors
    /// If the invariant is incomplete or malformed, or if an earlier invariant has the same name.
    pub fn validate<'a>(
        &self,
        mut earlier: impl Iterator<Item = &'a Invariant>,
    ) -> Result<(), String> {
        let name = &self.name;
        if name.trim().is_empty() {
            return Err("the `name` of an invariant is empty".to_owned());
        } else if earlier.any(|other| other.name == *name) {
            return Err(format!("two invariants are called `{name}`"));
        }
        match (&self.never_logged, &self.check) {
            (Some(pattern), None) => match Regex::new(pattern) {
                Ok(regex) if regex.is_match("") && regex.is_match("x") => Err(format!(
                    "`{pattern}` matches every line: name the text that must not be logged"
                )),
                Ok(_) => Ok(()),
                Err(error) => Err(format!("`{pattern}` is not a regular expression: {error}")),
            },
            (None, Some(command)) if !command.trim().is_empty() => Ok(()),
            _ => Err(format!("the invariant `{name}` needs either `never_logged` or `check`")),
        }
    }
}
