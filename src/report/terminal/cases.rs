//! The tables of tests and assertions at the end of a campaign.

use crate::record::CampaignEnd;
use crate::report::cases;
use chaos::text::Paint;
use std::fmt::Write;

/// Characters of a name.
const NAME: usize = 52;

pub(super) fn own_tests(out: &mut String, end: &CampaignEnd, verbose: bool, paint: Paint) {
    const ROWS: usize = 30;
    for table in cases::tables(&end.runs.cases) {
        let rows = &table.rows[..table.rows.len().min(if verbose { usize::MAX } else { ROWS })];
        let width = rows
            .iter()
            .map(|row| row.cells[0].chars().count())
            .max()
            .unwrap_or(0)
            .clamp(9, NAME + 1);
        let line = |cells: &[String]| {
            let numbers = cells[1..].iter().map(|cell| format!("  {cell:>7}"));
            format!("  {:<width$}{}", (table.shorten)(&cells[0], NAME), numbers.collect::<String>())
        };
        let heads: Vec<String> = table.heads.iter().map(|head| (*head).to_owned()).collect();
        let _ = writeln!(out, "\n{}", paint.bold(&line(&heads)));
        for row in rows {
            let _ = match line(&row.cells) {
                line if row.has_failed => writeln!(out, "{}", paint.bad(&line)),
                line if row.is_missed => writeln!(out, "{}", paint.doubtful(&line)),
                line => writeln!(out, "{line}"),
            };
        }
        if rows.len() < table.rows.len() {
            let _ =
                writeln!(out, "  and {} more, which `-v` prints", table.rows.len() - rows.len());
        }
    }
}
