//! The faults of a run: injection, healing, recovery, and the drill (killing a minority of nodes after recovery).

use super::{Alarm, Command, Driver, Phase};
use chaos_node::{Nanos, NodeId, Observation, Role};
use chaos_plan::faults::{Order, View};

/// Delayed messages that arrive within `recovery / SHORT_DELAY` postpone only the deadline of the final reads, and not their start.
const SHORT_DELAY: u64 = 4;

impl Driver<'_> {
    pub(super) fn observed(&mut self, node: NodeId, observation: &Observation) {
        match *observation {
            Observation::Role { role: Role::Leader, term } => {
                let newer = self.leader.filter(|(newest, _)| *newest > term);
                self.leader = newer.or(Some((term, node)));
            }
            Observation::Role { .. } => self.depose(node),
            _ => {}
        }
        if self.nemesis.saw(node, observation, self.plan_time()) {
            self.schedule_nemesis();
        }
    }

    pub(super) fn depose(&mut self, node: NodeId) {
        self.leader = self.leader.filter(|(_, leader)| *leader != node);
    }

    pub(super) fn view(&self) -> View {
        View { leader: self.leader.map(|(_, node)| node) }
    }

    pub(super) fn inject(&mut self, orders: Vec<Order>) {
        if let Some(script) = &mut self.script {
            script.ordered(&orders);
        }
        self.commands.extend(orders.into_iter().map(Command::Inject));
    }

    pub(super) fn schedule_nemesis(&mut self) {
        if let Some(next) = self.nemesis.next().filter(|next| *next < self.duration) {
            self.wake(self.ready() + next, Alarm::Nemesis);
        }
    }

    pub(super) fn keep_quiet(&mut self) {
        if self.phase == Phase::Faults && self.quiet_until > self.now {
            let orders = self.nemesis.quiet(self.plan_time(), self.quiet_until - self.ready());
            self.inject(orders);
        }
    }

    /// Ends the fault phase because the program that generates the load has exited. A scripted run continues.
    pub(super) fn end_early(&mut self) {
        if self.phase == Phase::Faults && self.script.is_none() {
            self.nemesis.cancel();
            self.heal();
        }
    }

    pub(super) fn heal(&mut self) {
        assert_eq!(self.phase, Phase::Faults, "faults end once");
        let orders = self.nemesis.heal(self.plan_time());
        self.inject(orders);
        self.phase = Phase::Healing;
        self.end_healing();
    }

    pub(super) fn end_healing(&mut self) {
        if self.phase != Phase::Healing || self.nemesis.is_waiting() {
            return;
        }
        let last_arrival = self.last_arrival();
        let in_flight = last_arrival.saturating_sub(self.now);
        // The final reads may start while briefly delayed messages are in flight, unless the cluster must have settled first.
        let overlap = match self.plan.oracle.settle {
            Nanos::ZERO => self.plan.oracle.recovery / SHORT_DELAY,
            _ => Nanos::ZERO,
        };
        if in_flight > overlap {
            return self.wake(last_arrival, Alarm::Heal);
        }
        self.phases.healed = Some(self.now);
        if self.wait.overtime > Nanos::ZERO {
            self.wait.outlast(&self.nemesis.records());
        }
        self.recover(0, self.now + self.plan.oracle.settle);
        self.exclude_until(last_arrival);
    }

    /// When the last message that a fault has delayed arrives, at the latest.
    pub(super) fn last_arrival(&self) -> Nanos {
        if self.plan.excludes_own_time() {
            self.ready() + self.nemesis.last_arrival()
        } else {
            Nanos::ZERO
        }
    }

    /// Continues after the reads that show recovery have succeeded: retries the operations that worked before the faults, kills the next
    /// node of the drill (the final test with nodes down), or lets clients finish. `deaths` counts the drill's kills so far.
    pub(super) fn recovered(&mut self, deaths: usize) {
        let deadline = std::mem::replace(&mut self.wait.usual, Nanos::MAX);
        if self.survey.is_some() {
            self.phase = Phase::Quiescing;
            return;
        }
        let orders = self.nemesis.drill(self.plan_time(), &self.view());
        if orders.is_empty() {
            self.phases.drilled = (deaths > 0).then_some(self.now);
            let orders = self.nemesis.end_drill(self.plan_time());
            if !orders.is_empty() {
                self.wait.since = self.now;
                self.inject(orders);
            }
            let deadline = match &self.plan.load.template {
                Some(template) => template.interrupts_drivers().then_some(self.now),
                None => (!self.drains()).then_some(deadline),
            };
            self.phase = Phase::Stragglers { deadline };
            return;
        }
        self.inject(orders);
        self.set_reads(self.plan.after_death(deaths + 1));
        self.recover(deaths + 1, self.now);
    }
}
