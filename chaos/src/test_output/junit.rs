//! The text of JUnit 4's `JUnitCore` and of the console launcher of JUnit 5, and the signs of Maven and Gradle.

use super::Reader;
use super::results::{Results, number};

#[derive(Default)]
pub(super) struct Junit {
    /// The letters `I` in the progress of JUnit 4.
    ignored: usize,
    is_listing: bool,
    failed: Option<String>,
}

impl Reader for Junit {
    fn line(&mut self, line: &str, results: &mut Results) -> Option<()> {
        if line.starts_with("JUnit version ") {
            *self = Junit::default();
            results.open();
        } else if results.is_open {
            self.core(line, results)?;
        } else if line.ends_with(" T E S T S")
            || line.starts_with("> Task :")
            || line.starts_with("BUILD ")
        {
            results.has_files = true;
            // Gradle does not repeat tests that have passed.
            if line.ends_with(":test UP-TO-DATE") || line.ends_with(":test NO-SOURCE") {
                results.close(0, 0);
            }
        } else if line.starts_with("[INFO] --- ") && line.contains("surefire") {
            results.has_files = true;
            results.close(0, 0);
        } else if line.starts_with("> No tests found for given includes")
            || (line.starts_with("[ERROR] Failed to execute goal") && line.contains(": No tests "))
        {
            results.found_nothing();
        } else if let Some((_, totals)) = line.split_once("Tests run: ") {
            // Surefire's. Those of single classes go on with a time.
            let skipped = totals.split_once("Skipped: ")?.1.parse().unwrap_or(0);
            results.has_files = true;
            (!totals.contains("Time")).then_some(())?;
            results.close(number(totals)?.saturating_sub(skipped), skipped);
        } else {
            self.console(line, results)?;
        }
        Some(())
    }
}

impl Junit {
    fn core(&mut self, line: &str, results: &mut Results) -> Option<()> {
        if let Some(ran) = line.strip_prefix("OK (").or_else(|| line.strip_prefix("Tests run: ")) {
            results.close(number(ran)?, std::mem::take(self).ignored);
        } else if let Some(test) = self.failed.take() {
            if line.starts_with("java.lang.Exception: No tests found matching") {
                results.found_nothing();
            } else {
                results.fail(&test);
                results.explain(&test, line);
            }
        } else if self.is_listing {
            let (_, name) = line.split_once(") ").filter(|it| it.0.parse::<u64>().is_ok())?;
            self.failed = Some(name.to_owned());
        } else if line.chars().all(|c| ".EI".contains(c)) {
            self.ignored += line.matches('I').count();
        } else {
            self.is_listing = line.starts_with("There w") && line.contains(" failure");
        }
        Some(())
    }

    fn console(&mut self, line: &str, results: &mut Results) -> Option<()> {
        if let Some(total) = line.strip_prefix("[ ").and_then(|it| it.strip_suffix(" ]")) {
            match total.trim().split_once(" tests ")? {
                (count, "successful" | "failed") => results.close(number(count)?, 0),
                (count, "skipped" | "aborted") => results.close(0, number(count)?),
                _ => self.is_listing = false,
            }
        } else if line.starts_with("Failures (") {
            self.is_listing = true;
        } else if let Some(path) = line.strip_prefix("  JUnit ").filter(|_| self.is_listing) {
            self.failed = Some(results.fail(path.split_once(':')?.1));
        } else {
            results.explain(self.failed.as_ref()?, line.strip_prefix("    => ")?);
        }
        Some(())
    }
}
