//! Starts the test commands of a plan, and runs those that come before and after the faults.

use super::command::Running;
use super::node::Node;
use super::output::Source;
use super::reporters::Reporters;
use super::state::{Cluster, TICK, Timer};
use crate::antithesis::{self, Writer};
use crate::process::Kind;
use crate::process::launcher::on_host;
use crate::process::sockets::listeners;
use chaos::notes::{CommandEnd, CommandResult, Note};
use chaos::plan::Plan;
use chaos::plan::template::{CommandKind, Template, TestCommand};
use chaos_node::{Nanos, NodeId};
use std::future::pending;
use std::path::PathBuf;
use std::rc::Rc;
use tokio::time::sleep;

/// How long a cluster without templates may take for a `setup_complete`, which may never come.
const OPTIONAL_SETUP: Nanos = Nanos::from_secs(15);

/// The error says why the command does not run.
pub(super) fn start(
    cluster: &mut Cluster,
    template: &Template,
    command: &TestCommand,
    client: Option<usize>,
) -> Result<(), String> {
    let (site, launcher) = (cluster.site.clone(), cluster.launcher.clone());
    let node = command.node.unwrap_or(NodeId(1));
    let is_contained = command.node.is_some_and(|node| launcher.is_container(node));
    let start = cluster.node(node).starts;
    if is_contained && !(cluster.node(node).runs(start) && launcher.can_exec(&site, node)) {
        return Err(format!("{node} does not run"));
    }
    let inside = command.node.and_then(|node| launcher.exec(&site, node, &command.argv));
    let mut process = inside.unwrap_or_else(|| {
        on_host(launcher.software(), &site.places[0], &command.argv, Kind::Driver)
    });
    let id = cluster.commands.count();
    let output = match is_contained {
        true => PathBuf::from(antithesis::IN_CONTAINER),
        false => antithesis::directory(site.place(node)),
    };
    let env =
        antithesis::environment(&output, Writer::Command).into_iter().chain(template.env.clone());
    process.env.extend(env.map(|(name, value)| (name.into(), value.into())));
    let failed = |error| format!("cannot start `{}`: {error}", command.argv[0]);
    let directory = site.place(node).data.with_extension("reporters");
    let reporters = Reporters::add(&mut process, directory).map_err(failed)?;
    let spawned = match process.kind {
        Kind::Driver => site.arena.spawn_client(&process),
        _ => site.arena.spawn(node, &process),
    };
    // A missing interpreter would otherwise only shorten the list of commands.
    let mut process =
        spawned.map_err(failed).inspect_err(|why| cluster.inconclusive(why.clone()))?;
    cluster.follow(&mut process, Source::Command(id)).map_err(failed)?;
    let process = Rc::new(process);
    if is_contained {
        cluster.node(node).adopt(&process);
    }
    let timeout = site.spec.sessions.timeouts.operation;
    if site.spec.target.is_test() {
        // Its ticks become rare.
        cluster.after(timeout + Nanos::from_millis(1), Timer::Commands);
    }
    let mut running = Running::new(
        command.clone(),
        process,
        (cluster.now(), timeout),
        site.spec.target.is_test(),
    );
    (running.client, running.start) = (client, is_contained.then_some(start));
    running.reporters = reporters;
    cluster.commands.running.insert(id, running);
    Ok(())
}

/// Waits until a cluster without clients says that it is ready for tests.
pub(super) async fn await_setup(cluster: &mut Cluster, since: Nanos) -> Result<(), String> {
    let site = cluster.site.clone();
    let Some(server) =
        site.spec.target.server.as_ref().filter(|it| it.client.is_none() && it.test.is_none())
    else {
        return Ok(());
    };
    let is_local = server.template_directory().is_some();
    let announces = server.ready.is_some() || server.roles.iter().any(|role| role.ready.is_some());
    cluster.read_assertions();
    let is_required = site.spec.has_template;
    if announces
        || (is_local && server.has_containers())
        || !(is_required || cluster.assertions.has_sdk)
    {
        return Ok(());
    }
    let timeout = cluster.launcher.software().habits().boot_timeout;
    let deadline = if is_required { since + timeout } else { cluster.now() + OPTIONAL_SETUP };
    while !(cluster.assertions.is_set_up || (is_local && listening(cluster) == cluster.nodes.len()))
    {
        if let Some(node) = cluster.nodes.iter().find(|node| node.crashed.is_some()) {
            let reason =
                format!("{} exited before the setup was complete{}", node.id, node.log_end());
            // Nothing was tested, so this is no crash.
            cluster.end_nodes();
            return Err(reason);
        } else if cluster.now() > deadline && is_required {
            return Err(format!(
                "no node sent `setup_complete` within {timeout}: raise `patience`, or name a log line in `ready`"
            ));
        } else if cluster.now() > deadline {
            break;
        }
        cluster.until(sleep(TICK.into()), |_| false).await?;
    }
    Ok(())
}

/// The number of nodes that listen on a port.
pub(super) fn listening(cluster: &Cluster) -> usize {
    let listens = |node: &&Node| node.leaders().iter().any(|pid| !listeners(*pid).is_empty());
    cluster.nodes.iter().filter(listens).count()
}

/// Waits until so many nodes listen again, or the time is over.
pub(super) async fn await_listeners(
    cluster: &mut Cluster,
    count: usize,
    deadline: Nanos,
) -> Result<(), String> {
    while listening(cluster) < count && cluster.now() < deadline {
        cluster.until(sleep(TICK.into()), |_| false).await?;
    }
    Ok(())
}

/// Runs the plan's command of this kind, if it has one. Later commands would fail without it, so the run ends if it has no result.
pub(super) async fn run(
    cluster: &mut Cluster,
    plan: &Plan,
    kind: CommandKind,
) -> Result<(), String> {
    let Some((template, command)) =
        plan.template.as_ref().and_then(|it| Some((it, it.of_kind(kind)?)))
    else {
        return Ok(());
    };
    // It may assume that all drivers have finished.
    if kind == CommandKind::Finally && cluster.commands.has_unfinished {
        let (name, result) = (command.name.clone(), CommandResult::Skipped);
        let end = CommandEnd { command: name, client: None, is_setup: false, result };
        cluster.note(command.node.unwrap_or(NodeId(1)), Note::Command(end).observation());
        return Ok(());
    }

    let name = &command.name;
    start(cluster, template, command, None)
        .map_err(|why| format!("`{name}` did not run: {why}"))?;
    finish(cluster).await?;
    match cluster.commands.last.take() {
        Some(CommandResult::Inconclusive(reason)) => Err(reason),
        Some(CommandResult::Interrupted) => Err(format!("`{name}` was killed with its container")),
        _ => Ok(()),
    }
}

/// Kills the commands that still run.
pub(super) async fn interrupt(cluster: &mut Cluster) -> Result<(), String> {
    cluster.commands.running.values_mut().for_each(Running::interrupt);
    finish(cluster).await
}

async fn finish(cluster: &mut Cluster) -> Result<(), String> {
    cluster.until(pending::<()>(), |cluster| cluster.commands.running.is_empty()).await.map(drop)
}
