//! Traffic control that sends the incoming frames of one device out of another: see `tc-u32(8)` and `tc-mirred(8)`.
//!
//! A **redirect** is a numbered `mirred` action, which counts its frames. A `u32` **filter** on a device passes frames to
//! one. The constants are from `linux/pkt_cls.h`, `linux/gen_stats.h` and `linux/tc_act/tc_mirred.h`.

use super::{Change, HEADER, Rtnl, attribute};
use std::io;
use std::net::Ipv4Addr;

const TC_H_INGRESS: u32 = 0xffff_fff1;
const INGRESS_HANDLE: u32 = 0xffff_0000;
/// The handle of the first hash table of `u32`.
const ROOT_TABLE: u32 = 0x8000_0000;
const TCA_U32_SEL: u16 = 5;
const TCA_U32_ACT: u16 = 7;
const TC_U32_TERMINAL: u8 = 1;
const TCA_ACT_TAB: u16 = 1;
const TCA_ACT_INDEX: u16 = 3;
const TCA_ACT_STATS: u16 = 4;
const TCA_STATS_BASIC: u16 = 1;
const TCA_MIRRED_PARMS: u16 = 2;
const TC_ACT_STOLEN: u32 = 4;
const TCA_EGRESS_REDIR: u32 = 1;
/// `struct tcamsg`
const ACTION_HEADER: [u8; 4] = [0; 4];

/// Passes the TCP segments that a device receives for one address to a redirect.
#[derive(Clone, Copy, Debug)]
pub struct Filter {
    pub device: u32,
    /// From 1 to 4095, and unique on its device.
    pub number: u32,
    pub destination: Ipv4Addr,
    pub redirect: u32,
}

impl Rtnl<'_> {
    /// Lets a device have filters.
    pub fn ingress(&mut self, device: u32) {
        let (kind, flags) = Change::Add.of(libc::RTM_NEWQDISC, libc::RTM_DELQDISC);
        self.request(kind, flags, |out| {
            words(out, &[0, device, INGRESS_HANDLE, TC_H_INGRESS, 0]);
            attribute(out, libc::TCA_KIND, |out| out.extend_from_slice(b"ingress\0"));
        });
    }

    /// Adds a redirect to a device. Their numbers start at 1.
    pub fn redirect(&mut self, number: u32, device: u32) {
        let (kind, flags) = Change::Add.of(libc::RTM_NEWACTION, libc::RTM_DELACTION);
        self.request(kind, flags, |out| {
            out.extend_from_slice(&ACTION_HEADER);
            mirred(out, TCA_ACT_TAB, |out| parameters(out, number, device));
        });
    }

    pub fn filter(&mut self, change: Change, filter: Filter) {
        let (kind, flags) = change.of(libc::RTM_NEWTFILTER, libc::RTM_DELTFILTER);
        let priority_and_protocol = 1 << 16 | u32::from((libc::ETH_P_IP as u16).to_be());
        self.request(kind, flags, |out| {
            let handle = ROOT_TABLE | filter.number;
            words(out, &[0, filter.device, handle, INGRESS_HANDLE, priority_and_protocol]);
            attribute(out, libc::TCA_KIND, |out| out.extend_from_slice(b"u32\0"));
            if let Change::Add = change {
                attribute(out, libc::TCA_OPTIONS, |out| {
                    attribute(out, TCA_U32_SEL, |out| tcp_selector(out, filter.destination));
                    // The kernel reads only the number of a redirect that exists.
                    mirred(out, TCA_U32_ACT, |out| parameters(out, filter.redirect, 0));
                });
            }
        });
    }

    /// The number of segments that a redirect has carried. It wraps around.
    pub fn redirected(&mut self, number: u32) -> io::Result<u32> {
        self.request(libc::RTM_GETACTION, 0, |out| {
            out.extend_from_slice(&ACTION_HEADER);
            mirred(out, TCA_ACT_TAB, |out| {
                attribute(out, TCA_ACT_INDEX, |out| words(out, &[number]));
            });
        });
        let mut count = None;
        self.exchange(&mut |datagram| count = count.or_else(|| packets(datagram)))?;
        count.ok_or_else(|| io::Error::other("the kernel reports no counter of a redirect"))
    }
}

fn words(out: &mut Vec<u8>, words: &[u32]) {
    for word in words {
        out.extend_from_slice(&word.to_ne_bytes());
    }
}

/// A list with one action.
fn mirred(out: &mut Vec<u8>, list: u16, details: impl FnOnce(&mut Vec<u8>)) {
    attribute(out, list, |out| {
        attribute(out, 1, |out| {
            attribute(out, libc::TCA_KIND, |out| out.extend_from_slice(b"mirred\0"));
            details(out);
        });
    });
}

/// `struct tc_mirred`
fn parameters(out: &mut Vec<u8>, number: u32, device: u32) {
    attribute(out, libc::TCA_OPTIONS, |out| {
        attribute(out, TCA_MIRRED_PARMS, |out| {
            words(out, &[number, 0, TC_ACT_STOLEN, 0, 0, TCA_EGRESS_REDIR, device]);
        });
    });
}

/// `struct tc_u32_sel` with two keys. Each has a mask, a value and an offset in the IP header.
fn tcp_selector(out: &mut Vec<u8>, destination: Ipv4Addr) {
    out.extend_from_slice(&[TC_U32_TERMINAL, 0, 2, 0]);
    words(out, &[0; 3]);
    words(out, &[u32::MAX, destination.to_bits().to_be(), 16, 0]);
    let protocol = |byte| u32::from_ne_bytes([0, byte, 0, 0]);
    words(out, &[protocol(u8::MAX), protocol(libc::IPPROTO_TCP as u8), 8, 0]);
}

/// The packets of `struct gnet_stats_basic` in the description of one action.
fn packets(datagram: &[u8]) -> Option<u32> {
    let table = nested(datagram.get(HEADER + ACTION_HEADER.len()..)?, Some(TCA_ACT_TAB))?;
    // Kernels number the first action differently.
    let statistics = nested(nested(table, None)?, Some(TCA_ACT_STATS))?;
    let after_bytes = nested(statistics, Some(TCA_STATS_BASIC))?.get(size_of::<u64>()..)?;
    Some(u32::from_ne_bytes(*after_bytes.first_chunk()?))
}

/// The value of the first attribute of this type, or of any type.
fn nested(mut attributes: &[u8], wanted: Option<u16>) -> Option<&[u8]> {
    loop {
        let [l0, l1, k0, k1] = *attributes.first_chunk()?;
        let length = usize::from(u16::from_ne_bytes([l0, l1]));
        let kind = u16::from_ne_bytes([k0, k1]) & libc::NLA_TYPE_MASK as u16;
        let value = attributes.get(4..length)?;
        if wanted.is_none_or(|wanted| wanted == kind) {
            return Some(value);
        }
        attributes = attributes.get(length.next_multiple_of(4)..)?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_counter_is_found_behind_other_attributes_unless_it_is_cut_off(count: u32, other: Vec<u8>) {
            let mut datagram = vec![0; HEADER + ACTION_HEADER.len()];
            mirred(&mut datagram, TCA_ACT_TAB, |out| {
                attribute(out, libc::TCA_OPTIONS, |out| out.extend(&other));
                attribute(out, TCA_ACT_STATS, |out| {
                    attribute(out, TCA_STATS_BASIC, |out| words(out, &[7, 7, count]));
                });
            });
            prop_assert_eq!(packets(&datagram), Some(count));
            prop_assert!((0..datagram.len()).all(|end| packets(&datagram[..end]).is_none()));
        }
    }
}
