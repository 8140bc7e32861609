//! Lets nodes in different network namespaces share one localhost.
//!
//! In each namespace, a socket that drops everything occupies each port of the other nodes, so the kernel does not
//! refuse what is sent there. A tap on the loopback device passes those packets to the switch, which
//! [translates their addresses](super::middlebox). No proxy accepts a connection: the peer's own kernel accepts or
//! refuses it, and a partition is silent. This needs neither netfilter nor policy routing, which exact runs lack.
//! Their kernel diverts and translates the packets itself: see `backend/kernel/localhost.c`.

use crate::addresses::LocalPorts;
use crate::rtnl::LOOPBACK;
use chaos_backend_sys::packet::PacketSocket;
use chaos_network::Endpoint;
use chaos_os::sync::lock;
use socket2::{Domain, SockFilter, SockRef, Socket, Type};
use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Mutex;

const RETURN: u16 = (libc::BPF_RET | libc::BPF_K) as u16;
const DROP: SockFilter = SockFilter::new(RETURN, 0, 0, 0);
const ONLY_LOOPBACK: [SockFilter; 4] = [
    SockFilter::new(
        (libc::BPF_LD | libc::BPF_W | libc::BPF_ABS) as u16,
        0,
        0,
        (libc::SKF_AD_OFF + libc::SKF_AD_IFINDEX) as u32,
    ),
    SockFilter::new((libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K) as u16, 0, 1, LOOPBACK),
    SockFilter::new(RETURN, 0, 0, u32::MAX),
    DROP,
];

/// The loopback device of a node, or of the client programs.
#[derive(Debug)]
pub struct Loopback {
    pub end: Endpoint,
    pub tap: PacketSocket,
    _placeholders: Vec<Placeholder>,
}

/// The inodes of all placeholders. The kernel lists them among the sockets of a node.
static INODES: Mutex<BTreeSet<u64>> = Mutex::new(BTreeSet::new());

pub fn is_placeholder(inode: u64) -> bool {
    lock(&INODES).contains(&inode)
}

/// Occupies the port of another node.
#[derive(Debug)]
struct Placeholder {
    socket: Socket,
    inode: u64,
}

impl Drop for Placeholder {
    fn drop(&mut self) {
        lock(&INODES).remove(&self.inode);
    }
}

impl Loopback {
    /// Taps the device in the namespace of the calling thread.
    pub fn open(end: Endpoint, ports: &LocalPorts) -> io::Result<Loopback> {
        let tap = PacketSocket::open()?;
        SockRef::from(&tap).attach_filter(&ONLY_LOOPBACK)?;
        tap.receive_all_protocols()?;
        let mut placeholders = Vec::new();
        for (port, _) in ports.iter().filter(|(_, node)| Endpoint::of(**node) != end) {
            let tcp = placeholder(Type::STREAM, *port)?;
            tcp.socket.listen(0)?;
            placeholders.extend([tcp, placeholder(Type::DGRAM, *port)?]);
        }
        Ok(Loopback { end, tap, _placeholders: placeholders })
    }

    /// The tap receives nothing from now on.
    pub fn mute(&self) -> io::Result<()> {
        SockRef::from(&self.tap).attach_filter(&[DROP])
    }
}

fn placeholder(kind: Type, port: u16) -> io::Result<Placeholder> {
    let socket = Socket::new(Domain::IPV4, kind, None)?;
    socket.attach_filter(&[DROP])?;
    socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, port)).into())?;
    let inode = nix::sys::stat::fstat(&socket)?.st_ino;
    lock(&INODES).insert(inode);
    Ok(Placeholder { socket, inode })
}
