//! The `spec` reporter of `node --test`. Older versions print TAP into a pipe.

use super::Reader;
use super::results::{Results, before_time, number};
use crate::notes::TestOutcome::{Passed, Skipped};

#[derive(Default)]
pub(super) struct Node {
    /// By the summaries. A suite has a check mark too, even if it skipped all of its tests.
    has_run: bool,
    is_listing: bool,
    failed: Option<String>,
}

impl Reader for Node {
    fn line(&mut self, line: &str, results: &mut Results) -> Option<()> {
        match line.trim_start().split_once(' ')? {
            ("ℹ", total) => {
                let (_, count) =
                    total.split_once(' ').filter(|it| matches!(it.0, "pass" | "fail"))?;
                self.has_run |= number(count)? > 0;
                results.close(0, 0);
                results.has_run = self.has_run;
            }
            ("✔", test) => results.end(before_time(test)?, Passed, None),
            ("﹣", test) => results.end(before_time(test.split(" # ").next()?)?, Skipped, None),
            ("✖", "failing tests:") => self.is_listing = results.is_identified,
            ("✖", test) if self.is_listing => {
                self.failed = Some(results.fail(before_time(test)?));
            }
            _ => results.explain(&self.failed.take()?, line),
        }
        Some(())
    }
}
