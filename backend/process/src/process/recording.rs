//! Captures the packets that the tester's own switch carries between nodes.

use super::Arena;
use super::addresses::{ETHERNET, VNET_HEADER};
use super::middlebox::{Delivery, Link, is_unchanged};
use crate::container::Manifest;
use chaos_core::facts::Recorded;
use chaos_core::facts::capture::{Capture, Packet, SNAP_LENGTH};
use chaos_core::network::Endpoint;
use chaos_core::secret_names::in_variable;
use chaos_node::{Nanos, NodeId};
use serde::{Deserialize, Serialize};

/// The capture of a finished run. It still has its secrets, and the times of the machine's clock.
#[derive(Default, Serialize, Deserialize)]
pub struct Recording {
    capture: Capture,
    epoch: Nanos,
    secrets: Vec<String>,
}

impl Recording {
    /// Services also send each other the passwords of their configuration.
    pub(super) fn new(
        arena: &Arena,
        mut secrets: Vec<String>,
        manifest: Option<&Manifest>,
    ) -> Recording {
        for (name, value) in
            manifest.iter().flat_map(|it| it.containers.values()).flat_map(|it| &it.env)
        {
            secrets.extend(in_variable(name, value).into_iter().map(str::to_owned));
        }
        secrets.sort();
        secrets.dedup();
        Recording { capture: arena.take_capture(), epoch: arena.epoch(), secrets }
    }

    /// Adds what the kernel of an exact run has captured. It drops the packets that it leaves to the tester.
    pub fn with_offloaded(self, mut capture: Capture) -> Recording {
        capture.merge(self.capture);
        Recording { capture, ..self }
    }

    /// This takes too long for the thread that drives clusters.
    pub fn add_to(self, execution: &mut Recorded) {
        self.capture.add_to(execution, self.epoch, &self.secrets);
    }
}

/// A frame as it enters the switch.
pub(super) struct Sent<'a> {
    pub(super) link: Link,
    pub(super) time: Nanos,
    pub(super) frame: &'a [u8],
}

impl Sent<'_> {
    pub(super) fn packet(&self, arrived: Vec<Nanos>) -> Packet {
        let packet = self.frame.get(VNET_HEADER + ETHERNET..).unwrap_or_default();
        let [from, to] = [self.link.0, self.link.1].map(|Endpoint(index)| NodeId(index + 1));
        let bytes = packet[..packet.len().min(SNAP_LENGTH)].to_vec();
        Packet { sent: self.time, from, to, arrived, is_forged: false, length: packet.len(), bytes }
    }

    /// Records what the middlebox made of it. A split segment counts as one, or its secrets would not be found.
    pub(super) fn record(&self, deliveries: &[Delivery], capture: &mut Capture) {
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
