//! The epilogue of a Mocha that has not loaded the reporter.

use super::Reader;
use super::results::{Results, brief, number};

#[derive(Default)]
pub(super) struct Mocha {
    /// The number of failures that are yet to be listed.
    failing: usize,
    /// It has a line for each suite, and ends in a colon.
    title: Option<String>,
    failed: Option<String>,
}

impl Reader for Mocha {
    fn line(&mut self, line: &str, results: &mut Results) -> Option<()> {
        if line.starts_with("Error: No test files found") {
            results.found_nothing();
        }
        let text = line.strip_prefix("  ")?;
        match number(text).zip(text.split_once(' ')) {
            Some((passed, (_, rest))) if rest.starts_with("passing (") => results.close(passed, 0),
            _ if !results.is_identified => {}
            Some((skipped, (_, "pending"))) => results.close(0, skipped),
            Some((failing, (_, "failing"))) => self.failing = failing,
            Some((_, (index, title))) if index.ends_with(')') && self.failing > 0 => {
                (self.failing, self.title) = (self.failing - 1, Some(title.to_owned()));
            }
            _ if let Some(title) = &mut self.title => {
                *title = format!("{} > {}", brief(title), text.trim());
            }
            _ => results.explain(&self.failed.take()?, text),
        }
        let title = self.title.take_if(|it| it.ends_with(':'))?;
        self.failed = Some(results.fail(title.strip_suffix(':')?));
        Some(())
    }
}
