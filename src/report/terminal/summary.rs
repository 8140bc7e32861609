//! The summary at the end of a campaign.

use super::cases::own_tests;
use super::findings::findings;
use super::notes::{diagnostics, folded};
use super::passed;
use super::table::{DULL, parts, table};
use crate::record::{
    CampaignEnd, Expectation, FaultCounts, FixVerdict, NotReproduced, OperationCounts, Recurrence,
    Spans, State, Status, Tally, TotalCosts,
};
use crate::report::{checks, night, recoveries, search, words};
use crate::shell::quoted;
use chaos::check::ViolationKind;
use chaos::client::GaveUp;
use chaos::diagnostic::Severity;
use chaos::experiment::verification::Verification;
use chaos::facts::notes::ServiceKind;
use chaos::text;
use chaos::text::Paint;
use chaos_node::Nanos;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::Path;

/// Items of a list that are shown; the page of the campaign has all.
pub(super) const SHOWN: usize = 8;
/// With fewer runs it means little that they did not reach a mark.
const ENOUGH_RUNS: u64 = 100;
/// Longer sentences continue on the next line.
pub(super) const WIDTH: usize = 78;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Detail {
    /// Most notes are only named.
    Brief,
    /// With all notes, and with statistics.
    Verbose,
}

/// What matters comes first: failures or what held, then what is in doubt, and at last the sums in a line.
pub(super) fn summary(end: &CampaignEnd, detail: Detail, paint: Paint) -> String {
    let verbose = detail == Detail::Verbose;
    let tally = &end.runs.tally;
    let mut out = String::new();
    let (has_passed, tonight) = (passed::applies(end), end.night());
    if let Some(own) = &tonight {
        let _ = writeln!(out, "\n{}", paint.bold(&night::headline(own, end)));
        for line in night::details(own, end).iter().take(SHOWN) {
            let _ = writeln!(out, "  {line}");
        }
    }
    if has_passed {
        let _ = writeln!(out);
        passed::properties(&mut out, end, verbose, paint);
        let _ = writeln!(out);
        passed::faults(&mut out, end);
    }
    let head = out.len();
    if verbose {
        let _ = writeln!(out);
        totals(&mut out, tally, end, paint);
    }
    let parts = parts(end);
    // Its rows would all be folded.
    let is_folded = parts.len() > DULL && tally.invalid + tally.unknown == 0;
    if parts.len() > 1 && !is_folded {
        let _ = writeln!(out, "\n{}", table(&parts, usize::MAX, paint).join("\n"));
    }
    own_tests(&mut out, end, verbose, paint);
    expectations(&mut out, end, paint);
    findings(&mut out, end, paint);
    unknowns(&mut out, end, paint);
    if tonight.is_none() {
        regressions(&mut out, end, paint);
    }
    reproduction(&mut out, end, paint);
    let notes = diagnostics(&mut out, end, detail, paint);
    if let Some(coverage) = &end.coverage {
        super::line_coverage::gaps(&mut out, coverage, verbose);
    }
    if !has_passed || out.len() > head {
        let _ = writeln!(out);
    }
    if verbose || !has_new_finding(end) {
        statistics(&mut out, end, detail);
    } else if tally.operations.ok < tally.operations.fail {
        // They may explain the finding.
        refusals(&mut out, end, verbose);
    }
    folded(&mut out, &notes, end);
    let _ = writeln!(out, "report   chaos open {}", shown(&end.start.out));
    if let Some(command) = words::resume(end) {
        let _ = writeln!(out, "go on    {}", text::one_line(&command));
    }
    let _ = writeln!(out, "{}", sums(tally, end, paint));
    text::without_ci_commands(&out)
}

/// Then the summary ends with the findings, what to do next, and the totals.
pub(super) fn has_new_finding(end: &CampaignEnd) -> bool {
    end.findings().iter().any(|finding| finding.state == State::New)
}

/// What was tested, and how far the search has come.
fn statistics(out: &mut String, end: &CampaignEnd, detail: Detail) {
    let (verbose, has_passed) = (detail == Detail::Verbose, passed::applies(end));
    never_reached(out, end);
    // Faults cause refusals, so those only matter if they may explain a doubt, or if most operations did not succeed.
    let OperationCounts { ok, fail, info } = end.runs.tally.operations;
    if verbose || end.status() == Status::Unknown || ok < fail + info {
        refusals(out, end, verbose);
    }
    checked(out, end, verbose, has_passed);
    labelled(out, "caused", &Vec::from_iter(search::caused(end)));
    if verbose {
        labelled(out, "tried", &Vec::from_iter(search::sweep(end)));
        labelled(out, "reached", &Vec::from_iter(search::reached(end)));
    }
    let shown_recoveries = match detail {
        Detail::Brief => usize::from(has_passed),
        Detail::Verbose => usize::MAX,
    };
    for (index, recovery) in recoveries::all(end).iter().take(shown_recoveries).enumerate() {
        let _ =
            writeln!(out, "{:<9}{}", if index == 0 { "recovery" } else { "" }, recovery.line(end));
    }
    costs(out, &end.runs.costs);
}

fn expectations(out: &mut String, end: &CampaignEnd, paint: Paint) {
    let all = end.expectations();
    if !all.is_empty() {
        let _ = writeln!(out);
    }
    for (workload, expectation) in all {
        let runs = end.runs.part(&workload.name).map_or(0, |part| part.tally.runs());
        let name = match end.start.workloads.len() {
            0 | 1 => String::new(),
            _ => format!("{}: ", text::one_line(&workload.name)),
        };
        let _ = writeln!(out, "{}", expected(&name, expectation, runs, paint));
    }
}

/// Whether the expected violation was found.
fn expected(workload: &str, expectation: Expectation, runs: u64, paint: Paint) -> String {
    let all = words::count(runs, "run");
    match expectation {
        Expectation::Met { property, runs } => paint
            .good(&format!("✓ {workload}{property} was violated in {runs} of {all}, as expected")),
        Expectation::Missed { property } => paint.bad(&format!(
            "✗ {workload}{property} was expected to be violated, but was in none of {all}"
        )),
        Expectation::Other { property, runs } => paint.bad(&format!(
            "✗ {workload}{property} was expected to be violated, but {runs} of {all} violated something \
             else"
        )),
    }
}

fn totals(out: &mut String, tally: &Tally, end: &CampaignEnd, paint: Paint) {
    let Tally { valid, invalid, unknown, operations: OperationCounts { ok, fail, info }, .. } =
        *tally;
    let FaultCounts { attempted, applied, effective } = tally.faults;
    let counts = |cells: [(&'static str, u64); 3]| cells.map(|(head, n)| (head, words::grouped(n)));
    let mut runs = counts([("valid", valid), ("violated", invalid), ("unknown", unknown)]).to_vec();
    runs.push(("run time", words::run_time(tally)));
    row(out, paint, "runs", &runs);
    row(out, paint, "operations", &counts([("ok", ok), ("fail", fail), ("info", info)]));
    let faults = [("attempted", attempted), ("applied", applied), ("effective", effective)];
    row(out, paint, "faults", &counts(faults));
    let (tester, nodes) = (words::span(end.tester_cpu), words::span(end.node_cpu));
    let ratio = ratio(end.tester_cpu, end.node_cpu);
    row(out, paint, "CPU time", &[("chaos", tester), ("nodes", nodes), ("ratio", ratio)]);
}

/// A row of numbers below their names.
fn row(out: &mut String, paint: Paint, name: &str, cells: &[(&str, String)]) {
    let width =
        |(head, cell): &(&str, String)| head.chars().count().max(cell.chars().count()).max(11);
    let (mut heads, mut values) = (String::new(), String::new());
    for cell in cells {
        let width = width(cell);
        let _ = write!(heads, "  {:>width$}", cell.0);
        let _ = write!(values, "  {:>width$}", cell.1);
    }
    let _ = writeln!(out, "  {:<11}{heads}", "");
    let _ = writeln!(out, "  {}{values}", paint.bold(&format!("{name:<11}")));
}

fn ratio(tester: Nanos, nodes: Nanos) -> String {
    match nodes {
        Nanos::ZERO => "–".to_owned(),
        _ => format!("{:.2}", tester.as_secs_f64() / nodes.as_secs_f64()),
    }
}

fn unknowns(out: &mut String, end: &CampaignEnd, paint: Paint) {
    for (reason, (runs, first)) in end.runs.undecided().into_iter().take(SHOWN) {
        let reason = text::one_line(reason);
        let (count, example) = (words::count(runs, "run"), words::named(first, end));
        let unknown = paint.doubtful("unknown");
        let reason = text::wrapped(&reason, WIDTH - 2).join("\n  ");
        let _ = writeln!(out, "\n{unknown} {count}, such as {example}:\n  {reason}");
    }
}

fn regressions(out: &mut String, end: &CampaignEnd, paint: Paint) {
    let all = end.recurrences();
    if all.is_empty() {
        return;
    }
    let fails = |(_, now): &&(_, Recurrence)| {
        matches!(now, Recurrence::StillFails | Recurrence::FailsOtherwise)
    };
    let (failing, known) = (all.iter().filter(fails).count(), all.len() as u64);
    let known = words::count(known, "known failure");
    let head = format!("{known}, {failing} still failing");
    let _ = writeln!(out, "\n{}", if failing > 0 { paint.bad(&head) } else { paint.good(&head) });
    for (tried, now) in all.iter().take(SHOWN) {
        let (name, now) = (words::remembered(tried, end), words::recurrence(tried, *now));
        let _ = writeln!(out, "  {name} {now}: {}", words::saved(tried, end));
    }
    if all.len() > SHOWN {
        let _ = writeln!(out, "  and {} more", all.len() - SHOWN);
    }
}

/// A stored kind has hyphens for spaces, so that the exit status 1 would read as -1.
fn readable(kind: &ViolationKind) -> String {
    kind.to_string().replace(":-", ": ")
}

/// What became of a saved failure, unless it reproduced.
fn reproduction(out: &mut String, end: &CampaignEnd, paint: Paint) {
    // A verification says that itself.
    if end.start.verifies().is_some() {
        return;
    }
    if let Some(kind) = end.differs() {
        let kind = readable(kind);
        let text =
            format!("the failure above is not the saved one, which was of the kind `{kind}`");
        let _ = writeln!(out, "\n{}", paint.doubtful(&text::one_line(&text)));
    }
    let Some(NotReproduced { kind, why, retry }) = end.missed() else { return };
    let text = format!("the saved failure did not reproduce: {}", readable(kind));
    let _ = writeln!(out, "\n{}", paint.doubtful(&text::one_line(&text)));
    for line in text::wrapped(&text::one_line(&why), WIDTH - 2) {
        let _ = writeln!(out, "  {line}");
    }
    if let Some(retry) = retry {
        let _ = writeln!(out, "    try     {}", text::one_line(&retry));
    }
}

/// The marks that no run reached. A few runs, or runs without faults, are not expected to reach them.
fn never_reached(out: &mut String, end: &CampaignEnd) {
    if end.start.workloads.iter().all(|workload| workload.faults.is_empty()) {
        return;
    }
    let never = end.marks().into_iter().filter(|mark| mark.runs == 0 && mark.of >= ENOUGH_RUNS);
    let mut targets: BTreeMap<(&str, u64), Vec<&str>> = BTreeMap::new();
    never.for_each(|mark| targets.entry((mark.target, mark.of)).or_default().push(mark.name));
    for ((target, runs), names) in targets {
        let of = match end.start.marks.len() {
            0 | 1 => String::new(),
            _ => format!(" of {target}"),
        };
        let more = match names.len().saturating_sub(SHOWN) {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        let (runs, names) = (words::count(runs, "run"), names[..names.len().min(SHOWN)].join(", "));
        let _ = writeln!(out, "never reached in {runs}{of}: {names}{more}");
    }
}

/// The reasons of refusals, the most frequent first. Those of less than one operation in a hundred need
/// `verbose`. So do those of indeterminate operations, which all faults cause, unless most did not succeed.
fn refusals(out: &mut String, end: &CampaignEnd, verbose: bool) {
    let OperationCounts { ok, fail, info } = end.runs.tally.operations;
    let all = ok + fail + info;
    let indeterminate = (verbose || ok < fail + info).then_some(("info", &end.runs.indeterminate));
    for (label, reasons) in [("refused", &end.runs.refusals)].into_iter().chain(indeterminate) {
        let mut reasons: Vec<_> =
            reasons.iter().filter(|(_, count)| verbose || **count * 100 >= all).collect();
        reasons.sort_by_key(|(_, count)| Reverse(**count));
        for (reason, count) in reasons.into_iter().take(SHOWN) {
            let (count, all) = (words::grouped(*count), words::grouped(all));
            // That tag only says that the client did not send the request again.
            let reason = GaveUp::TriedOnce.removed_from(reason);
            let _ =
                writeln!(out, "{label:<9}{count} of {all} operations: {}", text::one_line(reason));
        }
    }
}

/// The kinds of the services, and how much each property checked. The many properties of a protocol need `verbose`.
/// A campaign that `has_passed` lists them first.
fn checked(out: &mut String, end: &CampaignEnd, verbose: bool, has_passed: bool) {
    let all = if has_passed { Default::default() } else { checks::checks(end) };
    let is_shown = (verbose || all.len() <= SHOWN)
        && all.values().any(|it| it.amount > 0)
        && !end.start.workloads.iter().all(|workload| workload.test);
    let amounts = all.iter().filter(|_| is_shown).map(|(name, it)| {
        format!("{name} ({}{})", it.amount(*name), if it.violated > 0 { ", violated" } else { "" })
    });
    let [servers, workers, mut jobs] =
        [ServiceKind::Server, ServiceKind::Worker, ServiceKind::Job].map(|kind| end.services(kind));
    if let Some(last) = jobs.last_mut() {
        *last += " (exited with 0 before any fault)";
    }
    for (label, items) in
        [("servers", servers), ("workers", workers), ("jobs", jobs), ("checked", amounts.collect())]
    {
        labelled(out, label, &items);
    }
}

/// A list behind its label, unless it is empty.
pub(super) fn labelled(out: &mut String, label: &str, items: &[String]) {
    let joined = text::one_line(&items.join(", ")).into_owned();
    let lines = text::wrapped(&joined, WIDTH - 9);
    for (number, line) in lines.iter().filter(|line| !line.is_empty()).enumerate() {
        let _ = writeln!(out, "{:<9}{line}", if number == 0 { label } else { "" });
    }
}

/// How many messages nodes sent, and how long clients waited.
fn costs(out: &mut String, costs: &TotalCosts) {
    if costs.operations == 0 {
        return;
    }
    if costs.messages > 0 {
        let each = costs.messages as f64 / costs.operations as f64;
        let _ = writeln!(out, "messages {each:.1} between nodes for an operation");
    }
    let times = |spans: &Spans| {
        format!(
            "{} (median), at most {}",
            words::span(spans.medians.rank(50)),
            words::span(spans.longest)
        )
    };
    let _ = writeln!(out, "latency  {}", times(&costs.latency));
    if costs.until_everywhere.longest > Nanos::ZERO {
        let _ = writeln!(
            out,
            "spread   {} until every node had a value",
            times(&costs.until_everywhere)
        );
    }
}

/// A path as an argument of a printed command.
pub(super) fn shown(path: &Path) -> String {
    text::one_line(&quoted(&path.to_string_lossy())).into_owned()
}

/// The last line of a verification, which counts as its progress does.
fn executions(runs: u64, end: &CampaignEnd, time: &str, paint: Paint) -> String {
    let verification = end.verified().map(|(_, verification)| verification);
    let executions = words::count(runs + verification.map_or(0, Verification::trials), "execution");
    match end.fix_verdict() == Some(FixVerdict::Fixed) {
        true => paint.good(&format!("✓ {executions} passed {time}")),
        false => format!("the verification ended after {executions}, {time}"),
    }
}

/// The last line: how many runs are valid, and whether that means anything.
fn sums(tally: &Tally, end: &CampaignEnd, paint: Paint) -> String {
    let Tally { valid, invalid, unknown, faults, operations, .. } = tally;
    let (runs, elapsed) = (tally.runs(), words::span(end.elapsed));
    let of = match end.start.runs {
        Some(wanted) if wanted > runs => format!(" of {}", words::grouped(wanted)),
        _ => String::new(),
    };
    let stopped = if end.interrupted { "interrupted after" } else { "in" };
    let (time, comma) = (format!("{stopped} {elapsed}"), if end.interrupted { "," } else { "" });
    let no_faults = end.start.workloads.iter().all(|workload| workload.faults.is_empty());
    let faults = match (faults.effective, no_faults) {
        _ if end.start.workloads.iter().all(|workload| workload.test) => String::new(),
        (0, true) => ", without any fault".to_owned(),
        (0, false) if *invalid > 0 => ", no fault took effect".to_owned(),
        (0, false) if faults.attempted == 0 => {
            ", but no fault was injected: that proves little, so do more runs".to_owned()
        }
        (0, false) => ", but no fault took effect: that proves little".to_owned(),
        (faults, _) => format!(", {} took effect", words::count(faults, "fault")),
    };
    match (runs, *invalid + *unknown) {
        (_, 0) if end.interrupted && end.start.verifies().is_some() => {
            paint.doubtful(&format!("the verification was {time}"))
        }
        (1.., _) if end.start.verifies().is_some() => executions(runs, end, &time, paint),
        (0, _) => paint.doubtful(&format!("no run has finished, {time}")),
        // A violation can be the reason why no cluster served. A guest that was stopped reports no time, and may have served.
        _ if *operations == OperationCounts::default()
            && end.start.workloads.iter().any(|workload| !workload.clientless)
            && *invalid + *valid == 0
            && end.runs.cases.assertions().iter().all(|assertion| assertion.held == 0)
            && tally.faults.attempted == 0
            && tally.mean > Nanos::ZERO =>
        {
            let runs = words::count(runs, "run");
            let early = if of.is_empty() { "" } else { "stopped early, because " };
            paint.doubtful(&format!("{early}no cluster has served: {runs}{of} {time}"))
        }
        (_, 0) if end.missed().is_some() => {
            let runs = words::count(runs, "run");
            paint.doubtful(&format!("{runs}{of} without the saved failure {time}{faults}"))
        }
        (_, 0) if end.status() == Status::Unknown => {
            paint.doubtful(&format!("unknown after {}{of} {time}", words::count(runs, "run")))
        }
        // Otherwise an expected violation is missing.
        (_, 0) if end.status() == Status::Valid => {
            let runs = words::count(runs, "run");
            let line = match end.interrupted {
                true => format!("{runs}{of} valid, {time}{faults}"),
                false => format!("✓ {runs}{of} valid {time}{faults}"),
            };
            let proves = end.diagnostics().iter().all(|it| it.severity == Severity::Note);
            if proves && !end.interrupted { paint.good(&line) } else { paint.doubtful(&line) }
        }
        _ if tally.accepted > 0 => {
            let [valid, accepted, invalid, unknown] =
                [*valid, tally.accepted, invalid - tally.accepted, *unknown].map(words::grouped);
            format!(
                "{valid} valid, {accepted} accepted, {invalid} violated, {unknown} unknown{comma} {time}{faults}"
            )
        }
        _ => format!(
            "{} valid, {} violated, {} unknown{}{comma} {time}{faults}",
            words::grouped(*valid),
            words::grouped(*invalid),
            words::grouped(*unknown),
            if of.is_empty() { of } else { format!("{of} runs") }
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::{CampaignEnd, summary};
    use crate::record::RunRecord;
    use crate::report::sample;
    use chaos::diagnostic::Diagnostic;
    use chaos::text::Paint;

    fn statistics(end: &CampaignEnd) -> String {
        let mut text = String::new();
        super::statistics(&mut text, end, super::Detail::Brief);
        text
    }

    #[test]
    fn marks_that_no_run_reached_are_named_after_many_runs() {
        let mut end = sample::campaign();
        let said = |end: &CampaignEnd| statistics(end);
        assert!(!said(&end).contains("never reached"), "eight runs say little");
        let run = sample::runs(&end)[0].clone();
        (100..200).for_each(|seed| end.runs.add(&RunRecord { seed, ..run.clone() }));
        let text = said(&end);
        assert!(text.contains("never reached in 108 runs: quorum-lost\n"), "{text}");
        end.start.workloads[0].faults.clear();
        assert!(!said(&end).contains("never reached"), "no fault, no rare path");
    }

    #[test]
    fn indeterminate_operations_are_explained_if_most_did_not_succeed() {
        let mut end = sample::campaign();
        let mut run = sample::runs(&end)[0].clone();
        run.indeterminate.insert("no answer from a node".to_owned(), 900_000);
        let is_explained = |end: &CampaignEnd| {
            statistics(end)
                .lines()
                .any(|it| it.starts_with("info ") && it.ends_with("no answer from a node"))
        };
        end.runs.add(&run);
        assert!(!is_explained(&end));
        run.operations.info = 9_000_000;
        end.runs.add(&run);
        assert!(is_explained(&end));
    }

    #[test]
    fn only_a_campaign_with_a_number_of_runs_is_advised_to_use_auto() {
        let mut end = sample::campaign();
        let diagnostic =
            Diagnostic::SituationsLeft { tried: 3, total: 9, runs: 4, examples: Vec::new() };
        let workload = end.start.workloads[0].name.clone();
        end.remarks.insert(crate::record::Remark { workload, diagnostic });
        let text = summary(&end, super::Detail::Brief, Paint::new(false));
        assert!(!text.contains("situations"), "a failed campaign has no statistics: {text}");
        sample::edit(&mut end, |runs| runs.retain(|run| run.status == super::Status::Valid));
        for (runs, rest) in
            [(Some(8), "`-n auto` tries the rest in"), (None, "the rest would have taken")]
        {
            end.start.runs = runs;
            let text = summary(&end, super::Detail::Brief, Paint::new(false));
            assert!(text.contains(&format!("3 of 9 situations; {rest} about 4 runs\n")), "{text}");
        }
    }
}
