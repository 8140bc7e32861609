//! Carries out the orders of the nemesis in the simulator.

use super::queue::Event;
use super::run::Run;
use crate::driver;
use chaos_network::Endpoint;
use chaos_node::{Nanos, NodeId, Observation};
use chaos_plan::faults::clock::Skew;
use chaos_plan::faults::{Order, Trouble};

impl Run<'_> {
    pub(super) fn obey(&mut self, order: Order) {
        match order {
            // Each kill loses what was not synced.
            Order::Kill(node) | Order::CutPower { node, .. } => {
                let (soon, now) = (self.is_scripted, self.now);
                if self.machine(node).strike(soon, now) {
                    self.die(node);
                }
            }
            Order::Wipe(node) => {
                // It may have been about to die during its next step.
                if self.machine(node).is_up() {
                    self.die(node);
                }
                self.machine(node).wipe();
            }
            // Simulated nodes have no commands.
            Order::Upgrade(_) => {}
            Order::Terminate { .. }
            | Order::Run { .. }
            | Order::Recreate { .. }
            | Order::Reset { .. }
            | Order::Tamper { .. }
            | Order::AdvanceDate { .. }
            | Order::Idle { .. } => {
                unreachable!("the limits of the simulator exclude them")
            }
            Order::Start(node) => self.restart(node),
            Order::Pause(node) => self.machine(node).paused = true,
            Order::Resume(node) => self.resume(node),
            Order::Cut { fault, from, to } => {
                self.links.cut(fault, Endpoint::of(from), Endpoint::of(to));
            }
            Order::Degrade { fault, from, to, params } => {
                self.links.degrade(fault, Endpoint::of(from), Endpoint::of(to), params);
            }
            Order::Trouble { fault, node, trouble } => self.trouble(fault, node, trouble),
            // The record of its fault says that no thread came.
            Order::Arm { .. } => {}
            Order::Lift { fault } => {
                self.links.lift(fault);
                self.relieve(fault);
            }
        }
    }

    fn restart(&mut self, node: NodeId) {
        // It was to die during its next step, but took none since.
        if self.machine(node).is_up() {
            self.die(node);
        }
        if self.machine(node).crashed.is_none() {
            self.machine(node).is_starting = true;
            let now = self.now;
            self.queue.push(now, Event::Boot { node });
        }
    }

    fn resume(&mut self, node: NodeId) {
        let machine = self.machine(node);
        machine.paused = false;
        let start = machine.starts;
        if std::mem::take(&mut machine.overdue) {
            self.queue.push(self.now, Event::Continue { node, start });
        }
        self.release(node);
    }

    fn trouble(&mut self, fault: usize, node: NodeId, trouble: Trouble) {
        self.machine(node).troubles.add(fault, trouble);
        let Trouble::Clock(skew) = trouble else { return };
        self.harm(fault).clocks += 1;
        self.set_clock(node, if let Skew::Jump { by } = skew { by } else { Nanos::ZERO });
        if let Skew::Strobe { period, .. } = skew {
            self.queue.push(self.now + period, Event::Turn { node, fault });
        }
    }

    /// A clock that runs fast and slow by turns changes its rate.
    pub(super) fn turn(&mut self, node: NodeId, fault: usize) {
        if let Some(period) = self.machine(node).troubles.turn(fault) {
            self.set_clock(node, Nanos::ZERO);
            self.queue.push(self.now + period, Event::Turn { node, fault });
        }
    }

    fn set_clock(&mut self, node: NodeId, leap: Nanos) {
        let now = self.now;
        for (at, event) in self.machine(node).set_clock(now, leap) {
            self.queue.push(at, event);
        }
    }

    /// Ends the troubles of a fault. A node that its disk ended starts again, unless another fault keeps
    /// it down.
    fn relieve(&mut self, fault: usize) {
        for node in self.spec.node_ids() {
            if !self.machine(node).troubles.lift(fault) {
                continue;
            }
            self.set_clock(node, Nanos::ZERO);
            let machine = self.machine(node);
            if machine.refused && !machine.down {
                self.restart(node);
            }
        }
    }

    /// Ends a node. Clients that wait for its answer see their connections break.
    pub(super) fn die(&mut self, node: NodeId) {
        let now = self.now;
        if self.machine(node).is_unsynced() {
            let text = "died with writes that it never synced".to_owned();
            self.note(node, Observation::Note { topic: "disk".to_owned(), text });
        }
        self.record_death(node);
        self.end_implications(node);
        self.machine(node).kill(now);
        let crashed = self.machine(node).crashed.is_some();
        // Not `drive`: the driver's next commands must wait until this one is executed.
        self.driver
            .iter_mut()
            .for_each(|driver| driver.on(now, driver::Event::Down { node, crashed }));
        self.break_connections(node);
    }
}
