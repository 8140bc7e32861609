//! Python's unittest, which has only text. It names passes and skips with `-v`, and failures always.

use super::Reader;
use super::events::TestEvent;
use super::results::Results;
use super::words::number;
use chaos_logs::stack_trace::{Frame, python_frame};
use chaos_plan::facts::notes::TestOutcome::{Passed, Skipped};

/// Python prints one of these between the tracebacks of chained exceptions.
const CHAINS: [&str; 2] = ["During handling of the above exception", "The above exception was"];

#[derive(Default)]
pub(super) struct Unittest {
    /// A docstring and output may come between a name and its result.
    pending: Option<String>,
    is_after_rule: bool,
    /// The test whose traceback follows.
    failed: Option<String>,
    is_in_stack: bool,
    /// The frame of that traceback that is in the test itself, or else its first. Deeper ones may be in a library.
    place: Option<Frame>,
    /// Whether that traceback follows the one of an exception that the test has handled.
    is_chained: bool,
    /// The number in `Ran 3 tests`, which counts skipped ones.
    ran: Option<usize>,
    /// Whether a line of progress has shown a pass. A skipped class or subtest counts as a skip, but not as a test.
    has_dots: bool,
}

/// Splits after `test_sum (tests.Cart.test_sum)`.
fn named(line: &str) -> Option<(&str, &str)> {
    let (method, class) = line.split_once(')')?.0.split_once(" (")?;
    let is_path = |it: &str| it.chars().all(|c| c.is_alphanumeric() || "._<>".contains(c));
    (is_path(method) && is_path(class)).then(|| line.split_at(method.len() + class.len() + 3))
}

/// The failures in `FAILED (failures=1, errors=2, expected failures=3)`.
fn failures(summary: &str) -> usize {
    let counts = summary.split(['(', ',']).filter_map(|part| part.trim().split_once('='));
    let failed =
        counts.filter(|(label, _)| ["failures", "errors", "unexpected successes"].contains(label));
    failed.filter_map(|(_, count)| number(count)).fold(0, usize::saturating_add)
}

impl Reader for Unittest {
    fn line(&mut self, line: &str, _: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        let is_rule = line.len() == 70 && line.bytes().all(|it| it == b'=');
        self.has_dots |=
            line.contains('.') && line.contains('s') && line.chars().all(|c| ".sx".contains(c));
        if std::mem::replace(&mut self.is_after_rule, is_rule) {
            let (word, rest) = line.split_once(": ")?;
            ["FAIL", "ERROR", "UNEXPECTED SUCCESS"].contains(&word).then_some(())?;
            let (name, _) = named(rest)?;
            // `setUpClass` or `setUpModule`, without which their tests do not run.
            if name.starts_with("setUp") {
                events.push(TestEvent::StoppedEarly);
            }
            events.push(TestEvent::failed(name));
            (self.failed, self.is_in_stack) = (Some(name.to_owned()), false);
        } else if let Some(rest) = line.strip_prefix("Ran ")
            && (rest.contains(" tests in ") || rest.contains(" test in "))
        {
            self.ran = number(rest);
        } else if let Some(ran) =
            self.ran.take_if(|_| ["OK", "FAILED", "NO TESTS"].iter().any(|it| line.starts_with(it)))
        {
            let skipped = line.split_once("skipped=").and_then(|it| number(it.1)).unwrap_or(0);
            events.push(TestEvent::Summary {
                executed: if self.has_dots { ran } else { ran.saturating_sub(skipped) },
                skipped,
            });
            events.extend([TestEvent::CountedFailures(failures(line)), TestEvent::Idle]);
            *self = Unittest::default();
        } else if let Some(test) = &self.failed {
            // A group of exceptions has a margin.
            let line = line.trim_prefix("  | ");
            if let Some(frame) = python_frame(line)
                && (self.place.is_none() || test.split(' ').next() == Some(frame.function()))
            {
                self.place = Some(frame);
            }
            if std::mem::replace(&mut self.is_in_stack, line.starts_with("  ")) && !self.is_in_stack
            {
                let place = self.place.take().map_or_default(|place| format!("{place}: "));
                let event = match std::mem::take(&mut self.is_chained) {
                    true => TestEvent::revised,
                    false => TestEvent::message,
                };
                events.push(event(test, &format!("{place}{line}")));
            }
            self.is_chained |= CHAINS.iter().any(|start| line.starts_with(start));
        } else {
            self.progress(line, events)?;
        }
        Some(())
    }
}

impl Unittest {
    fn progress(&mut self, line: &str, events: &mut Vec<TestEvent>) -> Option<()> {
        if let Some((name, rest)) = named(line)
            && (name.starts_with("test") || name.starts_with("setUp"))
            && (rest.is_empty() || rest.starts_with(" ..."))
        {
            events.push(TestEvent::Idle);
            events.push(TestEvent::Started(name.to_owned()));
            self.pending = Some(name.to_owned());
        }
        let name = self.pending.as_ref()?;
        let after = line.rsplit_once(" ...").map(|it| it.1.trim());
        if after.is_some() {
            events.push(TestEvent::Banner);
        }
        // A test may print `FAIL` or `ERROR`, so only its traceback makes it a failure.
        let outcome = match after.unwrap_or(line) {
            "ok" | "expected failure" => Passed,
            word if word.starts_with("skipped ") && !line.starts_with(' ') => Skipped,
            _ => return None,
        };
        events.push(TestEvent::finished(name, outcome, None));
        self.pending = None;
        Some(())
    }
}
