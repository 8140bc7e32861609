//! One connection that speaks the protocol of Redis (RESP2).

pub use redis_protocol::redis_keyslot as key_slot;
pub use redis_protocol::resp2::types::OwnedFrame as Frame;

use redis_protocol::resp2::decode::decode;
use redis_protocol::resp2::encode::encode;
use redis_protocol::resp2::types::Resp2Frame;
use std::io;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// The longest answer that is read.
const LONGEST: usize = 16 << 20;
/// The longest array that is read. The parser calls itself for each array within an array.
const LONGEST_ARRAY: usize = 16 << 10;

/// An error that says that the server did not execute a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NotExecuted<'a> {
    /// The node at this `host:port` has the key's slot.
    Moved(&'a str),
    /// The slot is migrating to the node at this `host:port`, which accepts the command once after `ASKING`.
    Ask(&'a str),
    /// Another node may accept it, or this one later.
    Refused,
}

impl NotExecuted<'_> {
    /// Reads an error. Its sources are the Redis Cluster specification, `processCommand` in server.c, and
    /// `scriptVerifyWriteCommandAllow` in script.c.
    #[must_use]
    pub fn of(error: &str) -> Option<NotExecuted<'_>> {
        let mut words = error.split(' ');
        Some(match words.next()? {
            "MOVED" => NotExecuted::Moved(words.nth(1).unwrap_or_default()),
            "ASK" => NotExecuted::Ask(words.nth(1).unwrap_or_default()),
            "CLUSTERDOWN" | "LOADING" | "MASTERDOWN" | "NOREPLICAS" | "READONLY" | "TRYAGAIN" => {
                NotExecuted::Refused
            }
            _ => return None,
        })
    }
}

/// One connection. Replies have no numbers: after a timeout it must be dropped.
#[derive(Debug)]
pub struct Connection {
    stream: TcpStream,
    received: Vec<u8>,
}

impl Connection {
    /// Connects to a server.
    ///
    /// # Errors
    /// If there is no connection.
    pub async fn open(host: SocketAddr) -> io::Result<Connection> {
        let stream = TcpStream::connect(host).await?;
        stream.set_nodelay(true)?;
        Ok(Connection { stream, received: Vec::new() })
    }

    /// Sends a command and waits for its answer, which may be an error of the server.
    ///
    /// # Errors
    /// If the connection failed, or the answer is nonsense or longer than 16 MiB. The command may
    /// have been executed.
    pub async fn command(&mut self, words: &[&str]) -> io::Result<Frame> {
        let words = words.iter().map(|word| Frame::BulkString(word.as_bytes().to_vec()));
        let command = Frame::Array(words.collect());
        let mut bytes = vec![0; command.encode_len(false)];
        encode(&mut bytes, &command, false).map_err(io::Error::other)?;
        self.stream.write_all(&bytes).await?;
        loop {
            let is_array = self.received.first() == Some(&b'*');
            if is_array && self.received.len() > LONGEST_ARRAY {
                return Err(io::Error::other("the answer is too long"));
            }
            if let Some((frame, length)) = decode(&self.received).map_err(io::Error::other)? {
                self.received.drain(..length);
                return Ok(frame);
            }
            let too_long = self.received.len() > LONGEST;
            if too_long || self.stream.read_buf(&mut self.received).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }
}

/// The text of a frame, if it is a string or an error.
#[must_use]
pub fn text(frame: &Frame) -> Option<String> {
    match frame {
        Frame::BulkString(bytes) | Frame::SimpleString(bytes) => {
            Some(String::from_utf8_lossy(bytes).into_owned())
        }
        Frame::Error(text) => Some(text.clone()),
        Frame::Integer(_) | Frame::Array(_) | Frame::Null => None,
    }
}
