//! The text of a Vitest that has not loaded the reporter.

use super::Reader;
use super::events::TestEvent;
use super::javascript::Thrown;
use super::results::Results;
use super::words::{count, number};

#[derive(Default)]
pub(super) struct Vitest {
    is_listing: bool,
    /// The first of the tests that share the following error.
    failed: Option<Thrown>,
    /// Whether the last line named a failed test.
    is_after_name: bool,
}

impl Reader for Vitest {
    fn line(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        if line.strip_prefix(" RUN  v").and_then(number).is_some() {
            *self = Vitest::default();
            events.push(TestEvent::Banner);
        }
        // Unhandled errors fail the command, but no test. Their count follows that of the tests.
        if let Some(errors) = line.strip_prefix("     Errors  ").filter(|_| known.is_identified()) {
            events.push(TestEvent::CountedFailures(number(errors)?));
        }
        known.is_open().then_some(())?;
        let is_after_name = std::mem::take(&mut self.is_after_name);
        self.is_listing |= line.contains("⎯ Failed ");
        // `1 failed | 1 passed (3)`
        if (line.starts_with(" Test Files  ") || line.starts_with("      Tests  "))
            && let Some((counts, total)) = line.rsplit_once('(')
            && Some(count(counts, &["passed", "failed", "expected", "skipped", "todo"]))
                < number(total)
        {
            events.push(TestEvent::StoppedEarly);
        }
        if line.starts_with("No test files found") {
            let is_error = !line.ends_with("code 0");
            events.push(if is_error { TestEvent::FoundNothing } else { TestEvent::END });
        } else if line.starts_with("      Tests  ") {
            events.push(TestEvent::Summary {
                executed: count(line, &["passed", "failed", "expected"]),
                skipped: count(line, &["skipped", "todo"]),
            });
            events.push(TestEvent::CountedFailures(count(line, &["failed"])));
        } else if let Some(name) = line.strip_prefix(" FAIL  ").filter(|_| self.is_listing) {
            events.push(TestEvent::failed(name));
            self.is_after_name = true;
            if !is_after_name {
                self.failed = Some(Thrown::by(name));
            }
        } else if line.starts_with('⎯') {
            self.failed = None;
        } else {
            events.push(self.failed.as_mut()?.line(line)?);
        }
        Some(())
    }
}
