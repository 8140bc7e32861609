//! The promises that a server gives in the lines of its log.

use chaos::crash_reports::matching_form;
use chaos_node::{Observation, Promise};
use regex_lite::Regex;
use std::collections::BTreeMap;

/// Patterns of lines, each with the text of a promise that has places for its groups.
#[derive(Debug)]
pub(super) struct Promises(Vec<(Regex, String)>);

impl Promises {
    pub(super) fn read(written: &BTreeMap<String, String>) -> Result<Promises, String> {
        let rule = |(line, promise): (&String, &String)| match Regex::new(line) {
            Ok(line) if promise.contains('=') => Ok((line, promise.clone())),
            Ok(_) => Err(format!(
                "expected a promise such as `term >= $1` or `vote in $1 = $2`, found `{promise}`"
            )),
            Err(error) => Err(format!("`{line}` is not a regular expression: {error}")),
        };
        written.iter().map(rule).collect::<Result<_, _>>().map(Promises)
    }

    pub(super) fn of(&self, line: &str) -> impl Iterator<Item = Observation> {
        self.0.iter().filter_map(move |(pattern, promise)| {
            let mut text = String::new();
            pattern.captures(&matching_form(pattern, line)?)?.expand(promise, &mut text);
            Some(Observation::Note { topic: Promise::TOPIC.to_owned(), text })
        })
    }
}
