//! A line protocol over TCP.
//!
//! Such protocols do not say where a response ends. It ends here with the first line after which a rule explains it, or
//! else when the server falls silent. Each operation has its own connection, so the rest is never taken for the next response.

use super::Learned;
use super::greeting::Greeting;
use super::response::Response;
use chaos::plan::http::Protocol;
use chaos::text::whole_lines;
use chaos_os::sync::lock;
use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// The silence that ends a greeting or a response. It outlasts a delayed ACK, for which a second segment may wait.
const QUIET: Duration = Duration::from_millis(60);
const LONGEST: usize = 1 << 20;
/// The bytes that fit into a segment of any TCP connection.
const MIN_SEGMENT: usize = 536;

/// How the nodes of a cluster delimit what they send.
#[derive(Debug, Default)]
pub(super) struct Framing {
    /// That of the first connection on which a response was explained.
    greeting: Option<Greeting>,
    /// The rules whose responses have ended with a line break. A later one without it was cut off by a fault.
    terminated: BTreeSet<String>,
}

pub(super) struct Lines {
    stream: TcpStream,
    greeting: Greeting,
    has_sent: bool,
    learned: Arc<Mutex<Learned>>,
}

impl Lines {
    /// Connects, and skips the greeting.
    pub(super) async fn open(to: SocketAddr, learned: &Arc<Mutex<Learned>>) -> io::Result<Lines> {
        let stream = TcpStream::connect(to).await?;
        let mut lines = Lines {
            stream,
            greeting: Greeting::default(),
            has_sent: false,
            learned: learned.clone(),
        };
        let (known, mut received) = (lock(learned).framing.greeting.clone(), Vec::new());
        match known {
            Some(greeting) => {
                while !greeting.is_in(&received) {
                    lines.read(&mut received).await?;
                }
            }
            None => while lines.read_more(&mut received).await? {},
        }
        lines.greeting = Greeting::of(&received);
        Ok(lines)
    }

    /// Sends the line that was made from `rule`.
    pub(super) async fn send(
        &mut self,
        rule: &str,
        line: &str,
        is_explained: &dyn Fn(&Response) -> bool,
    ) -> io::Result<Response> {
        let response = |bytes: &[u8]| Response::of_text(Protocol::Tcp, 0, bytes, &[]);
        // Nagle's algorithm never delays the first segment, and most operations have no other.
        if std::mem::replace(&mut self.has_sent, true) || line.len() > MIN_SEGMENT {
            self.stream.set_nodelay(true)?;
        }
        self.stream.write_all(line.as_bytes()).await?;
        let mut received = Vec::new();
        self.read(&mut received).await?;
        loop {
            let lines = whole_lines(&received);
            if !lines.trim_ascii().is_empty() && is_explained(&response(lines)) {
                lock(&self.learned).framing.terminated.insert(rule.to_owned());
                break;
            } else if !self.read_more(&mut received).await? {
                break;
            }
        }
        let framing = &mut lock(&self.learned).framing;
        let complete =
            if framing.terminated.contains(rule) { whole_lines(&received) } else { &received };
        if complete.is_empty() {
            return Err(io::Error::other("the response ended in the middle of a line"));
        }
        let response = response(complete);
        if framing.greeting.is_none() && is_explained(&response) {
            framing.greeting = Some(self.greeting.clone());
        }
        Ok(response)
    }

    /// Skips the rest of a response, before another step of the same operation.
    pub(super) async fn drain(&mut self) -> io::Result<()> {
        let mut rest = Vec::new();
        while self.read_more(&mut rest).await? {}
        Ok(())
    }

    async fn read(&mut self, received: &mut Vec<u8>) -> io::Result<()> {
        received.reserve(4 << 10);
        match self.stream.read_buf(received).await? {
            0 => Err(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                "the connection was closed without a response",
            )),
            _ if received.len() > LONGEST => {
                Err(io::Error::other("the response is longer than 1 MiB"))
            }
            _ => Ok(()),
        }
    }

    /// False if the server is silent, or has closed the connection.
    async fn read_more(&mut self, received: &mut Vec<u8>) -> io::Result<bool> {
        match timeout(QUIET, self.read(received)).await {
            Ok(Ok(())) => Ok(true),
            Ok(Err(error)) if error.kind() != io::ErrorKind::UnexpectedEof => Err(error),
            _ => Ok(false),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Greeting;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn the_greeting_of_another_node_ends_with_its_last_byte(first in "([a1> ]{0,5}\r?\n){0,3}(n1> )?") {
            let (greeting, other) = (Greeting::of(first.as_bytes()), first.replace('1', "23"));
            let end = (0..=other.len()).find(|end| greeting.is_in(&other.as_bytes()[..*end]));
            prop_assert_eq!(end, Some(other.len()));
        }
    }
}
