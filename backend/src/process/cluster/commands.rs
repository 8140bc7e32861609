//! Starts the test commands of a plan, and runs those that come before and after the faults.

use super::command::{Finished, Running};
use super::node::Node;
use super::output::Source;
use super::reporters::Reporters;
use super::state::{Cluster, TICK, Timer};
use crate::antithesis::{self, Writer};
use crate::process::launcher::{Site, on_host};
use crate::process::localhost::Localhost;
use crate::process::sockets::listeners;
use crate::process::{Kind, NodeCommand, NodeProcess};
use chaos::notes::{CommandEnd, CommandResult, Note};
use chaos::plan::Plan;
use chaos::plan::template::{CommandKind, TestCommand};
use chaos::test_output::{IS_VERBOSE, REPORTERS};
use chaos_node::{Nanos, NodeId};
use std::collections::BTreeMap;
use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::rc::Rc;
use tokio::time::sleep;

/// How long a cluster without templates may take for a `setup_complete`, which may never come.
const OPTIONAL_SETUP: Nanos = Nanos::from_secs(15);

/// The error says why the command does not run.
pub(super) fn start(
    cluster: &mut Cluster,
    command: &TestCommand,
    env: &BTreeMap<String, String>,
    client: Option<usize>,
) -> Result<(), String> {
    // A suite that began before the faults becomes the client's first operation.
    let mut running = cluster.commands.running.values_mut();
    if let Some(early) = running.find(|it| it.command.kind == CommandKind::Suite) {
        early.client = client;
        return Ok(());
    }
    let (site, launcher) = (cluster.site.clone(), cluster.launcher.clone());
    let node = command.node.unwrap_or(NodeId(1));
    let is_contained = command.node.is_some_and(|node| launcher.is_container(node));
    let start = cluster.node(node).starts;
    if is_contained && !(cluster.node(node).runs(start) && launcher.can_exec(&site, node)) {
        return Err(format!("{node} does not run"));
    }
    let inside = command.node.and_then(|node| launcher.exec(&site, node, &command.argv));
    let mut process = inside.unwrap_or_else(|| {
        on_host(launcher.software(), site.place(node), &command.argv, Kind::Driver)
    });
    let id = cluster.commands.count();
    let output = match is_contained {
        true => PathBuf::from(antithesis::IN_CONTAINER),
        false => antithesis::directory(site.place(node)),
    };
    let env = antithesis::environment(&output, Writer::Command).into_iter().chain(env.clone());
    // Reporters are files of the host, so pytest in a container names its tests in its text.
    let names_tests = if is_contained { ("PYTEST_ADDOPTS", "-rfEps") } else { (REPORTERS, "1") };
    process.env.extend(
        (command.kind == CommandKind::Suite).then(|| (names_tests.0.into(), names_tests.1.into())),
    );
    process.env.extend(env.map(|(name, value)| (name.into(), value.into())));
    let failed = |error| format!("cannot start `{}`: {error}", command.argv[0]);
    let directory = site.place(node).data.with_extension("reporters");
    let reporters = Reporters::add(&mut process, directory).map_err(failed)?;
    let is_verbose = process.env.iter().any(|(name, _)| name == IS_VERBOSE);
    let spawned = match process.kind {
        Kind::Driver if needs_localhost(&site, command) => spawn_on_localhost(cluster, &process),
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
    let timeout = match (command.kind, &cluster.commands.baseline) {
        (CommandKind::Setup, _) => launcher.software().habits().boot_timeout,
        (CommandKind::Suite, Some(baseline)) => baseline.limit(),
        _ => site.spec.sessions.timeouts.operation,
    };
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
    (running.reporters, running.is_verbose) = (reporters, is_verbose);
    cluster.commands.running.insert(id, running);
    Ok(())
}

/// Other commands are in the network of the clients, where they reach all nodes by their addresses.
fn needs_localhost(site: &Site, command: &TestCommand) -> bool {
    let is_compose = site.spec.target.server.as_ref().is_some_and(|it| it.compose.is_some());
    command.kind == CommandKind::Suite || (command.kind == CommandKind::Setup && is_compose)
}

fn spawn_on_localhost(cluster: &mut Cluster, command: &NodeCommand) -> io::Result<NodeProcess> {
    let site = &cluster.site;
    let localhost = match cluster.commands.localhost.take() {
        Some(localhost) => localhost,
        None => Localhost::new(&site.arena, published(site))?,
    };
    cluster.commands.localhost.insert(localhost).spawn(&site.arena, command)
}

/// The ports that a Compose project publishes. A server without those has the port of each role.
fn published(site: &Site) -> BTreeMap<u16, SocketAddr> {
    let server = site.spec.target.server.as_ref();
    let compose = server.and_then(|it| it.compose.as_ref());
    let own = site.places.iter().take(if compose.is_some() { 1 } else { usize::MAX });
    let mut ports: BTreeMap<_, _> = own.rev().map(|it| (it.port(0), it.socket(0))).collect();
    for port in compose.into_iter().flat_map(|it| &it.published) {
        let node = server.and_then(|it| it.node_named(&port.service));
        ports.extend(node.map(|node| (port.host, (site.place(node).ip(), port.port).into())));
    }
    ports
}

/// Waits until a cluster without clients says that it is ready for tests.
pub(super) async fn await_setup(cluster: &mut Cluster, since: Nanos) -> Result<(), String> {
    let site = cluster.site.clone();
    let Some(server) = site
        .spec
        .target
        .server
        .as_ref()
        .filter(|it| it.client.is_none() && it.test.is_none() && it.tests.is_none())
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
        if let Some(reason) = exited_early(cluster) {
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

/// Ends the boot if a node has exited. Nothing was tested, so that is no crash.
pub(super) fn exited_early(cluster: &mut Cluster) -> Option<String> {
    let node = cluster.nodes.iter().find(|node| node.crashed.is_some())?;
    let reason = format!("{} exited before the setup was complete{}", node.id, node.log_end());
    cluster.end_nodes();
    Some(reason)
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
    start(cluster, command, env, None)
        .map_err(|why| format!("`{}` did not run: {why}", command.name))?;
    finish(cluster).await?;
    Ok(cluster.commands.last.take().expect("it has ended"))
}

/// Kills the commands that still run.
pub(super) async fn interrupt(cluster: &mut Cluster) -> Result<(), String> {
    cluster.commands.running.values_mut().for_each(Running::interrupt);
    finish(cluster).await
}

async fn finish(cluster: &mut Cluster) -> Result<(), String> {
    cluster.until(pending::<()>(), |cluster| cluster.commands.running.is_empty()).await.map(drop)
}
