//! The epilogue of a Mocha that has not loaded the reporter.

use super::Reader;
use super::events::TestEvent;
use super::javascript::Thrown;
use super::results::Results;
use super::scope::{Namesakes, Scope};
use super::words::{brief, number};

#[derive(Default)]
pub(super) struct Mocha {
    /// The number of failures that are yet to be listed.
    failing: usize,
    /// It has a line for each suite, and ends in a colon.
    title: Option<String>,
    failed: Option<Thrown>,
    /// The epilogue does not say which file a test is in.
    namesakes: Namesakes,
}

impl Reader for Mocha {
    fn line(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        if line.starts_with("Error: No test files found") {
            events.push(TestEvent::FoundNothing);
        }
        let text = line.strip_prefix("  ")?;
        match number(text).zip(text.split_once(' ')) {
            Some((passed, (_, rest))) if rest.starts_with("passing (") => {
                (self.failed, self.namesakes) = (None, Namesakes::default());
                events.push(TestEvent::Summary { executed: passed, skipped: 0 });
            }
            _ if !known.is_identified() => {}
            Some((skipped, (_, "pending"))) => {
                events.push(TestEvent::Summary { executed: 0, skipped });
            }
            Some((failing, (_, "failing"))) => {
                self.failing = failing;
                events.push(TestEvent::CountedFailures(failing));
            }
            Some((_, (index, title))) if index.ends_with(')') && self.failing > 0 => {
                (self.failing, self.title) = (self.failing - 1, Some(title.to_owned()));
            }
            _ if let Some(title) = &mut self.title => {
                *title = format!("{} > {}", brief(title), text.trim());
            }
            _ => events.push(self.failed.as_mut()?.line(line)?),
        }
        let title = self.title.take_if(|it| it.ends_with(':'))?;
        let name = title.strip_suffix(':')?;
        // A failed hook cancels the rest of its suite.
        if ["before all", "before each", "after each"]
            .iter()
            .any(|hook| name.contains(&format!("\"{hook}\" hook")))
        {
            events.push(TestEvent::StoppedEarly);
        }
        events.push(TestEvent::Entered(self.namesakes.number(Scope::default(), name)));
        events.push(TestEvent::failed(name));
        self.failed = Some(Thrown::by(name));
        Some(())
    }
}
