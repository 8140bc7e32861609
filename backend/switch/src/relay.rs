//! Relays: the network between nodes where namespaces are refused.
//!
//! Each ordered pair of nodes has a relay, which listens on an address that the first node knows as
//! the second's. For each connection it connects to the second node and carries messages both ways,
//! each judged by the rules of its directed link. It knows the frames that all our own nodes use
//! ([`chaos_host::frame`]). The first message of a connection names the node that opened it and is
//! always carried, because a connection is useless without it.

use crate::switch::{HeldFrames, SharedLinks};
use chaos_host::frame::{HEADER, MAX_FRAME};
use chaos_host::true_time;
use chaos_network::{Endpoint, Fate};
use chaos_node::{Nanos, NodeId};
use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Handle};
use tokio::sync::{mpsc, oneshot};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::sleep;

/// How many messages of one direction are queued before reading pauses.
const QUEUED: usize = 1_024;

/// The thread of all relays, which ends when this is dropped.
#[derive(Debug)]
pub struct RelayThread {
    handle: Handle,
    _stop: oneshot::Sender<()>,
}

/// The relays of one run, which end when this is dropped.
#[derive(Debug)]
pub struct Relays {
    addresses: BTreeMap<(NodeId, NodeId), SocketAddr>,
    task: AbortHandle,
}

#[derive(Clone, Copy, Debug)]
struct Way {
    from: Endpoint,
    to: Endpoint,
}

impl RelayThread {
    pub fn start() -> io::Result<RelayThread> {
        let runtime = Builder::new_current_thread().enable_io().enable_time().build()?;
        let (handle, (stop, stopped)) = (runtime.handle().clone(), oneshot::channel::<()>());
        let run = move || drop(runtime.block_on(stopped));
        std::thread::Builder::new().name("chaos-relay".to_owned()).spawn(run)?;
        Ok(RelayThread { handle, _stop: stop })
    }

    /// Starts a relay for each ordered pair of nodes, n1 first.
    pub fn relay(
        &self,
        address: Ipv4Addr,
        nodes: &[SocketAddr],
        links: &Arc<SharedLinks>,
    ) -> io::Result<Relays> {
        let _context = self.handle.enter();
        let (mut addresses, mut listeners) = (BTreeMap::new(), Vec::new());
        for (from, to) in pairs(nodes.len() as u16) {
            let listener = std::net::TcpListener::bind((address, 0))?;
            listener.set_nonblocking(true)?;
            addresses.insert((from, to), listener.local_addr()?);
            let target = nodes[usize::from(to.0 - 1)];
            let way = Way { from: Endpoint::of(from), to: Endpoint::of(to) };
            listeners.push((TcpListener::from_std(listener)?, target, way));
        }
        let task = self.handle.spawn(listen_all(listeners, links.clone())).abort_handle();
        Ok(Relays { addresses, task })
    }
}

impl Relays {
    /// Where `from` reaches `to`.
    pub fn address(&self, from: NodeId, to: NodeId) -> SocketAddr {
        self.addresses[&(from, to)]
    }
}

impl Drop for Relays {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn pairs(nodes: u16) -> impl Iterator<Item = (NodeId, NodeId)> {
    let all = move || (1..=nodes).map(NodeId);
    all().flat_map(move |from| all().filter(move |to| *to != from).map(move |to| (from, to)))
}

/// Aborting it aborts all tasks that it started.
async fn listen_all(listeners: Vec<(TcpListener, SocketAddr, Way)>, links: Arc<SharedLinks>) {
    let mut relays = JoinSet::new();
    for (listener, target, way) in listeners {
        relays.spawn(listen(listener, target, way, links.clone()));
    }
    while relays.join_next().await.is_some() {}
}

async fn listen(listener: TcpListener, target: SocketAddr, way: Way, links: Arc<SharedLinks>) {
    let mut sessions = JoinSet::new();
    loop {
        match listener.accept().await {
            Ok((dialer, _)) => {
                sessions.spawn(session(dialer, target, way, links.clone()));
            }
            // Perhaps there are too many open files for the moment.
            Err(_) => sleep(Duration::from_millis(10)).await,
        }
        while sessions.try_join_next().is_some() {}
    }
}

/// Relays one connection, until either side closes it or the target refuses.
async fn session(
    dialer: TcpStream,
    target: SocketAddr,
    way: Way,
    links: Arc<SharedLinks>,
) -> io::Result<()> {
    let target = TcpStream::connect(target).await?;
    dialer.set_nodelay(true)?;
    target.set_nodelay(true)?;
    let (mut dialer_reads, dialer_writes) = dialer.into_split();
    let (target_reads, mut target_writes) = target.into_split();
    let hello = read_message(&mut dialer_reads).await?;
    target_writes.write_all(&hello).await?;
    let back = Way { from: way.to, to: way.from };
    tokio::select! {
        result = carry(dialer_reads, target_writes, way, &links) => result,
        result = carry(target_reads, dialer_writes, back, &links) => result,
    }
}

/// Carries messages one way.
async fn carry(
    reads: OwnedReadHalf,
    writes: OwnedWriteHalf,
    way: Way,
    links: &SharedLinks,
) -> io::Result<()> {
    let (judged, inbox) = mpsc::channel(QUEUED);
    tokio::select! {
        result = judge(reads, &judged, way, links) => result,
        result = deliver(writes, inbox, links) => result,
    }
}

/// Reads messages and queues those that are not dropped, each with its time of arrival.
async fn judge(
    mut reads: OwnedReadHalf,
    judged: &mpsc::Sender<(Nanos, Vec<u8>)>,
    way: Way,
    links: &SharedLinks,
) -> io::Result<()> {
    loop {
        let message = read_message(&mut reads).await?;
        let Some(Fate::Deliver { at, copy }) = links.judge(way.from, way.to, message.len()) else {
            continue;
        };
        for at in [Some(at), copy].into_iter().flatten() {
            judged.send((at, message.clone())).await.map_err(io::Error::other)?;
        }
    }
}

/// Writes each message when its time has come.
async fn deliver(
    mut writes: OwnedWriteHalf,
    mut inbox: mpsc::Receiver<(Nanos, Vec<u8>)>,
    links: &SharedLinks,
) -> io::Result<()> {
    let mut held = HeldFrames::default();
    loop {
        while let Some(due) = held.pop_due(true_time()) {
            writes.write_all(&due.frame).await?;
        }
        let wait = held.next().map(|at| at.saturating_sub(true_time()));
        tokio::select! {
            message = inbox.recv() => {
                let Some((at, message)) = message else { return Ok(()) };
                let kept = held.push(at, (0, 0), 0, &message);
                links.lose(u64::from(!kept));
            }
            () = sleep(wait.unwrap_or_default().into()), if wait.is_some() => {}
        }
    }
}

/// A whole frame, its length included.
async fn read_message(reads: &mut OwnedReadHalf) -> io::Result<Vec<u8>> {
    let length = reads.read_u32_le().await?;
    if length as usize > MAX_FRAME {
        return Err(io::Error::other("a message that is too long"));
    }
    let mut message = vec![0; HEADER + length as usize];
    message[..HEADER].copy_from_slice(&length.to_le_bytes());
    reads.read_exact(&mut message[HEADER..]).await?;
    Ok(message)
}
