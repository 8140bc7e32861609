//! [`Act::Watch`]: a fault of a script at the first of several I/O points.
//!
//! The kernel cannot stop waiting for a point. So one that was not reached stays armed for later steps, and is ignored
//! if the node reaches it in between.

use super::{Nemesis, Script, Wish};
use chaos_node::{Nanos, NodeId};
use chaos_plan::faults::Order;
use chaos_plan::plan::script::{Act, Selection};
use chaos_plan::plan::{IoPoint, Moment, OPEN_ENDED, PlannedFault};
use std::collections::BTreeMap;

/// The kernel's limit.
const MOST_ARMED: usize = 32;

#[derive(Debug, Default)]
pub(super) struct Points {
    /// By the index of a fault in the nemesis, which only stands for the point and is never injected.
    armed: BTreeMap<usize, Moment>,
    watch: Option<Watch>,
}

#[derive(Debug)]
struct Watch {
    /// In the time of the nemesis.
    since: Nanos,
    /// The index of the step that injects the fault.
    step: usize,
    of: Selection,
    awaited: Vec<Moment>,
    reached: Option<Moment>,
}

impl Points {
    /// The node that is held at a point, if these nodes were watched.
    pub(super) fn held_among(&self, selection: &Selection) -> Option<NodeId> {
        match self.watch.as_ref()? {
            Watch { of, reached: Some(Moment::Point { node, .. }), .. } if of == selection => {
                Some(*node)
            }
            _ => None,
        }
    }

    /// Ends the watch. Returns when it began and the point, if it reached one.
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
                    // The command of the step before must not pass the point before that is armed.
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

    /// A thread is held at the point of an [`Order::Arm`].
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
