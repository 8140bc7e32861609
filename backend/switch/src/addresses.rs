//! The addresses of nodes and clients.
//!
//! Cluster *k* has the network 10.*k*.0.0/24: its node *i* is 10.*k*.0.*i*, and all its clients are
//! 10.*k*.0.254. So the last byte of a frame's destination names the endpoint, and the switch needs
//! no table, except for [`Fixed`] addresses. In a cluster of up to 25 nodes, *i* + 25, *i* + 50 and so on also
//! lead to node *i*, which takes the next of them when it is recreated.
//!
//! Ports change from run to run. The kernel goes on retransmitting for a dead node for a while, and
//! that must not reach the next run of the same slot.

use chaos_network::Endpoint;
use chaos_node::NodeId;
use chaos_plan::plan::ClusterSpec;
use chaos_plan::plan::server::ServerPlan;
use chaos_system::Place;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// How many nodes a cluster has at most.
pub const MOST_NODES: u16 = 250;
/// How many clusters there are at most at once.
pub const MOST_SLOTS: usize = 256;

/// The header that the kernel puts in front of each frame: how to finish its checksum and where to
/// split it.
pub const VNET_HEADER: usize = 10;
pub const ETHERNET: usize = 14;
/// The longest frame: an IP packet of 64 KiB that the kernel has not split yet.
pub const LONGEST_FRAME: usize = VNET_HEADER + ETHERNET + 65_536;
/// The offset of the destination's address in a frame.
const DESTINATION: usize = VNET_HEADER + ETHERNET + 16;
const CLIENTS: u8 = 254;
const PROGRAMS: u8 = 253;
/// The distance between two addresses of one node.
const STRIDE: u16 = chaos_plan::plan::MOST_NODES;

/// Addresses that nodes have besides their own, because their configuration names them. Clients do not reach them.
pub type Fixed = Vec<(NodeId, Ipv4Addr)>;

/// The ports of a cluster that [shares its localhost](crate::loopback), each with the node that listens on it.
pub type LocalPorts = BTreeMap<u16, NodeId>;

pub fn local_ports(spec: &ClusterSpec) -> LocalPorts {
    spec.target.server().into_iter().flat_map(ServerPlan::local_ports).collect()
}

/// The same ports, each with the address of its node.
pub fn owners(slot: u8, nodes: u16, ports: &LocalPorts) -> BTreeMap<u16, Ipv4Addr> {
    ports.iter().map(|(port, node)| (*port, on_wire(slot, *node, nodes))).collect()
}

/// The wire of the client programs of such a cluster. The links of the clients apply to it.
pub fn programs(nodes: u16) -> Endpoint {
    Endpoint(nodes + 1)
}

/// Where a node listens and reaches the others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Addresses {
    pub peer_address: SocketAddr,
    pub client_address: SocketAddr,
    /// Where it reaches each of its peers.
    pub peers: BTreeMap<NodeId, SocketAddr>,
}

/// The ports of one run. All nodes have the same, because each has an address of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ports {
    pub first: u16,
}

impl Ports {
    /// They are below the range that the kernel gives to outgoing connections.
    pub fn of_run(run: u32) -> Ports {
        const LOWEST: u16 = 10_000;
        const RUNS: u32 = 5_000;
        Ports { first: LOWEST + Place::PORTS * (run % RUNS) as u16 }
    }

    pub fn peer(self, address: Ipv4Addr) -> SocketAddr {
        SocketAddr::new(IpAddr::V4(address), self.first + 1)
    }

    pub fn client(self, address: Ipv4Addr) -> SocketAddr {
        SocketAddr::new(IpAddr::V4(address), self.first)
    }
}

/// The address of a node with a network namespace of its own.
pub fn on_wire(slot: u8, node: NodeId, nodes: u16) -> Ipv4Addr {
    of_endpoint(slot, Endpoint::of(node), nodes)
}

/// The address of a node on the loopback device, which all programs of this machine share: each
/// tester and slot has a network of its own. Node 0 stands for the relays.
pub fn on_loopback(slot: u8, node: u16) -> Ipv4Addr {
    let tester = (std::process::id() % 120) as u8;
    Ipv4Addr::new(127, 128 + tester, slot, if node == 0 { CLIENTS } else { node as u8 })
}

/// The address of an endpoint with a network namespace of its own.
pub fn of_endpoint(slot: u8, endpoint: Endpoint, nodes: u16) -> Ipv4Addr {
    let last = if endpoint.0 == nodes {
        CLIENTS
    } else if endpoint == programs(nodes) {
        PROGRAMS
    } else {
        endpoint.0 as u8 + 1
    };
    Ipv4Addr::new(10, slot, 0, last)
}

/// All addresses that a node may have, its first one first.
pub fn of_node(slot: u8, node: Endpoint, nodes: u16) -> impl Iterator<Item = Ipv4Addr> + Clone {
    let stride = if nodes <= STRIDE { STRIDE } else { MOST_NODES };
    (node.0 + 1..=MOST_NODES)
        .step_by(stride.into())
        .map(move |last| Ipv4Addr::new(10, slot, 0, last as u8))
}

pub fn is_of_clients(address: Ipv4Addr) -> bool {
    matches!(address.octets(), [10, _, 0, CLIENTS])
}

/// The endpoint that has the destination of a frame as a fixed address.
pub fn fixed_destination(frame: &[u8], fixed: &Fixed) -> Option<Endpoint> {
    let bytes = frame.get(DESTINATION..DESTINATION + 4)?;
    fixed.iter().find(|(_, address)| address.octets() == bytes).map(|(node, _)| Endpoint::of(*node))
}

/// Whether a frame is a multicast or a broadcast. IGMP is meant for the switch itself.
pub fn is_for_all(frame: &[u8], slot: u8) -> bool {
    const PROTOCOL: usize = VNET_HEADER + ETHERNET + 9;
    let Some(to) = frame.get(DESTINATION..DESTINATION + 4) else { return false };
    (matches!(to, [224..=239, ..] | [255, 255, 255, 255]) || to == [10, slot, 0, 255])
        && i32::from(frame[PROTOCOL]) != libc::IPPROTO_IGMP
}

/// Whether a fixed address is in the network of a slot.
pub fn collides(slot: u8, fixed: &Fixed) -> bool {
    fixed.iter().any(|(_, address)| address.octets()[..3] == [10, slot, 0])
}

/// The endpoint that a frame is for, if it is one of this cluster.
pub fn destination(frame: &[u8], slot: u8, nodes: u16) -> Option<Endpoint> {
    let bytes = frame.get(DESTINATION..DESTINATION + 4)?;
    let [10, network, 0, last] = *bytes else { return None };
    match last {
        _ if network != slot => None,
        CLIENTS | PROGRAMS => Some(Endpoint(nodes)),
        1.. if u16::from(last) <= nodes => Some(Endpoint(u16::from(last) - 1)),
        1.. if nodes <= STRIDE && u16::from(last) <= MOST_NODES => {
            Some(Endpoint((u16::from(last) - 1) % STRIDE)).filter(|node| node.0 < nodes)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::{DESTINATION, Ports, destination, of_endpoint, of_node};
    use chaos_network::Endpoint;
    use chaos_system::Place;

    fn frame_to(address: [u8; 4]) -> Vec<u8> {
        let mut frame = vec![0; 64];
        frame[DESTINATION..DESTINATION + 4].copy_from_slice(&address);
        frame
    }

    #[test]
    fn every_endpoint_is_found_by_its_address() {
        for endpoint in (0..=5).map(Endpoint) {
            let frame = frame_to(of_endpoint(7, endpoint, 5).octets());
            assert_eq!(destination(&frame, 7, 5), Some(endpoint));
        }
    }

    #[test]
    fn each_later_address_of_a_node_leads_to_it() {
        for (nodes, count) in [(5, 10), (25, 10), (26, 1)] {
            for node in (0..nodes).map(Endpoint) {
                let found =
                    of_node(7, node, nodes).map(|it| destination(&frame_to(it.octets()), 7, nodes));
                assert_eq!(found.collect::<Vec<_>>(), vec![Some(node); count]);
            }
        }
    }

    #[test]
    fn other_destinations_are_not_of_the_cluster() {
        for address in
            [[10, 8, 0, 1], [10, 7, 0, 6], [10, 7, 0, 0], [10, 7, 0, 255], [224, 0, 0, 1]]
        {
            assert_eq!(destination(&frame_to(address), 7, 5), None, "{address:?}");
        }
        assert_eq!(destination(&[0; 20], 7, 5), None);
    }

    #[test]
    fn runs_share_no_port_and_stay_below_outgoing_connections() {
        let first: Vec<u16> = (0..5_000).map(|run| Ports::of_run(run).first).collect();
        assert!(first.windows(2).all(|pair| pair[0] + Place::PORTS == pair[1]));
        assert!(first.last().is_some_and(|last| last + Place::PORTS < 32_768));
    }
}
