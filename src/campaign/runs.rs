//! The runs of a campaign, from the next plan to the saved record.

use super::controls::Doubt;
use super::coverage::{coverage, reached, services};
use super::jobs::States;
use super::logged_error::logged_error;
use super::options::WorldOptions;
use super::planner::Planner;
use super::refusals::{left_out, not_injected, reasons};
use super::results::Results;
use super::{Campaign, ReplayCommand};
use crate::record::{
    CampaignEvent, Coverage, FaultCounts, OperationCounts, RunRecord, Status, cases,
};
use crate::report;
use crate::sync::lock;
use chaos::check::{
    Costs, Outcome, Property, Reactions, Verdict, Violation, ViolationKind, before_drill,
    check_timeline, diagnostics, excused_losses, foremost, missed_reaction, noticed, recoveries,
};
use chaos::diagnostic::Diagnostic;
use chaos::notes::{Note, SuiteResult};
use chaos::plan::{Machine, Plan};
use chaos::search::feedback;
use chaos::shrink::{Interrupt, Trials};
use chaos::story::Run;
use chaos::targets::Targets;
use chaos::world::{Batch, OpenedFiles, World, WorldKind};
use chaos_checker::{Budget, EventType};
use chaos_node::Nanos;
use chaos_property::{Execution, FaultRecord, Timeline};
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The longest that the checks of a run may take.
const CHECK_TIMEOUT: Duration = Duration::from_secs(60);

/// Executes the campaign's runs in its order.
pub(super) struct Runs<'a> {
    pub(super) campaign: &'a Campaign,
    pub(super) world: &'a dyn World,
    pub(super) targets: &'a Targets,
    pub(super) planner: Mutex<Planner<'a>>,
    /// When no more runs are started.
    pub(super) budget: Option<Instant>,
    /// Whether boots were measured and no run has followed yet. One does, even if they took the whole budget.
    pub(super) owes_run: AtomicBool,
    pub(super) interrupt: &'a Interrupt,
    /// Set by the first violation if that ends the campaign, and if no cluster serves.
    pub(super) failed: AtomicBool,
    /// The number of runs whose cluster never served, or `None` as soon as a cluster has served.
    pub(super) idle: Mutex<Option<usize>>,
    pub(super) results: Mutex<Results>,
    /// The runs whose verdict needs another execution. No run starts until they have it.
    pub(super) held: Mutex<Vec<(Plan, Execution)>>,
    /// By workload, its containers after a long time without faults.
    pub(super) watched: Mutex<BTreeMap<String, States>>,
    /// By workload and kind of failure, the lowest id of a run that was executed twice.
    pub(super) repeated: Mutex<BTreeMap<(String, Option<ViolationKind>), u64>>,
}

impl Runs<'_> {
    fn results(&self) -> MutexGuard<'_, Results> {
        self.results.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether more runs would be in vain: no cluster has ever served, in several runs or because its setup fails.
    fn is_useless(&self, plan: &Plan, execution: &Execution) -> bool {
        // Containers get a minute for each boot.
        let enough = if plan.target.has_containers() { 2 } else { 5 };
        if self.world.kind().is_quick() {
            return false;
        }
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        let never_served = execution.phases.ready.is_none() && execution.trouble.is_some();
        *idle = idle.filter(|_| never_served).map(|idle| idle + 1);
        let is_hopeless =
            |it| matches!(it, Diagnostic::SetupFailed { .. } | Diagnostic::SuiteFailed);
        idle.is_some_and(|idle| idle >= enough || Note::diagnostics(execution).any(is_hopeless))
    }

    /// With `--fail-fast`, a violation ends the campaign. One that its workload expects ends only that workload.
    pub(super) fn stop_at_violations(&self) {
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

    pub(super) fn watching(&self, plan: &Plan, containers: Vec<String>, time: Nanos) {
        let (workload, seed) = (plan.workload.clone(), plan.id());
        self.results().emit(&CampaignEvent::Watching { workload, seed, containers, time });
    }

    /// Executes a plan for a run that is held. None if the campaign has stopped.
    pub(super) fn execute(&self, plan: &Plan) -> Option<Execution> {
        let trials =
            Trials { world: self.world, targets: self.targets, stop: &|| self.is_stopped() };
        match trials.first(1, &|_| plan.clone(), &|_, _| Some(())) {
            Some(found) => Some(found.execution),
            None if self.is_stopped() => None,
            // The held run must not vanish.
            None => Some(Execution {
                trouble: Some("the run could not be repeated".to_owned()),
                ..Execution::default()
            }),
        }
    }

    /// Whether no more runs start.
    fn is_over(&self) -> bool {
        let is_spent = self.budget.is_some_and(|end| Instant::now() >= end);
        self.is_stopped() || (is_spent && !self.owes_run.load(Ordering::Relaxed))
    }

    fn is_stopped(&self) -> bool {
        self.interrupt.is_set() || self.failed.load(Ordering::Relaxed)
    }
}

impl Batch for Runs<'_> {
    fn next(&self) -> Option<(usize, Plan)> {
        if self.is_over() || !lock(&self.held).is_empty() {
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
        if held.is_empty() {
            return !self.is_over() && lock(&self.planner).continues();
        }
        held.sort_by_key(|(plan, _)| plan.id());
        for (plan, execution) in held {
            if let Some((plan, execution)) = self.without_jobs(plan, execution) {
                let doubt = self.refusal_without_faults(&plan, &execution);
                self.finish(&plan, execution, None, doubt);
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

    fn ended(&self, _: usize, plan: Plan, execution: Execution) {
        self.hold_or_finish(plan, execution, None);
    }

    fn ended_with_files(&self, _: usize, plan: Plan, execution: Execution, opened: OpenedFiles) {
        self.hold_or_finish(plan, execution, Some(opened));
    }
}

impl Runs<'_> {
    fn hold_or_finish(&self, plan: Plan, execution: Execution, opened: Option<OpenedFiles>) {
        match self.may_blame_job(&plan, &execution) || self.refusal(&plan, &execution).is_some() {
            true => lock(&self.held).push((plan, execution)),
            false => self.finish(&plan, execution, opened, None),
        }
    }

    /// The execution as it is saved. A second one verifies the first run of each kind, which reports show, and all runs
    /// with `--keep`.
    fn recorded(
        &self,
        plan: &Plan,
        execution: Execution,
        opened: Option<OpenedFiles>,
        outcomes: &[Outcome],
    ) -> Execution {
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

    /// Checks a run, saves it and reports it.
    fn finish(
        &self,
        plan: &Plan,
        execution: Execution,
        opened: Option<OpenedFiles>,
        doubt: Option<Doubt>,
    ) {
        let began = Instant::now();
        let expired = || began.elapsed() > CHECK_TIMEOUT || self.is_stopped();
        let budget = Budget { expired: &expired, ..Budget::default() };
        let timeline = Timeline::of(&execution);
        let mut outcomes = check_timeline(plan, &execution, &timeline, &budget);
        if let Some(Doubt { reason, .. }) = &doubt
            && let Some(outcome) = outcomes.iter_mut().find(|it| it.property == Property::RECOVERY)
        {
            (outcome.verdict, outcome.checked) = (Verdict::Unknown(reason.to_owned()), Some(0));
        }
        let coverage = coverage(&execution, &timeline);
        if self.is_stopped() {
            return;
        }
        let status = Status::of(&outcomes);
        let useless = self.is_useless(plan, &execution);
        let logged_error = logged_error(plan, &execution);
        let folder = self.campaign.folders.choose(plan, status, logged_error.is_some());
        let saves = status == Status::Invalid || folder.is_some();
        let execution =
            if saves { self.recorded(plan, execution, opened, &outcomes) } else { execution };
        let world = &self.campaign.options.world;
        let (mut run, unsaved) = self.campaign.save(plan, &execution, outcomes, folder, world);
        run.diagnostics.extend(doubt.and_then(|it| it.diagnostic));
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
        lock(&self.planner).observe(turn, plan, feedback);
        self.failed.fetch_or(useless || results.is_full(), Ordering::Relaxed);
        drop(results);
        if status == Status::Invalid {
            self.stop_at_violations();
        }
    }
}

impl Campaign {
    /// Saves a run if it has a folder, relative to the campaign's. Returns its record, without coverage
    /// and a logged error, and why it could not be saved.
    pub(super) fn save(
        &self,
        plan: &Plan,
        execution: &Execution,
        outcomes: Vec<Outcome>,
        folder: Option<PathBuf>,
        world: &WorldOptions,
    ) -> (RunRecord, Option<io::Error>) {
        let write = |folder: &PathBuf| self.write(plan, execution, &outcomes, folder, world);
        let saved = folder.as_ref().map(write);
        let (folder, unsaved) = match saved {
            Some(Err(error)) => (None, Some(error)),
            Some(Ok(())) => (folder, None),
            None => (
                None,
                self.plan_file(plan).and_then(|file| report::folder::write_plan(&file, plan).err()),
            ),
        };
        (self.record(plan, execution, outcomes, folder, world), unsaved)
    }

    fn record(
        &self,
        plan: &Plan,
        execution: &Execution,
        outcomes: Vec<Outcome>,
        folder: Option<PathBuf>,
        world: &WorldOptions,
    ) -> RunRecord {
        let scheduled = before_drill(execution);
        let status = Status::of(&outcomes);
        let recoveries =
            if status == Status::Valid { recoveries(plan, execution) } else { Vec::new() };
        let diagnostics = diagnostics(plan, execution, status, &recoveries);
        let lacking = diagnostics.iter().filter(|it| it.needs_every_run());
        RunRecord {
            workload: plan.workload.clone(),
            seed: plan.id(),
            lineage: plan.lineage.clone(),
            feedback: Vec::new(),
            boot: plan.boot.as_ref().map(|boot| boot.seed),
            // A regression runs on later programs, which have other loops.
            machine: plan
                .machine
                .as_deref()
                .filter(|_| status != Status::Valid)
                .map(|it| Box::new(Machine { loops: None, ..it.clone() })),
            status,
            operations: operations(execution),
            refusals: reasons(&execution.history, EventType::Fail),
            indeterminate: reasons(&execution.history, EventType::Info),
            faults: faults(&execution.faults),
            drill_faults: (execution.faults.len() - scheduled.len()) as u64,
            noticed: noticed(plan, execution),
            left_out: left_out(&execution.faults),
            coverage: Coverage::new(),
            services: services(plan, execution),
            not_injected: not_injected(scheduled),
            observed: Some(plan.baseline.observe).filter(|time| *time > Nanos::ZERO),
            reached: reached(execution, self.start.marks.get(&plan.target.name)),
            tests: cases::tests(plan, execution),
            caveats: lacking.map(Diagnostic::with_fix).collect(),
            diagnostics,
            also_failed: cases::also_failed(plan, execution),
            excluded_tests: plan
                .template
                .as_ref()
                .and_then(|_| SuiteResult::of(execution))
                .map(|(_, it)| it.excluded)
                .unwrap_or_default(),
            focus: None,
            assertions: cases::assertions(execution),
            // Simulated systems are compared by other means.
            costs: (world.kind() != WorldKind::Sim).then(|| Costs::of(plan, execution)).flatten(),
            recoveries,
            reactions: match world.kind() {
                WorldKind::Sim => Reactions::default(),
                _ => Reactions::of(plan, execution, &Timeline::of(execution)),
            },
            missed_reaction: if status == Status::Valid {
                missed_reaction(plan, execution)
            } else {
                None
            },
            excused_losses: Some(excused_losses(plan, execution)).filter(|count| *count > 0),
            cluster_time: execution.phases.end,
            trace_hash: execution.trace_hash,
            logged_error: None,
            replay: self.replay_command(plan, folder.as_deref(), world),
            folder,
            kind: foremost(&outcomes).map(Violation::kind),
            plan: foremost(&outcomes).map(|_| plan.fingerprint()),
            outcomes,
        }
    }

    fn write(
        &self,
        plan: &Plan,
        execution: &Execution,
        outcomes: &[Outcome],
        folder: &Path,
        world: &WorldOptions,
    ) -> io::Result<()> {
        // Do not create the campaign's folder again if it was deleted: most of it would be missing.
        fs::metadata(&self.start.out)?;
        let path = self.start.out.join(folder);
        // A campaign that was killed may have left a part of the folder.
        match fs::remove_dir_all(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let replay = self.replay_command(plan, Some(folder), world);
        let world = match world.kind() {
            WorldKind::Processes => &self.start.world,
            kind => kind.name(),
        };
        let run = Run { plan, execution, outcomes, replay: &replay, world };
        report::folder::write(&path, &run).map_err(io::Error::from)
    }

    /// Where a plan is stored that its file and its seed do not give, if its run has no folder.
    fn plan_file(&self, plan: &Plan) -> Option<PathBuf> {
        let file = || self.start.out.join(super::folders::plan_file(&plan.workload, plan.id()));
        (plan.lineage.is_some() || self.options.changes_target()).then(file)
    }

    /// The command that repeats a run, from its folder if it has one.
    fn replay_command(&self, plan: &Plan, folder: Option<&Path>, world: &WorldOptions) -> String {
        if let Some(saved) =
            folder.map(|it| self.start.out.join(it)).or_else(|| self.plan_file(plan))
        {
            return ReplayCommand::of_folder(&saved, world).to_string();
        }
        let file = self.files.get(self.start.position(&plan.workload));
        let seed = self.source.seed_of(plan, &self.options);
        let boot = seed.and(plan.boot.as_ref()).map(|boot| boot.seed);
        ReplayCommand {
            what: file.map_or(Path::new(""), PathBuf::as_path),
            mutant: self.options.mutant.as_deref(),
            seed,
            boot: boot.filter(|boot| *boot != plan.boot_in_campaign(0, 1)),
            machine: seed.map(|_| world.machine.of_replay(plan)).as_ref(),
            node_args: &self.options.node_args,
            world,
        }
        .to_string()
    }
}

fn operations(execution: &Execution) -> OperationCounts {
    let mut counts = OperationCounts::default();
    for event in &execution.history {
        match event.kind {
            EventType::Invoke => {}
            EventType::Ok => counts.ok += 1,
            EventType::Fail => counts.fail += 1,
            EventType::Info => counts.info += 1,
        }
    }
    counts
}

fn faults(records: &[FaultRecord]) -> FaultCounts {
    FaultCounts {
        attempted: records.len() as u64,
        applied: records.iter().filter(|record| record.applied.is_some()).count() as u64,
        effective: records.iter().filter(|record| record.effect.is_some()).count() as u64,
    }
}
