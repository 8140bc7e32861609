//! The `spec` reporter of `node --test`. Before version 23, Node.js prints TAP into a pipe instead.
//!
//! Node.js reports a file in which no test was selected as one passing test, with the name of the file.

use super::Reader;
use super::events::TestEvent;
use super::javascript::Thrown;
use super::results::{MOST_RUNNING, Results};
use super::scope::{Namesakes, Outline, Scope};
use super::words::{before_time, number};
use chaos_logs::stack_trace::{Frame, javascript_frame};
use chaos_plan::facts::notes::TestOutcome::{Passed, Skipped};

/// Follows the result of a test with `expectFailure`. That result is already inverted.
const EXPECTED_FAILURE: &str = " # EXPECTED FAILURE";

#[derive(Default)]
pub(super) struct Node {
    /// The check marks since the last summary that stand for files.
    files: usize,
    /// The last heading of a top-level suite, which may be named after a file too.
    suite: String,
    is_listing: bool,
    /// Where the next test of the final list is defined.
    definition: Option<Frame>,
    failed: Option<Thrown>,
    /// The suites and tests since the last summary that have failed and have subtests. The summary counts such a test, but
    /// the final list has only its subtests.
    failed_parents: usize,
    outline: Outline,
    namesakes: Namesakes,
    /// The failures in the tree of results. The final list repeats them in order, without their suites.
    unlisted: Vec<(String, Scope)>,
}

/// Whether the name of a test is the path of a script, unlike "runs on Node.js".
pub(super) fn is_file(name: &str) -> bool {
    let Some((stem, extension)) = name.rsplit_once('.') else { return false };
    ["js", "cjs", "mjs", "jsx", "ts", "cts", "mts", "tsx"].contains(&extension)
        && (!stem.contains(' ') || stem.starts_with("test/") || stem.ends_with(".test"))
}

impl Node {
    /// Follows the tree of results.
    fn locate(&mut self, line: &str, events: &mut Vec<TestEvent>) -> Option<()> {
        let indent = line.len() - line.trim_start().len();
        let (mark, text) = line.trim_start().split_once(' ')?;
        if mark == "▶" {
            // Node.js 20 repeats the heading as the result, and only its colour shows a failure.
            self.failed_parents += usize::from(before_time(text).is_some());
            self.outline.heading(indent, text);
        } else if matches!(mark, "✔" | "﹣" | "✖") {
            let name = before_time(text).or_else(|| before_time(text.split(" # ").next()?))?;
            self.failed_parents += usize::from(mark == "✖" && self.outline.has_heading(indent));
            let mut scope = self.outline.result(indent);
            if !self.is_listing {
                scope = self.namesakes.number(scope, name);
                if mark == "✖" && before_time(text).is_some() && self.unlisted.len() < MOST_RUNNING
                {
                    self.unlisted.push((name.to_owned(), scope.clone()));
                }
            }
            events.push(TestEvent::Entered(scope));
        }
        Some(())
    }

    fn summary(&mut self, total: &str, events: &mut Vec<TestEvent>) -> Option<()> {
        let (label, count) = total.split_once(' ')?;
        let count = number(count)?;
        if matches!(label, "pass" | "fail") {
            let executed = count.saturating_sub(std::mem::take(&mut self.files));
            (self.namesakes, self.failed) = (Namesakes::default(), None);
            // A suite has a check mark too, even if it skipped all of its tests.
            events.extend([TestEvent::Retracted, TestEvent::Summary { executed, skipped: 0 }]);
        }
        if matches!(label, "fail" | "cancelled") {
            let parents = count.min(self.failed_parents);
            self.failed_parents = if label == "fail" { self.failed_parents - parents } else { 0 };
            events.push(TestEvent::CountedFailures(count - parents));
        }
        Some(())
    }

    /// An entry of the final list. A cancelled test has no time, and neither has the first line of a longer name.
    fn failure(&mut self, test: &str, events: &mut Vec<TestEvent>) -> Option<()> {
        let definition = self.definition.take();
        // Node.js 22 also lists the tests that are marked as to do, with a reason after the time.
        let is_untimed = definition.is_some() && !test.contains("ms) # ");
        let name = before_time(test).or(is_untimed.then_some(test))?;
        if let Some(at) = self.unlisted.iter().position(|(failed, _)| failed == name) {
            events.push(TestEvent::Entered(self.unlisted.remove(at).1));
        }
        events.push(TestEvent::failed(name));
        self.failed.insert(Thrown::by(name)).definition = definition;
        Some(())
    }
}

impl Reader for Node {
    fn line(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        let line = line.trim_suffix(EXPECTED_FAILURE);
        self.locate(line, events);
        match line.trim_start().split_once(' ').unwrap_or_default() {
            ("ℹ", total) => self.summary(total, events)?,
            ("▶", suite) if !line.starts_with(' ') => suite.clone_into(&mut self.suite),
            ("✔", test) => {
                let name = before_time(test)?;
                if !line.starts_with(' ') && name != self.suite && is_file(name) {
                    self.files += 1;
                }
                events.push(TestEvent::finished(name, Passed, None));
            }
            ("﹣", test) => events.push(TestEvent::finished(
                before_time(test.split(" # ").next()?)?,
                Skipped,
                None,
            )),
            ("✖", "failing tests:") => self.is_listing = known.is_identified(),
            ("✖", test) if self.is_listing => self.failure(test, events)?,
            _ if let Some(place) = line.strip_prefix("test at ") => {
                (self.definition, self.failed) = (javascript_frame(place), None);
            }
            // The rest of a name is not indented.
            _ if line.starts_with(' ') => events.push(self.failed.as_mut()?.line(line)?),
            _ => {}
        }
        Some(())
    }
}
