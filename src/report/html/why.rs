//! The section that `chaos why` adds to the report of a run. It needs no script, and brings its own style, because
//! another build of chaos may have written the rest of the report.

use super::with_code;
use crate::report::words;
use crate::why::{Finding, Interval, injected, of};
use chaos::explanation::{self, Run};
use chaos::text;
use chaos_node::Nanos;
use chaos_property::Timeline;
use maud::{Html, html};

/// Texts of a run are escaped, so none contains these.
const BEGIN: &str = "<!-- why -->";
const END: &str = "<!-- /why -->";

/// Of the interval: the most operations and notes, and the last bytes of each node's log.
const MOST_LINES: usize = 40;
const MOST_LOG: usize = 16 << 10;

/// The plot's area, in the units of its `viewBox`.
const LEFT: f64 = 52.0;
const RIGHT: f64 = 970.0;
const TOP: f64 = 26.0;
const BOTTOM: f64 = 196.0;

/// Puts the section below the header of a run's report, in the place of an earlier one.
pub(crate) fn with_why(page: &str, run: &Run<'_>, finding: &Finding) -> Option<String> {
    let (head, rest) = page.split_once("</header>")?;
    let rest = rest.strip_prefix(BEGIN).and_then(|it| it.split_once(END)).map_or(rest, |it| it.1);
    Some(format!("{head}</header>{BEGIN}{}{END}{rest}", section(run, finding).into_string()))
}

fn section(run: &Run<'_>, finding: &Finding) -> Html {
    html! {
        section #why {
            h2 { "When did it become inevitable?" }
            p.sentence { (with_code(&finding.sentence(run.execution))) }
            div.wide { (plot(run, finding)) }
            p {
                small {
                    "Dots are the share of failing futures, larger for more futures. Shaded bands are faults. "
                    (with_code(&text::one_line(&finding.remarks(run.execution).join(" "))))
                }
            }
            @if let Some(jump) = finding.jump { (events(run, finding, jump)) }
            details {
                summary { "All " (words::count(finding.moments.0.len() as u64, "moment")) }
                table.narrow {
                    thead { tr { @for name in ["forked at", "failed", "unknown"] { th.right scope="col" { (name) } } } }
                    tbody {
                        @for (at, tally) in &finding.moments.0 {
                            tr { td.right { (words::at(*at)) } td.right { (of(*tally)) } td.right { (tally.unknown) } }
                        }
                    }
                }
            }
        }
    }
}

fn plot(run: &Run<'_>, finding: &Finding) -> Html {
    let phases = run.execution.phases;
    let (start, end) = (phases.ready.unwrap_or_default(), phases.end);
    let length = end.saturating_sub(start).max(Nanos(1));
    let round = |number: f64| (number * 10.0).round() / 10.0;
    let x = |at: Nanos| {
        round(LEFT + (RIGHT - LEFT) * at.min(end).saturating_sub(start).0 as f64 / length.0 as f64)
    };
    let y = |share: f64| round(BOTTOM - (BOTTOM - TOP) * share);
    let band = |from: Nanos, to: Nanos, style: &str, title: &str| {
        html! {
            rect x=(x(from)) y=(TOP) width=(round(x(to) - x(from)).max(2.0)) height=(BOTTOM - TOP) style=(style) {
                title { (title) }
            }
        }
    };
    let line = finding.moments.checked().map(|(at, it)| format!("{},{} ", x(at), y(it.share())));
    let mut steps =
        (0..9).flat_map(|power| [1, 2, 5].map(|it| Nanos::from_millis(it * 10_u64.pow(power))));
    let step = steps.find(|step| length.0 / step.0 < 10).unwrap_or(length);
    html! {
        svg viewBox="0 0 1000 224" role="img" aria-label="The share of failing futures over the time of the run"
            style="display: block; width: 100%; min-width: 640px; font-size: 11px; fill: var(--dim)" {
            @for fault in &run.execution.faults {
                @if let Some(from) = fault.applied {
                    (band(from, fault.ended.unwrap_or(end), "fill: var(--band); opacity: 0.22", &explanation::words::fault(fault)))
                }
            }
            @for percent in [0, 50, 100] {
                @let y = y(f64::from(percent) / 100.0);
                line x1=(LEFT) x2=(RIGHT) y1=(y) y2=(y) style="stroke: var(--line)" {}
                text x=(LEFT - 10.0) y=(y + 4.0) text-anchor="end" { (percent) " %" }
            }
            @for at in (start.0.div_ceil(step.0)..=end.0 / step.0).map(|tick| step * tick) {
                line x1=(x(at)) x2=(x(at)) y1=(BOTTOM) y2=(BOTTOM + 7.0) style="stroke: var(--edge)" {}
                text x=(x(at)) y=(BOTTOM + 21.0) text-anchor="middle" { (words::at(at)) }
            }
            @if let Some(Interval { from, to }) = finding.jump {
                (band(from, to, "fill: var(--bad); opacity: 0.4", "the jump"))
                text x=(x(from + (to - from) / 2).clamp(LEFT + 30.0, RIGHT - 30.0)) y=(TOP - 12.0) text-anchor="middle"
                    style="fill: var(--bad); font-weight: 600" { (words::at(from)) " to " (words::at(to)) }
            }
            polyline points=(line.collect::<String>()) style="fill: none; stroke: var(--ok); stroke-width: 1.5" {}
            @for (at, tally) in finding.moments.checked() {
                circle cx=(x(at)) cy=(y(tally.share())) r=(round(1.0 + 1.6 * f64::from(tally.checked()).sqrt()).min(8.0))
                    style="fill: var(--ok); stroke: var(--ground)" {
                    title { (of(tally)) " futures fail from " (words::at(at)) }
                }
            }
        }
    }
}

/// What happened during the jump.
fn events(run: &Run<'_>, finding: &Finding, jump: Interval) -> Html {
    let Interval { from, to } = jump;
    let earlier = run.execution.faults.iter().filter(|fault| {
        fault.applied.is_some_and(|at| at < from) && fault.ended.is_none_or(|at| at >= from)
    });
    let operations = explanation::operations(&Timeline::of(run.execution));
    let operations = operations.iter().filter(|op| op.overlaps(&(from..to)));
    let operations = operations.map(|op| {
        let until = op.ret.map_or("the end".to_owned(), words::at);
        format!(
            "{} to {until}  client {}: {} → {}",
            words::at(op.call),
            op.process,
            op.asked(),
            op.answered()
        )
    });
    let notes = run.execution.log().filter(|line| (from..=to).contains(&line.traced.time));
    let notes = notes.filter_map(|line| {
        Some(format!("{} {}", line.traced.node, words::note(&line, run.vocabulary())?))
    });
    html! {
        (lines("Faults injected in this interval", &injected(run.execution, jump).map(explanation::words::fault).collect::<Vec<_>>()))
        (lines("Faults under way", &earlier.map(explanation::words::fault).collect::<Vec<_>>()))
        (lines("Operations under way", &operations.collect::<Vec<_>>()))
        (lines("Events of nodes", &notes.collect::<Vec<_>>()))
        @for (node, log) in finding.logs.iter().flatten() {
            @let (log, cut) = text::tail(log, MOST_LOG);
            h3 { "Log of " (node) " in this interval" }
            pre.log { @if cut > 0 { "(earlier lines are in why.json)\n" } (text::lines(log)) }
        }
        @if finding.logs.as_ref().is_some_and(|logs| logs.is_empty()) {
            p { small { "No node logged anything in this interval." } }
        }
    }
}

fn lines(title: &str, lines: &[String]) -> Html {
    html! {
        @if !lines.is_empty() {
            h3 { (title) }
            pre.log {
                @for line in lines.iter().take(MOST_LINES) { (text::shortened(&text::one_line(line), 300)) "\n" }
                @if lines.len() > MOST_LINES { "and " (lines.len() - MOST_LINES) " more" }
            }
        }
    }
}
