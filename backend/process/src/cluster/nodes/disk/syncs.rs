//! Handles the intercepted fsyncs of a node: delays them on a slow disk, and fails them with EIO on a broken disk. Such
//! an error loses no written data, unlike an error of the simulated block device in a deterministic run.

use super::state::{Shared, State};
use crate::syncs::{Interrupted, Subject};
use crate::{Sync, Syncs};
use chaos_plan::faults::disk::DiskTrouble;
use std::collections::BTreeMap;
use std::io;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{Builder, sleep};
use std::time::{Duration, Instant};

/// How long a program may take to exit after EINTR.
const REACTION: Duration = Duration::from_secs(1);

/// The intercepted fsyncs of one process and its children.
struct Answers {
    disk: Shared,
    syncs: Syncs,
    /// The fsyncs that are being delayed, by the id of the calling thread.
    held: Mutex<BTreeMap<u32, Sync>>,
}

/// When the delayed fsync of a thread may proceed.
struct Release {
    at: Instant,
    thread: u32,
    fault: usize,
}

/// Starts dedicated threads that handle intercepted fsyncs, so that no fsync waits for the event loop of chaos.
pub(super) fn serve(disk: Shared, syncs: Syncs) -> io::Result<()> {
    let receiver = Arc::new(Answers { disk, syncs, held: Mutex::default() });
    let (releaser, (later, due)) = (receiver.clone(), channel());
    Builder::new().name("chaos-disk".to_owned()).spawn(move || receiver.receive(&later))?;
    Builder::new().name("chaos-slow-disk".to_owned()).spawn(move || releaser.release(due))?;
    Ok(())
}

impl Answers {
    fn receive(&self, later: &Sender<Release>) {
        self.syncs.receive_promptly();
        while let Some(next) = self.syncs.next() {
            let mut state = self.disk.lock();
            match next {
                Ok(sync) => self.answer(sync, &mut state, later),
                Err(Interrupted) => state.interruptible_until = Some(Instant::now() + REACTION),
            }
        }
    }

    fn answer(&self, sync: Sync, state: &mut State, later: &Sender<Release>) {
        // The node calls fsync again, so it has survived any earlier EINTR.
        state.interruptible_until = None;
        match state.troubles.disk().filter(|_| state.is_ours(&sync)) {
            Some((fault, DiskTrouble::Slow { sync: delay })) => {
                let at = Instant::now() + Duration::from(delay);
                if self.syncs.are_interruptible {
                    state.interruptible_until = Some(at + REACTION);
                }
                // A thread that a signal has interrupted repeats its fsync. Its delay does not start again then.
                if self.held().insert(sync.thread, sync).is_none() {
                    let _ = later.send(Release { at, thread: sync.thread, fault });
                }
            }
            Some((fault, DiskTrouble::Broken)) => {
                state.harm.entry(fault).or_default().failed += 1;
                state.refused = Some((fault, Instant::now()));
                self.syncs.refuse(sync);
            }
            _ => drop(self.syncs.allow(sync)),
        }
    }

    fn release(&self, due: Receiver<Release>) {
        for Release { at, thread, fault } in due {
            sleep(at.saturating_duration_since(Instant::now()));
            let sync = self.held().remove(&thread);
            let mut state = self.disk.lock();
            if sync.is_some_and(|sync| self.syncs.allow(sync)) {
                state.harm.entry(fault).or_default().syncs += 1;
                if self.held().is_empty() {
                    state.interruptible_until = None;
                }
            }
        }
    }

    fn held(&self) -> MutexGuard<'_, BTreeMap<u32, Sync>> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Notes a log line that says that an fsync failed with EINTR. On a busy host a node can exit before chaos sees the
/// interruption, so its log is the only evidence. A disk with a block device has no such interruptions.
pub(super) fn logged(disk: &Shared, line: &str) {
    let names_eintr =
        || line.contains("EINTR") || line.to_lowercase().contains("interrupted system call");
    if !(line.contains("sync") && names_eintr()) {
        return;
    }
    let mut state = disk.lock();
    if state.latest.is_some() && state.device.is_none() {
        state.interruptible_until = state.interruptible_until.max(Some(Instant::now() + REACTION));
    }
}

impl State {
    /// Whether to apply faults to this fsync here: not if nodes share the file, or the block device applies them.
    fn is_ours(&self, sync: &Sync) -> bool {
        let path = sync.path().unwrap_or_default();
        let is_shared = self.shared.iter().any(|shared| path.starts_with(shared));
        let volume_does_it = match sync.subject {
            Subject::File(_) => self.holds_all || path.starts_with(&self.folder),
            Subject::Mapping => true,
            Subject::FileSystem(_) => false,
        };
        !(is_shared || (self.device.is_some() && volume_does_it))
    }
}

#[cfg(test)]
mod tests {
    use super::{Shared, logged};

    #[test]
    fn an_interrupted_sync_in_the_log_excuses_an_exit_only_if_syncs_are_intercepted() {
        for (latest, line, expected) in [
            (Some(0), "fdatasync: Interrupted system call", true),
            (Some(0), "sync /data/wal: interrupted system call", true),
            (Some(0), "read: Interrupted system call", false),
            (Some(0), "fsync: Bad file descriptor", false),
            (None, "fdatasync: Interrupted system call", false),
        ] {
            let disk = Shared::default();
            disk.lock().latest = latest;
            logged(&disk, line);
            assert_eq!(disk.lock().interruptible_until.is_some(), expected, "{line}");
        }
    }
}
