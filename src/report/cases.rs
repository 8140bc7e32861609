//! The tables of the user's tests and assertions, for the terminal and the HTML report.

use super::words;
use crate::record::cases::{AssertionTotal, Cases, TestTotal};
use chaos::text::one_line;

pub(super) struct Table {
    pub(super) title: &'static str,
    /// The first column has names, and the others are counts of runs or times.
    pub(super) heads: Vec<&'static str>,
    /// The worst first.
    pub(super) rows: Vec<Row>,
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
    let tests = Table { title: "Tests", heads, rows: tests.into_iter().map(test).collect() };
    let (heads, rows) = (
        vec!["assertion", "failed", "held"],
        cases.assertions().into_iter().map(assertion).collect(),
    );
    [tests, Table { title: "Assertions", heads, rows }]
        .into_iter()
        .filter(|table| !table.rows.is_empty())
}
