//! The page of a state: each finding through time, the share of the list that was tried, and plots of recovery and throughput.

use super::{Stage, styled_page};
use crate::report::stored::state::{Change, FindingHistory, Nights, WorkloadHistory};
use crate::report::words;
use chaos::text;
use chaos::world::WorldKind;
use chaos_node::Nanos;
use maud::{Html, html};
use std::collections::BTreeMap;
use std::fmt::Write;

const STYLE: &str = ".life { width: 100%; min-width: 14em; height: 16px; display: block; background: var(--card); }
.life .open { fill: var(--bad); } .life .fixed { fill: var(--good); opacity: .45; }
.plots { display: grid; grid-template-columns: repeat(auto-fill, minmax(min(100%, 370px), 1fr)); gap: 4px 24px; }
.plots svg { width: 100%; } .plots path { fill: none; stroke: var(--ok); stroke-width: 2; stroke-linecap: round; }
.plots path.dots { stroke-width: 5; } .plots path.frame { stroke: var(--edge); stroke-width: 1; }";

/// The number of nights in the table. The plots show all.
const LISTED: usize = 100;
/// The corners of a plot.
const LEFT: f64 = 70.0;
const RIGHT: f64 = 392.0;
const TOP: f64 = 10.0;
const BOTTOM: f64 = 120.0;

pub(in crate::report) fn nights_page(state: &Nights) -> String {
    let last = state.nights.len() as u64;
    let title = words::count(last, "night");
    let content = html! {
        header {
            p.kicker { (title) }
            h1 { (state.nights.last().map_or("", |night| &night.headline)) }
        }
        @for history in &state.workloads { (workload(history, last)) }
        section #nights {
            h2 { "Nights" }
            @if state.nights.len() > LISTED { p { "The last " (LISTED) " are shown." } }
            div.wide { table {
                thead { tr { @for head in ["night", "began (UTC)", "commit", "result", "runs", "summary"] { th scope="col" { (head) } } } }
                tbody {
                    @for (index, night) in state.nights.iter().enumerate().rev().take(LISTED) {
                        tr {
                            td { (index + 1) }
                            td.name { (night.began.chars().take(16).collect::<String>().replace('T', " ")) }
                            td { code { (night.commit.as_deref().unwrap_or_default()) } }
                            td { span class={ "badge " (words::status(night.status)) } { (words::verdict(night.status)) } }
                            td { (words::grouped(night.runs)) }
                            td.what { (night.headline) }
                        }
                    }
                }
            } }
        }
    };
    styled_page(&title, Stage::Ended, STYLE, &content)
}

fn workload(history: &WorkloadHistory, last: u64) -> Html {
    let (mut shares, mut rates) = (Vec::new(), Vec::new());
    let mut recoveries = BTreeMap::<&str, Vec<_>>::new();
    for (&night, figures) in &history.nights {
        shares.extend(
            figures.situations.map(|(tried, all)| (night, tried.saturating_mul(100) / all.max(1))),
        );
        let Some(speed) = &figures.speed else { continue };
        rates.extend(speed.latency.map(|time| (night, Nanos::from_secs(1).0 / time.0.max(1))));
        for (cause, time) in &speed.recoveries {
            recoveries.entry(cause).or_default().push((night, time.0));
        }
    }
    let mode = match history.subject.world {
        WorldKind::Sim => "simulator",
        WorldKind::Exact => "exact runs",
        WorldKind::Processes => "real time",
    };
    html! {
        section.workload {
            h2 {
                (text::one_line(&history.subject.workload)) " · " (mode)
                @if let Some(mutant) = &history.subject.mutant { " · " (text::one_line(mutant)) }
            }
            @if history.findings.is_empty() { p { "No night has had a finding." } } @else {
                div.wide { table.findings {
                    thead { tr { @for head in ["finding", "now"] { th scope="col" { (head) } } th scope="col" { "nights 1 to " (last) } } }
                    tbody { @for own in &history.findings { (finding(own, last)) } }
                } }
            }
            div.plots {
                (plot("Situations tried", &shares, (last, 100), |share| format!("{share} %")))
                @for (cause, times) in &recoveries {
                    (plot(&format!("Recovery after a {cause}"), times, (last, 1), |time| words::span(Nanos(time))))
                }
                (plot("Throughput of one client", &rates, (last, 1), |rate| format!("{}/s", words::grouped(rate))))
            }
        }
    }
}

fn finding(finding: &FindingHistory, last: u64) -> Html {
    let known = finding.known();
    let now = match (known.is_fixed, finding.changes.len()) {
        (true, _) => "fixed",
        (false, 0 | 1) => "open",
        (false, _) => "back",
    };
    let ends = finding.changes.keys().skip(1).map(|next| next.saturating_sub(1)).chain([last]);
    html! {
        tr {
            td.what {
                (text::one_line(&finding.title))
                @for id in &finding.ids { br; code { (id) } }
            }
            td.name { span class={ "badge " (if known.is_fixed { "valid" } else { "invalid" }) } { (now) } "since night " (known.since) }
            td {
                svg.life viewBox={ "1 0 " (last) " 1" } preserveAspectRatio="none" role="img" aria-label={ (now) " since night " (known.since) } {
                    @for ((from, change), to) in finding.changes.iter().zip(ends) {
                        @let class = if *change == Change::Open { "open" } else { "fixed" };
                        rect class=(class) x=(from) width=(to.saturating_sub(*from) + 1) height="1" {
                            title { (class) " from night " (from) " to " (to) }
                        }
                    }
                }
            }
        }
    }
}

/// A value for each night. `last` is the last night, and the axis of values reaches at least to `least`.
fn plot(
    title: &str,
    values: &[(u64, u64)],
    (last, least): (u64, u64),
    label: fn(u64) -> String,
) -> Html {
    let Some(&(_, latest)) = values.last() else { return html! {} };
    let top = values.iter().map(|(_, value)| *value).fold(least, u64::max);
    let (mut line, mut dots) = (String::new(), String::new());
    for &(night, value) in values {
        let x = LEFT + (RIGHT - LEFT) * (night as f64 - 0.5) / last.max(1) as f64;
        let y = BOTTOM - (BOTTOM - TOP) * value as f64 / top as f64;
        let _ = write!(line, "{}{x:.1} {y:.1}", if line.is_empty() { 'M' } else { 'L' });
        if values.len() <= LISTED {
            let _ = write!(dots, "M{x:.1} {y:.1}h0");
        }
    }
    let caption = format!("{}: {}", text::one_line(title), label(latest));
    html! {
        div {
            h3 { (caption) }
            svg viewBox="0 0 400 140" role="img" aria-label=(caption) text-anchor="end" {
                path.frame d={ "M" (LEFT) " " (TOP) "V" (BOTTOM) "H" (RIGHT) } {}
                path d=(line) {}
                path.dots d=(dots) {}
                text.axis x=(LEFT - 6.0) y=(TOP + 4.0) { (label(top)) }
                text.axis x=(LEFT - 6.0) y=(BOTTOM + 4.0) { "0" }
                text.axis x=(LEFT) y=(BOTTOM + 16.0) text-anchor="start" { "night 1" }
                text.axis x=(RIGHT) y=(BOTTOM + 16.0) { "night " (last) }
            }
        }
    }
}
