//! The ways to get a campaign that is ready to run: new, resumed, as a shard, a replay or a verification.

use super::config::changes::Changes;
use super::config::options::{CampaignOptions, EngineOptions, ReportOptions, RunCount};
use super::config::order::{Shard, Turn};
use super::config::saved::SavedOptions;
use super::config::seed::{eventful_seed, random_seed};
use super::config::source::Source;
use super::config::spec::Spec;
use super::config::verifying::Surroundings;
use super::config::{origin, regressions, test_mode, workloads};
use super::failure::{Blame, Failure};
use super::remote::Inputs;
use super::remote::expiry::LEASE;
use super::{Campaign, remote};
use crate::platform;
use crate::record::{CampaignStart, SavedFailure, SavedFinding};
use crate::report::folder::read_failure;
use crate::report::{Journal, begun, is_running};
use anyhow::anyhow;
use chaos::diagnostic::Diagnostic;
use chaos::plan::Plan;
use chaos::targets::Targets;
use chaos::workload::{Sampling, Workload};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

impl Campaign {
    /// A new campaign.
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
        let regressions = match saved.options.no_regressions {
            true => Vec::new(),
            false => regressions::known(&saved, &mut loaded, targets)?,
        };
        let start = CampaignStart {
            workload: name(&saved.options, &loaded),
            seed,
            regressions,
            recipe: Some(serde_json::to_value(&saved).usage()?),
            ..CampaignStart::default()
        };
        let files = saved.files();
        let source = Source::Workloads(loaded);
        Ok(Campaign::of(saved.options, source, files, start, BTreeSet::new()))
    }

    /// Adds what its workloads do not test.
    #[cfg(backend)]
    pub fn with_diagnostics(mut self, diagnostics: &[Diagnostic]) -> Campaign {
        for workload in &mut self.spec.start.workloads {
            workload.diagnostics.extend(diagnostics.iter().cloned());
        }
        self
    }

    /// The rest of an interrupted campaign. Only options that do not change its runs may be new.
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
        // A Compose file is read with its workload.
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
        let recipe = Some(serde_json::to_value(&saved).usage()?);
        let (source, files) = (Source::Workloads(loaded), saved.files());
        let start = CampaignStart { out, recipe, ..journal.start.clone() };
        if !saved.options.engine.is_local() {
            // The journals of the shards have all runs.
            return Ok(Campaign::of(saved.options, source, files, start, BTreeSet::new()));
        }
        journal.require_violations().usage()?;
        let done = journal.runs().unavailable()?;
        let done = done.map(|run| journal.start.turn(&run.workload, run.seed)).collect();
        let campaign = Campaign::of(saved.options, source, files, start, done);
        Ok(Campaign { resumed: Some((journal, file)), ..campaign })
    }

    /// A shard of a campaign that runs on several machines. Goes on if it was interrupted.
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
            // The cluster may have lost a machine that still works.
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
            // That is done once, for all shards together.
            no_shrink: true,
            ..options
        };
        // A job starts in the directory that its cluster gives it.
        let mut saved = SavedOptions { options, workloads, sampling, overtime, origin: None };
        let recipe = Some(serde_json::to_value(&saved).usage()?);
        let mut loaded = saved.load(targets)?;
        saved.pin(&mut loaded)?;
        let (source, files) = (Source::Workloads(loaded), saved.files());
        let start = CampaignStart { out, recipe, ..start };
        Ok(Campaign::of(saved.options, source, files, start, BTreeSet::new()))
    }

    /// Repeats a plan as often as the options say. `changes` are those of a saved exact run's inputs.
    pub fn replay(plan: Plan, options: CampaignOptions, changes: Option<Vec<String>>) -> Campaign {
        let (start, files) = (start_of_replay(&plan, &options, changes), options.workloads.clone());
        Campaign::of(options, Source::Plan(Box::new(plan)), files, start, BTreeSet::new())
    }

    /// Its first run is the counterexample, and `options.runs` are the new runs after it. `resumed` is the folder of
    /// an interrupted verification.
    pub fn verification(
        plan: Plan,
        (finding, changes): (SavedFinding, &Changes),
        mut options: CampaignOptions,
        resumed: Option<&Path>,
        targets: &Targets,
    ) -> Result<Campaign, Failure> {
        let mut surroundings = Surroundings::of(&finding, &plan, &options, targets)?;
        surroundings.objection = changes.objection();
        let mut start = CampaignStart {
            verifies: Some(Box::new(finding)),
            changes: changes.all(),
            ..start_of_replay(&plan, &options, None)
        };
        let (mut runs, mut done, mut journal) = (NonZeroU64::MIN, BTreeSet::new(), None);
        if let Some(folder) = resumed {
            let (earlier, _) = journal.insert(Journal::open(folder).usage()?);
            if (&earlier.start.verifies, earlier.start.seed) != (&start.verifies, start.seed) {
                return Err(anyhow!(
                    "{}: this is not a verification of that counterexample",
                    folder.display()
                ))
                .usage();
            }
            if earlier.ended {
                return Err(anyhow!("{}: this verification has ended: leave out --resume to verify your present code", folder.display())).usage();
            }
            earlier.require_violations().usage()?;
            done.extend(
                earlier
                    .runs()
                    .unavailable()?
                    .map(|run| earlier.start.turn(&run.workload, run.seed)),
            );
            surroundings.earlier = earlier.verification.clone().unwrap_or_default();
            options.runs = earlier
                .start
                .runs
                .and_then(|runs| NonZeroU64::new(runs.saturating_sub(1)))
                .map(RunCount::Fixed);
            start.out = folder.to_owned();
        }
        if let Some(search) = &surroundings.search {
            runs = runs.saturating_add(
                options.runs.and(options.fixed_runs()).unwrap_or(search.default_count),
            );
            options.random = search.saved.options.random;
            start.inherited_recipe = Some(serde_json::to_value(&search.saved).usage()?);
        }
        start.verify_command = options.workloads.first().map(|folder| {
            format!("{} --verify", super::ReplayCommand::of_folder(folder, &options.world))
        });
        let files = options.workloads.clone();
        let options =
            CampaignOptions { runs: Some(RunCount::Fixed(runs)), fail_fast: true, ..options };
        let mut campaign = Campaign::of(options, Source::Plan(Box::new(plan)), files, start, done);
        let workload = &mut campaign.spec.start.workloads[0];
        workload.accepted = std::mem::take(&mut surroundings.accepted);
        workload.diagnostics.extend(surroundings.remark.take());
        match &surroundings.search {
            Some(search) => workload.faults.extend(search.workload.fault_names()),
            None => workload.diagnostics.extend([Diagnostic::NoNewRuns]),
        }
        campaign.spec.surroundings = surroundings;
        let spec = &mut campaign.spec;
        if let Source::Plan(plan) = &spec.source
            && let Some((_, claim)) = spec.claim(plan)
        {
            spec.start.verifying_trials = claim.trials(spec.options.world.kind());
        }
        Ok(Campaign { resumed: journal, ..campaign })
    }

    fn of(
        options: CampaignOptions,
        source: Source,
        files: Vec<PathBuf>,
        start: CampaignStart,
        done: BTreeSet<Turn>,
    ) -> Campaign {
        let mut workloads = source.workloads(&options);
        // A campaign that continues does not read the saved failures again.
        for (workload, earlier) in workloads.iter_mut().zip(&start.workloads) {
            workload.diagnostics.extend(earlier.diagnostics.iter().cloned());
        }
        let mut start =
            CampaignStart { workloads, deny_warnings: options.report.deny_warnings, ..start };
        let order = start.order(&options, done);
        start.runs = order.total();
        let (sharers, surroundings) = (BTreeMap::new(), Surroundings::default());
        let began = SystemTime::now();
        let spec = Spec { options, source, files, start, order, sharers, surroundings, began };
        Campaign { spec, resumed: None, whole: None }
    }
}

fn start_of_replay(
    plan: &Plan,
    options: &CampaignOptions,
    changes: Option<Vec<String>>,
) -> CampaignStart {
    let saved = options.workloads.first().and_then(|folder| read_failure(folder, plan));
    CampaignStart {
        workload: format!("replay-{}", plan.workload),
        seed: plan.id(),
        repeats: saved.map(|saved| Box::new(SavedFailure { changes, ..saved })),
        ..CampaignStart::default()
    }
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
