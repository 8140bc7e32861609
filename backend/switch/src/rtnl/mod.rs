//! The few requests that we make of the kernel's rtnetlink: add a pair of devices, add or delete an address
//! or a route, bring a device up, set its MAC address or that of a neighbour, and [`redirect`] frames.
//!
//! A request is a header, a fixed structure and attributes, all in the machine's byte order; see
//! `rtnetlink(7)` and the kernel's `linux/if_link.h`. Each part is padded to a multiple of 4 bytes.
//!
//! ```text
//! header      length u32, type u16, flags u16, sequence u32, port u32
//! link        family u8, pad u8, type u16, index i32, flags u32, changed flags u32
//! address     family u8, prefix length u8, flags u8, scope u8, device u32
//! route       family u8, prefix lengths 2 × u8, tos u8, table u8, origin u8, scope u8, type u8, flags u32
//! neighbour   family u8, pad 3 × u8, device u32, state u16, flags u8, type u8
//! attribute   length u16, type u16, then its value: bytes, a number, or more attributes
//! ```
//!
//! Requests are collected and sent together, because a round trip for each would be most of the
//! time that it takes to make a cluster's network.

mod redirect;

pub use redirect::Filter;

use socket2::{Domain, Protocol, Socket, Type};
use std::io::{self, Read, Write};
use std::marker::PhantomData;
use std::net::Ipv4Addr;
use std::os::fd::{AsRawFd, BorrowedFd};

/// The index of the loopback device in every namespace.
pub const LOOPBACK: u32 = 1;
/// The first number of a device of ours in any namespace. The kernel itself begins with 1, and puts a tunnel into
/// each new namespace for each kind of tunnel that it knows.
pub const FIRST_DEVICE: u32 = 1_000;

/// The attribute of a veth device that describes its other end (`linux/veth.h`).
const VETH_INFO_PEER: u16 = 1;
const HEADER: usize = 16;
/// The longest datagram of the kernel, except in dumps (`NLMSG_GOODSIZE`).
const ANSWER: usize = 8 << 10;

/// One end of a veth pair.
#[derive(Clone, Debug)]
pub struct End {
    pub name: String,
    pub index: u32,
    pub mac: [u8; 6],
    pub mtu: u32,
}

#[derive(Clone, Copy, Debug)]
pub enum Change {
    Add,
    Delete,
}

impl Change {
    /// The type and the flags of its request.
    fn of(self, add: u16, delete: u16) -> (u16, libc::c_int) {
        match self {
            Change::Add => (add, libc::NLM_F_CREATE | libc::NLM_F_EXCL),
            Change::Delete => (delete, 0),
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub enum Route {
    /// Sends what is for one address out of a device, from a preferred address of that device.
    Direct {
        device: u32,
        to: Ipv4Addr,
        from: Ipv4Addr,
    },
    Default {
        gateway: Ipv4Addr,
    },
    /// Connections to the address fail with EHOSTUNREACH.
    Unreachable(Ipv4Addr),
}

/// Requests about the network namespace that the calling thread was in when this was opened.
#[derive(Debug)]
pub struct Rtnl<'a> {
    socket: Socket,
    batch: Vec<u8>,
    requests: usize,
    /// The batch refers to other namespaces by the numbers of their descriptors.
    named: PhantomData<BorrowedFd<'a>>,
}

impl<'a> Rtnl<'a> {
    pub fn open() -> io::Result<Rtnl<'a>> {
        let (domain, protocol) = (Domain::from(libc::AF_NETLINK), libc::NETLINK_ROUTE);
        let socket = Socket::new(domain, Type::RAW, Some(Protocol::from(protocol)))?;
        Ok(Rtnl { socket, batch: Vec::new(), requests: 0, named: PhantomData })
    }

    /// Adds a pair of devices: one here, which comes up, and one in another namespace, which can
    /// only be brought up once there are both.
    pub fn veth(&mut self, here: &End, there: &End, elsewhere: BorrowedFd<'a>) {
        let (up, no_arp) = (libc::IFF_UP as u32, libc::IFF_NOARP as u32);
        self.request(libc::RTM_NEWLINK, libc::NLM_F_CREATE | libc::NLM_F_EXCL, |out| {
            link(out, here.index, no_arp | up);
            describe(out, here);
            attribute(out, libc::IFLA_LINKINFO, |out| {
                attribute(out, libc::IFLA_INFO_KIND, |out| out.extend(b"veth"));
                attribute(out, libc::IFLA_INFO_DATA, |out| {
                    attribute(out, VETH_INFO_PEER, |out| {
                        link(out, there.index, no_arp);
                        describe(out, there);
                        let namespace = elsewhere.as_raw_fd().to_ne_bytes();
                        attribute(out, libc::IFLA_NET_NS_FD, |out| out.extend(namespace));
                    });
                });
            });
        });
    }

    /// Gives a device an address, or takes it away with all routes that use it.
    pub fn address(&mut self, change: Change, device: u32, address: Ipv4Addr, prefix: u8) {
        let (kind, flags) = change.of(libc::RTM_NEWADDR, libc::RTM_DELADDR);
        self.request(kind, flags, |out| {
            out.extend([libc::AF_INET as u8, prefix, 0, 0]);
            out.extend(device.to_ne_bytes());
            attribute(out, libc::IFA_LOCAL, |out| out.extend(address.octets()));
            attribute(out, libc::IFA_ADDRESS, |out| out.extend(address.octets()));
            if let Some(hosts) = u32::MAX.checked_shr(prefix.into()) {
                let broadcast = (address.to_bits() | hosts).to_be_bytes();
                attribute(out, libc::IFA_BROADCAST, |out| out.extend(broadcast));
            }
        });
    }

    pub fn route(&mut self, change: Change, route: Route) {
        let (kind, flags) = change.of(libc::RTM_NEWROUTE, libc::RTM_DELROUTE);
        let (prefix, scope, form) = match route {
            Route::Direct { .. } => (32, libc::RT_SCOPE_LINK, libc::RTN_UNICAST),
            Route::Default { .. } => (0, libc::RT_SCOPE_UNIVERSE, libc::RTN_UNICAST),
            Route::Unreachable(_) => (32, libc::RT_SCOPE_UNIVERSE, libc::RTN_UNREACHABLE),
        };
        self.request(kind, flags, |out| {
            out.extend([libc::AF_INET as u8, prefix, 0, 0, libc::RT_TABLE_MAIN, libc::RTPROT_BOOT]);
            out.extend([scope, form, 0, 0, 0, 0]);
            let mut add = |kind, value: [u8; 4]| attribute(out, kind, |out| out.extend(value));
            match route {
                Route::Direct { device, to, from } => {
                    add(libc::RTA_DST, to.octets());
                    add(libc::RTA_PREFSRC, from.octets());
                    add(libc::RTA_OIF, device.to_ne_bytes());
                }
                Route::Default { gateway } => add(libc::RTA_GATEWAY, gateway.octets()),
                Route::Unreachable(to) => add(libc::RTA_DST, to.octets()),
            }
        });
    }

    /// Deletes a device, and its other end.
    pub fn delete(&mut self, device: u32) {
        self.request(libc::RTM_DELLINK, 0, |out| link(out, device, 0));
    }

    /// Sets the MAC address of a device, which then forgets all its neighbours.
    pub fn mac(&mut self, device: u32, mac: [u8; 6]) {
        self.request(libc::RTM_SETLINK, 0, |out| {
            link(out, device, 0);
            attribute(out, libc::IFLA_ADDRESS, |out| out.extend(mac));
        });
    }

    /// Adds or replaces a permanent entry in the ARP table.
    pub fn neighbour(&mut self, device: u32, address: Ipv4Addr, mac: [u8; 6]) {
        self.request(libc::RTM_NEWNEIGH, libc::NLM_F_CREATE | libc::NLM_F_REPLACE, |out| {
            out.extend([libc::AF_INET as u8, 0, 0, 0]);
            out.extend(device.to_ne_bytes());
            out.extend(libc::NUD_PERMANENT.to_ne_bytes());
            out.extend([0; 2]);
            attribute(out, libc::NDA_DST, |out| out.extend(address.octets()));
            attribute(out, libc::NDA_LLADDR, |out| out.extend(mac));
        });
    }

    /// Brings a device up.
    pub fn up(&mut self, device: u32) {
        self.request(libc::RTM_SETLINK, 0, |out| link(out, device, libc::IFF_UP as u32));
    }

    /// Lets a device carry packets from and to 127.0.0.1. In a container `/proc/sys` is read-only, but this is not.
    pub fn carry_localhost(&mut self, device: u32) {
        // From `linux/if_link.h` and `linux/ip.h`. A loose filter overrides a strict one that the host has passed on.
        const IFLA_INET_CONF: u16 = 1;
        const LOOSE_RP_FILTER: (u16, u32) = (8, 2);
        const ACCEPT_LOCAL: (u16, u32) = (23, 1);
        const ROUTE_LOCALNET: (u16, u32) = (26, 1);
        let settings = |out: &mut Vec<u8>| {
            for (name, value) in [LOOSE_RP_FILTER, ACCEPT_LOCAL, ROUTE_LOCALNET] {
                attribute(out, name, |out| out.extend(value.to_ne_bytes()));
            }
        };
        self.request(libc::RTM_SETLINK, 0, |out| {
            link(out, device, 0);
            attribute(out, libc::IFLA_AF_SPEC, |out| {
                attribute(out, libc::AF_INET as u16, |out| {
                    attribute(out, IFLA_INET_CONF, settings);
                });
            });
        });
    }

    /// Sends all requests and waits for their answers.
    ///
    /// # Errors
    /// The first refusal.
    pub fn commit(&mut self) -> io::Result<()> {
        self.exchange(&mut |_| {})
    }

    /// Like [`Rtnl::commit`], and passes each datagram of the kernel to `received`.
    fn exchange(&mut self, received: &mut dyn FnMut(&[u8])) -> io::Result<()> {
        if self.requests == 0 {
            return Ok(());
        }
        self.socket.write_all(&self.batch)?;
        self.batch.clear();
        let (mut result, mut answer) = (Ok(()), vec![0; ANSWER]);
        while self.requests > 0 {
            let length = self.socket.read(&mut answer)?;
            received(&answer[..length]);
            for refusal in answers(&answer[..length]) {
                self.requests = self.requests.saturating_sub(1);
                result = result.and(refusal);
            }
        }
        result
    }

    fn request(&mut self, kind: u16, flags: libc::c_int, body: impl FnOnce(&mut Vec<u8>)) {
        let start = self.batch.len();
        self.batch.extend([0; HEADER]);
        body(&mut self.batch);
        let length = (self.batch.len() - start) as u32;
        let flags = (libc::NLM_F_REQUEST | libc::NLM_F_ACK | flags) as u16;
        self.batch[start..start + 4].copy_from_slice(&length.to_ne_bytes());
        self.batch[start + 4..start + 6].copy_from_slice(&kind.to_ne_bytes());
        self.batch[start + 6..start + 8].copy_from_slice(&flags.to_ne_bytes());
        self.requests += 1;
    }
}

fn link(out: &mut Vec<u8>, index: u32, flags: u32) {
    out.extend([0; 4]);
    out.extend(index.to_ne_bytes());
    out.extend(flags.to_ne_bytes());
    out.extend(flags.to_ne_bytes());
}

fn describe(out: &mut Vec<u8>, end: &End) {
    attribute(out, libc::IFLA_IFNAME, |out| {
        out.extend(end.name.as_bytes());
        out.push(0);
    });
    attribute(out, libc::IFLA_ADDRESS, |out| out.extend(end.mac));
    attribute(out, libc::IFLA_MTU, |out| out.extend(end.mtu.to_ne_bytes()));
}

/// Its length counts the attribute's header, but not the padding.
fn attribute(out: &mut Vec<u8>, kind: u16, value: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    out.extend([0; 4]);
    value(out);
    let length = (out.len() - start) as u16;
    out[start..start + 2].copy_from_slice(&length.to_ne_bytes());
    out[start + 2..start + 4].copy_from_slice(&kind.to_ne_bytes());
    out.resize(out.len().next_multiple_of(4), 0);
}

/// The answers in a datagram, each to one request: behind the header stands a negative error
/// number, or zero.
fn answers(datagram: &[u8]) -> Vec<io::Result<()>> {
    let (mut rest, mut answers) = (datagram, Vec::new());
    while let Some((header, body)) = rest.split_first_chunk::<HEADER>() {
        let [l0, l1, l2, l3, k0, k1, ..] = *header;
        if u16::from_ne_bytes([k0, k1]) == libc::NLMSG_ERROR as u16
            && let Some(error) = body.first_chunk::<4>()
        {
            let error = i32::from_ne_bytes(*error);
            answers.push(if error == 0 {
                Ok(())
            } else {
                Err(io::Error::from_raw_os_error(error.saturating_neg()))
            });
        }
        let length = u32::from_ne_bytes([l0, l1, l2, l3]) as usize;
        let length = length.max(HEADER).next_multiple_of(4);
        rest = rest.get(length..).unwrap_or_default();
    }
    answers
}

#[cfg(test)]
mod tests {
    use super::{answers, attribute};

    #[test]
    fn attributes_are_padded_but_their_length_is_exact() {
        let mut out = Vec::new();
        attribute(&mut out, 7, |out| attribute(out, 9, |out| out.extend(b"abcde")));
        let number = |at: usize| u16::from_ne_bytes([out[at], out[at + 1]]);
        assert_eq!((number(0), number(2), number(4), number(6)), (16, 7, 9, 9));
        assert_eq!(out[8..], *b"abcde\0\0\0");
    }

    #[test]
    fn answers_are_read_one_by_one_and_nonsense_ends() {
        let answer = |error: i32| {
            let kind = (libc::NLMSG_ERROR as u16).to_ne_bytes();
            [&36_u32.to_ne_bytes()[..], &kind, &[0; 10], &error.to_ne_bytes(), &[0; 16]].concat()
        };
        let datagram = [answer(0), answer(-libc::EEXIST)].concat();
        let codes: Vec<_> = answers(&datagram)
            .into_iter()
            .map(|a| a.err().and_then(|e| e.raw_os_error()))
            .collect();
        assert_eq!(codes, [None, Some(libc::EEXIST)]);
        assert_eq!(answers(&[0; 40]).len(), 0);
        assert_eq!(answers(&datagram[..20]).len(), 1);
    }
}
