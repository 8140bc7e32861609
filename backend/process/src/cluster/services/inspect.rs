//! What a service shows at this moment: its ports and processes, and why it is down.

use crate::cluster::context::Context;
use crate::cluster::nodes::{Node, Nodes, Service};
use crate::family::family;
use crate::sockets::{Connection, connections, own_listeners};
use crate::stat::program;
use chaos_node::Nanos;
use std::collections::BTreeSet;
use std::net::SocketAddr;

/// How often services are inspected while chaos waits for them.
pub const POLL: Nanos = Nanos::from_millis(200);
/// From here on Linux chooses ports, and another one at each start.
const EPHEMERAL: u16 = 32_768;

/// The error says why a node is not healthy yet.
pub type Health = Result<(), String>;

/// Ids with the names of their programs.
pub type Processes = BTreeSet<(i32, String)>;

pub fn service(node: &Node) -> &Service {
    node.service.as_ref().expect("all nodes of a cluster are services, or none")
}

/// Why a node does not run, or not for long.
pub fn exit(node: &Node) -> String {
    match (node.crashed(), &service(node).last_exit) {
        (None, _) if node.awaits_dependencies() => {
            "its new container still waits for its `depends_on`".to_owned()
        }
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
pub fn closed(node: &Node, port: u16) -> String {
    let others: Vec<String> = addresses(node).iter().map(SocketAddr::to_string).collect();
    match others.is_empty() {
        true => format!("it does not listen on port {port}{}", node.log_end()),
        false => format!("it does not listen on 0.0.0.0:{port}, but on {}", others.join(", ")),
    }
}

/// The owner of a network also has those of its sidecars, because it declares their ports.
fn addresses(node: &Node) -> BTreeSet<SocketAddr> {
    if service(node).lifecycle.is_sidecar {
        return own_listeners(&node.processes());
    }
    node.listeners()
}

/// The fixed ports on which other nodes can reach it.
pub fn ports(node: &Node) -> BTreeSet<u16> {
    let reachable =
        addresses(node).into_iter().filter(|it| !it.ip().is_loopback()).map(|it| it.port());
    reachable
        .filter(|port| *port < EPHEMERAL || service(node).lifecycle.ports.contains(port))
        .collect()
}

/// The programs below the process that chaos started. Forks come and go with connections, and `sleep` does no work.
pub fn processes(node: &Node) -> Processes {
    let below = node.leaders().into_iter().flat_map(|leader| family(leader).into_iter().skip(1));
    below.filter_map(|pid| Some((pid, program(pid).filter(|name| name != "sleep")?))).collect()
}

/// Connections, each with the name of the service at its other end.
pub type Peers = BTreeSet<(String, Connection)>;

/// The connections of a worker to servers. A server that has lost its power or timed out has forgotten its end.
pub fn peers(context: &Context, nodes: &Nodes, worker: &Node) -> Peers {
    let of = |node: &Node| node.leaders().first().copied().map_or_default(connections);
    // The kernel lists the sockets of a whole network namespace.
    let has_network = |node: &Node| !service(node).lifecycle.is_sidecar;
    let is_server = |node: &Node| !service(node).baseline.ports.is_empty();
    let mut peers = Peers::new();
    if is_server(worker) || !has_network(worker) {
        return peers;
    }
    let (own, target) = (of(worker), context.site.spec.target.server());
    for server in
        nodes.iter().filter(|node| !own.is_empty() && is_server(node) && has_network(node))
    {
        let Some(role) = target.and_then(|target| target.role_of(server.id)) else { continue };
        let shared = of(server).into_iter().filter(|theirs| own.contains(&theirs.reversed()));
        peers.extend(shared.map(|connection| (role.name.clone(), connection)));
    }
    peers
}

pub fn names(peers: Peers) -> BTreeSet<String> {
    peers.into_iter().map(|(name, _)| name).collect()
}
