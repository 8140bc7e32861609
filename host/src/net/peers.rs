//! Connections to the other nodes: one for each pair, opened by the node with the smaller id, used
//! both ways.
//!
//! While there is no connection, that node tries again and again, with short pauses that grow a
//! little. The other node accepts the newest hello, because the old connection may be dead without
//! its knowledge. After a cut, a connection breaks soon, because its bytes stay unacknowledged; so
//! an attempt after the network heals succeeds.

use super::connection::{Connection, Got, Listener};
use super::{Inbound, PEER_LISTENER, PEER_PARITY, Tokens};
use crate::frame::{FrameBuffer, HEADER, Hello, put_frame};
use crate::{HostConfig, HostError};
use chaos_node::{Nanos, NodeId, Rng};
use mio::event::Event;
use mio::net::TcpStream;
use mio::{Registry, Token};
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// How long it may take to connect.
const CONNECT_TIMEOUT: Nanos = Nanos::from_millis(250);
/// A connection is closed if its bytes stay unacknowledged for so long.
const USER_TIMEOUT: Nanos = Nanos::from_millis(500);
/// The shortest pause before the first new attempt. Each further one is twice as long.
const FIRST_PAUSE: Nanos = Nanos::from_millis(5);
/// The longest pause, without its jitter of as much again.
const LONGEST_PAUSE: Nanos = Nanos::from_millis(50);
/// How long a new connection may take to say hello.
const HELLO_TIMEOUT: Nanos = Nanos::from_secs(1);
/// How many connections may be without a hello at once.
const MAX_STRANGERS: usize = 64;
/// How many bytes are kept for a peer that does not read them. Further messages to it are lost, but
/// one message is always kept.
const MAX_BACKLOG: usize = 8 << 20;

#[derive(Debug)]
pub(super) struct Peers {
    own: NodeId,
    listener: Listener,
    peers: BTreeMap<NodeId, Peer>,
    links: BTreeMap<Token, Link>,
    /// Links with bytes to write.
    dirty: Vec<Token>,
    tokens: Tokens,
    /// For the pauses. The node itself has another stream.
    rng: Rng,
}

#[derive(Debug)]
struct Peer {
    address: SocketAddr,
    /// Attempts since the last connection.
    attempts: u32,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    // The peer connects to this node.
    Awaited,
    // This node connects again then.
    Pausing { until: Nanos },
    Connecting { link: Token, until: Nanos },
    Up { link: Token },
}

impl Peers {
    /// Listens for peers with smaller ids. The first [`Peers::tick`] connects to the others.
    pub(super) fn open(registry: &Registry, config: &HostConfig) -> Result<Peers, HostError> {
        let own = config.node.id;
        let listener = Listener::bind(registry, PEER_LISTENER, config.peer_address, USER_TIMEOUT)?;
        let peer = |(id, address): (&NodeId, &SocketAddr)| {
            let pausing = State::Pausing { until: Nanos::ZERO };
            let state = if own < *id { pausing } else { State::Awaited };
            (*id, Peer { address: *address, attempts: 0, state })
        };
        Ok(Peers {
            own,
            listener,
            peers: config.peers.iter().map(peer).collect(),
            links: BTreeMap::new(),
            dirty: Vec::new(),
            tokens: Tokens::new(PEER_PARITY),
            rng: Rng::stream(config.seed, &format!("host {own}")),
        })
    }

    /// Queues a message, or loses it.
    ///
    /// # Panics
    /// If `to` is no peer.
    pub(super) fn send(&mut self, to: NodeId, message: &[u8]) {
        let Some(peer) = self.peers.get(&to) else {
            panic!("{} sent a message to {to}, which is not among its peers", self.own);
        };
        let State::Up { link } = peer.state else { return };
        let Some(open) = self.links.get_mut(&link) else { return };
        let backlog = open.connection.backlog();
        if backlog > 0 && backlog + HEADER + message.len() > MAX_BACKLOG {
            return;
        }
        put_frame(open.connection.output(), message);
        if backlog == 0 {
            self.dirty.push(link);
        }
    }

    pub(super) fn flush(&mut self, now: Nanos) {
        let mut dirty = std::mem::take(&mut self.dirty);
        for token in dirty.drain(..) {
            let Some(link) = self.links.get_mut(&token) else { continue };
            if link.connection.flush().is_err() {
                self.lose(token, now);
            }
        }
        self.dirty = dirty;
    }

    pub(super) fn accept(&mut self, registry: &Registry, now: Nanos) {
        while let Some(stream) = self.listener.accept(now) {
            let strangers = self.links.values().filter(|link| link.is_stranger()).count();
            if strangers < MAX_STRANGERS {
                let end = End::Stranger { until: now + HELLO_TIMEOUT };
                self.add(registry, stream, end);
            }
        }
    }

    /// When to call [`Peers::tick`].
    pub(super) fn next_deadline(&self) -> Option<Nanos> {
        let peers = self.peers.values().filter_map(|peer| peer.deadline());
        let links = self.links.values().filter_map(|link| link.deadline());
        peers.chain(links).chain(self.listener.again).min()
    }

    /// Connects to peers, and closes what takes too long.
    pub(super) fn tick(&mut self, registry: &Registry, now: Nanos) {
        if self.listener.again.is_some_and(|at| at <= now) {
            self.accept(registry, now);
        }
        let due = |deadline: Option<Nanos>| deadline.is_some_and(|at| at <= now);
        let late = |link: &(&Token, &Link)| due(link.1.deadline());
        let strangers: Vec<Token> = self.links.iter().filter(late).map(|(t, _)| *t).collect();
        strangers.into_iter().for_each(|token| self.lose(token, now));
        let late = |peer: &(&NodeId, &Peer)| due(peer.1.deadline());
        let peers: Vec<NodeId> = self.peers.iter().filter(late).map(|(id, _)| *id).collect();
        peers.into_iter().for_each(|id| self.wake(registry, id, now));
    }

    fn wake(&mut self, registry: &Registry, id: NodeId, now: Nanos) {
        match self.peers.get(&id).map(|peer| peer.state) {
            Some(State::Connecting { link, .. }) => self.lose(link, now),
            Some(State::Pausing { .. }) => self.connect(registry, id, now),
            Some(State::Awaited | State::Up { .. }) | None => {}
        }
    }

    fn connect(&mut self, registry: &Registry, id: NodeId, now: Nanos) {
        let Some(peer) = self.peers.get(&id) else { return };
        let begun = TcpStream::connect(peer.address).ok();
        let link = begun.and_then(|stream| self.add(registry, stream, End::Peer(id)));
        match link {
            Some(link) => {
                self.set(id, State::Connecting { link, until: now + CONNECT_TIMEOUT });
            }
            None => self.pause(id, now),
        }
    }

    /// Handles an event of the poll. True if there may be more to read.
    pub(super) fn event(
        &mut self,
        event: &Event,
        now: Nanos,
        buffer: &mut [u8],
        inbound: &mut Vec<Inbound>,
    ) -> bool {
        let token = event.token();
        if event.is_writable() {
            self.writable(token, now);
        }
        event.is_readable() && self.read(token, event.is_read_closed(), now, buffer, inbound)
    }

    fn writable(&mut self, token: Token, now: Nanos) {
        let Some(link) = self.links.get_mut(&token) else { return };
        if let End::Peer(id) = link.end
            && self.peers.get(&id).is_some_and(|peer| peer.is_connecting(token))
        {
            match link.connection.establish(USER_TIMEOUT) {
                Ok(true) => self.greet(token, id),
                Ok(false) => return,
                Err(_) => return self.lose(token, now),
            }
        }
        let Some(link) = self.links.get_mut(&token) else { return };
        link.connection.set_writable();
        if link.connection.backlog() > 0 {
            self.dirty.push(token);
        }
    }

    fn greet(&mut self, token: Token, id: NodeId) {
        let hello = Hello(self.own).to_bytes();
        let Some(link) = self.links.get_mut(&token) else { return };
        put_frame(link.connection.output(), &hello);
        self.set(id, State::Up { link: token });
    }

    /// Reads once. True if there may be more.
    pub(super) fn read(
        &mut self,
        token: Token,
        to_the_end: bool,
        now: Nanos,
        buffer: &mut [u8],
        inbound: &mut Vec<Inbound>,
    ) -> bool {
        let Some(link) = self.links.get_mut(&token) else { return false };
        let (len, more) = match link.connection.read(buffer, to_the_end) {
            Got::More(len) => (len, true),
            Got::All(len) => (len, false),
            Got::End => {
                self.lose(token, now);
                return false;
            }
        };
        let before = link.end;
        let welcome = |id: NodeId| id < self.own && self.peers.contains_key(&id);
        let sound = link.take(&buffer[..len], welcome, inbound);
        if let (End::Stranger { .. }, End::Peer(id)) = (before, link.end) {
            self.adopt(token, id);
        }
        if !sound {
            self.lose(token, now);
        }
        sound && more
    }

    /// Uses the link of a stranger that said hello as its peer's, in place of any older one.
    fn adopt(&mut self, token: Token, id: NodeId) {
        let Some(peer) = self.peers.get_mut(&id) else { return };
        if let State::Up { link } = peer.state {
            self.links.remove(&link);
        }
        peer.state = State::Up { link: token };
    }

    fn add(&mut self, registry: &Registry, stream: TcpStream, end: End) -> Option<Token> {
        let token = self.tokens.next();
        let connection = Connection::new(stream, registry, token).ok()?;
        self.links.insert(token, Link::new(connection, end));
        Some(token)
    }

    /// Closes a link. If it was a peer's, the peer needs a new one.
    fn lose(&mut self, token: Token, now: Nanos) {
        let Some(Link { end: End::Peer(id), .. }) = self.links.remove(&token) else { return };
        let Some(peer) = self.peers.get(&id) else { return };
        match peer.state {
            State::Up { link } | State::Connecting { link, .. } if link == token => {
                self.pause(id, now);
            }
            State::Up { .. }
            | State::Connecting { .. }
            | State::Pausing { .. }
            | State::Awaited => {}
        }
    }

    fn pause(&mut self, id: NodeId, now: Nanos) {
        let Some(peer) = self.peers.get_mut(&id) else { return };
        if id < self.own {
            peer.state = State::Awaited;
            return;
        }
        let pause = LONGEST_PAUSE.min(FIRST_PAUSE * (1 << peer.attempts.min(10)));
        let until = now + self.rng.time(pause..=pause * 2);
        peer.attempts += 1;
        peer.state = State::Pausing { until };
    }

    fn set(&mut self, id: NodeId, state: State) {
        let Some(peer) = self.peers.get_mut(&id) else { return };
        peer.state = state;
        if let State::Up { .. } = state {
            peer.attempts = 0;
        }
    }
}

impl Peer {
    fn is_connecting(&self, token: Token) -> bool {
        matches!(self.state, State::Connecting { link, .. } if link == token)
    }

    fn deadline(&self) -> Option<Nanos> {
        match self.state {
            State::Pausing { until } | State::Connecting { until, .. } => Some(until),
            State::Awaited | State::Up { .. } => None,
        }
    }
}

/// One connection to a peer, or to a program that has not said yet that it is one.
#[derive(Debug)]
struct Link {
    connection: Connection,
    end: End,
    frames: FrameBuffer,
}

/// The other end of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    Peer(NodeId),
    // It has to say hello by then.
    Stranger { until: Nanos },
}

impl Link {
    fn new(connection: Connection, end: End) -> Link {
        Link { connection, end, frames: FrameBuffer::default() }
    }

    fn is_stranger(&self) -> bool {
        self.deadline().is_some()
    }

    /// When to close the link if nothing changes.
    fn deadline(&self) -> Option<Nanos> {
        match self.end {
            End::Stranger { until } => Some(until),
            End::Peer(_) => None,
        }
    }

    /// Takes bytes that arrived: a stranger's hello, and messages. False if they make no sense, or
    /// the stranger is not `welcome`.
    fn take(
        &mut self,
        bytes: &[u8],
        welcome: impl Fn(NodeId) -> bool,
        inbound: &mut Vec<Inbound>,
    ) -> bool {
        let end = &mut self.end;
        let mut sound = true;
        let framed = self.frames.feed(bytes, |frame| match *end {
            End::Peer(from) => inbound.push(Inbound::Message { from, bytes: frame.to_vec() }),
            End::Stranger { .. } => match Hello::from_bytes(frame) {
                Some(Hello(id)) if welcome(id) => *end = End::Peer(id),
                Some(_) | None => sound = false,
            },
        });
        framed.is_ok() && sound
    }
}
