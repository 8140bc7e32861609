//! What a service shows at this moment: its ports, processes and traffic, and whether it is up.

use super::activity::Activity;
use super::node::Node;
use super::service::Service;
use super::state::Cluster;
use crate::process::family::family;
use crate::process::sockets::{listeners, segments_sent};
use crate::process::stat::program;
use chaos::notes::ServiceState;
use chaos_node::Nanos;
use std::collections::BTreeSet;
use std::net::SocketAddr;

/// How often services are inspected while chaos waits for them.
pub(super) const POLL: Nanos = Nanos::from_millis(200);
/// From here on Linux chooses ports, and another one at each start.
const EPHEMERAL: u16 = 32_768;

/// The error says why a node is not healthy yet.
pub(super) type Health = Result<(), String>;

/// Ids with the names of their programs.
pub(super) type Processes = BTreeSet<(i32, String)>;

pub(super) fn service(node: &Node) -> &Service {
    node.service.as_ref().expect("all nodes of a cluster are services, or none")
}

/// Whether a node is a finished job, or runs, has what `listens` stands for, and passes its health check.
pub(super) fn health(cluster: &Cluster, node: &Node, listens: Health) -> Health {
    let service = service(node);
    if service.is_done {
        return Ok(());
    } else if node.processes.is_empty() || service.may_be_looping(cluster.now()) {
        return Err(exit(node));
    }
    // First the port: while a database initializes itself, a temporary server passes the usual checks.
    listens?;
    service.lifecycle.check.as_ref().map_or(Ok(()), |_| node.health.status())
}

/// Why a node does not run, or not for long.
pub(super) fn exit(node: &Node) -> String {
    match (&node.crashed, &service(node).last_exit) {
        (Some(crash), _) => format!(
            "it exited ({}): {}",
            crash.status,
            crash.telling_line().unwrap_or("it printed nothing")
        ),
        (None, Some(exit)) => {
            format!("it exited {} times, last with {exit}", service(node).restarts)
        }
        (None, None) => "it does not run".to_owned(),
    }
}

/// Why a port of a node cannot be reached.
pub(super) fn closed(node: &Node, port: u16) -> String {
    let others: Vec<String> = addresses(node).iter().map(SocketAddr::to_string).collect();
    match others.is_empty() {
        true => format!("it does not listen on port {port}{}", node.log_end()),
        false => format!("it does not listen on 0.0.0.0:{port}, but on {}", others.join(", ")),
    }
}

fn addresses(node: &Node) -> BTreeSet<SocketAddr> {
    node.leaders().first().copied().map(listeners).unwrap_or_default()
}

/// The fixed ports on which other nodes can reach it.
pub(super) fn ports(node: &Node) -> BTreeSet<u16> {
    let reachable =
        addresses(node).into_iter().filter(|it| !it.ip().is_loopback()).map(|it| it.port());
    reachable
        .filter(|port| *port < EPHEMERAL || service(node).lifecycle.ports.contains(port))
        .collect()
}

/// The programs below the process that chaos started. Forks come and go with connections, and `sleep` does no work.
pub(super) fn processes(node: &Node) -> Processes {
    let below = node.leaders().into_iter().flat_map(|leader| family(leader).into_iter().skip(1));
    below.filter_map(|pid| Some((pid, program(pid).filter(|name| name != "sleep")?))).collect()
}

/// Samples the traffic of the nodes without ports. With `restarts` they forget what came before.
pub(super) fn sample_activity(cluster: &mut Cluster, restarts: bool) {
    let now = cluster.now();
    for node in &mut cluster.nodes {
        let leader = node.leaders().first().copied();
        let Some(service) = node.service.as_mut().filter(|it| it.baseline.ports.is_empty()) else {
            continue;
        };
        if restarts {
            service.activity = Activity::default();
        }
        if let Some(segments) = leader.and_then(segments_sent) {
            service.activity.sample(segments, now);
        }
    }
}

/// The state of a node that has these processes.
pub(super) fn state(node: &Node, processes: Processes) -> ServiceState {
    let mut state = ServiceState {
        is_job: service(node).is_done,
        ports: ports(node),
        polls: !service(node).is_done
            && service(node).baseline.ports.is_empty()
            && service(node).activity.is_sustained(),
        ..ServiceState::default()
    };
    processes.into_iter().for_each(|(_, name)| *state.programs.entry(name).or_default() += 1);
    state
}
