//! Runs the project's own test suite twice before the faults, and again after them to see whether it still passes.

use super::{suspects, template};
use crate::cluster::commands::{Finished, SuiteBaseline};
use crate::cluster::state::Cluster;
use chaos_node::{Nanos, NodeId, Rng};
use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::facts::notes::{CommandResult, Note, SuiteFailure, SuiteResult, TestOutcome};
use chaos_plan::facts::probe::{Outcome, Probe, Sample, Samples};
use chaos_plan::plan::Plan;
use chaos_plan::plan::template::{CommandKind, TestCommand};
use std::collections::{BTreeMap, BTreeSet};

/// A suite that takes longer than this starts before the faults, so that they can also hit its later tests.
const SLOW: Nanos = Nanos::from_secs(4);

/// Runs the suite twice without faults, and records which tests pass. Fails unless the suite or some test passes.
pub(super) async fn record(cluster: &mut Cluster, command: &TestCommand) -> Result<(), String> {
    let (mut passed, mut excluded, mut took) = (BTreeSet::new(), BTreeSet::new(), Nanos::ZERO);
    for which in ["", " when it runs a second time"] {
        let began = cluster.now();
        let finished = template::execute(cluster, command, &BTreeMap::new()).await?;
        suspects::check_exits(cluster)?;
        took = took.max(cluster.now() - began);
        let named = |outcome| with(outcome, &finished).cloned();
        excluded.extend(named(TestOutcome::Failed));
        passed = named(TestOutcome::Passed).filter(|it| !excluded.contains(it)).collect();
        let has_others = !passed.is_empty() && named(TestOutcome::Failed).next().is_some();
        if let Some(why) = error(&finished)
            && !has_others
        {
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

/// Starts a slow suite a random time before the faults, which would otherwise hit only its first tests.
pub(super) async fn start_early(cluster: &mut Cluster, plan: &Plan) -> Result<(), String> {
    let took = cluster.commands.baseline().map_or(Nanos::ZERO, |baseline| baseline.took);
    let Some(template) = plan.load.template.as_ref().filter(|_| took > SLOW) else { return Ok(()) };
    let Some(command) = template.of_kind(CommandKind::Suite) else { return Ok(()) };
    cluster.commands.start(
        &mut cluster.context,
        &mut cluster.nodes,
        command,
        &template.env,
        None,
    )?;
    let lead = Rng::stream(plan.id.seed, "suite").time(Nanos::ZERO..=took - SLOW);
    cluster.sleep(lead).await
}

/// Runs the suite once after the faults. Returns `None` if there is no suite, or if its container has crashed, which is a
/// finding already.
pub(super) async fn sample(
    cluster: &mut Cluster,
    plan: &Plan,
    samples: &mut Samples,
) -> Result<Option<Finished>, String> {
    let Some((template, command)) = plan.load.template.as_ref().zip(command(plan)) else {
        return Ok(None);
    };
    if command.node.is_some_and(|node| cluster.node(node).is_over()) {
        return Ok(None);
    }
    let (node, connected) = (command.node.unwrap_or(NodeId(1)), connections(cluster, command));
    let finished = template::execute(cluster, command, &template.env).await?;
    (samples.before, samples.after) = (required(baseline(cluster), node), sampled(&finished, node));
    if samples.lost().is_empty()
        && connected.is_some()
        && connected == connections(cluster, command)
    {
        cluster.diagnose(Diagnostic::SuiteUnconnected);
    }
    Ok(Some(finished))
}

fn command(plan: &Plan) -> Option<&TestCommand> {
    plan.load.template.as_ref()?.of_kind(CommandKind::Suite)
}

fn baseline(cluster: &Cluster) -> &SuiteBaseline {
    cluster.commands.baseline().expect("the boot has recorded it")
}

/// Records the results of the suite's last execution.
pub(super) fn note(cluster: &mut Cluster, plan: &Plan, finished: Finished, samples: &Samples) {
    let node = command(plan).and_then(|command| command.node).unwrap_or(NodeId(1));
    let SuiteBaseline { passed, excluded, .. } = baseline(cluster);
    let (required, excluded) = (passed.len().max(1) as u64, excluded.clone());
    if finished.is_unreported {
        cluster.diagnose(Diagnostic::ExitCodeOnly);
    }
    for test in finished.tests.into_iter().filter(|it| !excluded.contains(&it.name)) {
        cluster.record(node, Note::Test(test));
    }
    let failure = samples.lost().first().map(|loss| SuiteFailure {
        test: loss.test().map(str::to_owned),
        message: loss.reason().to_owned(),
        output: finished.output,
    });
    cluster.record(node, Note::Suite(SuiteResult { required, excluded, failure }));
}

/// How many connections test commands have opened to the nodes. `None` for a suite inside a container, whose connections
/// chaos does not see.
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

fn required(baseline: &SuiteBaseline, node: NodeId) -> Vec<Sample> {
    let passed = baseline.passed.iter().map(|name| (name, Ok(())));
    let all = passed.chain(baseline.excluded.iter().map(|name| (name, Err(String::new()))));
    all.map(|(name, result)| Sample::new(Probe::Test(name.clone()), node, result)).collect()
}

/// The outcome of each test, and of the whole suite. Failures come first, because they explain why other tests skip
/// themselves.
fn sampled(finished: &Finished, node: NodeId) -> Vec<Sample> {
    let mut all = Vec::new();
    for result in [TestOutcome::Failed, TestOutcome::Skipped, TestOutcome::Passed] {
        for name in with(result, finished) {
            let outcome = match result {
                TestOutcome::Passed => Outcome::Works,
                TestOutcome::Skipped => Outcome::Skipped,
                TestOutcome::Failed => {
                    Outcome::Fails(finished.reasons.get(name).cloned().unwrap_or_default())
                }
            };
            all.push(Sample { probe: Probe::Test(name.clone()), node, outcome });
        }
    }
    all.push(Sample::new(Probe::Suite, node, error(finished).map_or(Ok(()), Err)));
    all
}
