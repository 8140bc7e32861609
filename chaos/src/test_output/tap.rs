//! The Test Anything Protocol, which a version line or a plan identifies.

use super::Reader;
use super::results::{Results, number};
use crate::notes::TestOutcome::{Failed, Passed, Skipped};

#[derive(Default)]
pub(super) struct Tap {
    /// The test whose diagnostics follow.
    failed: Option<String>,
    /// Whether its message is on the next line.
    is_block: bool,
    /// The indentation of the last test point. One with less sums up subtests.
    depth: usize,
}

impl Reader for Tap {
    fn line(&mut self, line: &str, results: &mut Results) -> Option<()> {
        let text = line.trim_start();
        if line.starts_with("TAP version ") {
            results.open();
        } else if let Some(plan) = line.strip_prefix("1..") {
            plan.split(" #").next()?.parse::<u64>().ok()?;
            results.close(0, 0);
        } else if let Some(rest) = text.strip_prefix("not ").unwrap_or(text).strip_prefix("ok")
            && (rest.is_empty() || rest.starts_with(' '))
        {
            let (rest, directive) = rest.split_once(" # ").unwrap_or((rest, ""));
            let name =
                rest.trim_start().trim_start_matches(|c: char| c.is_ascii_digit()).trim_start();
            (results.is_identified || number(rest.trim_start()).is_some()).then_some(())?;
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
            if !is_suite || outcome == Failed {
                results.end(name, outcome, None);
            }
            (self.failed, self.is_block) = ((outcome == Failed).then(|| name.to_owned()), false);
        } else if let Some(passed) = line.strip_prefix("# pass ") {
            results.has_run |= number(passed.trim())? > 0;
        } else if self.is_block {
            results.explain(self.failed.as_ref()?, text);
        } else if let ("error" | "message", message) = text.split_once(": ")? {
            self.is_block = message.starts_with(['|', '>']);
            results.explain(
                self.failed.as_ref().filter(|_| !self.is_block)?,
                message.trim_matches(['\'', '"']),
            );
        }
        Some(())
    }
}
