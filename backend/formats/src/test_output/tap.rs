//! The Test Anything Protocol, which a version line or a plan identifies.

use super::Reader;
use super::events::{Evidence, TestEvent};
use super::javascript::Thrown;
use super::node::is_file;
use super::results::Results;
use super::scope::{Namesakes, Outline};
use super::words::number;
use chaos_plan::facts::notes::TestOutcome::{Failed, Passed, Skipped};

/// The fields of YAML diagnostics that explain a failure.
#[derive(Clone, Copy)]
enum Field {
    Message,
    Stack,
}

#[derive(Default)]
pub(super) struct Tap {
    /// The test whose diagnostics follow.
    failed: Option<Thrown>,
    /// The field of those diagnostics whose value is on the following lines, with the indentation of its key.
    block: Option<(Field, usize)>,
    /// The indentation of the last test point. One with less sums up subtests.
    depth: usize,
    /// The test points that the plan has announced and that have not come yet. None before a plan.
    due: Option<u64>,
    /// The test points before a plan.
    seen: u64,
    /// Those that were due when an earlier stream ended.
    lost: u64,
    /// Whether `1..0` came since the last test point. Node.js then reports the file itself as a pass.
    is_after_empty_plan: bool,
    /// Such files since the last total.
    empty_files: usize,
    outline: Outline,
    namesakes: Namesakes,
}

impl Reader for Tap {
    fn line(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        let text = line.trim_start();
        if line.starts_with("TAP version ") {
            self.namesakes = Namesakes::default();
            self.expect(None, events);
            events.push(TestEvent::Banner);
        } else if let Some(plan) = line.strip_prefix("1..") {
            let planned: u64 = plan.split(" #").next()?.parse().ok()?;
            self.is_after_empty_plan = planned == 0;
            if planned > 0 || self.seen == 0 {
                self.expect(Some(planned.saturating_sub(self.seen)), events);
            }
            events.push(TestEvent::END);
        } else if let Some(name) = text.strip_prefix("# Subtest: ") {
            self.outline.heading(line.len() - text.len(), name);
        } else if let Some(reason) = text.strip_prefix("Bail out!") {
            events.extend([TestEvent::StoppedEarly, TestEvent::failed("Bail out!")]);
            events.push(TestEvent::message("Bail out!", reason));
        } else if let Some(rest) = text.trim_prefix("not ").strip_prefix("ok")
            && (rest.is_empty() || rest.starts_with(' '))
        {
            let (rest, directive) = rest.split_once(" # ").unwrap_or((rest, ""));
            let name =
                rest.trim_start().trim_start_matches(|c: char| c.is_ascii_digit()).trim_start();
            // After a stream, `prove -v` prints `ok` for the whole file.
            let is_expected = known.is_identified() && self.due != Some(0);
            (is_expected || number(rest.trim_start()).is_some()).then_some(())?;
            match &mut self.due {
                _ if line != text => {}
                Some(due @ 1..) => *due -= 1,
                _ => (self.due, self.seen) = (None, self.seen + 1),
            }
            let name = if name.is_empty() {
                &format!("test{rest}")
            } else {
                name.trim_start_matches("- ")
            };
            let outcome = match directive.get(..4).map(str::to_ascii_uppercase).as_deref() {
                Some("SKIP" | "TODO") => Skipped,
                _ if text.starts_with("not ") => Failed,
                _ => Passed,
            };
            let is_suite = std::mem::replace(&mut self.depth, line.len() - text.len()) > self.depth;
            self.enter(name, events);
            if std::mem::take(&mut self.is_after_empty_plan) && outcome == Passed && is_file(name) {
                self.empty_files += 1;
            } else if !is_suite || outcome == Failed {
                events.push(TestEvent::finished(name, outcome, None));
            }
            self.account(events);
            (self.failed, self.block) = ((outcome == Failed).then(|| Thrown::by(name)), None);
        } else if line == "Result: NOTESTS" {
            events.push(TestEvent::END);
        } else if let Some(passed) = line.strip_prefix("# pass ") {
            if number(passed.trim())? > std::mem::take(&mut self.empty_files) {
                events.push(TestEvent::Implied(Evidence::SomeRan));
            }
        } else if let Some(failed) = line.strip_prefix("# fail ") {
            events.push(TestEvent::CountedFailures(number(failed.trim())?));
        } else {
            events.push(self.diagnostic(line)?);
        }
        Some(())
    }
}

impl Tap {
    fn diagnostic(&mut self, line: &str) -> Option<TestEvent> {
        let (thrown, text) = (self.failed.as_mut()?, line.trim_start());
        let indent = line.len() - text.len();
        let (field, value) = match self.block {
            Some((field, outer)) if indent > outer || text.is_empty() => (field, text),
            _ => {
                self.block = None;
                let (field, value) = match text.split_once(": ")? {
                    ("error" | "message", value) => (Field::Message, value),
                    ("stack" | "at", value) => (Field::Stack, value),
                    _ => return None,
                };
                if value.starts_with(['|', '>']) {
                    self.block = Some((field, indent));
                    return None;
                }
                (field, value.trim_matches(['\'', '"']))
            }
        };
        match field {
            Field::Message => thrown.line(&format!(" {value}")),
            // Some stacks repeat the message, and some lack the word `at`.
            Field::Stack => thrown.call(value.trim_start_matches("at ")),
        }
    }

    /// Test points without a heading are often assertions, which share names and vary in number.
    fn enter(&mut self, name: &str, events: &mut Vec<TestEvent>) {
        let is_subtest = self.outline.has_heading(self.depth);
        let mut scope = self.outline.result(self.depth);
        if is_subtest {
            scope = self.namesakes.number(scope, name);
        }
        events.push(TestEvent::Entered(scope));
    }

    /// Begins a stream, or reads its plan.
    fn expect(&mut self, due: Option<u64>, events: &mut Vec<TestEvent>) {
        self.lost = self.lost.saturating_add(self.due.unwrap_or(0));
        (self.due, self.seen) = (due, 0);
        self.account(events);
    }

    fn account(&self, events: &mut Vec<TestEvent>) {
        let missing = self.lost.saturating_add(self.due.unwrap_or(0));
        events.push(TestEvent::Outstanding(missing));
    }
}
