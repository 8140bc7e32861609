//! The disk of a node, and its faults.
//!
//! In a deterministic run, a node's folder is a [`Volume`], whose module describes the fault model. Other files, and
//! all files in real time, only get slow and failing fsyncs: see [`syncs`].
//!
//! Most programs exit when an fsync fails. That is no crash: such a node is restarted when its disk works again.

mod inventory;
mod power;
mod state;
mod syncs;

pub use power::describe_power_cut;

use super::service::fatal_signal;
use crate::launcher::{Launcher, Site, Start};
use crate::volumes::Settings;
use crate::{Sizes, Syncs, Volume, share_mounts};
use chaos_node::{Nanos, NodeId, Observation, Rng};
use chaos_plan::facts::steps::{Listing, ListingRecord};
use chaos_plan::faults::disk::DiskTrouble::{self, BitFlip, Broken, Full, Unreadable};
use chaos_plan::faults::power_cut::Files;
use chaos_plan::faults::{Limits, Trouble};
use chaos_plan::plan::{ClusterSpec, Disks};
use chaos_run::world::troubles::Harm;
use chaos_system::Place;
use inventory::Inventory;
use power::Cuts;
use state::{Shared, State};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::ExitStatus;

/// A placeholder for a fault's index. It is blamed if an intercepted fsync makes a node exit during the boot.
const NO_FAULT: usize = usize::MAX;

/// Whether chaos intercepts the fsyncs of nodes, in order to delay or fail them.
pub fn intercepts_syncs(spec: &ClusterSpec) -> bool {
    spec.disks == Disks::Failing
}

#[derive(Default)]
pub struct Disk {
    faults: Shared,
    /// The node's own file system. Only a disk that may lose power or fill up has one.
    volume: Option<Volume>,
    pub cuts: Cuts,
    inventory: RefCell<Inventory>,
    /// The listing of the node's files at each restart, with its time.
    listings: Vec<(Nanos, Listing)>,
}

impl Disk {
    /// Creates the disk of each node. A disk is a volume if the plan has a fault that needs one and the mode allows it.
    pub fn all(site: &Site, limits: Limits, launcher: &dyn Launcher) -> io::Result<Vec<Disk>> {
        let has_volumes =
            limits(Trouble::Disk(Full)).is_none() && site.spec.disks > Disks::Reliable;
        if has_volumes {
            share_mounts(site.arena.files())?;
        }
        let size = Sizes::of(&site.spec.target, launcher.manifest()).disk;
        let disk = |node| {
            let folder = site.arena.data_dir(node);
            let volume = has_volumes.then(|| Volume::create(&folder, size)).transpose()?;
            if let Some(volume) = volume.as_ref().filter(|_| site.spec.starts_unflushed) {
                // The empty folder is ours, so no power cut may lose it.
                volume.sync()?;
            }
            let (faults, shared) = (Shared::default(), launcher.elsewhere(site, node));
            *faults.lock() = State {
                device: volume.as_ref().map(Volume::device),
                folder,
                shared,
                holds_all: launcher.is_container(node),
                latest: intercepts_syncs(&site.spec).then_some(NO_FAULT),
                ..State::default()
            };
            Ok(Disk { faults, volume, ..Disk::default() })
        };
        site.spec.node_ids().map(disk).collect()
    }

    /// Flushes the disk once the cluster serves, as if it had been set up long ago, unless the run starts unflushed.
    /// It also samples the disk's flush latency from the run's seed.
    pub fn settle(&self, spec: &ClusterSpec, process: Option<i32>) -> io::Result<()> {
        let Some(volume) = &self.volume else { return Ok(()) };
        if !spec.starts_unflushed {
            volume.sync()?;
        }
        // This fails if the node has exited, which is reported elsewhere as a crash.
        let _ = process.map(|process| volume.watch(process));
        let mut state = self.faults.lock();
        // A flush takes 0.1 to 1.6 ms, as on an SSD. If it took no time, no power cut could interrupt an fsync.
        state.flush = Nanos(100_000 << Rng::stream(spec.seed, "flush").below(5));
        state.configure();
        Ok(())
    }

    /// Sets the fault to blame if an intercepted fsync makes the node exit before any disk fault is injected.
    pub fn expect(&self, fault: usize) {
        self.faults.lock().latest = Some(fault);
    }

    /// Powers the disk on before a node starts, and applies a bit flip. Returns notes on what a power cut lost.
    pub fn power_on(&mut self, seed: u64, start: Start) -> io::Result<Vec<Observation>> {
        let mut state = self.faults.lock();
        // Forget earlier disk errors, so that they do not hide a crash of the new process.
        (state.refused, state.interruptible_until) = (None, None);
        let Some(volume) = &mut self.volume else { return Ok(Vec::new()) };
        volume.device().configure(Settings::default())?;
        let loss = volume.start(state.troubles.full_disk().is_some())?;
        state.configure();
        if let Some((_, Unreadable)) = state.troubles.disk() {
            volume.evict()?;
        }
        if let Some((fault, BitFlip)) = state.troubles.disk() {
            let flipped = flip_a_bit(
                &state.folder,
                Rng::stream(seed, &format!("bit {} {}", start.node, start.number)),
            )?;
            state.harm.entry(fault).or_default().bits += u64::from(flipped);
        }
        Ok(loss.map_or_default(|loss| self.cuts.recovered(loss)))
    }

    /// Lists the node's files, unless its disk is off or failing: errors of the listing would count as the node's.
    pub fn list(&self, now: Nanos) -> Option<Listing> {
        let state = self.faults.lock();
        let is_off = self.cuts.losses.last().is_some_and(|(_, loss)| loss.is_none());
        let fails = matches!(state.troubles.disk(), Some((_, Broken | Unreadable)));
        // The folder of a container has layers, whose paths the node does not see.
        if is_off || fails || state.holds_all {
            return None;
        }
        self.inventory.borrow_mut().update(&state.folder, now)
    }

    pub fn list_at_restart(&mut self, now: Nanos) {
        let listing = self.list(now);
        self.listings.extend(listing.map(|listing| (now, listing)));
    }

    /// The file listings of all restarts, and a final listing if files have been removed since the previous one.
    pub fn take_listings(&mut self, node: NodeId, end: Nanos) -> Vec<ListingRecord> {
        let last = self.list(end).filter(|listing| !listing.removed.is_empty());
        let restarts = self.listings.drain(..).map(|(time, listing)| (Some(time), listing));
        let all = restarts.chain(last.map(|listing| (None, listing)));
        all.map(|(restart, listing)| ListingRecord { node, restart, listing }).collect()
    }

    pub fn has_volume(&self) -> bool {
        self.volume.is_some()
    }

    pub fn cut_power(
        &mut self,
        node: NodeId,
        fault: usize,
        seed: u64,
        spared: Files,
    ) -> io::Result<()> {
        let Some(volume) = &mut self.volume else { return Ok(()) };
        // Clear the device's delays and errors until the next start, so that chaos itself does not block on the disk.
        volume.device().configure(Settings::default())?;
        self.cuts.losses.push((fault, None));
        volume.cut_power(Rng::stream(seed, &format!("power {node}")), spared)
    }

    /// Looks for files in which the node keeps state outside its volume, where a power cut cannot damage them.
    pub fn find_unreached(&mut self, place: &Place) {
        let outside = self
            .volume
            .iter()
            .filter(|_| !self.faults.lock().holds_all)
            .flat_map(|it| it.take_outside().expect("a device always lists them"));
        self.cuts.find_unreached(outside, place);
    }

    /// Handles the intercepted fsyncs of a process until it has exited.
    pub fn serve(&self, syncs: Syncs) -> io::Result<()> {
        syncs::serve(self.faults.clone(), syncs)
    }

    pub fn inject(&self, fault: usize, trouble: DiskTrouble) {
        self.faults.lock().add(fault, trouble);
        let _ = self.volume.as_ref().filter(|_| trouble == Unreadable).map(Volume::evict);
        // A disk that cannot be filled has no effect, and the fault's record says so.
        let filled = trouble == Full && self.volume.as_ref().is_some_and(|it| it.fill().is_ok());
        self.faults.lock().harm.entry(fault).or_default().filled += u64::from(filled);
    }

    pub fn lift(&self, fault: usize) {
        let has_room = self.faults.lock().lift(fault);
        let _ = self.volume.as_ref().filter(|_| has_room).map(Volume::free);
    }

    /// Whether the node's own files have filled its volume.
    pub fn has_run_out(&self) -> bool {
        self.volume.as_ref().is_some_and(|volume| self.culprit().is_none() && volume.is_full())
    }

    pub fn works(&self) -> bool {
        self.faults.lock().troubles.is_empty()
    }

    /// Inspects a line of the node's log for a sign that intercepting an fsync has caused EINTR.
    pub fn logged(&self, line: &str) {
        syncs::logged(&self.faults, line);
    }

    /// The disk fault that made the node exit, if the disk is full or failed a moment ago.
    pub fn culprit(&self) -> Option<usize> {
        self.faults.lock().culprit(None)
    }

    /// Like `culprit`, but `None` if a disk fault cannot explain the fatal signal in this exit status.
    pub fn culprit_of(&self, status: Option<ExitStatus>) -> Option<usize> {
        self.faults.lock().culprit(status.and_then(fatal_signal))
    }

    pub fn add_harm(&self, to: &mut BTreeMap<usize, Harm>) {
        for (fault, own) in &self.faults.lock().harm {
            let all = to.entry(*fault).or_default();
            all.syncs += own.syncs;
            all.failed += own.failed;
            all.failed_reads += own.failed_reads;
            all.filled += own.filled;
            all.bits += own.bits;
        }
    }

    /// Deletes the files of a node that is down. Its folder stays, because it may be a volume.
    pub fn wipe(&self) -> io::Result<()> {
        let folder = self.faults.lock().folder.clone();
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            match entry.file_type()?.is_dir() {
                true => fs::remove_dir_all(entry.path())?,
                false => fs::remove_file(entry.path())?,
            }
        }
        Ok(())
    }
}

/// Flips one bit in a random file below a folder. Returns false if all files are empty. It prefers a byte that is not
/// zero, because databases preallocate space that holds no data yet.
fn flip_a_bit(folder: &Path, mut draws: Rng) -> io::Result<bool> {
    const TRIES: u32 = 10_000;
    let (mut folders, mut files) = (vec![folder.to_owned()], Vec::new());
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            match entry.file_type()? {
                kind if kind.is_dir() => folders.push(entry.path()),
                kind if kind.is_file() && entry.metadata()?.len() > 0 => files.push(entry.path()),
                _ => {}
            }
        }
    }
    files.sort();
    let Some(path) = draws.pick(&files) else { return Ok(false) };
    let file = File::options().read(true).write(true).open(path)?;
    let size = file.metadata()?.len();
    let (mut at, mut byte) = (0, [0]);
    for _ in 0..TRIES {
        at = draws.below(size);
        file.read_exact_at(&mut byte, at)?;
        if byte != [0] {
            break;
        }
    }
    byte[0] ^= 1 << draws.below(8);
    file.write_all_at(&byte, at)?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_healed_disk_excuses_no_crash_after_a_restart() {
        let mut disk = Disk::default();
        disk.inject(3, Full);
        disk.lift(3);
        assert_eq!(disk.culprit(), Some(3), "a program needs a moment to exit");
        let start = Start {
            is_first_boot: false,
            node: NodeId(1),
            number: 2,
            is_new: false,
            version_changes: 0,
            layer: 0,
        };
        disk.power_on(1, start).unwrap();
        assert_eq!(disk.culprit(), None);
    }

    #[test]
    fn a_full_disk_excuses_an_exit_or_abort_but_no_invalid_memory_access() {
        use std::os::unix::process::ExitStatusExt;
        let disk = Disk::default();
        disk.inject(3, Full);
        let excuses = |status| disk.culprit_of(Some(ExitStatus::from_raw(status))).is_some();
        for is_container in [false, true] {
            disk.faults.lock().holds_all = is_container;
            assert!(excuses(1 << 8));
            for (signal, expected) in
                [(libc::SIGABRT, true), (libc::SIGBUS, false), (libc::SIGSEGV, is_container)]
            {
                let of_shell = (128 + signal) << 8;
                assert_eq!([signal, of_shell].map(excuses), [expected; 2], "signal {signal}");
            }
        }
    }
}
