//! The table of mutants.

use chaos::plan::Size;
use chaos_node::Nanos;
use serde::Serialize;

/// The result for one mutant.
#[derive(Debug, Serialize)]
pub(super) struct Row {
    pub(super) mutant: &'static str,
    /// The check that found it first.
    pub(super) check: Option<String>,
    /// The number of runs for each base seed; none if it was not found.
    pub(super) runs: Vec<Option<u64>>,
    /// The size of the shrunk run.
    pub(super) shrunk: Option<Size>,
    /// The command that repeats the shrunk run.
    pub(super) replay: Option<String>,
    /// For all base seeds together.
    pub(super) finding: Nanos,
    pub(super) shrinking: Nanos,
}

/// One line per mutant, and a summary.
pub(super) fn table(rows: &[Row], most: u64) -> String {
    let names = rows.iter().map(|row| row.mutant.len() + 2).fold(28, usize::max);
    let mut text = format!(
        "{:<names$}{:<22}{:>8}{:>14}{:>12}{:>8}{:>11}{:>11}\n",
        "mutant", "found by", "runs", "(range)", "operations", "faults", "finding", "shrinking"
    );
    let seconds = |time: Nanos| format!("{:.1} s", time.as_secs_f64());
    for row in rows {
        let size = |of: fn(&Size) -> usize| {
            row.shrunk.as_ref().map_or("–".into(), |s| of(s).to_string())
        };
        text += &format!(
            "{:<names$}{:<22}{:>8}{:>14}{:>12}{:>8}{:>11}{:>11}\n",
            row.mutant,
            row.check.as_deref().unwrap_or("not found"),
            shown(median(&row.runs), most),
            format!(
                "({}–{})",
                shown(row.runs.iter().flatten().min().copied(), most),
                shown(worst(&row.runs), most)
            ),
            size(|size| size.operations),
            size(|size| size.faults),
            seconds(row.finding),
            seconds(row.shrinking),
        );
    }
    text + &sums(rows, most)
}

/// The medians of all mutants, and how many were found.
fn sums(rows: &[Row], most: u64) -> String {
    let medians: Vec<Option<u64>> = rows.iter().map(|row| median(&row.runs)).collect();
    let runs = shown(median(&medians), most);
    let size = |of: fn(&Size) -> usize| {
        let sizes = rows.iter().map(|row| row.shrunk.as_ref().map(|size| of(size) as u64));
        median(&sizes.collect::<Vec<_>>()).map_or("–".to_owned(), |size| size.to_string())
    };
    let (operations, faults) = (size(|size| size.operations), size(|size| size.faults));
    let found = rows.iter().filter(|row| row.runs.iter().all(Option::is_some)).count();
    format!(
        "\n{found} of {} found from every base seed within {most} runs; medians: {runs} runs, \
         {operations} operations, {faults} faults\n",
        rows.len()
    )
}

fn shown(runs: Option<u64>, most: u64) -> String {
    runs.map_or_else(|| format!(">{most}"), |runs| runs.to_string())
}

/// The lower median. A missing value counts as larger than all others.
fn median(values: &[Option<u64>]) -> Option<u64> {
    let mut values: Vec<u64> = values.iter().map(|value| value.unwrap_or(u64::MAX)).collect();
    values.sort_unstable();
    let middle = values.get(values.len().saturating_sub(1) / 2).copied();
    middle.filter(|value| *value != u64::MAX)
}

fn worst(values: &[Option<u64>]) -> Option<u64> {
    values.iter().map(|value| value.unwrap_or(u64::MAX)).max().filter(|value| *value != u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::{Nanos, Row, median, table, worst};

    #[test]
    fn a_long_name_widens_the_first_column() {
        let row = |mutant| Row {
            mutant,
            check: Some("linearizable".to_owned()),
            runs: vec![Some(1)],
            shrunk: None,
            replay: None,
            finding: Nanos::ZERO,
            shrinking: Nanos::ZERO,
        };
        let text = table(&[row("short"), row("multi-paxos-own-promise-volatile")], 10);
        let columns: Vec<_> = text.lines().filter_map(|line| line.find("  linearizable")).collect();
        assert_eq!(columns, [32, 32], "{text}");
    }

    #[test]
    fn a_missing_value_is_larger_than_all_others() {
        assert_eq!(median(&[Some(9), Some(1), Some(4)]), Some(4));
        assert_eq!(median(&[Some(9), None, Some(4)]), Some(9));
        assert_eq!(median(&[None, Some(1), None]), None);
        assert_eq!((worst(&[Some(1), Some(3)]), worst(&[Some(1), None])), (Some(3), None));
        assert_eq!(median(&[]), None);
    }
}
