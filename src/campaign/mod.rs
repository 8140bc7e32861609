//! A campaign: many runs of some workloads, each with its own seed.
//!
//! [`Campaign::run`] is the whole story. A [`World`] executes the plans in the campaign's [`Order`],
//! several at once. Each execution is checked, saved if it is worth it (`runs`), and reported as an
//! [event](crate::record::CampaignEvent). At the end failures are told apart (`causes`), and each finding is shrunk (`shrinking`).
//!
//! [`CampaignOptions`] describe a campaign once: the command line fills them in, the campaign follows
//! them, and `campaign.json` keeps them with the text of the workloads ([`config::saved`]), so that
//! `--resume` and `chaos merge` work even if the workload files have changed.

mod config;
mod failure;
mod findings;
mod interrupt;
mod prepare;
pub mod remote;
mod runs;
mod store;
mod worlds;

pub use config::options::{CampaignOptions, quoted};
pub use config::regressions::keep as keep_regression;
pub use config::replay_command::ReplayCommand;
pub use config::{machine, options, origin, shipped, workloads};
pub use failure::{Blame, Failure};
pub use findings::causes::measure;
pub use interrupt::interrupt_on_signals;
pub use store::folders;
pub use store::merge::{MergeOptions, merge};
pub use store::results::Finished;
pub use worlds::needs::WorldNeeds;
#[cfg(backend)]
pub use worlds::needs::processors;

use crate::platform;
use crate::record::{CampaignStart, RunRecord, Sink};
use crate::report::Journal;
use chaos::diagnostic::Diagnostic;
use chaos::search;
use chaos::shrink::{Interrupt, Trials};
use chaos::targets::Targets;
use chaos::world::World;
use config::order::{Order, Turn};
use config::source::Source;
use folders::RunFolders;
use remote::{Engine, Follower, Problems};
use runs::Runs;
use runs::planner::Planner;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use store::coverage;
use store::results::Results;
use store::sinks::check_junit;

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

impl Campaign {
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
                if !run.feedback.is_empty()
                    || (self.options.world.exact && !run.failures.is_empty())
                {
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
            self.find_causes(trials, &mut results);
        }
        if !self.options.no_shrink && !results.is_full() {
            self.shrink_findings(&*world, targets, &interrupt, &mut results);
        }
        if self.options.keep_regressions {
            self.measure_findings(
                Trials { world: &*world, targets, stop: &|| interrupt.is_set() },
                &mut results,
            );
        }
        if interrupt.is_set() {
            results.interrupted();
        }
        // Its processes count towards the CPU time once they have exited.
        drop(world);
        Ok(results.finish())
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
            suspected: Mutex::default(),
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

    fn stops_at_violation(&self) -> bool {
        self.options.fail_fast || self.options.until_fail
    }
}
