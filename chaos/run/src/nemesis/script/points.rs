//! [`Act::Watch`]: injects a script's next fault just before a node does one of several given writes or sends.
//!
//! Each such *I/O point* is armed in the kernel like a breakpoint, and cannot be disarmed. So a point that was not
//! reached stays armed for later steps, and is ignored if the node reaches it while no step waits for it.

use super::{Nemesis, Script, Wish};
use chaos_node::{Nanos, NodeId};
use chaos_plan::faults::Order;
use chaos_plan::plan::script::{Act, Selection};
use chaos_plan::plan::{IoPoint, Moment, OPEN_ENDED, PlannedFault};
use std::collections::BTreeMap;

/// The maximum number of I/O points (breakpoints before a write or send) that the kernel can watch at once.
const MOST_ARMED: usize = 32;

#[derive(Debug, Default)]
pub(super) struct Points {
    /// The I/O points that the kernel watches, by the index of a placeholder fault that is never injected.
    armed: BTreeMap<usize, Moment>,
    watch: Option<Watch>,
}

#[derive(Debug)]
struct Watch {
    /// When the step began to wait for the I/O points, counted from the start of the script.
    since: Nanos,
    /// The index of the step that injects the fault.
    step: usize,
    of: Selection,
    awaited: Vec<Moment>,
    reached: Option<Moment>,
}

impl Points {
    /// The node that is suspended just before an awaited write or send, if a `watch` step named this same selection.
    pub(super) fn held_among(&self, selection: &Selection) -> Option<NodeId> {
        match self.watch.as_ref()? {
            Watch { of, reached: Some(Moment::Point { node, .. }), .. } if of == selection => {
                Some(*node)
            }
            _ => None,
        }
    }

    /// Ends the `watch` step. If a node reached an awaited write or send, returns the step's start and that I/O point.
    pub(super) fn take_reached(&mut self) -> Option<(Nanos, Moment)> {
        let watch = self.watch.take()?;
        Some((watch.since, watch.reached?))
    }
}

impl Script {
    pub(super) fn watch(
        &mut self,
        of: &Selection,
        nodes: &[NodeId],
        points: &[IoPoint],
        now: Nanos,
        nemesis: &mut Nemesis,
        wishes: &mut Vec<Wish>,
    ) {
        let next = (self.place..self.steps.len()).find_map(|step| match &self.steps[step].act {
            Act::Inject { fault, .. } => Some((step, fault)),
            _ => None,
        });
        let Some((step, fault)) = next else { return };
        let (armed, mut awaited) = (&mut self.points.armed, Vec::new());
        for &node in nodes {
            for point in points {
                let when = Moment::Point { node, point: point.clone() };
                awaited.push(when.clone());
                if armed.len() < MOST_ARMED && armed.values().all(|other| *other != when) {
                    armed.insert(nemesis.faults.len(), when.clone());
                    // Arm the breakpoint before an earlier step's command starts, or the command could get past it.
                    let runs = |wish: &Wish| matches!(wish, Wish::Order(Order::Run { .. }));
                    let place = wishes.iter().position(runs).unwrap_or(wishes.len());
                    wishes.insert(place, Wish::Order(Order::Arm { fault: nemesis.faults.len() }));
                    let fault = fault.clone();
                    nemesis.faults.push(PlannedFault {
                        at: now,
                        when,
                        lasts: OPEN_ENDED,
                        fault,
                        draw: 0,
                    });
                }
            }
        }
        self.points.watch =
            Some(Watch { since: now, step, of: of.clone(), awaited, reached: None });
    }

    /// Reports that a thread is suspended just before the write or send that an [`Order::Arm`] named.
    pub fn held(&mut self, fault: usize) {
        if let Some(point) = self.points.armed.remove(&fault)
            && let Some(watch) = &mut self.points.watch
            && watch.awaited.contains(&point)
        {
            watch.reached = Some(point);
            (self.place, self.start) = (watch.step, None);
        }
    }
}
