//! Marks the steps that the verdict names.

use crate::graph::{Graph, Kind};
use crate::steps::window;
use crate::words::clipped;
use crate::{Span, Style};
use chaos_check::check::Fact;
use chaos_node::Nanos;

/// Of a longer counterexample, only the last facts and operations are certain to get a row.
const MAX_FACTS: usize = 10;
const MAX_OPERATIONS: usize = 8;

pub(crate) fn mark(graph: &mut Graph<'_>) {
    let blamed = Vec::from_iter(graph.calls.iter().filter(|call| call.is_blamed));
    for call in &blamed[blamed.len().saturating_sub(MAX_OPERATIONS)..] {
        for step in call.first.into_iter().chain(call.last) {
            graph.steps[step].is_anchor = true;
        }
        if let Some(last) = call.last.filter(|_| call.operation.ret == Some(graph.end)) {
            let text = format!("this result violates {}", graph.violation.property);
            graph.steps[last].marks.push(Span { style: Style::Verdict, text });
        }
    }
    let facts = &graph.violation.facts;
    for (number, fact) in facts.iter().enumerate() {
        let Some(step) = step_of(graph, fact) else { continue };
        // A row may have several nodes.
        let subject = fact.node.map_or(String::new(), |node| format!("{}: ", graph.name(node)));
        let text = subject + &clipped(&fact.text, 200);
        graph.steps[step].marks.push(Span { style: Style::Verdict, text });
        graph.steps[step].is_anchor |= number + MAX_FACTS >= facts.len() && fact.time > Nanos::ZERO;
    }
    for step in graph.steps.iter_mut().filter(|step| step.is_anchor) {
        step.relevance = 1.0;
    }
}

/// None if an operation shows the fact. A node may take several steps at one time.
fn step_of(graph: &Graph<'_>, fact: &Fact) -> Option<usize> {
    let Some(node) = fact.node.filter(|node| graph.has_node(*node)) else {
        let first = graph.steps.partition_point(|step| step.time < fact.time);
        let mut same =
            (first..graph.steps.len()).take_while(|step| graph.steps[*step].time == fact.time);
        return same.find(|step| graph.steps[*step].kind == Kind::Remark);
    };
    let named = Vec::from_iter(graph.words(&fact.text).keys());
    let fit = |step: &usize| {
        let step = &graph.steps[*step];
        let shared = step.words.keys().filter(|key| named.contains(key)).count();
        (step.kind == Kind::Crash, !step.facts.is_empty(), shared, !step.sent.is_empty())
    };
    graph
        .during(node, fact.time.saturating_sub(window(graph)), fact.time)
        .iter()
        .copied()
        .max_by_key(fit)
}
