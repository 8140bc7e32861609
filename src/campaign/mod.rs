//! A campaign: many runs of some workloads, each with its own seed.
//!
//! [`Campaign::run`] is the whole story. A [`World`] executes the plans in the campaign's [`Order`],
//! several at once. Each execution is checked, saved if it is worth it (`runs`), and reported as an
//! [event](crate::record::CampaignEvent). At the end the first failure of each kind is shrunk (`shrinking`).
//!
//! [`CampaignOptions`] describe a campaign once: the command line fills them in, the campaign follows
//! them, and `campaign.json` keeps them with the text of the workloads ([`SavedOptions`]), so that
//! `--resume` and `chaos merge` work even if the workload files have changed.

mod controls;
mod coverage;
pub mod engine;
mod failure;
pub mod folders;
mod interrupt;
mod jobs;
mod logged_error;
pub mod machine;
mod merge;
pub mod options;
mod order;
pub mod origin;
mod overtime;
mod planner;
mod races;
mod refusals;
mod regressions;
mod replay_command;
mod results;
mod runs;
pub mod shipped;
mod shrinking;
pub mod workloads;
mod world;

use chaos::diagnostic::Diagnostic;
pub use failure::{Blame, Failure};
pub use interrupt::interrupt_on_signals;
pub use merge::{MergeOptions, merge};
pub use options::CampaignOptions;
pub use order::{Order, Shard, Turn};
use planner::Planner;
pub use regressions::keep as keep_regression;
pub use replay_command::{ReplayCommand, quoted};
pub use results::Finished;
pub use world::WorldNeeds;
#[cfg(backend)]
pub use world::processors;

use crate::platform;
use crate::record::{CampaignStart, RunRecord, SavedFailure, Sink, WorkloadStart};
use crate::report::folder::{read_failure, read_plan};
use crate::report::{
    GitHub, IndexPage, Journal, Json, JunitFile, RunsFile, Terminal, begun, is_running,
};
use anyhow::{Context, anyhow};
use chaos::plan::{Boot, Plan, Property, TargetPlan};
use chaos::search;
use chaos::shrink::{Interrupt, Trials};
use chaos::targets::Targets;
use chaos::workload::{Sampling, Workload, draw};
use chaos::world::World;
use engine::{Engine, EngineOptions, Follower, Problems};
use folders::RunFolders;
use options::{FormatOption, ReportOptions};
use regressions::RegressionSink;
use results::Results;
use runs::Runs;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::fs;
use std::io;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};
use workloads::WorkloadText;

/// A campaign that is ready to run.
pub struct Campaign {
    options: CampaignOptions,
    source: Source,
    /// The workloads' files, in order.
    files: Vec<PathBuf>,
    start: CampaignStart,
    order: Order,
    /// The interrupted campaign that this one continues, and the file to continue.
    resumed: Option<(Journal, fs::File)>,
    folders: RunFolders,
    /// Whether it is a shard of `--on`, whose controls the whole campaign runs.
    is_job: bool,
    /// By workload, how many of its first exact runs share a boot, if that was measured.
    sharers: BTreeMap<usize, u64>,
}

/// Where plans come from.
enum Source {
    /// Each run draws its plan from a workload and a seed.
    Workloads(Vec<Workload>),
    /// All runs repeat one plan.
    Plan(Box<Plan>),
}

/// What `campaign.json` keeps of a campaign: its options, with a seed, and its workloads.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct SavedOptions {
    #[serde(rename = "args")]
    pub options: CampaignOptions,
    pub workloads: Vec<WorkloadText>,
    #[serde(default = "Sampling::first", skip_serializing_if = "Sampling::is_first")]
    pub sampling: Sampling,
    /// Whether its plans may have overtime. The campaigns of older releases keep their deadlines.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub overtime: bool,
    /// The directory in which the user's commands were started, if the workloads have any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<String>,
}

impl Campaign {
    /// A new campaign.
    pub fn new(options: &CampaignOptions, targets: &Targets) -> Result<Campaign, Failure> {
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
        platform::suit(&mut saved.options.world, &loaded, targets)?;
        saved.pin(&mut loaded)?;
        let single = options.runs.is_none_or(|runs| runs.get() == 1)
            && options.budget.is_none()
            && !options.until_fail;
        let random = || if single { eventful_seed(&loaded) } else { random_seed() };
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
        let recipe = Some(serde_json::to_value(&saved).usage()?);
        let origin = saved.origin.clone().map(PathBuf::from);
        let origin = origin.or_else(|| origin::above(folder, &journal.start.out));
        let mut out = folder.to_owned();
        // A Compose file is read with its workload.
        if saved.workloads.iter().any(|own| own.pinned.is_some() && !own.file.exists()) {
            origin.iter().try_for_each(|origin| origin::change_to(origin, &mut [&mut out]))?;
        }
        let mut loaded = saved.load(targets)?;
        let systems: Vec<_> = loaded.iter().map(|own| &own.target).collect();
        origin::enter_for(origin.as_deref(), &systems, &mut [&mut out])?;
        saved.pin(&mut loaded)?;
        let (source, files) = (Source::Workloads(loaded), saved.files());
        let start = CampaignStart { out, recipe, ..journal.start.clone() };
        if !saved.options.engine.is_local() {
            // The journals of the shards have all runs.
            return Ok(Campaign::of(saved.options, source, files, start, BTreeSet::new()));
        }
        let done = journal.runs().unavailable()?;
        let done = done.map(|run| journal.start.turn(&run.workload, run.seed)).collect();
        let campaign = Campaign::of(saved.options, source, files, start, done);
        Ok(Campaign { resumed: Some((journal, file)), ..campaign })
    }

    /// A shard of a campaign that runs on several machines. Goes on if it was interrupted.
    pub fn shard(folder: &Path, index: u64, targets: &Targets) -> Result<Campaign, Failure> {
        let start = begun(folder).usage()?;
        let SavedOptions { options, workloads, sampling, overtime, .. } =
            SavedOptions::of(&start, folder)?;
        platform::check_world(&options.world)?;
        let of = options.engine.shards.map_or(1, NonZeroU64::get);
        let shard = Shard::new(index, of).ok_or_else(|| anyhow!("shard {index} of {of}"));
        let out = folder.join(engine::pod::folder(index));
        if out.join("campaign.json").exists() {
            // The cluster may have lost a machine that still works.
            while is_running(&out) {
                thread::sleep(Duration::from_secs(1));
            }
            let resumed = Campaign::resume(&out, &CampaignOptions::default(), targets)?;
            return Ok(Campaign { is_job: true, ..resumed });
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
        let campaign = Campaign::of(saved.options, source, files, start, BTreeSet::new());
        Ok(Campaign { is_job: true, ..campaign })
    }

    /// Repeats a plan as often as the options say. `changes` are those of a saved exact run's inputs.
    pub fn replay(plan: Plan, options: CampaignOptions, changes: Option<Vec<String>>) -> Campaign {
        let workload = format!("replay-{}", plan.workload);
        let repeats = options.workloads.first().and_then(|folder| read_failure(folder, &plan));
        let repeats = repeats.map(|saved| Box::new(SavedFailure { changes, ..saved }));
        let start =
            CampaignStart { workload, seed: plan.id(), repeats, ..CampaignStart::default() };
        let files = options.workloads.clone();
        Campaign::of(options, Source::Plan(Box::new(plan)), files, start, BTreeSet::new())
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
        let (keep, several) = (options.keep, start.workloads.len() > 1);
        let folders =
            RunFolders { keep, several, chosen: Mutex::default(), logged_errors: 0.into() };
        Campaign {
            options,
            source,
            files,
            start,
            order,
            resumed: None,
            folders,
            is_job: false,
            sharers: BTreeMap::new(),
        }
    }

    /// Runs the campaign until it is over or interrupted. The last report is optional.
    pub fn run(
        mut self,
        targets: &Targets,
        last: Option<Box<dyn Sink>>,
    ) -> Result<Finished, Failure> {
        check_junit(&self.options.report)?;
        self.options.engine.check()?;
        let world = self.open(targets)?;
        let interrupt = interrupt_on_signals().unavailable()?;
        let mut sinks = self.reports()?;
        sinks.extend(last);
        let mut results = Results::new(self.start.clone(), sinks);
        let mut recalled = BTreeMap::new();
        if let Some((journal, _)) = self.resumed.take() {
            for run in journal.runs().unavailable()? {
                if !run.feedback.is_empty() {
                    recalled.insert(self.start.turn(&run.workload, run.seed), run.clone());
                }
                results.recalled(run);
            }
        }
        match self.options.engine.engine(&self.start.out) {
            None => {
                results = self.execute(&*world, targets, recalled, &interrupt, results);
            }
            Some((engine, shards)) => {
                if let Err(failure) = self.follow(&*engine, shards, &interrupt, &mut results) {
                    // The failure is the reason, not a Ctrl-C.
                    results.left();
                    results.finish();
                    return Err(failure);
                }
            }
        }
        if !interrupt.is_set() && !self.is_job && matches!(self.source, Source::Workloads(_)) {
            let trials = Trials { world: &*world, targets, stop: &|| interrupt.is_set() };
            self.run_controls(trials, &mut results);
        }
        if interrupt.is_set() {
            results.interrupted();
        } else if !self.options.no_shrink && !results.is_full() {
            self.shrink_failures(&*world, targets, &interrupt, &mut results);
        }
        // Its processes count towards the CPU time once they have exited.
        drop(world);
        Ok(results.finish())
    }

    /// Every shard measures the boot of the campaign's first seed, so all decide alike. A protocol that chaos hosts boots
    /// at once, and all runs of a test share one boot anyway.
    fn measure_boots(&mut self, world: &dyn World, interrupt: &Interrupt) {
        let Source::Workloads(workloads) = &self.source else { return };
        if !self.options.world.exact || self.order.runs == Some(1) {
            return;
        }
        for (index, workload) in workloads.iter().enumerate() {
            if workload.is_external && !workload.target.is_test() {
                let first =
                    self.options.world.assign_boot(draw::plan(workload, self.start.seed), 0);
                let work = world.boot_work(&first, &|| interrupt.is_set());
                self.sharers.insert(index, work.map_or(1, Boot::sharers));
            }
        }
    }

    fn sharers(&self, workload: usize) -> u64 {
        self.sharers.get(&workload).copied().unwrap_or(1)
    }

    fn assign_boot(&self, plan: Plan, turn: Turn) -> Plan {
        self.options.world.assign_shared_boot(plan, turn.number, self.sharers(turn.workload))
    }

    /// Executes the runs on this machine.
    fn execute(
        &mut self,
        world: &dyn World,
        targets: &Targets,
        recalled: BTreeMap<Turn, RunRecord>,
        interrupt: &Interrupt,
        results: Results,
    ) -> Results {
        // An overflowing deadline means no deadline.
        let budget = self.options.budget.and_then(|it| Instant::now().checked_add(it.into()));
        self.measure_boots(world, interrupt);
        let runs = Runs {
            campaign: self,
            world,
            planner: Mutex::new(Planner::new(self, recalled, world.jobs())),
            budget,
            owes_run: AtomicBool::new(!self.sharers.is_empty()),
            interrupt,
            failed: AtomicBool::new(results.is_full()),
            idle: Mutex::new(Some(0)),
            held: Mutex::default(),
            watched: Mutex::default(),
            repeated: Mutex::default(),
            targets,
            results: Mutex::new(results),
        };
        runs.stop_at_violations();
        search::run(world, &runs);
        runs.results.into_inner().unwrap_or_else(PoisonError::into_inner)
    }

    /// Lets the jobs of a cluster execute the runs.
    fn follow(
        &self,
        engine: &dyn Engine,
        shards: u64,
        interrupt: &Interrupt,
        results: &mut Results,
    ) -> Result<(), Failure> {
        let follower = Follower {
            engine,
            campaign: &self.start.out,
            world: &self.options.world,
            stops_at_violation: self.stops_at_violation(),
            interrupt,
            problems: Problems::default(),
        };
        follower.follow(shards, results).inspect_err(|_| {
            // The first failure is the one to report.
            let _ = engine.cancel();
        })
    }

    /// Opens the world and creates the folder.
    fn open<'t>(&mut self, targets: &'t Targets) -> Result<Box<dyn World + 't>, Failure> {
        let needs = WorldNeeds {
            options: &self.options.world,
            jobs: self.options.jobs,
            run_timeout: self.options.run_timeout.map(Duration::from),
            systems: self.source.systems(),
            sizes: self.source.sizes(),
        };
        self.start.versions.extend(platform::versions(&needs, targets));
        let warnings = platform::warnings(&needs, targets);
        let chosen = !self.start.out.as_os_str().is_empty();
        let (world, out) = needs.open(targets, || match chosen {
            true => Ok(self.start.out.clone()),
            false => folders::create(&self.options.out, &self.start.workload),
        })?;
        self.start.out = out;
        self.start.jobs = world.jobs();
        self.start.world = world.name().to_owned();
        let throttled = world.throttled().filter(|_| self.start.runs.is_none_or(|runs| runs > 2));
        let mut diagnostics: BTreeSet<_> =
            warnings.into_iter().map(|detail| Diagnostic::ComposeDiffers { detail }).collect();
        diagnostics.extend(world.warning().map(|detail| Diagnostic::NoNamespaces { detail }));
        diagnostics.extend(throttled.map(|detail| Diagnostic::Throttled { detail }));
        self.start.set_diagnostics(diagnostics);
        self.start.marks = coverage::marks(&self.source.systems(), targets);
        Ok(world)
    }

    /// The reports that hear of each event. Files come first, so that the terminal has the last word.
    fn reports(&self) -> Result<Vec<Box<dyn Sink>>, Failure> {
        let runs = match &self.resumed {
            Some((_, file)) => RunsFile::behind(file.try_clone().unavailable()?),
            None => RunsFile::new(),
        };
        let mut sinks: Vec<Box<dyn Sink>> = vec![Box::new(runs), Box::new(IndexPage::default())];
        if self.options.keep_regressions {
            let names = self.start.workloads.iter().map(|workload| workload.name.clone());
            let files = names.zip(self.files.iter().cloned()).collect();
            sinks.push(Box::new(RegressionSink::new(files, &self.options)));
        }
        if env::var_os("GITHUB_ACTIONS").is_some_and(|value| value == "true") {
            let summary = env::var_os("GITHUB_STEP_SUMMARY").map(PathBuf::from);
            sinks.push(Box::new(GitHub::new(summary)));
        }
        sinks.extend(summaries(&self.options.report, Terminal::new(self.options.verbose)));
        Ok(sinks)
    }

    fn stops_at_violation(&self) -> bool {
        self.options.fail_fast || self.options.until_fail
    }

    /// The plan that a run had, unless it could not be stored. A resumed campaign may have runs of a release that chose other boots.
    fn plan_of(&self, run: &RunRecord) -> Option<Plan> {
        if run.lineage.is_some() {
            return read_plan(&self.start.out.join(run.folder.as_ref()?).join("plan.json")).ok();
        }
        let mut plan =
            self.plan(self.start.turn(&run.workload, run.seed)).with_saved_boot(run.boot);
        plan.machine.clone_from(&run.machine);
        plan.baseline.observe = run.observed.unwrap_or_default();
        Some(plan)
    }

    fn plan(&self, turn: Turn) -> Plan {
        match &self.source {
            Source::Workloads(workloads) => {
                let seed = self.start.seed.wrapping_add(turn.number);
                let workload = &workloads[turn.workload];
                let mut saved = self.start.regressions.iter().map(|tried| &tried.regression);
                let saved = saved.find(|it| it.seed == seed && it.workload == workload.name);
                let plan = saved.and_then(|saved| regressions::plan(saved, workload));
                let plan = plan.unwrap_or_else(|| draw::plan(workload, seed));
                match saved {
                    Some(saved) if self.options.world.exact => self
                        .options
                        .world
                        .machine
                        .restore(plan.with_saved_boot(saved.boot), saved.machine.as_deref()),
                    Some(_) => plan,
                    None => self.assign_boot(plan, turn),
                }
            }
            Source::Plan(plan) => Plan::clone(plan),
        }
    }
}

impl Source {
    fn workloads(&self, options: &CampaignOptions) -> Vec<WorkloadStart> {
        match self {
            Source::Workloads(workloads) => workloads
                .iter()
                .map(|own| WorkloadStart {
                    name: own.name.clone(),
                    target: own.target.name.clone(),
                    expect: own.expect,
                    requested: own.requested.clone(),
                    faults: own.fault_names(),
                    clientless: own.target.is_clientless()
                        && !own.target.is_test()
                        && own.templates.is_empty()
                        && !own.checks.contains(&Property::SUITE),
                    test: own.target.is_test(),
                    diagnostics: own.diagnostics.clone(),
                    allowed_warnings: own.allowed_warnings.clone(),
                    sweep: Some(search::sweep_length(own)).filter(|it| it.0 > 0 && !options.random),
                })
                .collect(),
            // A replay asks whether a violation comes back, expected or not.
            Source::Plan(plan) => vec![WorkloadStart {
                name: plan.workload.clone(),
                target: plan.target.name.clone(),
                faults: plan.faults.iter().map(|fault| fault.fault.kind().to_owned()).collect(),
                clientless: plan.target.is_clientless() && plan.template.is_none(),
                test: plan.target.is_test(),
                ..WorkloadStart::default()
            }],
        }
    }

    fn systems(&self) -> Vec<&TargetPlan> {
        match self {
            Source::Workloads(workloads) => workloads.iter().map(|own| &own.target).collect(),
            Source::Plan(plan) => vec![&plan.target],
        }
    }

    fn sizes(&self) -> BTreeSet<u16> {
        match self {
            Source::Workloads(workloads) => workloads.iter().flat_map(Workload::sizes).collect(),
            Source::Plan(plan) => BTreeSet::from([plan.nodes]),
        }
    }

    /// The seed that a replay of the plan needs on its command line.
    fn seed_of(&self, plan: &Plan, options: &CampaignOptions) -> Option<u64> {
        match self {
            Source::Workloads(_) => Some(plan.seed),
            Source::Plan(_) => options.seed,
        }
    }
}

impl SavedOptions {
    /// Reads the options of a campaign from its `campaign.json`.
    pub fn of(start: &CampaignStart, folder: &Path) -> Result<SavedOptions, Failure> {
        let folder = folder.display();
        let saved = start.recipe.clone();
        let saved = saved.ok_or_else(|| anyhow!("{folder}: not a campaign of `chaos run`"));
        serde_json::from_value(saved.usage()?).with_context(|| format!("{folder}: recipe")).usage()
    }

    fn files(&self) -> Vec<PathBuf> {
        self.workloads.iter().map(|workload| workload.file.clone()).collect()
    }

    fn load(&self, targets: &Targets) -> Result<Vec<Workload>, Failure> {
        let CampaignOptions { mutant, node_args, .. } = &self.options;
        let load = |own: &WorkloadText| own.load(mutant.as_deref(), node_args, targets);
        let mut loaded = self.workloads.iter().map(load).collect::<Result<Vec<_>, _>>()?;
        for workload in &mut loaded {
            workload.sampling = self.sampling;
            if !self.overtime {
                workload.overtime = None;
            }
        }
        workloads::check_names(&self.workloads, &loaded)?;
        Ok(loaded)
    }

    /// Gets the images of the loaded workloads, and remembers them.
    fn pin(&mut self, loaded: &mut [Workload]) -> Result<(), Failure> {
        for (text, workload) in self.workloads.iter_mut().zip(loaded) {
            platform::complete(workload, &self.options.world, &self.options.out)?;
            text.pinned = workload.target.server.as_ref().and_then(|server| server.pinned.clone());
        }
        Ok(())
    }
}

impl CampaignStart {
    /// The place of a run in the campaign.
    pub(crate) fn turn(&self, workload: &str, seed: u64) -> Turn {
        Turn { workload: self.position(workload), number: seed.wrapping_sub(self.seed) }
    }

    /// The order of the runs that the options ask for, saved failures first.
    pub(crate) fn order(&self, options: &CampaignOptions, done: BTreeSet<Turn>) -> Order {
        let known = self.regressions.iter().map(|tried| &tried.regression);
        let first = known.map(|known| self.turn(&known.workload, known.seed));
        let first = first.filter(|turn| turn.workload < self.workloads.len()).collect();
        let unlimited = options.until_fail || options.budget.is_some();
        Order {
            workloads: self.workloads.len(),
            runs: options.runs.map(NonZeroU64::get).or((!unlimited).then_some(1)),
            // Without a number of runs, the second workload would never begin.
            sequential: options.sequential && options.runs.is_some(),
            first,
            shard: options.shard.unwrap_or(Shard::WHOLE),
            done,
        }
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

/// A new seed, short enough to be read aloud.
fn random_seed() -> u64 {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    let nanos = now.map_or(1, |since| since.as_nanos() as u64);
    chaos_node::Rng::new(nanos ^ u64::from(std::process::id())).below(1_000_000_000) * 1000
}

/// A random seed with which all faults of the workloads strike. Many seeds turn some of them off, so a
/// single run would often show little.
fn eventful_seed(workloads: &[Workload]) -> u64 {
    const TRIES: u64 = 200;
    let first = random_seed();
    let missing = |seed: &u64| -> usize {
        let kinds = |workload: &Workload| {
            let plan = draw::plan(workload, *seed);
            let kinds: BTreeSet<_> = plan.faults.iter().map(|fault| fault.fault.kind()).collect();
            workload.fault_names().len().saturating_sub(kinds.len())
        };
        workloads.iter().filter(|workload| workload.script.is_empty()).map(kinds).sum()
    };
    let mut seeds = first..first + TRIES;
    seeds.find(|seed| missing(seed) == 0).unwrap_or(first)
}

/// Creates the folder of the JUnit file, so that a mistake is reported before the first run.
fn check_junit(options: &ReportOptions) -> Result<(), Failure> {
    let Some(path) = &options.junit else { return Ok(()) };
    let created = match path.parent() {
        _ if path.is_dir() => Err(io::ErrorKind::IsADirectory.into()),
        Some(folder) if !folder.as_os_str().is_empty() => fs::create_dir_all(folder),
        _ => Ok(()),
    };
    created.with_context(|| format!("--junit {}", path.display())).usage()
}

/// The reports that summarize a campaign for its user.
fn summaries(options: &ReportOptions, terminal: Terminal) -> Vec<Box<dyn Sink>> {
    let mut sinks: Vec<Box<dyn Sink>> = Vec::new();
    if let Some(path) = &options.junit {
        sinks.push(Box::new(JunitFile::new(path.clone())));
    }
    match options.format {
        FormatOption::Text => sinks.push(Box::new(terminal)),
        FormatOption::Json => {
            sinks.push(Box::new(terminal.without_end()));
            sinks.push(Box::new(Json::on_stdout()));
        }
    }
    sinks
}
