//! Reads the output of nodes and test commands, in whole lines.

use chaos_connection::http::Answer;
use chaos_node::NodeId;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use std::collections::VecDeque;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::pin::pin;
use std::task::{Context, Poll};
use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe;

/// A longer line is read as several.
const LONGEST_LINE: usize = 1 << 20;
/// Bytes of one read.
const CHUNK: usize = 16 << 10;
/// After this number of reads in a row, clients and other clusters get their turn.
const BURST: usize = 8;
/// More bytes than a pipe or a terminal holds.
const CAPACITY: usize = 128 << 10;

/// What has arrived from a process.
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

/// The lines of an [`Event::Lines`], each with its line break.
pub fn lines(bytes: &[u8]) -> Vec<&[u8]> {
    let (mut lines, mut start) = (Vec::new(), 0);
    for end in memchr::memchr_iter(b'\n', bytes) {
        lines.push(&bytes[start..=end]);
        start = end + 1;
    }
    if start < bytes.len() {
        lines.push(&bytes[start..]);
    }
    lines
}

/// The output of all processes of a cluster.
#[derive(Default)]
pub(crate) struct Output {
    /// The one that was read last is at the back, so that none starves.
    readers: VecDeque<Reader>,
    burst: usize,
}

impl Output {
    pub(crate) fn add(
        &mut self,
        pipe: OwnedFd,
        terminal: Option<OwnedFd>,
        source: Source,
    ) -> io::Result<()> {
        let terminal =
            terminal.map(pipe::Receiver::from_owned_fd_unchecked).transpose()?.map(Stream::new);
        let pipe = Stream::new(pipe::Receiver::from_owned_fd(pipe)?);
        self.readers.push_back(Reader { source, pipe, terminal });
        Ok(())
    }

    pub(crate) fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Event> {
        while self.burst < BURST {
            let ready = self
                .readers
                .iter_mut()
                .position(|reader| reader.is_closed() || reader.fill(context));
            let Some(mut reader) = ready.and_then(|index| self.readers.remove(index)) else {
                self.burst = 0;
                return Poll::Pending;
            };
            self.burst += 1;
            let lines = reader.take_lines();
            if lines.is_none() && reader.is_closed() {
                return Poll::Ready(Event::Closed(reader.source));
            }
            self.readers.push_back(reader);
            if let Some(lines) = lines {
                return Poll::Ready(lines);
            }
        }
        self.burst = 0;
        context.waker().wake_by_ref();
        Poll::Pending
    }

    /// The lines that were written by now. It asks the kernel, because Tokio only knows what was ready when it last polled.
    pub(crate) fn drain(&mut self) -> Vec<Event> {
        let pipes = self.readers.iter().map(|reader| reader.pipe.receiver.as_fd());
        let mut pipes = Vec::from_iter(pipes.map(|pipe| PollFd::new(pipe, PollFlags::POLLIN)));
        let has_failed = poll(&mut pipes, PollTimeout::ZERO).is_err();
        let ready =
            Vec::from_iter(pipes.iter().map(|pipe| has_failed || pipe.any() != Some(false)));
        let mut events = Vec::new();
        for (reader, is_ready) in self.readers.iter_mut().zip(ready) {
            if is_ready {
                reader.pipe.drain();
            }
            if let Some(terminal) = &mut reader.terminal {
                terminal.drain();
            }
            events.extend(std::iter::from_fn(|| reader.take_lines()));
        }
        events
    }

    pub(crate) fn take_unfinished(&mut self) -> Vec<(Source, Vec<u8>)> {
        let mut all = Vec::new();
        for Reader { source, pipe, terminal } in &mut self.readers {
            for stream in
                terminal.iter_mut().chain([pipe]).filter(|stream| !stream.buffer.is_empty())
            {
                stream.searched = 0;
                all.push((*source, std::mem::take(&mut stream.buffer)));
            }
        }
        all
    }
}

/// The output of one process.
struct Reader {
    source: Source,
    pipe: Stream,
    terminal: Option<Stream>,
}

impl Reader {
    fn is_closed(&self) -> bool {
        self.pipe.is_closed && self.terminal.as_ref().is_none_or(|terminal| terminal.is_closed)
    }

    /// Whether it has new bytes, or a stream has ended. Otherwise the task is woken when that changes.
    fn fill(&mut self, context: &mut Context<'_>) -> bool {
        let Some(terminal) = &mut self.terminal else { return self.pipe.fill(context) };
        if self.pipe.searched < self.pipe.buffer.len() {
            // Those bytes have waited for the lines of the terminal.
            return true;
        }
        let has_news = self.pipe.fill(context) || terminal.fill(context);
        if has_news {
            // A terminal becomes ready only after a kernel thread has run, but a read waits for that thread.
            terminal.drain();
        }
        has_news
    }

    /// An error never overtakes earlier output, so that it ends the log of a crash.
    fn take_lines(&mut self) -> Option<Event> {
        let lines = self
            .terminal
            .as_mut()
            .and_then(Stream::take_lines)
            .or_else(|| self.pipe.take_lines())?;
        Some(Event::Lines(self.source, lines))
    }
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

    /// Whether it has read more bytes, or their end.
    fn fill(&mut self, context: &mut Context<'_>) -> bool {
        if self.is_closed {
            return false;
        }
        self.buffer.reserve(CHUNK);
        let mut chunk = (&mut self.receiver).take(CHUNK as u64);
        let read = pin!(chunk.read_buf(&mut self.buffer)).poll(context);
        // A terminal ends with EIO.
        self.is_closed = matches!(read, Poll::Ready(Ok(0) | Err(_)));
        read.is_ready()
    }

    /// Reads what was written so far.
    fn drain(&mut self) {
        let (mut chunk, most) = ([0; 4096], self.buffer.len() + CAPACITY);
        while self.buffer.len() < most
            && let Ok(length @ 1..) = nix::unistd::read(&self.receiver, &mut chunk)
        {
            self.buffer.extend(&chunk[..length]);
        }
    }

    fn take_lines(&mut self) -> Option<Vec<u8>> {
        let whole = match self.buffer[self.searched..].iter().rposition(|byte| *byte == b'\n') {
            _ if self.is_closed => self.buffer.len(),
            Some(last) => self.searched + last + 1,
            None if self.buffer.len() >= LONGEST_LINE => self.buffer.len(),
            None => 0,
        };
        let lines = self.buffer.drain(..whole).as_slice().to_vec();
        self.searched = self.buffer.len();
        (!lines.is_empty()).then_some(lines)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::poll_fn;
    use std::io::{PipeWriter, Write};
    use std::os::unix::net::UnixStream;

    fn text(event: Event) -> String {
        match event {
            Event::Lines(_, bytes) => String::from_utf8(bytes).unwrap(),
            _ => "closed".to_owned(),
        }
    }

    async fn next(output: &mut Output) -> String {
        text(poll_fn(|context| output.poll_next(context)).await)
    }

    fn process(output: &mut Output, terminal: Option<OwnedFd>) -> PipeWriter {
        let (reader, writer) = io::pipe().unwrap();
        output.add(reader.into(), terminal, Source::Points).unwrap();
        writer
    }

    #[tokio::test]
    async fn a_drain_has_the_lines_that_tokio_has_not_noticed() {
        let mut output = Output::default();
        let [mut first, _silent, mut last] = [(); 3].map(|()| process(&mut output, None));
        first.write_all(b"one\ntw").unwrap();
        last.write_all(b"three\n").unwrap();
        assert_eq!(Vec::from_iter(output.drain().into_iter().map(text)), ["one\n", "three\n"]);
        first.write_all(b"o").unwrap();
        drop(first);
        assert_eq!([next(&mut output).await, next(&mut output).await], ["two", "closed"]);
    }

    #[tokio::test]
    async fn an_error_follows_the_lines_of_the_terminal() {
        let (mut output, (ours, mut terminal)) = (Output::default(), UnixStream::pair().unwrap());
        ours.set_nonblocking(true).unwrap();
        let mut errors = process(&mut output, Some(ours.into()));
        terminal.write_all(b"working\n").unwrap();
        errors.write_all(b"panic\n").unwrap();
        assert_eq!([next(&mut output).await, next(&mut output).await], ["working\n", "panic\n"]);
    }

    #[tokio::test]
    async fn much_output_delays_no_other_process() {
        let mut output = Output::default();
        let [mut busy, mut quiet] = [(); 2].map(|()| process(&mut output, None));
        busy.write_all(&[b'\n'; 2 * CHUNK]).unwrap();
        quiet.write_all(b"elected\n").unwrap();
        assert_eq!(next(&mut output).await.len(), CHUNK);
        assert_eq!(next(&mut output).await, "elected\n");
    }
}
