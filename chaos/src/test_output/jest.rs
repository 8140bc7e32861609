//! The text of a Jest that has not loaded the reporter.

use super::Reader;
use super::results::{Results, count};

#[derive(Default)]
pub(super) struct Jest {
    /// The file whose failures follow.
    file: Option<String>,
    failed: Option<String>,
}

impl Reader for Jest {
    fn line(&mut self, line: &str, results: &mut Results) -> Option<()> {
        if let Some(totals) = line.strip_prefix("Tests:  ").filter(|it| it.ends_with(" total")) {
            results
                .close(count(totals, &["passed", "failed"]), count(totals, &["skipped", "todo"]));
            *self = Jest::default();
        } else if line.starts_with("No tests found, exiting with code ") {
            results.close(0, 0);
            results.has_found_nothing |= !line.ends_with("code 0");
        } else if let Some((word @ ("PASS" | "FAIL"), file)) = line.trim_start().split_once(' ') {
            self.file = file
                .trim()
                .trim_start_matches("./")
                .split(" (")
                .next()
                .filter(|_| word == "FAIL")
                .map(str::to_owned);
        } else if let Some(name) = line.strip_prefix("  ● ").filter(|it| *it != "Console") {
            let name = format!("{} > {}", self.file.as_ref()?, name.replace(" › ", " > "));
            self.failed = Some(results.fail(&name));
        } else {
            results.explain(self.failed.as_ref()?, line);
        }
        Some(())
    }
}
