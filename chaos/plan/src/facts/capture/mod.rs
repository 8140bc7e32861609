//! The IP packets between the nodes of a real cluster: the start of each, and whether it arrived.
//!
//! A capture is for people, and no check reads it. A backend [attaches](Capture::add_to) it to an execution, and the
//! report of a saved run [takes](Capture::take) it out again. The first step hides the known secrets, and the second
//! those that look like one. The traffic of clients is not captured, because the history has it.

mod payload;
pub(super) mod redaction;
pub mod stored;
mod streams;
#[cfg(test)]
mod tests;

use crate::facts::{Payload, Recorded};
use crate::faults::{http, links, reset};
use chaos_node::{Nanos, NodeId, Target};
use chaos_property::{
    Drop, Execution, FaultRecord, MessageRecord, Messages, Outage, OutageKind, Timeline,
};
use payload::Transport;
use rustc_hash::FxHashSet;
use serde::{Deserialize, Serialize};
use stored::RETRANSMITTED;

/// The bytes that are kept of a packet. `struct chaos_packet` in `backend/kernel/chaos.h` has as many.
pub const SNAP_LENGTH: usize = 576;
/// The memory of one capture.
const MOST_BYTES: usize = 8 << 20;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Packet {
    pub sent: Nanos,
    pub from: NodeId,
    pub to: NodeId,
    /// Twice if it was duplicated, never if it was dropped.
    pub arrived: Vec<Nanos>,
    /// Whether a fault sent it in the name of `from`.
    pub is_forged: bool,
    /// That of the whole packet.
    pub length: usize,
    /// From the IP header on.
    #[serde(with = "latin1")]
    pub bytes: Vec<u8>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capture {
    /// In the order in which they were sent.
    pub packets: Vec<Packet>,
    /// How many were sent after it was full.
    pub left_out: u64,
    size: usize,
}

impl Capture {
    pub fn push(&mut self, packet: Packet) {
        if self.size >= MOST_BYTES {
            self.left_out += 1;
            return;
        }
        self.size += size_of::<Packet>() + packet.bytes.len();
        self.packets.push(packet);
    }

    /// Adds the capture of a second switch, which has carried some of the packets that this one dropped.
    pub fn merge(&mut self, other: Capture) {
        let carried: FxHashSet<_> = other.packets.iter().map(|it| &it.bytes).collect();
        self.packets.retain(|it| !it.arrived.is_empty() || !carried.contains(&it.bytes));
        let ends = [&*self, &other].into_iter().filter(|it| it.left_out > 0);
        let end = ends.filter_map(|it| Some(it.packets.last()?.sent)).min().unwrap_or(Nanos::MAX);
        self.packets.extend(other.packets);
        self.packets.retain(|it| it.sent <= end);
        self.packets.sort_by_key(|it| it.sent);
        self.left_out = self.left_out.max(other.left_out);
    }

    /// `epoch` is the start of the run, by the clock of the packets.
    pub fn add_to(mut self, execution: &mut Recorded, epoch: Nanos, secrets: &[String]) {
        self.packets.retain(|it| it.sent.saturating_sub(epoch) <= execution.phases.end);
        for packet in &mut self.packets {
            for time in packet.arrived.iter_mut().chain([&mut packet.sent]) {
                *time = time.saturating_sub(epoch);
            }
        }
        redaction::hide_known_in_streams(&mut self.packets, secrets);
        if !self.packets.is_empty() {
            execution.attach(NodeId(1), Payload::Capture(self));
        }
    }

    pub fn is_in(execution: &Recorded) -> bool {
        execution.facts.entries.iter().any(|(_, payload)| matches!(payload, Payload::Capture(_)))
    }

    /// Removes the capture from an execution.
    pub fn take(execution: &mut Recorded) -> Option<Capture> {
        let entries = &mut execution.facts.entries;
        let mut captures =
            entries.extract_if(.., |(_, payload)| matches!(payload, Payload::Capture(_)));
        let (_, Payload::Capture(mut capture)) = captures.next()? else { return None };
        redaction::hide_likely(&mut capture.packets);
        Some(capture)
    }

    /// The packets as the timeline shows them, without mere acknowledgements. A Rust `target` describes its own messages.
    pub fn messages(&self, execution: &Execution, target: Option<&dyn Target>) -> Messages {
        let (outages, mut seen) = (Timeline::of(execution).outages, FxHashSet::default());
        let mut sent = Vec::new();
        for packet in &self.packets {
            let transport = Transport::of(&packet.bytes);
            let size = packet.length.saturating_sub(transport.start);
            let Some(text) = transport.describe(&packet.bytes, size) else { continue };
            let frames =
                target.and_then(|target| payload::frames(&packet.bytes[transport.start..], target));
            let is_new = |position| seen.insert((packet.from, packet.to, position));
            let remark = match packet.is_forged {
                true => " (injected by a fault)",
                false if size > 0 && !transport.position.is_none_or(is_new) => RETRANSMITTED,
                false => "",
            };
            sent.extend(frames.unwrap_or_else(|| vec![text]).into_iter().map(|text| {
                MessageRecord {
                    time: packet.sent,
                    from: packet.from,
                    to: packet.to,
                    size: size as u64,
                    arrived: packet.arrived.clone(),
                    dropped: packet.dropped(&execution.faults),
                    overtaken: false,
                    unheard: outages.iter().any(|outage| packet.arrives_in(outage)),
                    text: Some(text + remark),
                    carries: Vec::new(),
                }
            }));
        }
        Messages { sent, left_out: self.left_out }
    }
}

impl Packet {
    /// A switch records no reason. It is taken to be a fault that cut the link then, or else the only one that
    /// could drop a packet of these nodes.
    pub fn dropped(&self, faults: &[FaultRecord]) -> Option<Drop> {
        const LOSSY: [&str; 3] = [links::KIND.name, reset::KIND.name, http::KIND.name];
        if !self.arrived.is_empty() {
            return None;
        }
        let active = faults.iter().filter(|fault| {
            fault.applied.is_some_and(|at| at <= self.sent)
                && fault.ended.is_none_or(|at| at >= self.sent)
        });
        let cut = active.clone().find(|fault| fault.cut.contains(&(self.from, self.to)));
        let mut lossy = active.filter(|fault| {
            LOSSY.contains(&&*fault.kind)
                && [self.from, self.to].iter().any(|it| fault.victims.contains(it))
        });
        Some(match (cut, lossy.next(), lossy.next()) {
            (Some(fault), ..) | (None, Some(fault), None) => Drop::Fault(fault.index),
            _ => Drop::Loss,
        })
    }

    fn arrives_in(&self, outage: &Outage) -> bool {
        let during = outage.from..outage.to.unwrap_or(Nanos::MAX);
        outage.node == self.to
            && outage.kind != OutageKind::Paused
            && self.arrived.first().is_some_and(|at| during.contains(at))
    }

    fn payload(&self) -> &[u8] {
        &self.bytes[Transport::of(&self.bytes).start..]
    }

    fn payload_mut(&mut self) -> &mut [u8] {
        let start = Transport::of(&self.bytes).start;
        &mut self.bytes[start..]
    }
}

/// A character for each byte. Each run in real time writes its packets, and a list of numbers takes longer.
mod latin1 {
    use serde::{Deserialize, Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(bytes: &[u8], to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&bytes.iter().copied().map(char::from).collect::<String>())
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<u8>, D::Error> {
        Ok(String::deserialize(from)?.chars().map(|c| c as u8).collect())
    }
}
