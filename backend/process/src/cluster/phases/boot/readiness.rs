//! Decides which services of a booting cluster are healthy, which may start, and which are overdue. Nothing here waits,
//! or changes the cluster.

use crate::cluster::nodes::{Node, STEADY};
use crate::cluster::services::inspect::{Health, closed, service};
use crate::cluster::state::Cluster;
use crate::container::{Check, Condition};
use chaos_node::{Nanos, NodeId};

/// If a service opens no further port for this long, the boot assumes that its other declared ports stay closed.
const GRACE: Nanos = Nanos::from_secs(10);
/// The boot gives up early if it has lasted [`CRASH_LOOP_TIME`], and each unhealthy service has restarted this often.
const CRASH_LOOP_RESTARTS: u32 = 6;
const CRASH_LOOP_TIME: Nanos = Nanos::from_secs(20);

/// The health of each service, n1 first.
pub(super) fn health(cluster: &Cluster, now: Nanos) -> Vec<Health> {
    let of = |node| {
        let ready = has_run_hooks(cluster, node).and_then(|()| is_ready(node, now));
        cluster.services.health(node, ready, cluster.now())
    };
    cluster.nodes.iter().map(of).collect()
}

/// The services that have not started, and whose `depends_on` holds.
pub(super) fn due(cluster: &Cluster, health: &[Health]) -> Vec<NodeId> {
    cluster.context.site.spec.node_ids().filter(|id| may_start(cluster, *id, health)).collect()
}

/// Fails if a service is in a crash loop, or has not become healthy in time.
pub(super) fn check_deadlines(
    cluster: &Cluster,
    health: &[Health],
    due: &[NodeId],
    now: Nanos,
) -> Result<(), String> {
    let started = cluster.nodes.iter().zip(health).filter(|(node, _)| node.starts() > 0);
    let unhealthy: Vec<_> =
        started.filter_map(|(node, health)| Some((node, health.as_ref().err()?))).collect();
    let is_crash_loop = now > CRASH_LOOP_TIME
        && due.is_empty()
        && unhealthy.iter().all(|(node, _)| service(node).restarts >= CRASH_LOOP_RESTARTS);
    for (node, why) in unhealthy {
        if is_crash_loop {
            return Err(format!("{} did not start: {why}", node.id));
        }
        let service = service(node);
        let startup = service.lifecycle.check.as_ref().map_or_default(Check::startup);
        let allowed = cluster.boot_timeout().max(startup);
        let since = service.first_started.max(cluster.faults.end_of_startup());
        // In virtual time, keep waiting for a service that has opened no port yet, or has opened one recently.
        let is_slow_start = !service.lifecycle.is_job
            && (service.baseline.ports.is_empty() || now <= service.changed + allowed);
        if now > since + allowed + cluster.context.site.spec.observe
            && !(is_slow_start && cluster.allows_slow_start())
        {
            return Err(format!(
                "{} was not healthy within {allowed}: {why}; if it needs longer, raise `patience`",
                node.id
            ));
        }
    }
    Ok(())
}

fn has_run_hooks(cluster: &Cluster, node: &Node) -> Health {
    match cluster.context.launcher.has_run_hooks(&cluster.context.site, node.id) {
        true => Ok(()),
        false => Err(format!("its `post_start` has not finished{}", node.log_end())),
    }
}

/// Whether a running service has finished its start, apart from its health check.
fn is_ready(node: &Node, now: Nanos) -> Health {
    let lifecycle = &service(node).lifecycle;
    if lifecycle.is_job {
        return Err(format!("it is a job, but did not exit{}", node.log_end()));
    } else if lifecycle.announces && !node.is_ready() {
        return Err(format!("no line matched `ready`{}", node.log_end()));
    }
    awaited_port(node, now).map_or(Ok(()), |port| Err(closed(node, port)))
}

/// A declared port on which the service has yet to listen. The first port that opens may only be a helper's, so all are
/// awaited, unless the service has a health check or `ready`. But images also declare ports that never open, such as those
/// for TLS, so one open port is enough after [`GRACE`].
fn awaited_port(node: &Node, now: Nanos) -> Option<u16> {
    let service = service(node);
    let (lifecycle, open) = (&service.lifecycle, &service.baseline.ports);
    let closed = |ports: &[u16]| ports.iter().copied().find(|port| !open.contains(port));
    let has_any = |ports: &[u16]| ports.iter().any(|port| open.contains(port));
    let (published, declared) = (closed(&lifecycle.published), closed(&lifecycle.ports));
    if now <= service.changed + GRACE {
        let says_when =
            (lifecycle.check.is_some() || lifecycle.announces) && has_any(&lifecycle.ports);
        return if says_when { published } else { published.or(declared) };
    }
    if published.is_some() && !has_any(&lifecycle.published) {
        return published;
    }
    // Any port will do, because the service's configuration may name another one than its image.
    if lifecycle.must_listen && open.is_empty() { declared } else { None }
}

fn may_start(cluster: &Cluster, id: NodeId, health: &[Health]) -> bool {
    let (server, now) = (cluster.context.site.spec.target.server(), cluster.now());
    let is_met = |(role, condition): &(String, Condition)| {
        let has_role = |node: &&Node| {
            server.and_then(|server| server.role_of(node.id)).is_some_and(|own| own.name == *role)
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
                // Only the health check counts: the missing ports may be those of a sidecar that has yet to start.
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
                // Unlike Docker, wait for the dependency's port, so that a startup race does not fail the boot.
                Condition::Started => {
                    awaited_port(node, now).is_none() || now > needed.first_started + GRACE
                }
            }
        })
    };
    let node = &cluster.nodes[id];
    node.starts() == 0 && service(node).lifecycle.needs.iter().all(is_met)
}
