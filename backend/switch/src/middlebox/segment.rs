//! Reads TCP segments in frames, cuts them, and forges new ones.

use crate::addresses::{ETHERNET, VNET_HEADER};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::ops::Range;

/// Where the IP header begins in a frame.
pub(super) const IP: usize = VNET_HEADER + ETHERNET;

pub(super) const TCP: u8 = 6;
pub(super) const UDP: u8 = 17;

pub(super) const FIN: u8 = 1;
pub(super) const SYN: u8 = 2;
pub(super) const RST: u8 = 4;
pub(super) const ACK: u8 = 16;

/// A whole IPv4 packet of TCP or UDP.
#[derive(Clone, Copy, Debug)]
pub(super) struct Packet {
    pub(super) protocol: u8,
    pub(super) from: SocketAddrV4,
    pub(super) to: SocketAddrV4,
    /// Where the header of its protocol begins in the frame.
    start: usize,
}

impl Packet {
    pub(super) fn parse(frame: &[u8]) -> Option<Packet> {
        let ip: &[u8; 20] = frame.get(IP..)?.first_chunk()?;
        let (start, protocol) = (IP + usize::from(ip[0] & 15) * 4, ip[9]);
        let ports: &[u8; 8] = frame.get(start..)?.first_chunk()?;
        let is_fragment = ip[6] & 0x3f != 0 || ip[7] != 0;
        let end = |address: usize, port: usize| {
            let address = Ipv4Addr::from_bits(number(&ip[address..]));
            SocketAddrV4::new(address, u16::from_be_bytes([ports[port], ports[port + 1]]))
        };
        let is_known = ip[0] >> 4 == 4 && start >= IP + 20 && [TCP, UDP].contains(&protocol);
        (is_known && !is_fragment).then(|| Packet {
            protocol,
            from: end(12, 0),
            to: end(16, 2),
            start,
        })
    }

    /// Writes its addresses and the frame's length into its frame. The offload header then says that the rest of the
    /// checksum is left to the device, so the receiver does not verify it.
    pub(super) fn rewrite(self, frame: &mut [u8]) {
        const NEEDS_CHECKSUM: u8 = 1;
        let length = (frame.len() - IP) as u16;
        frame[IP + 2..IP + 4].copy_from_slice(&length.to_be_bytes());
        frame[IP + 10..IP + 20].copy_from_slice(
            &[&[0, 0][..], &self.from.ip().octets(), &self.to.ip().octets()].concat(),
        );
        let sum = checksum(&frame[IP..self.start]);
        frame[IP + 10..IP + 12].copy_from_slice(&sum);
        let (start, offset) =
            ((self.start - VNET_HEADER) as u16, if self.protocol == TCP { 16_u16 } else { 6 });
        frame[0] = NEEDS_CHECKSUM;
        // The length of the headers is only a hint, but must not exceed the frame.
        frame[2..4].fill(0);
        frame[6..10].copy_from_slice(&[start.to_ne_bytes(), offset.to_ne_bytes()].concat());
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Segment<'a> {
    frame: &'a [u8],
    pub(super) packet: Packet,
    pub(super) sequence: u32,
    pub(super) acknowledged: u32,
    pub(super) flags: u8,
    pub(super) data: &'a [u8],
}

impl<'a> Segment<'a> {
    pub(super) fn parse(frame: &'a [u8]) -> Option<Segment<'a>> {
        let packet = Packet::parse(frame).filter(|it| it.protocol == TCP)?;
        let tcp: &[u8; 20] = frame[packet.start..].first_chunk()?;
        let data = frame.get(packet.start + usize::from(tcp[12] >> 4).max(5) * 4..)?;
        Some(Segment {
            frame,
            packet,
            sequence: number(&tcp[4..]),
            acknowledged: number(&tcp[8..]),
            flags: tcp[13],
            data,
        })
    }

    /// Whether it has data of an open connection.
    pub(super) fn has_data(&self) -> bool {
        !self.data.is_empty() && self.flags & (SYN | RST) == 0
    }

    /// The sequence number of the next segment.
    pub(super) fn end(&self) -> u32 {
        self.sequence.wrapping_add(self.data.len() as u32 + (self.flags & (SYN | FIN)).count_ones())
    }

    /// The frame with only these bytes of its data.
    pub(super) fn piece(&self, bytes: Range<usize>) -> Vec<u8> {
        let headers = &self.frame[..self.frame.len() - self.data.len()];
        let (mut frame, tcp) = ([headers, &self.data[bytes.clone()]].concat(), self.packet.start);
        frame[tcp + 4..tcp + 8]
            .copy_from_slice(&self.sequence.wrapping_add(bytes.start as u32).to_be_bytes());
        if bytes.end < self.data.len() {
            frame[tcp + 13] &= !FIN;
        }
        // A piece that fits one segment needs no segmentation offload.
        if bytes.len() <= usize::from(u16::from_ne_bytes([frame[4], frame[5]])) {
            frame[..VNET_HEADER].fill(0);
        }
        self.packet.rewrite(&mut frame);
        frame
    }

    /// The frame with only so many bytes of its data, and a FIN.
    pub(super) fn closing(&self, length: usize) -> Vec<u8> {
        let mut frame = self.piece(0..length);
        frame[self.packet.start + 13] |= FIN;
        frame
    }

    /// A segment for its receiver, in its place.
    pub(super) fn replacement(&self, flags: u8, data: &[u8]) -> Vec<u8> {
        self.forge(
            [self.packet.from, self.packet.to],
            [self.sequence, self.acknowledged],
            flags,
            data,
        )
    }

    /// A segment for its sender that acknowledges it.
    pub(super) fn reply(&self, sequence: u32, flags: u8, data: &[u8]) -> Vec<u8> {
        self.forge([self.packet.to, self.packet.from], [sequence, self.end()], flags, data)
    }

    /// All ends have the same hardware address.
    fn forge(
        &self,
        [from, to]: [SocketAddrV4; 2],
        numbers: [u32; 2],
        flags: u8,
        data: &[u8],
    ) -> Vec<u8> {
        let ip = [0x45, 0, 0, 0, 0, 0, 0, 0, 64, TCP, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
        let (ports, numbers) =
            ([from.port(), to.port()].map(u16::to_be_bytes), numbers.map(u32::to_be_bytes));
        let rest = [5 << 4, flags, 0xff, 0xff, 0, 0, 0, 0];
        let (ethernet, tcp) = (
            &self.frame[VNET_HEADER..IP],
            [ports.as_flattened(), numbers.as_flattened(), &rest].concat(),
        );
        let mut frame = [&[0; VNET_HEADER], ethernet, &ip, &tcp, data].concat();
        Packet { protocol: TCP, from, to, start: IP + ip.len() }.rewrite(&mut frame);
        frame
    }
}

pub fn is_ipv6(frame: &[u8]) -> bool {
    frame.get(IP).is_some_and(|byte| byte >> 4 == 6)
}

/// The protocol and the destination of a datagram or of a connection's first segment, in IPv4 or IPv6.
pub(super) fn contacted(frame: &[u8]) -> Option<(u8, SocketAddr)> {
    let (protocol, to, start) = if is_ipv6(frame) {
        // With both ports
        let ip: &[u8; 44] = frame[IP..].first_chunk()?;
        let address: [u8; 16] = *ip[24..].first_chunk()?;
        (ip[6], SocketAddr::from((address, u16::from_be_bytes([ip[42], ip[43]]))), IP + 40)
    } else {
        let packet = Packet::parse(frame)?;
        (packet.protocol, packet.to.into(), packet.start)
    };
    let opens = protocol == UDP || (protocol == TCP && frame.get(start + 13)? & (SYN | ACK) == SYN);
    opens.then_some((protocol, to))
}

fn number(bytes: &[u8]) -> u32 {
    u32::from_be_bytes(*bytes.first_chunk().expect("headers have their full length"))
}

/// RFC 1071, for a few whole words.
fn checksum(bytes: &[u8]) -> [u8; 2] {
    let sum: u32 =
        bytes.as_chunks().0.iter().map(|word| u32::from(u16::from_be_bytes(*word))).sum();
    let folded = (sum & 0xffff) + (sum >> 16);
    (!(folded + (folded >> 16)) as u16).to_be_bytes()
}

/// A segment between these ports of 10.0.0.x, whose last bytes are those of the ports.
#[cfg(test)]
pub(super) fn frame(ports: [u16; 2], numbers: [u32; 2], flags: u8, data: &[u8]) -> Vec<u8> {
    let ends = ports.map(|port| SocketAddrV4::new(Ipv4Addr::new(10, 0, 0, port as u8), port));
    let packet = Packet { protocol: TCP, from: ends[0], to: ends[1], start: 0 };
    Segment { frame: &[0; IP], packet, sequence: 0, acknowledged: 0, flags, data }
        .forge(ends, numbers, flags, data)
}

#[cfg(test)]
mod tests {
    use super::{ACK, FIN, IP, Packet, Segment, checksum, frame};
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn two_pieces_are_the_whole(numbers: [u32; 2], data in vec(any::<u8>(), 2..99), cut: prop::sample::Index) {
            let (whole, cut) = (frame([1, 2], numbers, ACK | FIN, &data), 1 + cut.index(data.len() - 1));
            let whole = Segment::parse(&whole).unwrap();
            let frames = [whole.piece(0..cut), whole.piece(cut..data.len())];
            let [first, second] = frames.each_ref().map(|it| Segment::parse(it).unwrap());
            prop_assert_eq!([first.data, second.data].concat(), data);
            prop_assert_eq!([first.sequence, first.end(), second.end()], [numbers[0], second.sequence, whole.end()]);
            prop_assert_eq!([first.flags, second.flags], [ACK, ACK | FIN]);
            prop_assert_eq!(checksum(&frames[0][IP..IP + 20]), [0, 0]);
        }

        #[test]
        fn a_damaged_frame_is_refused_or_stays_whole(damage in vec((0..IP + 44, any::<u8>()), 0..4), length in 0..IP + 44) {
            let mut bytes = frame([1, 2], [3, 4], ACK, b"data");
            for (at, byte) in damage {
                bytes[at] = byte;
            }
            bytes.truncate(length);
            if let Some(segment) = Segment::parse(&bytes) {
                let copy = segment.piece(0..segment.data.len());
                prop_assert_eq!(Segment::parse(&copy).unwrap().data, segment.data);
            }
            if let Some(packet) = Packet::parse(&bytes) {
                packet.rewrite(&mut bytes);
                prop_assert_eq!(Packet::parse(&bytes).unwrap().to, packet.to);
            }
        }
    }
}
