//! The events of a cluster: timers and output come in, and news for the driver goes out.

use crate::output::{Event, Output, Source};
use crate::timers::Timers;
use chaos_node::{Nanos, NodeId};
use chaos_plan::plan::MOST_NODES;
use chaos_run::driver::Alarm;
use std::collections::VecDeque;
use std::io;
use std::os::fd::OwnedFd;
use std::task::{Context, Poll};
use tokio::net::unix::pipe;
use tokio::sync::mpsc::{Receiver, Sender, channel};

/// How often the tester measures how late it is, and looks for nodes that have exited.
pub const TICK: Nanos = Nanos::from_millis(50);

#[derive(Clone, Copy, Debug)]
pub enum Timer {
    Tick,
    /// A node has closed its output. Mostly it has exited with that, but a program may go on.
    Exit {
        node: NodeId,
        start: u32,
        pause: Nanos,
    },
    /// A node's restart policy starts it again after this start.
    Restart {
        node: NodeId,
        start: u32,
    },
    /// A slow node stands still for a step, or continues.
    Slow {
        fault: usize,
        node: NodeId,
        step: Nanos,
        stops: bool,
    },
    Clock {
        fault: usize,
        node: NodeId,
        every: Nanos,
    },
    /// The grace period of a node's shutdown is over.
    Grace {
        node: NodeId,
        start: u32,
    },
    /// It repeats while a fault's command is under way.
    Poll,
    /// A test command has closed its output.
    Commands,
    Driver(News),
}

/// An event for the driver.
#[derive(Clone, Copy, Debug)]
pub enum News {
    /// The main driver of a test template has exited with 0.
    Driven,
    /// The command of the scenario has ended.
    ScenarioEnded,
    Alarm(Alarm),
    /// A thread is held at the I/O point of this fault.
    Held {
        fault: usize,
    },
    /// A program has asked for a period without faults.
    Quiet {
        until: Nanos,
    },
    Slept {
        client: usize,
    },
    /// The test command of a client has exited with this code, or was killed.
    Exited {
        client: usize,
        code: Option<i32>,
    },
    /// With its place in the trace.
    Observed {
        index: usize,
        is_current: bool,
        /// Whether the node has stated its time. Otherwise that is when chaos read it.
        has_time: bool,
    },
    Down {
        node: NodeId,
        crashed: bool,
    },
    /// A shutdown or a fault's command is over.
    Executed {
        fault: usize,
        node: NodeId,
    },
}

pub enum Input {
    /// With the time for which it was set.
    Timer(Nanos, Timer),
    Output(Event),
    /// A [watched](Events::watch) descriptor has become readable.
    Changed,
}

/// A change that a tick would notice too, but perhaps much later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Watched {
    /// The exit of this process.
    Exit(i32),
    /// The first write of an SDK.
    FirstWrite,
}

pub struct Events {
    timers: Timers<Timer>,
    /// What the driver has not received yet.
    news: VecDeque<News>,
    output: Output,
    watched: Vec<(Watched, pipe::Receiver)>,
    /// For the responses to `status`.
    sender: Sender<Event>,
    responses: Receiver<Event>,
}

impl Events {
    pub fn new(now: Nanos) -> Events {
        let mut timers = Timers::new(now);
        timers.set(now, now + TICK, Timer::Tick);
        let (sender, responses) = channel(MOST_NODES.into());
        Events {
            timers,
            news: VecDeque::new(),
            output: Output::default(),
            watched: Vec::new(),
            sender,
            responses,
        }
    }

    /// A timer goes before output, which may never end.
    pub fn poll_next(&mut self, now: Nanos, context: &mut Context<'_>) -> Poll<Input> {
        if let Some((at, timer)) = self.timers.poll_due(now, context) {
            Poll::Ready(Input::Timer(at, timer))
        } else if let Poll::Ready(Some(response)) = self.responses.poll_recv(context) {
            Poll::Ready(Input::Output(response))
        } else if let Poll::Ready(event) = self.output.poll_next(context) {
            Poll::Ready(Input::Output(event))
        } else {
            let before = self.watched.len();
            self.watched.retain(|(_, file)| file.poll_read_ready(context).is_pending());
            if self.watched.len() < before { Poll::Ready(Input::Changed) } else { Poll::Pending }
        }
    }

    /// Reports once that the descriptor is readable, and reads nothing. It is opened only if that change is not watched yet.
    pub fn watch(
        &mut self,
        change: Watched,
        open: &dyn Fn() -> io::Result<OwnedFd>,
    ) -> io::Result<()> {
        if self.watched.iter().all(|(known, _)| *known != change) {
            self.watched.push((change, pipe::Receiver::from_owned_fd_unchecked(open()?)?));
        }
        Ok(())
    }

    /// All lines that processes have written by now, and the responses to `status`. It does not wait.
    pub fn drain(&mut self) -> Vec<Event> {
        let mut events = Vec::from_iter(std::iter::from_fn(|| self.responses.try_recv().ok()));
        events.extend(self.output.drain());
        events
    }

    /// The last lines that still lack their line break.
    pub fn take_unfinished(&mut self) -> Vec<(Source, Vec<u8>)> {
        self.output.take_unfinished()
    }

    /// Reads a pipe from now on. With a terminal, the pipe is the standard error.
    pub fn read(
        &mut self,
        pipe: OwnedFd,
        terminal: Option<OwnedFd>,
        source: Source,
    ) -> io::Result<()> {
        self.output.add(pipe, terminal, source)
    }

    pub fn sender(&self) -> Sender<Event> {
        self.sender.clone()
    }

    pub fn set(&mut self, now: Nanos, at: Nanos, timer: Timer) {
        self.timers.set(now, at, timer);
    }

    pub fn cancel(&mut self, is_cancelled: impl Fn(&Timer) -> bool) {
        self.timers.cancel(is_cancelled);
    }

    /// How long ago the next timer should have fired.
    pub fn overdue(&self, now: Nanos) -> Nanos {
        now.saturating_sub(self.timers.first().unwrap_or(now))
    }

    pub fn announce(&mut self, news: News) {
        self.news.push_back(news);
    }

    pub fn has_news(&self) -> bool {
        !self.news.is_empty()
    }

    pub fn take_news(&mut self) -> Option<News> {
        self.news.pop_front()
    }
}
