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
/// The first ephemeral port. Linux chooses such ports anew at each start, so they need not be the same after a fault.
const EPHEMERAL: u16 = 32_768;

/// The error says why a node is not healthy yet.
pub type Health = Result<(), String>;

/// Process ids with the names of their programs.
pub type Processes = BTreeSet<(i32, String)>;

pub fn service(node: &Node) -> &Service {
    node.service.as_ref().expect("all nodes of a cluster are services, or none")
}

/// Describes why a service is down or keeps restarting.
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

/// The addresses on which a service listens. Those of a sidecar also count for the container whose network it shares.
fn addresses(node: &Node) -> BTreeSet<SocketAddr> {
    if service(node).lifecycle.is_sidecar {
        return own_listeners(&node.processes());
    }
    node.listeners()
}

/// The ports on which other nodes can reach a service, without ephemeral ports that it does not declare.
pub fn ports(node: &Node) -> BTreeSet<u16> {
    let reachable =
        addresses(node).into_iter().filter(|it| !it.ip().is_loopback()).map(|it| it.port());
    reachable
        .filter(|port| *port < EPHEMERAL || service(node).lifecycle.ports.contains(port))
        .collect()
}

/// The programs that a service runs, without mere forks, which come and go with connections, and without `sleep`.
pub fn processes(node: &Node) -> Processes {
    let below = node.leaders().into_iter().flat_map(|leader| family(leader).into_iter().skip(1));
    below.filter_map(|pid| Some((pid, program(pid).filter(|name| name != "sleep")?))).collect()
}

/// Connections, each with the name of the service at its other end.
pub type Peers = BTreeSet<(String, Connection)>;

/// The connections of a worker (a service without ports) that both ends know. A server forgets its end in a power cut.
pub fn peers(context: &Context, nodes: &Nodes, worker: &Node) -> Peers {
    let of = |node: &Node| node.leaders().first().copied().map_or_default(connections);
    // Skip sidecars: the kernel lists sockets per network namespace, which a sidecar shares with another container.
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
