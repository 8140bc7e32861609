//! The runs of a campaign, from the next plan to the saved record.

mod planner;

use super::config::order::Turn;
use super::config::source::Source;
use super::config::spec::Spec;
use super::scheduler::{self, CHECK_TIMEOUT, RunSource, Task};
use super::store::coverage::coverage;
use super::store::folders::RunFolders;
use super::store::logged_error::logged_error;
use super::store::results::Results;
use super::store::run_record::Store;
use super::worlds::cached::Executions;
use crate::record::{CampaignEvent, Coverage, RunRecord, Status};
use chaos::check::{Outcome, Violation, ViolationKind, check_timeline, foremost};
use chaos::diagnostic::Diagnostic;
use chaos::experiment::verification::Verification;
use chaos::experiment::{
    Conclusion, Context, Cost, Examined, Experiment, Lab, Purpose, Watch, WorkBudget, examine,
    is_only_stalled, values,
};
use chaos::facts::Recorded;
use chaos::facts::notes::Note;
use chaos::finding::Case;
use chaos::plan::Plan;
use chaos::search::{self, feedback};
use chaos::shrink::Trials;
use chaos::world::{OpenedFiles, WorldKind};
use chaos_checker::Budget;
use chaos_node::Nanos;
use chaos_os::sync::lock;
use chaos_property::Timeline;
use planner::Planner;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

/// How long after the end of `--budget` a run may still be repeated if an overloaded host made it inconclusive.
const REPETITION_TIME: Duration = Duration::from_secs(60);

/// Executes the campaign's runs in order, and starts none after `budget`. `recalled` are finished runs of a resumed
/// campaign that later plans depend on. Failed deterministic executions are cached in `known`.
pub(super) fn execute(
    spec: &Spec,
    trials: Trials<'_>,
    recalled: BTreeMap<Turn, RunRecord>,
    budget: Option<Instant>,
    known: &Executions,
    results: &mut Results,
) {
    let mut state = State {
        planner: Planner::new(spec, recalled, trials.world.jobs()),
        folders: RunFolders::new(spec),
        owes_run: !spec.sharers.is_empty(),
        is_decided: results.is_full(),
        has_begun_verification: false,
        failed_boots: Some(0),
        watched: BTreeSet::new(),
        repeated: BTreeMap::new(),
        results,
    };
    state.stop_at_violations(spec);
    let contexts = (0..spec.start.workloads.len()).map(|index| Arc::new(spec.context(index)));
    let (contexts, state) = (contexts.collect(), Mutex::new(state));
    let runs = Runs { spec, trials, contexts, known, budget, state };
    let stop = &|| {
        if runs.is_interrupted() {
            runs.state().results.interrupted();
        }
        runs.is_stopped()
    };
    scheduler::run(
        Trials { stop, ..trials },
        &runs,
        &|conclusion| runs.finish(conclusion),
        &|event| runs.emit(event),
    );
    let mut state = runs.state();
    let (diagnostics, listings) = state.planner.conclude();
    state.results.listed(listings);
    // The report on which fault scenarios remain untried is of no interest if the campaign was stopped early.
    if !state.is_decided {
        for (workload, diagnostic) in diagnostics {
            state.results.remark(workload, diagnostic);
        }
    }
}

/// The runs of a campaign, as the scheduler's threads share them.
struct Runs<'a> {
    spec: &'a Spec,
    /// The backend that executes plans, and the systems it can run. `trials.stop` returns true after Ctrl-C.
    trials: Trials<'a>,
    /// For each workload in order, the settings that re-executions of its runs share, such as its accepted findings.
    contexts: Vec<Arc<Context>>,
    /// A cache of failed deterministic executions, so that shrinking need not execute the same plan again.
    known: &'a Executions,
    /// The end of `--budget`, after which no run starts.
    budget: Option<Instant>,
    /// Executing, checking and saving a run are slow, and happen outside this lock.
    state: Mutex<State<'a>>,
}

/// All that changes while the runs proceed.
struct State<'a> {
    planner: Planner<'a>,
    results: &'a mut Results,
    folders: RunFolders,
    /// Whether one run must start even after `--budget`, which measuring the cluster's boot time may have used up.
    owes_run: bool,
    /// Whether the campaign ends early: by a violation with `--fail-fast`, a full disk, or clusters that never serve.
    is_decided: bool,
    /// When a fix is verified, whether the first run, which replays the counterexample, was handed to the scheduler.
    has_begun_verification: bool,
    /// The number of runs whose cluster never served. None once any cluster has served.
    failed_boots: Option<usize>,
    /// The workloads whose fault-free run to see which containers exit was announced by [`CampaignEvent::Watching`].
    watched: BTreeSet<String>,
    /// By workload and kind of violation, the lowest id of a run that was executed again to check its determinism.
    repeated: BTreeMap<(String, Option<ViolationKind>), u64>,
}

impl State<'_> {
    /// Whether the verification of a fix may start another run. Other runs wait until the counterexample has passed.
    fn verification_admits_run(&mut self) -> bool {
        let has_begun = std::mem::replace(&mut self.has_begun_verification, true);
        let runs = &self.results.so_far().runs;
        match runs.tally.runs() {
            0 => !has_begun,
            1 => runs.verification.as_ref().is_some_and(Verification::is_promising),
            _ => true,
        }
    }

    /// Counts a run whose cluster never served. Returns whether more runs would be in vain: no cluster has ever served,
    /// and either several boots have failed or the error will recur in every run.
    fn count_boot(&mut self, plan: &Plan, execution: &Recorded) -> bool {
        if execution.phases.ready.is_some() || execution.trouble.is_none() {
            self.failed_boots = None;
        }
        let Some(failed_boots) = &mut self.failed_boots else { return false };
        *failed_boots += 1;
        // A failed boot of containers takes a minute, so fewer of them are tried.
        let enough = if plan.target.has_containers() { 2 } else { 5 };
        let will_recur = |diagnostic| {
            matches!(
                diagnostic,
                Diagnostic::SetupFailed { .. }
                    | Diagnostic::SuiteFailed
                    | Diagnostic::Unauthorized
                    | Diagnostic::ClientExits
                    | Diagnostic::ClientUnresponsive
            )
        };
        *failed_boots >= enough || Note::diagnostics(execution).any(will_recur)
    }

    /// With `--fail-fast`, a violation ends the campaign. A violation that its workload expects ends only that workload.
    fn stop_at_violations(&mut self, spec: &Spec) {
        if !spec.stops_at_violation() {
            return;
        }
        if self.results.so_far().is_decided() {
            self.is_decided = true;
            return;
        }
        for (index, workload) in spec.start.workloads.iter().enumerate() {
            if self.results.so_far().is_expected(&workload.name) {
                self.planner.finish(index);
            }
        }
    }
}

/// A run whose verdict is final, after any re-executions, but which is not yet saved.
struct Checked {
    examined: Examined,
    progress: search::Progress,
    /// `coverage` and `opened` describe the run's first execution, even if `examined` holds a repetition of the run.
    coverage: Coverage,
    opened: Option<OpenedFiles>,
}

impl RunSource<Checked> for Runs<'_> {
    fn next(&self) -> Option<Plan> {
        let is_spent = self.budget.is_some_and(|end| Instant::now() >= end);
        let mut state = self.state();
        if (is_spent && !state.owes_run)
            || (self.spec.source.is_verification() && !state.verification_admits_run())
        {
            return None;
        }
        let (turn, proposed) = state.planner.next()?;
        state.owes_run = false;
        drop(state);
        let plan = self.trials.world.complete(proposed.unwrap_or_else(|| self.spec.plan(turn)));
        if !self.trials.world.kind().is_quick() {
            // The start of a simulated run is not reported, because the run takes only milliseconds.
            let (workload, seed) = (plan.id.workload.clone(), plan.run_id());
            let State { planner, results, .. } = &mut *self.state();
            if let Some(estimate) = planner.estimate() {
                results.emit(&CampaignEvent::Estimated(estimate));
            }
            results.emit(&CampaignEvent::RunStarted { workload, seed });
            if !self.trials.world.kind().is_deterministic() && plan.script().is_empty() {
                results.emit(&CampaignEvent::Reached {
                    seed,
                    time: None,
                    duration: plan.schedule.duration,
                });
            }
        }
        Some(plan)
    }

    fn shares_boot(&self, plan: &Plan) -> bool {
        self.spec.sharers(self.spec.start.position(&plan.id.workload)) > 1
    }

    fn wants_files(&self, plan: &Plan, execution: &Recorded) -> bool {
        logged_error(plan, execution).is_some() || self.defers_repetition(plan, execution)
    }

    fn reached(&self, plan: &Plan, time: Nanos) {
        if plan.script().is_empty() {
            let (seed, time, duration) = (plan.run_id(), Some(time), plan.schedule.duration);
            self.emit(&CampaignEvent::Reached { seed, time, duration });
        }
    }

    fn ended(&self, plan: Plan, execution: Recorded, opened: Option<OpenedFiles>) -> Task<Checked> {
        let (context, began) = (self.context(&plan), Instant::now());
        let expired = || began.elapsed() > CHECK_TIMEOUT || self.is_stopped();
        let (timeline, budget) =
            (Timeline::of(&execution), Budget { expired: &expired, ..Budget::default() });
        let outcomes = check_timeline(&plan, &execution, &timeline, &budget);
        let coverage = coverage(&execution, &timeline);
        let case = Case::new(plan, execution, outcomes, &context.accepted);
        if let Some(watch) = &context.watch {
            self.announce(watch, &case);
        }
        let (title, mut claim) = self.spec.claim(&case.plan).unzip();
        let is_new_run =
            self.spec.source.is_verification() && case.plan.run_id() != self.spec.start.seed;
        let (later_claim, shared) = (claim.take_if(|_| is_new_run), Arc::clone(context));
        // Only the re-executions that verify a fix stop at `--budget`. All others are short, and the run has no verdict
        // without them.
        let mut deadline = None;
        if let (Some(title), Some(claim)) = (title, &claim)
            && claim.survives(&case)
        {
            let schedules = claim.schedules(context.world);
            let trials = claim.trials(context.world);
            self.emit(&CampaignEvent::Verifying {
                title,
                schedules,
                trials,
                done: claim.earlier.now.of,
            });
            deadline = self.budget.filter(|_| case.status() == Status::Valid);
        }
        let is_last = self.spec.stops_at_violation() && case.is_new(&context.accepted);
        let has_successors = !is_last && case.execution.phases.ready.is_some();
        let value_trial =
            if has_successors { self.state().planner.value_trial(&case.plan) } else { None };
        let (mut progress, skipped_probes) = self.state().planner.task(&case.plan).unzip();
        if let Some(progress) = &mut progress {
            progress.measure(&case);
        }
        let function = async move |lab: Lab| {
            lab.begin(&case, skipped_probes.unwrap_or_default());
            // An extra execution measures the largest value that clients can write. It precedes the verdict, so that a
            // crash in it fails the run.
            let value_size = match value_trial {
                Some(trial) => values::max_size(lab.clone(), trial).await,
                None => None,
            };
            let mut examined = examine(lab.clone(), case, claim).await;
            if let Some(claim) = later_claim {
                examined.verification = Some(claim.judge_new_run(&examined, &shared.accepted));
            }
            if let Some(progress) = &mut progress {
                progress.limited(&examined);
                progress.conclude(examined.case.status(), lab.spent());
                progress.value_size = value_size;
            }
            Checked { examined, progress: progress.unwrap_or_default(), coverage, opened }
        };
        let repetition_deadline = self.budget.and_then(|end| end.checked_add(REPETITION_TIME));
        Task { experiment: Experiment::new(context, function), deadline, repetition_deadline }
    }
}

impl<'a> Runs<'a> {
    fn state(&self) -> MutexGuard<'_, State<'a>> {
        lock(&self.state)
    }

    fn emit(&self, event: &CampaignEvent) {
        self.state().results.emit(event);
    }

    fn context(&self, plan: &Plan) -> &Arc<Context> {
        &self.contexts[self.spec.start.position(&plan.id.workload)]
    }

    fn is_interrupted(&self) -> bool {
        (self.trials.stop)()
    }

    fn is_stopped(&self) -> bool {
        self.is_interrupted() || self.state().is_decided
    }

    fn announce(&self, watch: &Watch, case: &Case) {
        let (suspects, plan) = (Watch::suspects(case), &case.plan);
        if suspects.is_empty() || !self.state().watched.insert(plan.id.workload.clone()) {
            return;
        }
        let (names, failure) = (plan.target.names(), case.failures.first());
        self.emit(&CampaignEvent::Watching {
            workload: plan.id.workload.clone(),
            seed: plan.run_id(),
            failure: failure
                .map_or("a container has failed".to_owned(), |failure| failure.title.to_string()),
            containers: suspects.keys().map(|node| names.of(*node)).collect(),
            time: watch.time(),
        });
    }

    /// Saves a run whose verdict is final, and passes its record to the reports and to the search.
    fn finish(&self, Conclusion { value: mut checked, trials, .. }: Conclusion<Checked>) {
        let Examined { case, diagnostics, verification } = checked.examined;
        let is_counterexample =
            self.spec.source.is_verification() && case.plan.run_id() == self.spec.start.seed;
        // A stopped campaign drops this run, because its checks may have been cancelled; `--resume` executes it again.
        // Two kinds of run are saved anyway: a new failure in a nondeterministic run, which may never recur, and a run
        // that is inconclusive only because the host was overloaded.
        let is_unique = !self.trials.world.kind().is_deterministic()
            && case.is_new(&self.context(&case.plan).accepted);
        if self.is_stopped() && !is_unique && !is_only_stalled(&case, self.trials.world.kind()) {
            if is_counterexample
                && let Some(verification) = verification.filter(Verification::is_promising)
            {
                self.state().results.suspended(verification);
            }
            return;
        }
        let (status, Case { ref plan, execution, outcomes, failures }) = (case.status(), case);
        if trials.iter().any(|trial| trial.purpose == Purpose::Run) {
            (checked.coverage, checked.opened) =
                (coverage(&execution, &Timeline::of(&execution)), None);
        }
        let is_useless =
            !self.trials.world.kind().is_quick() && self.state().count_boot(plan, &execution);
        let logged_error = logged_error(plan, &execution);
        let has_failed = status != Status::Valid
            || Note::stalled(&execution).is_some()
            || trials.iter().any(|trial| trial.case.is_some());
        let folder = self.state().folders.choose(
            plan,
            has_failed || is_counterexample,
            logged_error.is_some(),
        );
        let store = Store { spec: self.spec, world: &self.spec.options.world };
        let is_exact = self.trials.world.kind() == WorldKind::Exact;
        if is_exact && status == Status::Invalid && folder.is_some() {
            self.known.add(plan, &execution);
            let run = RunRecord {
                failures: failures.clone(),
                ..store.record(plan, &execution, outcomes.clone(), None)
            };
            self.emit(&CampaignEvent::Failed(Box::new(run)));
        }
        let execution = match folder {
            Some(_) => self.recorded(plan, execution, checked.opened, &outcomes),
            None => execution,
        };
        let (mut run, unsaved) = store.save(plan, &execution, outcomes, folder);
        let unsaved = unsaved.or(store.save_trials(&run, trials, self.trials).err());
        run.diagnostics.extend(diagnostics);
        (run.failures, run.verification) = (failures, verification);
        let turn = self.spec.start.turn(&plan.id.workload, plan.run_id());
        let is_parent = status == Status::Valid && self.state().planner.observes(turn);
        let feedback = if is_parent { feedback(plan, &execution) } else { Vec::new() };
        // The CPU time of nodes in a deterministic run is virtual, so it is left out of the campaign's total.
        let node_cpu = if is_exact { Nanos::ZERO } else { execution.node_cpu };
        let run = RunRecord {
            logged_error,
            coverage: checked.coverage,
            feedback,
            progress: checked.progress,
            ..run
        };
        let result = planner::result(plan, &run);
        let mut state = self.state();
        state.results.ended(run, node_cpu, unsaved);
        // The run is written to `runs.jsonl` before the search derives plans from it, so that `--resume` finds it.
        state.planner.observe(turn, result);
        state.is_decided |= is_useless || state.results.is_full();
        if status == Status::Invalid {
            state.stop_at_violations(self.spec);
        }
    }

    /// Whether a failure of this run would be saved at once, because it is costly, and its counterexample is repeated anyway.
    fn defers_repetition(&self, plan: &Plan, execution: &Recorded) -> bool {
        matches!(self.spec.source, Source::Search(_))
            && !self.spec.options.no_shrink
            && Cost::of(plan, execution).run > WorkBudget::PER_FINDING / 10
    }

    /// Adds the details that a saved run needs, such as its messages. The plan is executed again to check determinism
    /// if the run is the first failure of its kind, which reports show, or with `--keep`.
    fn recorded(
        &self,
        plan: &Plan,
        execution: Recorded,
        opened: Option<OpenedFiles>,
        outcomes: &[Outcome],
    ) -> Recorded {
        let kind = (plan.id.workload.clone(), foremost(outcomes).map(Violation::kind));
        let first = *self
            .state()
            .repeated
            .entry(kind)
            .and_modify(|id| *id = plan.run_id().min(*id))
            .or_insert(plan.run_id());
        let is_valid = Status::of(outcomes) == Status::Valid;
        let is_verified =
            (first == plan.run_id() && !is_valid && !self.defers_repetition(plan, &execution))
                || self.spec.options.keep;
        match opened {
            Some(opened) if !is_verified => self.trials.world.record_once(plan, execution, opened),
            _ => self.trials.world.record_shown(
                plan,
                execution,
                self.trials.stop,
                &|status, time| {
                    let status =
                        if plan.target.is_test() { status.of_test_command() } else { status };
                    self.emit(&CampaignEvent::IsAt { seed: Some(plan.run_id()), status, time });
                },
            ),
        }
    }
}
