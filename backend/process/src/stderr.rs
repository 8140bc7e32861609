//! Reads the standard error of processes, and keeps its end.

use chaos_os::sync::lock;
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags, EpollTimeout};
use nix::unistd::read;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::Builder;

/// How much of a node's standard error is kept.
const KEPT: usize = 64 << 10;
/// How much is read from one pipe before it is another one's turn.
const PORTION: usize = 1 << 20;

/// The thread that reads the standard error of all nodes, so that no node ever blocks on writing to
/// it.
#[derive(Debug)]
pub(crate) struct StderrThread {
    epoll: Epoll,
    tails: Mutex<BTreeMap<u64, Arc<Tail>>>,
    next: AtomicU64,
}

/// The last of what came through a pipe.
#[derive(Debug)]
pub(crate) struct Tail {
    stream: Mutex<Stream>,
}

#[derive(Debug)]
struct Stream {
    pipe: Option<OwnedFd>,
    kept: VecDeque<u8>,
}

impl StderrThread {
    pub(crate) fn start() -> io::Result<Arc<StderrThread>> {
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        let thread = StderrThread { epoll, tails: Mutex::default(), next: AtomicU64::new(0) };
        let thread = Arc::new(thread);
        let reader = Arc::downgrade(&thread);
        Builder::new().name("chaos-stderr".to_owned()).spawn(move || {
            while let Some(thread) = reader.upgrade() {
                thread.turn();
            }
        })?;
        Ok(thread)
    }

    /// Reads a pipe from now on until it ends.
    pub(crate) fn follow(&self, pipe: OwnedFd) -> io::Result<Arc<Tail>> {
        set_nonblocking(&pipe)?;
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        let event = EpollEvent::new(EpollFlags::EPOLLIN, id);
        let stream = Stream { pipe: None, kept: VecDeque::new() };
        let tail = Arc::new(Tail { stream: Mutex::new(stream) });
        // Before the pipe is watched, or its first event would not find the tail.
        let mut stream = lock(&tail.stream);
        lock(&self.tails).insert(id, tail.clone());
        self.epoll.add(&pipe, event)?;
        stream.pipe = Some(pipe);
        drop(stream);
        Ok(tail)
    }

    /// Returns now and then even if nothing happens, for the thread to end with its last owner.
    fn turn(&self) {
        const PATIENCE: u16 = 500;
        let mut events = [EpollEvent::empty(); 64];
        let count = self.epoll.wait(&mut events, EpollTimeout::from(PATIENCE)).unwrap_or(0);
        for event in &events[..count] {
            self.read(event.data());
        }
    }

    /// Closing a pipe that has ended is not enough: a child that has not executed its program yet has a copy. Epoll would
    /// report it again and again, and in an exact run time would stand still.
    fn read(&self, id: u64) {
        let Some(tail) = lock(&self.tails).get(&id).cloned() else { return };
        let mut stream = lock(&tail.stream);
        if stream.read_portion() {
            let _ = stream.pipe.take().map(|pipe| self.epoll.delete(pipe));
            lock(&self.tails).remove(&id);
        }
    }
}

impl Tail {
    /// What was kept, up to the last byte that the node wrote.
    pub(crate) fn kept(&self) -> Vec<u8> {
        let mut stream = lock(&self.stream);
        stream.read_portion();
        stream.kept.iter().copied().collect()
    }
}

impl Stream {
    /// Reads what there is, up to a portion. True if the pipe has ended.
    fn read_portion(&mut self) -> bool {
        let Some(pipe) = &self.pipe else { return true };
        let mut bytes = [0; KEPT];
        let mut total = 0;
        while total < PORTION {
            match read(pipe, &mut bytes) {
                Ok(0) => return true,
                Ok(count) => {
                    total += count;
                    self.kept.extend(&bytes[..count]);
                    let excess = self.kept.len().saturating_sub(KEPT);
                    self.kept.drain(..excess);
                }
                Err(Errno::EINTR) => {}
                Err(Errno::EAGAIN) => return false,
                Err(_) => return true,
            }
        }
        false
    }
}

pub(crate) fn set_nonblocking(pipe: impl AsFd) -> io::Result<()> {
    fcntl(pipe, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pipe_that_has_ended_is_not_reported_again_although_it_has_a_copy() {
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC).unwrap();
        let thread = StderrThread { epoll, tails: Mutex::default(), next: AtomicU64::new(0) };
        let (pipe, _) = io::pipe().unwrap();
        let _copy = pipe.try_clone().unwrap();
        thread.follow(pipe.into()).unwrap();
        while !lock(&thread.tails).is_empty() {
            thread.turn();
        }
        assert_eq!(thread.epoll.wait(&mut [EpollEvent::empty()], EpollTimeout::ZERO), Ok(0));
    }
}
