//! A client's way to a node.

use super::program::ClientProgram;
use crate::host::{AnswerLine, RequestLine};
use chaos_node::{Reply, Request};
use chaos_system::{Client, Place};
use std::io;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};

pub enum Link {
    /// To a node that chaos hosts.
    Hosted(Connection),
    /// To other software.
    System(Box<dyn Client>),
    /// Through a program of the user's.
    Program(Box<ClientProgram>),
}

impl Link {
    /// Sends a request to one of the nodes that serve clients, and waits for the response.
    pub async fn call(
        &mut self,
        request: Request,
        to: &Place,
        serving: &[Place],
    ) -> io::Result<Reply> {
        match self {
            Link::Hosted(connection) => {
                connection.send(request).await?;
                connection.answer().await
            }
            Link::System(client) => client.call(&request).await,
            Link::Program(program) => program.call(&request, to, serving).await,
        }
    }

    /// Whether it can be used after a timeout. Without numbers, a late response could be taken for the next one.
    pub fn survives_timeouts(&self) -> bool {
        match self {
            Link::Hosted(connection) => !connection.is_sending,
            Link::System(_) | Link::Program(_) => false,
        }
    }

    /// What is known about a request without a response.
    pub fn silence(&self) -> Option<io::Error> {
        match self {
            Link::Hosted(_) => None,
            Link::System(client) => {
                Some(io::Error::other(format!("no answer to {}", client.unanswered()?)))
            }
            Link::Program(program) => Some(program.hang()),
        }
    }

    /// See [`Client::transcript`].
    pub fn transcript(&mut self) -> Option<(String, Option<String>)> {
        match self {
            Link::Hosted(_) => None,
            Link::System(client) => client.transcript(),
            Link::Program(program) => Some(program.transcript()),
        }
    }
}

/// The longest answer that is read.
const LONGEST_LINE: u64 = 16 << 20;

/// One connection to a node. An answer that comes after its timeout is skipped later.
pub struct Connection {
    reader: BufReader<OwnedReadHalf>,
    writer: OwnedWriteHalf,
    line: Vec<u8>,
    id: u64,
    /// A request may be written in part.
    is_sending: bool,
}

impl Connection {
    /// Waits until the stream is connected.
    pub(super) async fn establish(stream: std::net::TcpStream) -> io::Result<Connection> {
        let stream = TcpStream::from_std(stream)?;
        stream.writable().await?;
        if let Some(error) = stream.take_error()? {
            return Err(error);
        }
        stream.peer_addr()?;
        // The next request can carry the ACK of a response.
        socket2::SockRef::from(&stream).set_tcp_quickack(false)?;
        let (reader, writer) = stream.into_split();
        Ok(Connection {
            reader: BufReader::new(reader),
            writer,
            line: Vec::new(),
            id: 0,
            is_sending: false,
        })
    }

    async fn send(&mut self, request: Request) -> io::Result<()> {
        self.id += 1;
        let line = RequestLine::new(self.id, request).to_line();
        self.is_sending = true;
        self.writer.write_all(&line).await?;
        self.is_sending = false;
        Ok(())
    }

    /// Waits for the answer to the last request. Cancelling it and calling it again loses nothing.
    async fn answer(&mut self) -> io::Result<Reply> {
        loop {
            let mut limited = (&mut self.reader).take(LONGEST_LINE);
            let read = limited.read_until(b'\n', &mut self.line).await?;
            if read == 0 || self.line.last() != Some(&b'\n') {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            let answer = AnswerLine::from_line(&self.line)?;
            self.line.clear();
            if answer.id == Some(self.id) {
                return Ok(answer.reply);
            }
        }
    }
}
