//! A client's connection to a node that chaos hosts.

use chaos_host::{AnswerLine, RequestLine};
use chaos_node::{Reply, Request};
use chaos_system::Promise;
use std::io;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

/// The longest answer that is read.
const LONGEST_LINE: u64 = 16 << 20;

/// One connection to a node. An answer that comes after its timeout is skipped later.
pub struct Connection {
    stream: BufReader<TcpStream>,
    line: Vec<u8>,
    id: u64,
    /// A request may be written in part.
    is_sending: bool,
}

impl Connection {
    /// Waits until the stream is connected.
    pub fn establish(stream: std::net::TcpStream) -> Promise<'static, io::Result<Box<Connection>>> {
        Box::pin(async { Connection::new(stream).await.map(Box::new) })
    }

    pub fn call<'a>(&'a mut self, request: &'a Request) -> Promise<'a, io::Result<Reply>> {
        Box::pin(async {
            self.send(request.clone()).await?;
            self.answer().await
        })
    }

    /// Whether a cancelled call has written only a part of its request.
    pub fn is_sending(&self) -> bool {
        self.is_sending
    }

    async fn new(stream: std::net::TcpStream) -> io::Result<Connection> {
        let stream = TcpStream::from_std(stream)?;
        stream.writable().await?;
        if let Some(error) = stream.take_error()? {
            return Err(error);
        }
        stream.peer_addr()?;
        // The next request can carry the ACK of a response.
        socket2::SockRef::from(&stream).set_tcp_quickack(false)?;
        Ok(Connection {
            stream: BufReader::new(stream),
            line: Vec::new(),
            id: 0,
            is_sending: false,
        })
    }

    async fn send(&mut self, request: Request) -> io::Result<()> {
        self.id += 1;
        let line = RequestLine::new(self.id, request).to_line();
        self.is_sending = true;
        self.stream.write_all(&line).await?;
        self.is_sending = false;
        Ok(())
    }

    /// Waits for the answer to the last request. Cancelling it and calling it again loses nothing.
    async fn answer(&mut self) -> io::Result<Reply> {
        loop {
            let mut limited = (&mut self.stream).take(LONGEST_LINE);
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
