//! Finds errors in the logs of nodes that kept running, such as uncaught exceptions. They violate no property, but
//! chaos reports them and saves the log.

use chaos::check::EXITED;
use chaos::crash_reports::Report;
use chaos::plan::Plan;
use chaos::plan::template::CommandKind;
use chaos::text::shortened;
use chaos_node::{NodeId, Observation};
use chaos_property::Execution;
use std::borrow::Cow;

/// The maximum number of characters that are reported of an error.
const MOST: usize = 200;

/// Describes the first logged error that the workload does not allow, such as `n2 printed: KeyError: 'x'`.
pub fn logged_error(plan: &Plan, execution: &Execution) -> Option<String> {
    let allowed = plan.oracle.logged_crashes.allowed().unwrap_or_default();
    let nodes = (1..).map(NodeId).zip(&execution.nodes);
    let mut survivors =
        nodes.filter(|(_, record)| record.crashed.is_none() && !plan.target.is_test());
    let printed = survivors.find_map(|(node, record)| {
        let log = without_suite(plan, &record.stderr);
        let report = Report::all(&log).find(|report| !report.is_allowed(&allowed))?;
        let node = plan.target.names().of(node);
        Some(format!("{node} printed: {}", shortened(&report.headline(), MOST)))
    });
    exit(plan, execution).or(printed)
}

/// Removes the output of the project's test suite or scenario from a log. The first node's log includes it, and the suite may fail during
/// faults.
fn without_suite<'a>(plan: &Plan, log: &'a str) -> Cow<'a, str> {
    let suite = plan.load.template.as_ref().and_then(|it| it.of_kind(CommandKind::Suite));
    let Some(suite) = suite.cloned().or_else(|| plan.target.scenario_command()) else {
        return log.into();
    };
    let prefix = suite.log_prefix();
    log.split_inclusive('\n').filter(|line| !line.starts_with(&prefix)).collect()
}

/// Describes the first container that exited after the boot without counting as a crash.
fn exit(plan: &Plan, execution: &Execution) -> Option<String> {
    let ready = execution.phases.ready.filter(|_| plan.target.has_containers())?;
    let mut later = execution.trace.iter().filter(|traced| traced.time >= ready);
    later.find_map(|traced| match &traced.observation {
        Observation::Note { topic, text } if topic == EXITED => {
            Some(format!("{} {}", plan.target.names().of(traced.node), shortened(text, MOST)))
        }
        _ => None,
    })
}
