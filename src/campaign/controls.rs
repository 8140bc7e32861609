//! Runs the [control](chaos::check::control) of each workload whose server returned wrong data.

use super::Campaign;
use super::results::Results;
use crate::record::{CampaignEvent, Control, RunRecord};
use chaos::check::{Verdict, check, control};
use chaos::plan::Plan;
use chaos::plan::server::ClientRules;
use chaos::shrink::Trials;
use chaos_checker::Budget;
use std::collections::BTreeSet;

impl Campaign {
    pub(super) fn run_controls(&self, trials: Trials<'_>, results: &mut Results) {
        let mut seen = BTreeSet::new();
        for run in results.first_of_each_kind() {
            let is_expected =
                self.start.workloads[self.start.position(&run.workload)].expect.is_some();
            let violation = run.violation().filter(|it| !is_expected && !it.events.is_empty());
            if violation.is_some_and(|it| seen.insert((run.workload.clone(), it.property))) {
                self.control(&run, trials, results)
                    .into_iter()
                    .for_each(|it| results.controlled(it));
            }
        }
    }

    /// None if the control does not violate the same property.
    fn control(
        &self,
        run: &RunRecord,
        trials: Trials<'_>,
        results: &mut Results,
    ) -> Option<Control> {
        let (failed, property) = (self.plan_of(run)?, run.violation()?.property);
        // Other clients are not the user's description.
        let client = &failed.target.server.as_ref()?.client;
        matches!(client, ClientRules::Http(_) | ClientRules::Program(_)).then_some(())?;
        results
            .emit(&CampaignEvent::Controlling { workload: run.workload.clone(), seed: run.seed });
        let plan = Plan { checks: vec![property], ..control::plan(&failed) };
        let diagnose = |plan: &Plan, execution: &_| match check(plan, execution, &Budget::default())
            .pop()?
            .verdict
        {
            Verdict::Invalid(violation) => control::diagnose(plan, execution, &violation),
            _ => None,
        };
        let diagnosis = trials.first(1, &|_| plan.clone(), &diagnose)?.what;
        Some(Control { workload: plan.workload, property, diagnosis })
    }
}
