//! Snapshots inside runs: a run resumes from the last one whose inputs so far were the same as its own.
//!
//! Nobody says which runs will have successors. So a run leaves snapshots only where it repeats a recent run: that
//! happens to shrinking trials and to the futures of `chaos why`, and never to the seeds of a campaign. They are only a
//! cache, so it does not matter that real time decides where they are.

use super::machine::Machine;
use super::memory::Memory;
use super::snapshots::Cpu;
use chaos_os::sync::lock;
use std::collections::VecDeque;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

const MOST_SNAPSHOTS: usize = 12;
const RECENT_RUNS: usize = 64;

/// About how long it takes to copy a MiB of a machine to new memory.
const COPY: Duration = Duration::from_millis(1);

/// Between two snapshots a run works this many times as long as a snapshot takes. Once suffices for the last point
/// that it shares, because the next run is likely to branch there or later.
const SPACING: u32 = 4;

/// A hash of all that a machine has read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Prefix(u64);

impl Prefix {
    pub(super) fn then(self, input: &[u8]) -> Prefix {
        let mut hasher = DefaultHasher::new();
        (self, input).hash(&mut hasher);
        Prefix(hasher.finish())
    }
}

#[derive(Debug, Default)]
pub(super) struct Prefixes {
    /// The prefix of each of their inputs.
    recent: Mutex<VecDeque<Vec<Prefix>>>,
    /// The last was used last.
    snapshots: Mutex<Vec<Snapshot>>,
}

#[derive(Debug)]
struct Snapshot {
    prefix: Prefix,
    size: u64,
    /// None while it is being copied.
    machine: Option<Arc<Machine>>,
}

/// The way of one run through the points where others may branch.
pub(super) struct Trail<'a> {
    cache: &'a Prefixes,
    /// Those that it has in common with a recent run.
    shared: &'a [Prefix],
    /// When it passed the last snapshot.
    since: Instant,
}

impl Prefixes {
    /// Notes a run that begins, and returns the prefixes that it shares.
    pub(super) fn begin<'a>(&self, own: &'a [Prefix]) -> &'a [Prefix] {
        let mut recent = lock(&self.recent);
        let common =
            |other: &Vec<Prefix>| own.iter().zip(other).take_while(|(a, b)| a == b).count();
        let shared = recent.iter().map(common).max().unwrap_or(0);
        recent.push_front(own.to_vec());
        recent.truncate(RECENT_RUNS);
        &own[..shared]
    }

    /// A fork of the snapshot at the last of these prefixes that has one.
    pub(super) fn resume(&self, own: &[Prefix], cpu: &mut Cpu) -> Option<Machine> {
        let mut snapshots = lock(&self.snapshots);
        let (index, place, machine) =
            own.iter().enumerate().rev().find_map(|(index, prefix)| {
                let place = snapshots.iter().position(|it| it.prefix == *prefix)?;
                Some((index, place, snapshots[place].machine.clone()?))
            })?;
        snapshots[place..].rotate_left(1);
        drop(snapshots);
        let fork = cpu.fork(&machine).ok();
        if fork.is_none() {
            lock(&self.snapshots).retain(|it| it.prefix != own[index]);
        }
        fork
    }

    pub(super) fn trail<'a>(&'a self, shared: &'a [Prefix]) -> Trail<'a> {
        Trail { cache: self, shared, since: Instant::now() }
    }

    /// Evicts snapshots until all fit in so many bytes. Returns the memory of one.
    pub(super) fn trim(&self, room: u64) -> Option<Memory> {
        let mut snapshots = lock(&self.snapshots);
        let mut evicted = Vec::new();
        while snapshots.len() > MOST_SNAPSHOTS
            || snapshots.iter().map(|it| it.size).sum::<u64>() > room
        {
            evicted.push(snapshots.remove(0));
        }
        // Killing machines takes a while.
        drop(snapshots);
        evicted.into_iter().find_map(|it| Arc::into_inner(it.machine?)?.kill())
    }

    /// Without a snapshot, later runs only take longer. So errors do not matter.
    fn keep(&self, prefix: Prefix, machine: &Machine, size: u64, room: u64, cpu: &Cpu) {
        {
            let mut snapshots = lock(&self.snapshots);
            if snapshots.iter().any(|it| it.prefix == prefix) {
                return;
            }
            snapshots.push(Snapshot { prefix, size, machine: None });
        }
        let memory = self.trim(room).or_else(|| Memory::new().ok());
        let fork = memory.and_then(|memory| machine.fork(memory, cpu.number).ok());
        let mut snapshots = lock(&self.snapshots);
        match (snapshots.iter().position(|it| it.prefix == prefix), fork) {
            (Some(place), Some(fork)) => snapshots[place].machine = Some(Arc::new(fork)),
            (Some(place), None) => drop(snapshots.remove(place)),
            (None, _) => {}
        }
    }
}

impl Trail<'_> {
    /// The machine waits for the input with this index. All snapshots inside runs may take `room` bytes.
    pub(super) fn pass(&mut self, index: usize, machine: &Machine, room: u64, cpu: &Cpu) {
        let Some(prefix) = self.shared.get(index) else { return };
        let Some(size) = machine.memory().used().ok().filter(|size| *size <= room) else { return };
        let spacing = if index + 1 == self.shared.len() { 1 } else { SPACING };
        if self.since.elapsed() >= COPY * (size >> 20) as u32 * spacing {
            self.cache.keep(*prefix, machine, size, room, cpu);
            self.since = Instant::now();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Prefix, Prefixes};

    fn prefixes(inputs: &str) -> Vec<Prefix> {
        let mut prefix = Prefix::default();
        let then = |input| {
            prefix = prefix.then(&[input]);
            prefix
        };
        inputs.bytes().map(then).collect()
    }

    #[test]
    fn a_run_shares_only_what_an_earlier_one_has_read() {
        let cache = Prefixes::default();
        let shared = ["abcd", "xbcd", "abxd", "abcde"].map(|it| cache.begin(&prefixes(it)).len());
        assert_eq!(shared, [0, 0, 2, 4]);
    }
}
