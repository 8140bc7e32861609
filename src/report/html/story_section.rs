//! The story of a failure: a row for each step that matters, with lanes and arrows beside it.
//!
//! The rows need no script. Those of folds are in the page too, compressed, and `script/story.js` inserts them.

use super::data::Data;
use super::{compressed, with_code};
use crate::report::words;
use chaos_node::{NodeId, Role};
use chaos_story::text::INFERRED;
use chaos_story::{
    Arrow, Emphasis, Entry, Hidden, Line, Row, RowKind, Source, Status, Story, Style,
};
use maud::{Html, html};

/// The hidden steps in one page, and those of them that follow the violation. The timeline has the messages of the rest.
const MAX_HIDDEN: usize = 4000;
const MAX_LATER: usize = 200;
/// The width of a lane in pixels, and the height of a step's mark in its row.
const LANE: usize = 30;
const MIDDLE: usize = 11;
const TERM_COLORS: u64 = 8;

/// The id of the row that shows the violation.
pub(super) const VIOLATION: &str = "violation";

pub(super) fn section(story: &Story<'_>, data: &Data) -> Html {
    let has_logs = story.rows.iter().any(|row| !row.log.is_empty());
    let has_variables = story.rows.iter().any(|row| !row.variables.is_empty());
    let layout = match (has_variables, has_logs) {
        (true, _) => "variables",
        (false, true) => "logs",
        (false, false) => "stateless",
    };
    // The lanes of long names have numbers.
    let is_numbered = story.nodes.iter().any(|node| node.name.chars().count() > 4);
    let shown = story.rows.iter().filter(|row| row.kind != RowKind::Fold).count();
    // A verdict may also name later steps. Without a red row, the link leads to the states of the nodes.
    let anchors = story.rows.iter().enumerate().filter(|(_, row)| row.emphasis == Emphasis::Anchor);
    let violation =
        anchors.max_by_key(|(_, row)| row.time <= story.end()).map(|(number, _)| number);
    html! {
        section #story class=(layout) style={ "--lanes:" (LANE * (story.nodes.len() + 1)) "px" } {
            h2 { "The story" }
            p.marks {
                (shown) " rows for " (words::count(story.steps() as u64, "step")) ". "
                (legend(story, has_logs))
            }
            div.wide { div.rows {
                div.row.head {
                    span.at { "seconds" }
                    div.names {
                        b { "client" }
                        @for (number, node) in (1..).zip(&story.nodes) {
                            b title=(node.name) { @if is_numbered { (number) } @else { (node.name) } }
                        }
                    }
                    b { "node" } b { "receives" }
                    b { @if story.source() == Source::Observed { "prints" } @else { "does" } span.sends { " and sends" } }
                    @if has_variables || has_logs { b { "state afterwards" } }
                }
                @for (number, each) in story.rows.iter().enumerate() {
                    (row(story, data, each, Some(number), violation == Some(number)))
                }
                @for (number, node) in (1..).zip(&story.nodes) {
                    div.row.last id=[(number == 1 && violation.is_none()).then_some(VIOLATION)] {
                        span.at { @if number == 1 { "at the violation" } }
                        b { @if is_numbered { (number) " " } (node.name) }
                        div {
                            span class={ "role " (status(node.status)) } { (node.role) } " "
                            (log(&node.log)) " " (spans(&node.state))
                        }
                    }
                }
            } }
            script #story-data type="text/plain" { (compressed(&folds(story, data))) }
        }
    }
}

fn legend(story: &Story<'_>, has_logs: bool) -> Html {
    let has_role = |role| {
        story
            .rows
            .iter()
            .flat_map(|row| &row.lanes)
            .any(|lane| lane.status == Status::Up(Some(role)))
    };
    let settings = story.settings();
    html! {
        "The verdict names the red rows, and yellow ones are unusual. ✕ is a lost message, and +3 opens the three steps before a row. "
        span.of-lanes {
            "A lane is "
            @if has_role(Role::Leader) {
                span.role.leader { "green" }
                @if story.source() == Source::Observed { " after its node has reported to be " } @else { " for a " }
                (story.word("leader")) ", and "
            }
            "dotted while its node is down. "
        }
        @if has_logs {
            "9@2 is entry 9 of " (story.word("term")) " 2. A box is an entry: " (log(&[Entry::Committed { term: 1 }])) " committed, "
            (log(&[Entry::Uncommitted { term: 1 }])) " not yet, " (log(&[Entry::InSnapshot])) " in a snapshot. "
        }
        @match story.source() {
            Source::Recorded => "All of a step's writes and fsyncs are in brackets. ",
            Source::Observed => { (INFERRED) " " }
            Source::Simulated => {}
        }
        @if !settings.is_empty() { "Options: " (settings.join(", ")) "." }
    }
}

/// For each row, the rows that it hides. Those nearest to the violation have room first.
fn folds(story: &Story<'_>, data: &Data) -> Vec<Vec<String>> {
    let (mut all, mut room) = (Vec::new(), MAX_HIDDEN);
    for hidden in story.rows.iter().rev().map(|row| &row.hidden) {
        let is_later = hidden.time.start >= story.end() && all.is_empty();
        let count = hidden.count.min(if is_later { MAX_LATER } else { room });
        room -= count;
        let missing = hidden.count - count;
        let rows = story.unfold(hidden, if is_later { 0 } else { missing }).take(count);
        let mut rows =
            Vec::from_iter(rows.map(|each| row(story, data, &each, None, false).into_string()));
        if missing > 0 {
            rows.insert(if is_later { count } else { 0 }, elsewhere(hidden, missing).into_string());
        }
        all.push(rows);
    }
    all.reverse();
    all
}

fn elsewhere(hidden: &Hidden, missing: usize) -> Html {
    html! {
        div.row.fold {
            a.across href={ "#at=" (hidden.time.start.0 / 1000) "&until=" (hidden.time.end.0 / 1000) } {
                (words::count(missing as u64, "more step")) ": see their messages and log lines in the timeline"
            }
        }
    }
}

/// `number` is None inside a fold.
fn row(
    story: &Story<'_>,
    data: &Data,
    row: &Row,
    number: Option<usize>,
    is_violation: bool,
) -> Html {
    let kind = match row.kind {
        RowKind::Step | RowKind::Client => "step",
        RowKind::Fault => "fault",
        RowKind::Remark => "remark",
        RowKind::Fold => "fold",
    };
    let emphasis = match row.emphasis {
        Emphasis::Minor => " minor",
        Emphasis::Normal => "",
        Emphasis::Unusual => " unusual",
        Emphasis::Anchor => " anchor",
    };
    let lines = |lines: &[Line]| html! { @for line in lines { p { (spans(line)) } } };
    let target = match row.subject.and_then(|subject| data.item(subject)) {
        Some(item) => format!("item={item}"),
        None => format!("of={}", row.nodes.first().map_or(0, |node| node.0)),
    };
    html! {
        div class={ "row " (kind) (emphasis) } id=[is_violation.then_some(VIOLATION)] {
            span.at {
                @if row.kind != RowKind::Fold {
                    @if row.hidden.count > 0 {
                        button type="button" data-fold=[number] aria-expanded="false"
                            title={ "show the " (words::count(row.hidden.count as u64, "step")) " before" } { "+" (row.hidden.count) }
                    }
                    a href={ "#at=" (row.time.0 / 1000) "&" (target) } title="show in the timeline" { (format!("{:.4}", row.time.as_secs_f64())) }
                }
            }
            (lanes(row))
            @match row.kind {
                RowKind::Fold => {
                    button.across type="button" data-fold=[number] aria-expanded="false" { (spans(&row.input[0])) }
                }
                RowKind::Fault | RowKind::Remark => { div.across { (lines(&row.input)) (lines(&row.effect)) } }
                RowKind::Step | RowKind::Client => {
                    b { (story.names(&row.nodes)) }
                    div.input { (lines(&row.input)) }
                    div.effect { (lines(&row.effect)) }
                    @if !row.log.is_empty() || !row.variables.is_empty() { div { (log(&row.log)) " " (spans(&row.variables)) } }
                }
            }
        }
    }
}

fn spans(line: &Line) -> Html {
    let class = |style| match style {
        Style::Plain => None,
        Style::Sender | Style::Timer | Style::Detail => Some("dim"),
        Style::Client => Some("client"),
        Style::Did => Some("did"),
        Style::Printed => Some("printed"),
        Style::Disk => Some("disk"),
        Style::Unsynced => Some("unsynced"),
        Style::Sends => Some("sends"),
        Style::Changed => Some("variable"),
        Style::Unchanged => Some("variable dim"),
        Style::Notice => Some("notice"),
        Style::Verdict => Some("verdict"),
    };
    html! {
        @for span in line {
            span class=[class(span.style)] { @if span.style == Style::Verdict { (with_code(&span.text)) } @else { (span.text) } } " "
        }
    }
}

fn log(entries: &[Entry]) -> Html {
    html! {
        @for entry in entries {
            @match entry {
                Entry::Earlier(count) => { i.earlier { (count) "…" } }
                Entry::InSnapshot => { i.snapshot { "s" } }
                Entry::Committed { term } => { i class={ "committed t" (term % TERM_COLORS) } { (term) } }
                Entry::Uncommitted { term } => { i class={ "t" (term % TERM_COLORS) } { (term) } }
            }
        }
    }
}

fn status(status: Status) -> &'static str {
    match status {
        Status::Up(Some(role)) => words::role(role),
        Status::Up(None) => "up",
        Status::Paused => "paused",
        Status::Down => "down",
    }
}

/// The middle of a lane. The first is that of the clients.
fn x(node: Option<NodeId>) -> usize {
    LANE / 2 + LANE * node.map_or(0, |node| usize::from(node.0))
}

fn lanes(row: &Row) -> Html {
    let arrow = |Arrow { from, to, .. }: &Arrow| {
        let (tip, back) = if from > to { (x(*to) + 8, 6) } else { (x(*to) - 8, -6) };
        format!("M{} {MIDDLE}H{tip}m{back} -3.5l{} 3.5l{back} 3.5", x(*from), -back)
    };
    html! {
        div.lanes { svg aria-hidden="true" {
            line x1=(x(None)) x2=(x(None)) y2="100%" {}
            @for (node, lane) in (1..).map(NodeId).map(Some).zip(&row.lanes) {
                @if lane.has_fault { rect x=(x(node) - LANE / 2) width=(LANE) height="100%" {} }
                line class=(status(lane.status)) x1=(x(node)) x2=(x(node)) y2="100%" {}
            }
            @for each in &row.arrows {
                path.unusual[each.is_unusual].client[each.from.and(each.to).is_none()] d=(arrow(each)) {}
            }
            @for node in &row.lost { text.lost x=(x(Some(*node))) y=(MIDDLE + 5) { "✕" } }
            @if row.kind == RowKind::Step {
                @for node in &row.nodes {
                    @let lane = &row.lanes[usize::from(node.0) - 1];
                    circle class=(status(lane.status)) cx=(x(Some(*node))) cy=(MIDDLE) r=(if lane.term > 0 { 8 } else { 4 }) {}
                    @if lane.term > 0 { text x=(x(Some(*node))) y=(MIDDLE + 4) { (lane.term) } }
                }
            }
        } }
    }
}
