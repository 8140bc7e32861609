//! Starts services in the order of their dependencies, and records their baseline once they have settled.

use super::{boot_faults, slow_start};
use crate::cluster::nodes::{Node, STEADY};
use crate::cluster::services::inspect::{
    self, Health, POLL, Peers, Processes, closed, exit, service,
};
use crate::cluster::state::Cluster;
use crate::container::{Check, Condition};
use chaos_node::{Nanos, NodeId};
use chaos_plan::crash_reports::first_error;
use chaos_plan::facts::notes::Note;
use chaos_text::text::shortened;
use tokio::time::sleep;

/// A service that opens no further port for so long may never do so.
const GRACE: Nanos = Nanos::from_secs(10);
/// After so many restarts and so much time, a service will not start.
const HOPELESS: (u32, Nanos) = (6, Nanos::from_secs(20));

/// Starts all nodes, and waits until they are healthy. The error says why nothing can be tested.
pub(super) async fn start(cluster: &mut Cluster) -> Result<(), String> {
    let mut has_faults = !cluster.context.site.spec.faults.is_empty();
    while !start_more(cluster)? {
        if has_faults && cluster.nodes.iter().all(|node| node.starts() > 0) {
            has_faults = false;
            boot_faults::inject_all(cluster).await?;
        }
        cluster.until(sleep(POLL.into()), |_| false).await?;
    }
    Ok(())
}

/// Waits until the nodes no longer change, and records their baseline.
pub(super) async fn settle(cluster: &mut Cluster) -> Result<(), String> {
    cluster.until(sleep(cluster.context.site.spec.observe.into()), Cluster::has_crashed).await?;
    // A port that comes and goes must not delay the run for ever.
    let deadline = cluster.now() + cluster.context.launcher.software().habits().boot_timeout;
    // Since when all are healthy, and what they had then.
    let mut healthy: Option<(Nanos, Vec<Resources>)> = None;
    loop {
        let (is_up, now) = (start_more(cluster)?, cluster.now());
        let changed = cluster.nodes.iter().map(|node| service(node).changed).max();
        healthy = healthy.filter(|(since, _)| is_up && (changed <= Some(*since) || now > deadline));
        cluster.services.sample_activity(&cluster.nodes, healthy.is_none(), cluster.now());
        if let Some((_, earlier)) = healthy.take_if(|(since, _)| now >= *since + STEADY) {
            return record_baseline(cluster, &earlier);
        } else if is_up && healthy.is_none() {
            let resources = cluster.nodes.iter().map(|node| Resources::of(cluster, node));
            healthy = Some((now, resources.collect()));
        }
        cluster.until(sleep(POLL.into()), |_| false).await?;
    }
}

/// Starts the nodes whose dependencies are met. Returns whether all are healthy.
fn start_more(cluster: &mut Cluster) -> Result<bool, String> {
    if let Some(node) = cluster.nodes.iter().find(|node| node.crashed().is_some()) {
        let reason = format!("{} did not start: {}", node.id, exit(node));
        super::suspects::report(cluster);
        return Err(reason);
    }
    let (now, timeout) = (cluster.now(), cluster.context.launcher.software().habits().boot_timeout);
    for node in cluster.nodes.iter_mut() {
        let ports = inspect::ports(node);
        node.service.iter_mut().for_each(|service| service.listens_on(&ports, now));
    }
    let health: Vec<Health> = cluster
        .nodes
        .iter()
        .map(|node| {
            cluster.services.health(
                node,
                has_run_hooks(cluster, node).and_then(|()| is_ready(node, now)),
                cluster.now(),
            )
        })
        .collect();
    let due: Vec<NodeId> = cluster
        .context
        .site
        .spec
        .node_ids()
        .filter(|id| may_start(cluster, *id, &health))
        .collect();
    let started = cluster.nodes.iter().zip(&health).filter(|(node, _)| node.starts() > 0);
    let late: Vec<_> =
        started.filter_map(|(node, health)| Some((node, health.as_ref().err()?))).collect();
    let loops = due.is_empty() && late.iter().all(|(node, _)| service(node).restarts >= HOPELESS.0);
    for (node, why) in late {
        let startup = service(node).lifecycle.check.as_ref().map(Check::startup);
        let allowed = timeout.max(startup.unwrap_or_default());
        // A service that opens its first port late has that time from then on.
        let is_starting =
            service(node).baseline.ports.is_empty() || now <= service(node).changed + allowed;
        if loops && now > HOPELESS.1 {
            return Err(format!("{} did not start: {why}", node.id));
        } else if now
            > service(node).first_started.max(boot_faults::end(cluster))
                + allowed
                + cluster.context.site.spec.observe
            && !(is_starting && !service(node).lifecycle.is_job && slow_start::has_time(cluster))
        {
            return Err(format!(
                "{} was not healthy within {allowed}: {why}; if it needs longer, raise `patience`",
                node.id
            ));
        }
    }
    due.iter().try_for_each(|id| cluster.start(*id).map(drop))?;
    Ok(health.iter().all(Result::is_ok))
}

fn has_run_hooks(cluster: &Cluster, node: &Node) -> Health {
    match cluster.context.launcher.has_run_hooks(&cluster.context.site, node.id) {
        true => Ok(()),
        false => Err(format!("its `post_start` has not finished{}", node.log_end())),
    }
}

/// Whether a node that runs has finished its start, apart from its health check.
fn is_ready(node: &Node, now: Nanos) -> Health {
    let lifecycle = &service(node).lifecycle;
    if lifecycle.is_job {
        return Err(format!("it is a job, but did not exit{}", node.log_end()));
    } else if lifecycle.announces && !node.is_ready() {
        return Err(format!("no line matched `ready`{}", node.log_end()));
    }
    awaited_port(node, now).map_or(Ok(()), |port| Err(closed(node, port)))
}

/// A declared port on which it has yet to listen. Images declare ports that never open, such as those for TLS. But
/// the first one that opens may only be a helper's, so all are awaited unless the service says when it is ready.
fn awaited_port(node: &Node, now: Nanos) -> Option<u16> {
    let service = service(node);
    let (lifecycle, open) = (&service.lifecycle, &service.baseline.ports);
    let closed = |ports: &[u16]| ports.iter().copied().find(|port| !open.contains(port));
    let has_any = |ports: &[u16]| ports.iter().any(|port| open.contains(port));
    let (published, declared) = (closed(&lifecycle.published), closed(&lifecycle.ports));
    if now <= service.changed + GRACE {
        let says_when =
            (lifecycle.check.is_some() || lifecycle.announces) && has_any(&lifecycle.ports);
        return published.or(declared.filter(|_| !says_when));
    }
    // Its configuration may name another port than its image.
    published
        .filter(|_| !has_any(&lifecycle.published))
        .or(declared.filter(|_| lifecycle.must_listen && open.is_empty()))
}

fn may_start(cluster: &Cluster, id: NodeId, health: &[Health]) -> bool {
    let (server, now) = (cluster.context.site.spec.target.server(), cluster.now());
    let is_met = |(role, condition): &(String, Condition)| {
        let has_role = |node: &&Node| {
            server.and_then(|it| it.role_of(node.id)).is_some_and(|it| it.name == *role)
        };
        cluster.nodes.iter().filter(has_role).all(|node| {
            let needed = service(node);
            let shows_health = needed.lifecycle.check.is_some()
                || node.is_ready()
                || !needed.baseline.ports.is_empty();
            match condition {
                _ if node.starts() == 0 => false,
                _ if needed.is_done => true,
                _ if has_run_hooks(cluster, node).is_err() => false,
                Condition::Completed => false,
                // A sidecar may be the one that listens on the ports of its owner.
                Condition::Healthy
                    if needed.lifecycle.check.is_some()
                        && cluster.sidecars(node.id).any(|sidecar| sidecar.starts() == 0) =>
                {
                    cluster.services.health(node, Ok(()), now).is_ok()
                }
                Condition::Healthy => {
                    health[usize::from(node.id.0) - 1].is_ok()
                        && (shows_health || now > needed.started + STEADY)
                }
                // Docker does not wait. But the race that follows would decide the run before any fault.
                Condition::Started => {
                    awaited_port(node, now).is_none() || now > needed.first_started + GRACE
                }
            }
        })
    };
    let node = &cluster.nodes[id];
    node.starts() == 0 && service(node).lifecycle.needs.iter().all(is_met)
}

/// What a node has at one moment.
struct Resources {
    processes: Processes,
    peers: Peers,
}

impl Resources {
    fn of(cluster: &Cluster, node: &Node) -> Resources {
        let peers = inspect::peers(&cluster.context, &cluster.nodes, node);
        Resources { processes: inspect::processes(node), peers }
    }
}

/// Only processes and connections that have lasted since the cluster became healthy count.
fn record_baseline(cluster: &mut Cluster, earlier: &[Resources]) -> Result<(), String> {
    cluster.services.booted();
    for (id, earlier) in cluster.context.site.spec.node_ids().zip(earlier) {
        let present = Resources::of(cluster, &cluster.nodes[id]);
        let node = &mut cluster.nodes[id];
        let mut state = cluster.services.state(node, &earlier.processes & &present.processes);
        state.peers = inspect::names(&earlier.peers & &present.peers);
        node.service.iter_mut().for_each(|service| service.booted(state.clone()));
        cluster.record(id, Note::Service(state));
    }
    let allowed = cluster.context.site.spec.logged_crashes.allowed().unwrap_or_default();
    for node in
        cluster.nodes.iter().filter(|it| service(it).is_done && !service(it).lifecycle.is_job)
    {
        if let Some(error) = first_error(&node.output.end(usize::MAX), &allowed) {
            return Err(format!(
                "{} logged an error and exited with 0 before any fault: {}. If it is meant to run once, add \
                 `x-chaos-job: true` to its service",
                node.id,
                shortened(error.trim().trim_end_matches('.'), 300)
            ));
        }
    }
    match cluster.nodes.iter().all(|node| service(node).is_done) {
        true => Err("all containers exited before any fault".to_owned()),
        false => Ok(()),
    }
}
