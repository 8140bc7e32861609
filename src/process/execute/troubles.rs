//! What goes wrong inside the machines of nodes: their speed, their clocks and their disks.
//!
//! **A slow node** runs for a moment, stands still for the time of a step, and so on. It is stopped
//! and continued by the same signals as a paused one, so it runs only if nothing holds it: see
//! [`Hold`].
//!
//! **Clocks** are described in [`Clocks`], and disks in [`disks`].

use super::GLANCE;
use super::disks;
use super::nodes::Hold;
use super::stage::Stage;
use crate::process::{Clocks, Signalled};
use chaos::faults::clock::Skew;
use chaos::faults::disk::DiskTrouble;
use chaos::faults::{Limits, Trouble, no_limits};
use chaos::world::troubles::{Harm, Troubles};
use chaos_node::{Nanos, NodeId};
use chaos_property::FaultRecord;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::rc::{Rc, Weak};
use tokio::task::JoinSet;
use tokio::time::sleep;

/// How long a slow node runs at a time.
const MOMENT: Nanos = Nanos::from_millis(1);
/// The shortest time after which a clock changes its rate again.
const SHORTEST_TURN: Nanos = Nanos::from_millis(2);

/// The troubles of a run.
#[derive(Default)]
pub(super) struct Ongoing {
    /// What keeps the troubles of each fault going. Dropping it ends them.
    tasks: BTreeMap<usize, JoinSet<()>>,
    clocks: BTreeMap<NodeId, WrongClocks>,
    harm: BTreeMap<usize, Harm>,
    /// The nodes whose clocks each fault made wrong.
    struck: BTreeMap<usize, BTreeSet<NodeId>>,
    /// Why a node's clocks could not be changed.
    refusals: BTreeMap<usize, String>,
}

/// The clocks of a node that a fault has struck.
struct WrongClocks {
    troubles: Troubles,
    clocks: Clocks,
}

/// The troubles that this world can cause. A system of others needs the machine of an exact run for some.
/// The nodes that chaos hosts keep unsynced bytes in their memory, so each kill is a power cut for them.
pub(super) fn limits(is_system: bool, is_inside: bool) -> Limits {
    const ONLY_EXACT: Option<&str> = Some("only in exact runs");
    match (is_system, is_inside) {
        (true, true) => no_limits,
        (true, false) => |trouble| match trouble {
            Trouble::PowerCut => ONLY_EXACT,
            Trouble::Disk(DiskTrouble::Full | DiskTrouble::BitFlip) => ONLY_EXACT,
            Trouble::Clock(_) if cfg!(not(target_arch = "x86_64")) => Some("only on x86-64"),
            _ => None,
        },
        (false, _) => |trouble| match trouble {
            Trouble::Disk(DiskTrouble::Full | DiskTrouble::BitFlip) => {
                Some("only in the simulator")
            }
            Trouble::Clock(_) if cfg!(not(target_arch = "x86_64")) => Some("only on x86-64"),
            _ => None,
        },
    }
}

/// Begins a trouble of a node, which lasts until its fault is lifted.
pub(super) fn begin(stage: &Rc<Stage>, fault: usize, node: NodeId, trouble: Trouble) {
    let run = Rc::downgrade(stage);
    let mut ongoing = stage.troubles.borrow_mut();
    let tasks = ongoing.tasks.entry(fault).or_default();
    match trouble {
        Trouble::Slow(step) => drop(tasks.spawn_local(drag(run, fault, node, step))),
        Trouble::Clock(skew) => drop(tasks.spawn_local(disturb(run, fault, node, skew))),
        Trouble::Disk(kind) => {
            stage.live(node, |live| {
                live.disk.state().add(fault, kind);
                // A disk that cannot be filled has no effect, and the fault's record says so.
                let filled = kind == DiskTrouble::Full
                    && live.volume.as_ref().is_some_and(|it| it.fill().is_ok());
                live.disk.state().harm.entry(fault).or_default().filled += u64::from(filled);
            });
        }
        Trouble::PowerCut => {}
    }
}

/// Ends the troubles of a fault, and starts the nodes that waited for that.
pub(super) fn lift(stage: &Rc<Stage>, fault: usize) -> Result<(), String> {
    stage.troubles.borrow_mut().lift(stage, fault);
    (1..=stage.plan.nodes).map(NodeId).try_for_each(|node| disks::restart(stage, node))
}

/// A node has started. Its clocks are as wrong as before.
pub(super) fn started(stage: &Stage, node: NodeId) {
    let ongoing = stage.troubles.borrow();
    if let Some(wrong) = ongoing.clocks.get(&node).filter(|wrong| !wrong.troubles.is_empty()) {
        let _ = wrong.clocks.tend(&stage.live(node, |live| live.processes()));
    }
}

/// The harm that each fault has done.
pub(super) fn harm(stage: &Stage) -> BTreeMap<usize, Harm> {
    let mut harm = stage.troubles.borrow().harm.clone();
    for live in stage.nodes.borrow().iter() {
        for (fault, disk) in &live.disk.state().harm {
            let all = harm.entry(*fault).or_default();
            all.syncs += disk.syncs;
            all.failed += disk.failed;
            all.filled += disk.filled;
            all.bits += disk.bits;
        }
    }
    harm
}

/// Makes a node slow.
async fn drag(run: Weak<Stage>, fault: usize, node: NodeId, step: Nanos) {
    while let Some(stage) = run.upgrade() {
        if stage.live(node, |live| live.hold(Hold::Slow(fault))) == Signalled::Alive {
            stage.troubles.borrow_mut().of(fault).stops += 1;
        }
        drop(stage);
        sleep(step.into()).await;
        let Some(stage) = run.upgrade() else { return };
        stage.live(node, |live| live.release(Hold::Slow(fault)));
        drop(stage);
        sleep(MOMENT.into()).await;
    }
}

/// Makes the clocks of a node wrong, also for the processes that it starts later.
async fn disturb(run: Weak<Stage>, fault: usize, node: NodeId, skew: Skew) {
    let pause = match skew {
        Skew::Strobe { period, .. } => period.max(SHORTEST_TURN),
        Skew::Rate { .. } | Skew::Jump { .. } => GLANCE,
    };
    let mut strike = Some(skew);
    while let Some(stage) = run.upgrade() {
        let processes = stage.live(node, |live| live.processes());
        stage.troubles.borrow_mut().disturb(fault, node, strike.take(), &processes);
        drop(stage);
        sleep(pause.into()).await;
    }
}

impl Ongoing {
    fn lift(&mut self, stage: &Stage, fault: usize) {
        self.tasks.remove(&fault);
        for live in stage.nodes.borrow_mut().iter_mut() {
            live.release(Hold::Slow(fault));
            if live.disk.state().lift(fault)
                && let Some(volume) = &live.volume
            {
                let _ = volume.free();
            }
        }
        for (node, wrong) in &mut self.clocks {
            if wrong.troubles.lift(fault) {
                // A process that cannot be changed has ended.
                let _ = wrong.change(Nanos::ZERO, &stage.live(*node, |live| live.processes()));
            }
        }
    }

    /// Strikes the clocks of a node, or keeps them wrong, and notes the effect.
    fn disturb(&mut self, fault: usize, node: NodeId, strike: Option<Skew>, processes: &[i32]) {
        let reached = match strike {
            Some(skew) => self.skew(fault, node, skew, processes),
            None => self.tend(fault, node, processes),
        };
        match reached {
            Ok(0) => {}
            Ok(_) => {
                let nodes = self.struck.entry(fault).or_default();
                nodes.insert(node);
                let count = nodes.len() as u64;
                self.of(fault).clocks = count;
            }
            Err(error) => {
                self.refusals.insert(fault, error.to_string());
            }
        }
    }

    /// Begins a trouble of a node's clocks. Returns how many processes it reached.
    fn skew(
        &mut self,
        fault: usize,
        node: NodeId,
        skew: Skew,
        processes: &[i32],
    ) -> io::Result<usize> {
        let wrong = match self.clocks.entry(node) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(WrongClocks::new()?),
        };
        wrong.troubles.add(fault, Trouble::Clock(skew));
        wrong.change(if let Skew::Jump { by } = skew { by } else { Nanos::ZERO }, processes)
    }

    /// Changes the rate of a clock that runs fast and slow by turns, and strikes new processes.
    fn tend(&mut self, fault: usize, node: NodeId, processes: &[i32]) -> io::Result<usize> {
        let Some(wrong) = self.clocks.get_mut(&node) else { return Ok(0) };
        match wrong.troubles.turn(fault) {
            Some(_) => wrong.change(Nanos::ZERO, processes),
            None => wrong.clocks.tend(processes),
        }
    }

    /// A fault of clocks was not applied if the kernel refused it.
    pub(super) fn correct(&self, record: &mut FaultRecord) {
        if let Some(reason) = self.refusals.get(&record.index)
            && !self.harm.contains_key(&record.index)
        {
            record.applied = None;
            record.what = format!("{}: {reason}", record.what);
        }
    }

    /// The harm that a fault has done.
    pub(super) fn of(&mut self, fault: usize) -> &mut Harm {
        self.harm.entry(fault).or_default()
    }
}

impl WrongClocks {
    fn new() -> io::Result<WrongClocks> {
        Ok(WrongClocks { troubles: Troubles::default(), clocks: Clocks::new()? })
    }

    /// Makes the clocks as wrong as their troubles say. Returns how many processes it reached.
    fn change(&mut self, leap: Nanos, processes: &[i32]) -> io::Result<usize> {
        match self.troubles.is_empty() {
            true => self.clocks.correct(processes),
            false => self.clocks.skew(self.troubles.ppm(), leap, processes),
        }
    }
}
