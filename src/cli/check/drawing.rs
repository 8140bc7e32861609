//! `chaos check --html`: keeps the first counterexample of a history, and writes its report.

use super::Answer;
use crate::cli::exit::{Blame, ExitCode, Failure};
use crate::record::Status;
use crate::report::html::history::{Counterexample, history_page};
use anyhow::Context;
use chaos_checker::consistency::{self, Relation};
use chaos_checker::transactions::Anomaly;
use chaos_checker::{Operation, Retold, Violation};
use chaos_node::Nanos;
use chaos_property::{Cycle, Evidence};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

pub(super) struct Drawing {
    file: PathBuf,
    first: OnceLock<Counterexample>,
    verdicts: OnceLock<String>,
}

impl Drawing {
    pub(super) fn new(file: PathBuf) -> Drawing {
        Drawing { file, first: OnceLock::new(), verdicts: OnceLock::new() }
    }

    pub(super) fn add_verdicts(&self, answers: &[Answer]) {
        self.verdicts.get_or_init(|| answers.iter().map(|(_, text)| text.as_str()).collect());
    }

    /// With the reads that order its writes.
    pub(super) fn add_cycle(&self, anomaly: &consistency::Anomaly) {
        let mut operations = Vec::new();
        for link in &anomaly.cycle {
            operations.push(link.operation.clone());
            if let Relation::HiddenFrom(read) = &link.relation {
                operations.push((**read).clone());
            }
        }
        self.add_operations(&anomaly.sentence, operations);
    }

    pub(super) fn add_operations(&self, sentence: &str, operations: Vec<Operation>) {
        self.first.get_or_init(|| counterexample(sentence, operations));
    }

    pub(super) fn add_violation(&self, violation: &Violation, retold: Option<Retold>) {
        // The ending may have the write that the sentence names.
        let operations = violation.ending.operations.iter().chain([&violation.operation]).cloned();
        let mut found = counterexample(&violation.sentence, operations.collect());
        found.evidence.time = violation.operation.complete_index.map(Nanos);
        self.first.get_or_init(|| Counterexample {
            retold: Some(retold.unwrap_or_else(|| violation.retold())),
            left_out: violation.left_out,
            ..found
        });
    }

    pub(super) fn add_anomaly(&self, anomaly: &Anomaly) {
        let sentence = format!("{}: {}", anomaly.name(), anomaly.sentence);
        let mut found = counterexample(&sentence, anomaly.transactions.clone());
        let cycle = Cycle {
            transactions: found.evidence.events.clone(),
            dependencies: anomaly.cycle.clone(),
        };
        found.evidence.cycle = (!anomaly.cycle.is_empty()).then_some(cycle);
        self.first.get_or_init(|| found);
    }

    pub(super) fn write(&self, history: &Path, code: ExitCode) -> Result<(), Failure> {
        let status = match code {
            ExitCode::Valid => Status::Valid,
            ExitCode::Violation => Status::Invalid,
            _ => Status::Unknown,
        };
        let found = self.first.get().filter(|_| status == Status::Invalid);
        let page = history_page(
            &history.to_string_lossy(),
            status,
            self.verdicts.get().map_or("", String::as_str),
            found,
        );
        fs::write(&self.file, page)
            .with_context(|| format!("cannot write {}", self.file.display()))
            .unavailable()
    }
}

fn counterexample(sentence: &str, operations: Vec<Operation>) -> Counterexample {
    let evidence = Evidence {
        summary: sentence.to_owned(),
        time: operations.iter().filter_map(|operation| operation.complete_index).max().map(Nanos),
        events: operations.iter().map(|operation| operation.invoke_index).collect(),
        ..Evidence::default()
    };
    Counterexample { evidence, operations, retold: None, left_out: 0 }
}
