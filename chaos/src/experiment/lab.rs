//! The interface between an experiment and its scheduler. The experiment's `async` function requests trials (further executions)
//! from a [`Lab`], and the scheduler executes them and returns their results through the [`Experiment`].

use super::budget::{Cost, WorkBudget};
use super::jobs::Watch;
use super::spent::{Probe, Spent};
use super::verification::Milestone;
use crate::check::{Property, Status, is_final};
use crate::finding::{Case, Failure, Id};
use crate::plan::Plan;
use crate::world::WorldKind;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{self, Poll, Waker};

/// The settings and cached results that all experiments of one workload share.
pub struct Context {
    pub world: WorldKind,
    pub accepted: BTreeSet<Id>,
    /// The property that the workload is expected to violate.
    pub expected: Option<Property>,
    /// The fault-free run that distinguishes one-off jobs from services. `None` if no container's exit may be excused.
    pub watch: Option<Watch>,
    /// Whether chaos may follow a run with a drill, which keeps some nodes down until the cluster serves without them.
    pub may_drill: bool,
    /// Whether the workload's faults may pause the nodes that clients talk to.
    pub may_pause: bool,
    /// A cache of the control runs that the workload's runs share, keyed by the plan as JSON.
    pub controls: Mutex<BTreeMap<String, Case>>,
    /// The budget to which all trials are charged. It is limited only while a finding is investigated.
    pub work: WorkBudget,
}

impl Context {
    pub fn new(world: WorldKind) -> Context {
        Context {
            world,
            accepted: BTreeSet::new(),
            expected: None,
            watch: None,
            may_drill: false,
            may_pause: false,
            controls: Mutex::default(),
            work: WorkBudget::unlimited(),
        }
    }
}

/// Why a plan is executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Purpose {
    /// The original run. It is logged as a trial if the verdict comes from another execution.
    Run,
    Control,
    /// Containers run without clients and faults, to distinguish one-off jobs from services.
    Watch,
    AfterJobs,
    /// A repetition because the host stalled during the run. The scheduler runs few other trials at the same time.
    AfterStall,
    /// A repetition with younger data or fewer operations, because the run exceeded a lifetime or a quota.
    Less,
    /// A burst, a lighter load or a wait of hours, to see whether a refusal is the ban of a rate limiter.
    Ban,
    /// A repetition in which an operation must succeed, because only the faults have brought its declared refusal.
    NeedsSuccess,
    /// A repetition with the full wait for recovery, because the run had a shortened wait and its failure is not a known one.
    WholeWait,
    /// A boot with another seed, because a node exited during the first boot.
    AnotherBoot,
    /// A repetition that must match what works without faults, because a fault disturbed the run's own baseline or that had no writes.
    CleanBaseline,
    /// A control for a run that failed after chaos advanced the wall clock: either without that jump, or without the faults.
    SameDate,
    /// A test in which the victims of a fault stay down until the cluster serves without them.
    Drill,
    /// A control with a few writes and then a long idle time, to see whether data expires by design.
    Expiry,
    /// One client writes ever longer values, to find the maximum size that the server stores.
    ValueSize,
    /// A repetition that ends with a burst of writes, to measure the throughput after the faults.
    Throughput,
    /// A repetition in which the nodes' standard output is a terminal, so that they do not buffer their logs.
    Terminal,
    FewerFaults,
    AnotherSchedule,
    /// The run in which a failure was found, before it was shrunk.
    OriginalPlan,
    NewRun,
}

/// Identifies a trial in its experiment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TrialId {
    pub purpose: Purpose,
    series: usize,
    number: usize,
}

pub struct Trial {
    pub id: TrialId,
    pub plan: Plan,
}

/// A trial that was executed.
#[derive(Serialize)]
pub struct Logged {
    pub purpose: Purpose,
    pub seed: u64,
    pub status: Status,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failures: Vec<Id>,
    /// The full execution. It is kept only if it has a symptom that neither the run nor an earlier trial had.
    #[serde(skip)]
    pub case: Option<Box<Case>>,
}

impl Logged {
    fn of(purpose: Purpose, case: &Case, is_kept: bool) -> Logged {
        let causes = case.failures.iter().filter(|failure| failure.follows.is_none());
        Logged {
            purpose,
            seed: case.plan.id.seed,
            status: case.status(),
            failures: causes.map(|failure| failure.id.clone()).collect(),
            case: is_kept.then(|| Box::new(case.clone())),
        }
    }
}

pub struct Conclusion<T> {
    pub value: T,
    pub trials: Vec<Logged>,
    /// Whether the experiment was stopped while it still waited for a trial.
    pub is_unfinished: bool,
}

/// An experiment as its scheduler sees it.
pub struct Experiment<T> {
    lab: Lab,
    function: Pin<Box<dyn Future<Output = T> + Send>>,
}

impl<T> Experiment<T> {
    pub fn new<F>(context: &Arc<Context>, function: impl FnOnce(Lab) -> F) -> Experiment<T>
    where
        F: Future<Output = T> + Send + 'static,
    {
        let lab = Lab { context: context.clone(), state: Arc::default() };
        Experiment { function: Box::pin(function(lab.clone())), lab }
    }

    pub fn context(&self) -> &Arc<Context> {
        &self.lab.context
    }

    /// Polls the experiment with the results that have arrived. Returns `None` while it needs more. Must not be called again once
    /// it has returned a conclusion.
    pub fn conclusion(&mut self) -> Option<Conclusion<T>> {
        let polled = self.function.as_mut().poll(&mut task::Context::from_waker(Waker::noop()));
        let Poll::Ready(value) = polled else { return None };
        let mut state = self.lab.state();
        let State { log, is_unfinished, milestones, .. } = std::mem::take(&mut *state);
        state.milestones = milestones;
        Some(Conclusion { value, trials: log, is_unfinished })
    }

    /// Takes the progress events that a verification has reported since the last call.
    pub fn take_milestones(&mut self) -> Vec<Milestone> {
        std::mem::take(&mut self.lab.state().milestones)
    }

    /// The next trial to execute, unless more than `ahead` results are still unread. With `ahead` = 0, no trial is speculative.
    pub fn propose(&mut self, ahead: usize) -> Option<Trial> {
        let mut state = self.lab.state();
        let (&series, queue) = state.queues.iter_mut().next_back()?;
        let number = queue.proposed;
        if number == queue.count || number > queue.read + ahead {
            return None;
        }
        queue.proposed += 1;
        let id = TrialId { purpose: queue.purpose, series, number };
        Some(Trial { id, plan: (queue.plan)(number) })
    }

    /// Whether the pending trial repeats a stalled run, so that the scheduler should run few others at the same time.
    pub fn needs_quiet(&self) -> bool {
        let state = self.lab.state();
        state.queues.values().next_back().is_some_and(|queue| queue.purpose == Purpose::AfterStall)
    }

    /// Whether the experiment still needs the result of this execution.
    pub fn awaits(&self, trial: TrialId) -> bool {
        self.lab.state().queues.contains_key(&trial.series)
    }

    pub fn observe(&mut self, trial: TrialId, case: Case) {
        if let Some(queue) = self.lab.state().queues.get_mut(&trial.series) {
            queue.unread.insert(trial.number, case);
        }
    }

    /// Stops the experiment, and returns its conclusion from the results that have arrived so far.
    pub fn stop(mut self) -> Conclusion<T> {
        self.lab.state().is_stopped = true;
        self.conclusion().expect("a stopped experiment waits for no trial")
    }
}

/// The handle through which an experiment's function requests trials and awaits their results.
#[derive(Clone)]
pub struct Lab {
    pub(super) context: Arc<Context>,
    /// Never contended. The lock only lets an experiment move between threads.
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// The open series of trials, keyed by their numbers. The experiment's function is waiting for the last one.
    queues: BTreeMap<usize, Queue>,
    series: usize,
    log: Vec<Logged>,
    milestones: Vec<Milestone>,
    /// The symptoms seen so far, each with whether an accepted finding could explain it.
    seen: BTreeSet<(String, bool)>,
    spent: Spent,
    skipped: Vec<Probe>,
    is_stopped: bool,
    is_unfinished: bool,
}

struct Queue {
    purpose: Purpose,
    plan: Box<dyn Fn(usize) -> Plan + Send>,
    count: usize,
    proposed: usize,
    read: usize,
    unread: BTreeMap<usize, Case>,
}

impl Lab {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts examining `run`, and counts its cost. `skipped` are system-wide tests that earlier runs have done.
    pub fn begin(&self, run: &Case, skipped: Vec<Probe>) {
        self.state().spent.add(Purpose::Run, &run.execution);
        self.state().skipped = skipped;
    }

    pub fn spent(&self) -> Spent {
        self.state().spent.clone()
    }

    /// Starts a system-wide test, and returns the cost so far for `end_probe`. `None` if this run skips the test.
    pub(super) fn begin_probe(&self, probe: &Probe) -> Option<u64> {
        let state = self.state();
        (!state.skipped.contains(probe)).then_some(state.spent.cost)
    }

    pub(super) fn end_probe(&self, probe: Probe, began: u64) {
        self.state().spent.conclude(probe, began);
    }

    /// The system-wide tests that earlier runs have done, and this run skips. Empty if the search wants them repeated.
    pub(super) fn skipped(&self) -> Vec<Probe> {
        self.state().skipped.clone()
    }

    pub(super) fn update_spent(&self, update: impl FnOnce(&mut Spent)) {
        update(&mut self.state().spent);
    }

    /// Requests up to `count` trials. `plan` builds the plan of each trial from its number.
    pub(super) fn series(
        &self,
        purpose: Purpose,
        count: usize,
        plan: impl Fn(usize) -> Plan + Send + 'static,
    ) -> Series<'_> {
        let (mut state, plan, unread) = (self.state(), Box::new(plan), BTreeMap::new());
        state.series += 1;
        let number = state.series;
        state.queues.insert(number, Queue { purpose, plan, count, proposed: 0, read: 0, unread });
        Series { lab: self, number }
    }

    /// Repeats a control up to `count` times while it passes, and returns the last result, which is cached by plan. Later runs log
    /// the cached result as their own, so their records do not depend on which run came first.
    pub(super) async fn shared_control(
        &self,
        purpose: Purpose,
        plan: Plan,
        count: usize,
        passes: fn(&Case) -> bool,
    ) -> Option<Case> {
        const MAX_CONTROLS: usize = 64;
        let known = || self.context.controls.lock().unwrap_or_else(PoisonError::into_inner);
        let key =
            serde_json::to_string(&plan.clone().with_lineage(None)).expect("a plan is plain data");
        if let Some(control) = known().get(&key) {
            self.log(purpose, control);
            return Some(control.clone());
        }
        let mut controls = self.series(purpose, count, move |_| plan.clone());
        let control = loop {
            let (number, control) = controls.next().await?;
            if number + 1 == count || !passes(&control) {
                break control;
            }
        };
        if control.execution.trouble.is_none() {
            let mut known = known();
            if known.len() == MAX_CONTROLS {
                known.clear();
            }
            known.insert(key, control.clone());
        }
        Some(control)
    }

    /// Executes one trial and returns its result. `None` if the experiment was stopped.
    pub(super) async fn execute(&self, purpose: Purpose, plan: Plan) -> Option<Case> {
        Some(self.series(purpose, 1, move |_| plan.clone()).next().await?.1)
    }

    /// Executes `plan` as a repetition whose verdict replaces that of `run`. `None` if the experiment was stopped.
    pub(super) async fn repeat(&self, purpose: Purpose, run: &Case, plan: Plan) -> Option<Case> {
        let repetition = self.execute(purpose, plan).await?;
        self.supersede(run, &repetition);
        Some(repetition)
    }

    pub(super) fn report(&self, milestone: Milestone) {
        self.state().milestones.push(milestone);
    }

    pub(super) fn is_unfinished(&self) -> bool {
        self.state().is_unfinished
    }

    /// Records the symptoms of a case as seen. Returns whether any of them is new.
    pub(super) fn learn(&self, case: &Case) -> bool {
        let (seen, accepted) = (&mut self.state().seen, &self.context.accepted);
        let before = seen.len();
        for failure in case.open() {
            seen.insert((failure.id.symptom().to_owned(), failure.id.is_covered_by(accepted)));
        }
        seen.len() > before
    }

    /// Removes these symptoms from the seen ones, because the execution that showed them was inconclusive.
    pub(super) fn forget(&self, failures: &[&Failure]) {
        self.state()
            .seen
            .retain(|(seen, _)| failures.iter().all(|failure| failure.id.symptom() != seen));
    }

    fn log(&self, purpose: Purpose, case: &Case) {
        let logged = Logged::of(purpose, case, self.learn(case));
        self.context.work.charge(Cost::of(&case.plan, &case.execution));
        self.state().spent.add(purpose, &case.execution);
        self.state().log.push(logged);
    }

    /// The trials whose executions were kept because they showed a new symptom.
    pub(super) fn kept(&self) -> Vec<(Purpose, Case)> {
        let kept = |trial: &Logged| Some((trial.purpose, *trial.case.clone()?));
        self.state().log.iter().filter_map(kept).collect()
    }

    /// Drops the kept executions of all trials with this purpose, because their failures say nothing about the system under test.
    pub(super) fn discard(&self, purpose: Purpose) {
        for logged in self.state().log.iter_mut().filter(|logged| logged.purpose == purpose) {
            logged.case = None;
        }
    }

    /// Drops the kept executions whose violations a longer wait might have avoided. For trials with a shortened wait.
    pub(super) fn discard_timeouts(&self) {
        for logged in &mut self.state().log {
            logged.case.take_if(|case| !case.violations().all(is_final));
        }
    }

    pub(super) fn is_out_of_work(&self) -> bool {
        self.context.work.left() == 0
    }

    /// Records that the verdict of `trial` replaces that of `run`. The run is logged as a trial, and its execution is kept unless valid.
    pub(super) fn supersede(&self, run: &Case, trial: &Case) {
        let log = &mut self.state().log;
        for logged in log.iter_mut() {
            logged.case.take_if(|case| case.plan == trial.plan);
        }
        log.insert(0, Logged::of(Purpose::Run, run, run.status() != Status::Valid));
    }
}

/// A batch of requested executions, whose results are read in order. Dropping it cancels the remaining executions.
pub(super) struct Series<'a> {
    lab: &'a Lab,
    number: usize,
}

impl Series<'_> {
    /// The next result, with the number of its trial. A stopped experiment still gets those that have arrived.
    pub(super) async fn next(&mut self) -> Option<(usize, Case)> {
        let (purpose, (number, case)) = poll_fn(|_| {
            let State { queues, is_stopped, is_unfinished, .. } = &mut *self.lab.state();
            let queue = queues.get_mut(&self.number).expect("a series has a queue");
            if queue.read < queue.count && !queue.unread.contains_key(&queue.read) {
                if !*is_stopped {
                    return Poll::Pending;
                }
                *is_unfinished = true;
            }
            let result = queue.unread.pop_first();
            queue.read += usize::from(result.is_some());
            Poll::Ready(result.map(|result| (queue.purpose, result)))
        })
        .await?;
        self.lab.log(purpose, &case);
        Some((number, case))
    }
}

impl Drop for Series<'_> {
    /// Cancels the remaining trials. Which unread results exist depends on the host's speed, so they are logged only in real time,
    /// where a failure may never be reproduced.
    fn drop(&mut self) {
        let Some(queue) = self.lab.state().queues.remove(&self.number) else { return };
        if !self.lab.context.world.is_deterministic() {
            for case in queue.unread.values() {
                self.lab.log(queue.purpose, case);
            }
        }
    }
}
