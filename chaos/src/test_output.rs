//! Recognizes the results of single tests in the output of a test command.
//!
//! It knows `go test -v`, Rust's libtest, the summary of `pytest -r`, `unittest -v`, TAP, and the check marks of Node.js,
//! Jest and Mocha. The exit code decides whether a command failed; this only names and groups its failures.

use crate::crash_reports::{CrashScanner, Report};
use crate::notes::{TestOutcome, TestResult};
use crate::plan::LoggedCrashes;
use crate::story::text::shortened;
use chaos_node::Nanos;

const LONGEST_NAME: usize = 200;
const LONGEST_MESSAGE: usize = 300;

/// Reads the output of one command, line by line.
pub struct TestScanner {
    /// The test that has begun and has no result yet.
    running: Option<String>,
    /// The last line that it logged.
    logged: Option<String>,
    /// The first test that failed, and its message.
    failed: Option<(String, Option<String>)>,
    has_run: bool,
    /// The same before the present test program of Go.
    had_run: bool,
    /// Whether a framework said that it skipped a test or found none.
    is_idle: bool,
    /// The number in `Ran 3 tests` of unittest, which counts skipped ones.
    ran: Option<u64>,
    crashes: CrashScanner,
}

/// Why a command failed, as far as its output says.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Diagnosis {
    pub test: Option<String>,
    /// Whether that test never printed a result.
    pub is_unfinished: bool,
    pub message: Option<String>,
}

impl Default for TestScanner {
    fn default() -> TestScanner {
        let crashes = CrashScanner::new(&LoggedCrashes::default());
        TestScanner {
            running: None,
            logged: None,
            failed: None,
            has_run: false,
            had_run: false,
            is_idle: false,
            ran: None,
            crashes,
        }
    }
}

impl TestScanner {
    /// Returns the result that the line reports.
    pub fn line(&mut self, line: &str) -> Option<TestResult> {
        self.crashes.line(Nanos::ZERO, line, || false);
        let line = &*crate::crash_reports::without_colours(line);
        self.totals(line);
        let result = self.go(line).or_else(|| self.libtest(line)).or_else(|| self.pytest(line));
        let mut result =
            result.or_else(|| unittest(line)).or_else(|| tap(line)).or_else(|| mark(line))?;
        result.name = shortened(&result.name, LONGEST_NAME).into_owned();
        self.running.take_if(|running| *running == result.name);
        let message = self.logged.take();
        match result.outcome {
            TestOutcome::Skipped => self.is_idle = true,
            TestOutcome::Passed => self.has_run = true,
            TestOutcome::Failed => {
                self.has_run = true;
                self.failed.get_or_insert((result.name.clone(), message));
            }
        }
        Some(result)
    }

    /// The lines that sum up, which quiet modes print too.
    fn totals(&mut self, line: &str) {
        const NONE: [&str; 4] = ["running 0 tests", "1..0", "ℹ tests 0", "# tests 0"];
        let words: Vec<&str> = line.split([' ', ',', ';']).take(64).collect();
        let is_time = |it: &[&str]| {
            it[0] == "in" && it[1].strip_suffix('s').is_some_and(|it| it.parse::<f64>().is_ok())
        };
        let is_sum = words.windows(2).any(is_time);
        let counts = |what: &[&str]| {
            is_sum
                && words.windows(2).any(|it| {
                    what.contains(&it[1]) && it[0].parse::<u64>().is_ok_and(|count| count > 0)
                })
        };
        self.has_run |= counts(&["passed", "failed", "xfailed"]);
        self.is_idle |= counts(&["skipped", "deselected"]) || NONE.contains(&line);
        self.is_idle |=
            line.starts_with("Ran 0 tests") || (is_sum && line.contains("no tests ran"));
        match words[..] {
            ["Ran", count, "test" | "tests", ..] => self.ran = count.parse().ok(),
            ["OK", ..] if let Some(ran @ 1..) = self.ran.take() => {
                let has_skipped_all = line == format!("OK (skipped={ran})");
                self.is_idle |= has_skipped_all;
                self.has_run |= !has_skipped_all;
            }
            _ => {}
        }
        match line {
            // A test passes although none of its subtests was selected.
            "testing: warning: no tests to run" => {
                (self.is_idle, self.has_run) = (true, self.had_run);
            }
            "PASS" | "FAIL" => self.had_run = self.has_run,
            _ => {}
        }
    }

    /// The first test that failed.
    pub fn failed(&self) -> Option<&str> {
        self.failed.as_ref().map(|(name, _)| name.as_str())
    }

    /// Whether it is known that no test ran.
    pub fn has_tested_nothing(&self) -> bool {
        self.is_idle && !self.has_run
    }

    /// Whether any test has begun.
    pub fn has_begun(&self) -> bool {
        self.has_run || self.running.is_some()
    }

    pub fn diagnosis(mut self) -> Diagnosis {
        let crash = self.crashes.take();
        let crash = crash.and_then(|it| Some(Report::all(&it.last_words).next()?.headline()));
        let (test, is_unfinished, message) = match (self.failed, self.running) {
            (Some((test, message)), _) => (Some(test), false, message.or(crash)),
            (None, running) => (running.clone(), running.is_some(), crash),
        };
        let message = message.map(|it| shortened(&it, LONGEST_MESSAGE).into_owned());
        Diagnosis { test, is_unfinished, message }
    }

    fn begin(&mut self, name: &str) {
        (self.running, self.logged) = (Some(shortened(name, LONGEST_NAME).into_owned()), None);
    }

    /// Subtests count as their parent.
    fn go(&mut self, line: &str) -> Option<TestResult> {
        let begun = line.strip_prefix("=== RUN").or_else(|| line.strip_prefix("=== CONT"));
        if let Some(name) = begun.map(str::trim).filter(|name| !name.contains('/')) {
            self.begin(name);
        }
        let place = line.strip_prefix("    ").and_then(|it| it.trim_start().split_once(": "));
        if place.is_some_and(|(place, _)| place.contains(".go:") && !place.contains(' ')) {
            self.logged = Some(line.trim().to_owned());
        }

        let (word, rest) = line.strip_prefix("--- ")?.split_once(": ")?;
        let (name, time) = rest.strip_suffix(')')?.rsplit_once(" (")?;
        let outcome = outcome(word, ["PASS", "FAIL", "SKIP"])?;
        Some(TestResult { name: name.to_owned(), outcome, time: time.parse().ok() })
    }

    /// With `--nocapture` a test's output comes between its name and its result.
    fn libtest(&mut self, line: &str) -> Option<TestResult> {
        let (name, word) = match line.strip_prefix("test ").and_then(|it| it.split_once(" ...")) {
            Some((name, rest)) => {
                self.begin(name);
                (name, rest.trim().split(',').next()?)
            }
            None => (self.running.as_deref()?, line),
        };
        Some(untimed(name, outcome(word, ["ok", "FAILED", "ignored"])?))
    }

    fn pytest(&mut self, line: &str) -> Option<TestResult> {
        let (word, rest) = line.split_once(' ')?;
        let word = if word == "ERROR" { "FAILED" } else { word };
        let outcome = outcome(word, ["PASSED", "FAILED", "SKIPPED"])?;
        if outcome == TestOutcome::Skipped {
            // `[1] test_a.py:8: reason`. Its location stands for its name.
            let (_, place) = rest.strip_prefix('[')?.split_once("] ")?;
            return Some(untimed(place, outcome));
        }
        let (name, message) = rest.split_once(" - ").map_or((rest, None), |it| (it.0, Some(it.1)));
        name.contains(".py::").then_some(())?;
        self.logged = message.map(str::to_owned);
        Some(untimed(name, outcome))
    }
}

fn outcome(word: &str, words: [&str; 3]) -> Option<TestOutcome> {
    let outcomes = [TestOutcome::Passed, TestOutcome::Failed, TestOutcome::Skipped];
    words.into_iter().zip(outcomes).find(|(known, _)| *known == word).map(|(_, it)| it)
}

fn untimed(name: &str, outcome: TestOutcome) -> TestResult {
    TestResult { name: name.trim().to_owned(), outcome, time: None }
}

/// `test_sum (tests.Cart.test_sum) ... ok`
fn unittest(line: &str) -> Option<TestResult> {
    let (name, rest) = line.strip_prefix("test")?.split_once(") ... ")?;
    let word = rest.split(' ').next().map(|word| if word == "ERROR" { "FAIL" } else { word })?;
    Some(untimed(&format!("test{name})"), outcome(word, ["ok", "FAIL", "skipped"])?))
}

/// `not ok 2 - name`
fn tap(line: &str) -> Option<TestResult> {
    let line = line.trim_start();
    let (number, name) =
        line.strip_prefix("not ").unwrap_or(line).strip_prefix("ok ")?.split_once(' ')?;
    number.parse::<u64>().ok()?;
    let (name, directive) = name.split_once(" # ").unwrap_or((name, ""));
    let outcome = match directive.get(..4).map(str::to_ascii_uppercase).as_deref() {
        Some("SKIP" | "TODO") => TestOutcome::Skipped,
        _ if line.starts_with("not ") => TestOutcome::Failed,
        _ => TestOutcome::Passed,
    };
    Some(untimed(name.trim_start_matches("- "), outcome))
}

/// `✔ name (1.5ms)`
fn mark(line: &str) -> Option<TestResult> {
    let (sign, name) = line.trim_start().split_once(' ')?;
    let outcome = match sign {
        "✔" | "✓" => TestOutcome::Passed,
        "✖" | "✕" if name != "failing tests:" => TestOutcome::Failed,
        _ => return None,
    };
    let timed = name.strip_suffix("ms)").and_then(|it| it.rsplit_once(" ("));
    Some(untimed(timed.map_or(name, |(name, _)| name), outcome))
}

#[cfg(test)]
mod tests {
    use super::{Diagnosis, TestScanner};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn scan(output: &str) -> (String, TestScanner) {
        let mut scanner = TestScanner::default();
        let results = output.lines().filter_map(|line| scanner.line(line));
        let results: Vec<_> = results.map(|it| format!("{}={:?}", it.name, it.outcome)).collect();
        (results.join(" "), scanner)
    }

    #[test]
    fn each_framework_has_a_pass_and_a_failure() {
        for (output, results, message) in [
            (
                "=== RUN   A\n--- PASS: A (0.10s)\n=== RUN   B\n=== RUN   B/x\n    b_test.go:7: got 3\n\
                 --- FAIL: B (2.00s)\n    --- FAIL: B/x (2.00s)\nFAIL",
                "A=Passed B=Failed",
                Some("b_test.go:7: got 3"),
            ),
            (
                "test a ... ok\ntest b ... hello\nFAILED\ntest c ... ignored, slow",
                "a=Passed b=Failed c=Skipped",
                None,
            ),
            (
                "ERROR no.py is broken\nPASSED t.py::a\n\x1b[31mFAILED\x1b[0m t.py::b[1] - assert 1 == 2",
                "t.py::a=Passed t.py::b[1]=Failed",
                Some("assert 1 == 2"),
            ),
            (
                "test_a (T) ... ok\ntest_b (T) ... ERROR",
                "test_a (T)=Passed test_b (T)=Failed",
                None,
            ),
            (
                "ok 1 - a\n  not ok 2 - b\nnot ok 3 c # TODO x\nok then",
                "a=Passed b=Failed c=Skipped",
                None,
            ),
            ("✔ a (1.2ms)\n  ✕ b (3 ms)\n✖ failing tests:", "a=Passed b=Failed", None),
        ] {
            let (found, scanner) = scan(output);
            assert_eq!(found, results);
            assert!(!scanner.has_tested_nothing());
            assert_eq!(scanner.diagnosis().message.as_deref(), message, "{output}");
        }
    }

    #[test]
    fn a_test_without_a_result_is_blamed() {
        let (_, scanner) = scan("=== RUN   A\n--- PASS: A (0.10s)\n=== RUN   B\npanic: nil map\n");
        let (test, message) = (Some("B".to_owned()), Some("panic: nil map".to_owned()));
        assert_eq!(scanner.diagnosis(), Diagnosis { test, is_unfinished: true, message });
    }

    #[test]
    fn an_empty_selection_has_tested_nothing() {
        for output in [
            "testing: warning: no tests to run\nPASS",
            "running 0 tests",
            "SKIPPED [2] t.py:3: no",
            "--- PASS: A (0.00s)\ntesting: warning: no tests to run\nPASS",
            "== 3 deselected in 0.01s ==",
            "1..0",
            "Ran 2 tests in 0.000s\n\nOK (skipped=2)",
        ] {
            assert!(scan(output).1.has_tested_nothing(), "{output}");
        }
        for output in [
            "running 0 tests\nrunning 1 test\ntest a ... ok",
            "all is well",
            "Ran 2 tests in 0.000s\n\nOK (skipped=1)",
            "running 0 tests\ntest result: ok. 2 passed; 0 failed; finished in 0.00s",
            "1 passed, 1 skipped in 0.02s",
            "--- PASS: A (0.00s)\nPASS\ntesting: warning: no tests to run\nPASS",
        ] {
            assert!(!scan(output).1.has_tested_nothing(), "{output}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn the_first_failure_is_the_one_that_is_blamed(
            output in r"(--- FAIL: |--- PASS: |=== RUN |test | \.\.\. |ok|FAILED|not |1 | # | \(1s\)|✖ |\.py::|[é \n]){0,30}"
        ) {
            let mut scanner = TestScanner::default();
            let results: Vec<_> = output.lines().filter_map(|line| scanner.line(line)).collect();
            let first = results.into_iter().find(|it| it.outcome == super::TestOutcome::Failed);
            let diagnosis = scanner.diagnosis();
            prop_assert_eq!(diagnosis.test.filter(|_| !diagnosis.is_unfinished), first.map(|it| it.name));
        }
    }
}
