//! Finds the banner of a real program: the many log lines that it prints at every start.
//!
//! A *startup* lasts until the node first sends data or serves a client. The first startup of a node defines its banner.
//! A later one repeats it, except for the lines that differ, which say what recovery found. A short startup has no
//! banner, and the last lines of a startup never belong to it, because they say how far the node got.

use crate::graph::{Graph, Kind, Step};
use chaos_check::explanation::Outcome;
use rustc_hash::FxHashSet;

/// A startup with at most this many lines has no banner.
const MAX_SHORT: usize = 6;

/// The steps that only print lines of a banner.
pub(crate) fn steps(graph: &Graph<'_>) -> Vec<usize> {
    let mut banner = Vec::new();
    for startups in startups(graph) {
        let known =
            FxHashSet::from_iter(startups[0].iter().flat_map(|step| lines(&graph.steps[*step])));
        for startup in &startups {
            if startup.iter().flat_map(|step| lines(&graph.steps[*step])).count() <= MAX_SHORT {
                continue;
            }
            banner.extend(startup[..startup.len() - 1].iter().filter(|step| {
                let step = &graph.steps[**step];
                step.kind == Kind::Node
                    && step.facts.iter().all(|fact| fact.is_printed && known.contains(&*fact.text))
            }));
        }
    }
    banner
}

fn lines<'s>(step: &'s Step<'_>) -> impl Iterator<Item = &'s str> {
    step.facts.iter().filter(|fact| fact.is_printed).map(|fact| &*fact.text)
}

/// For each node and each of its startups, the steps that print something.
fn startups(graph: &Graph<'_>) -> Vec<Vec<Vec<usize>>> {
    let mut all = vec![vec![Vec::new()]; graph.nodes.len()];
    let mut is_starting = vec![true; graph.nodes.len()];
    for (position, step) in graph.steps.iter().enumerate() {
        let Some(node) = step.node.map(|node| usize::from(node.0) - 1) else { continue };
        if step.kind == Kind::Start {
            all[node].push(Vec::new());
            is_starting[node] = true;
        }
        let has_served = matches!(step.kind, Kind::Return(call) if graph.calls[call].operation.outcome == Outcome::Ok);
        if has_served || step.sent.iter().any(|sent| graph.messages[*sent].record.size > 0) {
            is_starting[node] = false;
        }
        if let Some(startup) = all[node].last_mut()
            && is_starting[node]
            && lines(step).next().is_some()
        {
            startup.push(position);
        }
    }
    all
}
