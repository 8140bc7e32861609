//! Translates the addresses of a cluster that [shares its localhost](crate::loopback).
//!
//! Inside the switch each frame has the nodes' own addresses, so all faults work as in any cluster. A listed port
//! receives at 127.0.0.1, and whoever sent to 127.0.0.1 gets the response from there.

use super::segment::{Packet, UDP, contacted};
use crate::addresses::{LocalPorts, VNET_HEADER, of_endpoint, owners, programs};
use crate::devices::NODE_MAC;
use chaos_backend_sys::switch::Contact;
use chaos_network::Endpoint;
use chaos_node::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};

const LOCALHOST: Ipv4Addr = Ipv4Addr::LOCALHOST;
/// Linux's first ephemeral port. A datagram for such a port is mostly a response.
const EPHEMERAL: u16 = 32_768;

#[derive(Debug)]
pub struct SharedLocalhost {
    slot: u8,
    nodes: u16,
    owners: BTreeMap<u16, Ipv4Addr>,
    /// The protocol, sender and receiver of each flow that was sent to 127.0.0.1, and not to a node's own address.
    local_flows: BTreeSet<(u8, SocketAddrV4, SocketAddrV4)>,
    /// Who last sent a datagram, by protocol, listed port and the sender's port. Its response may go to 127.0.0.1.
    askers: BTreeMap<(u8, u16, u16), Ipv4Addr>,
    /// The listed ports that another node has contacted at an address that leads there.
    reached: BTreeSet<u16>,
    /// The local addresses that nodes have contacted although they are not shared, by sender and port.
    unshared: BTreeMap<(NodeId, u16), SocketAddr>,
    /// Whether the kernel translates. Only the frames that a fault intercepts come here then, and they leave with the
    /// nodes' own addresses.
    pub is_offloaded: bool,
}

impl SharedLocalhost {
    pub fn new(slot: u8, nodes: u16, ports: &LocalPorts) -> SharedLocalhost {
        let owners = owners(slot, nodes, ports);
        let (askers, local_flows, reached, unshared) = Default::default();
        SharedLocalhost {
            slot,
            nodes,
            owners,
            askers,
            local_flows,
            reached,
            unshared,
            is_offloaded: false,
        }
    }

    /// Records where a node looks for its peers.
    pub fn observe(&mut self, wire: Endpoint, frame: &[u8]) {
        let Some((protocol, to)) = contacted(frame) else { return };
        self.record(Contact { sender: of_endpoint(self.slot, wire, self.nodes), protocol, to });
    }

    pub fn record(&mut self, Contact { sender, protocol, to }: Contact) {
        let mut wires = (0..self.nodes).map(Endpoint);
        let Some(wire) = wires.find(|wire| of_endpoint(self.slot, *wire, self.nodes) == sender)
        else {
            return;
        };
        match self.owners.get(&to.port()) {
            Some(owner) if *owner == sender => {}
            Some(owner) if to.ip() == LOCALHOST || to.ip() == *owner => {
                _ = self.reached.insert(to.port());
            }
            None if protocol == UDP && to.port() >= EPHEMERAL => {}
            _ if to.ip().is_loopback() => {
                _ = self.unshared.insert((NodeId(wire.0 + 1), to.port()), to);
            }
            _ => {}
        }
    }

    /// The contacts that stayed in their node. Many clients try `::1` first, and then reach the port at 127.0.0.1. Among
    /// nodes that reach each other, an unlisted port may be meant to be private.
    pub fn strays(&self) -> Vec<(NodeId, SocketAddr)> {
        let is_stray = |port: u16| {
            self.reached.is_empty()
                || (self.owners.contains_key(&port) && !self.reached.contains(&port))
        };
        let all = self.unshared.iter().map(|((node, _), to)| (*node, *to));
        all.filter(|(_, to)| is_stray(to.port())).collect()
    }

    /// A frame of this wire or its loopback device, with the nodes' own addresses. None if it stays as it is.
    pub fn admit(&mut self, wire: Endpoint, frame: &[u8]) -> Option<Vec<u8>> {
        let (mut packet, own) = (Packet::parse(frame)?, of_endpoint(self.slot, wire, self.nodes));
        packet.from.set_ip(own);
        if *packet.to.ip() == LOCALHOST {
            if packet.protocol == UDP && !self.owners.contains_key(&packet.from.port()) {
                self.askers.insert((UDP, packet.to.port(), packet.from.port()), own);
            }
            let asker = self.askers.get(&(packet.protocol, packet.from.port(), packet.to.port()));
            packet.to.set_ip(
                *self.owners.get(&packet.to.port()).or(asker).filter(|peer| **peer != own)?,
            );
            self.local_flows.insert((packet.protocol, packet.from, packet.to));
        } else {
            self.local_flows.remove(&(packet.protocol, packet.from, packet.to));
        }
        let mut frame = frame.to_vec();
        frame[VNET_HEADER..][..NODE_MAC.len()].copy_from_slice(&NODE_MAC);
        packet.rewrite(&mut frame);
        Some(frame)
    }

    pub(super) fn deliver(&self, end: Endpoint, frame: &mut [u8]) -> Endpoint {
        let Some(mut packet) = Packet::parse(frame) else { return end };
        let Packet { protocol, from, to, .. } = packet;
        let is_listed = |it: SocketAddrV4| self.owners.get(&it.port()) == Some(it.ip());
        let is_local = |from, to| self.local_flows.contains(&(protocol, from, to));
        // Only a listed port can be reached at 127.0.0.1, so any other sender keeps its own address.
        if is_listed(from) && (is_local(from, to) || is_local(to, from)) {
            packet.from.set_ip(LOCALHOST);
            packet.to.set_ip(LOCALHOST);
        } else if is_listed(to) {
            packet.to.set_ip(LOCALHOST);
        }
        if !self.is_offloaded {
            packet.rewrite(frame);
        }
        let programs = programs(self.nodes);
        if *to.ip() == of_endpoint(self.slot, programs, self.nodes) { programs } else { end }
    }
}

#[cfg(test)]
mod tests {
    use super::super::segment::{ACK, frame};
    use super::{Endpoint, Packet, SharedLocalhost, SocketAddrV4};
    use chaos_node::NodeId;

    #[test]
    fn a_sender_hears_from_the_address_that_it_used() {
        let mut localhost = SharedLocalhost::new(0, 2, &[(81, NodeId(1)), (82, NodeId(2))].into());
        for (wire, sent, received) in [
            (0, ["127.0.0.1:5", "127.0.0.1:82"], Some("10.0.0.1:5 127.0.0.1:82")),
            (1, ["127.0.0.1:82", "10.0.0.1:5"], Some("127.0.0.1:82 127.0.0.1:5")),
            (0, ["10.0.0.1:5", "10.0.0.2:82"], Some("10.0.0.1:5 127.0.0.1:82")),
            (1, ["127.0.0.1:82", "10.0.0.1:5"], Some("10.0.0.2:82 10.0.0.1:5")),
            (0, ["127.0.0.1:81", "127.0.0.1:82"], Some("127.0.0.1:81 127.0.0.1:82")),
            (0, ["127.0.0.1:5", "127.0.0.1:81"], None),
            (0, ["127.0.0.1:5", "127.0.0.1:99"], None),
        ] {
            let [from, to] = sent.map(|it| it.parse::<SocketAddrV4>().unwrap());
            let mut bytes = frame([from.port(), to.port()], [0, 0], ACK, b"");
            let mut packet = Packet::parse(&bytes).unwrap();
            (packet.from, packet.to) = (from, to);
            packet.rewrite(&mut bytes);
            let found = localhost.admit(Endpoint(wire), &bytes).map(|mut bytes| {
                localhost.deliver(Endpoint(1 - wire), &mut bytes);
                Packet::parse(&bytes).map(|it| format!("{} {}", it.from, it.to)).unwrap()
            });
            assert_eq!(found.as_deref(), received, "{sent:?}");
        }
    }
}
