//! The page of a whole campaign: findings, what could not be checked, the workloads and the runs.
//! Violations that a workload expects are no failures.

use super::counterexample::percent;
use super::coverage::{faults, marks, own_tests, properties};
use super::{Stage, findings, href, page, place, with_code};
use crate::record::{
    CampaignEnd, CampaignStart, Expectation, RunRecord, Runs, Status, Tally, WorkloadStart,
};
use crate::report::REGRESSIONS;
use crate::report::folder::PAGE;
use crate::report::{night, recoveries, words};
use crate::shell::quoted;
use chaos::diagnostic::{Diagnostic, Severity};
use chaos::text;
use chaos_node::Nanos;
use maud::{Html, html};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::Path;

/// Reasons for unknown runs that are shown.
const MOST_REASONS: usize = 20;
/// Known failures that are shown.
const MOST_KNOWN: usize = 50;
/// The result of a workload or a run that violates what it is expected to violate.
const AS_EXPECTED: &str = "as expected";
const ACCEPTED: &str = "accepted";
/// Bars of the distribution of run times.
const BARS: usize = 32;

/// The page of a campaign: one self-contained file, with links to its runs' pages.
pub fn index_page(end: &CampaignEnd) -> String {
    let content = html! {
        (header(end, None))
        (findings::section(end))
        (diagnostics(end, Stage::Ended))
        (unknown(end))
        @if let Some(coverage) = &end.coverage { (super::sources::section(coverage)) }
        (properties(end))
        (workloads(end))
        (faults(end))
        @if let Some(table) = recoveries::table(end) {
            section #recovery {
                h2 { "Time to recover" }
                p { "From the end of a fault until the system was seen to serve again, in valid runs." }
                div.wide { (table) }
            }
        }
        (own_tests(end))
        (regressions(end))
        (findings::expected(end))
        (distribution(&end.runs))
        (super::search::section(end))
        (marks(end))
        (slowest(end))
        (runs(end))
        (totals(end))
    };
    page(&title(end), Stage::Ended, &content)
}

/// The page of a campaign that is still running; it reloads itself. `now` is the date and time.
pub(crate) fn running_page(end: &CampaignEnd, now: &str) -> String {
    let content = html! {
        (header(end, Some(now)))
        (findings::section(end))
        (diagnostics(end, Stage::Running))
        (unknown(end))
        (runs(end))
    };
    page(&title(end), Stage::Running, &content)
}

fn title(end: &CampaignEnd) -> String {
    let runs = words::count(end.runs.tally.runs(), "run");
    format!("{} · {runs}", text::one_line(&end.start.workload))
}

/// `running_at` is the present time, unless the campaign has ended.
fn header(end: &CampaignEnd, running_at: Option<&str>) -> Html {
    let stage = if running_at.is_some() { Stage::Running } else { Stage::Ended };
    let tally = &end.runs.tally;
    let start = &end.start;
    let expected = expected_runs(end);
    let is_whole = tally.runs() > 0 && !end.interrupted;
    let verdict = end.status().max(if is_whole { Status::Valid } else { Status::Unknown });
    let tiles = [
        ("valid", "valid", tally.valid),
        ("valid", AS_EXPECTED, expected),
        ("valid", ACCEPTED, tally.accepted),
        ("invalid", "violated", tally.invalid - tally.accepted - expected),
        ("unknown", "unknown", tally.unknown),
    ];
    let tiles = tiles
        .into_iter()
        .filter(|(_, name, runs)| ![AS_EXPECTED, ACCEPTED].contains(name) || *runs > 0);
    html! {
        header {
            p.kicker {
                @if stage == Stage::Ended { span class={ "badge " (words::status(verdict)) } { (words::verdict(verdict)) } }
                (text::one_line(&start.workload))
                @for part in cluster(start) { " · " (text::one_line(&part)) }
                " · seeds from " (start.seed) " · "
                (text::one_line(&start.world))
            }
            (place(&start.out, Path::new(start.out.file_name().unwrap_or_default())))
            h1 { (headline(end, stage, tally)) }
            @if let Some(own) = end.night().filter(|_| stage == Stage::Ended) {
                p.sentence #night { (night::headline(&own, end)) }
                @for line in night::details(&own, end) { p { (line) } }
            }
            p.caveat #alone hidden {
                "This report has left the folder of its campaign, so it has no links, and its commands name the original folder. "
                button type="button" { "I only renamed the folder" }
            }
            @if let Some(now) = running_at {
                p {
                    "Still running at " (now)
                    @if let Some(wanted) = start.runs { ", " (words::count(wanted, "run")) " in all" }
                    ". This page reloads itself. If the campaign was killed, this continues it:"
                }
                pre.command {
                    code { "chaos run --resume " (text::one_line(&quoted(&start.out.to_string_lossy()))) }
                }
                p.caveat #paused hidden { "Reloading has paused while you use a field or select text." }
            }
            @if end.interrupted {
                p {
                    "Interrupted after " (tally.runs())
                    @if let Some(wanted) = start.runs { " of " (wanted) }
                    " runs."
                }
            }
            ul.tiles {
                @for (class, name, number) in tiles {
                    li.zero[number == 0] {
                        strong { (words::grouped(number)) } span class={ "badge " (class) } { (name) }
                    }
                }
            }
        }
    }
}

/// The numbers of nodes, and the planted bugs.
fn cluster(start: &CampaignStart) -> Vec<String> {
    let clusters = || start.workloads.iter().filter(|workload| !workload.test);
    let sizes = BTreeSet::from_iter(clusters().flat_map(|workload| &workload.nodes));
    let nodes = sizes.first().zip(sizes.last()).map(|(fewest, most)| match fewest == most {
        true => words::count(u64::from(**most), "node"),
        false => format!("{fewest} to {most} nodes"),
    });
    let mutants = BTreeSet::from_iter(clusters().filter_map(|workload| workload.mutant.as_ref()));
    nodes.into_iter().chain(mutants.into_iter().map(|mutant| format!("mutant {mutant}"))).collect()
}

/// While the campaign runs, missing evidence may still come.
fn diagnostics(end: &CampaignEnd, stage: Stage) -> Html {
    let mut all = end.diagnostics();
    all.retain(|it| stage == Stage::Ended || it.diagnostic.code().severity < Severity::Unknown);
    html! {
        @for reported in &all {
            p.caveat.note[reported.severity == Severity::Note] {
                strong { (words::label(reported)) } " " (with_code(&words::diagnostic(reported, end))) "."
                @if let Diagnostic::TrialFailed { folder, .. } = &reported.diagnostic {
                    @let folder = folder.trim_prefix(&end.start.out);
                    " See " a href=(href(&folder.join(PAGE))) { "its report" } "."
                }
                @if let Some(run) = reported.example { " See " (linked(run, &words::named(run, end))) "." }
            }
        }
    }
}

fn headline(end: &CampaignEnd, stage: Stage, tally: &Tally) -> String {
    let so_far = if stage == Stage::Running { " so far" } else { "" };
    let runs =
        format!("{}{so_far} in {}", words::count(tally.runs(), "run"), words::span(end.elapsed));
    let expected = expected_runs(end);
    if tally.runs() == 0 {
        return "No run has finished".to_owned();
    }
    if let failed @ 1.. = tally.invalid - tally.accepted - expected {
        return format!("{runs}: {} failed", words::grouped(failed));
    }
    let is_missing = |(_, found): &&(&WorkloadStart, Expectation)| {
        stage == Stage::Ended && matches!(found, Expectation::Missed { .. })
    };
    let missing = end.expectations().iter().filter(is_missing).count() as u64;
    let mut parts = Vec::new();
    if missing > 0 {
        parts.push(format!("{} missing", words::count(missing, "expected violation")));
    }
    if expected > 0 {
        parts.push(format!("{} {AS_EXPECTED}", words::count(expected, "violation")));
    }
    if parts.is_empty() {
        parts.push(if tally.accepted > 0 { "no new finding" } else { "no violation" }.to_owned());
    }
    if stage == Stage::Ended && tally.unknown == 0 && end.status() == Status::Unknown {
        parts.push("but not enough evidence".to_owned());
    }
    if tally.unknown > 0 {
        parts.push(format!("{} unknown", words::grouped(tally.unknown)));
    }
    format!("{runs}: {}", parts.join(", "))
}

/// Runs that violated what their workload expects.
fn expected_runs(end: &CampaignEnd) -> u64 {
    let runs = |(_, found): (&WorkloadStart, Expectation)| match found {
        Expectation::Met { runs, .. } => runs,
        Expectation::Missed { .. } | Expectation::Other { .. } => 0,
    };
    end.expectations().into_iter().map(runs).sum()
}

pub(super) fn several(end: &CampaignEnd) -> bool {
    end.start.workloads.len() > 1
}

/// A run's seed, with its workload if there are several.
pub(super) fn name(run: &RunRecord, end: &CampaignEnd) -> String {
    match several(end) {
        true => format!("{} {}", text::one_line(&run.workload), run.seed),
        false => run.seed.to_string(),
    }
}

/// The workloads with their results, the worst first. A single one has only something to say if it does not
/// violate what it should.
fn workloads(end: &CampaignEnd) -> Html {
    let all = end.start.workloads.iter();
    let mut all: Vec<_> =
        all.filter_map(|own| Some((end.status_of(own), own, end.runs.part(&own.name)?))).collect();
    all.sort_by_key(|(status, _, part)| Reverse((*status, part.tally.invalid, part.tally.unknown)));
    let missing =
        all.iter().any(|(status, own, _)| own.expect.is_some() && *status != Status::Valid);
    html! {
        @if several(end) || missing {
            section #workloads {
                h2 { "Workloads" }
                div.wide {
                    table {
                        thead {
                            tr {
                                th scope="col" { "workload" }
                                th scope="col" { "result" }
                                th.right scope="col" { "runs" }
                                th.right scope="col" { "violated" }
                                th.right scope="col" { "unknown" }
                                th.right scope="col" { "run time" }
                            }
                        }
                        tbody {
                            @for (status, own, part) in all {
                                @let tally = &part.tally;
                                tr {
                                    th scope="row" { (text::one_line(&own.name)) }
                                    td { (result(status, end.expectation(own), tally)) }
                                    td.right { (words::grouped(tally.runs())) }
                                    td.right { (words::grouped(tally.invalid)) }
                                    td.right { (words::grouped(tally.unknown)) }
                                    td.right { (words::span(tally.mean)) }
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn result(status: Status, expectation: Option<Expectation>, tally: &Tally) -> Html {
    let (name, about) = match expectation {
        _ if tally.runs() == 0 => return html! { "not run" },
        None => (words::verdict(status), String::new()),
        Some(Expectation::Met { property, .. }) => (AS_EXPECTED, format!("violates {property}")),
        Some(Expectation::Missed { property }) => {
            let about = format!("{property} was expected to be violated, but was not");
            (words::verdict(status), about)
        }
        Some(Expectation::Other { property, .. }) => {
            (words::verdict(status), format!("only {property} was expected to be violated"))
        }
    };
    html! { span class={ "badge " (words::status(status)) } { (name) } (about) }
}

/// Links to the run's page if the run was kept.
pub(super) fn linked(run: &RunRecord, text: &str) -> Html {
    match &run.folder {
        Some(folder) => html! { a href=(href(&folder.join(PAGE))) { (text) } },
        None => html! { (text) },
    }
}

/// The known failures of the workloads, with their results now.
fn regressions(end: &CampaignEnd) -> Html {
    let all = end.recurrences();
    html! {
        @if !all.is_empty() {
            section #regressions {
                h2 { "Known failures" }
                p { "Remembered in " code { (REGRESSIONS) } " and run first." }
                dl {
                    @for (tried, now) in all.iter().take(MOST_KNOWN) {
                        div {
                            dt { (words::remembered(tried, end)) }
                            dd {
                                strong { (words::recurrence(tried, *now)) } ": "
                                (words::saved(tried, end))
                            }
                        }
                    }
                }
                @if all.len() > MOST_KNOWN { p { "And " (all.len() - MOST_KNOWN) " more." } }
            }
        }
    }
}

fn unknown(end: &CampaignEnd) -> Html {
    let reasons = end.runs.undecided();
    html! {
        @if !reasons.is_empty() {
            section #unknown {
                h2 { "Unknown" }
                ul.reasons {
                    @for (reason, (runs, first)) in reasons.iter().take(MOST_REASONS) {
                        li {
                            span.badge.unknown { (words::count(*runs, "run")) }
                            (with_code(&text::shortened(&text::one_line(reason), 300))) ", such as "
                            (linked(first, &name(first, end)))
                        }
                    }
                }
                @if reasons.len() > MOST_REASONS {
                    p { "And " (reasons.len() - MOST_REASONS) " more reasons." }
                }
            }
        }
    }
}

fn distribution(runs: &Runs) -> Html {
    let times = &runs.times;
    let (Some((first, _)), Some((last, _))) = (times.iter().next(), times.iter().last()) else {
        return html! {};
    };
    if words::span(first) == words::span(last) {
        return html! {
            section #times { h2 { "Run times" } p { "All runs took " (words::span(first)) "." } }
        };
    }
    let rank = |percent| words::span(times.rank(percent));
    let summary = format!(
        "{} to {}; median {}, 90 % within {}, 99 % within {}",
        words::span(first),
        words::span(last),
        words::span(times.median()),
        rank(90),
        rank(99),
    );
    let width = last.saturating_sub(first).0 / BARS as u64 + 1;
    let mut bars = [0_u64; BARS];
    for (time, runs) in times.iter() {
        bars[(time.saturating_sub(first).0 / width) as usize] += runs;
    }
    let most = bars.iter().max().copied().unwrap_or(1).max(1);
    html! {
        section #times {
            h2 { "Run times" }
            p { (summary) "." }
            svg.bars role="img" aria-label=(summary) height="90" {
                @for (place, number) in bars.iter().enumerate() {
                    @let height = (*number as f64 / most as f64 * 86.0).ceil();
                    rect x=(percent(place as f64 * 100.0 / BARS as f64)) y=(88.0 - height)
                        width=(percent(92.0 / BARS as f64)) height=(height) {
                        title {
                            (words::count(*number, "run")) " from "
                            (words::span(first + Nanos(width * place as u64)))
                        }
                    }
                }
                line.lane x1="0" x2="100%" y1="89" y2="89" {}
            }
            p.ends { span { (words::span(first)) } span { (words::span(last)) } }
        }
    }
}

fn slowest(end: &CampaignEnd) -> Html {
    const SHOWN: usize = 8;
    html! {
        @if end.runs.tally.runs() > 0 {
            section #slow {
                h2 { "Slowest runs" }
                ul.inline {
                    @for run in end.runs.slowest().take(SHOWN) {
                        li { (linked(run, &name(run, end))) " " (words::span(run.cluster_time)) }
                    }
                }
            }
        }
    }
}

/// The columns of the table, and whether they hold numbers.
const COLUMNS: [(&str, bool); 8] = [
    ("seed", true),
    ("verdict", false),
    ("what", false),
    ("ok", true),
    ("fail", true),
    ("info", true),
    ("faults", true),
    ("took", true),
];

/// A table of bounded length, which a script sorts and filters.
fn runs(end: &CampaignEnd) -> Html {
    let (tally, chosen) = (&end.runs.tally, end.runs.shown());
    html! {
        section #runs {
            h2 { "Runs" }
            p {
                @if (chosen.len() as u64) < tally.runs() {
                    (words::grouped(chosen.len() as u64)) " of " (words::grouped(tally.runs()))
                    ": failed and unknown runs, the slowest, those that were kept, and a sample of the "
                    "others. "
                }
                "All are in " a href="runs.jsonl" { "runs.jsonl" } ". "
                "An operation is " code { "ok" } " if it succeeded, " code { "fail" } " if it was refused, and " code { "info" }
                " if its outcome is unknown. Faults of 16/20 mean that 16 of 20 took effect."
            }
            @if let (Some(first), true) = (chosen.first(), chosen.iter().all(|run| run.folder.is_none())) {
                p { "A campaign keeps no valid run without " code { "--keep" } ". This repeats one, and writes its report:" }
                pre.command { code { (text::one_line(&first.replay)) } }
            }
            @if !chosen.is_empty() {
                div.wide {
                    table #all data-partial[(chosen.len() as u64) < tally.runs()] {
                        thead {
                            tr {
                                @for (column, number) in COLUMNS {
                                    th.right[number] scope="col" { (column) }
                                }
                            }
                        }
                        tbody { @for run in chosen { (run_row(run, end)) } }
                    }
                }
                script { (Html::from_already_escaped_const(include_str!("script/table.js"))) }
            }
        }
    }
}

/// `data-by` holds the value to sort by, where it is not the text.
fn run_row(run: &RunRecord, end: &CampaignEnd) -> Html {
    let (class, status) = match run.status {
        Status::Invalid if end.is_expected(&run.workload) => ("valid", AS_EXPECTED),
        Status::Invalid if run.is_accepted() => ("valid", ACCEPTED),
        status => (words::status(status), words::verdict(status)),
    };
    let what = match (run.violation(), run.unknown()) {
        (Some(violation), _) => format!("{}: {}", violation.property, violation.summary),
        (None, Some(reason)) => reason.to_owned(),
        (None, None) => String::new(),
    };
    html! {
        tr {
            td.right data-by=(run.seed) { (linked(run, &name(run, end))) }
            td { span class={ "badge " (class) } { (status) } }
            td.what { (with_code(&text::shortened(&text::one_line(&what), 300))) }
            @for number in [run.operations.ok, run.operations.fail, run.operations.info] {
                td.right data-by=(number) { (words::grouped(number)) }
            }
            td.right data-by=(run.faults.effective) {
                (run.faults.effective) "/" (run.faults.attempted)
            }
            td.right data-by=(run.cluster_time.0) { (words::span(run.cluster_time)) }
        }
    }
}

fn totals(end: &CampaignEnd) -> Html {
    let tally = &end.runs.tally;
    let number = words::grouped;
    let (operations, faults) = (tally.operations, tally.faults);
    let (ok, fail, info) =
        (number(operations.ok), number(operations.fail), number(operations.info));
    let rows = [
        ("run time", words::run_time(tally)),
        ("operations", format!("{ok} ok, {fail} fail, {info} info")),
        (
            "faults",
            format!(
                "{} attempted, {} applied, {} took effect",
                number(faults.attempted),
                number(faults.applied),
                number(faults.effective)
            ),
        ),
        ("CPU time, chaos", words::span(end.tester_cpu)),
        ("CPU time, nodes", words::span(end.node_cpu)),
        ("parallel runs", end.start.jobs.to_string()),
        ("chaos", env!("CARGO_PKG_VERSION").to_owned()),
    ];
    html! {
        section #totals {
            h2 { "Totals" }
            dl { @for (name, value) in &rows { div { dt { (name) } dd { (value) } } } }
            @for version in &end.start.versions { p { "Under test: " (text::one_line(version)) } }
        }
    }
}
