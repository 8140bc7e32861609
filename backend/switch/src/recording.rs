//! Captures the packets that the switch carries between nodes.

use crate::addresses::{ETHERNET, VNET_HEADER};
use crate::middlebox::{Delivery, Link, is_unchanged};
use chaos_network::Endpoint;
use chaos_node::{Nanos, NodeId};
use chaos_plan::facts::capture::{Capture, Packet, SNAP_LENGTH};

/// A frame as it enters the switch.
pub struct Sent<'a> {
    pub link: Link,
    pub time: Nanos,
    pub frame: &'a [u8],
}

impl Sent<'_> {
    pub fn packet(&self, arrived: Vec<Nanos>) -> Packet {
        let packet = self.frame.get(VNET_HEADER + ETHERNET..).unwrap_or_default();
        let [from, to] = [self.link.0, self.link.1].map(|Endpoint(index)| NodeId(index + 1));
        let bytes = packet[..packet.len().min(SNAP_LENGTH)].to_vec();
        Packet { sent: self.time, from, to, arrived, is_forged: false, length: packet.len(), bytes }
    }

    /// Records what the middlebox made of it. A split segment counts as one, or its secrets would not be found.
    pub fn record(&self, deliveries: &[Delivery], capture: &mut Capture) {
        let (from, to) = self.link;
        if is_unchanged(self.frame, to, deliveries) {
            return capture.push(self.packet(Vec::from_iter(deliveries.last().map(|it| it.at))));
        }
        capture.push(self.packet(Vec::new()));
        for Delivery { to: end, at, frame } in deliveries {
            let link = if *end == to { (from, to) } else { (to, from) };
            let forged = Sent { link, time: self.time, frame };
            capture.push(Packet { is_forged: true, ..forged.packet(vec![*at]) });
        }
    }
}
