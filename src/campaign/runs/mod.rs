//! The runs of a campaign, from the next plan to the saved record.

mod jobs;
pub mod known;
pub mod planner;

use crate::campaign::Campaign;
use crate::campaign::findings::controls::Doubt;
use crate::campaign::runs::jobs::States;
use crate::campaign::runs::planner::Planner;
use crate::campaign::store::coverage::coverage;
use crate::campaign::store::logged_error::logged_error;
use crate::campaign::store::results::Results;
use crate::record::{CampaignEvent, Coverage, RunRecord, Status};
use crate::sync::lock;
use chaos::check::{
    Outcome, Property, Verdict, Violation, ViolationKind, check_timeline, foremost,
};
use chaos::diagnostic::Diagnostic;
use chaos::facts::Recorded;
use chaos::finding::{Case, Verification};
use chaos::notes::Note;
use chaos::plan::Plan;
use chaos::search::feedback;
use chaos::shrink::{Interrupt, Trials};
use chaos::targets::Targets;
use chaos::world::{Batch, OpenedFiles, World, WorldKind};
use chaos_checker::Budget;
use chaos_node::Nanos;
use chaos_property::Timeline;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The longest that the checks of a run may take.
const CHECK_TIMEOUT: Duration = Duration::from_secs(60);

/// One in so many runs that have only the faults of an accepted finding is also tried without them.
const CONTROL_EVERY: u64 = 4;

/// Executes the campaign's runs in its order.
pub struct Runs<'a> {
    pub campaign: &'a Campaign,
    pub world: &'a dyn World,
    pub targets: &'a Targets,
    pub planner: Mutex<Planner<'a>>,
    /// When no more runs are started.
    pub budget: Option<Instant>,
    /// Whether boots were measured and no run has followed yet. One does, even if they took the whole budget.
    pub owes_run: AtomicBool,
    pub interrupt: &'a Interrupt,
    /// Set by the first violation if that ends the campaign, and if no cluster serves.
    pub failed: AtomicBool,
    /// The number of runs whose cluster never served, or `None` as soon as a cluster has served.
    pub idle: Mutex<Option<usize>>,
    pub results: Mutex<Results>,
    /// The runs whose verdict needs another execution. No run starts until they have it.
    pub held: Mutex<Vec<(Plan, Recorded)>>,
    /// The same for checked runs that may show a [known](crate::campaign::runs::known) finding.
    pub suspected: Mutex<Vec<Checked>>,
    /// By workload, its containers after a long time without faults.
    pub watched: Mutex<BTreeMap<String, States>>,
    /// By workload and kind of failure, the lowest id of a run that was executed twice.
    pub repeated: Mutex<BTreeMap<(String, Option<ViolationKind>), u64>>,
}

/// A run before it is saved.
pub struct Checked {
    pub case: Case,
    pub coverage: Coverage,
    pub opened: Option<OpenedFiles>,
    pub diagnostic: Option<Diagnostic>,
    pub verification: Option<Verification>,
}

impl Runs<'_> {
    pub fn results(&self) -> MutexGuard<'_, Results> {
        self.results.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether more runs would be in vain: no cluster has ever served, in several runs or because its setup fails.
    fn is_useless(&self, plan: &Plan, execution: &Recorded) -> bool {
        // Containers get a minute for each boot.
        let enough = if plan.target.has_containers() { 2 } else { 5 };
        if self.world.kind().is_quick() {
            return false;
        }
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        let never_served = execution.phases.ready.is_none() && execution.trouble.is_some();
        *idle = idle.filter(|_| never_served).map(|idle| idle + 1);
        let is_hopeless = |it| {
            matches!(
                it,
                Diagnostic::SetupFailed { .. } | Diagnostic::SuiteFailed | Diagnostic::Unauthorized
            )
        };
        idle.is_some_and(|idle| idle >= enough || Note::diagnostics(execution).any(is_hopeless))
    }

    /// With `--fail-fast`, a violation ends the campaign. One that its workload expects ends only that workload.
    pub fn stop_at_violations(&self) {
        if !self.campaign.stops_at_violation() {
            return;
        }
        let results = self.results();
        if results.so_far().is_decided() {
            return self.failed.store(true, Ordering::Relaxed);
        }
        for (index, workload) in self.campaign.start.workloads.iter().enumerate() {
            if results.so_far().is_expected(&workload.name) {
                lock(&self.planner).finish(index);
            }
        }
    }

    /// Executes a plan for a run that is held. None if the campaign has stopped.
    pub fn execute(&self, plan: &Plan) -> Option<Recorded> {
        let trials =
            Trials { world: self.world, targets: self.targets, stop: &|| self.is_stopped() };
        match trials.first(1, &|_| plan.clone(), &|_, _| Some(())) {
            Some(found) => Some(found.execution),
            None if self.is_stopped() => None,
            // The held run must not vanish.
            None => Some(Recorded::inconclusive("the run could not be repeated".to_owned())),
        }
    }

    /// Whether no more runs start.
    fn is_over(&self) -> bool {
        let is_spent = self.budget.is_some_and(|end| Instant::now() >= end);
        self.is_stopped() || (is_spent && !self.owes_run.load(Ordering::Relaxed))
    }

    pub fn is_stopped(&self) -> bool {
        self.interrupt.is_set() || self.failed.load(Ordering::Relaxed)
    }
}

impl Batch for Runs<'_> {
    fn next(&self) -> Option<(usize, Plan)> {
        if self.is_over() || !lock(&self.held).is_empty() || !lock(&self.suspected).is_empty() {
            return None;
        }
        let (turn, proposed) = lock(&self.planner).next()?;
        self.owes_run.store(false, Ordering::Relaxed);
        let plan = self.world.complete(proposed.unwrap_or_else(|| self.campaign.plan(turn)));
        if !self.world.kind().is_quick() {
            // Simulated runs are over before anyone could read of their start.
            let (workload, seed) = (plan.workload.clone(), plan.id());
            self.results().emit(&CampaignEvent::RunStarted { workload, seed });
        }
        Some((0, plan))
    }

    fn shares_boot(&self, plan: &Plan) -> bool {
        self.campaign.sharers(self.campaign.start.position(&plan.workload)) > 1
    }

    fn continues(&self) -> bool {
        let mut held = std::mem::take(&mut *lock(&self.held));
        if held.is_empty() && lock(&self.suspected).is_empty() {
            return !self.is_over() && lock(&self.planner).continues();
        }
        held.sort_by_key(|(plan, _)| plan.id());
        for (plan, execution) in held {
            if let Some((execution, note)) = self.repeat_if_stalled(&plan, execution)
                && let Some((plan, execution)) = self.without_jobs(plan, execution)
            {
                let doubt = self.refusal_without_faults(&plan, &execution);
                self.check(plan, execution, None, doubt, note);
            }
        }
        let mut suspected = std::mem::take(&mut *lock(&self.suspected));
        suspected.sort_by_key(|it| it.case.plan.id());
        for checked in suspected {
            let checked = self.compare_with_known(checked);
            // Trials that were cancelled have decided nothing.
            if !self.is_stopped()
                || checked.case.is_new(&self.campaign.accepted(&checked.case.plan.workload))
            {
                self.finish(checked);
            }
        }
        true
    }

    fn is_cancelled(&self, _: usize) -> bool {
        if self.interrupt.is_set() {
            self.results().interrupted();
        }
        self.is_stopped()
    }

    fn ended(&self, _: usize, plan: Plan, execution: Recorded) {
        self.hold_or_check(plan, execution, None);
    }

    fn ended_with_files(&self, _: usize, plan: Plan, execution: Recorded, opened: OpenedFiles) {
        self.hold_or_check(plan, execution, Some(opened));
    }
}

impl Runs<'_> {
    fn hold_or_check(&self, plan: Plan, execution: Recorded, opened: Option<OpenedFiles>) {
        let is_held = self.may_blame_job(&plan, &execution)
            || self.refusal(&plan, &execution).is_some()
            || (self.world.kind() == WorldKind::Processes && Note::stalled(&execution).is_some());
        match is_held {
            true => lock(&self.held).push((plan, execution)),
            false => self.check(plan, execution, opened, None, None),
        }
    }

    pub fn outcomes(
        &self,
        plan: &Plan,
        execution: &Recorded,
        timeline: &Timeline<'_>,
    ) -> Vec<Outcome> {
        let began = Instant::now();
        let expired = || began.elapsed() > CHECK_TIMEOUT || self.is_stopped();
        let budget = Budget { expired: &expired, ..Budget::default() };
        check_timeline(plan, execution, timeline, &budget)
    }

    /// The execution as it is saved. A second one verifies the first run of each kind, which reports show, and all runs
    /// with `--keep`.
    fn recorded(
        &self,
        plan: &Plan,
        execution: Recorded,
        opened: Option<OpenedFiles>,
        outcomes: &[Outcome],
    ) -> Recorded {
        let kind = (plan.workload.clone(), foremost(outcomes).map(Violation::kind));
        let first = *lock(&self.repeated)
            .entry(kind)
            .and_modify(|id| *id = plan.id().min(*id))
            .or_insert(plan.id());
        let is_verified = first == plan.id() || self.campaign.options.keep;
        match opened {
            Some(opened) if !is_verified => self.world.record_once(plan, execution, opened),
            _ => self.world.record_unless(plan, execution, &|| self.interrupt.is_set()),
        }
    }

    fn check(
        &self,
        plan: Plan,
        execution: Recorded,
        opened: Option<OpenedFiles>,
        doubt: Option<Doubt>,
        note: Option<Diagnostic>,
    ) {
        let timeline = Timeline::of(&execution);
        let mut outcomes = self.outcomes(&plan, &execution, &timeline);
        if let Some(Doubt { reason, .. }) = &doubt
            && let Some(outcome) = outcomes.iter_mut().find(|it| it.property == Property::RECOVERY)
        {
            (outcome.verdict, outcome.checked) = (Verdict::Unknown(reason.to_owned()), Some(0));
        }
        let coverage = coverage(&execution, &timeline);
        let accepted = self.campaign.accepted(&plan.workload);
        let mut case = Case::new(plan, execution, outcomes, &accepted);
        if self.is_stopped() {
            return;
        } else if case.plan.id().is_multiple_of(CONTROL_EVERY) {
            for failure in &mut case.failures {
                failure.is_accepted = false;
            }
        }
        let diagnostic = doubt.and_then(|it| it.diagnostic).or(note);
        let checked = Checked { case, coverage, opened, diagnostic, verification: None };
        match checked.case.may_be_accepted(&accepted) || self.missing(&checked.case).is_some() {
            true => lock(&self.suspected).push(checked),
            false => self.finish(checked),
        }
    }

    /// Saves a run and reports it.
    fn finish(&self, Checked { case, coverage, opened, diagnostic, verification }: Checked) {
        let Case { ref plan, execution, outcomes, failures } = case;
        let status = Status::of(&outcomes);
        let useless = self.is_useless(plan, &execution);
        let logged_error = logged_error(plan, &execution);
        let folder = self.campaign.folders.choose(plan, status, logged_error.is_some());
        let saves = status == Status::Invalid || folder.is_some();
        let execution =
            if saves { self.recorded(plan, execution, opened, &outcomes) } else { execution };
        let world = &self.campaign.options.world;
        let (mut run, unsaved) = self.campaign.save(plan, &execution, outcomes, folder, world);
        run.diagnostics.extend(diagnostic);
        (run.failures, run.verification) = (failures.clone(), verification);
        let turn = self.campaign.start.turn(&plan.workload, plan.id());
        let is_parent = status == Status::Valid && lock(&self.planner).observes(turn);
        let feedback = if is_parent { feedback(plan, &execution) } else { Vec::new() };
        let mut results = self.results();
        // In a guest, that time is virtual.
        let node_cpu =
            if self.world.kind() == WorldKind::Exact { Nanos::ZERO } else { execution.node_cpu };
        results.ended(
            RunRecord { logged_error, coverage, feedback: feedback.clone(), ..run },
            node_cpu,
            unsaved,
        );
        // Only now, so that no run in the journal depends on one that is not.
        lock(&self.planner).observe(turn, plan, feedback, &failures);
        self.failed.fetch_or(useless || results.is_full(), Ordering::Relaxed);
        drop(results);
        if status == Status::Invalid {
            self.stop_at_violations();
        }
    }
}
