//! The table of a campaign's workloads, the worst first.

use crate::record::{CampaignEnd, RunRecord, Tally, WorkloadStart};
use crate::report::words;
use chaos::text::{self, Paint};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// More workloads without a failure than this are one row.
pub(super) const DULL: usize = 3;

/// Characters of a workload's name.
const LONGEST_NAME: usize = 36;

/// A workload with its runs so far.
#[derive(Clone, Debug, Default)]
pub(super) struct Part {
    pub(super) name: String,
    pub(super) tally: Tally,
    /// The seeds of running runs.
    pub(super) running: BTreeSet<u64>,
}

impl Part {
    pub(super) fn new(name: &str) -> Part {
        Part { name: name.to_owned(), ..Part::default() }
    }

    pub(super) fn ended(&mut self, run: &RunRecord) {
        self.running.remove(&run.seed);
        self.tally.add(run);
    }
}

pub(super) fn parts(end: &CampaignEnd) -> Vec<Part> {
    let part = |workload: &WorkloadStart| {
        let tally = end.runs.part(&workload.name).map(|part| part.tally.clone());
        Part { tally: tally.unwrap_or_default(), ..Part::new(&workload.name) }
    };
    end.start.workloads.iter().map(part).collect()
}

/// At most `lines` lines, heading included.
pub(super) fn table(parts: &[Part], lines: usize, paint: Paint) -> Vec<String> {
    let mut sorted: Vec<&Part> = parts.iter().collect();
    sorted.sort_by_key(|part| Reverse((part.tally.invalid, part.tally.unknown)));
    let width = parts.iter().map(|part| name(part).chars().count()).max().unwrap_or(0).max(8);
    let under_way = parts.iter().any(|part| !part.running.is_empty());
    let current = if under_way { "  current" } else { "" };
    let heading = format!(
        "  {:<width$}  {:>8}  {:>7}  {:>7}  {:>18}{current}",
        "workload", "done", "failed", "unknown", "run time"
    );
    // After the end, all workloads without a failure are one row.
    let calm = |part: &&Part| part.tally.invalid + part.tally.unknown == 0;
    let dull = if under_way { 0 } else { sorted.iter().filter(|part| calm(part)).count() };
    let interesting = if dull > DULL { sorted.len() - dull } else { sorted.len() };
    let shown = match lines.saturating_sub(1) {
        room if room >= interesting => interesting,
        room => room.saturating_sub(1),
    };
    let mut rows = vec![heading];
    rows.extend(sorted[..shown].iter().map(|part| workload_row(part, width, paint)));
    let rest = &sorted[shown..];
    match rest.iter().all(calm) && !under_way {
        _ if rest.is_empty() => {}
        true => {
            let runs = words::count(rest.iter().map(|part| part.tally.runs()).sum(), "run");
            rows.push(format!("  and {} more, all valid in {runs}", rest.len()));
        }
        false => rows.push(format!("  and {} more", rest.len())),
    }
    rows
}

fn workload_row(part: &Part, width: usize, paint: Paint) -> String {
    let Tally { invalid, unknown, .. } = part.tally;
    let name = format!("{:<width$}", name(part));
    let name = match (invalid, unknown) {
        (0, 0) => name,
        (0, _) => paint.doubtful(&name),
        _ => paint.bad(&name),
    };
    let time = match part.tally.runs() {
        0 => "–".to_owned(),
        _ => words::run_time(&part.tally),
    };
    let done = words::grouped(part.tally.runs());
    let (invalid, unknown) = (words::grouped(invalid), words::grouped(unknown));
    let current = seeds(&part.running);
    format!("  {name}  {done:>8}  {invalid:>7}  {unknown:>7}  {time:>18}{current}")
}

fn name(part: &Part) -> String {
    text::shortened(&text::one_line(&part.name), LONGEST_NAME).into_owned()
}

/// The oldest first, because one that hangs is among them.
fn seeds(running: &BTreeSet<u64>) -> String {
    let first = running.first().map_or_default(|seed| format!("  {seed}"));
    match running.len() {
        0 | 1 => first,
        all => format!("{first} +{}", all - 1),
    }
}

#[cfg(test)]
mod tests {
    use super::{Part, table};
    use crate::report::sample;
    use chaos::text::Paint;

    fn parts() -> Vec<Part> {
        let mut parts: Vec<Part> = ["calm", "doubtful", "broken", "new"].map(Part::new).into();
        let runs = sample::runs(&sample::campaign());
        parts[0].ended(&runs[0]);
        parts[1].ended(&runs[6]);
        runs.iter().for_each(|run| parts[2].ended(run));
        parts[2].running.extend([30, 31, 32]);
        parts
    }

    #[test]
    fn the_worst_come_first_and_the_others_stay_in_order() {
        let rows = table(&parts(), 100, Paint::new(false));
        let names: Vec<_> = rows.iter().map(|row| row.split_whitespace().next().unwrap()).collect();
        assert_eq!(names, ["workload", "broken", "doubtful", "calm", "new"]);
        assert!(rows[1].ends_with("  30 +2"), "{rows:#?}");
    }

    #[test]
    fn what_does_not_fit_is_counted() {
        let rows = table(&parts(), 4, Paint::new(false));
        assert_eq!((rows.len(), rows[3].as_str()), (4, "  and 2 more"));
    }
}
