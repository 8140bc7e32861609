//! Reruns a plan with a terminal as standard output, because a buffered log may lack lines that `never_logged` or election checks need.
//!
//! Nearly every runtime flushes each line that it writes to a terminal. Nodes have no terminal by default, because loggers change
//! their format for one. So a trial with a terminal never makes its run valid, and the warning about buffering stays.

use super::excuses::{Excuse, Explanation};
use super::lab::{Lab, Purpose};
use super::spent::Probe;
use super::vary::on_behalf_of;
use crate::check::{Property, Status};
use crate::diagnostic::Diagnostic;
use crate::facts::notes::Note;
use crate::finding::Case;
use crate::plan::Plan;

/// The properties that judge what nodes have logged about their roles.
const OF_ROLES: [Property; 5] = [
    Property::AGREEMENT,
    Property::ELECTION_SAFETY,
    Property::ONE_LEADER,
    Property::PROMISES,
    Property::TERMINATION,
];

/// The run's plan with a terminal for each node. `None` unless the run found a buffered log and had no terminal.
fn with_terminal(run: &Case) -> Option<Plan> {
    let is_buffered = |diagnostic: Diagnostic| matches!(diagnostic, Diagnostic::LogBuffered { .. });
    if !Note::diagnostics(&run.execution).any(is_buffered) {
        return None;
    }
    let mut plan = run.plan.clone();
    (plan.target.server_mut()?.terminal.replace(true) != Some(true)).then_some(plan)
}

/// Rules out that a node only seems to have the wrong role, because its latest log line is still in a buffer.
pub(super) const EXCUSE: Excuse = Excuse {
    purpose: Purpose::Terminal,
    suspects: |run| OF_ROLES.into_iter().filter(|property| run.violates(*property)).collect(),
    control: Some(|run, _| Some(on_behalf_of(&run.plan, "terminal", with_terminal(run)?))),
    explains: |_, trial| {
        let reason = "lines of the log may be missing, and the run passes with a terminal: add `terminal: true` to the target";
        (trial.status() == Status::Valid).then(|| Explanation::new(reason))
    },
};

/// Reruns a valid run with a terminal, to look for lines that `never_logged` forbids and that a buffer may have hidden.
pub(super) async fn probe(lab: &Lab, run: &Case) -> Option<()> {
    let forbids =
        run.plan.oracle.invariants.iter().any(|invariant| invariant.never_logged.is_some());
    if run.status() != Status::Valid || !forbids {
        return None;
    }
    let mut plan = with_terminal(run)?;
    plan.oracle.checks.retain(|check| *check == Property::INVARIANTS);
    plan.oracle.invariants.retain(|invariant| invariant.never_logged.is_some());
    let began = lab.begin_probe(&Probe::Terminal)?;
    lab.execute(Purpose::Terminal, on_behalf_of(&run.plan, "terminal", plan)).await;
    lab.end_probe(Probe::Terminal, began);
    Some(())
}
