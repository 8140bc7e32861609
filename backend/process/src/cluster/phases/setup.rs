//! Runs the steps of a workload's `setup`. Commands run here, and the target's client sends the requests.

use super::{slow_start, template};
use crate::cluster::context::TICK;
use crate::cluster::state::Cluster;
use chaos_node::{NodeId, Observation};
use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::facts::notes::{CommandResult, SETUP};
use chaos_plan::plan::server::ServerPlan;
use chaos_plan::plan::template::{CommandKind, TestCommand};
use chaos_system::Refused;
use std::collections::BTreeMap;
use tokio::time::{sleep, timeout};

/// The name of each command, which marks its lines in the log of its node.
pub(super) const COMMAND: &str = "the command";

/// All nodes have started. The error says which step failed.
pub(super) async fn run(cluster: &mut Cluster, server: &ServerPlan) -> Result<(), String> {
    for (index, step) in server.setup.iter().enumerate() {
        let step = step.detailed();
        let node = step.node.as_deref().and_then(|name| server.node_named(name));
        let command =
            step.run.as_ref().map(|run| TestCommand::shell(COMMAND, CommandKind::Setup, node, run));
        let done = match &command {
            Some(command) => execute(cluster, command).await?,
            None => Ok(String::new()),
        };
        let done = match done {
            Ok(output) if command.is_some() => request(cluster, index, &output).await?,
            Ok(_) => match request(cluster, index, "").await? {
                Err(why) => {
                    // The stack trace may follow the response.
                    cluster.until(sleep(TICK.into()), |_| false).await?;
                    let node = cluster.node(node.unwrap_or(NodeId(1)));
                    Err(format!("{why}; {} runs{}", node.id, node.log_end()))
                }
                done => done,
            },
            failed => failed,
        };
        let name = format!("step {} of `setup`", index + 1);
        if done.is_err() {
            cluster.diagnose(Diagnostic::SetupFailed { step: index + 1 });
        }
        let did = done.map_err(|why| format!("{name}: {why}"))?;
        let (topic, text) = (SETUP.to_owned(), format!("{name}: {did}"));
        cluster.note(node.unwrap_or(NodeId(1)), Observation::Note { topic, text });
    }
    Ok(())
}

/// The output of a command, or why it failed.
async fn execute(
    cluster: &mut Cluster,
    command: &TestCommand,
) -> Result<Result<String, String>, String> {
    let captured = cluster.context.launcher.software().captured(&cluster.context.site);
    let finished = template::execute(cluster, command, &BTreeMap::from_iter(captured)).await?;
    Ok(match finished.end.result {
        CommandResult::Passed => Ok(finished.output),
        CommandResult::Failed(failure) => Err(failure.summary),
        CommandResult::Inconclusive(reason) => Err(reason),
        CommandResult::Interrupted | CommandResult::Skipped => {
            Err("its container exited".to_owned())
        }
    })
}

/// Tries a step until its node responds, which may take the time of a boot. The inner error is its failure.
async fn request(
    cluster: &mut Cluster,
    index: usize,
    output: &str,
) -> Result<Result<String, String>, String> {
    let (site, launcher) = (cluster.context.site.clone(), cluster.context.launcher.clone());
    let allowed = launcher.software().habits().boot_timeout;
    let (mut deadline, mut listening) = (cluster.now() + allowed, 0);
    loop {
        let attempt = timeout(allowed.into(), launcher.software().set_up(index, output, &site));
        let why = match cluster.until(attempt, Cluster::has_crashed).await? {
            Some(Ok(Ok(did))) => return Ok(Ok(did)),
            Some(Ok(Err(error))) => match Refused::reason(&error) {
                Some(why) => return Ok(Err(why.to_owned())),
                None => error.to_string(),
            },
            Some(Err(_)) => "no response".to_owned(),
            None => return Err(template::exited_early(cluster).unwrap_or_default()),
        };
        if cluster.now() > deadline {
            if !slow_start::has_new_listener(cluster, &mut listening).await? {
                let (step, advice) = (index + 1, slow_start::advice(cluster));
                return Err(format!(
                    "step {step} of `setup` was not served within {allowed}: {why}{advice}"
                ));
            }
            deadline = cluster.now() + allowed;
        }
        cluster.until(sleep(TICK.into()), |_| false).await?;
    }
}
