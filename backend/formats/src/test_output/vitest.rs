//! The text of a Vitest that has not loaded the reporter.

use super::Reader;
use super::events::TestEvent;
use super::results::Results;
use super::words::{count, number};

#[derive(Default)]
pub(super) struct Vitest {
    is_listing: bool,
    /// The first of the tests that share the following message.
    failed: Option<String>,
}

impl Reader for Vitest {
    fn line(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        if line.strip_prefix(" RUN  v").and_then(number).is_some() {
            *self = Vitest::default();
            events.push(TestEvent::Banner);
        }
        known.is_open().then_some(())?;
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
        } else if let Some(name) = line.strip_prefix(" FAIL  ").filter(|_| self.is_listing) {
            events.push(TestEvent::failed(name));
            self.failed.get_or_insert_with(|| name.to_owned());
        } else {
            events.push(TestEvent::message(&self.failed.take()?, line));
        }
        Some(())
    }
}
