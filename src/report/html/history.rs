//! The report of `chaos check --html`: the verdict on a recorded history, and its counterexample.

use super::counterexample::{Attempts, Source, drawn};
use super::{Stage, page};
use crate::record::Status;
use crate::report::words;
use chaos::explanation::Operation;
use chaos::text;
use chaos_checker::Retold;
use chaos_node::Nanos;
use chaos_property::Evidence;
use maud::{Html, html};
use std::collections::BTreeMap;

/// The most rows of the table of operations.
const MOST_ROWS: usize = 1_000;

/// Operations that refute a history. Their positions in it stand for their times, because a history may have none.
pub(crate) struct Counterexample {
    pub(crate) evidence: Evidence,
    pub(crate) operations: Vec<chaos_checker::Operation>,
    /// Set if the history is not linearizable.
    pub(crate) retold: Option<Retold>,
    /// The elements of a collection that its operations do not show.
    pub(crate) left_out: usize,
}

/// `verdicts` is what `chaos check` has printed.
pub(crate) fn history_page(
    name: &str,
    status: Status,
    verdicts: &str,
    found: Option<&Counterexample>,
) -> String {
    let (name, verdict) = (text::one_line(name), words::verdict(status));
    let content = html! {
        header {
            p.kicker { span class={ "badge " (words::status(status)) } { (verdict) } (name) }
            h1 { (text::one_line(found.map_or(&name, |found| &found.evidence.summary))) }
        }
        @if let Some(found) = found { (found.sections()) }
        @if !verdicts.is_empty() { section #checks { h2 { "Verdicts" } pre.story { (text::lines(verdicts)) } } }
    };
    page(&format!("{verdict} · {name}"), Stage::Ended, &content)
}

impl Counterexample {
    fn sections(&self) -> Html {
        let retold = self.retold.iter().flat_map(|retold| &retold.operations);
        let all = self.operations.iter().chain(retold.clone());
        let all = BTreeMap::from_iter(all.map(|operation| (operation.invoke_index, operation)));
        let operations = Vec::from_iter(all.values().map(|operation| positioned(operation)));
        let calls = Vec::from_iter(retold.map(|operation| operation.invoke_index));
        let attempts = self.retold.clone().map(|retold| Attempts::new((calls, retold)));
        let mut labels = BTreeMap::new();
        for operation in all.values() {
            let (call, ret) = operation.span();
            labels.insert(Nanos(operation.invoke_index), call);
            labels.extend(operation.complete_index.map(Nanos).zip(ret));
        }
        let has_places = all.values().any(|operation| operation.place_in_file().is_some());
        let skipped = operations.len().saturating_sub(MOST_ROWS);
        html! {
            (drawn(Source::History(&labels), &self.evidence, attempts.is_some(), &operations, attempts.as_ref()))
            section.wide #operations {
                h2 { "Operations" }
                @if self.left_out > 0 {
                    p { "The results here are without " (words::count(self.left_out as u64, "element")) " that the violation does not need." }
                }
                @if skipped > 0 { p { "These are the last " (MOST_ROWS) " of " (operations.len()) "." } }
                table {
                    thead { tr {
                        @for head in ["client", "operation", "called", "returned"] { th scope="col" { (head) } }
                        @if has_places { th scope="col" { "in the file" } }
                    } }
                    tbody {
                        @for (operation, original) in operations.iter().zip(all.values()).skip(skipped) {
                            @let (call, ret) = original.span();
                            tr id={ "op" (operation.index) } {
                                td { (operation.process) @if let Some(name) = &original.client { " (" (text::one_line(name)) ")" } }
                                td { code { (text::both_ends(&operation.summary(), 400)) } }
                                td { (call) }
                                td { (ret.unwrap_or_default()) }
                                @if has_places { td { (original.place_in_file().unwrap_or_default()) } }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn positioned(operation: &chaos_checker::Operation) -> Operation {
    Operation {
        index: operation.invoke_index,
        process: operation.process,
        f: operation.f.to_string(),
        key: operation.key.clone(),
        input: operation.input.clone(),
        output: operation.output.clone(),
        outcome: operation.outcome,
        call: Nanos(operation.invoke_index),
        ret: operation.complete_index.map(Nanos),
        node: None,
        error: None,
    }
}
