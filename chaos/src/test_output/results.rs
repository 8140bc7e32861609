//! What is known about the tests of one runner.

use crate::notes::TestOutcome::{self, Failed, Passed, Skipped};
use crate::notes::TestResult;
use crate::text::shortened;
use chaos_node::Nanos;
use std::borrow::Cow;
use std::collections::BTreeMap;

const LONGEST_NAME: usize = 200;
pub(super) const LONGEST_MESSAGE: usize = 300;
/// Beyond so many tests only failures are kept, and as many of those.
const MOST: usize = 100_000;
pub(super) const MOST_RUNNING: usize = 1000;
const MOST_UNNAMED: usize = 10_000;

pub(super) struct Case {
    pub(super) result: TestResult,
    pub(super) message: Option<String>,
}

#[derive(Default)]
pub(super) struct Results {
    /// Until then nothing here counts.
    pub(super) is_identified: bool,
    /// Whether the runner is between its banner and its summary.
    pub(super) is_open: bool,
    /// Whether `has_run` can be trusted if it is false.
    pub(super) is_counted: bool,
    pub(super) has_run: bool,
    /// Whether a summary leaves that open.
    pub(super) may_have_run: bool,
    /// Whether the runner gave up because it found no test.
    pub(super) has_found_nothing: bool,
    /// Why some tests have not run, although the runner has neither skipped them nor failed.
    pub(super) omission: Option<String>,
    /// Whether there may be reports in JUnit XML.
    pub(super) has_files: bool,
    /// The tests that have begun and have no result, oldest first.
    pub(super) running: Vec<String>,
    cases: Vec<Case>,
    /// The worst case of each name.
    worst: BTreeMap<String, usize>,
    taken: usize,
    /// According to summaries.
    skipped: usize,
    named_skips: usize,
}

impl Results {
    /// The runner's banner.
    pub(super) fn open(&mut self) {
        (self.is_identified, self.is_open) = (true, true);
    }

    /// The runner's summary.
    pub(super) fn close(&mut self, executed: usize, skipped: usize) {
        (self.is_identified, self.is_open, self.is_counted) = (true, false, true);
        self.has_run |= executed > 0;
        self.skipped = self.skipped.saturating_add(skipped);
    }

    pub(super) fn found_nothing(&mut self) {
        self.close(0, 0);
        self.has_found_nothing = true;
    }

    pub(super) fn begin(&mut self, name: &str) {
        self.pause(name);
        if self.running.len() < MOST_RUNNING {
            self.running.push(key(name).into_owned());
        }
    }

    pub(super) fn pause(&mut self, name: &str) {
        let name = key(name);
        self.running.retain(|it| *it != name);
    }

    pub(super) fn end(&mut self, name: &str, outcome: TestOutcome, time: Option<Nanos>) {
        self.pause(name);
        self.has_run |= outcome != Skipped;
        self.named_skips += usize::from(outcome == Skipped);
        let has_room = self.cases.len() < if outcome == Failed { 2 * MOST } else { MOST };
        if has_room && self.case(name).is_none_or(|known| known.result.outcome < outcome) {
            let name = key(name).into_owned();
            self.worst.insert(name.clone(), self.cases.len());
            self.cases.push(Case { result: TestResult { name, outcome, time }, message: None });
        }
    }

    pub(super) fn case(&mut self, name: &str) -> Option<&mut Case> {
        self.worst.get(&*key(name)).map(|at| &mut self.cases[*at])
    }

    /// Gives a test its message, unless it has one.
    pub(super) fn explain(&mut self, name: &str, message: &str) {
        if let Some(case) = self.case(name).filter(|_| !message.trim().is_empty()) {
            case.message.get_or_insert_with(|| brief(message));
        }
    }

    /// Records a failure whose message follows, and returns its name.
    pub(super) fn fail(&mut self, name: &str) -> String {
        self.end(name, Failed, None);
        name.to_owned()
    }

    pub(super) fn failures(&self) -> impl Iterator<Item = &Case> {
        self.cases.iter().filter(|it| it.result.outcome == Failed)
    }

    pub(super) fn take(&mut self) -> Option<TestResult> {
        let result = self.cases.get(self.taken)?.result.clone();
        self.taken += 1;
        Some(result)
    }

    /// Those that were not taken. Skipped tests that the runner only counted get numbers for names.
    pub(super) fn remaining(&self) -> impl Iterator<Item = TestResult> {
        let unnamed = 1..=self.skipped.saturating_sub(self.named_skips).min(MOST_UNNAMED);
        let unnamed = unnamed.map(|it| TestResult {
            name: format!("unnamed test {it}"),
            outcome: Skipped,
            time: None,
        });
        self.cases[self.taken..].iter().map(|it| it.result.clone()).chain(unnamed)
    }
}

fn key(name: &str) -> Cow<'_, str> {
    shortened(name.trim(), LONGEST_NAME)
}

/// A message in one short line.
pub(super) fn brief(message: &str) -> String {
    let words: Vec<_> = message.split_whitespace().take(LONGEST_MESSAGE).collect();
    shortened(&words.join(" "), LONGEST_MESSAGE).into_owned()
}

/// `words` are a runner's for passed, failed and skipped.
pub(super) fn outcome(word: &str, words: [&str; 3]) -> Option<TestOutcome> {
    words.into_iter().zip([Passed, Failed, Skipped]).find(|it| it.0 == word).map(|it| it.1)
}

/// The sum of the numbers before these labels, as in `2 passed, 1 failed`.
pub(super) fn count(summary: &str, labels: &[&str]) -> usize {
    let words = summary.split([' ', ',', ';']);
    let labelled = words.clone().zip(words.skip(1)).filter(|it| labels.contains(&it.1));
    labelled.filter_map(|it| it.0.parse().ok()).fold(0, usize::saturating_add)
}

/// The number at the start of a text.
pub(super) fn number(text: &str) -> Option<usize> {
    text.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}

pub(super) fn seconds(seconds: f64) -> Nanos {
    Nanos((seconds * 1e9) as u64)
}

/// The name in `name (1.5ms)`.
pub(super) fn before_time(text: &str) -> Option<&str> {
    let (name, time) = text.strip_suffix("ms)")?.rsplit_once(" (")?;
    number(time).map(|_| name)
}
