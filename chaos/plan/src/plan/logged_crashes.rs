//! The key `logged_crashes`: what a crash report in the log of a running node means.

use regex_lite::Regex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Whether a crash in the log of a node that keeps running fails the run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected true, false, or `allow` with a list of regular expressions"
)]
#[schemars(inline)]
pub enum LoggedCrashes {
    Fail(bool),
    Except {
        /// Regular expressions. A crash or an exception is ignored if one matches its first line, its message or
        /// a line of its stack trace.
        allow: Vec<String>,
    },
}

impl Default for LoggedCrashes {
    fn default() -> LoggedCrashes {
        LoggedCrashes::Fail(true)
    }
}

impl LoggedCrashes {
    /// Whether a logged crash fails the run, unless a pattern in `allow` matches the crash.
    pub fn fail(&self) -> bool {
        *self != LoggedCrashes::Fail(false)
    }

    /// The compiled patterns of `allow`.
    ///
    /// # Errors
    /// If a pattern is not a valid regular expression.
    pub fn allowed(&self) -> Result<Vec<Regex>, String> {
        let LoggedCrashes::Except { allow } = self else { return Ok(Vec::new()) };
        let compile = |pattern: &String| {
            Regex::new(pattern)
                .map_err(|error| format!("`{pattern}` is not a regular expression: {error}"))
        };
        allow.iter().map(compile).collect()
    }
}
