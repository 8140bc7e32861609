//! The wires of one cluster: a network namespace for each node, each linked to the switch's.

use crate::namespaces::Netns;
use chaos_backend_switch::addresses::{Fixed, LocalPorts, MOST_NODES, of_endpoint, programs};
use chaos_backend_switch::devices::{NODE_MAC, device};
use chaos_backend_switch::loopback::Loopback;
use chaos_backend_switch::rtnl::{Change, End, FIRST_DEVICE, LOOPBACK, Route, Rtnl};
use chaos_backend_sys::packet::PacketSocket;
use chaos_network::Endpoint;
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::AsFd;
use std::sync::Arc;

/// The wires of one cluster. When this is dropped, the kernel removes all its devices.
#[derive(Debug)]
pub(crate) struct Wires {
    /// The namespace of each node, n1 first.
    pub(crate) nodes: Vec<Arc<Netns>>,
    /// Receives and sends the frames of all links.
    pub(crate) tap: PacketSocket,
    /// If the cluster shares its localhost: the namespace of its client programs, and all loopback devices.
    pub(crate) programs: Option<Arc<Netns>>,
    pub(crate) loopbacks: Vec<Loopback>,
}

const SWITCH_MAC: [u8; 6] = [0x02, 0, 0, 0, 0, 0x02];
const MTU: u32 = 1_500;
/// Whatever fits a loopback device must fit the wire that continues it.
const LOOPBACK_MTU: u32 = 65_535;
const PREFIX: u8 = 24;
const NODE_DEVICE: u32 = FIRST_DEVICE;

/// The device of an endpoint in its own namespace. The clients of all slots share theirs.
pub(crate) fn own_device(slot: u8, endpoint: Endpoint, nodes: u16) -> u32 {
    if endpoint.0 == nodes { FIRST_DEVICE + u32::from(slot) } else { NODE_DEVICE }
}

/// Makes the wires of a cluster, on the [`NamespaceThread`](crate::namespaces::NamespaceThread).
/// The thread ends up in `home`, the namespace of the clients. Also returns the socket that configures the switch's namespace.
pub(crate) fn lay(
    slot: u8,
    nodes: u16,
    fixed: &Fixed,
    local: &LocalPorts,
    home: &Netns,
) -> io::Result<(Wires, Rtnl<'static>)> {
    assert!(nodes <= MOST_NODES, "the address plan has no room for {nodes} nodes");
    let laid = lay_nodes(slot, nodes, fixed, local);
    home.enter()?;
    let (wires, mut switch) = laid?;
    lay_clients(slot, nodes, &switch.namespace)?;
    (0..=nodes).for_each(|i| switch.rtnl.up(device(Endpoint(i))));
    if wires.programs.is_some() {
        switch.rtnl.up(device(programs(nodes)));
    }
    switch.rtnl.commit()?;
    Ok((wires, switch.rtnl))
}

/// Removes the clients' wire of a slot, so that it can be laid again. The thread must be in their namespace.
pub(crate) fn remove_clients(slot: u8) -> io::Result<()> {
    let mut rtnl = Rtnl::open()?;
    rtnl.delete(FIRST_DEVICE + u32::from(slot));
    rtnl.commit()
}

/// The namespace with the other ends of all wires.
struct SwitchSide {
    namespace: Netns,
    rtnl: Rtnl<'static>,
}

fn lay_nodes(
    slot: u8,
    nodes: u16,
    fixed: &Fixed,
    local: &LocalPorts,
) -> io::Result<(Wires, SwitchSide)> {
    let namespace = Netns::create()?;
    let tap = PacketSocket::open()?;
    let switch = SwitchSide { namespace, rtnl: Rtnl::open()? };
    let (shares_localhost, mut loopbacks) = (!local.is_empty(), Vec::new());
    let mut lay = |end| -> io::Result<_> {
        let namespace = lay_node(slot, nodes, end, fixed, shares_localhost, &switch.namespace)?;
        if shares_localhost {
            loopbacks.push(Loopback::open(end, local)?);
        }
        Ok(Arc::new(namespace))
    };
    // All clusters share the network of the clients, so its localhost cannot lead to one of them.
    let programs = shares_localhost.then(|| lay(programs(nodes))).transpose()?;
    if programs.is_some() {
        crate::namespaces::retransmit_after_close();
    }
    let nodes = (0..nodes).map(Endpoint).map(lay).collect::<io::Result<_>>()?;
    Ok((Wires { nodes, tap, programs, loopbacks }, switch))
}

fn lay_clients(slot: u8, nodes: u16, switch: &Netns) -> io::Result<()> {
    let clients = Endpoint(nodes);
    let here = End { name: format!("c{slot}"), ..node_end(own_device(slot, clients, nodes)) };
    let mut rtnl = Rtnl::open()?;
    rtnl.veth(&here, &switch_end(clients), switch.as_fd());
    rtnl.address(Change::Add, here.index, of_endpoint(slot, clients, nodes), PREFIX);
    rtnl.commit()
}

fn lay_node(
    slot: u8,
    nodes: u16,
    node: Endpoint,
    fixed: &Fixed,
    shares_localhost: bool,
    switch: &Netns,
) -> io::Result<Netns> {
    let namespace = Netns::create()?;
    let mut rtnl = Rtnl::open()?;
    rtnl.up(LOOPBACK);
    let mtu = if shares_localhost { LOOPBACK_MTU } else { MTU };
    rtnl.veth(
        &End { mtu, ..node_end(NODE_DEVICE) },
        &End { mtu, ..switch_end(node) },
        switch.as_fd(),
    );
    if shares_localhost {
        rtnl.carry_localhost(NODE_DEVICE);
    }
    add_addresses(&mut rtnl, node, of_endpoint(slot, node, nodes), fixed);
    rtnl.commit()?;
    Ok(namespace)
}

fn add_addresses(rtnl: &mut Rtnl<'_>, node: Endpoint, usual: Ipv4Addr, fixed: &Fixed) {
    let (own, others): (Fixed, _) = fixed.iter().partition(|it| Endpoint::of(it.0) == node);
    own.iter().for_each(|(_, address)| rtnl.address(Change::Add, NODE_DEVICE, *address, 32));
    rtnl.address(Change::Add, NODE_DEVICE, usual, PREFIX);
    let from = own.first().map_or(usual, |(_, address)| *address);
    for (_, to) in others {
        rtnl.route(Change::Add, Route::Direct { device: NODE_DEVICE, to, from });
    }
}

/// Replaces the address of a node that has no fixed one. It loses its default route.
pub(crate) fn replace_address(
    rtnl: &mut Rtnl<'_>,
    node: Endpoint,
    [old, new]: [Ipv4Addr; 2],
    fixed: &Fixed,
) {
    rtnl.address(Change::Delete, NODE_DEVICE, old, PREFIX);
    add_addresses(rtnl, node, new, fixed);
}

fn node_end(index: u32) -> End {
    End { name: "eth0".to_owned(), index, mac: NODE_MAC, mtu: MTU }
}

fn switch_end(endpoint: Endpoint) -> End {
    End { name: format!("e{}", endpoint.0), index: device(endpoint), mac: SWITCH_MAC, mtu: MTU }
}
