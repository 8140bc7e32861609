//! The Test Anything Protocol, which a version line or a plan identifies.

use super::Reader;
use super::events::{Evidence, TestEvent};
use super::node::is_file;
use super::results::Results;
use super::scope::{Namesakes, Outline};
use super::words::number;
use chaos_plan::facts::notes::TestOutcome::{Failed, Passed, Skipped};

#[derive(Default)]
pub(super) struct Tap {
    /// The test whose diagnostics follow.
    failed: Option<String>,
    /// Whether its message is on the next line.
    is_block: bool,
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
        } else if let Some(rest) = text.strip_prefix("not ").unwrap_or(text).strip_prefix("ok")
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
            (self.failed, self.is_block) = ((outcome == Failed).then(|| name.to_owned()), false);
        } else if line == "Result: NOTESTS" {
            events.push(TestEvent::END);
        } else if let Some(passed) = line.strip_prefix("# pass ") {
            if number(passed.trim())? > std::mem::take(&mut self.empty_files) {
                events.push(TestEvent::Implied(Evidence::SomeRan));
            }
        } else if self.is_block {
            events.push(TestEvent::message(self.failed.as_ref()?, text));
        } else if let ("error" | "message", message) = text.split_once(": ")? {
            self.is_block = message.starts_with(['|', '>']);
            events.push(TestEvent::message(
                self.failed.as_ref().filter(|_| !self.is_block)?,
                message.trim_matches(['\'', '"']),
            ));
        }
        Some(())
    }
}

impl Tap {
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
