//! The text of JUnit 4's `JUnitCore` and of the console launcher of JUnit 5, and the signs of Maven and Gradle.

use super::Reader;
use super::events::TestEvent;
use super::results::Results;
use super::words::{count, number};

#[derive(Default)]
pub(super) struct Junit {
    /// The letters `I` in the progress of JUnit 4.
    ignored: usize,
    is_listing: bool,
    failed: Option<String>,
}

impl Reader for Junit {
    fn line(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        if line.starts_with("JUnit version ") {
            *self = Junit::default();
            events.push(TestEvent::Banner);
        } else if known.is_open() {
            self.core(line, events)?;
        } else if line.ends_with(" T E S T S")
            || line.starts_with("> Task :")
            || line.starts_with("BUILD ")
        {
            events.push(TestEvent::WritesReports);
            // Gradle does not repeat tests that have passed.
            if line.ends_with(":test UP-TO-DATE") || line.ends_with(":test NO-SOURCE") {
                events.push(TestEvent::END);
            }
        } else if line.starts_with("[INFO] --- ") && line.contains("surefire") {
            events.push(TestEvent::WritesReports);
            events.push(TestEvent::END);
        } else if line.starts_with("> No tests found for given includes")
            || (line.starts_with("[ERROR] Failed to execute goal") && line.contains(": No tests "))
        {
            events.push(TestEvent::FoundNothing);
        } else if number(line).is_some() && line.contains(" completed, ") && line.contains(" test")
        {
            // Gradle's `3 tests completed, 1 failed`.
            events.push(TestEvent::CountedFailures(count(line, &["failed"])));
        } else if let Some((_, totals)) = line.split_once("Tests run: ") {
            // Surefire's. Those of single classes go on with a time.
            let skipped = totals.split_once("Skipped: ")?.1.parse().unwrap_or(0);
            events.push(TestEvent::WritesReports);
            (!totals.contains("Time")).then_some(())?;
            events.push(failures(totals));
            events.push(TestEvent::Summary {
                executed: number(totals)?.saturating_sub(skipped),
                skipped,
            });
        } else {
            self.console(line, events)?;
        }
        Some(())
    }
}

/// The failures in `3, Failures: 1, Errors: 1`.
fn failures(totals: &str) -> TestEvent {
    let after = |label| number(totals.split_once(label)?.1);
    let counts = ["Failures: ", "Errors: "].into_iter().filter_map(after);
    TestEvent::CountedFailures(counts.fold(0, usize::saturating_add))
}

impl Junit {
    fn core(&mut self, line: &str, events: &mut Vec<TestEvent>) -> Option<()> {
        if let Some(ran) = line.strip_prefix("OK (").or_else(|| line.strip_prefix("Tests run: ")) {
            events.push(failures(ran));
            events.push(TestEvent::Summary {
                executed: number(ran)?,
                skipped: std::mem::take(self).ignored,
            });
        } else if let Some(test) = self.failed.take() {
            if line.starts_with("java.lang.Exception: No tests found matching") {
                events.push(TestEvent::FoundNothing);
            } else {
                events.push(TestEvent::failed(&test));
                events.push(TestEvent::message(&test, line));
            }
        } else if self.is_listing {
            let (_, name) = line.split_once(") ").filter(|it| it.0.parse::<u64>().is_ok())?;
            self.failed = Some(name.to_owned());
        } else if line.chars().all(|c| ".EI".contains(c)) {
            self.ignored += line.matches('I').count();
        } else {
            self.is_listing = line.starts_with("There w") && line.contains(" failure");
        }
        Some(())
    }

    fn console(&mut self, line: &str, events: &mut Vec<TestEvent>) -> Option<()> {
        if let Some(total) = line.strip_prefix("[ ").and_then(|it| it.strip_suffix(" ]")) {
            match total.trim().split_once(" tests ")? {
                (count, word @ ("successful" | "failed")) => {
                    let executed = number(count)?;
                    events.push(TestEvent::Summary { executed, skipped: 0 });
                    events
                        .extend((word == "failed").then_some(TestEvent::CountedFailures(executed)));
                }
                (count, "skipped" | "aborted") => {
                    events.push(TestEvent::Summary { executed: 0, skipped: number(count)? });
                }
                _ => self.is_listing = false,
            }
        } else if line.starts_with("Failures (") {
            self.is_listing = true;
        } else if let Some(path) = line.strip_prefix("  JUnit ").filter(|_| self.is_listing) {
            let name = path.split_once(':')?.1;
            events.push(TestEvent::failed(name));
            self.failed = Some(name.to_owned());
        } else {
            events.push(TestEvent::message(self.failed.as_ref()?, line.strip_prefix("    => ")?));
        }
        Some(())
    }
}
