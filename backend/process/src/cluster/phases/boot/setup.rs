//! Runs the steps of a workload's `setup`. Commands run here, and the target's client sends the requests.

use super::errors::timeout_advice;
use crate::cluster::context::TICK;
use crate::cluster::phases::suspects::{SETUP_COMMAND, check_exits};
use crate::cluster::phases::template;
use crate::cluster::state::Cluster;
use chaos_node::{NodeId, Observation};
use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::facts::notes::{CommandResult, SETUP};
use chaos_plan::plan::server::ServerPlan;
use chaos_plan::plan::template::{CommandKind, TestCommand};
use chaos_system::Refused;
use std::collections::BTreeMap;
use tokio::time::timeout;

/// Why a step did not succeed.
enum StepError {
    /// The command or the request failed, which the report blames on the step.
    Failed(String),
    /// The step had no result, for example because a node exited.
    Aborted(String),
}

impl From<String> for StepError {
    fn from(reason: String) -> StepError {
        StepError::Aborted(reason)
    }
}

/// Executes all steps once the nodes have started, and notes the result of each in the trace.
pub(super) async fn run(cluster: &mut Cluster, server: &ServerPlan) -> Result<(), String> {
    for (index, step) in server.setup.iter().enumerate() {
        let step = step.detailed();
        let node = step.node.as_deref().and_then(|name| server.node_named(name));
        let shell = |run| TestCommand::shell(SETUP_COMMAND, CommandKind::Setup, node, run);
        let (command, node) = (step.run.as_deref().map(shell), node.unwrap_or(NodeId(1)));
        let name = format!("step {} of `setup`", index + 1);
        match run_step(cluster, index, command, node).await {
            Ok(did) => {
                let (topic, text) = (SETUP.to_owned(), format!("{name}: {did}"));
                cluster.note(node, Observation::Note { topic, text });
            }
            Err(StepError::Failed(why)) => {
                cluster.diagnose(Diagnostic::SetupFailed { step: index + 1 });
                return Err(format!("{name}: {why}"));
            }
            Err(StepError::Aborted(reason)) => return Err(reason),
        }
    }
    Ok(())
}

/// Returns a description of what the step did.
async fn run_step(
    cluster: &mut Cluster,
    index: usize,
    command: Option<TestCommand>,
    node: NodeId,
) -> Result<String, StepError> {
    if let Some(command) = command {
        let output = execute(cluster, &command).await?;
        return request(cluster, index, &output).await;
    }
    let result = request(cluster, index, "").await;
    let Err(StepError::Failed(why)) = result else { return result };
    // The server may log a stack trace only after its response.
    cluster.sleep(TICK).await?;
    Err(StepError::Failed(format!("{why}; {node} runs{}", cluster.nodes[node].log_end())))
}

/// Runs the command of a step, and returns its output.
async fn execute(cluster: &mut Cluster, command: &TestCommand) -> Result<String, StepError> {
    let captured = cluster.context.launcher.software().captured(&cluster.context.site);
    let finished = template::execute(cluster, command, &BTreeMap::from_iter(captured)).await?;
    Err(StepError::Failed(match finished.end.result {
        CommandResult::Passed => return Ok(finished.output),
        CommandResult::Failed(failure) => failure.summary,
        CommandResult::Inconclusive(reason) => reason,
        CommandResult::Interrupted | CommandResult::Skipped => "its container exited".to_owned(),
    }))
}

/// Passes a step to the target's client, with the `output` of its command. It retries until the node responds or the
/// boot's timeout passes.
async fn request(cluster: &mut Cluster, index: usize, output: &str) -> Result<String, StepError> {
    let (site, launcher) = (cluster.context.site.clone(), cluster.context.launcher.clone());
    let allowed = cluster.boot_timeout();
    let (mut deadline, mut listening) = (cluster.now() + allowed, 0);
    loop {
        let attempt = timeout(allowed.into(), launcher.software().set_up(index, output, &site));
        let why = match cluster.until(attempt, Cluster::has_crashed).await? {
            Some(Ok(Ok(did))) => return Ok(did),
            Some(Ok(Err(error))) => match Refused::reason(&error) {
                Some(why) => return Err(StepError::Failed(why.to_owned())),
                None => error.to_string(),
            },
            Some(Err(_)) => "no response".to_owned(),
            None => return Err(check_exits(cluster).expect_err("a node has crashed").into()),
        };
        if cluster.now() > deadline {
            if !cluster.await_new_listener(&mut listening).await? {
                let (step, advice) = (index + 1, timeout_advice(cluster));
                return Err(StepError::Aborted(format!(
                    "step {step} of `setup` was not served within {allowed}: {why}{advice}"
                )));
            }
            deadline = cluster.now() + allowed;
        }
        cluster.sleep(TICK).await?;
    }
}
