//! cargo-nextest's status lines. Unlike its JUnit XML, they need no configuration and survive a timeout.

use super::Reader;
use super::libtest::Panics;
use super::results::{Results, brief, count};
use crate::notes::TestOutcome::{Failed, Passed, Skipped};

#[derive(Default)]
pub(super) struct Nextest {
    /// The test whose output follows.
    failed: Option<String>,
    panics: Panics,
}

impl Reader for Nextest {
    fn line(&mut self, line: &str, results: &mut Results) -> Option<()> {
        if line.starts_with("    Starting ") && line.contains(" across ") && line.contains(" binar")
        {
            results.open();
        }
        results.is_open.then_some(())?;
        if self.status(line, results).is_none() {
            let (test, line) = (self.failed.as_ref()?, line.trim_start());
            match self.panics.line(line) {
                Some((_, message)) => results.case(test)?.message = Some(brief(message)),
                None if line.starts_with("Error: ") || line.starts_with("(test ") => {
                    results.explain(test, line);
                }
                None => {}
            }
        }
        Some(())
    }
}

impl Nextest {
    /// `  TRY 2 PASS [   0.004s] (1/3) crate tests::name`, with the status in 12 columns.
    fn status(&mut self, line: &str, results: &mut Results) -> Option<()> {
        let (status, rest) = line.split_once(" [").filter(|it| it.0.len() == 12)?;
        let (time, rest) = rest.split_once("] ")?;
        let name =
            rest.strip_prefix('(').and_then(|it| it.split_once(") ")).map_or(rest, |it| it.1);
        let outcome = match status.rsplit(' ').next()? {
            "Summary" => {
                results.close(count(rest, &["passed", "failed"]), count(rest, &["skipped"]));
                return Some(());
            }
            "START" | "SLOW" => {
                results.begin(name);
                return Some(());
            }
            "PASS" | "LEAK" => Passed,
            "SKIP" => Skipped,
            "TIMEOUT" | "TMT" | "ABORT" | "ABRT" | "SEGV" => Failed,
            word if word.starts_with("SIG") || word.contains("FAIL") => Failed,
            _ => return None,
        };
        results.end(name, outcome, time.trim().parse().ok());
        (self.failed, self.panics) =
            ((outcome == Failed).then(|| name.to_owned()), Panics::default());
        if status.contains("TRY ") {
            results.case(name)?.result.outcome = outcome;
        }
        Some(())
    }
}
