//! The summaries of `pytest -r`, for a pytest that has not loaded the reporter.

use super::Reader;
use super::events::TestEvent;
use super::results::Results;
use super::words::{count, number, outcome};
use chaos_plan::facts::notes::TestOutcome::Skipped;

#[derive(Default)]
pub(super) struct Pytest {
    is_listing: bool,
}

impl Reader for Pytest {
    fn line(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        let title = line.trim_matches(['=', ' ']);
        if matches!(title, "test session starts" | "short test summary info") {
            self.is_listing = title.starts_with("short");
            events.push(TestEvent::Banner);
        } else if line.starts_with("!!!")
            && ["stopping after ", "Interrupt", "Exit: "].iter().any(|sign| line.contains(sign))
        {
            events.push(TestEvent::StoppedEarly);
        } else if let Some((totals, time)) = title.rsplit_once(" in ")
            && number(time).is_some()
            && (number(totals).is_some() || totals.starts_with("no tests "))
        {
            let executed = count(totals, &["passed", "failed", "xfailed", "xpassed"]);
            let is_idle = totals == "no tests ran"
                || totals.ends_with(" collected")
                || count(totals, &["skipped", "deselected"]) > 0;
            if known.is_open() || executed > 0 || is_idle {
                events.push(TestEvent::Summary { executed, skipped: count(totals, &["skipped"]) });
                let failed = count(totals, &["failed", "error", "errors"]);
                events.push(TestEvent::CountedFailures(failed));
                self.is_listing = false;
            }
        }
        let (word, rest) = line.split_once(' ').filter(|_| self.is_listing)?;
        // `SUBFAILED[name] (i=1) t.py::a - message`. The summary counts it besides its test.
        if word.starts_with("SUBFAILED") {
            let start = rest[..rest.find(".py::")?].rfind(' ').map_or(0, |space| space + 1);
            let (name, message) = rest[start..].split_once(" - ").unwrap_or((&rest[start..], ""));
            events.extend([TestEvent::failed(name), TestEvent::message(name, message)]);
            return Some(());
        }
        let word = if word == "ERROR" { "FAILED" } else { word };
        let outcome = outcome(word, ["PASSED", "FAILED", "SKIPPED"])?;
        let (name, message) = match outcome {
            // `[1] test_a.py:8: reason`. Its location stands for its name.
            Skipped => (rest.split_once("] ")?.1, ""),
            _ => rest.split_once(" - ").unwrap_or((rest, "")),
        };
        events.push(TestEvent::finished(name, outcome, None));
        events.push(TestEvent::message(name, message));
        Some(())
    }
}
