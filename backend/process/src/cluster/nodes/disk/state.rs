//! The faults of one disk. The threads that answer its syncs share them with the cluster's loop.

use crate::volumes::{Device, Settings, Status};
use chaos_node::Nanos;
use chaos_plan::faults::Trouble;
use chaos_plan::faults::disk::DiskTrouble;
use chaos_run::world::troubles::{Harm, Troubles};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

#[derive(Clone, Default)]
pub(super) struct Shared(Arc<Mutex<State>>);

impl Shared {
    pub(super) fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Default)]
pub(super) struct State {
    pub(super) troubles: Troubles,
    pub(super) harm: BTreeMap<usize, Harm>,
    /// When the disk last failed since the node's last start, and the fault that did it.
    pub(super) refused: Option<(usize, Instant)>,
    /// If the node exits before then, a sync may have returned EINTR because the tester intercepted it.
    pub(super) interruptible_until: Option<Instant>,
    /// The last fault that was injected into syncs, or else the plan's first.
    pub(super) latest: Option<usize>,
    /// The last fault that broke the device.
    pub(super) broken_by: Option<usize>,
    /// The node's folder.
    pub(super) folder: PathBuf,
    /// The directories that are on no node's disk.
    pub(super) shared: Vec<PathBuf>,
    /// Whether all files of the node are on this disk, whatever their paths are, as those of a container are.
    pub(super) holds_all: bool,
    /// That of its volume.
    pub(super) device: Option<Arc<Device>>,
    /// The time that the device takes for a flush.
    pub(super) flush: Nanos,
    /// What the device has done that is part of `harm`.
    pub(super) counted: Status,
}

impl State {
    /// The fault that excuses an exit, perhaps by a fatal signal. Any error excuses a deliberate exit or abort. An invalid
    /// memory access is excused only where the kernel has no other way to report the error.
    pub(super) fn culprit(&self, signal: Option<i32>) -> Option<usize> {
        // PostgreSQL waits five seconds for its processes before it ends.
        const SOON: Duration = Duration::from_secs(10);
        let refused = self.refused.filter(|(_, when)| when.elapsed() < SOON);
        let status = self.status();
        let failed = self.broken_by.filter(|_| status.error_age.is_some_and(|age| age < SOON));
        let interrupted = self.interruptible_until.is_some_and(|end| Instant::now() < end);
        let fault = match signal {
            // A program can reserve the space of a mapped file, but cannot prevent an I/O error in it.
            Some(libc::SIGBUS) => failed,
            // A read error late in `execve` causes it. So does `abort` in the first process of a container, which ignores
            // its own SIGABRT.
            Some(libc::SIGSEGV) if !self.holds_all => failed.filter(|_| status.failed_reads > 0),
            _ => self.troubles.full_disk().or(refused.map(|(fault, _)| fault)).or(failed),
        };
        fault.or(self.latest.filter(|_| interrupted))
    }

    /// Injects a fault.
    pub(super) fn add(&mut self, fault: usize, trouble: DiskTrouble) {
        self.count();
        self.troubles.add(fault, Trouble::Disk(trouble));
        self.configure();
    }

    /// Makes the device behave as the present fault says.
    pub(super) fn configure(&mut self) {
        let mut settings = Settings { flush: self.flush, ..Settings::default() };
        match self.troubles.disk() {
            Some((fault, DiskTrouble::Slow { sync })) => {
                settings.fsync = sync;
                self.latest = Some(fault);
            }
            Some((fault, DiskTrouble::Broken)) => {
                settings.is_broken = true;
                (self.latest, self.broken_by) = (Some(fault), Some(fault));
            }
            Some((fault, DiskTrouble::Unreadable)) => {
                settings.is_unreadable = true;
                self.broken_by = Some(fault);
            }
            Some((_, DiskTrouble::Full | DiskTrouble::BitFlip)) | None => {}
        }
        if let Some(device) = &self.device {
            device.configure(settings).expect("a device takes any settings");
        }
    }

    /// Adds what the device has done to the harm of the present fault.
    fn count(&mut self) {
        let (before, now) = (self.counted, self.status());
        if let Some((fault, _)) = self.troubles.disk() {
            let harm = self.harm.entry(fault).or_default();
            harm.syncs += now.delayed - before.delayed;
            harm.failed += now.failed - before.failed;
            harm.failed_reads += now.failed_reads - before.failed_reads;
        }
        self.counted = now;
    }

    fn status(&self) -> Status {
        let status = self.device.as_ref().map(|device| device.status());
        status.transpose().expect("a device always has a status").unwrap_or_default()
    }

    /// Ends a fault. True if the disk was full, and is no longer.
    pub(super) fn lift(&mut self, fault: usize) -> bool {
        let filled = self.troubles.full_disk() == Some(fault);
        if filled {
            // A program that found no room needs a moment to end.
            self.refused = Some((fault, Instant::now()));
        }
        self.count();
        self.troubles.lift(fault);
        self.configure();
        filled && self.troubles.full_disk().is_none()
    }
}
