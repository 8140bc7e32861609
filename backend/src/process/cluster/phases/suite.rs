//! Runs the project's own tests twice before the faults, and again after them.
//!
//! After the faults it is repeated until it passes or the time to recover is over, and at least once, because pools find
//! their broken connections only by using them.

use super::template;
use crate::process::cluster::commands::{Finished, SuiteBaseline};
use crate::process::cluster::state::Cluster;
use chaos::diagnostic::Diagnostic;
use chaos::notes::{CommandResult, Note, SuiteFailure, SuiteResult, TestOutcome, TestResult};
use chaos::plan::Plan;
use chaos::plan::template::{CommandKind, TestCommand};
use chaos_node::{Nanos, NodeId, Rng};
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::sleep;

/// Faults reach all tests of a suite that takes less.
const SLOW: Nanos = Nanos::from_secs(4);
const FIRST_PAUSE: Nanos = Nanos::from_millis(500);

/// The error says why the suite can show nothing.
pub(super) async fn record(cluster: &mut Cluster, command: &TestCommand) -> Result<(), String> {
    let (mut passed, mut excluded, mut took) = (BTreeSet::new(), BTreeSet::new(), Nanos::ZERO);
    for which in ["", " when it runs a second time"] {
        let began = cluster.now();
        let finished = template::execute(cluster, command, &BTreeMap::new()).await?;
        template::exited_early(cluster).map_or(Ok(()), Err)?;
        took = took.max(cluster.now() - began);
        let named = |outcome| with(outcome, &finished).cloned();
        excluded.extend(named(TestOutcome::Failed));
        passed = named(TestOutcome::Passed).filter(|it| !excluded.contains(it)).collect();
        let has_others = !passed.is_empty() && named(TestOutcome::Failed).next().is_some();
        if let Some(why) = error(&finished).filter(|_| !has_others) {
            let may_move = command.node.is_none()
                && cluster.context.site.spec.target.has_containers()
                && passed.is_empty();
            let hint = if may_move {
                ". It ran on this machine; `--tests-in` or `in` runs it inside a service"
            } else {
                ""
            };
            cluster.diagnose(Diagnostic::SuiteFailed);
            return Err(format!("the suite fails without any fault{which}: {why}{hint}"));
        }
    }
    cluster.commands.set_baseline(SuiteBaseline { passed, excluded, took });
    Ok(())
}

/// Starts a slow suite some random time before the faults, which would else meet only its first tests.
pub(super) async fn start_early(cluster: &mut Cluster, plan: &Plan) -> Result<(), String> {
    let took = cluster.commands.baseline().map_or(Nanos::ZERO, |baseline| baseline.took);
    let Some(template) = plan.template.as_ref().filter(|_| took > SLOW) else { return Ok(()) };
    let Some(command) = template.of_kind(CommandKind::Suite) else { return Ok(()) };
    cluster.commands.start(
        &mut cluster.context,
        &mut cluster.nodes,
        command,
        &template.env,
        None,
    )?;
    let lead = Rng::stream(plan.seed, "suite").time(Nanos::ZERO..=took - SLOW);
    cluster.until(sleep(lead.into()), |_| false).await.map(drop)
}

pub(super) async fn repeat(
    cluster: &mut Cluster,
    plan: &Plan,
    deadline: Nanos,
) -> Result<(), String> {
    let Some(template) = &plan.template else { return Ok(()) };
    let Some(command) = template.of_kind(CommandKind::Suite) else { return Ok(()) };
    let node = command.node.unwrap_or(NodeId(1));
    let mut pause = FIRST_PAUSE;
    // That crash is the finding.
    while command.node.is_none_or(|node| !cluster.node(node).is_over()) {
        let is_last = cluster.has_crashed() || (pause > FIRST_PAUSE && cluster.now() >= deadline);
        let before = connections(cluster, command);
        let finished = template::execute(cluster, command, &template.env).await?;
        let baseline = cluster.commands.baseline().expect("the boot has recorded it");
        let failure = regression(baseline, &finished);
        if failure.is_none() || is_last {
            let (required, excluded) =
                (baseline.passed.len().max(1) as u64, baseline.excluded.clone());
            let is_unconnected =
                failure.is_none() && before.is_some() && before == connections(cluster, command);
            if is_unconnected {
                cluster.diagnose(Diagnostic::SuiteUnconnected);
            }
            if finished.is_unreported {
                cluster.diagnose(Diagnostic::ExitCodeOnly);
            }
            let counted = finished.tests.into_iter().filter(|it| !excluded.contains(&it.name));
            counted.for_each(|test: TestResult| cluster.note(node, Note::Test(test).observation()));
            cluster
                .note(node, Note::Suite(SuiteResult { required, excluded, failure }).observation());
            break;
        }
        cluster
            .until(sleep(pause.min(deadline.saturating_sub(cluster.now())).into()), |_| false)
            .await?;
        pause = pause * 2;
    }
    Ok(())
}

/// How many connections have led to the nodes. Those of a suite inside a service are not seen.
fn connections(cluster: &Cluster, command: &TestCommand) -> Option<u64> {
    if command.node.is_none() { cluster.commands.connections() } else { None }
}

fn with(outcome: TestOutcome, finished: &Finished) -> impl Iterator<Item = &String> {
    finished.tests.iter().filter(move |test| test.outcome == outcome).map(|test| &test.name)
}

/// Why the command as a whole has not passed.
fn error(finished: &Finished) -> Option<String> {
    match &finished.end.result {
        CommandResult::Passed => None,
        CommandResult::Failed(failure) => Some(failure.summary.clone()),
        CommandResult::Inconclusive(reason) => Some(reason.clone()),
        CommandResult::Interrupted | CommandResult::Skipped => {
            Some("its container exited".to_owned())
        }
    }
}

/// What passed before the faults, and no longer does. Many tests skip themselves if their service does not respond.
fn regression(baseline: &SuiteBaseline, finished: &Finished) -> Option<SuiteFailure> {
    let failure = |test: Option<&String>, message| {
        Some(SuiteFailure { test: test.cloned(), message, output: finished.output.clone() })
    };
    if let Some(test) =
        with(TestOutcome::Failed, finished).find(|it| !baseline.excluded.contains(*it))
    {
        let CommandResult::Failed(all) = &finished.end.result else {
            return failure(Some(test), String::new());
        };
        return failure(Some(test), all.reason_of(test).to_owned());
    } else if let Some(test) =
        with(TestOutcome::Skipped, finished).find(|it| baseline.passed.contains(*it))
    {
        return failure(Some(test), "it skips itself".to_owned());
    }
    // Excluded tests explain a failure only if the others have run.
    let is_explained = with(TestOutcome::Failed, finished).next().is_some()
        && with(TestOutcome::Passed, finished).count() >= baseline.passed.len();
    failure(None, error(finished).filter(|_| !is_explained)?)
}
