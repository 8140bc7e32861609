//! The disks of nodes: the tester decides about each sync.
//!
//! On a slow disk a sync takes long. On a broken one it fails, and most programs end then. That is no
//! crash: such a node starts again when the disk works. What it has written is still there, unlike after
//! some real failures.

use super::nodes;
use super::stage::Stage;
use super::troubles;
use crate::process::{Syncs, Volume, share_mounts};
use chaos::faults::Trouble;
use chaos::faults::disk::DiskTrouble;
use chaos::plan::Plan;
use chaos::world::troubles::{Harm, Troubles};
use chaos_node::{NodeId, Rng};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{Builder, sleep};
use std::time::{Duration, Instant};

/// Whether the tester has to decide about the syncs of nodes.
pub(super) fn is_needed(plan: &Plan) -> bool {
    use DiskTrouble::{Broken, Slow};
    has(plan, |trouble| matches!(trouble, Trouble::Disk(Slow { .. } | Broken)))
}

fn has(plan: &Plan, trouble: impl Fn(Trouble) -> bool) -> bool {
    plan.faults.iter().filter_map(|planned| planned.fault.trouble()).any(trouble)
}

/// Gives each node a disk of its own, if a fault needs that and the world allows it.
pub(super) fn prepare(stage: &Stage) -> io::Result<()> {
    use DiskTrouble::{BitFlip, Full};
    let needed = |trouble| matches!(trouble, Trouble::PowerCut | Trouble::Disk(Full | BitFlip));
    if !stage.is_inside || stage.runner.system().is_none() || !has(&stage.plan, needed) {
        return Ok(());
    }
    share_mounts(stage.arena.files())?;
    (1..=stage.plan.nodes).map(NodeId).try_for_each(|node| {
        let volume = Volume::create(&stage.arena.data_dir(node))?;
        stage.live(node, |live| live.volume = Some(volume));
        Ok(())
    })
}

/// The cluster serves. Its files are on the disks, as if it had been set up long ago: what a power cut takes are
/// the last moments.
pub(super) fn sync_all(stage: &Stage) -> io::Result<()> {
    let nodes = stage.nodes.borrow();
    nodes.iter().filter_map(|live| live.volume.as_ref()).try_for_each(Volume::sync)
}

/// A node's machine loses power. The node stands still, so that it sees no error before its death.
pub(super) fn cut_power(stage: &Stage, node: NodeId) -> io::Result<()> {
    stage.live(node, |live| {
        live.freeze();
        live.volume.as_mut().map_or(Ok(()), Volume::cut_power)
    })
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
    stage.live(node, |live| {
        let Some(volume) = &mut live.volume else { return Ok(()) };
        let mut state = live.disk.state();
        volume.power_on(state.troubles.full_disk().is_some())?;
        if let Some((fault, DiskTrouble::BitFlip)) = state.troubles.disk() {
            let draws = Rng::stream(stage.plan.seed, &format!("bit {node} {}", live.starts));
            let flipped = flip_a_bit(&stage.arena.data_dir(node), draws)?;
            state.harm.entry(fault).or_default().bits += u64::from(flipped);
        }
        Ok(())
    })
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

/// The disk of a node. Each process has a thread that answers its syncs, so that none waits for the
/// rest of the tester.
#[derive(Default)]
pub(super) struct Disk(Mutex<State>);

#[derive(Default)]
pub(super) struct State {
    pub(super) troubles: Troubles,
    pub(super) harm: BTreeMap<usize, Harm>,
    /// When the disk last failed since the node's last start, and the fault that did it.
    pub(super) refused: Option<(usize, Instant)>,
}

impl State {
    /// The disk fault that ended the node, if the disk is full or failed a moment ago.
    pub(super) fn culprit(&self) -> Option<usize> {
        // PostgreSQL waits five seconds for its processes before it ends.
        const SOON: Duration = Duration::from_secs(10);
        let lately = self.refused.filter(|(_, when)| when.elapsed() < SOON);
        self.troubles.full_disk().or(lately.map(|(fault, _)| fault))
    }

    /// Ends a fault. True if the disk was full, and is no longer.
    pub(super) fn lift(&mut self, fault: usize) -> bool {
        let filled = self.troubles.full_disk() == Some(fault);
        if filled {
            // A program that found no room needs a moment to end.
            self.refused = Some((fault, Instant::now()));
        }
        self.troubles.lift(fault);
        filled && self.troubles.full_disk().is_none()
    }
}

impl Disk {
    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Answers the syncs of a process until it has ended.
    pub(super) fn serve(self: Arc<Disk>, syncs: Syncs) -> io::Result<()> {
        let serve = move || {
            // A thread that a signal interrupts asks again, and has waited enough.
            let mut interrupted = None;
            while let Some(sync) = syncs.next() {
                let trouble = self.state().troubles.disk();
                match trouble {
                    Some((fault, DiskTrouble::Slow { sync: time })) => {
                        if interrupted.take() != Some(sync.thread) {
                            sleep(time.into());
                        }
                        match syncs.allow(sync) {
                            true => self.state().harm.entry(fault).or_default().syncs += 1,
                            false => interrupted = Some(sync.thread),
                        }
                    }
                    Some((fault, DiskTrouble::Broken)) => {
                        let mut state = self.state();
                        state.harm.entry(fault).or_default().failed += 1;
                        state.refused = Some((fault, Instant::now()));
                        syncs.refuse(sync);
                    }
                    _ => drop(syncs.allow(sync)),
                }
            }
        };
        Builder::new().name("chaos-disk".to_owned()).spawn(serve).map(drop)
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
