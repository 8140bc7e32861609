//! What a fix of a violation needs, as a few kB of data.

use chaos::check::Violation;
use chaos::explanation::{self, Run};
use chaos::facts::log_times::{self, OUTPUT};
use chaos::facts::notes::Exchange;
use chaos::text;
use chaos_node::{Nanos, Observation};
use chaos_property::Timeline;
use chaos_story::{Emphasis, Row, Story};
use schemars::JsonSchema;
use serde::Serialize;
use std::borrow::Cow;

/// Of facts, operations and faults: the last ones before the violation.
const MAX_ITEMS: usize = 10;
const MAX_LINES: usize = 30;
/// In characters.
const MAX_TEXT: usize = 300;

/// What led to a violation. Times are nanoseconds since the run began, and long texts are cut.
#[derive(Serialize, JsonSchema)]
pub struct EvidenceReport {
    property: String,
    sentence: String,
    /// When it was first visible.
    time: u64,
    /// What contradicts each other.
    facts: Vec<LineReport>,
    /// The steps of nodes that led to it, as the report shows them. A test has none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    story: Vec<RowReport>,
    /// The operations that show it, or else the last ones before it.
    operations: Vec<OperationReport>,
    /// The last faults before it.
    faults: Vec<FaultReport>,
    /// The lines of all nodes that are nearest to those operations, and to the violation. Those that no node printed begin with `[KIND]`.
    log: Vec<LineReport>,
    /// The end of the log of the first node that had crashed by then, such as a stack trace.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    crash: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
struct RowReport {
    time: u64,
    /// Several if they reacted alike to one broadcast, and none for a fault or a fold.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    nodes: String,
    /// Its lines in `chaos logs --story`: what triggered the step (←), what it did (⇒), the verdict (✗) and the state.
    lines: Vec<String>,
    /// The steps that were left out before it, or that it folds.
    hidden: usize,
    /// Whether the verdict names it.
    anchor: bool,
}

#[derive(Serialize, JsonSchema)]
struct LineReport {
    time: u64,
    node: Option<String>,
    text: String,
}

#[derive(Serialize, JsonSchema)]
struct OperationReport {
    client: u64,
    node: Option<String>,
    began: u64,
    ended: Option<u64>,
    /// With its result, such as `get x → 7`.
    operation: String,
    /// What went over the wire, if the client has rules.
    #[serde(skip_serializing_if = "Option::is_none")]
    request: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    response: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

#[derive(Serialize, JsonSchema)]
struct FaultReport {
    what: String,
    began: u64,
    ended: Option<u64>,
    effect: Option<String>,
}

impl EvidenceReport {
    pub fn of(run: &Run<'_>, violation: &Violation) -> EvidenceReport {
        let (names, time) = (run.names(), violation.time.unwrap_or(run.execution.phases.end));
        let operations = operations(run, violation, time);
        let facts = violation.facts.iter().map(|fact| LineReport {
            time: fact.time.0,
            node: fact.node.map(|node| names.of(node)),
            text: short(&fact.text),
        });
        let faults = run.faults().into_iter().filter_map(|fault| {
            let began = fault.applied.filter(|began| *began <= time)?.0;
            Some(FaultReport {
                what: short(&fault.what),
                began,
                ended: fault.ended.map(|end| end.0),
                effect: fault.effect.as_deref().map(short),
            })
        });
        let moments =
            Vec::from_iter(operations.iter().map(|operation| operation.began).chain([time.0]));
        EvidenceReport {
            property: violation.property.to_string(),
            sentence: violation.summary.clone(),
            time: time.0,
            facts: last(facts),
            story: Story::of(run, violation).as_ref().map_or_default(rows),
            operations,
            faults: last(faults),
            log: log(run, &moments),
            crash: crash(run, time),
        }
    }
}

fn rows(story: &Story<'_>) -> Vec<RowReport> {
    let report = |row: &Row| RowReport {
        time: row.time.0,
        nodes: story.names(&row.nodes),
        lines: chaos_story::text::cells(row)
            .iter()
            .flatten()
            .map(|line| line.trim_start().to_owned())
            .collect(),
        hidden: row.hidden.count,
        anchor: row.emphasis == Emphasis::Anchor,
    };
    story.rows.iter().map(report).collect()
}

fn operations(run: &Run<'_>, violation: &Violation, time: Nanos) -> Vec<OperationReport> {
    let mut all = explanation::operations(&Timeline::of(run.execution));
    explanation::name_nodes(&mut all, &run.names());
    let (mut blamed, exchanges) = (run.blamed(violation, &all), Exchange::all(run.execution));
    // A checker names only the state from which its operations start, and not the write that made it.
    if let Some(last) = all.iter().rfind(|operation| blamed.contains(&operation.index)) {
        let writes = all.iter().filter(|write| {
            write.key == last.key
                && !write.input.is_nil()
                && write.error.is_none()
                && write.ret.is_some_and(|end| end <= last.call)
        });
        blamed.extend(writes.max_by_key(|write| write.ret).map(|write| write.index));
    }
    let matter = all.into_iter().filter(|operation| {
        if blamed.is_empty() { operation.call <= time } else { blamed.contains(&operation.index) }
    });
    let report = |operation: explanation::Operation| {
        let end = run
            .execution
            .history
            .iter()
            .find(|event| event.index > operation.index && event.process == operation.process);
        let exchange = end.and_then(|end| exchanges.get(&end.index));
        OperationReport {
            client: operation.process,
            began: operation.call.0,
            ended: operation.ret.map(|end| end.0),
            operation: short(&operation.summary()),
            request: exchange.map(|exchange| short(&exchange.request)),
            response: exchange.and_then(|exchange| exchange.response.as_deref()).map(short),
            error: operation.error.as_deref().map(short),
            node: operation.node,
        }
    };
    last(matter).into_iter().map(report).collect()
}

fn log(run: &Run<'_>, moments: &[u64]) -> Vec<LineReport> {
    let names = run.names();
    let printed = log_times::lines(run.execution);
    let observed = run.execution.log().filter(|line| !line.is_hidden());
    let observed = observed.map(|line| line.traced);
    let lines = printed.into_iter().map(Cow::Owned).chain(observed).filter_map(|line| {
        let text = match &line.observation {
            Observation::Note { topic, text } if topic != OUTPUT => {
                short(&format!("[{topic}] {text}"))
            }
            Observation::Note { text, .. } => short(text),
            Observation::Role { role, term } => run.vocabulary().apply(&format!(
                "is {}{}",
                explanation::words::role(*role),
                explanation::words::term("in", *term)
            )),
            _ => return None,
        };
        Some(LineReport { time: line.time.0, node: Some(names.of(line.node)), text })
    });
    let mut lines = Vec::from_iter(lines);
    lines.sort_by_cached_key(|line| moments.iter().map(|moment| moment.abs_diff(line.time)).min());
    lines.truncate(MAX_LINES);
    lines.sort_by_key(|line| line.time);
    lines
}

fn crash(run: &Run<'_>, time: Nanos) -> Vec<String> {
    let crashes = run.execution.nodes.iter().filter_map(|node| node.crashed.as_ref());
    let first = crashes.filter(|crash| crash.time <= time).min_by_key(|crash| crash.time);
    let mut lines =
        Vec::from_iter(first.iter().flat_map(|crash| crash.last_words.lines()).map(short));
    lines.split_off(lines.len().saturating_sub(MAX_LINES))
}

fn last<T>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut all = Vec::from_iter(items);
    all.split_off(all.len().saturating_sub(MAX_ITEMS))
}

fn short(whole: &str) -> String {
    text::shortened(whole, MAX_TEXT).into_owned()
}
