//! How much a property had to check in a run. One that had nothing cannot have found anything.

use super::health::{HEALTHY, UNHEALTHY};
use chaos_checker::{Event, EventType};
use chaos_client::INITIAL_STATE;
use chaos_consensus::amounts;
use chaos_node::{Observation, Role};
use chaos_plan::facts::RecordedRun;
use chaos_plan::facts::notes::{CommandResult, Note, SuiteResult};
use chaos_property::{RoleSpan, Run};
use std::collections::BTreeSet;

/// What a property reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Measure {
    /// Those that succeeded.
    Operations,
    /// The same, if the network is good enough that a failover can be required.
    OperationsWithFailover,
    /// Those that had to succeed after the faults.
    RecoveryOperations,
    /// Those that were acknowledged.
    Submissions,
    /// Those that were acquired in the end.
    Locks,
    Transfers,
    /// The operations that succeeded, or else the elections.
    Claims,
    Elections,
    ElectionsWithFailover,
    /// That nodes appended, restored or installed.
    LogEntries,
    Commits,
    AppliedEntries,
    ChosenValues,
    LeaseEvents,
    Promises,
    NodeStarts,
    Containers,
    Assertions,
    Commands,
    /// Those of a suite that had to pass again.
    Tests,
    Scripts,
    /// All of the history and the trace, and each line of a log, for properties that may read anything.
    Events,
}

impl Measure {
    /// In the singular.
    pub(crate) fn unit(self) -> &'static str {
        match self {
            Measure::Operations | Measure::OperationsWithFailover | Measure::RecoveryOperations => {
                "operation"
            }
            Measure::Submissions => "submission",
            Measure::Locks => "lock",
            Measure::Transfers => "transfer",
            Measure::Claims => "observation",
            Measure::Elections | Measure::ElectionsWithFailover => "election",
            Measure::LogEntries => "log update",
            Measure::Commits => "commit",
            Measure::AppliedEntries => "applied command",
            Measure::ChosenValues => "chosen value",
            Measure::LeaseEvents => "lease event",
            Measure::Promises => "promise",
            Measure::NodeStarts => "node start",
            Measure::Containers => "container",
            Measure::Assertions => "assertion",
            Measure::Commands => "command",
            Measure::Tests => "test",
            Measure::Scripts => "script",
            Measure::Events => "event",
        }
    }

    /// Why a run had nothing to check, where the unit does not say that.
    pub(crate) fn why_none(self) -> Option<&'static str> {
        matches!(self, Measure::OperationsWithFailover | Measure::ElectionsWithFailover).then_some(
            "it applies only if the network is fast and loses no messages between faults",
        )
    }

    pub(crate) fn of(self, run: &RecordedRun<'_>) -> u64 {
        use Observation::{Chosen, Lease};
        let execution = run.execution;
        let observed = || execution.trace.iter().map(|traced| &traced.observation);
        let notes = || Note::all(execution).map(|(_, note)| note);
        let count = match self {
            Measure::OperationsWithFailover | Measure::ElectionsWithFailover
                if run.terms.failover.is_none() =>
            {
                0
            }
            Measure::Operations | Measure::OperationsWithFailover => succeeded(run).count(),
            Measure::Locks => super::locks::final_grants(run),
            Measure::Transfers => super::transfers::covered(run),
            Measure::Claims => succeeded(run).count().max(elections(&run.timeline.roles)),
            Measure::RecoveryOperations => return recovery_operations(run),
            Measure::Submissions => succeeded(run).filter(|it| it.f == "submit").count(),
            Measure::Elections | Measure::ElectionsWithFailover => elections(&run.timeline.roles),
            Measure::LogEntries => amounts::log_updates(&execution.trace),
            Measure::Commits => amounts::commits(&execution.trace),
            Measure::AppliedEntries => amounts::applied_entries(&execution.trace),
            Measure::ChosenValues => observed().filter(|it| matches!(it, Chosen { .. })).count(),
            Measure::LeaseEvents => observed().filter(|it| matches!(it, Lease(_))).count(),
            Measure::Promises => amounts::promises(&execution.trace),
            Measure::NodeStarts => execution.nodes.iter().map(|node| node.starts as usize).sum(),
            Measure::Containers => observed().filter(|it| is_health(it)).count(),
            Measure::Assertions => notes().filter(|it| matches!(it, Note::Assertion(_))).count(),
            Measure::Commands => notes().filter(is_finished_command).count(),
            Measure::Tests => return SuiteResult::of(execution).map_or(0, |(_, it)| it.required),
            Measure::Scripts => usize::from(execution.script.is_some()),
            Measure::Events => {
                let lines: usize = execution.nodes.iter().map(|it| it.stderr.lines().count()).sum();
                execution.history.len()
                    + execution.trace.len()
                    + execution.facts.entries.len()
                    + lines
            }
        };
        count as u64
    }
}

/// A leader may repeat its line with each heartbeat. Without a term, only an interruption shows a new election.
fn elections(roles: &[RoleSpan]) -> usize {
    let (mut terms, mut last) = (BTreeSet::new(), None);
    let is_new = |span: &&RoleSpan| match span.term {
        0 => last.replace((span.node, span.to)) != Some((span.node, span.from)),
        term => terms.insert((span.node, term)),
    };
    roles.iter().filter(|span| span.role == Role::Leader).filter(is_new).count()
}

fn succeeded<'a>(run: &Run<'a>) -> impl Iterator<Item = &'a Event> {
    let ends = run.execution.history.iter().filter(|event| event.kind == EventType::Ok);
    ends.filter(|event| event.node.as_deref() != Some(INITIAL_STATE))
}

fn recovery_operations(run: &RecordedRun<'_>) -> u64 {
    let compared = Note::all(run.execution).map(|(_, note)| match note {
        Note::Comparison(comparison) => comparison.operations,
        _ => 0,
    });
    run.terms.final_reads.len() as u64 + compared.sum::<u64>()
}

fn is_health(observation: &Observation) -> bool {
    matches!(observation, Observation::Note { topic, .. } if topic == HEALTHY || topic == UNHEALTHY)
}

fn is_finished_command(note: &Note) -> bool {
    let Note::Command(end) = note else { return false };
    matches!(end.result, CommandResult::Passed | CommandResult::Failed(_))
}

#[cfg(test)]
mod tests {
    use crate::testing::Trace;
    use chaos_property::Timeline;

    #[test]
    fn a_repeated_line_is_no_new_election() {
        for [a, b, c] in [[1, 2, 3], [0; 3]] {
            let mut trace = Trace::new();
            trace.leads(1, a).leads(1, a).leads(2, b).leads(2, b).leads(1, c);
            assert_eq!(super::elections(&Timeline::of(&trace.execution(2)).roles), 3);
        }
    }
}
