//! No node crashes. A node that panics because it finds its own state broken is a finding. Nodes
//! that the tester kills do not count. A crash that a running node [logs](chaos_logs::crash_reports) does.

use chaos_logs::crash_reports::Report;
use chaos_logs::stack_trace::CrashCause;
use chaos_logs::stored::{CrashKind, memory_use};
use chaos_node::NodeId;
use chaos_plan::facts::probe::{Samples, Stage};
use chaos_plan::facts::{Recorded, RecordedRun, stored};
use chaos_plan::plan::Plan;
use chaos_property::{Crash, Definition, Evidence, Fact, NodeRecord, Verdict};
use chaos_text::text::shortened;

pub(crate) static PROPERTY: Definition = Definition {
    name: "no-crash",
    about: "no node exits by itself or logs a crash",
    demands: "No node may exit by itself, or log a crash such as a panic.",
    source: "",
    timed: false,
    check: |run| stored::with_facts(run, |run| check(run.execution)),
};

/// An exit that ends the first boot is more likely a wrong workload, unless the node is known to boot otherwise.
pub(crate) fn of_plan(plan: &Plan, run: &RecordedRun<'_>) -> Verdict {
    let has_exited_in_boot = Samples::of(run.execution, Stage::Boot).is_some();
    match &run.execution.trouble {
        Some(error) if has_exited_in_boot && !plan.baseline.can_boot => {
            Verdict::Unknown(error.clone())
        }
        _ => check(run.execution),
    }
}

pub(crate) fn check(execution: &Recorded) -> Verdict {
    let crashed = |(id, node): (NodeId, &NodeRecord)| node.crashed.clone().map(|crash| (id, crash));
    let mut crashes: Vec<_> = (1..).map(NodeId).zip(&execution.nodes).filter_map(crashed).collect();
    crashes.sort_by_key(|(_, crash)| crash.time);
    let Some((node, first)) = crashes.first() else { return Verdict::Valid };
    let cause = CrashCause::in_run(first, *node, execution);
    let fact = |(node, crash): &(NodeId, Crash)| {
        let exited = || match CrashKind::of(crash) {
            CrashKind::OutOfMemory => "was OOM-killed".to_owned(),
            _ => format!("stopped by itself: {}", crash.status),
        };
        Fact::of(
            *node,
            crash.time,
            logged(crash).map_or_else(exited, |it| format!("logged {}", it.form.noun)),
        )
    };
    let facts = crashes.iter().map(fact).collect();
    Verdict::Invalid(Box::new(Evidence { facts, ..evidence(*node, first, &cause) }))
}

pub(crate) fn evidence(node: NodeId, crash: &Crash, cause: &CrashCause) -> Evidence {
    let summary = match logged(crash) {
        Some(report) => {
            let (noun, headline) = (report.form.noun, report.headline());
            format!("{node} logged {noun} and kept running: {}", shortened(&headline, 300))
        }
        None if CrashKind::of(crash) == CrashKind::OutOfMemory => {
            format!("{node} was OOM-killed: {}", memory_use(crash))
        }
        None => {
            let place =
                crash.place().map(str::to_owned).or(cause.site.as_ref().map(ToString::to_string));
            let place = place.map_or(String::new(), |place| format!(" at {place}"));
            let line = cause
                .message
                .as_ref()
                .map_or(" without a message".to_owned(), |it| format!(": {}", shortened(it, 1000)));
            format!("{node} stopped by itself ({}{place}){line}", crash.status)
        }
    };
    let story = crash.last_words.lines().map(str::to_owned).collect();
    Evidence { flaw: flaw(crash), summary, time: Some(crash.time), story, ..Evidence::default() }
}

/// The report of a crash that the node survived.
fn logged(crash: &Crash) -> Option<Report<'_>> {
    match CrashKind::of(crash) {
        CrashKind::Logged => Report::all(&crash.last_words).next(),
        CrashKind::Exited | CrashKind::OutOfMemory => None,
    }
}

/// The file of the panic, if it was one: panics in different files are mostly different bugs. The
/// line is left out because it moves with every change.
fn flaw(crash: &Crash) -> String {
    let panic = crash.last_words.split_once("panicked at ");
    let flaw = match panic.and_then(|(_, place)| place.split(':').next()) {
        Some(file) => format!("panic-in-{file}"),
        None => logged(crash).map_or_else(|| crash.status.clone(), |it| it.form.name.to_owned()),
    };
    flaw.chars().take(100).map(|c| if c.is_whitespace() { '-' } else { c }).collect()
}

#[cfg(test)]
mod tests {
    use crate::testing::{invalid, is_valid};
    use chaos_node::Nanos;
    use chaos_property::{Crash, NodeRecord};

    fn crashed(millis: u64, last_words: &str) -> NodeRecord {
        let crash = Crash {
            time: Nanos::from_millis(millis),
            status: "exit status 101".to_owned(),
            last_words: last_words.to_owned(),
        };
        NodeRecord { crashed: Some(crash), ..NodeRecord::default() }
    }

    fn check(nodes: &[NodeRecord]) -> super::Verdict {
        super::check(
            &chaos_property::Execution { nodes: nodes.to_vec(), ..Default::default() }.into(),
        )
    }

    #[test]
    fn nodes_that_run_or_were_killed_are_fine() {
        is_valid(&check(&[NodeRecord { starts: 4, ..NodeRecord::default() }]));
    }

    #[test]
    fn the_first_crash_is_named_with_its_panic() {
        let words =
            "thread 'main' panicked at raft/src/log.rs:70:9:\nlog has a hole at 12\nnote: x";
        let nodes = [crashed(900, "later"), NodeRecord::default(), crashed(20, words)];
        let violation = invalid(check(&nodes));
        let wanted =
            "n3 stopped by itself (exit status 101 at raft/src/log.rs:70:9): log has a hole at 12";
        assert_eq!(violation.summary, wanted);
        assert_eq!(violation.flaw, "panic-in-raft/src/log.rs");
        assert_eq!(violation.facts.len(), 2);
        assert_eq!(violation.story.len(), 3);
    }

    #[test]
    fn a_logged_crash_is_not_called_an_exit() {
        let mut node = crashed(1, "WARNING: DATA RACE\nWrite at 0x1 by goroutine 7:");
        node.crashed.as_mut().unwrap().status = chaos_logs::stored::logged();
        let violation = invalid(check(&[node]));
        assert_eq!(violation.summary, "n1 logged a data race and kept running: WARNING: DATA RACE");
        assert_eq!(violation.flaw, "data-race");
    }

    #[test]
    fn a_crash_without_output_is_found() {
        let violation = invalid(check(&[crashed(1, " \n")]));
        assert!(violation.summary.ends_with("without a message"));
        assert_eq!(violation.flaw, "exit-status-101");
    }
}
