//! Wraps the backend for trials (extra executions, as in shrinking), to report their progress and to reuse known executions.

use super::cached::Executions;
use crate::record::CampaignEvent;
use chaos::driver::{Overdue, RunStatus};
use chaos::experiment::Cost;
use chaos::facts::Recorded;
use chaos::plan::{Plan, Size};
use chaos::world::{Batch, World, WorldKind};
use chaos_node::Nanos;
use std::sync::Arc;

/// A callback for events that only update the progress display.
pub type Show<'a> = &'a (dyn Fn(&CampaignEvent) + Sync);

pub struct TrialWorld<'a> {
    world: &'a dyn World,
    show: Option<Show<'a>>,
    known: Option<&'a Executions>,
}

impl<'a> TrialWorld<'a> {
    pub fn shown(world: &'a dyn World, show: Show<'a>) -> TrialWorld<'a> {
        TrialWorld { world, show: Some(show), known: None }
    }

    /// A wrapper that answers plans in `known` from that cache, and executes them again only to verify determinism.
    pub fn cached(world: &'a dyn World, known: &'a Executions) -> TrialWorld<'a> {
        TrialWorld { world, show: None, known: Some(known) }
    }

    fn show(&self, event: &CampaignEvent) {
        if let Some(show) = self.show {
            show(event);
        }
    }

    fn show_status(&self, plan: &Plan, status: RunStatus, time: Nanos) {
        let status = if plan.target.is_test() { status.of_test_command() } else { status };
        self.show(&CampaignEvent::IsAt { seed: None, status, time });
    }
}

impl World for TrialWorld<'_> {
    fn kind(&self) -> WorldKind {
        self.world.kind()
    }

    fn name(&self) -> &str {
        self.world.name()
    }

    fn breakdown(&self) -> Option<String> {
        self.world.breakdown()
    }

    fn jobs(&self) -> usize {
        self.world.jobs()
    }

    fn complete(&self, plan: Plan) -> Plan {
        self.world.complete(plan)
    }

    fn boot_work(&self, plan: &Plan, stop: &dyn Fn() -> bool) -> Option<u64> {
        self.world.boot_shown(plan, stop, &|status, time| self.show_status(plan, status, time))
    }

    fn execute(&self, batch: &dyn Batch) {
        self.world.execute(&TrialBatch { world: self, batch });
    }

    fn record(&self, plan: &Plan, execution: Recorded) -> Recorded {
        self.world.record(plan, execution)
    }

    fn record_unless(&self, plan: &Plan, execution: Recorded, stop: &dyn Fn() -> bool) -> Recorded {
        self.record_shown(plan, execution, stop, &|status, time| {
            self.show_status(plan, status, time);
        })
    }

    fn record_shown(
        &self,
        plan: &Plan,
        execution: Recorded,
        stop: &dyn Fn() -> bool,
        show: &dyn Fn(RunStatus, Nanos),
    ) -> Recorded {
        self.world.record_shown(plan, execution, stop, show)
    }

    fn record_longer(
        &self,
        plan: &Plan,
        shorter: &Recorded,
        show: &dyn Fn(RunStatus, Nanos),
    ) -> Option<Recorded> {
        let whole = self.world.record_longer(plan, shorter, &|status, time| {
            self.show_status(plan, status, time);
            show(status, time);
        })?;
        if let Some(known) = self.known {
            known.add(plan, &whole);
        }
        Some(whole)
    }
}

struct TrialBatch<'a> {
    world: &'a TrialWorld<'a>,
    batch: &'a dyn Batch,
}

impl Batch for TrialBatch<'_> {
    fn next(&self) -> Option<(usize, Plan)> {
        loop {
            let (number, plan) = self.batch.next()?;
            let Some((plan, execution)) = self.world.known.and_then(|known| known.find(&plan))
            else {
                return Some((number, plan));
            };
            self.batch.ended(number, plan, execution);
        }
    }

    fn shares_boot(&self, number: usize, plan: &Plan) -> bool {
        self.batch.shares_boot(number, plan)
    }

    fn is_cancelled(&self, number: usize) -> bool {
        self.batch.is_cancelled(number)
    }

    fn keeps_waiting(&self, plan: &Arc<Plan>, overdue: Overdue) -> bool {
        self.batch.keeps_waiting(plan, overdue)
    }

    fn is_at(&self, number: usize, plan: &Plan, status: RunStatus, time: Nanos) {
        match self.world.show {
            Some(_) => self.world.show_status(plan, status, time),
            None => self.batch.is_at(number, plan, status, time),
        }
    }

    fn resumed(&self, number: usize) {
        self.batch.resumed(number);
    }

    fn ended(&self, number: usize, plan: Plan, execution: Recorded) {
        if let Some(known) = self.world.known {
            known.add(&plan, &execution);
        }
        if self.world.show.is_some() {
            log::debug!(
                "a trial of {} has ended: {:?}",
                Size::of(&plan),
                Cost::of(&plan, &execution)
            );
            log::trace!("its steps: {:?}", chaos::workload::steps_of(&plan));
        }
        self.world.show(&CampaignEvent::TrialEnded);
        self.batch.ended(number, plan, execution);
    }
}

#[cfg(test)]
mod tests {
    use super::{Executions, Plan, Recorded, TrialWorld};
    use chaos::shrink::Trials;
    use chaos::workload::{draw, load};
    use chaos::world::sim::{Simulator, execute};

    #[test]
    fn only_a_known_plan_gets_the_known_execution() {
        let (targets, known) = (&crate::targets::builtin(), &Executions::default());
        let plan = draw::plan(&load("w", "target: raft\nduration: 100ms", targets).unwrap(), 1);
        let mut marked = execute(&plan, targets);
        marked.history.clear();
        known.add(&plan, &marked);
        let other = plan.clone().edited(|new| new.load.policy.retries = 1);
        known.add(&other, &Recorded::inconclusive("it timed out".to_owned()));

        let simulator = &Simulator { targets, threads: 2, run_timeout: None };
        let world = &TrialWorld::cached(simulator, known);
        let is_known = |plan: &Plan| {
            let judge = |_: &Plan, execution: &Recorded| Some(execution.history.is_empty());
            Trials { world, targets, stop: &|| false }
                .first(1, &|_| plan.clone(), &judge)
                .unwrap()
                .what
        };
        assert_eq!([&plan, &other].map(is_known), [true, false]);
    }
}
