//! Snapshots: machines that stand still with a booted cluster, so that runs can fork from them.
//!
//! They are only a cache. A fork does the same as a machine that boots with the same order and continues, and that
//! is what a run gets when there is no memory for a snapshot, or when its snapshot was killed.

use super::machine::{Machine, POLL, Stop, Watch};
use super::memory::Memory;
use super::protocol::Booted;
use chaos_plan::plan::BusyLoop;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

/// The most snapshots of one workload. A campaign needs one for each size of cluster and kind of disk that its seeds
/// sample, and as many for second executions. Older ones belong to seeds that it has left behind.
const MOST_OF_WORKLOAD: usize = 8;
/// The most boots without a snapshot that are remembered.
const MOST_SEEN: usize = 256;

/// Runs with equal keys fork from the same snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Key {
    pub(super) workload: String,
    /// All that the machine has read.
    pub(super) order: Vec<u8>,
    pub(super) loops: Vec<BusyLoop>,
    /// A second execution has a boot of its own. Otherwise it could not show that the boot is deterministic.
    pub(super) is_second: bool,
}

/// Where a machine runs.
#[derive(Debug)]
pub(super) struct Cpu {
    pub(super) number: usize,
    /// That of its last fork, for the next.
    memory: Option<Memory>,
}

impl Cpu {
    pub(super) fn new(number: usize) -> Cpu {
        Cpu { number, memory: None }
    }

    /// A fork that runs here.
    pub(super) fn fork(&mut self, snapshot: &Machine) -> Result<Machine, Stop> {
        snapshot.fork(self.memory.take().map_or_else(Memory::new, Ok)?, self.number)
    }

    /// Kills a machine whose run is over.
    pub(super) fn recycle(&mut self, machine: Machine) {
        self.memory = machine.kill();
    }
}

#[derive(Debug)]
pub(super) struct Snapshots {
    /// How much memory all may take, in bytes.
    limit: u64,
    /// The last was used last.
    entries: Mutex<Vec<(Key, Entry)>>,
    /// Signals the end of a boot.
    booted: Condvar,
}

#[derive(Clone, Debug)]
enum Entry {
    Booting,
    /// One run has had this boot for itself.
    Seen,
    Ready(Arc<Snapshot>),
    TooLarge,
}

impl Entry {
    fn size(&self) -> u64 {
        if let Entry::Ready(snapshot) = self { snapshot.size } else { 0 }
    }
}

#[derive(Debug)]
struct Snapshot {
    machine: Machine,
    booted: Booted,
    size: u64,
}

impl Snapshots {
    pub(super) fn new(limit: u64) -> Snapshots {
        Snapshots { limit, entries: Mutex::default(), booted: Condvar::new() }
    }

    /// A machine for one run, in the state in which `boot` leaves it. Unless it is known to be shared, a boot gets a
    /// snapshot only when a second run needs it.
    pub(super) fn machine(
        &self,
        (key, is_shared): (&Key, bool),
        cpu: &mut Cpu,
        watch: &Watch<'_>,
        boot: &dyn Fn() -> Result<(Machine, Booted), Stop>,
    ) -> Result<(Machine, Booted), Stop> {
        if self.limit == 0 {
            return boot();
        }
        let snapshot = match self.find(key, is_shared, watch)? {
            Some(Entry::Ready(snapshot)) => snapshot,
            Some(_) => return boot(),
            None => {
                let mut claim = Claim { snapshots: self, key, entry: None };
                let (machine, booted) = boot()?;
                let size = machine.memory().used()?;
                if size > self.limit {
                    claim.entry = Some(Entry::TooLarge);
                    return Ok((machine, booted));
                }
                let snapshot = Arc::new(Snapshot { machine, booted, size });
                claim.entry = Some(Entry::Ready(snapshot.clone()));
                snapshot
            }
        };
        match cpu.fork(&snapshot.machine) {
            Ok(fork) => Ok((fork, snapshot.booted)),
            Err(_) => {
                let is_it =
                    |entry: &Entry| matches!(entry, Entry::Ready(it) if Arc::ptr_eq(it, &snapshot));
                self.entries().retain(|(_, entry)| !is_it(entry));
                drop(snapshot);
                boot()
            }
        }
    }

    /// The bytes that the limit leaves for snapshots inside runs, which save less than those of boots.
    pub(super) fn room(&self) -> u64 {
        self.limit.saturating_sub(self.entries().iter().map(|(_, entry)| entry.size()).sum())
    }

    /// Kills all snapshots. Boots that are under way add theirs later.
    pub(super) fn clear(&self) {
        self.entries().retain(|(_, entry)| !matches!(entry, Entry::Ready(_)));
    }

    /// Waits while another thread boots this key. After `None` the caller must boot it.
    fn find(&self, key: &Key, is_shared: bool, watch: &Watch<'_>) -> Result<Option<Entry>, Stop> {
        loop {
            let mut entries = self.entries();
            let Some(place) = entries.iter().position(|(known, _)| known == key) else {
                if is_shared {
                    entries.push((key.clone(), Entry::Booting));
                    return Ok(None);
                }
                let seen: Vec<_> =
                    (0..entries.len()).filter(|it| matches!(entries[*it].1, Entry::Seen)).collect();
                if seen.len() >= MOST_SEEN {
                    entries.remove(seen[0]);
                }
                entries.push((key.clone(), Entry::Seen));
                return Ok(Some(Entry::Seen));
            };
            if matches!(entries[place].1, Entry::Seen) {
                entries[place].1 = Entry::Booting;
                return Ok(None);
            }
            if !matches!(entries[place].1, Entry::Booting) {
                entries[place..].rotate_left(1);
                return Ok(entries.last().map(|(_, entry)| entry.clone()));
            }
            drop(self.booted.wait_timeout(entries, POLL));
            watch.check()?;
        }
    }

    fn entries(&self) -> MutexGuard<'_, Vec<(Key, Entry)>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A key that this thread boots. However that ends, the threads that wait for it continue.
struct Claim<'a> {
    snapshots: &'a Snapshots,
    key: &'a Key,
    entry: Option<Entry>,
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        let mut entries = self.snapshots.entries();
        entries.retain(|(key, _)| key != self.key);
        entries.extend(self.entry.take().map(|entry| (self.key.clone(), entry)));
        let mut evicted = Vec::new();
        while let Some(place) = surplus(&entries, &self.key.workload, self.snapshots.limit) {
            evicted.push(entries.remove(place));
        }
        // Killing machines takes a while.
        drop(entries);
        self.snapshots.booted.notify_all();
    }
}

/// The least recently used entry, if there are too many of a workload or they take too much memory.
fn surplus(entries: &[(Key, Entry)], workload: &str, limit: u64) -> Option<usize> {
    let is_own = |(key, entry): &(Key, Entry)| {
        key.workload == workload && !matches!(entry, Entry::Booting | Entry::Seen)
    };
    if entries.iter().filter(|entry| is_own(entry)).count() > MOST_OF_WORKLOAD {
        return entries.iter().position(is_own);
    }
    let is_full = entries.iter().map(|(_, entry)| entry.size()).sum::<u64>() > limit;
    entries.iter().position(|(_, entry)| is_full && entry.size() > 0)
}
