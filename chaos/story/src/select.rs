//! Keeps the best steps that fit on two screens, and folds the others.

use crate::graph::{Graph, MILLISECOND, Step};
use crate::rank::CERTAIN;
use crate::words::Key;
use crate::{Hidden, Line, Node, Row, RowKind, Source, Span, rows, summary};
use rustc_hash::FxHashMap;
use std::ops::Range;

/// Folds included.
pub const MAX_ROWS: usize = 60;
/// In pixels, for the rows and the nodes at the violation. The report's header takes the rest of 1,600.
const HEIGHT: usize = 1300;
/// A step with a lower score gets no row, even if there is room.
const MIN_SCORE: f32 = 0.55;
/// The same for real programs. Few of their steps have known causes, so all scores are lower.
const MIN_OBSERVED_SCORE: f32 = 0.35;
/// Each step is worth this share of the better one with its shape.
const REPETITION: f32 = 0.85;

pub(crate) fn rows(graph: &mut Graph<'_>, nodes: &[Node]) -> Vec<Row> {
    let candidates = candidates(graph);
    let certain = candidates.iter().take_while(|step| graph.steps[**step].score >= CERTAIN).count();
    let room =
        HEIGHT.saturating_sub(nodes.iter().map(|node| 5 + 16 * lines(&node.state, 130)).sum());
    // More steps take more room, so a binary search finds how many fit.
    let (mut fitting, mut too_many) = (0, candidates.len() + 1);
    while fitting + 1 < too_many {
        let count = fitting.midpoint(too_many);
        let rows = arrange(graph, &candidates[..count], false);
        let height: usize = rows.iter().map(|row| height(graph, row)).sum();
        if rows.len() <= MAX_ROWS && (count <= certain || height <= room) {
            fitting = count;
        } else {
            too_many = count;
        }
    }
    arrange(graph, &candidates[..fitting], true)
}

/// The best first.
fn candidates(graph: &mut Graph<'_>) -> Vec<usize> {
    let least = if graph.source == Source::Observed { MIN_OBSERVED_SCORE } else { MIN_SCORE };
    let ranked = |steps: &[Step<'_>]| {
        let mut all =
            Vec::from_iter((0..steps.len()).rev().filter(|step| steps[*step].score > least));
        all.sort_by(|one, other| steps[*other].score.total_cmp(&steps[*one].score));
        all
    };
    let mut shares = FxHashMap::<Key, f32>::default();
    for position in ranked(&graph.steps) {
        let step = &mut graph.steps[position];
        if step.score < CERTAIN {
            let share = shares.entry(step.shape).or_insert(1.0);
            step.score *= *share;
            *share *= REPETITION;
        }
    }
    let mut all = ranked(&graph.steps);
    all.truncate(2 * MAX_ROWS);
    all
}

fn lines(line: &Line, width: usize) -> usize {
    1 + line.iter().map(Span::width).sum::<usize>() / width.max(20)
}

/// An estimate for the report, whose columns hold about these numbers of characters.
fn height(graph: &Graph<'_>, row: &Row) -> usize {
    let room = 182_usize.saturating_sub(5 * graph.nodes.len());
    let [input, effect, state] = match graph.source {
        _ if row.kind == RowKind::Fold => return 21,
        _ if matches!(row.kind, RowKind::Fault | RowKind::Remark) => [room; 3],
        Source::Recorded => [room * 30 / 100, room * 38 / 100, room * 32 / 100],
        Source::Simulated | Source::Observed => [room * 38 / 100, room * 50 / 100, room],
    };
    let cell = |cell: &[Line], width| cell.iter().map(|line| lines(line, width)).sum::<usize>();
    let boxes = 3 * row.log.len();
    let variables: usize = row.variables.iter().map(Span::width).sum();
    5 + 16
        * cell(&row.input, input)
            .max(cell(&row.effect, effect))
            .max(1 + (boxes + variables) / state.max(20))
}

/// Whether two nodes reacted alike to one broadcast.
fn are_alike(graph: &Graph<'_>, one: &Step<'_>, other: &Step<'_>) -> bool {
    let received = |step: &Step<'_>| {
        let messages = step.received.iter().map(|delivery| &graph.messages[delivery.message]);
        Vec::from_iter(messages.map(|message| (message.origin, &message.content.text)))
    };
    let sent = |step: &Step<'_>| {
        let messages = step.sent.iter().map(|message| &graph.messages[*message]);
        Vec::from_iter(messages.map(|message| (&message.content.text, message.is_lost())))
    };
    one.shape == other.shape
        && one.node != other.node
        && (one.time <= graph.end) == (other.time <= graph.end)
        && !one.received.is_empty()
        && (&one.facts, &one.changes, &one.state, one.io)
            == (&other.facts, &other.changes, &other.state, other.io)
        && received(one) == received(other)
        && sent(one) == sent(other)
}

/// Only the `last` arrangement describes its folds, which takes time.
fn arrange(graph: &mut Graph<'_>, best: &[usize], is_last: bool) -> Vec<Row> {
    let mut chosen = best.to_vec();
    for step in best.iter().map(|step| &graph.steps[*step]) {
        let (from, to) = (step.time.saturating_sub(MILLISECOND), step.time + MILLISECOND);
        for node in graph.node_ids() {
            let near = graph.during(node, from, to).iter().take(50);
            chosen
                .extend(near.filter(|other| are_alike(graph, step, &graph.steps[**other])).take(1));
        }
    }
    chosen.sort_unstable();
    chosen.dedup();
    set_shown(graph, &chosen, true);
    let mut groups: Vec<Vec<usize>> = Vec::new();
    for &position in &chosen {
        let step = &graph.steps[position];
        // A step joins an earlier row only if that does not move it before a fault, or before another step of its node.
        let is_barrier = |group: &&mut Vec<usize>| {
            let first = &graph.steps[group[0]];
            !first.is_of_node()
                || are_alike(graph, first, step)
                || group.iter().any(|own| graph.steps[*own].node == step.node)
        };
        match groups.iter_mut().rev().take(4).find(is_barrier) {
            Some(group) if group.iter().all(|own| are_alike(graph, &graph.steps[*own], step)) => {
                group.push(position);
            }
            _ => groups.push(vec![position]),
        }
    }
    let (mut rows, mut next) = (Vec::new(), 0);
    for group in &groups {
        let mut row = rows::row(graph, group);
        let hidden = hidden(graph, next..group[0], &chosen);
        let duration = hidden.time.end.saturating_sub(hidden.time.start);
        // The time that the baseline takes says nothing.
        let last = graph.steps[..group[0]].last().map(|step| step.time);
        let is_long = duration > MILLISECOND * 120 && last > graph.run.execution.phases.ready;
        if hidden.count > 40 || (hidden.count > 12 && is_long) {
            rows.push(summary::fold(graph, hidden, is_last));
        } else {
            row.hidden = hidden;
        }
        rows.push(row);
        next = group[0] + 1;
    }
    let rest = hidden(graph, next..graph.steps.len(), &chosen);
    if rest.count > 0 {
        rows.push(summary::fold(graph, rest, is_last));
    }
    set_shown(graph, &chosen, is_last);
    rows
}

fn set_shown(graph: &mut Graph<'_>, steps: &[usize], is_shown: bool) {
    for step in steps {
        let step = &mut graph.steps[*step];
        step.is_shown = is_shown;
        for delivery in step.received.iter().chain(&step.counted) {
            graph.messages[delivery.message].is_shown = is_shown;
        }
    }
}

fn hidden(graph: &Graph<'_>, steps: Range<usize>, chosen: &[usize]) -> Hidden {
    let count = steps.len() - chosen.iter().filter(|step| steps.contains(step)).count();
    let time =
        |step: usize| graph.steps.get(step).or(graph.steps.last()).map_or_default(|step| step.time);
    Hidden { count, time: time(steps.start)..time(steps.end), steps }
}
