//! Forges the frames that reset a TCP connection. `backend/kernel/switch.c` does the same in exact runs.
//!
//! An end accepts an RST only with the next sequence number that it expects (RFC 5961). If that is wrong because other
//! segments are under way, it sends an ACK, to which the other end responds with the right RST.

use super::addresses::{ETHERNET, VNET_HEADER};

const TCP: u8 = 6;
const SYN: u8 = 2;
const RST: u8 = 4;

/// The RSTs for the receiver and for the sender of a frame, if that is a TCP segment with data.
pub(super) fn both_ends(frame: &[u8]) -> Option<[Vec<u8>; 2]> {
    let (ethernet, packet) = frame.get(VNET_HEADER..)?.split_at_checked(ETHERNET)?;
    let ip: &[u8; 20] = packet.first_chunk()?;
    let segment = packet.get(usize::from(ip[0] & 15) * 4..)?;
    let tcp: &[u8; 20] = segment.first_chunk()?;
    let is_fragment = ip[6] & 0x3f != 0 || ip[7] != 0;
    let has_data = segment.len() > usize::from(tcp[12] >> 4) * 4;
    if ip[0] >> 4 != 4 || ip[9] != TCP || is_fragment || !has_data || tcp[13] & (SYN | RST) != 0 {
        return None;
    }
    let (sender, receiver) = ([&ip[12..16], &tcp[0..2]], [&ip[16..20], &tcp[2..4]]);
    Some([
        rst(ethernet, sender, receiver, &tcp[4..8]),
        rst(ethernet, receiver, sender, &tcp[8..12]),
    ])
}

/// Each end is an address and a port. All have the same hardware address.
fn rst(ethernet: &[u8], from: [&[u8]; 2], to: [&[u8]; 2], sequence: &[u8]) -> Vec<u8> {
    let mut ip = [&[0x45, 0, 0, 40, 0, 0, 0, 0, 64, TCP, 0, 0], from[0], to[0]].concat();
    let mut tcp = [from[1], to[1], sequence, &[0, 0, 0, 0, 5 << 4, RST], &[0; 6]].concat();
    let sums = [checksum(&ip), checksum(&[from[0], to[0], &[0, TCP, 0, 20], &tcp].concat())];
    ip[10..12].copy_from_slice(&sums[0]);
    tcp[16..18].copy_from_slice(&sums[1]);
    [&[0; VNET_HEADER], ethernet, &ip, &tcp].concat()
}

/// RFC 1071, for a few whole words.
fn checksum(bytes: &[u8]) -> [u8; 2] {
    let sum: u32 =
        bytes.as_chunks().0.iter().map(|word| u32::from(u16::from_be_bytes(*word))).sum();
    let folded = (sum & 0xffff) + (sum >> 16);
    (!(folded + (folded >> 16)) as u16).to_be_bytes()
}

#[cfg(test)]
mod tests {
    use super::{ETHERNET, VNET_HEADER, both_ends, checksum, rst};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    const IP: usize = VNET_HEADER + ETHERNET;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn only_a_segment_with_data_resets(ends: [u8; 12], numbers: [u8; 8], length in 0..IP + 44) {
            let (from, to) = ([&ends[..4], &ends[4..6]], [&ends[6..10], &ends[10..]]);
            let mut frame = rst(&[7; ETHERNET], from, to, &numbers[..4]);
            frame[IP + 28..IP + 32].copy_from_slice(&numbers[4..]);
            frame[IP + 33] = 0x18;
            frame.resize(length, 1);
            let expected = [rst(&[7; ETHERNET], from, to, &numbers[..4]), rst(&[7; ETHERNET], to, from, &numbers[4..])];
            prop_assert_eq!(checksum(&expected[0][IP..IP + 20]), [0, 0]);
            prop_assert_eq!(both_ends(&frame), (length > IP + 40).then_some(expected));
        }
    }
}
