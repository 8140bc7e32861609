//! The faults of one disk. The threads that handle intercepted fsyncs share them with the cluster's event loop.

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
    /// If the node exits before this time, the cause may be an fsync that returned EINTR because chaos intercepted it.
    pub(super) interruptible_until: Option<Instant>,
    /// The last fault that delayed or failed fsyncs, or else the plan's first such fault.
    pub(super) latest: Option<usize>,
    /// The last fault that broke the device.
    pub(super) broken_by: Option<usize>,
    pub(super) folder: PathBuf,
    /// The directories that nodes share. Disk faults do not apply to them.
    pub(super) shared: Vec<PathBuf>,
    /// Whether all files of the node are on this disk, whatever their paths are, as those of a container are.
    pub(super) holds_all: bool,
    /// The block device of the node's volume, if it has a volume.
    pub(super) device: Option<Arc<Device>>,
    /// The time that the device takes for a flush.
    pub(super) flush: Nanos,
    /// The device's counters when they were last added to `harm`.
    pub(super) counted: Status,
}

impl State {
    /// The disk fault that explains why the node has exited, perhaps by `signal`. Any recent disk error explains a
    /// deliberate exit or abort, but SIGBUS or SIGSEGV only where the kernel reports I/O errors that way.
    pub(super) fn culprit(&self, signal: Option<i32>) -> Option<usize> {
        // How long after a disk error an exit is blamed on it. PostgreSQL waits five seconds for its processes.
        const SOON: Duration = Duration::from_secs(10);
        let refused = self.refused.filter(|(_, when)| when.elapsed() < SOON);
        let status = self.status();
        let failed = self.broken_by.filter(|_| status.error_age.is_some_and(|age| age < SOON));
        let interrupted = self.interruptible_until.is_some_and(|end| Instant::now() < end);
        let fault = match signal {
            // An I/O error in a mapped file explains SIGBUS. A full disk does not: a program can reserve the space.
            Some(libc::SIGBUS) => failed,
            // A read error late in `execve` causes SIGSEGV. In a container any disk error may, because `abort` falls
            // back to SIGSEGV in process 1, which ignores its own SIGABRT.
            Some(libc::SIGSEGV) if !self.holds_all => failed.filter(|_| status.failed_reads > 0),
            _ => self.troubles.full_disk().or(refused.map(|(fault, _)| fault)).or(failed),
        };
        fault.or(self.latest.filter(|_| interrupted))
    }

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

    /// Attributes the device's delayed and failed requests since the last call to the active fault.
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

    /// Heals a fault. Returns true if the disk was full and now has room.
    pub(super) fn lift(&mut self, fault: usize) -> bool {
        let filled = self.troubles.full_disk() == Some(fault);
        if filled {
            // Blame the full disk for a while longer, because a program that got ENOSPC needs time to exit.
            self.refused = Some((fault, Instant::now()));
        }
        self.count();
        self.troubles.lift(fault);
        self.configure();
        filled && self.troubles.full_disk().is_none()
    }
}
