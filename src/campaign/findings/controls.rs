//! Runs the [control](chaos::check::control) of each workload whose server returned wrong data or stopped serving,
//! and repeats the runs that a busy machine has made late.

use crate::campaign::Campaign;
use crate::campaign::runs::Runs;
use crate::campaign::store::results::Results;
use crate::record::{CampaignEvent, Control, RunRecord};
use crate::report::folder::read_without_messages;
use chaos::check::control::{Cause, Diagnosis};
use chaos::check::{Verdict, check, control, foremost};
use chaos::diagnostic::Diagnostic;
use chaos::facts::Recorded;
use chaos::notes::Note;
use chaos::plan::server::ClientRules;
use chaos::plan::{Plan, Property};
use chaos::shrink::Trials;
use chaos_checker::Budget;
use chaos_property::Timeline;
use std::collections::BTreeSet;

/// What makes the `recovery` of a run unknown.
pub struct Doubt {
    pub reason: String,
    pub diagnostic: Option<Diagnostic>,
}

impl Runs<'_> {
    /// Executes a plan once more, alone, if its cluster served late for lack of a CPU and nothing else was violated.
    pub fn repeat_if_stalled(
        &self,
        plan: &Plan,
        execution: Recorded,
    ) -> Option<(Recorded, Option<Diagnostic>)> {
        if Note::stalled(&execution).is_none()
            || foremost(&self.outcomes(plan, &execution, &Timeline::of(&execution))).is_some()
        {
            return Some((execution, None));
        }
        Some((self.execute(plan)?, Some(Diagnostic::RepeatedAlone)))
    }

    /// The refusal that would violate `recovery`, and so needs a control before the run has a verdict.
    pub fn refusal(&self, plan: &Plan, execution: &Recorded) -> Option<Diagnostic> {
        let workload =
            self.campaign.start.workloads.get(self.campaign.start.position(&plan.workload))?;
        if plan.target.server.is_none() || workload.expect == Some(Property::RECOVERY) {
            return None;
        }
        control::refusal(execution)
    }

    /// Why that refusal is not blamed on the faults, if it is not.
    pub fn refusal_without_faults(&self, plan: &Plan, execution: &Recorded) -> Option<Doubt> {
        let refusal = self.refusal(plan, execution)?;
        let duration = plan.duration.min(execution.phases.healed? - execution.phases.ready?);
        let control = Plan {
            duration,
            checks: vec![Property::RECOVERY],
            ..control::without_faults(&plan.as_executed(execution))
        };
        let control = self.execute(&control)?;
        if control::refusal(&control).as_ref() == Some(&refusal) {
            let reason =
                "an operation was refused after the faults, but also in a control without them";
            return Some(Doubt { reason: reason.to_owned(), diagnostic: Some(refusal) });
        }
        let reason = format!(
            "an operation was refused after the faults, and its control is inconclusive: {}",
            control.execution.trouble?
        );
        Some(Doubt { reason, diagnostic: None })
    }
}

impl Campaign {
    pub fn run_controls(&self, trials: Trials<'_>, results: &mut Results) {
        let mut seen = BTreeSet::new();
        for run in results.first_of_each_kind() {
            let is_expected =
                self.start.workloads[self.start.position(&run.workload)].expect.is_some();
            let violation = run.violation().filter(|it| {
                !is_expected && (!it.events.is_empty() || it.property == Property::RECOVERY)
            });
            if violation.is_some_and(|it| seen.insert((run.workload.clone(), it.property))) {
                self.control(&run, trials, results)
                    .into_iter()
                    .for_each(|it| results.controlled(it));
            }
        }
    }

    /// The operations of patterns have no times, and only some of them were sent.
    fn timetable_of(&self, run: &RunRecord) -> Option<Plan> {
        let plan = self.plan_of(run)?;
        if !plan.has_patterns() {
            return Some(plan);
        }
        let saved = read_without_messages(&self.start.out.join(run.folder.as_ref()?)).ok()?;
        Some(plan.as_executed(&saved.execution))
    }

    /// None if the control does not violate the same property.
    fn control(
        &self,
        run: &RunRecord,
        trials: Trials<'_>,
        results: &mut Results,
    ) -> Option<Control> {
        let (failed, property) = (self.timetable_of(run)?, run.violation()?.property);
        // Other clients are not the user's description.
        let client = &failed.target.server.as_ref()?.client;
        matches!(client, ClientRules::Http(_) | ClientRules::Program(_)).then_some(())?;
        results
            .emit(&CampaignEvent::Controlling { workload: run.workload.clone(), seed: run.seed });
        let mut plan = control::plan(&failed, property);
        // The duration of a script is only a limit.
        plan.duration = plan.duration.min(run.cluster_time);
        let diagnose = |plan: &Plan, execution: &_| match check(plan, execution, &Budget::default())
            .pop()?
            .verdict
        {
            Verdict::Invalid(violation) if property == Property::RECOVERY => (run.kind
                == Some(violation.kind()))
            .then(|| Diagnosis { cause: Cause::Exhausted, exchanges: Vec::new() }),
            Verdict::Invalid(violation) => control::diagnose(plan, execution, &violation),
            _ => None,
        };
        let diagnosis = trials.first(1, &|_| plan.clone(), &diagnose)?.what;
        Some(Control { workload: plan.workload, property, diagnosis })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::CampaignOptions;
    use crate::record::Status;
    use crate::sync::lock;
    use chaos::shrink::Interrupt;
    use chaos::targets::Targets;
    use chaos::world::sim::execute;
    use chaos::world::{Batch, World, WorldKind};
    use chaos_node::{Nanos, NodeId};
    use std::collections::BTreeMap;
    use std::sync::Mutex;

    /// Stands in for real processes on a busy machine: so many executions serve late, and the others in time.
    struct Busy<'a> {
        targets: &'a Targets,
        late: usize,
        executed: Mutex<Vec<u64>>,
    }

    impl World for Busy<'_> {
        fn kind(&self) -> WorldKind {
            WorldKind::Processes
        }

        fn jobs(&self) -> usize {
            1
        }

        fn execute(&self, batch: &dyn Batch) {
            while let Some((number, plan)) = batch.next() {
                let mut execution = execute(&plan, self.targets);
                if lock(&self.executed).len() < self.late {
                    let time = execution.phases.end;
                    execution.record(time, NodeId(1), Note::Stalled(Nanos::from_secs(1)));
                }
                lock(&self.executed).push(plan.id());
                batch.ended(number, plan, execution);
            }
        }

        fn record(&self, _plan: &Plan, execution: Recorded) -> Recorded {
            execution
        }
    }

    /// The seeds that a campaign of two runs executes, and the status of its first run with whether it has the note.
    fn campaign(late: usize) -> (Vec<u64>, Status, bool) {
        let (folder, targets) = (tempfile::tempdir().unwrap(), crate::targets::builtin());
        let workload = folder.path().join("raft.yaml");
        std::fs::write(&workload, "target: raft\nnodes: 3\nduration: 1s\nfaults: []\n").unwrap();
        let mut options = CampaignOptions {
            workloads: vec![workload],
            runs: 2.try_into().ok(),
            seed: Some(1),
            ..CampaignOptions::default()
        };
        options.world.sim = true;
        let mut campaign = Campaign::new(&options, &targets).unwrap();
        campaign.start.out = folder.path().to_owned();

        let world = Busy { targets: &targets, late, executed: Mutex::default() };
        let results = Results::new(campaign.start.clone(), Vec::new());
        let interrupt = Interrupt::default();
        let results = campaign.execute(&world, &targets, BTreeMap::new(), &interrupt, results);
        let runs = results.so_far().runs.shown();
        assert_eq!(runs.len(), 2);
        let first = runs.iter().find(|run| run.seed == 1).unwrap();
        let is_noted = first.diagnostics.contains(&Diagnostic::RepeatedAlone);
        (world.executed.into_inner().unwrap(), first.status, is_noted)
    }

    #[test]
    fn a_late_run_is_repeated_once_before_another_starts() {
        assert_eq!(campaign(0), (vec![1, 2], Status::Valid, false));
        assert_eq!(campaign(1), (vec![1, 1, 2], Status::Valid, true));
        assert_eq!(campaign(2), (vec![1, 1, 2], Status::Unknown, true));
    }
}
