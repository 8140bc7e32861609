//! The tables of the user's tests and assertions, for the terminal and the HTML report.

use super::words;
use crate::record::cases::{AssertionTotal, Cases, TestTotal};
use chaos::text::{one_line, shortened};
use std::borrow::Cow;

pub(super) struct Table {
    pub(super) title: &'static str,
    /// The first column has names, and the others are counts of runs or times.
    pub(super) heads: Vec<&'static str>,
    /// The worst first.
    pub(super) rows: Vec<Row>,
    /// Cuts a name down to so many characters.
    pub(super) shorten: fn(&str, usize) -> Cow<'_, str>,
}

pub(super) struct Row {
    pub(super) cells: Vec<String>,
    /// Where it is in the source, if that is known.
    pub(super) location: String,
    pub(super) has_failed: bool,
    /// Whether it never ran or never held.
    pub(super) is_missed: bool,
}

/// Those that have rows.
pub(super) fn tables(cases: &Cases) -> impl Iterator<Item = Table> {
    let mut tests = cases.tests();
    // The terminal shows only the first rows.
    tests.sort_by_key(|test| test.passed + test.failed == 0);
    let has_times = tests.iter().any(|test| test.mean_time().is_some());
    let has_skips = tests.iter().any(|test| test.skipped > 0);
    let test = |test: &TestTotal| {
        let mut cells = vec![one_line(&test.name).into_owned()];
        cells.extend([test.failed, test.passed + test.failed].map(words::grouped));
        cells.extend(has_skips.then(|| words::grouped(test.skipped)));
        cells.extend(has_times.then(|| test.mean_time().map_or("–".to_owned(), words::span)));
        Row {
            cells,
            location: String::new(),
            has_failed: test.failed > 0,
            is_missed: test.passed + test.failed == 0,
        }
    };
    let assertion = |total: &AssertionTotal| {
        let own = &total.assertion;
        let mut cells = vec![format!("{}: {}", own.kind.name(), one_line(&own.message))];
        cells.extend([total.failed, total.held].map(words::grouped));
        let location = one_line(&own.location).into_owned();
        Row { cells, location, has_failed: total.failed > 0, is_missed: total.is_missed() }
    };
    let heads = ["test", "failed", "runs"].into_iter().chain(has_skips.then_some("skipped"));
    let heads = heads.chain(has_times.then_some("time")).collect();
    let tests = Table {
        title: "Tests",
        heads,
        rows: tests.into_iter().map(test).collect(),
        shorten: ending,
    };
    let (heads, rows) = (
        vec!["assertion", "failed", "held"],
        cases.assertions().into_iter().map(assertion).collect(),
    );
    [tests, Table { title: "Assertions", heads, rows, shorten: shortened }]
        .into_iter()
        .filter(|table| !table.rows.is_empty())
}

/// The last characters. The names of tests begin with what they share: a file, a module or a class.
fn ending(name: &str, most: usize) -> Cow<'_, str> {
    match name.char_indices().rev().nth(most) {
        None => Cow::Borrowed(name),
        Some((at, cut)) => Cow::Owned(format!("…{}", &name[at + cut.len_utf8()..])),
    }
}

#[cfg(test)]
mod tests {
    use super::{Cases, tables};
    use chaos::facts::notes::{TestOutcome, TestResult};

    #[test]
    fn the_name_of_a_test_keeps_its_end() {
        let (mut cases, name) = (Cases::default(), "tests/é.py::test_a".to_owned());
        cases.add(&[TestResult { name, outcome: TestOutcome::Passed, time: None }], &[]);
        let table = tables(&cases).next().unwrap();
        let shown = [11, 18].map(|most| (table.shorten)(&table.rows[0].cells[0], most));
        assert_eq!(shown, ["….py::test_a", "tests/é.py::test_a"]);
    }
}
