//! Executes the experiments about a finding, and saves their trials (extra executions) in the folder of the finding's run.

use super::recalled::Interrupted;
use super::subject::Subject;
use crate::campaign::config::options::WorldOptions;
use crate::campaign::config::spec::Spec;
use crate::campaign::scheduler;
use crate::campaign::store::results::Results;
use crate::campaign::store::run_record::Store;
use crate::campaign::worlds::trials::{Show, TrialWorld};
use crate::record::{CampaignEvent, RunRecord};
use crate::report::folder::read_without_messages;
use chaos::diagnostic::{Diagnostic, Step};
use chaos::experiment::measurement::{Measurement, measure};
use chaos::experiment::{Conclusion, Context, Experiment, Lab, WorkBudget};
use chaos::finding::{Case, Failure};
use chaos::plan::Plan;
use chaos::shrink::{Goal, Interrupt, Trials};
use chaos::targets::Targets;
use chaos::world::World;
use chaos_node::Nanos;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The time limit of one step in examining a finding, such as shrinking. It applies in real time or with `--budget`.
pub(super) const TIME_LIMIT: Duration = Duration::from_secs(300);
/// A short `--budget` lowers [`TIME_LIMIT`], but not below this, which leaves time to shrink a counterexample.
const SHORTEST_LIMIT: Duration = Duration::from_secs(60);

#[derive(Clone, Copy)]
pub struct Examiner<'a> {
    pub spec: &'a Spec,
    /// The backend that executes the experiments, and its options. Both are the campaign's, unless the failure was
    /// reproduced in another mode.
    pub world: &'a dyn World,
    pub options: &'a WorldOptions,
    pub targets: &'a Targets,
    pub interrupt: &'a Interrupt,
    /// The findings that were being shrunk or measured when the campaign was interrupted.
    pub resumed: &'a [Interrupted],
}

impl Examiner<'_> {
    /// The time limit of one step in examining a finding, such as shrinking. A deterministic campaign without
    /// `--budget` has no limit, so that its results do not depend on the machine's load.
    pub(super) fn time_limit(&self) -> Option<Duration> {
        let options = &self.spec.options;
        match options.budget {
            Some(budget) => Some(Duration::from(budget).clamp(SHORTEST_LIMIT, TIME_LIMIT)),
            None => (!options.world.kind().is_deterministic()).then_some(TIME_LIMIT),
        }
    }

    pub(super) fn store(&self) -> Store<'_> {
        Store { spec: self.spec, world: self.options }
    }

    pub(super) fn context(&self, run: &RunRecord) -> Context {
        Context {
            world: self.world.kind(),
            ..self.spec.context(self.spec.start.position(&run.workload))
        }
    }

    pub(super) fn case(&self, run: &RunRecord) -> Option<Case> {
        let saved = read_without_messages(&self.spec.start.out.join(run.folder.as_ref()?)).ok()?;
        let (plan, accepted) = (self.spec.plan_of(run)?, self.context(run).accepted);
        Some(Case::new(plan, saved.execution, saved.outcomes, &accepted))
    }

    pub(super) fn goal(&self, subject: &Subject) -> Goal {
        Goal::showing(subject.signature.clone()).or_sibling(&self.context(&subject.run).accepted)
    }

    /// The smallest plan known to show a finding, or else the plan of its example run.
    pub(super) fn plan_for(&self, subject: &Subject) -> Option<Plan> {
        let mut plan =
            subject.cause.plan.as_deref().cloned().or_else(|| self.spec.plan_of(&subject.run))?;
        // The plan focuses on the failed test, because in a rerun another test may fail first.
        if plan.target.is_test() {
            plan.load.focus = subject.failure.kind.flaw().map(str::to_owned);
        }
        Some(plan)
    }

    pub(super) fn report_unfinished(&self, step: Step, run: &RunRecord, results: &mut Results) {
        let error = self.world.breakdown();
        results.remark(&run.workload, Diagnostic::Unfinished { step, seed: run.seed, error });
    }

    /// Passes events on to `emit`, and adds one whenever the share of the budget that is left has changed.
    pub(super) fn with_work<'e>(
        &self,
        work: &'e WorkBudget,
        emit: Show<'e>,
    ) -> impl Fn(&CampaignEvent) + Sync + use<'e> {
        let is_counted = self.world.kind().is_deterministic() && work.total() != u64::MAX;
        let shown = AtomicU64::new(u64::MAX);
        move |event| {
            let percent = work.left() / (work.total() / 100);
            if is_counted && shown.swap(percent, Ordering::Relaxed) != percent {
                emit(&CampaignEvent::WorkLeft { percent });
            }
            emit(event);
        }
    }

    /// Executes the reruns that `function` requests. Reports if they were cut short, and new failures that they showed.
    pub(super) fn conclude<T: Send, F: Future<Output = T> + Send + 'static>(
        &self,
        step: Step,
        run: &RunRecord,
        work: &WorkBudget,
        results: &mut Results,
        function: impl FnOnce(Lab) -> F,
    ) -> T {
        let context = Arc::new(Context { work: work.clone(), ..self.context(run) });
        let stop = &|| self.interrupt.is_set();
        let executor = Trials { world: self.world, targets: self.targets, stop };
        let Conclusion { value, mut trials, is_unfinished } = scheduler::conclude(
            Trials {
                world: &TrialWorld::shown(self.world, &self.with_work(work, &results.emitter())),
                ..executor
            },
            Experiment::new(&context, function),
            self.time_limit(),
        );
        if is_unfinished {
            self.report_unfinished(step, run, results);
        }
        let unknown = |failures: &[Failure], results: &Results| {
            let mut causes = failures.iter().filter(|failure| failure.follows.is_none());
            let is_unknown = |failure: &&Failure| {
                !failure.id.is_covered_by(&context.accepted)
                    && !run.failures.iter().any(|own| own.signature().is_sibling(failure))
                    && !results.so_far().has_symptom(&run.workload, &failure.id)
            };
            causes.find(is_unknown).map(|failure| failure.id.clone())
        };
        for trial in &mut trials {
            trial.case.take_if(|case| unknown(&case.failures, results).is_none());
        }
        match self.store().save_trials(run, trials, executor) {
            Ok(saved) => {
                for RunRecord { failures, folder, .. } in saved {
                    if let (Some(id), Some(folder)) = (unknown(&failures, results), folder) {
                        let id = id.to_string();
                        results.remark(&run.workload, Diagnostic::TrialFailed { id, folder });
                    }
                }
            }
            Err(error) => results.unsaved(error),
        }
        value
    }

    pub(super) fn measure(
        &self,
        subject: &Subject,
        (plan, original): (Plan, Option<Plan>),
        overtime: Nanos,
        results: &mut Results,
    ) -> Measurement {
        results.emit(&CampaignEvent::Measuring(Box::new(subject.run.clone())));
        let function = |lab| measure(lab, plan, original, subject.signature.clone(), overtime);
        let measured =
            self.conclude(Step::Measurement, &subject.run, &subject.work, results, function);
        // An interrupted measurement must yield no rate: `--resume` overwrites a saved failure only if it has no rate.
        Measurement { rate: if self.interrupt.is_set() { None } else { measured.rate }, ..measured }
    }
}
