//! Injects clock faults (drift, jumps and strobing) into the nodes of a cluster: see [`Clocks`].

use crate::Clocks;
use chaos_node::{Nanos, NodeId};
use chaos_plan::faults::Trouble;
use chaos_plan::faults::clock::Skew;
use chaos_run::world::troubles::Troubles;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::io;

#[derive(Default)]
pub(super) struct ClockFaults {
    clocks: BTreeMap<NodeId, WrongClocks>,
    /// The nodes whose clocks each fault changed.
    pub(super) reached: BTreeMap<usize, BTreeSet<NodeId>>,
    /// Why a fault could not change a node's clocks.
    pub(super) refusals: BTreeMap<usize, String>,
}

struct WrongClocks {
    troubles: Troubles,
    clocks: Clocks,
}

impl ClockFaults {
    pub(super) fn begin(&mut self, fault: usize, node: NodeId, skew: Skew, processes: &[i32]) {
        let wrong = match self.clocks.entry(node) {
            Entry::Occupied(entry) => Ok(entry.into_mut()),
            Entry::Vacant(entry) => Clocks::new()
                .map(|clocks| entry.insert(WrongClocks { troubles: Troubles::default(), clocks })),
        };
        let reached = wrong.and_then(|wrong| {
            wrong.troubles.add(fault, Trouble::Clock(skew));
            match skew {
                Skew::Jump { by } => wrong.change(by, processes),
                Skew::Back { by } => wrong.clocks.set_back(wrong.troubles.ppm(), by, processes),
                Skew::Rate { .. } | Skew::Strobe { .. } => wrong.change(Nanos::ZERO, processes),
            }
        });
        self.note(fault, node, reached);
    }

    /// Switches a strobing clock between fast and slow, or else skews the clocks of the node's new processes.
    pub(super) fn tend(&mut self, fault: usize, node: NodeId, processes: &[i32]) {
        let Some(wrong) = self.clocks.get_mut(&node) else { return };
        let reached = match wrong.troubles.turn(fault) {
            Some(_) => wrong.change(Nanos::ZERO, processes),
            None => wrong.clocks.tend(processes),
        };
        self.note(fault, node, reached);
    }

    /// Applies a node's active clock faults to its new processes after a restart.
    pub(super) fn started(&self, node: NodeId, processes: impl FnOnce() -> Vec<i32>) {
        if let Some(wrong) = self.clocks.get(&node).filter(|wrong| !wrong.troubles.is_empty()) {
            let _ = wrong.clocks.tend(&processes());
        }
    }

    pub(super) fn lift(&mut self, fault: usize, processes: impl Fn(NodeId) -> Vec<i32>) {
        for (node, wrong) in &mut self.clocks {
            if wrong.troubles.lift(fault) {
                // An error means that the process has exited, so it is ignored.
                let _ = wrong.change(Nanos::ZERO, &processes(*node));
            }
        }
    }

    fn note(&mut self, fault: usize, node: NodeId, processes: io::Result<usize>) {
        match processes {
            Ok(0) => {}
            Ok(_) => _ = self.reached.entry(fault).or_default().insert(node),
            Err(error) => _ = self.refusals.insert(fault, error.to_string()),
        }
    }
}

impl WrongClocks {
    /// Applies the active clock faults, or restores the true time if none is left. Returns how many processes changed.
    fn change(&mut self, leap: Nanos, processes: &[i32]) -> io::Result<usize> {
        match self.troubles.is_empty() {
            true => self.clocks.correct(processes),
            false => self.clocks.skew(self.troubles.ppm(), leap, processes),
        }
    }
}
