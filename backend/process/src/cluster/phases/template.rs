//! Runs the test commands that come before and after the faults, and waits until the nodes are ready for them.

use super::slow_start;
use crate::cluster::commands::Finished;
use crate::cluster::nodes::Node;
use crate::cluster::state::Cluster;
use crate::sockets::listeners;
use chaos_node::{Nanos, NodeId};
use chaos_plan::facts::notes::{CommandEnd, CommandResult, Note};
use chaos_plan::plan::Plan;
use chaos_plan::plan::template::{CommandKind, TestCommand};
use std::collections::BTreeMap;
use std::future::pending;

/// How long a cluster without templates may take for a `setup_complete`, which may never come.
const OPTIONAL_SETUP: Nanos = Nanos::from_secs(15);

/// Waits until a cluster without clients says that it is ready for tests.
pub(super) async fn await_setup(cluster: &mut Cluster, since: Nanos) -> Result<(), String> {
    let site = cluster.context.site.clone();
    let Some(server) = site
        .spec
        .target
        .server()
        .filter(|it| it.client.is_none() && it.test.is_none() && it.tests.is_none())
    else {
        return Ok(());
    };
    let is_local = server.template_directory().is_some();
    let announces = server.ready.is_some() || server.roles.iter().any(|role| role.ready.is_some());
    cluster.context.read_assertions();
    let is_required = site.spec.has_template;
    if announces
        || (is_local && server.has_containers())
        || !(is_required || cluster.context.assertions.has_sdk())
    {
        return Ok(());
    }
    let timeout = cluster.context.launcher.software().habits().boot_timeout;
    let deadline = if is_required { since + timeout } else { cluster.now() + OPTIONAL_SETUP };
    let is_set_up = |cluster: &Cluster| {
        cluster.context.assertions.is_set_up()
            || (is_local && listening(cluster) == cluster.nodes.len())
    };
    if !is_required {
        let is_over = |cluster: &Cluster| is_set_up(cluster) || cluster.now() > deadline;
        slow_start::wait(cluster, Nanos::MAX, is_over).await?;
    } else if !slow_start::wait(cluster, deadline, is_set_up).await? && !cluster.has_crashed() {
        return Err(format!(
            "no node sent `setup_complete` within {timeout}: raise `patience`, or name a log line in `ready`"
        ));
    }
    exited_early(cluster).filter(|_| !is_set_up(cluster)).map_or(Ok(()), Err)
}

/// The reason to end the boot, if a node has exited.
pub(super) fn exited_early(cluster: &Cluster) -> Option<String> {
    let node = cluster.nodes.iter().find(|node| node.crashed().is_some())?;
    Some(format!("{} exited before the setup was complete{}", node.id, node.log_end()))
}

/// The number of nodes that listen on a port.
pub(super) fn listening(cluster: &Cluster) -> usize {
    cluster.nodes.iter().filter(|node| listens(node)).count()
}

pub(super) fn listens(node: &Node) -> bool {
    node.leaders().iter().any(|pid| !listeners(*pid).is_empty())
}

/// Runs the plan's command of this kind, if it has one. Later commands would fail without it, so the run ends if it has no result.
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
    // It may assume that all drivers have finished.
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

/// Runs a command while no other one does.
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

/// Kills the commands that still run.
pub(super) async fn interrupt(cluster: &mut Cluster) -> Result<(), String> {
    cluster.commands.interrupt();
    finish(cluster).await
}

async fn finish(cluster: &mut Cluster) -> Result<(), String> {
    cluster.until(pending::<()>(), |cluster| cluster.commands.is_idle()).await.map(drop)
}
