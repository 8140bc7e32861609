//! The name server of one node, and the fault `dns`.
//!
//! A container asks it at 127.0.0.11, as under Docker. Other nodes resolve each other through `/etc/hosts`. For them
//! it starts with the first fault, which [hides](hosts) those lines, so resolvers ask `localhost`. Some cache the file
//! for seconds, so the server stays after the fault.
//!
//! It has a thread of its own, because a shell in a paused cluster resolves names too.

mod hosts;
mod zone;

pub(super) use zone::Zone;

use crate::process::Arena;
use crate::sync::lock;
use chaos::faults::dns::DnsFailure;
use chaos::network::Endpoint;
use chaos::world::troubles::Harm;
use chaos_node::NodeId;
use nix::errno::Errno;
use nix::sys::socket::{SockaddrIn, recvfrom};
use simple_dns::Packet;
use socket2::{Domain, SockRef, Socket, Type};
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::{Ipv4Addr, Shutdown, SocketAddr, UdpSocket};
use std::os::fd::AsRawFd;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, Weak};
use std::thread::Builder;

pub(super) const PORT: u16 = 53;

/// Queries that wait for the end of a fault.
const MOST_WAITING: usize = 256;

pub(super) struct NameServer {
    state: Arc<Mutex<State>>,
    /// The file from which faults must hide the other nodes.
    hosts: Option<PathBuf>,
}

struct State {
    socket: UdpSocket,
    zone: Zone,
    /// The last one counts.
    faults: Vec<(usize, DnsFailure)>,
    waiting: VecDeque<(Vec<u8>, SocketAddr)>,
    /// Whether a fault has hit a lookup since the node's last start.
    has_failed: bool,
    lookups: BTreeMap<usize, (DnsFailure, u64)>,
}

impl NameServer {
    /// With a file of hosts it listens on `localhost`.
    pub(super) fn start(
        arena: &Arena,
        node: NodeId,
        zone: Zone,
        hosts: Option<PathBuf>,
    ) -> io::Result<NameServer> {
        let address =
            if hosts.is_some() { Ipv4Addr::LOCALHOST } else { crate::container::NAME_SERVER };
        let socket = arena.in_network(Endpoint::of(node), move || {
            let socket = Socket::new(Domain::IPV4, Type::DGRAM, None)?;
            // The server of the last run in this network may not have closed its socket yet.
            socket.set_reuse_address(address != Ipv4Addr::LOCALHOST)?;
            socket.bind(&SocketAddr::from((address, PORT)).into()).map(|()| socket.into())
        })?;
        NameServer::on(socket, zone, hosts)
    }

    fn on(socket: UdpSocket, zone: Zone, hosts: Option<PathBuf>) -> io::Result<NameServer> {
        let (reader, (faults, waiting, has_failed, lookups)) =
            (socket.try_clone()?, Default::default());
        let state =
            Arc::new(Mutex::new(State { socket, zone, faults, waiting, has_failed, lookups }));
        let shared = Arc::downgrade(&state);
        Builder::new().name("chaos-dns".to_owned()).spawn(move || serve(&reader, &shared))?;
        Ok(NameServer { state, hosts })
    }

    pub(super) fn inject(&self, fault: usize, failure: DnsFailure) -> io::Result<()> {
        lock(&self.state).faults.push((fault, failure));
        self.write_hosts()
    }

    pub(super) fn lift(&self, fault: usize) -> io::Result<()> {
        let mut state = lock(&self.state);
        if state.faults.extract_if(.., |(own, _)| *own == fault).count() == 0 {
            return Ok(());
        }
        std::mem::take(&mut state.waiting)
            .into_iter()
            .for_each(|(query, from)| state.respond(&query, from));
        drop(state);
        self.write_hosts()
    }

    pub(super) fn is_faulty(&self) -> bool {
        !lock(&self.state).faults.is_empty()
    }

    /// Whether a fault has hit a lookup since the node's last start.
    pub(super) fn has_failed(&self) -> bool {
        lock(&self.state).has_failed
    }

    pub(super) fn node_starts(&self) {
        lock(&self.state).has_failed = false;
    }

    pub(super) fn renumber(&self, node: NodeId, address: Ipv4Addr) {
        lock(&self.state).zone.renumber(node, address);
    }

    pub(super) fn add_harm(&self, to: &mut BTreeMap<usize, Harm>) {
        for (fault, (failure, count)) in &lock(&self.state).lookups {
            let harm = to.entry(*fault).or_default();
            match failure {
                DnsFailure::Fail => harm.failed_lookups += count,
                DnsFailure::Hang => harm.delayed_lookups += count,
            }
        }
    }

    fn write_hosts(&self) -> io::Result<()> {
        let state = lock(&self.state);
        let is_hidden = |address| !state.faults.is_empty() && state.zone.is_other(address);
        self.hosts.iter().try_for_each(|path| hosts::hide(path, is_hidden))
    }
}

impl Drop for NameServer {
    /// Wakes its thread, although the call fails for a socket without a peer.
    fn drop(&mut self) {
        let _ = SockRef::from(&lock(&self.state).socket).shutdown(Shutdown::Read);
    }
}

fn serve(socket: &UdpSocket, state: &Weak<Mutex<State>>) {
    let mut buffer = [0; 1500];
    loop {
        // That of `std` panics at the end, when there is no sender.
        match (recvfrom::<SockaddrIn>(socket.as_raw_fd(), &mut buffer), state.upgrade()) {
            (Ok((length, Some(from))), Some(state)) => {
                lock(&state).respond(&buffer[..length], from.into());
            }
            (Err(Errno::EINTR), Some(_)) => {}
            _ => return,
        }
    }
}

impl State {
    fn respond(&mut self, bytes: &[u8], from: SocketAddr) {
        let Ok(query) = Packet::parse(bytes) else { return };
        let fault = self.faults.last().copied().filter(|_| self.zone.asks_for_other(&query));
        if let Some((fault, failure)) = fault {
            self.has_failed = true;
            self.lookups.entry(fault).or_insert((failure, 0)).1 += 1;
        }
        let response = match fault {
            Some((_, DnsFailure::Hang)) => {
                self.waiting.push_back((bytes.to_vec(), from));
                self.waiting.drain(..self.waiting.len().saturating_sub(MOST_WAITING));
                return;
            }
            Some((_, DnsFailure::Fail)) => zone::failure(query),
            None => self.zone.response(query),
        };
        let _ = response.build_bytes_vec_compressed().map(|it| self.socket.send_to(&it, from));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simple_dns::{RCODE, TYPE};
    use std::fs;

    #[test]
    fn a_lookup_fails_or_waits_and_then_succeeds() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let hosts = "127.0.0.1 localhost\n10.0.0.1 web\n10.0.0.3 db";
        fs::write(&file, hosts).unwrap();
        let [socket, client] = [(); 2].map(|()| UdpSocket::bind("127.0.0.1:0").unwrap());
        client.connect(socket.local_addr().unwrap()).unwrap();
        let server = NameServer::on(socket, zone::tests::zone(), Some(file.path().into())).unwrap();
        for (fault, failure, answers) in [(0, DnsFailure::Fail, 0), (1, DnsFailure::Hang, 1)] {
            server.inject(fault, failure).unwrap();
            let hidden = hosts.replace("10.0.0.3", "#dns 10.0.0.3");
            assert_eq!(fs::read_to_string(&file).unwrap().trim_end(), hidden);
            client.send(&zone::tests::query("db", TYPE::A).build_bytes_vec().unwrap()).unwrap();
            let mut harm = BTreeMap::new();
            while !harm.contains_key(&fault) {
                server.add_harm(&mut harm);
            }
            server.lift(fault).unwrap();
            let mut buffer = [0; 512];
            let length = client.recv(&mut buffer).unwrap();
            let response = Packet::parse(&buffer[..length]).unwrap();
            assert_eq!((response.id(), response.answers.len()), (7, answers));
            assert_eq!(response.rcode() == RCODE::ServerFailure, answers == 0);
            assert_eq!(fs::read_to_string(&file).unwrap().trim_end(), hosts);
        }
    }
}
