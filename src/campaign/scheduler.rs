//! Executes the trials (extra executions) of [experiments](chaos::experiment) beside ordinary runs, on all CPUs of the backend.
//!
//! An experiment answers a question about a run, such as which faults its failure needs. A free CPU gets a trial that
//! an experiment waits for, else a new run, else a trial that will probably be needed later. Every experiment thus has
//! a CPU before another can begin, which bounds the number of experiments.
//!
//! A run that is inconclusive because the host was overloaded has *stalled*. Its repetition waits until no new run can
//! start and few plans are executing.

use super::worlds::trials::Show;
use crate::record::CampaignEvent;
use chaos::driver::RunStatus;
use chaos::experiment::verification::Milestone;
use chaos::experiment::{Conclusion, Experiment, Trial, TrialId};
use chaos::facts::Recorded;
use chaos::finding::Case;
use chaos::plan::{Plan, Size};
use chaos::shrink::Trials;
use chaos::world::{Batch, OpenedFiles};
use chaos_checker::Budget;
use chaos_node::Nanos;
use chaos_os::sync::lock;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// The time limit for checking one execution. A property that is undecided by then is unknown.
pub(super) const CHECK_TIMEOUT: Duration = Duration::from_secs(60);

/// The number that identifies every ordinary run in a [`Batch`]. The extra executions of experiments are numbered from 1.
const RUN: usize = 0;

/// New runs pause when this many runs wait to be repeated because the host was overloaded. Each waiting run is held in
/// memory, and a campaign may have no end.
const MAX_DEFERRED: usize = 32;
/// Runs that an overloaded host made inconclusive are repeated at the usual concurrency divided by this number.
const QUIET_DIVISOR: usize = 8;

/// An experiment (a function that requests re-executions of a run), with the deadline at which it is stopped.
pub(super) struct Task<T> {
    pub(super) experiment: Experiment<T>,
    pub(super) deadline: Option<Instant>,
    /// The deadline that applies instead while the experiment waits to repeat a run that an overloaded host delayed.
    pub(super) repetition_deadline: Option<Instant>,
}

impl<T> Task<T> {
    fn is_late(&self) -> bool {
        let deadline =
            if self.experiment.needs_quiet() { self.repetition_deadline } else { self.deadline };
        deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }
}

/// The source of a campaign's ordinary runs. Each finished run becomes a task, which may request re-executions.
pub(super) trait RunSource<T>: Sync {
    /// The plan of the next run. None if no run can start yet, as when its plan depends on an unfinished run's result.
    fn next(&self) -> Option<Plan>;

    /// Whether other runs start from the same snapshot of the booted cluster. See [`Batch::shares_boot`].
    fn shares_boot(&self, plan: &Plan) -> bool;

    fn ended(&self, plan: Plan, execution: Recorded, opened: Option<OpenedFiles>) -> Task<T>;

    /// See [`Batch::wants_files`].
    fn wants_files(&self, _plan: &Plan, _execution: &Recorded) -> bool {
        false
    }

    /// See [`Batch::reached`].
    fn reached(&self, _plan: &Plan, _time: Nanos) {}
}

/// Executes all runs and the re-executions that they request. `concluded` may be slow: it blocks only its own thread.
pub(super) fn run<T>(
    trials: Trials<'_>,
    runs: &dyn RunSource<T>,
    concluded: &(dyn Fn(Conclusion<T>) + Sync),
    show: Show<'_>,
) {
    Scheduler { show, ..Scheduler::new(trials, Some(runs), concluded) }.finish();
}

/// Executes the plans that one experiment proposes until the experiment concludes, or until `limit` has passed.
pub fn conclude<T: Send>(
    trials: Trials<'_>,
    experiment: Experiment<T>,
    limit: Option<Duration>,
) -> Conclusion<T> {
    let result = Mutex::new(None);
    let concluded = |conclusion| *lock(&result) = Some(conclusion);
    let scheduler = Scheduler::new(trials, None, &concluded);
    let deadline = limit.and_then(|limit| Instant::now().checked_add(limit));
    scheduler.add(Task { experiment, deadline, repetition_deadline: None });
    scheduler.finish();
    lock(&result).take().expect("every experiment concludes")
}

struct Scheduler<'a, T> {
    trials: Trials<'a>,
    /// How many of an experiment's executions may start before their results are needed. An experiment reads results in order, so one slow
    /// execution would otherwise leave CPUs idle.
    ahead: usize,
    quiet_jobs: usize,
    show: Show<'a>,
    runs: Option<&'a dyn RunSource<T>>,
    concluded: &'a (dyn Fn(Conclusion<T>) + Sync),
    state: Mutex<State<T>>,
}

struct State<T> {
    /// The experiments that have not concluded. Keys increase, so the oldest comes first.
    tasks: BTreeMap<usize, Task<T>>,
    /// The experiments' executions that are running and still needed, by their number in the batch, each with the key of its task.
    running: BTreeMap<usize, (usize, TrialId)>,
    /// The last key that was given out. `tasks` and `running` share this counter.
    last_key: usize,
    /// The number of ordinary runs that are executing.
    runs: usize,
    /// Whether new runs wait until all runs that an overloaded host delayed are repeated. See [`MAX_DEFERRED`].
    is_paused: bool,
}

#[derive(Clone, Copy)]
enum Wanted {
    /// An experiment's next execution, which may start `ahead` executions early. See [`Experiment::propose`].
    Trial { ahead: usize },
    /// The repetition of a run that an overloaded host delayed. It starts only while fewer than `jobs` plans execute.
    Repetition { jobs: usize },
}

impl<T> State<T> {
    fn new_key(&mut self) -> usize {
        self.last_key += 1;
        self.last_key
    }

    fn task_of(&self, number: usize) -> Option<&Task<T>> {
        self.tasks.get(&self.running.get(&number)?.0)
    }

    fn executions(&self) -> usize {
        self.runs + self.running.keys().filter(|number| self.task_of(**number).is_some()).count()
    }

    fn admits_run(&mut self) -> bool {
        let deferred = self.tasks.values().filter(|task| task.experiment.needs_quiet()).count();
        self.is_paused = deferred >= MAX_DEFERRED || (self.is_paused && deferred > 0);
        !self.is_paused
    }

    fn propose(&mut self, wanted: Wanted) -> Option<(usize, Plan)> {
        let (ahead, is_quiet) = match wanted {
            Wanted::Trial { ahead } => (ahead, false),
            Wanted::Repetition { jobs } if self.executions() < jobs => (0, true),
            Wanted::Repetition { .. } => return None,
        };
        let mut tasks =
            self.tasks.iter_mut().filter(|(_, task)| task.experiment.needs_quiet() == is_quiet);
        let (task, Trial { id, plan, .. }) =
            tasks.find_map(|(key, task)| Some((*key, task.experiment.propose(ahead)?)))?;
        let number = self.new_key();
        self.running.insert(number, (task, id));
        Some((number, plan))
    }

    /// Gives the result of an execution to the experiment that proposed it. Returns the experiment's progress and any conclusion, or None
    /// if the experiment no longer needs that result.
    fn observe(
        &mut self,
        number: usize,
        case: Case,
    ) -> Option<(Vec<Milestone>, Option<Conclusion<T>>)> {
        let (key, trial) = self.running.remove(&number)?;
        let experiment = &mut self.tasks.get_mut(&key)?.experiment;
        experiment.observe(trial, case);
        let conclusion = experiment.conclusion();
        let milestones = experiment.take_milestones();
        self.running.retain(|_, (task, trial)| *task != key || experiment.awaits(*trial));
        if conclusion.is_some() {
            self.tasks.remove(&key);
        }
        Some((milestones, conclusion))
    }
}

impl<'a, T> Scheduler<'a, T> {
    fn new(
        trials: Trials<'a>,
        runs: Option<&'a dyn RunSource<T>>,
        concluded: &'a (dyn Fn(Conclusion<T>) + Sync),
    ) -> Scheduler<'a, T> {
        let state = State {
            tasks: BTreeMap::new(),
            running: BTreeMap::new(),
            last_key: RUN,
            runs: 0,
            is_paused: false,
        };
        let ahead = 2 * trials.world.jobs();
        let quiet_jobs = trials.world.jobs().div_ceil(QUIET_DIVISOR);
        Scheduler {
            trials,
            ahead,
            quiet_jobs,
            show: &|_| {},
            runs,
            concluded,
            state: Mutex::new(state),
        }
    }

    fn add(&self, mut task: Task<T>) {
        if let Some(conclusion) = task.experiment.conclusion() {
            return (self.concluded)(conclusion);
        }
        let mut state = lock(&self.state);
        let key = state.new_key();
        state.tasks.insert(key, task);
    }

    /// Executes all plans, and then stops the experiments that remain. Experiments remain only after an
    /// interruption, or if the backend has broken down.
    fn finish(self) {
        self.trials.world.execute(&self);
        self.stop(|_| true);
    }

    fn stop(&self, is_over: fn(&Task<T>) -> bool) {
        let stopped: Vec<_> =
            lock(&self.state).tasks.extract_if(.., |_, task| is_over(task)).collect();
        for (_, task) in stopped {
            (self.concluded)(task.experiment.stop());
        }
    }

    fn next_run(&self) -> Option<(usize, Plan)> {
        if !lock(&self.state).admits_run() {
            return None;
        }
        let plan = self.runs?.next()?;
        lock(&self.state).runs += 1;
        Some((RUN, plan))
    }

    fn propose(&self, wanted: Wanted) -> Option<(usize, Plan)> {
        loop {
            let (number, plan) = lock(&self.state).propose(wanted)?;
            let Err(problem) = plan.check(self.trials.targets) else { return Some((number, plan)) };
            self.trial_ended(number, plan, Recorded::inconclusive(problem));
        }
    }

    fn trial_ended(&self, number: usize, plan: Plan, execution: Recorded) {
        let context =
            lock(&self.state).task_of(number).map(|task| task.experiment.context().clone());
        let (Some(context), began) = (context, Instant::now()) else { return };
        let expired = || began.elapsed() > CHECK_TIMEOUT || (self.trials.stop)();
        let budget = Budget { expired: &expired, ..Budget::default() };
        let case = Case::check(plan, execution, &context.accepted, &budget);
        let Some((milestones, conclusion)) = lock(&self.state).observe(number, case) else {
            return;
        };
        for milestone in milestones {
            (self.show)(&CampaignEvent::Verified(milestone));
        }
        if let Some(conclusion) = conclusion {
            (self.concluded)(conclusion);
        }
    }

    fn label(&self, number: usize, plan: &Plan) -> String {
        match lock(&self.state).running.get(&number) {
            Some((_, trial)) => format!("trial {number} ({:?})", trial.purpose),
            None if number == RUN => format!("run {}", plan.run_id()),
            None => format!("trial {number}"),
        }
    }

    fn route(&self, number: usize, plan: Plan, execution: Recorded, opened: Option<OpenedFiles>) {
        log::debug!(
            "{} has ended: {} events, {} faults, inconclusive: {}, {:?}",
            self.label(number, &plan),
            execution.history.len(),
            execution.faults.len(),
            execution.trouble.is_some(),
            execution.phases
        );
        match self.runs {
            Some(runs) if number == RUN => {
                lock(&self.state).runs -= 1;
                self.add(runs.ended(plan, execution, opened));
            }
            _ => {
                (self.show)(&CampaignEvent::TrialEnded);
                self.trial_ended(number, plan, execution);
            }
        }
    }
}

impl<T> Batch for Scheduler<'_, T> {
    fn next(&self) -> Option<(usize, Plan)> {
        self.stop(Task::is_late);
        if (self.trials.stop)() {
            return None;
        }
        self.propose(Wanted::Trial { ahead: 0 })
            .or_else(|| self.next_run())
            .or_else(|| self.propose(Wanted::Repetition { jobs: self.quiet_jobs }))
            .or_else(|| self.propose(Wanted::Trial { ahead: self.ahead }))
            .inspect(|(number, plan)| {
                log::debug!("{} begins: {:?}", self.label(*number, plan), Size::of(plan));
            })
    }

    fn is_run(&self, number: usize) -> bool {
        number == RUN
    }

    fn shares_boot(&self, number: usize, plan: &Plan) -> bool {
        number == RUN && self.runs.is_some_and(|runs| runs.shares_boot(plan))
    }

    fn wants_files(&self, number: usize, plan: &Plan, execution: &Recorded) -> bool {
        number == RUN && self.runs.is_some_and(|runs| runs.wants_files(plan, execution))
    }

    fn reached(&self, number: usize, plan: &Plan, time: Nanos) {
        if let (RUN, Some(runs)) = (number, self.runs) {
            runs.reached(plan, time);
        }
    }

    fn is_at(&self, number: usize, plan: &Plan, status: RunStatus, time: Nanos) {
        let status = if plan.target.is_test() { status.of_test_command() } else { status };
        (self.show)(&CampaignEvent::IsAt {
            seed: (number == RUN).then(|| plan.run_id()),
            status,
            time,
        });
    }

    fn is_cancelled(&self, number: usize) -> bool {
        (self.trials.stop)()
            || (number != RUN && lock(&self.state).task_of(number).is_none_or(Task::is_late))
    }

    fn ended(&self, number: usize, plan: Plan, execution: Recorded) {
        self.route(number, plan, execution, None);
    }

    fn ended_with_files(
        &self,
        number: usize,
        plan: Plan,
        execution: Recorded,
        opened: OpenedFiles,
    ) {
        self.route(number, plan, execution, Some(opened));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use chaos::check::Property;
    use chaos::experiment::measurement::{Measurement, measure};
    use chaos::experiment::{Context, Examined, Rate, examine};
    use chaos::finding::Signature;
    use chaos::world::{World, WorldKind, on_threads};
    use std::collections::VecDeque;
    use std::ops::ControlFlow;
    use std::sync::{Arc, Condvar};

    /// No execution serves. Each trial waits until so many have begun.
    struct Crowd {
        size: usize,
        begun: Mutex<usize>,
        changed: Condvar,
    }

    impl Crowd {
        fn of(size: usize) -> Crowd {
            Crowd { size, begun: 0.into(), changed: Condvar::new() }
        }
    }

    impl World for Crowd {
        fn kind(&self) -> WorldKind {
            WorldKind::Exact
        }

        fn jobs(&self) -> usize {
            self.size
        }

        fn execute(&self, batch: &dyn Batch) {
            on_threads(batch, self.size, &|number, plan| {
                if number != RUN {
                    *lock(&self.begun) += 1;
                    self.changed.notify_all();
                    let is_early = |begun: &mut usize| *begun < self.size;
                    let waited = self.changed.wait_timeout_while(
                        lock(&self.begun),
                        Duration::from_secs(180),
                        is_early,
                    );
                    assert!(!waited.unwrap().1.timed_out(), "the trials do not overlap");
                }
                let mut execution = Recorded::default();
                execution.phases.end = plan.oracle.recovery;
                batch.ended(number, plan, execution);
                ControlFlow::Continue(())
            });
        }

        fn record(&self, _: &Plan, execution: Recorded) -> Recorded {
            execution
        }
    }

    fn experiment() -> Experiment<Measurement> {
        let plan = chaos::testing::plan().with_checks(vec![Property::RECOVERY]);
        let function =
            |lab| measure(lab, plan, None, Signature::any(Property::RECOVERY), Nanos::MAX);
        Experiment::new(&Arc::new(Context::new(WorldKind::Exact)), function)
    }

    impl RunSource<Measurement> for Mutex<Vec<Plan>> {
        fn next(&self) -> Option<Plan> {
            lock(self).pop()
        }

        fn shares_boot(&self, _: &Plan) -> bool {
            false
        }

        fn ended(&self, _: Plan, _: Recorded, _: Option<OpenedFiles>) -> Task<Measurement> {
            Task { experiment: experiment(), deadline: None, repetition_deadline: None }
        }
    }

    #[test]
    fn trials_use_all_cpus_and_those_of_different_runs_overlap() {
        // One measurement has at most 40 trials.
        for (runs, cpus) in [(1, 1), (1, 4), (3, 41)] {
            let (targets, concluded) = (&crate::targets::builtin(), Mutex::new(Vec::new()));
            let trials = Trials { world: &Crowd::of(cpus), targets, stop: &|| false };
            run(
                trials,
                &Mutex::new(vec![chaos::testing::plan(); runs]),
                &|conclusion| {
                    lock(&concluded).push((conclusion.value.rate, conclusion.trials.len()));
                },
                &|_| {},
            );
            assert_eq!(*lock(&concluded), vec![(Some(Rate { failed: 8, of: 8 }), 8); runs]);
        }
    }

    /// Each of its runs misses the deadline of recovery during a stall, and may be repeated until this time.
    struct Stalling(Mutex<Vec<Plan>>, Option<Instant>);

    impl RunSource<Examined> for Stalling {
        fn next(&self) -> Option<Plan> {
            lock(&self.0).pop()
        }

        fn shares_boot(&self, _: &Plan) -> bool {
            false
        }

        fn ended(
            &self,
            plan: Plan,
            mut execution: Recorded,
            _: Option<OpenedFiles>,
        ) -> Task<Examined> {
            (execution.phases.end, execution.lag) = (plan.oracle.recovery, plan.oracle.recovery);
            let run = Case::check(plan, execution, &[].into(), &Budget::default());
            let context = Arc::new(Context::new(WorldKind::Processes));
            Task {
                experiment: Experiment::new(&context, |lab| examine(lab, run, None)),
                deadline: None,
                repetition_deadline: self.1,
            }
        }
    }

    #[test]
    fn stalled_runs_are_repeated_last_and_with_few_others() {
        let plan = chaos::testing::plan().with_checks(vec![Property::RECOVERY]);
        let (world, targets) = (&Crowd::of(16), &crate::targets::builtin());
        let runs = Stalling(Mutex::new(vec![plan; 50]), None);
        let scheduler =
            Scheduler::new(Trials { world, targets, stop: &|| false }, Some(&runs), &drop);
        let (mut running, mut are_runs) = (VecDeque::new(), Vec::new());
        loop {
            while running.len() < world.size
                && let Some((number, plan)) = scheduler.next()
            {
                running.push_back((number, plan));
                are_runs.push(number == RUN);
                assert!(running.len() <= 2 || running.iter().all(|(number, _)| *number == RUN));
            }
            let Some((number, plan)) = running.pop_front() else { break };
            scheduler.ended(number, plan, Recorded::default());
        }
        // When 32 repetitions wait, 15 more runs have begun.
        assert_eq!(Vec::from_iter(are_runs.chunk_by(bool::eq).map(<[bool]>::len)), [47, 47, 3, 3]);
    }

    #[test]
    fn a_stalled_run_stays_unknown_if_no_time_is_left() {
        let plan = chaos::testing::plan().with_checks(vec![Property::RECOVERY]);
        let (world, targets) = (&Crowd::of(1), &crate::targets::builtin());
        let (runs, concluded) =
            (Stalling(Mutex::new(vec![plan]), Some(Instant::now())), Mutex::new(Vec::new()));
        run(
            Trials { world, targets, stop: &|| false },
            &runs,
            &|conclusion| {
                lock(&concluded).push((conclusion.value.case.status(), conclusion.trials.len()));
            },
            &|_| {},
        );
        assert_eq!(*lock(&concluded), [(chaos::check::Status::Unknown, 0)]);
    }

    #[test]
    fn a_time_limit_or_an_interruption_leaves_an_experiment_unfinished() {
        for (limit, is_interrupted, is_unfinished) in
            [(None, false, false), (Some(Duration::ZERO), false, true), (None, true, true)]
        {
            let (world, targets) = (&Crowd::of(1), &crate::targets::builtin());
            let trials = Trials { world, targets, stop: &|| is_interrupted };
            assert_eq!(conclude(trials, experiment(), limit).is_unfinished, is_unfinished);
        }
    }
}
