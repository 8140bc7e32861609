//! The disks of nodes, and their faults.
//!
//! In an exact run a node's folder is a [`Volume`], whose file states the fault model. Other files, and all files
//! in real time, only have slow and failing syncs: see [`answers`].
//!
//! Most programs exit when a sync fails. That is no crash: such a node starts again when the disk works.

mod answers;
mod power;

pub(super) use power::{cut_power, describe_power_cut};

use super::nodes;
use super::stage::Stage;
use super::troubles;
use crate::process::volumes::{Device, Settings, Status};
use crate::process::{Volume, share_mounts};
use chaos::faults::Trouble;
use chaos::faults::disk::DiskTrouble;
use chaos::plan::Plan;
use chaos::world::troubles::{Harm, Troubles};
use chaos_node::{Nanos, NodeId, Rng};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Whether the tester has to decide about the syncs of nodes.
pub(super) fn is_needed(plan: &Plan) -> bool {
    first_fault_of_syncs(plan).is_some()
}

fn first_fault_of_syncs(plan: &Plan) -> Option<usize> {
    use DiskTrouble::{Broken, Slow};
    first(plan, |trouble| matches!(trouble, Trouble::Disk(Slow { .. } | Broken)))
}

fn first(plan: &Plan, is_wanted: impl Fn(Trouble) -> bool) -> Option<usize> {
    plan.faults.iter().position(|planned| planned.fault.trouble().is_some_and(&is_wanted))
}

/// Gives each node a disk of its own, if a fault needs that and the world allows it.
pub(super) fn prepare(stage: &Stage) -> io::Result<()> {
    let needed = |trouble| matches!(trouble, Trouble::PowerCut | Trouble::Disk(_));
    let has_volumes =
        stage.is_inside && stage.runner.system().is_some() && first(&stage.plan, needed).is_some();
    if has_volumes {
        share_mounts(stage.arena.files())?;
    }
    (1..=stage.plan.nodes).map(NodeId).try_for_each(|node| {
        let folder = stage.arena.data_dir(node);
        let volume = has_volumes.then(|| Volume::create(&folder)).transpose()?;
        let shared = stage.runner.system().map(|_| stage.place(node).drive.canonicalize());
        let state = State {
            device: volume.as_ref().map(Volume::device),
            folder,
            shared: shared.and_then(Result::ok),
            latest: first_fault_of_syncs(&stage.plan),
            ..State::default()
        };
        stage.live(node, |live| {
            *live.disk.state() = state;
            live.volume = volume;
        });
        Ok(())
    })
}

/// The cluster serves. Its files are on the disks, as if it had been set up long ago: what a power cut takes are
/// the last moments.
pub(super) fn sync_all(stage: &Stage) -> io::Result<()> {
    // From 0.1 to 1.6 ms, as on an SSD. If it took no time, no power cut would fall into an fsync.
    let flush = Nanos(100_000 << Rng::stream(stage.plan.seed, "flush").below(5));
    for live in stage.nodes.borrow().iter() {
        let Some(volume) = &live.volume else { continue };
        volume.sync()?;
        // A node that has exited is reported as a crash.
        let _ = live.leaders().first().map(|process| volume.watch(*process));
        let mut state = live.disk.state();
        state.flush = flush;
        state.configure();
    }
    Ok(())
}

/// Deletes the files of a node that is down. Its folder stays, because it may be a disk.
pub(super) fn wipe(stage: &Stage, node: NodeId) -> io::Result<()> {
    stage.live(node, |live| live.is_new = true);
    for entry in fs::read_dir(stage.arena.data_dir(node))? {
        let entry = entry?;
        match entry.file_type()?.is_dir() {
            true => fs::remove_dir_all(entry.path())?,
            false => fs::remove_file(entry.path())?,
        }
    }
    Ok(())
}

/// A node is about to start: its disk has power, and may return a wrong bit.
pub(super) fn begin_start(stage: &Stage, node: NodeId) -> io::Result<()> {
    let lost = stage.live(node, |live| -> io::Result<_> {
        live.disk.state().interruptible_until = None;
        let Some(volume) = &mut live.volume else { return Ok(Vec::new()) };
        let mut state = live.disk.state();
        let lost = volume.start(state.troubles.full_disk().is_some())?;
        state.configure();
        if let Some((fault, DiskTrouble::BitFlip)) = state.troubles.disk() {
            let draws = Rng::stream(stage.plan.seed, &format!("bit {node} {}", live.starts));
            let flipped = flip_a_bit(&stage.arena.data_dir(node), draws)?;
            state.harm.entry(fault).or_default().bits += u64::from(flipped);
        }
        Ok(lost)
    })?;
    power::note_lost_entries(stage, node, lost);
    Ok(())
}

/// Changes one bit in one of the files below a folder. False if all are empty. Databases reserve room that they
/// fill later, so it looks for a place with data.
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

/// The disk of a node. Threads of their own answer its syncs, so that none waits for the rest of the tester.
#[derive(Default)]
pub(super) struct Disk(Mutex<State>);

#[derive(Default)]
pub(super) struct State {
    troubles: Troubles,
    pub(super) harm: BTreeMap<usize, Harm>,
    /// When the disk last failed since the node's last start, and the fault that did it.
    pub(super) refused: Option<(usize, Instant)>,
    /// If the node exits before then, a sync may have returned EINTR because the tester intercepted it.
    interruptible_until: Option<Instant>,
    /// The last fault that was injected into syncs, or else the plan's first.
    latest: Option<usize>,
    /// The last fault that broke the device.
    broken_by: Option<usize>,
    /// The node's folder.
    folder: PathBuf,
    /// The folder that all nodes share, which is on no node's disk.
    shared: Option<PathBuf>,
    /// That of its volume.
    device: Option<Arc<Device>>,
    /// The time that the device takes for a flush.
    flush: Nanos,
    /// What the device has done that is part of `harm`.
    counted: Status,
    cuts: power::Cuts,
}

impl State {
    /// The disk fault that made the node exit, if the disk is full or failed a moment ago.
    pub(super) fn culprit(&self) -> Option<usize> {
        // PostgreSQL waits five seconds for its processes before it ends.
        const SOON: Duration = Duration::from_secs(10);
        let refused = self.refused.filter(|(_, when)| when.elapsed() < SOON);
        let failed = self.status().error_age.is_some_and(|age| age < SOON);
        let interrupted = self.interruptible_until.is_some_and(|end| Instant::now() < end);
        (self.troubles.full_disk())
            .or(refused.map(|(fault, _)| fault))
            .or(self.broken_by.filter(|_| failed))
            .or(self.latest.filter(|_| interrupted))
    }

    /// Injects a fault.
    pub(super) fn add(&mut self, fault: usize, trouble: DiskTrouble) {
        self.count();
        self.troubles.add(fault, Trouble::Disk(trouble));
        self.configure();
    }

    /// Makes the device behave as the present fault says.
    fn configure(&mut self) {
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

impl Disk {
    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A node has ended because its disk was broken.
pub(super) fn ended(stage: &Rc<Stage>, node: NodeId, fault: usize) {
    stage.no_leader(node);
    stage.live(node, |live| live.awaits_disk = true);
    stage.troubles.borrow_mut().of(fault).ended += 1;
    if let Err(trouble) = restart(stage, node) {
        stage.trouble(trouble);
    }
}

/// Starts a node that waits for its disk, if the disk works.
pub(super) fn restart(stage: &Rc<Stage>, node: NodeId) -> Result<(), String> {
    let can_start = |live: &mut nodes::Live| {
        let works = live.disk.state().troubles.is_empty();
        works && std::mem::take(&mut live.awaits_disk)
    };
    if stage.live(node, can_start) {
        nodes::start(stage, node)?;
        troubles::started(stage, node);
    }
    Ok(())
}
