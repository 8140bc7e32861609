//! The largest parts of the user's code that never ran.

use super::summary::WIDTH;
use crate::report::line_coverage::{details, sentences};
use crate::report::words;
use chaos::text;
use chaos_backend_coverage::Coverage;
use std::fmt::Write;

/// The gaps that are shown without `verbose`.
const SHOWN: usize = 5;

pub(super) fn gaps(out: &mut String, coverage: &Coverage, verbose: bool) {
    let mut label = "\ncoverage ";
    for sentence in sentences(coverage) {
        for line in text::wrapped(&text::one_line(&sentence), WIDTH - 9) {
            let _ = writeln!(out, "{:<9}{line}", std::mem::take(&mut label));
        }
    }
    let short = |line: &str| text::shortened(&text::one_line(line), WIDTH).into_owned();
    for gap in coverage.gaps.iter().take(if verbose { usize::MAX } else { SHOWN }) {
        let _ = writeln!(
            out,
            "{:>11}  {}:{} in {}",
            words::count(gap.lines, "line"),
            text::one_line(&gap.file),
            gap.line,
            short(&gap.function)
        );
        for detail in details(gap) {
            let _ = writeln!(out, "{:13}{}", "", short(&detail));
        }
    }
}
