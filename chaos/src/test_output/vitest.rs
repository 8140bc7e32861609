//! The text of a Vitest that has not loaded the reporter.

use super::Reader;
use super::results::{Results, count, number};

#[derive(Default)]
pub(super) struct Vitest {
    is_listing: bool,
    /// The first of the tests that share the following message.
    failed: Option<String>,
}

impl Reader for Vitest {
    fn line(&mut self, line: &str, results: &mut Results) -> Option<()> {
        if line.strip_prefix(" RUN  v").and_then(number).is_some() {
            *self = Vitest::default();
            results.open();
        }
        results.is_open.then_some(())?;
        self.is_listing |= line.contains("⎯ Failed ");
        if line.starts_with("No test files found") {
            results.close(0, 0);
            results.has_found_nothing |= !line.ends_with("code 0");
        } else if line.starts_with("      Tests  ") {
            results.close(
                count(line, &["passed", "failed", "expected"]),
                count(line, &["skipped", "todo"]),
            );
        } else if let Some(name) = line.strip_prefix(" FAIL  ").filter(|_| self.is_listing) {
            self.failed.get_or_insert(results.fail(name));
        } else {
            results.explain(&self.failed.take()?, line);
        }
        Some(())
    }
}
