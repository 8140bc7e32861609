//! The tables of a campaign's report that say what was tested: properties, faults, tests and rare paths.

use super::with_code;
use crate::record::{CampaignEnd, Service, Status, VictimRoles};
use crate::report::checks::{Checked, checks, meaning};
use crate::report::{cases, words};
use chaos::check::PropertyExt;
use chaos::facts::notes::ServiceKind;
use chaos::faults::Kind;
use chaos::text;
use maud::{Html, html};
use std::collections::BTreeSet;

/// Tests and assertions that are shown.
const MOST_CASES: usize = 2_000;

pub(super) fn properties(end: &CampaignEnd) -> Html {
    let lacks_data = end.start.workloads.iter().all(|workload| workload.clientless);
    html! {
        @if end.runs.tally.runs() > 0 {
            section #checks {
                h2 { "What was checked" }
                div.wide {
                    table.narrow {
                        thead { tr { @for head in ["property", "result", "evidence", "meaning"] { th scope="col" { (head) } } } }
                        tbody {
                            @for (property, checked) in checks(end) {
                                tr {
                                    td.name { (property) }
                                    td { span class={ "badge " (words::status(checked.status())) } { (result(checked)) } }
                                    td.name { (checked.amount(property)) }
                                    td.what {
                                        (with_code(&meaning(end, property)))
                                        @if checked.vacuous > 0 {
                                            br; small {
                                                (words::count(checked.vacuous, "run")) " had nothing to check"
                                                @if let Some(reason) = property.why_vacuous() { ": " (reason) } "."
                                            }
                                        }
                                        @if checked.skipped > 0 {
                                            br; small {
                                                (words::count(checked.skipped, "run")) " left it out, as a variant with "
                                                code { "skip_checks" } " does."
                                            }
                                        }
                                    }
                                }
                            }
                            @if lacks_data {
                                tr {
                                    td.name { "data" }
                                    td { span.badge.unknown { "not checked" } }
                                    td { "no clients" }
                                    td.what { "requests succeed again, and nothing is lost" }
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn result(checked: Checked) -> String {
    let (verb, runs) = match checked.status() {
        Status::Valid => ("held", checked.held),
        Status::Invalid => ("violated", checked.violated),
        Status::Unknown if checked.unknown == 0 => return "not checked".to_owned(),
        Status::Unknown => ("unknown", checked.unknown),
    };
    format!("{verb} in {}", words::count(runs, "run"))
}

/// A column for each kind of fault. The rows are services, and the roles of victims if nodes report a leader.
pub(super) fn faults(end: &CampaignEnd) -> Html {
    let (sums, workloads) = (&end.runs.coverage, &end.start.workloads);
    let planned = workloads
        .iter()
        .flat_map(|own| &own.faults)
        .filter(|name| Kind::ALL.iter().any(|it| it.name == *name));
    let kinds: BTreeSet<&String> = sums.keys().chain(planned).collect();
    let row = |name: &str, count: &dyn Fn(&String) -> Option<u64>| {
        html! {
            tr {
                td.name { (text::one_line(name)) }
                @for kind in &kinds {
                    td.right { @match count(kind) { None => "–", Some(0) => span.untested { "never" }, Some(count) => (words::grouped(count)) } }
                }
            }
        }
    };
    let by_role = |name, count: fn(&VictimRoles) -> u64| {
        row(&words::vocabulary(end).apply(name), &|kind| Some(sums.get(kind).map_or(0, count)))
    };
    let jobs = end.services(ServiceKind::Job);
    html! {
        @if !kinds.is_empty() {
            section #coverage {
                h2 { "Faults" }
                p {
                    (words::count(end.runs.tally.faults.effective, "fault")) " took effect. One may have several victims."
                    @if !jobs.is_empty() { " These jobs had finished before: " (text::one_line(&jobs.join(", "))) "." }
                }
                div.wide {
                    table.narrow {
                        thead {
                            tr {
                                th scope="col" { "victim" }
                                @for kind in &kinds { th.right scope="col" { (text::one_line(kind)) } }
                            }
                        }
                        tbody {
                            @for (name, service) in services(end) {
                                // That fault covers links, whether or not their service speaks HTTP.
                                (row(&name, &|kind| (kind != "http").then(|| service.faults.get(kind).copied().unwrap_or(0))))
                            }
                            @if sums.values().any(|it| it.leader + it.others > 0) {
                                (by_role("the leader", |it| it.leader))
                                (by_role("only other nodes", |it| it.others))
                                (by_role("while no node led", |it| it.leaderless))
                            }
                            (by_role("total", VictimRoles::total))
                        }
                    }
                }
            }
        }
    }
}

/// Those that are no jobs.
fn services(end: &CampaignEnd) -> Vec<(String, &Service)> {
    let (workloads, mut all) = (&end.start.workloads, Vec::new());
    for own in workloads {
        let prefix = if workloads.len() > 1 { format!("{}: ", own.name) } else { String::new() };
        let services = end.runs.part(&own.name).into_iter().flat_map(|part| &part.services);
        all.extend(
            services.filter(|(_, it)| !it.is_job).map(|(name, it)| (format!("{prefix}{name}"), it)),
        );
    }
    all
}

pub(super) fn own_tests(end: &CampaignEnd) -> Html {
    html! {
        @for table in cases::tables(&end.runs.cases) {
            section id=(table.title.to_lowercase()) {
                h2 { (table.title) }
                div.wide {
                    table.narrow {
                        thead {
                            tr { @for (index, head) in table.heads.iter().enumerate() { th.right[index > 0] scope="col" { (head) } } }
                        }
                        tbody {
                            @for row in table.rows.iter().take(MOST_CASES) {
                                tr {
                                    th scope="row" {
                                        (row.cells[0])
                                        @if !row.location.is_empty() { " " code { (row.location) } }
                                        @if row.has_failed { " " span.badge.invalid { "failed" } }
                                        @if row.is_missed { " " strong.never { "never" } }
                                    }
                                    @for cell in &row.cells[1..] { td.right { (cell) } }
                                }
                            }
                        }
                    }
                }
                @if table.rows.len() > MOST_CASES { p { "And " (table.rows.len() - MOST_CASES) " more." } }
            }
        }
    }
}

/// The rare paths that nodes took.
pub(super) fn marks(end: &CampaignEnd) -> Html {
    let marks = end.marks();
    html! {
        @if !marks.is_empty() {
            section #marks {
                h2 { "Rare paths" }
                p { "How many runs reached each path that the system under test marks." }
                div.wide {
                    table.narrow {
                        thead {
                            tr {
                                th scope="col" { "path" }
                                th.right scope="col" { "runs" }
                                th scope="col" { "what happens there" }
                            }
                        }
                        tbody {
                            @for mark in marks {
                                tr {
                                    th scope="row" {
                                        @if end.start.marks.len() > 1 {
                                            (text::one_line(mark.target)) " "
                                        }
                                        (text::one_line(mark.name))
                                    }
                                    td.right {
                                        @if mark.runs == 0 { strong.never { "never" } }
                                        @else { (words::grouped(mark.runs)) }
                                    }
                                    td { (text::one_line(mark.about)) }
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}
