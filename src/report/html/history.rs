//! The report of `chaos check --html`: the verdict on a recorded history, and its counterexample.

use super::counterexample::{Attempts, Source, drawn};
use super::{Stage, page};
use crate::record::Status;
use crate::report::words;
use chaos::story::Operation;
use chaos::text;
use chaos_checker::Retold;
use chaos_node::Nanos;
use chaos_property::Evidence;
use maud::{Html, html};
use std::collections::BTreeMap;

/// Operations that refute a history. Their positions in it stand for their times, because a history may have none.
pub(crate) struct Counterexample {
    pub(crate) evidence: Evidence,
    pub(crate) operations: Vec<chaos_checker::Operation>,
    pub(crate) is_of_linearizability: bool,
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
        let attempts = self.retold.clone().and_then(|retold| Attempts::new((calls, retold)));
        html! {
            (drawn(Source::History, &self.evidence, self.is_of_linearizability, &operations, attempts.as_ref()))
            section.wide #operations {
                h2 { "Operations" }
                @if self.left_out > 0 {
                    p { "The results here are without " (words::count(self.left_out as u64, "element")) " that the violation does not need." }
                }
                table {
                    thead { tr { @for head in ["client", "operation", "called in event", "ended in event"] { th scope="col" { (head) } } } }
                    tbody {
                        @for (operation, original) in operations.iter().zip(all.values()) {
                            tr id={ "op" (operation.index) } {
                                td { (operation.process) @if let Some(name) = &original.client { " (" (text::one_line(name)) ")" } }
                                td { code { (text::shortened(&operation.summary(), 400)) } }
                                td { (operation.index) }
                                td { @if let Some(end) = operation.ret { (end.0) } }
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
