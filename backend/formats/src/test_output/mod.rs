//! Reads the results of single tests from what a test command prints and writes.
//!
//! The exit code decides whether a command failed. This names and groups its failures, and notices if it ran no test.
//!
//! * Each reader turns its format into typed `events`, and `results` folds those of one runner.
//! * Structured results, from the [events](TestScanner::event) of an added reporter or from
//!   [JUnit XML](TestScanner::junit_xml), replace the text of the same runner.
//! * If the user [names the reports](TestScanner::with_reports), only those show that tests passed.
//! * Text counts only if its runner has identified itself, by a banner or a summary. From the one to the other no other
//!   reader sees the output, because tests may print anything.
//! * If a runner counts more failures than were named, the rest are [a failure of their own](TestScanner::unnamed_failures).

mod events;
mod fail_fast;
mod go;
mod javascript;
mod jest;
mod junit;
mod junit_xml;
mod libtest;
mod mocha;
mod newman;
mod nextest;
mod node;
mod notices;
mod packages;
mod pytest;
mod races;
mod reporter;
mod results;
mod scope;
mod tap;
#[cfg(test)]
mod tests;
mod unittest;
mod vitest;
mod words;

pub use go::without_framing;
pub use packages::{PACKAGE_HEADING, target};
pub use results::Unfinished;

use chaos_logs::crash_reports::{CrashScanner, Report};
use chaos_node::Nanos;
use chaos_plan::facts::notes::{TestResult, flaw};
use chaos_plan::plan::LoggedCrashes;
use chaos_text::text::without_colours;
use events::{Evidence, TestEvent};
use results::{Case, Results};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use words::brief;

/// If this variable of a test command is 1, chaos adds its reporters to the command's runners.
pub const REPORTERS: &str = "CHAOS_TEST_REPORTERS";

/// If a test command has this variable, its runner is known to name each test. So silence means that it ran none.
pub const IS_VERBOSE: &str = "CHAOS_TEST_IS_VERBOSE";

/// Begins the comment with which a test command may end. It lists the calls of `t.Log` in its Go tests, each as `file:line`.
pub const GO_LOGS: &str = "\n# t.Log is called in ";

/// The number of failures after the first that a run stores by name.
const MOST_OTHER_FAILURES: usize = 50;

/// The bytes of a report that are read.
pub const LARGEST_REPORT: usize = 64 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Runner {
    Go,
    Nextest,
    Libtest,
    Pytest,
    Unittest,
    Vitest,
    Junit,
    Tap,
    Jest,
    Mocha,
    Node,
    Newman,
    /// A file that `node --test` runs, and that does not use `node:test`. Its exit code is its result.
    Script,
}

/// Reads the text of one runner.
trait Reader: Send + Sync {
    /// Emits the events of a line. `known` is the fold of all earlier ones. Returns early, with none, from a line that
    /// it does not know.
    fn line(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()>;
}

struct Text {
    runner: Runner,
    reader: Box<dyn Reader>,
    results: Results,
}

impl Text {
    fn of<R: Reader + Default + 'static>(runner: Runner) -> Text {
        Text { runner, reader: Box::<R>::default(), results: Results::default() }
    }
}

/// The test that began last, of those that still run.
fn latest(texts: &[Text]) -> Option<races::Suspect> {
    texts.iter().enumerate().find_map(|(text, Text { results, .. })| {
        Some(races::Suspect { text, program: results.program(), name: results.latest()?.clone() })
    })
}

/// Reads the output of one command, line by line.
pub struct TestScanner {
    texts: Vec<Text>,
    structured: BTreeMap<Runner, Results>,
    /// What build tools have said around the runners.
    notices: Results,
    /// See [`notices::ending`].
    ending: Option<&'static str>,
    ctest: notices::Ctest,
    /// If the user has named the reports, what to say while they have no test.
    missing_reports: Option<String>,
    crashes: CrashScanner,
    races: races::Races,
    packages: packages::Packages,
    fail_fast: fail_fast::FailFast,
    /// Whether a timeout or a signal ended the command.
    is_killed: bool,
}

/// Why a command failed, as far as its output says.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Diagnosis {
    pub test: Option<String>,
    /// Whether that test never printed a result.
    pub is_unfinished: bool,
    pub message: Option<String>,
    /// The further tests that hung or ended their process.
    pub also_unfinished: Vec<Unfinished>,
    /// Whether a test program died or timed out after that test had its result, and no test is known to have caused that.
    pub has_unexplained_exit: bool,
    /// See [`TestScanner::unnamed_failures`]. It is 0 unless a test is known to have failed.
    pub unnamed_failures: usize,
    /// Whether some tests may not have run, as far as the output or the command line shows.
    pub stopped_early: bool,
}

impl Default for TestScanner {
    fn default() -> TestScanner {
        let texts = vec![
            Text::of::<go::Go>(Runner::Go),
            Text::of::<nextest::Nextest>(Runner::Nextest),
            Text::of::<libtest::Libtest>(Runner::Libtest),
            Text::of::<pytest::Pytest>(Runner::Pytest),
            Text::of::<unittest::Unittest>(Runner::Unittest),
            Text::of::<vitest::Vitest>(Runner::Vitest),
            Text::of::<junit::Junit>(Runner::Junit),
            Text::of::<tap::Tap>(Runner::Tap),
            Text::of::<jest::Jest>(Runner::Jest),
            Text::of::<mocha::Mocha>(Runner::Mocha),
            Text::of::<node::Node>(Runner::Node),
            Text::of::<newman::Newman>(Runner::Newman),
        ];
        let crashes = CrashScanner::new(&LoggedCrashes::default());
        TestScanner {
            texts,
            structured: BTreeMap::new(),
            notices: Results::default(),
            ending: None,
            ctest: notices::Ctest::Absent,
            missing_reports: None,
            crashes,
            races: races::Races::default(),
            packages: packages::Packages::default(),
            fail_fast: fail_fast::FailFast::default(),
            is_killed: false,
        }
    }
}

impl TestScanner {
    /// For a command that must write JUnit XML to the files of this pattern.
    pub fn with_reports(pattern: &str) -> TestScanner {
        let missing = format!(
            "the command wrote no JUnit XML with a test to `{pattern}`: check that path and the runner's filter. Older files do not count"
        );
        TestScanner { missing_reports: Some(missing), ..TestScanner::default() }
    }

    /// Prepares for the output of this shell command, which may list [`GO_LOGS`].
    #[must_use]
    pub fn for_script(mut self, script: &str) -> TestScanner {
        if let Some((_, places)) = script.rsplit_once(GO_LOGS)
            && let Some(text) = self.texts.iter_mut().find(|text| text.runner == Runner::Go)
        {
            text.reader = Box::new(go::Go::with_logs(places));
        }
        self
    }

    /// Reads a line of the command's output.
    pub fn line(&mut self, line: &str) {
        // It follows pytest's progress in the same line.
        let start = line.find("Fatal Python error: ").unwrap_or(0);
        self.crashes.line(Nanos::ZERO, line[start..].trim_end(), || false);
        let line = &*without_colours(line);
        let owner = self.texts.iter().position(|it| it.results.is_open());
        self.races.line(go::output_in(line).as_deref().unwrap_or(line), || latest(&self.texts));
        if let Some(package) = self.packages.line(line, owner.is_some()) {
            for text in &mut self.texts {
                if matches!(text.runner, Runner::Go | Runner::Libtest) {
                    text.results.fold([TestEvent::PackageBegan(package.clone())]);
                }
            }
            return;
        }
        if owner.is_none() {
            self.notices.fold(notices::read(line));
            self.fail_fast.line(line);
        }
        self.ctest = self.ctest.after(line);
        if !line.trim().is_empty() {
            self.ending = notices::ending(line.trim_end());
        }
        for Text { reader, results, .. } in &mut self.texts[owner.unwrap_or(0)..] {
            let mut events = Vec::new();
            reader.line(line, results, &mut events);
            results.fold(events);
            if owner.is_some() || results.is_open() {
                return;
            }
        }
    }

    /// The test that runs now, if the output shows that.
    pub fn running(&self) -> Option<String> {
        latest(&self.texts).map(|test| test.name)
    }

    /// At the end of the output, fails each test during which a data race was reported, unless the workload allows that.
    /// Returns the message of the first race.
    pub fn fail_for_races(&mut self, setting: &LoggedCrashes) -> Option<String> {
        let allowed = setting.allowed().unwrap_or_default();
        let is_allowed = |line: &String| allowed.iter().any(|pattern| pattern.is_match(line));
        let mut first = None;
        for race in &self.races.all {
            if !setting.fail() || race.lines.iter().any(is_allowed) {
                continue;
            }
            let message = race.message();
            if let Some(races::Suspect { text, program, name }) = &race.test {
                self.texts[*text].results.fail_for_race(name, *program, &message);
            }
            first.get_or_insert(message);
        }
        first
    }

    /// Reads the command line, or flags from the environment.
    pub fn command(&mut self, line: &str) {
        self.fail_fast.command(line);
    }

    /// Reads a line that one of chaos's reporters wrote.
    pub fn event(&mut self, line: &str) {
        if let Some((runner, events)) = reporter::read(line) {
            self.structured.entry(runner).or_default().fold(events);
        }
    }

    /// Whether Maven or Gradle ran, which write JUnit XML, and the user has not named the files.
    pub fn expects_junit_xml(&self) -> bool {
        self.missing_reports.is_none() && self.texts.iter().any(|it| it.results.writes_reports())
    }

    /// Reads a report that the command wrote.
    pub fn junit_xml(&mut self, xml: &str) {
        self.junit_file("report.xml", xml.as_bytes(), &(i64::MIN..=i64::MAX));
    }

    /// The same for a command that ran in this period, in seconds since 1970. A report with another date was cached.
    pub fn junit_file(&mut self, name: &str, bytes: &[u8], period: &RangeInclusive<i64>) {
        let subject = format!("the JUnit XML report `{name}`");
        let results = self.structured.entry(Runner::Junit).or_default();
        results.fold(junit_xml::read(&subject, &junit_xml::decode(bytes), period));
        if bytes.len() > LARGEST_REPORT {
            results.fold([TestEvent::Omitted(format!(
"{subject} is larger than the {} MiB that chaos reads: split it, or leave the output of tests out of it",
LARGEST_REPORT >> 20
))]);
        }
    }

    /// Says that the command died of a signal.
    pub fn killed(&mut self) {
        self.is_killed = true;
    }

    /// Says that the command took too long. Unlike a crash, that is the fault of each test that still ran.
    pub fn timed_out(&mut self) {
        self.killed();
        let texts = self.texts.iter_mut().map(|it| &mut it.results);
        texts.chain(self.structured.values_mut()).for_each(|it| it.fold([TestEvent::TimedOut]));
    }

    /// The results in the reports that the user has named, if they have any.
    fn named_reports(&self) -> Option<&Results> {
        self.missing_reports.as_ref()?;
        self.structured.get(&Runner::Junit).filter(|it| it.is_identified())
    }

    /// Named reports replace all else, which has other names for the same tests. But they must not hide a failure.
    fn sources(&self) -> impl Iterator<Item = &Results> {
        let has_failed = |it: &Results| it.failures().next().is_some() || !it.running().is_empty();
        let named = self.named_reports();
        let others = self
            .recognized()
            .filter(move |other| named.is_none_or(|it| !has_failed(it) && has_failed(other)));
        named.into_iter().chain(others)
    }

    /// The structured results that replace the text of a runner.
    fn replacement(&self, runner: Runner) -> Option<&Results> {
        let of = |runner| self.structured.get(&runner).filter(|results| results.is_identified());
        match runner {
            Runner::Tap => of(Runner::Mocha).or_else(|| of(Runner::Vitest)),
            _ => of(runner),
        }
    }

    fn recognized(&self) -> impl Iterator<Item = &Results> {
        let texts = self.texts.iter().filter(|text| self.replacement(text.runner).is_none());
        let runners = self.structured.values().chain(texts.map(|it| &it.results));
        runners.chain([&self.notices]).filter(|it| it.is_identified())
    }

    /// Also the reports in which no test could be read.
    fn with_unreadable(&self) -> impl Iterator<Item = &Results> {
        self.recognized().chain(self.structured.get(&Runner::Junit))
    }

    fn stopped_early(&self) -> bool {
        // A reporter knows whether any test was left.
        let is_counted = |text: &Text| {
            text.runner != Runner::Junit && self.structured.contains_key(&text.runner)
        };
        let mut uncounted =
            self.texts.iter().filter(|text| text.results.is_identified() && !is_counted(text));
        let are_all_counted =
            self.texts.iter().any(is_counted) && uncounted.clone().next().is_none();
        // `pytest -qq` lists its failures at the end, and prints no summary.
        let lacks_summary = |text: &Text| {
            text.results.is_open()
                && (text.runner != Runner::Pytest || text.results.failures().next().is_none())
        };
        self.is_killed
            || self.fail_fast.has_stopped_build
            || (self.fail_fast.has_flag && !are_all_counted)
            || uncounted.any(lacks_summary)
            || self.with_unreadable().any(Results::stopped_early)
    }

    /// At the end of the output. A later line can change the name of a test, or its result.
    pub fn results(&self) -> Vec<TestResult> {
        self.sources().flat_map(Results::all).collect()
    }

    fn failure(&self) -> Option<&Case> {
        self.sources().flat_map(Results::failures).next()
    }

    /// The message of each test that failed with one, by name.
    pub fn messages(&self) -> BTreeMap<String, String> {
        let mut all = BTreeMap::new();
        for Case { result, message, .. } in self.sources().flat_map(Results::failures) {
            if let Some(message) = message {
                all.entry(result.name.clone()).or_insert_with(|| message.clone());
            }
        }
        all
    }

    /// A sentence for each of the next tests that failed after the first, by name.
    pub fn other_failures(&self) -> BTreeMap<String, String> {
        let summary = |Case { result: TestResult { name, .. }, message, .. }: &Case| {
            let message = message.as_ref().map_or_default(|it| format!(": {it}"));
            (name.clone(), format!("{name} failed{message}"))
        };
        self.later_failures().take(MOST_OTHER_FAILURES).map(summary).collect()
    }

    fn later_failures(&self) -> impl Iterator<Item = &Case> {
        let first = self.failed();
        let all = self.sources().flat_map(Results::failures);
        all.filter(move |case| Some(&*case.result.name) != first)
    }

    /// The number of failures that a summary counts, but that neither the first failure nor the other ones name.
    pub fn unnamed_failures(&self) -> usize {
        let in_reports = self.named_reports().map_or(0, |reports| reports.named_failures);
        let unnamed = |Text { runner, results, .. }: &Text| {
            let names = self.replacement(*runner).unwrap_or(results);
            let counted = if names.is_identified() { results.counted_failures } else { 0 };
            counted.saturating_sub(names.named_failures.max(in_reports))
        };
        let left_out = self.later_failures().skip(MOST_OTHER_FAILURES).count();
        // Names that differ only in white space or in their ends share an id, which must not cover both.
        let names = BTreeSet::from_iter(
            self.sources().flat_map(Results::failures).map(|case| &case.result.name),
        );
        let sharing = names.len() - BTreeSet::from_iter(names.iter().map(|name| flaw(name))).len();
        self.texts.iter().map(unnamed).fold(left_out + sharing, usize::saturating_add)
    }

    /// Whether a summary counts a failure. One that structured results replace may be that of a runner which a test started.
    pub fn counts_failure(&self) -> bool {
        self.recognized().any(|results| results.counted_failures > 0)
    }

    /// The worst result of each subtest. A skipped one of Go is a test instead.
    pub fn subtests(&self) -> BTreeMap<String, chaos_plan::facts::notes::TestOutcome> {
        self.sources().flat_map(Results::subtests).collect()
    }

    /// The first test that failed.
    pub fn failed(&self) -> Option<&str> {
        self.failure().map(|case| case.result.name.as_str())
    }

    /// Whether it is known that no test ran.
    pub fn has_tested_nothing(&self) -> bool {
        self.sources().map(Results::evidence).max() == Some(Evidence::NoneRan)
    }

    /// Whether no test ran, and a runner has given that as the reason for its exit code.
    pub fn has_found_nothing(&self) -> bool {
        let mut all = self.texts.iter().map(|it| &it.results).chain([&self.notices]);
        self.has_tested_nothing() && all.any(Results::has_found_nothing)
    }

    /// Why some tests have not run, although no runner has skipped them or failed.
    pub fn omission(&self) -> Option<&str> {
        let reported = self.with_unreadable().find_map(Results::omission);
        let missing =
            if self.named_reports().is_none() { self.missing_reports.as_deref() } else { None };
        let listed = if self.has_begun() { None } else { self.ctest.omission() };
        self.notices.omission().or(self.ending).or(listed).or(reported).or(missing)
    }

    /// Whether any test has begun.
    pub fn has_begun(&self) -> bool {
        self.sources().any(|it| it.evidence() == Evidence::SomeRan || !it.running().is_empty())
    }

    pub fn diagnosis(mut self) -> Diagnosis {
        let crash = self.crashes.take();
        let crash =
            crash.and_then(|it| Some(brief(&Report::all(&it.last_words).next()?.headline())));
        let mut unfinished: Vec<_> = self.sources().flat_map(Results::unfinished).collect();
        let mut diagnosis = Diagnosis {
            message: crash,
            stopped_early: self.stopped_early(),
            ..Diagnosis::default()
        };
        if let Some(Case { result, message, .. }) = self.failure() {
            diagnosis.test = Some(result.name.clone());
            diagnosis.message = message.clone().or(diagnosis.message);
            // The earlier failure of a repeated test does not explain the exit.
            let failures = || self.sources().flat_map(Results::failures);
            unfinished.retain(|test| failures().all(|case| case.result.name != test.name));
            diagnosis.has_unexplained_exit =
                unfinished.is_empty() && (self.is_killed || self.sources().any(Results::has_died));
        } else if !unfinished.is_empty() {
            (diagnosis.test, diagnosis.is_unfinished) = (Some(unfinished.remove(0).name), true);
        }
        if diagnosis.test.is_some() {
            diagnosis.unnamed_failures = self.unnamed_failures();
        }
        Diagnosis { also_unfinished: unfinished, ..diagnosis }
    }
}
