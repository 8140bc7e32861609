//! Containers whose main processes are the test, behind a `first_` command.
//!
//! Some such drivers end with a final check and exit, and others never do. A request to stop the faults shows that a
//! check has begun, which must [finish](crate::antithesis::quiet). SDKs report only the first evaluation of each
//! assertion, so only its traffic distinguishes an endless driver from one that hangs.

use super::template;
use super::wait::Limit;
use crate::antithesis::quiet::{CheckWindow, QuietRequests, Unfinished};
use crate::cluster::services::inspect::service;
use crate::cluster::state::Cluster;
use crate::sockets::segments_sent;
use chaos_node::{Nanos, NodeId};
use chaos_plan::facts::notes::{CommandEnd, CommandResult, Note};
use chaos_plan::plan::Plan;
use chaos_plan::plan::template::{COMMAND_TIMEOUT, CommandKind, Template};

/// The connections of `first_` may send so many TCP segments while they close.
const CLOSING_SEGMENTS: u64 = 3;

pub(super) struct MainDriver {
    node: NodeId,
    /// Its container's evaluations of assertions until `first_` ended, which do not show that it works.
    evaluations: u64,
    /// The TCP segments that it had sent by then.
    segments: u64,
    /// Those that it had sent by the middle of the wait for its exit.
    late_segments: Option<u64>,
}

/// Runs the `first_` command, and returns the drivers that it lets begin.
pub(super) async fn begin(cluster: &mut Cluster, plan: &Plan) -> Result<Vec<MainDriver>, String> {
    let Some(commands) = &plan.load.template else { return Ok(Vec::new()) };
    let mut nodes = Vec::new();
    for node in (1..=plan.nodes).map(NodeId) {
        let Some(service) = &mut cluster.node(node).service else { continue };
        if !commands.is_main_driver(node, service.baseline.is_service()) {
            continue;
        }
        let ports = service.baseline.ports.clone();
        service.begin_driving();
        // The owner of a network also has the ports of its sidecars.
        let owner = cluster.context.site.arena.network_owner(node);
        if let Some(owner) = &mut cluster.node(owner).service {
            owner.baseline.ports.retain(|port| !ports.contains(port));
        }
        nodes.push(node);
    }
    template::run(cluster, plan, CommandKind::First).await?;
    if !nodes.is_empty() {
        cluster.context.read_assertions();
    }
    cluster.context.assertions.end_setup();
    let driver = |node| MainDriver {
        node,
        evaluations: cluster.context.assertions.evaluations(node),
        segments: segments(cluster, node),
        late_segments: None,
    };
    Ok(nodes.into_iter().map(driver).collect())
}

fn requests(cluster: &Cluster, node: NodeId) -> Option<&QuietRequests> {
    cluster.context.assertions.requests.get(&node).filter(|requests| requests.until > Nanos::ZERO)
}

/// Without a template, only its request shows that a container has a check.
pub(super) async fn await_checks(cluster: &mut Cluster, plan: &Plan) -> Result<(), String> {
    if plan.load.template.is_some()
        || plan.oracle.checks.is_empty()
        || !cluster.context.assertions.has_sdk()
    {
        return Ok(());
    }
    // The plan's timeout is meant for requests, so it can only extend the wait.
    let limit = plan.load.policy.timeouts.operation.max(COMMAND_TIMEOUT);
    for (node, earlier) in cluster.context.assertions.requests.clone() {
        let left = earlier.until.saturating_sub(cluster.now());
        match &mut cluster.node(node).service {
            Some(service) if earlier.last_check().is_some() => service.begin_driving(),
            _ => continue,
        }
        let has_exited = |cluster: &Cluster| cluster.nodes[node].is_over();
        cluster.wait(Limit::Time(left.min(limit)), has_exited).await?;
        if let Some(unfinished) = await_check(cluster, node, limit, false).await?
            && !cluster.has_crashed()
            && !has_exited(cluster)
        {
            cluster.inconclusive(unfinished.reason(&plan.target.names().of(node)));
        }
    }
    Ok(())
}

/// Gives the check that a node has begun until `limit` after its request to finish.
async fn await_check(
    cluster: &mut Cluster,
    node: NodeId,
    limit: Nanos,
    expects_exit: bool,
) -> Result<Option<Unfinished>, String> {
    cluster.context.read_assertions();
    let began = cluster.now();
    let unfinished = |cluster: &Cluster| {
        if service(&cluster.nodes[node]).is_done {
            return None;
        }
        requests(cluster, node)?.unfinished(CheckWindow { began, now: cluster.now(), expects_exit })
    };
    let is_finished = |cluster: &Cluster| unfinished(cluster).is_none();
    if let Some(request) = requests(cluster, node).and_then(QuietRequests::last_check)
        && !cluster.has_crashed()
        && !is_finished(cluster)
    {
        cluster.wait(Limit::Time((request + limit).saturating_sub(began)), is_finished).await?;
        cluster.context.read_assertions();
    }
    Ok(unfinished(cluster))
}

fn segments(cluster: &Cluster, node: NodeId) -> u64 {
    cluster.nodes[node].leaders().first().copied().and_then(segments_sent).unwrap_or(0)
}

pub(super) fn are_done(cluster: &Cluster) -> bool {
    let mut services = cluster.nodes.iter().filter_map(|node| node.service.as_ref());
    services.all(|service| !service.is_driver || service.is_done)
}

/// Waits for them after the faults, and records their results like those of test commands.
pub(super) async fn finish(
    cluster: &mut Cluster,
    plan: &Plan,
    mut drivers: Vec<MainDriver>,
) -> Result<(), String> {
    if drivers.is_empty() {
        return Ok(());
    }
    let has_ending = plan.load.template.as_ref().is_some_and(Template::has_ending);
    cluster.context.read_assertions();
    if has_ending {
        // The main process may only keep the container alive for that command.
        drivers.retain(|driver| driver.has_worked(cluster) || cluster.nodes[driver.node].is_over());
    }
    await_exits(cluster, plan, &mut drivers).await?;
    let limit = if plan.oracle.checks.is_empty() {
        Nanos::ZERO
    } else {
        plan.load.policy.timeouts.operation
    };
    for driver in drivers {
        let expects_exit = !has_ending && !driver.is_endless(cluster);
        let unfinished = await_check(cluster, driver.node, limit, expects_exit).await?;
        // The last command is the check for a process that never exits, unless that has begun its own.
        if has_ending && driver.is_awaited(cluster) && unfinished.is_none() {
            continue;
        }
        let result = driver.result(cluster, plan, unfinished);
        record(cluster, driver.node, plan.target.names().of(driver.node), result);
    }
    Ok(())
}

async fn await_exits(
    cluster: &mut Cluster,
    plan: &Plan,
    drivers: &mut [MainDriver],
) -> Result<(), String> {
    for is_second_half in [false, true] {
        if is_second_half {
            for driver in &mut *drivers {
                driver.late_segments = Some(segments(cluster, driver.node));
            }
        }
        // A failed assertion does not end the wait, because it may be accepted and precede another one.
        let have_exited =
            |cluster: &Cluster| !drivers.iter().any(|driver| driver.is_awaited(cluster));
        if !plan.oracle.checks.is_empty() && !cluster.has_crashed() && !have_exited(cluster) {
            cluster.wait(Limit::Time(plan.load.policy.timeouts.operation / 2), have_exited).await?;
        }
    }
    Ok(())
}

/// Runs the last command of this kind, unless its container has exited with a driver.
pub(super) async fn run_ending(
    cluster: &mut Cluster,
    plan: &Plan,
    kind: CommandKind,
) -> Result<(), String> {
    if let Some(command) = plan.load.template.as_ref().and_then(|template| template.of_kind(kind))
        && let Some(node) = command.node
        && cluster.nodes[node].service.as_ref().is_some_and(|own| own.is_driver && own.is_done)
    {
        let name = command.name.clone();
        let reason = format!(
            "`{name}` cannot run, because its container exited with the driver: move it to another service"
        );
        record(cluster, node, name, CommandResult::Inconclusive(reason));
        return Ok(());
    }
    template::run(cluster, plan, kind).await
}

fn record(cluster: &mut Cluster, node: NodeId, command: String, result: CommandResult) {
    let end = CommandEnd { command, client: None, is_setup: false, result, subtests: [].into() };
    cluster.record(node, Note::Command(end));
}

impl MainDriver {
    fn is_endless(&self, cluster: &Cluster) -> bool {
        service(&cluster.nodes[self.node]).lifecycle.is_permanent
    }

    fn is_awaited(&self, cluster: &Cluster) -> bool {
        (!self.is_endless(cluster) || requests(cluster, self.node).is_some())
            && !cluster.nodes[self.node].is_over()
    }

    fn has_asserted(&self, cluster: &Cluster) -> bool {
        cluster.context.assertions.evaluations(self.node) > self.evaluations
    }

    fn has_worked(&self, cluster: &Cluster) -> bool {
        self.has_asserted(cluster)
            || segments(cluster, self.node) > self.segments + CLOSING_SEGMENTS
    }

    fn result(
        &self,
        cluster: &Cluster,
        plan: &Plan,
        unfinished: Option<Unfinished>,
    ) -> CommandResult {
        let (limit, name) =
            (plan.load.policy.timeouts.operation, plan.target.names().of(self.node));
        let still_works = self
            .late_segments
            .is_some_and(|earlier| segments(cluster, self.node) > earlier + CLOSING_SEGMENTS);
        let is_endless = unfinished.is_none() && (self.is_endless(cluster) || still_works);
        if service(&cluster.nodes[self.node]).is_done || (is_endless && self.has_asserted(cluster))
        {
            return CommandResult::Passed;
        }
        CommandResult::Inconclusive(if cluster.has_crashed() {
            format!("the driver `{name}` did not finish before a crash")
        } else if let Some(unfinished) = unfinished {
            unfinished.reason(&name)
        } else if is_endless {
            format!(
                "the driver `{name}` evaluated no assertion after the `first_` command: raise `duration`"
            )
        } else {
            format!(
                "the driver `{name}` still ran {limit} after the faults: raise `timeouts.operation`, or add \
                 `x-chaos-job: false` to its service if it never exits and has no final check"
            )
        })
    }
}
