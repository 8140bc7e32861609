//! The `spec` reporter of `node --test`. Older versions print TAP into a pipe.

use super::Reader;
use super::events::TestEvent;
use super::results::Results;
use super::words::{before_time, number};
use crate::notes::TestOutcome::{Passed, Skipped};

#[derive(Default)]
pub(super) struct Node {
    is_listing: bool,
    failed: Option<String>,
}

impl Reader for Node {
    fn line(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        match line.trim_start().split_once(' ')? {
            ("ℹ", total) => {
                let (_, count) =
                    total.split_once(' ').filter(|it| matches!(it.0, "pass" | "fail"))?;
                let executed = number(count)?;
                // A suite has a check mark too, even if it skipped all of its tests.
                events.extend([TestEvent::Retracted, TestEvent::Summary { executed, skipped: 0 }]);
            }
            ("✔", test) => events.push(TestEvent::finished(before_time(test)?, Passed, None)),
            ("﹣", test) => events.push(TestEvent::finished(
                before_time(test.split(" # ").next()?)?,
                Skipped,
                None,
            )),
            ("✖", "failing tests:") => self.is_listing = known.is_identified(),
            ("✖", test) if self.is_listing => {
                let name = before_time(test)?;
                events.push(TestEvent::failed(name));
                self.failed = Some(name.to_owned());
            }
            _ => events.push(TestEvent::message(&self.failed.take()?, line)),
        }
        Some(())
    }
}
