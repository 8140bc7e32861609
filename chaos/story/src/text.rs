//! A story as plain text.

use crate::{Entry, Line, Row, RowKind, Source, Story, Style};

/// With its legend, and the nodes at the violation.
pub fn lines(story: &Story<'_>) -> Vec<String> {
    let mut lines =
        Vec::from_iter(Some(story.settings().join(", ")).filter(|line| !line.is_empty()));
    lines.push(
        "← receives, ⇒ does, ✕ lost, ✗ the verdict, ! unusual, +3 steps left out before".to_owned(),
    );
    if story.rows.iter().any(|row| !row.log.is_empty()) {
        lines.push(
            "log: the term of each entry, (uncommitted), s in a snapshot; 9@2 is entry 9 of term 2"
                .to_owned(),
        );
    }
    if story.source() == Source::Observed {
        lines.push(INFERRED.to_owned());
    }
    lines.push(String::new());
    let names = Vec::from_iter(story.rows.iter().map(|row| story.names(&row.nodes)));
    let width = names.iter().map(|name| name.chars().count()).max().unwrap_or(0);
    for (row, name) in story.rows.iter().zip(names) {
        let mut head = match (row.kind, row.hidden.count) {
            (RowKind::Fold, _) => String::new(),
            (_, 0) => format!("{:9.4}     {name}", row.time.as_secs_f64()),
            (_, count) => {
                format!("{:9.4} {:<3} {name}", row.time.as_secs_f64(), format!("+{count}"))
            }
        };
        let [input, effect, state] = cells(row);
        for text in input.into_iter().chain(effect).chain(state) {
            lines.push(format!("{:1$}  {text}", std::mem::take(&mut head), width + 14));
        }
    }
    lines.extend([String::new(), "At the violation:".to_owned()]);
    for node in &story.nodes {
        let parts =
            [format!("  {} {}", node.name, node.role), log(&node.log), joined(&node.state, "; ")];
        lines.push(Vec::from_iter(parts.into_iter().filter(|part| !part.is_empty())).join("  "));
    }
    lines
}

/// Says how little a row of [`Source::Observed`] claims.
pub const INFERRED: &str = "A row joins a packet with what its node printed and sent right afterwards. The packet need not be the cause.";

/// The lines of a row's input, of its effect and of its state.
pub fn cells(row: &Row) -> [Vec<String>; 3] {
    let sign = match row.kind {
        RowKind::Fold => "⋯ ",
        RowKind::Fault => "⚡ ",
        RowKind::Step => "← ",
        RowKind::Client | RowKind::Remark => "",
    };
    let input = row.input.iter().map(|line| match line[0].style {
        Style::Detail | Style::Notice => format!("  {}", joined(line, " ")),
        _ => format!("{sign}{}", joined(line, " ")),
    });
    let effect = row.effect.iter().map(|line| match line[0].style {
        Style::Verdict | Style::Notice => joined(line, " "),
        _ => format!("⇒ {}", joined(line, "  ")),
    });
    let state = [log(&row.log), joined(&row.variables, "; ")];
    let state = Vec::from_iter(state.into_iter().filter(|part| !part.is_empty())).join("; ");
    [
        input.collect(),
        effect.collect(),
        Vec::from_iter((!state.is_empty()).then(|| format!("  {{{state}}}"))),
    ]
}

fn joined(line: &Line, separator: &str) -> String {
    let mut joined = String::new();
    for span in line {
        if !joined.is_empty() {
            joined += if joined.ends_with(':') { " " } else { separator };
        }
        joined += &match span.style {
            Style::Verdict => format!("✗ {}", span.text),
            Style::Notice => format!("! {}", span.text),
            Style::Sends => format!("sends {}", span.text),
            Style::Printed => format!("“{}”", span.text),
            _ => span.text.clone(),
        };
    }
    joined
}

fn log(entries: &[Entry]) -> String {
    let label = |entry: &Entry| match entry {
        Entry::Earlier(count) => format!(" {count}…"),
        Entry::InSnapshot => " s".to_owned(),
        Entry::Committed { term } => format!(" {term}"),
        Entry::Uncommitted { term } => format!(" ({term})"),
    };
    if entries.is_empty() {
        String::new()
    } else {
        format!("log{}", String::from_iter(entries.iter().map(label)))
    }
}
