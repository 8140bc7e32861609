//! A log that may be incomplete proves nothing about `never_logged`.
//!
//! Nearly every runtime flushes each line that it writes to a terminal. Nodes have none by default, because loggers change
//! their format for it. So a trial with a terminal can only add a violation, and the warning of its run stays.

use super::lab::{Lab, Purpose};
use super::spent::Probe;
use super::vary::on_behalf_of;
use crate::check::{Property, Status};
use crate::diagnostic::Diagnostic;
use crate::facts::notes::Note;
use crate::finding::Case;

pub(super) async fn probe(lab: &Lab, run: &Case) -> Option<()> {
    let is_buffered = |diagnostic: Diagnostic| matches!(diagnostic, Diagnostic::LogBuffered { .. });
    if run.status() != Status::Valid || !Note::diagnostics(&run.execution).any(is_buffered) {
        return None;
    }
    let mut plan = run.plan.clone();
    if plan.target.server.as_mut()?.terminal.replace(true) == Some(true) {
        return None;
    }
    plan.checks.retain(|check| *check == Property::INVARIANTS);
    plan.invariants.retain(|invariant| invariant.never_logged.is_some());
    let began = lab.begin_probe(&Probe::Terminal)?;
    lab.execute(Purpose::Terminal, on_behalf_of(&run.plan, "terminal", plan)).await;
    lab.end_probe(Probe::Terminal, began);
    Some(())
}
