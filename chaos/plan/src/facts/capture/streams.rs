//! Reassembles the TCP streams of a capture, so that an edit of a stream reaches each packet that carried its bytes.
//!
//! A stream ends at a gap, such as the part of a long packet that was not captured. Any other packet is a stream by
//! itself. So is a segment that contradicts an earlier one, as a fault may forge it.

use super::Packet;
use super::payload::Transport;
use std::collections::BTreeMap;

/// The payload of a packet, and its place in a stream.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Segment {
    offset: i64,
    packet: usize,
}

/// Lets `change` overwrite each stream.
pub(super) fn edit(packets: &mut [Packet], change: impl Fn(&mut [u8])) {
    // For each direction of a connection, its first sequence number and its segments.
    let mut connections = BTreeMap::new();
    for (index, packet) in packets.iter_mut().enumerate() {
        match Transport::of(&packet.bytes).position {
            _ if packet.payload().is_empty() => {}
            Some(position) => {
                let position = u64::from_be_bytes(position);
                let (ports, sequence) = (position >> u32::BITS, position as u32);
                let (first, segments) = connections
                    .entry((packet.from, packet.to, ports))
                    .or_insert_with(|| (sequence, Vec::new()));
                // Sequence numbers wrap around.
                let offset = sequence.wrapping_sub(*first).cast_signed().into();
                segments.push(Segment { offset, packet: index });
            }
            None => change(packet.payload_mut()),
        }
    }
    for (_, mut segments) in connections.into_values() {
        segments.sort_unstable();
        let mut rest = &segments[..];
        while !rest.is_empty() {
            rest = edit_first_stream(packets, rest, &change);
        }
    }
}

/// The packets that one side of a connection sent before the other sent anything, each with its offset in that turn.
pub(super) fn turns(packets: &[Packet]) -> Vec<Vec<(usize, usize)>> {
    // For each connection, the sender of its last turn, and the sequence numbers and packets of that turn.
    let (mut open, mut turns) = (BTreeMap::new(), Vec::new());
    for (index, packet) in packets.iter().enumerate().filter(|(_, own)| !own.payload().is_empty()) {
        let Some([a, b, c, d, sequence @ ..]) = Transport::of(&packet.bytes).position else {
            continue;
        };
        let (sender, receiver) = ((packet.from, [a, b]), (packet.to, [c, d]));
        let connection = (sender.min(receiver), sender.max(receiver));
        let (last_sender, turn) = open.entry(connection).or_insert((sender, Vec::new()));
        if std::mem::replace(last_sender, sender) != sender {
            turns.push(std::mem::take(turn));
        }
        turn.push((u32::from_be_bytes(sequence), index));
    }
    turns.extend(open.into_values().map(|(_, turn)| turn));
    let with_offsets = |turn: Vec<(u32, usize)>| {
        let sequences = turn.iter().map(|(sequence, _)| *sequence);
        let start = sequences.min_by_key(|own| own.wrapping_sub(turn[0].0).cast_signed());
        let offset = |sequence: u32| sequence.wrapping_sub(start.unwrap_or_default()) as usize;
        turn.iter().map(|&(sequence, packet)| (packet, offset(sequence))).collect()
    };
    turns.into_iter().map(with_offsets).collect()
}

/// Returns the segments after the first gap.
fn edit_first_stream<'a>(
    packets: &mut [Packet],
    mut segments: &'a [Segment],
    change: &impl Fn(&mut [u8]),
) -> &'a [Segment] {
    let (start, mut stream, mut members) = (segments[0].offset, Vec::<u8>::new(), Vec::new());
    while let [Segment { offset, packet }, rest @ ..] = segments
        && let Some(known) = stream.get((offset - start) as usize..)
    {
        let payload = packets[*packet].payload_mut();
        let overlap = payload.len().min(known.len());
        if payload[..overlap] == known[..overlap] {
            stream.extend_from_slice(&payload[overlap..]);
            members.push((*packet, (offset - start) as usize));
        } else {
            change(payload);
        }
        segments = rest;
    }
    change(&mut stream);
    for (packet, offset) in members {
        let payload = packets[packet].payload_mut();
        payload.copy_from_slice(&stream[offset..offset + payload.len()]);
    }
    segments
}
