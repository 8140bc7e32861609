//! The user's sources, with the lines that ran, that ran only after a fault, and that never ran.

use super::{Stage, page, with_code};
use crate::report::line_coverage::{details, sentences};
use chaos_backend_coverage::{Coverage, CoveredFile, LineState};
use maud::{Html, html};

pub const SOURCES_PAGE: &str = "coverage.html";
const STATES: [LineState; 3] = [LineState::Never, LineState::AfterFault, LineState::Ran];

/// Its class, its sign for readers who see no colours, and its name.
fn look(state: LineState) -> (&'static str, char, &'static str) {
    match state {
        LineState::Never => ("never", '✗', "never ran"),
        LineState::AfterFault => ("after-fault", '!', "only after a fault"),
        LineState::Ran => ("ran", '✓', "ran"),
    }
}

/// For the campaign's report.
pub(super) fn section(coverage: &Coverage) -> Html {
    html! {
        section #lines {
            h2 { "Code that never ran" }
            @for sentence in sentences(coverage) { p { (with_code(&sentence)) "." } }
            ol {
                @for gap in &coverage.gaps {
                    @let index = coverage.files.keys().position(|path| *path == gap.file).unwrap_or_default();
                    li {
                        a href={ (SOURCES_PAGE) "#f" (index) "-" (gap.line) } { (gap.file) ":" (gap.line) }
                        " in " code { (gap.function) } ", " (crate::report::words::count(gap.lines, "line"))
                        @for detail in details(gap) { br; small { (detail) } }
                    }
                }
            }
            p { a href=(SOURCES_PAGE) { "All sources" } }
        }
    }
}

pub fn sources_page(coverage: &Coverage) -> String {
    let content = html! {
        h1 { "Coverage" }
        div.wide { table {
            thead { tr { th { "file" } @for (_, sign, name) in STATES.map(look) { th { (sign) " " (name) } } } }
            @for (index, (path, file)) in coverage.files.iter().enumerate() {
                tr { td { a href={ "#f" (index) } { (path) } } @for state in STATES { td { (file.count(state)) } } }
            }
        } }
        @for (index, (path, file)) in coverage.files.iter().enumerate() {
            section id={ "f" (index) } { h2 { (path) } (listing(index, file)) }
        }
    };
    page("Coverage", Stage::Ended, &content)
}

fn listing(index: usize, file: &CoveredFile) -> Html {
    let Some(text) = &file.text else {
        let missed = file.lines.iter().filter(|(_, state)| **state == LineState::Never);
        return html! { p {
            "The source was not found: run chaos in its checkout. Lines that never ran:"
            @for (line, _) in missed { " " span id={ "f" (index) "-" (line) } { (line) } }
        } };
    };
    html! {
        pre.source {
            @for (number, line) in (1..).zip(text.lines()) {
                @let (class, sign, _) = file.lines.get(&number).map_or(("", ' ', ""), |state| look(*state));
                span class=(class) id={ "f" (index) "-" (number) } { (format!("{number:>5} {sign} {line}")) }
            }
        }
    }
}
