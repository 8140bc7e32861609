//! The `spec` reporter of `node --test`. Older versions print TAP into a pipe.
//!
//! Node.js reports a file in which no test was selected as one passing test, with the name of the file.

use super::Reader;
use super::events::TestEvent;
use super::results::{MOST_RUNNING, Results};
use super::scope::{Namesakes, Outline, Scope};
use super::words::{before_time, number};
use chaos_plan::facts::notes::TestOutcome::{Passed, Skipped};

#[derive(Default)]
pub(super) struct Node {
    /// The check marks since the last summary that stand for files.
    files: usize,
    /// The last heading of a top-level suite, which may be named after a file too.
    suite: String,
    is_listing: bool,
    failed: Option<String>,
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
            self.outline.heading(indent, text);
        } else if matches!(mark, "✔" | "﹣" | "✖") {
            let name = before_time(text).or_else(|| before_time(text.split(" # ").next()?))?;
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
}

impl Reader for Node {
    fn line(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        self.locate(line, events);
        match line.trim_start().split_once(' ')? {
            ("ℹ", total) => {
                let (_, count) =
                    total.split_once(' ').filter(|it| matches!(it.0, "pass" | "fail"))?;
                let executed = number(count)?.saturating_sub(std::mem::take(&mut self.files));
                self.namesakes = Namesakes::default();
                // A suite has a check mark too, even if it skipped all of its tests.
                events.extend([TestEvent::Retracted, TestEvent::Summary { executed, skipped: 0 }]);
            }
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
            ("✖", test) if self.is_listing => {
                let name = before_time(test)?;
                if let Some(at) = self.unlisted.iter().position(|(failed, _)| failed == name) {
                    events.push(TestEvent::Entered(self.unlisted.remove(at).1));
                }
                events.push(TestEvent::failed(name));
                self.failed = Some(name.to_owned());
            }
            _ => events.push(TestEvent::message(&self.failed.take()?, line)),
        }
        Some(())
    }
}
