//! The epilogue of Newman, which runs Postman collections. A request counts as a test.

use super::Reader;
use super::events::TestEvent;
use super::results::Results;
use super::words::{brief, number};

#[derive(Default)]
pub(super) struct Newman {
    /// Whether the first row of its table was seen.
    has_table: bool,
    /// The message of a failure so far, and whether it is complete. The name of its request comes last.
    failure: Option<(String, bool)>,
}

impl Reader for Newman {
    fn line(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        let text = line.trim();
        // `--disable-unicode` has the second.
        if let Some(row) = text.strip_prefix(['│', '|']) {
            let (label, rest) = row.split_once(['│', '|'])?;
            if self.has_table && ["requests", "assertions"].contains(&label.trim()) {
                let failed =
                    rest.split(['│', '|']).nth(1).and_then(|cell| number(cell.trim_start()));
                events.extend(failed.map(TestEvent::CountedFailures));
            }
            match (label.trim(), number(rest.trim_start())?) {
                ("iterations", _) => self.has_table = true,
                ("requests", executed) if self.has_table => {
                    events.push(TestEvent::Summary { executed, skipped: 0 });
                }
                _ => {}
            }
            return Some(());
        }
        known.is_identified().then_some(())?;
        if let Some((index, error)) = text.split_once(".  ")
            && index.bytes().all(|it| it.is_ascii_digit())
        {
            self.failure = Some((brief(&error.trim().replacen("  ", ": ", 1)), false));
        } else if let Some(name) = text.strip_prefix("inside \"") {
            let ((message, _), name) = (self.failure.take()?, name.trim_end_matches('"'));
            events.push(TestEvent::failed(name));
            events.push(TestEvent::message(name, &message));
        } else if let Some((message, is_complete)) = &mut self.failure {
            *is_complete |= text == "^" || text.starts_with("at ");
            if !*is_complete {
                *message = brief(&format!("{message}: {text}"));
            }
        }
        Some(())
    }
}
