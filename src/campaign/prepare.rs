//! The ways to get a campaign that is ready to run: new, resumed, as a shard, a replay or a verification.

use super::config::changes::Changes;
use super::config::options::{CampaignOptions, EngineOptions, ReportOptions, RunCount};
use super::config::order::{Shard, Turn};
use super::config::seed::{eventful_seed, random_seed};
use super::config::source::Source;
use super::config::spec::Spec;
use super::config::stored::SavedOptions;
use super::config::verifying::Surroundings;
use super::config::{origin, regressions, state, test_mode, workloads};
use super::failure::{Blame, Failure};
use super::remote::Inputs;
use super::remote::expiry::LEASE;
use super::{Campaign, remote};
use crate::platform;
use crate::record::{CampaignKind, CampaignStart, SavedFailure, SavedFinding, VerificationStart};
use crate::report::folder::read_failure;
use crate::report::{Journal, begun, is_running};
use anyhow::anyhow;
#[cfg(backend)]
use chaos::diagnostic::Diagnostic;
use chaos::plan::Plan;
use chaos::targets::Targets;
use chaos::workload::{Sampling, Workload};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

impl Campaign {
    /// Loads the workloads that the options name, and prepares a new search.
    pub fn new(options: &CampaignOptions, targets: &Targets) -> Result<Campaign, Failure> {
        if let Some(flag) = options.conflict_with_auto() {
            return Err(anyhow!("`-n auto` cannot be combined with `{flag}`: give `-n` a number"))
                .usage();
        }
        let mut workloads = workloads::read(&options.workloads)?;
        workloads.iter_mut().try_for_each(|it| it.apply(options))?;
        let mut saved = SavedOptions {
            options: options.clone(),
            workloads,
            sampling: Sampling::CURRENT,
            overtime: true,
            origin: None,
        };
        let mut loaded = saved.load(targets)?;
        saved.origin = origin::here(&loaded);
        test_mode::choose(&mut saved.options, &loaded);
        platform::suit(&mut saved.options.world, &loaded, targets)?;
        test_mode::diagnose(&saved.options, &mut loaded)?;
        for workload in &loaded {
            workload
                .check_mode(saved.options.world.kind())
                .map_err(|error| anyhow!(error))
                .usage()?;
        }
        saved.pin(&mut loaded)?;
        if !options.engine.is_local() {
            saved.keep_projects(&loaded, targets)?;
        }
        let single = options.fixed_runs() == Some(1) && options.budget.is_none();
        let random = || if single { eventful_seed(&loaded, random_seed()) } else { random_seed() };
        let seed = options.seed.unwrap_or_else(random);
        saved.options.seed = Some(seed);
        let mut regressions = match saved.options.no_regressions {
            true => Vec::new(),
            false => regressions::known(&saved, &mut loaded, targets)?,
        };
        let memory = state::recall(&saved, &loaded, targets, &mut regressions)?;
        let start = CampaignStart {
            workload: name(&saved.options, &loaded),
            seed,
            memory,
            kind: saved.search(&regressions)?,
            ..CampaignStart::default()
        };
        let files = saved.files();
        let source = Source::Search(loaded);
        Ok(Campaign::of(saved.options, source, files, start, BTreeSet::new()))
    }

    /// Adds these diagnostics to each workload, to report what the campaign does not test.
    #[cfg(backend)]
    pub fn with_diagnostics(mut self, diagnostics: &[Diagnostic]) -> Campaign {
        for workload in &mut self.spec.start.workloads {
            workload.diagnostics.extend(diagnostics.iter().cloned());
        }
        self
    }

    /// Resumes the interrupted search in a folder. Of `options` it takes only those that change no plan, such as `--jobs`.
    pub fn resume(
        folder: &Path,
        options: &CampaignOptions,
        targets: &Targets,
    ) -> Result<Campaign, Failure> {
        let (journal, file) = Journal::open(folder).usage()?;
        let mut saved = SavedOptions::of(&journal.start, folder)?;
        platform::check_world(&saved.options.world)?;
        saved.options.jobs = options.jobs.or(saved.options.jobs);
        saved.options.budget = options.budget.or(saved.options.budget);
        saved.options.run_timeout = options.run_timeout.or(saved.options.run_timeout);
        saved.options.verbose = options.verbose;
        saved.options.keep_regressions |= options.keep_regressions;
        saved.options.report.deny_warnings |= options.report.deny_warnings;
        let origin = saved.origin.clone().map(PathBuf::from);
        let origin = origin.or_else(|| origin::above(folder, &journal.start.out));
        let mut out = folder.to_owned();
        if let Some(origin) = &saved.origin {
            origin::return_to(Path::new(origin), &journal.start.out, &mut out)?;
        }
        // Loading a workload also reads its Compose file, whose path is relative to the directory where the campaign began.
        if saved.workloads.iter().any(|own| own.pinned.is_some() && !own.file.exists()) {
            origin.iter().try_for_each(|origin| origin::change_to(origin, &mut [&mut out]))?;
        }
        let mut loaded = saved.load(targets)?;
        let systems: Vec<_> = loaded.iter().map(|own| &own.target).collect();
        origin::enter_for(origin.as_deref(), &systems, &mut [&mut out])?;
        if let Some(origin) = &origin
            && origin::here(&loaded).is_some()
        {
            origin::warn_if_elsewhere(origin);
        }
        saved.pin(&mut loaded)?;
        if !saved.options.engine.is_local() {
            saved.keep_projects(&loaded, targets)?;
        }
        let kind = saved.search(journal.start.regressions())?;
        let (source, files) = (Source::Search(loaded), saved.files());
        let start = CampaignStart { out, kind, ..journal.start.clone() };
        if !saved.options.engine.is_local() {
            // With Slurm or Kubernetes no run is marked as done here: all are read again from the shards' journals.
            return Ok(Campaign::of(saved.options, source, files, start, BTreeSet::new()));
        }
        let done = finished_turns(&journal)?;
        let campaign = Campaign::of(saved.options, source, files, start, done);
        Ok(Campaign { resumed: Some((journal, file)), ..campaign })
    }

    /// Prepares one shard of a Slurm or Kubernetes campaign, or resumes that shard if it was interrupted.
    pub fn shard(folder: &Path, index: u64, targets: &Targets) -> Result<Campaign, Failure> {
        let warning = Inputs::read(folder).unavailable()?.compare().unavailable()?;
        let mut campaign = Campaign::part(folder, index, targets)?;
        campaign.spec.start.diagnostics.extend(warning);
        Ok(Campaign { whole: Some(folder.to_owned()), ..campaign })
    }

    fn part(folder: &Path, index: u64, targets: &Targets) -> Result<Campaign, Failure> {
        let start = begun(folder).usage()?;
        let SavedOptions { options, workloads, sampling, overtime, .. } =
            SavedOptions::of(&start, folder)?;
        platform::check_world(&options.world)?;
        let of = options.engine.shards.map_or(1, NonZeroU64::get);
        let shard = Shard::new(index, of).ok_or_else(|| anyhow!("shard {index} of {of}"));
        let out = folder.join(remote::folder(index));
        if out.join("campaign.json").exists() {
            // Slurm or Kubernetes may have restarted this shard while its previous job still runs. That job stops when
            // its lease expires.
            let began = Instant::now();
            while is_running(&out) && began.elapsed() < LEASE {
                thread::sleep(Duration::from_secs(1));
            }
            let CampaignOptions { jobs, budget, run_timeout, .. } = options;
            let renewed =
                CampaignOptions { jobs, budget, run_timeout, ..CampaignOptions::default() };
            return Campaign::resume(&out, &renewed, targets);
        }
        let options = CampaignOptions {
            shard: Some(shard.usage()?),
            engine: EngineOptions::default(),
            report: ReportOptions::default(),
            keep_regressions: false,
            state: None,
            // The whole campaign shrinks the findings once, for all shards together.
            no_shrink: true,
            ..options
        };
        // A shard stores no working directory (`origin`), because Slurm or Kubernetes chooses that for each job.
        let mut saved = SavedOptions { options, workloads, sampling, overtime, origin: None };
        let kind = saved.search(start.regressions())?;
        let mut loaded = saved.load(targets)?;
        saved.pin(&mut loaded)?;
        let (source, files) = (Source::Search(loaded), saved.files());
        let start = CampaignStart { out, kind, ..start };
        Ok(Campaign::of(saved.options, source, files, start, BTreeSet::new()))
    }

    /// Prepares a replay of a plan. `changes` lists the inputs that have changed since a deterministic run was saved.
    pub fn replay(plan: Plan, options: CampaignOptions, changes: Option<Vec<String>>) -> Campaign {
        let failure = saved_failure(&plan, &options, changes);
        let start = start_of_replay(&plan, CampaignKind::Replay { failure });
        let files = options.workloads.clone();
        Campaign::of(options, Source::Replay(Box::new(plan)), files, start, BTreeSet::new())
    }

    /// Verifies the fix of a finding. The first run is the counterexample `plan`, and `options.runs` counts the new runs
    /// after it. `resumed` is the folder of an interrupted verification.
    pub fn verification(
        plan: Plan,
        (finding, changes): (SavedFinding, &Changes),
        mut options: CampaignOptions,
        resumed: Option<&Path>,
        targets: &Targets,
    ) -> Result<Campaign, Failure> {
        let mut surroundings = Surroundings::of((&finding, changes), &plan, &options, targets)?;
        let journal = resumed.map(|folder| reopen(folder, &finding, &plan)).transpose()?;
        let (mut runs, mut done, mut recipe) = (NonZeroU64::MIN, BTreeSet::new(), None);
        if let Some((earlier, _)) = &journal {
            done = finished_turns(earlier)?;
            surroundings.earlier = earlier.verification.clone().unwrap_or_default();
            let new_runs = earlier.start.runs.map(|runs| runs.saturating_sub(1));
            options.runs = new_runs.and_then(NonZeroU64::new).map(RunCount::Fixed);
        }
        if let Some(search) = &surroundings.search {
            runs = runs.saturating_add(
                options.runs.and(options.fixed_runs()).unwrap_or(search.default_count),
            );
            options.random = search.saved.options.random;
            recipe = Some(serde_json::to_value(&search.saved).usage()?);
        }
        let verification = VerificationStart {
            finding,
            failure: saved_failure(&plan, &options, None),
            changes: changes.all(),
            trials: surroundings.claim(&plan).trials(options.world.kind()),
            recipe,
            command: options.workloads.first().map(|folder| {
                format!("{} --verify", super::ReplayCommand::of_folder(folder, &options.world))
            }),
        };
        let start = CampaignStart {
            out: resumed.map_or_default(Path::to_owned),
            ..start_of_replay(&plan, CampaignKind::Verification(Box::new(verification)))
        };
        let files = options.workloads.clone();
        let options =
            CampaignOptions { runs: Some(RunCount::Fixed(runs)), fail_fast: true, ..options };
        let source = Source::Verification(Box::new(plan), Box::new(surroundings));
        Ok(Campaign { resumed: journal, ..Campaign::of(options, source, files, start, done) })
    }

    fn of(
        options: CampaignOptions,
        source: Source,
        files: Vec<PathBuf>,
        start: CampaignStart,
        done: BTreeSet<Turn>,
    ) -> Campaign {
        let mut workloads = source.workloads(&options);
        // A resumed campaign does not read `regressions.jsonl` again, so it keeps the diagnostics that the first reading gave.
        for (workload, earlier) in workloads.iter_mut().zip(&start.workloads) {
            workload.diagnostics.extend(earlier.diagnostics.iter().cloned());
        }
        let mut start =
            CampaignStart { workloads, deny_warnings: options.report.deny_warnings, ..start };
        let order = start.order(&options, done);
        start.runs = order.total();
        let (sharers, began) = (BTreeMap::new(), SystemTime::now());
        let spec = Spec { options, source, files, start, order, sharers, began };
        Campaign { spec, resumed: None, whole: None }
    }
}

fn start_of_replay(plan: &Plan, kind: CampaignKind) -> CampaignStart {
    let workload = format!("replay-{}", plan.id.workload);
    CampaignStart { workload, seed: plan.run_id(), kind, ..CampaignStart::default() }
}

/// How the run in the folder on the command line failed, if it did.
fn saved_failure(
    plan: &Plan,
    options: &CampaignOptions,
    changes: Option<Vec<String>>,
) -> Option<Box<SavedFailure>> {
    let saved = read_failure(options.workloads.first()?, plan)?;
    Some(Box::new(SavedFailure { changes, ..saved }))
}

/// Opens the journal of an interrupted verification, which must be about this finding and this counterexample.
fn reopen(folder: &Path, finding: &SavedFinding, plan: &Plan) -> Result<(Journal, File), Failure> {
    let (journal, file) = Journal::open(folder).usage()?;
    let folder = folder.display();
    if (journal.start.verifies(), journal.start.seed) != (Some(finding), plan.run_id()) {
        return Err(anyhow!("{folder}: this is not a verification of that counterexample")).usage();
    }
    if journal.ended {
        let advice = "leave out --resume to verify your present code";
        return Err(anyhow!("{folder}: this verification has ended: {advice}")).usage();
    }
    Ok((journal, file))
}

/// The runs that a resumed campaign need not execute again. Fails if its journal has lost a violation.
fn finished_turns(journal: &Journal) -> Result<BTreeSet<Turn>, Failure> {
    journal.require_violations().usage()?;
    let runs = journal.runs().unavailable()?;
    Ok(runs.map(|run| journal.start.turn(&run.workload, run.seed)).collect())
}

/// A campaign has the name of its only workload, or of the folder of all workloads.
fn name(options: &CampaignOptions, workloads: &[Workload]) -> String {
    let folder = |path: &PathBuf| path.file_name().map(|name| name.to_string_lossy().into_owned());
    match (workloads, &options.workloads[..]) {
        ([workload], _) => workload.name.clone(),
        (_, [path]) if path.is_dir() => folder(path).unwrap_or_else(|| "campaign".to_owned()),
        _ => "campaign".to_owned(),
    }
}
