//! The task that reads the output of a node or a test command.

use chaos_connection::http::Answer;
use chaos_node::NodeId;
use std::io;
use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe;
use tokio::sync::mpsc::Sender;

/// A longer line is read as several.
const LONGEST_LINE: usize = 1 << 20;
/// Bytes of output in an event, and events that may wait. Other clusters get their turn after that.
const CHUNK: usize = 16 << 10;
pub(super) const BACKLOG: usize = 8;
/// More bytes than a terminal holds.
const TERMINAL_CAPACITY: usize = 128 << 10;

/// What a task that reads output reports.
pub enum Event {
    Lines(Source, Vec<u8>),
    Closed(Source),
    /// The result of a `status` request to this start of a node.
    Status {
        node: NodeId,
        start: u32,
        response: io::Result<Answer>,
    },
}

#[derive(Clone, Copy)]
pub enum Source {
    Node {
        node: NodeId,
        start: u32,
    },
    Command(u64),
    /// The kernel, which names the faults whose I/O points are reached.
    Points,
}

/// Sends output in whole lines, and then its end.
pub(super) async fn read(output: pipe::Receiver, source: Source, events: Sender<Event>) {
    let mut output = Stream::new(output);
    while !output.is_closed {
        output.fill().await;
        output.send(source, &events).await;
    }
    let _ = events.send(Event::Closed(source)).await;
}

/// The same for a terminal and a standard error. An error never overtakes earlier output, so that it ends the log of a
/// crash.
pub(super) async fn read_both(
    terminal: pipe::Receiver,
    errors: pipe::Receiver,
    source: Source,
    events: Sender<Event>,
) {
    let (mut terminal, mut errors) = (Stream::new(terminal), Stream::new(errors));
    while !(terminal.is_closed && errors.is_closed) {
        tokio::select! {
            biased;
            () = errors.fill(), if !errors.is_closed => {}
            () = terminal.fill(), if !terminal.is_closed => {}
        }
        terminal.drain();
        terminal.send(source, &events).await;
        errors.send(source, &events).await;
    }
    let _ = events.send(Event::Closed(source)).await;
}

struct Stream {
    receiver: pipe::Receiver,
    buffer: Vec<u8>,
    /// So many bytes of the buffer are known to have no line break.
    searched: usize,
    is_closed: bool,
}

impl Stream {
    fn new(receiver: pipe::Receiver) -> Stream {
        Stream { receiver, buffer: Vec::new(), searched: 0, is_closed: false }
    }

    /// Waits for more bytes. It can be cancelled.
    async fn fill(&mut self) {
        self.buffer.reserve(CHUNK);
        let read = (&mut self.receiver).take(CHUNK as u64).read_buf(&mut self.buffer).await;
        // A terminal ends with EIO.
        self.is_closed = matches!(read, Ok(0) | Err(_));
    }

    /// Reads what was written to a terminal so far. It becomes ready only after a kernel thread has run, but a read waits
    /// for that thread.
    fn drain(&mut self) {
        let (mut chunk, most) = ([0; 4096], self.buffer.len() + TERMINAL_CAPACITY);
        while self.buffer.len() < most
            && let Ok(length @ 1..) = nix::unistd::read(&self.receiver, &mut chunk)
        {
            self.buffer.extend(&chunk[..length]);
        }
    }

    /// Sends the whole lines that it has.
    async fn send(&mut self, source: Source, events: &Sender<Event>) {
        let whole = match self.buffer[self.searched..].iter().rposition(|byte| *byte == b'\n') {
            _ if self.is_closed => self.buffer.len(),
            Some(last) => self.searched + last + 1,
            None if self.buffer.len() >= LONGEST_LINE => self.buffer.len(),
            None => 0,
        };
        let lines = self.buffer.drain(..whole).as_slice().to_vec();
        self.searched = self.buffer.len();
        if !lines.is_empty() {
            // It fails only when the cluster is gone, and this task with it.
            let _ = events.send(Event::Lines(source, lines)).await;
        }
    }
}
