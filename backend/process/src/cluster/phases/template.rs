//! Runs the test commands that come before and after the faults.

use crate::cluster::commands::Finished;
use crate::cluster::state::Cluster;
use chaos_node::NodeId;
use chaos_plan::facts::notes::{CommandEnd, CommandResult, Note};
use chaos_plan::plan::Plan;
use chaos_plan::plan::template::{CommandKind, TestCommand};
use std::collections::BTreeMap;
use std::future::pending;

/// Runs the plan's test command of this kind, if it has one. If the command neither passes nor fails, the run ends with
/// an error, because later commands may depend on it.
pub(super) async fn run(
    cluster: &mut Cluster,
    plan: &Plan,
    kind: CommandKind,
) -> Result<(), String> {
    let Some((template, command)) =
        plan.load.template.as_ref().and_then(|it| Some((it, it.of_kind(kind)?)))
    else {
        return Ok(());
    };
    // An Antithesis `finally_` command may assume that all earlier commands have finished, so skip it if one has not.
    if kind == CommandKind::Finally && cluster.commands.has_unfinished() {
        let (name, result) = (command.name.clone(), CommandResult::Skipped);
        let end = CommandEnd {
            command: name,
            client: None,
            is_setup: false,
            result,
            subtests: [].into(),
        };
        cluster.record(command.node.unwrap_or(NodeId(1)), Note::Command(end));
        return Ok(());
    }

    let name = &command.name;
    match execute(cluster, command, &template.env).await?.end.result {
        CommandResult::Inconclusive(reason) => Err(reason),
        CommandResult::Interrupted => Err(format!("`{name}` was killed with its container")),
        _ => Ok(()),
    }
}

/// Runs a command until it exits. No other command may be running.
pub(super) async fn execute(
    cluster: &mut Cluster,
    command: &TestCommand,
    env: &BTreeMap<String, String>,
) -> Result<Finished, String> {
    cluster
        .commands
        .start(&mut cluster.context, &mut cluster.nodes, command, env, None)
        .map_err(|why| format!("`{}` did not run: {why}", command.name))?;
    finish(cluster).await?;
    Ok(cluster.commands.take_last().expect("it has ended"))
}

pub(super) async fn interrupt(cluster: &mut Cluster) -> Result<(), String> {
    cluster.commands.interrupt();
    finish(cluster).await
}

async fn finish(cluster: &mut Cluster) -> Result<(), String> {
    cluster.until(pending::<()>(), |cluster| cluster.commands.is_idle()).await.map(drop)
}
