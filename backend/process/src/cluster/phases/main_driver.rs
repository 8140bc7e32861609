//! Main drivers: containers of an Antithesis project whose main process is the test. A `first_` command starts them.
//!
//! Some of these tests perform a final check and exit, and others run for ever. A test's request to stop the faults
//! shows that its check has begun, which must then [finish](crate::antithesis::quiet). SDKs report only the first
//! evaluation of each assertion, so only network traffic distinguishes an endless test from a hung test.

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

/// The number of TCP segments that the connections of the `first_` command may send while they close. These segments do
/// not show that the container's test is working.
const CLOSING_SEGMENTS: u64 = 3;

pub(super) struct MainDriver {
    node: NodeId,
    /// How many assertions the container had evaluated when `first_` ended. Only later ones show that its test works.
    evaluations: u64,
    /// How many TCP segments the container had sent when `first_` ended.
    segments: u64,
    /// How many TCP segments the container had sent halfway through the wait for its exit.
    late_segments: Option<u64>,
}

/// Runs the Antithesis `first_` command. Returns the containers whose main process then begins to test.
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
        // A sidecar that is a test may close its ports, so the container whose network it shares need not keep them.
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

/// Waits for the final checks that containers have begun in an Antithesis project without test commands. There, only a
/// container's request to stop the faults shows that it has such a check.
pub(super) async fn await_checks(cluster: &mut Cluster, plan: &Plan) -> Result<(), String> {
    if plan.load.template.is_some()
        || plan.oracle.checks.is_empty()
        || !cluster.context.assertions.has_sdk()
    {
        return Ok(());
    }
    // `timeouts.operation` is meant for single requests, so it may extend this wait but not shorten it.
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

/// Waits until a container has finished its final check, for at most `limit` after it asked to stop the faults. Returns
/// why the check is unfinished, if it is.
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

/// After the faults, waits for the containers whose main process is a test, and records their results.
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
        // An idle main process is no test: it only keeps its container alive for the final test command.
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
        // A main process that never exits needs no result, because the project's final test command does the checking.
        // The exception is a process that has begun a check of its own and not finished it.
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
        // A failed assertion does not end the wait: it may be a known bug, and a new failure may still follow.
        let have_exited =
            |cluster: &Cluster| !drivers.iter().any(|driver| driver.is_awaited(cluster));
        if !plan.oracle.checks.is_empty() && !cluster.has_crashed() && !have_exited(cluster) {
            cluster.wait(Limit::Time(plan.load.policy.timeouts.operation / 2), have_exited).await?;
        }
    }
    Ok(())
}

/// Runs the project's final test command of this kind, unless the container in which it must run has exited.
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
