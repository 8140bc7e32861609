//! The text of a Jest that has not loaded the reporter.

use super::Reader;
use super::events::TestEvent;
use super::javascript::Thrown;
use super::results::Results;
use super::words::count;

#[derive(Default)]
pub(super) struct Jest {
    /// The file whose failures follow.
    file: Option<String>,
    failed: Option<Thrown>,
}

impl Reader for Jest {
    fn line(&mut self, line: &str, _: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        if let Some(totals) = line.strip_prefix("Tests:  ").filter(|it| it.ends_with(" total")) {
            events.push(TestEvent::Summary {
                executed: count(totals, &["passed", "failed"]),
                skipped: count(totals, &["skipped", "todo"]),
            });
            events.push(TestEvent::CountedFailures(count(totals, &["failed"])));
            *self = Jest::default();
        } else if let Some(files) = line.strip_prefix("Test Suites: ") {
            // `1 failed, 1 of 3 total`
            if count(files, &["passed", "failed", "skipped"]) < count(files, &["total"]) {
                events.push(TestEvent::StoppedEarly);
            }
        } else if line.starts_with("No tests found, exiting with code ") {
            let is_error = !line.ends_with("code 0");
            events.push(if is_error { TestEvent::FoundNothing } else { TestEvent::END });
        } else if let Some((word @ ("PASS" | "FAIL"), file)) = line.trim_start().split_once(' ') {
            self.failed = None;
            self.file = file
                .trim()
                .trim_start_matches("./")
                .split(" (")
                .next()
                .filter(|_| word == "FAIL")
                .map(str::to_owned);
        } else if let Some(name) = line.strip_prefix("  ● ").filter(|it| *it != "Console") {
            let name = format!("{} > {}", self.file.as_ref()?, name.replace(" › ", " > "));
            events.push(TestEvent::failed(&name));
            self.failed = Some(Thrown::by(&name));
        } else {
            events.push(self.failed.as_mut()?.line(line)?);
        }
        Some(())
    }
}
