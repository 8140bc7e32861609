//! Sums up what has no row of its own: the steps of a fold, and the nodes at the violation.

use crate::graph::{Graph, Kind, Message};
use crate::rows::{fit, lanes, styled};
use crate::words::clipped;
use crate::{Emphasis, Hidden, Line, Node, Row, RowKind, Source, Status, Style, disk};
use chaos_check::explanation::Outcome;
use chaos_check::explanation::words::{self, at, count, span};
use chaos_node::NodeId;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) fn fold(graph: &Graph<'_>, hidden: Hidden, is_described: bool) -> Row {
    let duration = span(hidden.time.end.saturating_sub(hidden.time.start));
    let mut parts = vec![format!("{} in {duration}", count(hidden.count as u64, "step"))];
    if hidden.time.start > graph.end {
        parts[0] += " after the violation";
    } else if is_described {
        parts.extend(reported(graph, &hidden));
        parts.extend(traffic(graph, &hidden));
    }
    Row {
        kind: RowKind::Fold,
        time: hidden.time.start,
        nodes: Vec::new(),
        input: vec![vec![styled(Style::Plain, parts.join(" · "))]],
        effect: Vec::new(),
        log: Vec::new(),
        variables: Line::new(),
        emphasis: Emphasis::Minor,
        lanes: lanes(graph, &[hidden.steps.start.midpoint(hidden.steps.end)]),
        arrows: Vec::new(),
        lost: Vec::new(),
        hidden,
        subject: None,
    }
}

/// The faults, the operations and the most frequent notable changes.
fn reported(graph: &Graph<'_>, hidden: &Hidden) -> Vec<String> {
    let (mut faults, mut succeeded, mut others, mut topics) =
        (0, 0, 0, BTreeMap::<_, usize>::new());
    for position in hidden.steps.clone().filter(|step| !graph.steps[*step].is_shown) {
        let step = &graph.steps[position];
        faults += u64::from(matches!(step.kind, Kind::Fault(_)));
        for call in step.call().into_iter().chain(step.responses()).collect::<BTreeSet<_>>() {
            match &graph.calls[call] {
                call if call.last != Some(position) => {}
                call if call.operation.outcome == Outcome::Ok => succeeded += 1,
                _ => others += 1,
            }
        }
        for fact in step.facts.iter().filter(|fact| fact.weight > 2.0 || fact.is_printed) {
            *topics.entry((&fact.topic, step.node)).or_default() += 1;
        }
    }
    let mut parts = Vec::from_iter((faults > 0).then(|| count(faults, "fault")));
    parts.extend((succeeded > 0).then(|| format!("{} succeeded", count(succeeded, "operation"))));
    parts.extend(
        (others > 0).then(|| format!("{} failed or timed out", count(others, "operation"))),
    );
    let mut topics = Vec::from_iter(topics);
    topics.sort_by_key(|(_, times)| Reverse(*times));
    for ((topic, node), times) in topics.into_iter().take(3) {
        parts.push(format!(
            "{times}× {} ({})",
            graph.vocabulary.apply(topic),
            graph.names(node.into_iter())
        ));
    }
    parts
}

/// The most frequent kinds of message. Lost ones are listed by their sender.
fn traffic(graph: &Graph<'_>, hidden: &Hidden) -> Vec<String> {
    let mut groups = BTreeMap::<_, Vec<&Message<'_>>>::new();
    for step in graph.steps[hidden.steps.clone()].iter().filter(|step| !step.is_shown) {
        for message in step.sent.iter().map(|message| &graph.messages[*message]) {
            let sender = message.is_lost().then_some(message.record.from);
            groups.entry((&message.content.kind, sender)).or_default().push(message);
        }
    }
    let mut groups = Vec::from_iter(groups);
    groups.sort_by_key(|((_, lost), messages)| {
        Reverse(messages.len() * if lost.is_some() { 2 } else { 1 })
    });
    let mut parts = Vec::new();
    for ((kind, lost), messages) in groups.into_iter().take(4) {
        let text = &messages[0].content.text;
        let is_same =
            text.len() < 40 && messages.iter().all(|message| message.content.text == *text);
        let names = |end: fn(&Message<'_>) -> NodeId| {
            graph
                .names(BTreeSet::from_iter(messages.iter().map(|message| end(message))).into_iter())
        };
        let (from, to) = (names(|message| message.record.from), names(|message| message.record.to));
        let (what, sign) =
            (if is_same { text } else { kind }, if lost.is_some() { "✕" } else { "→" });
        parts.push(format!("{}× {what} ({from} {sign} {to})", messages.len()));
    }
    parts
}

pub(crate) fn nodes(graph: &Graph<'_>) -> Vec<Node> {
    let Some(position) = graph.past().checked_sub(1) else { return Vec::new() };
    let state = |node| {
        graph.last_step(node, position).map_or_default(|step| graph.steps[step].state.clone())
    };
    let longest = graph.node_ids().map(|node| state(node).last).max().unwrap_or_default();
    let variables = Vec::from_iter(graph.node_ids().map(|node| graph.variables(node, position)));
    let node = |((node, lane), own): ((NodeId, crate::Lane), &Vec<(&str, &str)>)| {
        let role = match lane.status {
            Status::Up(Some(role)) => graph.vocabulary.apply(&format!(
                "{}{}",
                words::role(role),
                words::term("in", lane.term)
            )),
            Status::Up(None) => "up".to_owned(),
            Status::Paused => "paused".to_owned(),
            Status::Down => "down".to_owned(),
        };
        // A real program need not print that it has lost its role.
        let is_old = graph.source == Source::Observed && matches!(lane.status, Status::Up(Some(_)));
        let role = if is_old { format!("last reported as {role}") } else { role };
        let mut own = own.clone();
        own.retain(|(name, _)| graph.is_in_focus(name) != Some(false));
        // What concerns the violation comes first, and then what differs between nodes.
        let differs = |name: &str, value: &str| {
            variables.iter().flatten().any(|other| other.0 == name && other.1 != value)
        };
        own.sort_by_cached_key(|(name, value)| {
            (graph.is_in_focus(name).is_none(), name.contains('['), !differs(name, value))
        });
        let assignment = |(name, value): &(&str, &str)| {
            let style = if differs(name, value) { Style::Changed } else { Style::Unchanged };
            styled(style, format!("{} = {}", clipped(name, 40), clipped(value, 60)))
        };
        let mut line = fit(own.iter().map(assignment).collect(), 280);
        line.extend(last_line(graph, node));
        let mut listings = graph.run.execution.facts.listings.iter();
        let last = listings.find(|record| record.node == node && record.restart.is_none());
        line.extend(
            last.and_then(|record| disk::removed(&record.listing, "at the end of the run")),
        );
        Node {
            name: graph.name(node),
            status: lane.status,
            role,
            log: state(node).log(longest),
            state: line,
        }
    };
    graph.node_ids().zip(lanes(graph, &[position])).zip(&variables).map(node).collect()
}

fn last_line(graph: &Graph<'_>, node: NodeId) -> Line {
    let steps = graph
        .during(node, chaos_node::Nanos::ZERO, graph.end)
        .iter()
        .rev()
        .map(|step| &graph.steps[*step]);
    let mut lines = steps
        .filter_map(|step| Some((step.time, step.facts.iter().rfind(|fact| fact.is_printed)?)));
    let Some((time, line)) = lines.next() else { return Line::new() };
    vec![
        styled(Style::Sender, format!("last line, at {}:", at(time))),
        styled(Style::Printed, &line.text),
    ]
}
