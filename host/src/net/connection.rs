//! Sockets that are registered with the poll: listening ones and TCP connections.

use crate::HostError;
use crate::frame::KEEP;
use chaos_node::Nanos;
use mio::net::{TcpListener, TcpStream};
use mio::{Interest, Registry, Token};
use socket2::{SockRef, TcpKeepalive};
use std::io::{self, ErrorKind, Read, Write};
use std::net::SocketAddr;
use std::time::Duration;

/// How long to wait after the machine refused a connection, mostly for want of descriptors.
const REST: Nanos = Nanos::from_millis(50);

#[derive(Debug)]
pub(super) struct Listener {
    socket: TcpListener,
    /// When to accept again, if connections may wait that the poll does not report any more.
    pub(super) again: Option<Nanos>,
}

impl Listener {
    /// Its connections break when their bytes stay unacknowledged for longer than `patience`.
    pub(super) fn bind(
        registry: &Registry,
        token: Token,
        address: SocketAddr,
        patience: Nanos,
    ) -> Result<Listener, HostError> {
        let bind = || -> io::Result<TcpListener> {
            let mut socket = TcpListener::bind(address)?;
            // Accepted connections inherit them.
            set_options(&SockRef::from(&socket), patience)?;
            registry.register(&mut socket, token, Interest::READABLE)?;
            Ok(socket)
        };
        let socket = bind().map_err(|source| HostError::Bind { address, source })?;
        Ok(Listener { socket, again: None })
    }

    /// The next connection, if one waits.
    pub(super) fn accept(&mut self, now: Nanos) -> Option<TcpStream> {
        self.again = None;
        loop {
            match self.socket.accept() {
                Ok((stream, _)) => {
                    _ = delay_acks(&stream);
                    return Some(stream);
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => return None,
                Err(error) if is_of_one_connection(&error) => {}
                Err(_) => {
                    self.again = Some(now + REST);
                    return None;
                }
            }
        }
    }
}

/// Whether the error concerns only the connection that was to be accepted.
fn is_of_one_connection(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::Interrupted | ErrorKind::ConnectionAborted)
}

/// The result of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Got {
    /// So many bytes, and there may be more.
    More(usize),
    /// So many bytes, and no more for now.
    All(usize),
    /// The connection is over.
    End,
}

#[derive(Debug)]
pub(super) struct Connection {
    stream: TcpStream,
    output: Vec<u8>,
    /// How many bytes at the start of `output` are written already.
    written: usize,
    /// Whether the socket may accept bytes. If not, the poll reports when it does.
    writable: bool,
}

impl Connection {
    /// Registers the stream.
    pub(super) fn new(
        mut stream: TcpStream,
        registry: &Registry,
        token: Token,
    ) -> io::Result<Connection> {
        registry.register(&mut stream, token, Interest::READABLE | Interest::WRITABLE)?;
        Ok(Connection { stream, output: Vec::new(), written: 0, writable: false })
    }

    /// The bytes to write, for the caller to append more.
    pub(super) fn output(&mut self) -> &mut Vec<u8> {
        &mut self.output
    }

    /// How many bytes are not written yet.
    pub(super) fn backlog(&self) -> usize {
        self.output.len() - self.written
    }

    /// The poll reported that the socket accepts bytes.
    pub(super) fn set_writable(&mut self) {
        self.writable = true;
    }

    /// Whether an outgoing connection is established. From then on it breaks when its bytes stay unacknowledged for
    /// longer than `patience`.
    ///
    /// # Errors
    /// If it was refused.
    pub(super) fn establish(&self, patience: Nanos) -> io::Result<bool> {
        if let Some(error) = self.stream.take_error()? {
            return Err(error);
        }
        match self.stream.peer_addr() {
            Ok(_) => {
                set_options(&SockRef::from(&self.stream), patience)?;
                delay_acks(&self.stream).map(|()| true)
            }
            Err(error) if error.kind() == ErrorKind::NotConnected => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Reads once. A read that does not fill the buffer has read all there was, and the poll
    /// reports what comes later. With `to_the_end` the caller reads on, because the end of the
    /// stream is near.
    pub(super) fn read(&mut self, buffer: &mut [u8], to_the_end: bool) -> Got {
        loop {
            return match self.stream.read(buffer) {
                Ok(0) => Got::End,
                Ok(len) if len == buffer.len() || to_the_end => Got::More(len),
                Ok(len) => Got::All(len),
                Err(error) if error.kind() == ErrorKind::WouldBlock => Got::All(0),
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(_) => Got::End,
            };
        }
    }

    /// Writes as much as the socket accepts.
    ///
    /// # Errors
    /// If the connection is broken.
    pub(super) fn flush(&mut self) -> io::Result<()> {
        while self.writable && self.backlog() > 0 {
            match self.stream.write(&self.output[self.written..]) {
                Ok(len) => self.written += len,
                Err(error) if error.kind() == ErrorKind::WouldBlock => self.writable = false,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        self.give_back();
        Ok(())
    }

    /// Frees the written bytes, once they are most of the buffer.
    fn give_back(&mut self) {
        if self.backlog() == 0 && self.output.capacity() > KEEP {
            self.output = Vec::new();
        } else if self.written > self.output.len() / 2 {
            self.output.drain(..self.written);
        } else {
            return;
        }
        self.written = 0;
    }
}

/// Nearly every message gets a response, which can carry its ACK. Linux would send the first 16 ACKs on their own.
fn delay_acks(stream: &TcpStream) -> io::Result<()> {
    SockRef::from(stream).set_tcp_quickack(false)
}

fn set_options(socket: &SockRef<'_>, patience: Nanos) -> io::Result<()> {
    socket.set_tcp_nodelay(true)?;
    socket.set_tcp_user_timeout(Some(patience.into()))?;
    let second = Duration::from_secs(1);
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(second).with_interval(second))
}
