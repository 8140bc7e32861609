//! Keeps a recreated container reachable for clients at its first address, as Docker does with a published port.

use super::segment::Packet;
use crate::addresses::is_of_clients;
use chaos_network::Endpoint;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};

#[derive(Debug, Default)]
pub(super) struct Nat {
    /// The first and the present address of each node that has moved.
    pub(super) moved: BTreeMap<Endpoint, [Ipv4Addr; 2]>,
    /// The protocols and ends of translated connections. A client that has learned the new address may use that too.
    connections: BTreeSet<(u8, SocketAddrV4, SocketAddrV4)>,
}

impl Nat {
    pub(super) fn translate(&mut self, frame: &mut [u8]) {
        let Some(mut packet) = Packet::parse(frame) else { return };
        let find =
            |is_it: &dyn Fn(&[Ipv4Addr; 2]) -> bool| self.moved.values().copied().find(is_it);
        if is_of_clients(*packet.from.ip()) {
            let Some([first, present]) = find(&|both| both.contains(packet.to.ip())) else {
                return;
            };
            let uses_first = *packet.to.ip() == first;
            packet.to.set_ip(present);
            let connection = (packet.protocol, packet.from, packet.to);
            _ = if uses_first {
                self.connections.insert(connection)
            } else {
                self.connections.remove(&connection)
            };
        } else if self.connections.contains(&(packet.protocol, packet.to, packet.from)) {
            let Some([first, _]) = find(&|both| both[1] == *packet.from.ip()) else { return };
            packet.from.set_ip(first);
        } else {
            return;
        }
        packet.rewrite(frame);
    }
}

#[cfg(test)]
mod tests {
    use super::super::segment::{ACK, frame};
    use super::{Endpoint, Ipv4Addr, Nat, Packet};

    #[test]
    fn a_client_hears_from_the_address_that_it_used() {
        let mut nat = Nat::default();
        nat.moved.insert(Endpoint(0), [1, 26].map(|last| Ipv4Addr::new(10, 0, 0, last)));
        let mut translated = |[from, to]: [u8; 2]| {
            let mut bytes = frame([0, 0], [0, 0], ACK, b"");
            let mut packet = Packet::parse(&bytes).unwrap();
            packet.from.set_ip([10, 0, 0, from].into());
            packet.to.set_ip([10, 0, 0, to].into());
            packet.rewrite(&mut bytes);
            nat.translate(&mut bytes);
            Packet::parse(&bytes)
                .map(|it| [it.from, it.to].map(|end| end.ip().octets()[3]))
                .unwrap()
        };
        assert_eq!([translated([254, 1]), translated([26, 254])], [[254, 26], [1, 254]]);
        assert_eq!([translated([254, 26]), translated([26, 254])], [[254, 26], [26, 254]]);
        assert_eq!(translated([2, 1]), [2, 1], "other nodes must look it up");
    }
}
