//! Runs the [control](chaos::check::control) of each workload whose server returned wrong data.

use super::Campaign;
use super::results::Results;
use crate::record::{Control, RunRecord};
use chaos::check::{Verdict, check, control};
use chaos::plan::Plan;
use chaos::plan::server::ClientRules;
use chaos::shrink::Interrupt;
use chaos::world::{Batch, World};
use chaos_checker::Budget;
use chaos_property::Execution;
use std::collections::BTreeSet;
use std::sync::{Mutex, OnceLock};

impl Campaign {
    pub(super) fn run_controls(
        &self,
        world: &dyn World,
        interrupt: &Interrupt,
        results: &mut Results,
    ) {
        let mut seen = BTreeSet::new();
        for run in results.first_of_each_kind() {
            let is_expected =
                self.start.workloads[self.start.position(&run.workload)].expect.is_some();
            let violation = run.violation().filter(|it| !is_expected && !it.events.is_empty());
            if violation.is_some_and(|it| seen.insert((run.workload.clone(), it.property))) {
                self.control(&run, world, interrupt)
                    .into_iter()
                    .for_each(|it| results.controlled(it));
            }
        }
    }

    /// None if the control does not violate the same property.
    fn control(
        &self,
        run: &RunRecord,
        world: &dyn World,
        interrupt: &Interrupt,
    ) -> Option<Control> {
        let (failed, property) = (self.plan_of(run), run.violation()?.property);
        // Other clients are not the user's description.
        let client = &failed.target.server.as_ref()?.client;
        matches!(client, ClientRules::Http(_) | ClientRules::Program(_)).then_some(())?;
        let plan = Plan { checks: vec![property], ..control::plan(&failed) };
        let once =
            Once { plan: Mutex::new(Some(plan.clone())), execution: OnceLock::new(), interrupt };
        world.execute(&once);
        let execution = once.execution.get()?;
        let Verdict::Invalid(violation) =
            check(&plan, execution, &Budget::default()).pop()?.verdict
        else {
            return None;
        };
        let diagnosis = control::diagnose(&plan, execution, &violation)?;
        Some(Control { workload: plan.workload, property, diagnosis })
    }
}

struct Once<'a> {
    plan: Mutex<Option<Plan>>,
    execution: OnceLock<Execution>,
    interrupt: &'a Interrupt,
}

impl Batch for Once<'_> {
    fn next(&self) -> Option<(usize, Plan)> {
        Some((0, self.plan.lock().ok()?.take()?))
    }

    fn is_cancelled(&self, _: usize) -> bool {
        self.interrupt.is_set()
    }

    fn ended(&self, _: usize, _: Plan, execution: Execution) {
        self.execution.get_or_init(|| execution);
    }
}
