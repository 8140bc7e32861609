//! cargo-nextest's status lines. Unlike its JUnit XML, they need no configuration and survive a timeout.

use super::Reader;
use super::events::TestEvent;
use super::libtest::Panics;
use super::results::Results;
use super::words::count;
use chaos_plan::facts::notes::TestOutcome::{Failed, Passed, Skipped};

#[derive(Default)]
pub(super) struct Nextest {
    /// The test whose output follows.
    failed: Option<String>,
    panics: Panics,
}

impl Reader for Nextest {
    fn line(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        if line.starts_with("    Starting ") && line.contains(" across ") && line.contains(" binar")
        {
            events.push(TestEvent::Banner);
        }
        known.is_open().then_some(())?;
        if self.status(line, events).is_none() {
            let (test, line) = (self.failed.as_ref()?, line.trim_start());
            match self.panics.line(line) {
                Some((_, message)) => events.push(TestEvent::revised(test, message)),
                None if line.starts_with("Error: ") || line.starts_with("(test ") => {
                    events.push(TestEvent::message(test, line));
                }
                None => {}
            }
        }
        Some(())
    }
}

impl Nextest {
    /// `  TRY 2 PASS [   0.004s] (1/3) crate tests::name`, with the status in 12 columns.
    fn status(&mut self, line: &str, events: &mut Vec<TestEvent>) -> Option<()> {
        let (status, rest) = line.split_once(" [").filter(|it| it.0.len() == 12)?;
        let (time, rest) = rest.split_once("] ")?;
        let name =
            rest.strip_prefix('(').and_then(|it| it.split_once(") ")).map_or(rest, |it| it.1);
        let outcome = match status.rsplit(' ').next()? {
            "Summary" => {
                // `1/4 tests run`
                if rest.split(' ').next()?.contains('/') {
                    events.push(TestEvent::StoppedEarly);
                }
                events.extend([
                    TestEvent::CountedFailures(count(rest, &["failed"])),
                    TestEvent::Idle,
                ]);
                events.push(TestEvent::Summary {
                    executed: count(rest, &["passed", "failed"]),
                    skipped: count(rest, &["skipped"]),
                });
                return Some(());
            }
            "START" | "SLOW" => {
                events.push(TestEvent::Started(name.to_owned()));
                return Some(());
            }
            "PASS" | "LEAK" => Passed,
            "SKIP" => Skipped,
            "TIMEOUT" | "TMT" | "ABORT" | "ABRT" | "SEGV" => Failed,
            word if word.starts_with("SIG") || word.contains("FAIL") => Failed,
            _ => return None,
        };
        events.push(TestEvent::finished(name, outcome, time.trim().parse().ok()));
        (self.failed, self.panics) =
            ((outcome == Failed).then(|| name.to_owned()), Panics::default());
        if status.contains("TRY ") {
            events.push(TestEvent::Retried { name: name.to_owned(), outcome });
        }
        Some(())
    }
}
