//! Keeps recent exact executions. The stages that examine a finding often start from the plan that the last one ended with.

use chaos::driver::RunStatus;
use chaos::facts::Recorded;
use chaos::plan::Plan;
use chaos::world::{Batch, OpenedFiles, World, WorldKind};
use chaos_node::Nanos;
use chaos_os::sync::lock;
use std::collections::VecDeque;
use std::sync::Mutex;

/// About how many bytes the executions may take.
const CAPACITY: usize = 32 << 20;
const EVENT_BYTES: usize = 200;

/// The oldest first.
#[derive(Default)]
pub struct Executions(Mutex<VecDeque<(Plan, Recorded)>>);

impl Executions {
    pub fn add(&self, plan: &Plan, execution: &Recorded) {
        // A timeout of the host need not occur again.
        if execution.trouble.is_some() || size(plan, execution) > CAPACITY {
            return;
        }
        let mut all = lock(&self.0);
        all.push_back((plan.clone(), execution.clone()));
        while all.iter().map(|(plan, execution)| size(plan, execution)).sum::<usize>() > CAPACITY {
            all.pop_front();
        }
    }

    /// The plan as the world completed it, with its execution.
    fn find(&self, plan: &Plan) -> Option<(Plan, Recorded)> {
        let wanted = essence(plan);
        let is_same = |known: &Plan| {
            known.seed == plan.seed && known.duration == plan.duration && essence(known) == wanted
        };
        lock(&self.0).iter().rfind(|(known, _)| is_same(known)).cloned()
    }
}

/// A run finds its busy loops by itself.
fn essence(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    if let Some(machine) = &mut plan.machine {
        machine.loops = None;
    }
    plan
}

fn size(plan: &Plan, execution: &Recorded) -> usize {
    let events = 100 + plan.script.len() + execution.history.len() + execution.trace.len();
    events * EVENT_BYTES + execution.nodes.iter().map(|node| node.stderr.len()).sum::<usize>()
}

/// A world of exact runs that executes no known plan again, except to verify that it is deterministic.
pub struct Cached<'a> {
    pub world: &'a dyn World,
    pub known: &'a Executions,
}

impl World for Cached<'_> {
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

    fn execute(&self, batch: &dyn Batch) {
        self.world.execute(&NewPlans { batch, known: self.known });
    }

    fn record(&self, plan: &Plan, execution: Recorded) -> Recorded {
        self.world.record(plan, execution)
    }

    fn record_unless(&self, plan: &Plan, execution: Recorded, stop: &dyn Fn() -> bool) -> Recorded {
        self.world.record_unless(plan, execution, stop)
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

    fn record_once(&self, plan: &Plan, execution: Recorded, opened: OpenedFiles) -> Recorded {
        self.world.record_once(plan, execution, opened)
    }
}

struct NewPlans<'a> {
    batch: &'a dyn Batch,
    known: &'a Executions,
}

impl Batch for NewPlans<'_> {
    fn next(&self) -> Option<(usize, Plan)> {
        loop {
            let (number, plan) = self.batch.next()?;
            let Some((plan, execution)) = self.known.find(&plan) else {
                return Some((number, plan));
            };
            self.batch.ended(number, plan, execution);
        }
    }

    fn shares_boot(&self, number: usize, plan: &Plan) -> bool {
        self.batch.shares_boot(number, plan)
    }

    fn is_at(&self, number: usize, plan: &Plan, status: RunStatus, time: Nanos) {
        self.batch.is_at(number, plan, status, time);
    }

    fn is_cancelled(&self, number: usize) -> bool {
        self.batch.is_cancelled(number)
    }

    fn ended(&self, number: usize, plan: Plan, execution: Recorded) {
        self.known.add(&plan, &execution);
        self.batch.ended(number, plan, execution);
    }
}

#[cfg(test)]
mod tests {
    use super::{Cached, Executions, Plan, Recorded};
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
        let other = Plan { retries: 1, ..plan.clone() };
        known.add(&other, &Recorded::inconclusive("it timed out".to_owned()));

        let world = &Cached { world: &Simulator { targets, threads: 2, run_timeout: None }, known };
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
