//! What all reports say about the lines that a campaign has executed.

use super::words::{count, grouped};
use chaos_backend_coverage::{Coverage, Gap, LineState};
use schemars::JsonSchema;
use serde::Serialize;

/// The totals, and what could not be recorded.
pub(super) fn sentences(coverage: &Coverage) -> Vec<String> {
    let CoverageReport { lines, never, after_fault, skipped, omitted, .. } =
        CoverageReport::of(coverage);
    let mut all = Vec::new();
    if lines > 0 {
        let files = count(coverage.files.len() as u64, "file");
        let late = if after_fault > 0 {
            format!(", and {} only after a fault", grouped(after_fault))
        } else {
            String::new()
        };
        all.push(format!(
            "{} of {} in {files} never ran{late}",
            grouped(never),
            count(lines, "line")
        ));
    }
    if lines == 0 || !skipped.is_empty() {
        let programs = if skipped.is_empty() {
            "any program".to_owned()
        } else {
            format!("`{}`", skipped.join("`, `"))
        };
        all.push(format!(
            "no lines of yours were found in {programs}. chaos reads only Go, Python from 3.8, and C, C++ and Rust with debug info (`-g`). \
             `--coverage=NAME` selects the sources whose path contains NAME, also those of a dependency"
        ));
    }
    all.extend(omitted.iter().map(|phrase| format!("chaos did not record {phrase}")));
    all
}

/// Why it never ran, and what else it has.
pub(super) fn details(gap: &Gap) -> Vec<String> {
    let why = gap
        .condition
        .as_ref()
        .map_or("never called".to_owned(), |condition| format!("skipped at {condition}"));
    [why]
        .into_iter()
        .chain((!gap.calls.is_empty()).then(|| format!("with {}", gap.calls.join(", "))))
        .collect()
}

/// The lines of your code that runs have executed.
#[derive(Serialize, JsonSchema)]
pub(super) struct CoverageReport {
    /// All lines with code.
    lines: u64,
    never: u64,
    /// Those that ran, but in no run before its first fault.
    after_fault: u64,
    /// The programs without line tables for your code.
    skipped: Vec<String>,
    /// The other code that chaos did not record, as text for people.
    omitted: Vec<String>,
    /// The largest parts that never ran. Those that faults could reach come first.
    gaps: Vec<GapReport>,
}

#[derive(Serialize, JsonSchema)]
struct GapReport {
    lines: u64,
    function: String,
    file: String,
    line: u32,
    /// Where runs went another way. Null if nothing calls the function.
    condition: Option<String>,
    /// The other functions that have most of its lines.
    calls: Vec<String>,
}

impl CoverageReport {
    pub(super) fn of(coverage: &Coverage) -> CoverageReport {
        let [never, after_fault, ran] = [LineState::Never, LineState::AfterFault, LineState::Ran]
            .map(|state| coverage.count(state));
        let report = |Gap { lines, function, file, line, condition, calls }| GapReport {
            lines,
            function,
            file,
            line,
            condition,
            calls,
        };
        let (skipped, gaps) = (
            coverage.skipped.iter().cloned().collect(),
            coverage.gaps.iter().cloned().map(report).collect(),
        );
        let omitted = coverage.omitted.iter().cloned().collect();
        CoverageReport {
            lines: never + after_fault + ran,
            never,
            after_fault,
            skipped,
            omitted,
            gaps,
        }
    }
}
