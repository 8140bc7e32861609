//! The name server of one node, and the faults `dns` and `vanish`.
//!
//! A container queries the server at 127.0.0.11 by UDP or TCP, as under Docker. Other nodes resolve each other through
//! `/etc/hosts`. Their server starts with the first fault, which [hides](hosts) those entries, so that resolvers query
//! `localhost`. Some resolvers cache the file for seconds, so the server keeps running after the fault.
//!
//! The server has its own thread, because a shell in a paused cluster resolves names too.

mod hosts;
mod zone;

pub(super) use zone::{Stopped, Zone};

use crate::Arena;
use chaos_network::Endpoint;
use chaos_node::NodeId;
use chaos_os::sync::lock;
use chaos_plan::faults::dns::DnsFailure;
use chaos_run::world::troubles::Harm;
use nix::errno::Errno;
use nix::sys::socket::{SockaddrIn, recvfrom};
use simple_dns::Packet;
use socket2::{Domain, SockRef, Socket, Type};
use std::collections::{BTreeMap, VecDeque};
use std::io::{self, Read};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::os::fd::AsRawFd;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, Weak};
use std::thread::Builder;
use std::time::Duration;

pub(super) const PORT: u16 = 53;

/// The maximum number of queries that are held back until a hanging DNS fault ends.
const MOST_WAITING: usize = 256;
/// A connection without a query is closed after this time.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct NameServer {
    state: Arc<Mutex<State>>,
    /// The node's `/etc/hosts`, in which DNS faults must hide the other nodes. `None` for a container.
    hosts: Option<PathBuf>,
    listener: Option<TcpListener>,
}

enum Client {
    Udp(SocketAddr),
    Tcp(Arc<TcpStream>),
}

struct State {
    socket: UdpSocket,
    zone: Zone,
    /// The active DNS faults with their indexes. Only the last of them is applied.
    faults: Vec<(usize, DnsFailure)>,
    waiting: VecDeque<(Vec<u8>, Client)>,
    /// Whether a fault has hit a lookup since the node's last start.
    has_failed: bool,
    /// The replicas of the last service that did not resolve because all were stopped, since the node's last start.
    missed: Option<Vec<NodeId>>,
    lookups: BTreeMap<usize, (DnsFailure, u64)>,
}

impl NameServer {
    /// Starts a node's name server: on `localhost` if a `hosts` file is given, and otherwise at Docker's address.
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
        let mut server = NameServer::on(socket, zone, hosts)?;
        if server.hosts.is_none() {
            let listener =
                arena.in_network(Endpoint::of(node), move || TcpListener::bind((address, PORT)))?;
            server.listener = Some(listener.try_clone()?);
            let state = Arc::downgrade(&server.state);
            thread().spawn(move || accept(&listener, &state))?;
        }
        Ok(server)
    }

    fn on(socket: UdpSocket, zone: Zone, hosts: Option<PathBuf>) -> io::Result<NameServer> {
        let (reader, (faults, waiting, has_failed, missed, lookups)) =
            (socket.try_clone()?, Default::default());
        let state = Arc::new(Mutex::new(State {
            socket,
            zone,
            faults,
            waiting,
            has_failed,
            missed,
            lookups,
        }));
        let shared = Arc::downgrade(&state);
        thread().spawn(move || serve(&reader, &shared))?;
        Ok(NameServer { state, hosts, listener: None })
    }

    pub(super) fn inject(&self, fault: usize, failure: DnsFailure) -> io::Result<()> {
        lock(&self.state).faults.push((fault, failure));
        self.write_hosts()
    }

    pub(super) fn remove(&self, fault: usize, node: NodeId) -> io::Result<()> {
        lock(&self.state).zone.removed.push((fault, node));
        self.write_hosts()
    }

    pub(super) fn lift(&self, fault: usize) -> io::Result<()> {
        let mut state = lock(&self.state);
        let restored = state.zone.removed.extract_if(.., |(own, _)| *own == fault).count();
        if restored + state.faults.extract_if(.., |(own, _)| *own == fault).count() == 0 {
            return Ok(());
        }
        std::mem::take(&mut state.waiting)
            .into_iter()
            .for_each(|(query, from)| state.respond(&query, from));
        drop(state);
        self.write_hosts()
    }

    /// Whether the node's lookups may still fail: a DNS fault is active, or the service that it missed is stopped.
    pub(super) fn is_faulty(&self) -> bool {
        let State { faults, missed, zone, .. } = &*lock(&self.state);
        !faults.is_empty()
            || missed.as_ref().is_some_and(|all| all.iter().all(|it| zone.is_stopped(*it)))
    }

    /// Whether a lookup has met a fault or a stopped service since the node's last start.
    pub(super) fn has_failed(&self) -> bool {
        let state = lock(&self.state);
        state.has_failed || state.missed.is_some()
    }

    pub(super) fn node_starts(&self) {
        let mut state = lock(&self.state);
        (state.has_failed, state.missed) = (false, None);
    }

    pub(super) fn set_names(&self, names: Vec<(String, NodeId)>) {
        lock(&self.state).zone.names = names;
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
        let is_hidden = |address| {
            (!state.faults.is_empty() && state.zone.is_other(address))
                || state.zone.is_removed(address)
        };
        self.hosts.iter().try_for_each(|path| hosts::hide(path, is_hidden))
    }
}

impl Drop for NameServer {
    /// Shuts the sockets down to wake the server's threads. That works for UDP too, although the call fails.
    fn drop(&mut self) {
        let _ = SockRef::from(&lock(&self.state).socket).shutdown(Shutdown::Read);
        if let Some(listener) = &self.listener {
            let _ = SockRef::from(listener).shutdown(Shutdown::Read);
        }
    }
}

fn thread() -> Builder {
    Builder::new().name("chaos-dns".to_owned())
}

fn accept(listener: &TcpListener, state: &Weak<Mutex<State>>) {
    while let Ok((stream, _)) = listener.accept() {
        let state = state.clone();
        let _ = thread().spawn(move || serve_connection(&Arc::new(stream), &state));
    }
}

/// Serves DNS over TCP, where each message is prefixed with its length (RFC 1035, 4.2.2).
fn serve_connection(stream: &Arc<TcpStream>, state: &Weak<Mutex<State>>) -> io::Result<()> {
    stream.set_read_timeout(Some(IDLE_TIMEOUT))?;
    loop {
        let mut length = [0; 2];
        stream.as_ref().read_exact(&mut length)?;
        let mut query = vec![0; u16::from_be_bytes(length).into()];
        stream.as_ref().read_exact(&mut query)?;
        let Some(state) = state.upgrade() else { return Ok(()) };
        lock(&state).respond(&query, Client::Tcp(stream.clone()));
    }
}

fn serve(socket: &UdpSocket, state: &Weak<Mutex<State>>) {
    let mut buffer = [0; 1500];
    loop {
        // `UdpSocket::recv_from` would panic after the socket's shutdown, when the kernel returns no sender address.
        match (recvfrom::<SockaddrIn>(socket.as_raw_fd(), &mut buffer), state.upgrade()) {
            (Ok((length, Some(from))), Some(state)) => {
                lock(&state).respond(&buffer[..length], Client::Udp(from.into()));
            }
            (Err(Errno::EINTR), Some(_)) => {}
            _ => return,
        }
    }
}

impl State {
    fn respond(&mut self, bytes: &[u8], from: Client) {
        let Ok(query) = Packet::parse(bytes) else { return };
        let fault = self.faults.last().copied().filter(|_| self.zone.asks_for_other(&query));
        if let Some((fault, failure)) = fault {
            self.has_failed = true;
            self.lookups.entry(fault).or_insert((failure, 0)).1 += 1;
        }
        self.missed = self.zone.missed_by(&query).or(self.missed.take());
        let response = match fault {
            Some((_, DnsFailure::Hang)) => {
                self.waiting.push_back((bytes.to_vec(), from));
                self.waiting.drain(..self.waiting.len().saturating_sub(MOST_WAITING));
                return;
            }
            Some((_, DnsFailure::Fail)) => zone::failure(query),
            None => self.zone.response(query),
        };
        let Ok(response) = response.build_bytes_vec_compressed() else { return };
        let _ = match from {
            Client::Udp(address) => self.socket.send_to(&response, address),
            Client::Tcp(stream) => {
                let message = [&(response.len() as u16).to_be_bytes()[..], &response].concat();
                // A client that does not read must not block the server.
                SockRef::from(&*stream)
                    .send_with_flags(&message, libc::MSG_DONTWAIT | libc::MSG_NOSIGNAL)
            }
        };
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
