//! The diagnostics in a summary. Those that need attention are printed whole, and the others only by their codes.

use super::summary::{Detail, WIDTH, has_new_finding, labelled, shown};
use crate::record::{CampaignEnd, Reported, RunRecord, Status};
use crate::report::words;
use chaos::diagnostic::{Diagnostic, Severity};
use chaos::text::{self, Paint};
use std::collections::BTreeSet;
use std::fmt::Write;

/// Prints the diagnostics that need attention, and returns the other notes.
pub(super) fn diagnostics<'a>(
    out: &mut String,
    end: &'a CampaignEnd,
    detail: Detail,
    paint: Paint,
) -> Vec<Reported<'a>> {
    let is_unknown = end.status() == Status::Unknown;
    let (mut notes, mut all): (Vec<_>, Vec<_>) =
        end.diagnostics().into_iter().partition(|reported| {
            let note = &reported.diagnostic;
            let may_explain = explains_failure(note) || (is_unknown && !is_standing(note));
            detail == Detail::Brief && reported.severity == Severity::Note && !may_explain
        });
    let is_brief = detail != Detail::Verbose && has_new_finding(end);
    notes.retain(|reported| !(is_brief && is_of_search(&reported.diagnostic)));
    // One interruption leaves several steps unfinished, and their advice is the same.
    let is_unfinished =
        |diagnostic: &Diagnostic| matches!(diagnostic, Diagnostic::Unfinished { .. });
    if detail != Detail::Verbose {
        all.dedup_by(|later, first| {
            is_unfinished(&later.diagnostic) && is_unfinished(&first.diagnostic)
        });
    }
    if !all.is_empty() {
        let _ = writeln!(out);
    }
    for reported in &all {
        let label = words::label(reported);
        let _ = match reported.severity {
            Severity::Note => writeln!(out, "{}", paint.bold(&label)),
            Severity::Warning | Severity::Unknown => writeln!(out, "{}", paint.doubtful(&label)),
        };
        for line in text::wrapped(&words::diagnostic(reported, end), WIDTH - 2) {
            let _ = writeln!(out, "  {line}");
        }
        let _ = match reported.example {
            Some(RunRecord { folder: Some(folder), .. }) => {
                writeln!(out, "    look    chaos open {}", shown(&end.start.out.join(folder)))
            }
            Some(run) => writeln!(out, "    repeat  {}", text::one_line(&run.replay)),
            None => Ok(()),
        };
    }
    notes
}

/// A line for what the search has tried, and one with the codes of all other notes.
pub(super) fn folded(out: &mut String, notes: &[Reported<'_>], end: &CampaignEnd) {
    let mut names = BTreeSet::new();
    for note in notes {
        let of = note.workload.filter(|_| end.start.workloads.len() > 1);
        let of = of.map_or_default(|name| format!("{name}: "));
        match note.diagnostic {
            // The headline of a night counts all nights.
            Diagnostic::SituationsLeft { .. } | Diagnostic::SituationsTried { .. }
                if end.start.memory.is_some() => {}
            Diagnostic::SituationsLeft { tried, total, runs, .. } => {
                let rest = match end.start.runs {
                    Some(_) => "`-n auto` tries the rest in",
                    None => "the rest would have taken",
                };
                let runs = words::count(runs, "run");
                labelled(
                    out,
                    "search",
                    &[format!("{of}{tried} of {total} situations; {rest} about {runs}")],
                );
            }
            Diagnostic::SituationsTried { tried, total, .. } => {
                labelled(out, "search", &[format!("{of}{tried} of {total} situations")]);
            }
            Diagnostic::AmountsTried { .. } if end.status() == Status::Valid => {
                labelled(out, "limits", &[format!("{of}{}", note.diagnostic)]);
            }
            _ => _ = names.insert(note.diagnostic.code().name.to_owned()),
        }
    }
    let mut names = Vec::from_iter(names);
    if let Some(last) = names.last_mut() {
        *last += " (see `-v` or the report)";
    }
    labelled(out, "notes", &names);
}

/// Whether a note follows from the workload or from the search, and so says nothing about this campaign's result.
fn is_standing(note: &Diagnostic) -> bool {
    is_of_search(note)
        || note.is_unreached()
        || matches!(note, Diagnostic::FsyncUntested | Diagnostic::NotChecked { .. })
}

fn is_of_search(note: &Diagnostic) -> bool {
    matches!(
        note,
        Diagnostic::SituationsLeft { .. }
            | Diagnostic::SituationsTried { .. }
            | Diagnostic::AmountsTried { .. }
            | Diagnostic::SearchLimited { .. }
    )
}

fn explains_failure(note: &Diagnostic) -> bool {
    matches!(
        note,
        Diagnostic::SuspectNodes { .. }
            | Diagnostic::NodesUnconnected { .. }
            | Diagnostic::AlwaysFails { .. }
    )
}
