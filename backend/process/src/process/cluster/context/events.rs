//! The events of a cluster: timers and output come in, and news for the driver goes out.

use super::output::{BACKLOG, Event, Source, read, read_both};
use super::timers::Timers;
use crate::process::NodeProcess;
use chaos_core::driver::Alarm;
use chaos_node::{Nanos, NodeId};
use std::collections::VecDeque;
use std::io;
use std::os::fd::OwnedFd;
use tokio::net::unix::pipe;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::task::JoinSet;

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
}

pub struct Events {
    timers: Timers<Timer>,
    /// What the driver has not received yet.
    news: VecDeque<News>,
    sender: Sender<Event>,
    output: Receiver<Event>,
    readers: JoinSet<()>,
}

impl Events {
    pub fn new(now: Nanos) -> Events {
        let mut timers = Timers::new(now);
        timers.set(now, now + TICK, Timer::Tick);
        let (sender, output) = channel(BACKLOG);
        Events { timers, news: VecDeque::new(), sender, output, readers: JoinSet::new() }
    }

    /// Waits for the next input. It can be cancelled.
    pub async fn next(&mut self, now: Nanos) -> Input {
        tokio::select! {
            biased;
            Some((at, timer)) = self.timers.next(now) => Input::Timer(at, timer),
            Some(event) = self.output.recv() => Input::Output(event),
        }
    }

    /// Output that has been read, but not handled.
    pub fn pending_output(&mut self) -> Option<Event> {
        self.output.try_recv().ok()
    }

    /// Reads the output of a process from now on.
    pub fn follow(&mut self, process: &mut NodeProcess, source: Source) -> io::Result<()> {
        let Some(output) = process.take_stdout() else { return Ok(()) };
        let Some(terminal) = process.take_terminal() else { return self.read(output, source) };
        let terminal = pipe::Receiver::from_owned_fd_unchecked(terminal)?;
        let errors = pipe::Receiver::from_owned_fd(output)?;
        self.readers.spawn_local(read_both(terminal, errors, source, self.sender.clone()));
        Ok(())
    }

    pub fn read(&mut self, output: OwnedFd, source: Source) -> io::Result<()> {
        let output = pipe::Receiver::from_owned_fd(output)?;
        self.readers.spawn_local(read(output, source, self.sender.clone()));
        Ok(())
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
