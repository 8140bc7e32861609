//! Saves a checked run, and sums it up as a record.

use super::coverage::{reached, services};
use super::injections::{injections, left_out, not_injected};
use crate::campaign::config::options::WorldOptions;
use crate::campaign::config::replay_command::ReplayCommand;
use crate::campaign::config::spec::Spec;
use crate::record::stored::reasons;
use crate::record::{Coverage, FaultCounts, OperationCounts, RunRecord, Status, cases};
use crate::report;
use chaos::check::allowed_loss::Excused;
use chaos::check::{
    Costs, Outcome, Reactions, Violation, diagnostics, excused_losses, foremost, missed_reaction,
    noticed, recoveries,
};
use chaos::explanation::Run;
use chaos::facts::Recorded;
use chaos::facts::notes::SuiteResult;
use chaos::faults::before_drill;
use chaos::plan::{Machine, Plan};
use chaos::search::Progress;
use chaos::search::is_reference;
use chaos::world::WorldKind;
use chaos_checker::EventType;
use chaos_node::Nanos;
use chaos_property::{Execution, FaultRecord, Timeline};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// Saves executions in the folder of a campaign. `world` has the options of the backend that executed them.
pub struct Store<'a> {
    pub spec: &'a Spec,
    pub world: &'a WorldOptions,
}

impl Store<'_> {
    /// Saves a run in `folder`, which is relative to the campaign's. Returns its record and any error of saving. The caller
    /// fills in the record's failures, coverage and logged error.
    pub fn save(
        &self,
        plan: &Plan,
        execution: &Recorded,
        outcomes: Vec<Outcome>,
        folder: Option<PathBuf>,
    ) -> (RunRecord, Option<io::Error>) {
        let write = |folder: &PathBuf| self.write(plan, execution, &outcomes, folder);
        let saved = folder.as_ref().map(write);
        let (folder, unsaved) = match saved {
            Some(Err(error)) => (None, Some(error)),
            Some(Ok(())) => (folder, None),
            None => (
                None,
                self.plan_file(plan).and_then(|file| report::folder::write_plan(&file, plan).err()),
            ),
        };
        (self.record(plan, execution, outcomes, folder), unsaved)
    }

    pub fn record(
        &self,
        plan: &Plan,
        execution: &Recorded,
        outcomes: Vec<Outcome>,
        folder: Option<PathBuf>,
    ) -> RunRecord {
        let scheduled = before_drill(execution);
        let status = Status::of(&outcomes);
        let is_valid = status == Status::Valid;
        // An open finding in the reference run must not end the comparison of nights.
        let is_timed = is_valid || (is_reference(plan) && status == Status::Invalid);
        let recoveries = if is_timed { recoveries(plan, execution) } else { Vec::new() };
        let diagnostics = diagnostics(plan, execution, status, &recoveries);
        RunRecord {
            workload: plan.id.workload.clone(),
            seed: plan.run_id(),
            lineage: plan.id.lineage.clone(),
            feedback: Vec::new(),
            progress: Progress::default(),
            boot: plan.exact.boot.as_ref().map(|boot| boot.seed),
            // The recorded locations of busy loops are dropped, because a saved failure is replayed on later builds.
            machine: plan
                .exact
                .machine
                .as_deref()
                .filter(|_| !is_valid)
                .map(|it| Box::new(Machine { loops: None, ..it.clone() })),
            status,
            operations: operations(execution),
            refusals: reasons(execution, &plan.target.aliases(), EventType::Fail),
            indeterminate: reasons(execution, &plan.target.aliases(), EventType::Info),
            faults: faults(&execution.faults),
            drill_faults: (execution.faults.len() - scheduled.len()) as u64,
            noticed: noticed(plan, execution),
            left_out: left_out(&execution.faults),
            coverage: Coverage::new(),
            services: services(plan, execution),
            injections: injections(scheduled),
            not_injected: not_injected(scheduled),
            observed: Some(plan.schedule.start.observe).filter(|time| *time > Nanos::ZERO),
            reached: reached(execution, self.spec.start.marks.get(&plan.target.name)),
            tests: cases::tests(plan, execution),
            diagnostics,
            stopped_early: cases::stopped_early(execution),
            also_failed: cases::also_failed(plan, execution),
            excluded_tests: plan
                .load
                .template
                .as_ref()
                .and_then(|_| SuiteResult::of(execution))
                .map_or_default(|(_, it)| it.excluded),
            failures: Vec::new(),
            has_coarse_ids: false,
            verification: None,
            assertions: cases::assertions(execution),
            // Message counts and latencies are reported only for real processes.
            costs: (self.world.kind() != WorldKind::Sim)
                .then(|| Costs::of(plan, execution))
                .flatten(),
            recoveries,
            reactions: match self.world.kind() {
                WorldKind::Sim => Reactions::default(),
                _ => Reactions::of(plan, execution, &Timeline::of(execution)),
            },
            missed_reaction: if is_valid { missed_reaction(plan, execution) } else { None },
            excused_losses: Some(excused_losses(plan, execution)).filter(|count| *count > 0),
            weaker_promise: Excused::of(plan, execution),
            cluster_time: execution.phases.end,
            work: execution.facts.work,
            trace_hash: execution.trace_hash,
            logged_error: None,
            replay: self.replay_command(plan, folder.as_deref()),
            folder,
            kind: foremost(&outcomes).map(Violation::kind),
            plan: foremost(&outcomes).map(|_| plan.fingerprint()),
            outcomes,
        }
    }

    fn write(
        &self,
        plan: &Plan,
        execution: &Recorded,
        outcomes: &[Outcome],
        folder: &Path,
    ) -> io::Result<()> {
        // Do not create the campaign's folder again if it was deleted: most of it would be missing.
        fs::metadata(&self.spec.start.out)?;
        let path = self.spec.start.out.join(folder);
        // A campaign that was killed may have left a part of the folder.
        match fs::remove_dir_all(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let replay = self.replay_command(plan, Some(folder));
        let world = match self.world.kind() {
            WorldKind::Processes => &self.spec.start.world,
            kind => kind.name(),
        };
        let run = Run { plan, execution, outcomes, replay: &replay, world };
        report::folder::write(&path, &run).map_err(io::Error::from)
    }

    /// The file for the plan of a run without a folder. None if the plan can be sampled again from the workload file and the seed.
    fn plan_file(&self, plan: &Plan) -> Option<PathBuf> {
        let file = || {
            self.spec.start.out.join(super::folders::plan_file(&plan.id.workload, plan.run_id()))
        };
        (plan.id.lineage.is_some() || self.spec.options.changes_target()).then(file)
    }

    /// The command that repeats a run, from its folder if it has one.
    fn replay_command(&self, plan: &Plan, folder: Option<&Path>) -> String {
        if let Some(saved) =
            folder.map(|it| self.spec.start.out.join(it)).or_else(|| self.plan_file(plan))
        {
            return ReplayCommand::of_folder(&saved, self.world).to_string();
        }
        let file = self.spec.files.get(self.spec.start.position(&plan.id.workload));
        let seed = self.spec.source.seed_of(plan, &self.spec.options);
        let boot = seed.and(plan.exact.boot.as_ref()).map(|boot| boot.seed);
        ReplayCommand {
            what: file.map_or(Path::new(""), PathBuf::as_path),
            mutant: self.spec.options.mutant.as_deref(),
            seed,
            boot: boot.filter(|boot| *boot != plan.boot_in_campaign(0, 1)),
            machine: seed.map(|_| self.world.machine.of_replay(plan)).as_ref(),
            node_args: &self.spec.options.node_args,
            world: self.world,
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
