//! A campaign: many runs of some workloads, each with its own seed.
//!
//! [`Campaign::run`] is the outline. Each module imports only from those above it:
//!
//! | module | job |
//! | --- | --- |
//! | `config` | options, workloads and regressions, and the plans that follow from them |
//! | `worlds` | opens the [`World`] that executes plans |
//! | `scheduler` | executes runs and the trials of [experiments](chaos::experiment) in it |
//! | `store` | folders, records and reports |
//! | `runs`, `remote` | the runs, on this machine or on Slurm and Kubernetes |
//! | `findings`, `positive_control` | controls, needed faults, shrinking and measurements, after the last run |
//!
//! [`CampaignOptions`] describe a campaign once: the command line fills them in, the campaign follows
//! them, and `campaign.json` keeps them with the text of the workloads ([`config::stored`]), so that
//! `--resume` and `chaos merge` work even if the workload files have changed.

mod config;
mod failure;
mod findings;
mod interrupt;
mod line_coverage;
mod positive_control;
mod prepare;
pub mod remote;
mod runs;
mod scheduler;
mod store;
mod worlds;

pub use config::changes::{Changes, Inputs};
pub use config::options::CampaignOptions;
pub use config::regressions::keep as keep_regression;
pub use config::replay_command::ReplayCommand;
#[cfg(backend)]
pub use config::test_mode;
pub use config::verifying::with_present_target;
pub use config::{machine, options, origin, shipped, workloads};
pub use failure::{Blame, Failure};
pub use interrupt::interrupt_on_signals;
pub use scheduler::conclude;
pub use store::folders;
pub use store::merge::{MergeOptions, merge};
pub use store::results::Finished;
pub use worlds::needs::WorldNeeds;
#[cfg(backend)]
pub use worlds::needs::processors;
pub use worlds::trials::TrialWorld;

use crate::platform;
use crate::record::Sink;
use crate::report::Journal;
use chaos::diagnostic::Diagnostic;
use chaos::shrink::{Interrupt, Trials};
use chaos::targets::Targets;
use chaos::world::{World, WorldKind};
use chaos_backend_coverage::{Collector, Selection};
use config::source::Source;
use config::spec::Spec;
use findings::Examiner;
use line_coverage::CoverageSink;
use remote::agent::Agent;
use remote::expiry::{Expiry, watch_lease};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use store::coverage;
use store::results::Results;
use store::sinks::{check_junit, reports};
use worlds::cached::Executions;

/// A campaign that is ready to run.
pub struct Campaign {
    spec: Spec,
    /// The journal of the interrupted campaign that this one resumes, and its open `runs.jsonl`.
    resumed: Option<(Journal, fs::File)>,
    /// If this is a shard of a Slurm or Kubernetes campaign (`--on`), the folder of the whole campaign.
    whole: Option<PathBuf>,
}

impl Campaign {
    /// Runs the campaign until it is over or interrupted. `last` is an additional report, which gets each event after the
    /// others.
    pub fn run(
        mut self,
        targets: &Targets,
        last: Option<Box<dyn Sink>>,
    ) -> Result<Finished, Failure> {
        check_junit(&self.spec.options.report)?;
        let agent = Agent::start(&self.spec.options.engine).unavailable()?;
        let paths = self.spec.options.world.machine.coverage.clone();
        let collector = paths.map(|paths| Arc::new(Collector::new(Selection(paths))));
        let world = self.open(targets, collector.clone())?;
        let interrupt = interrupt_on_signals().unavailable()?;
        if let Some(whole) = &self.whole {
            watch_lease(whole, &interrupt).unavailable()?;
        }
        let mut sinks = reports(&self.spec, self.resumed.as_ref().map(|(_, file)| file))?;
        sinks.extend(last);
        if let Some(collector) = collector.clone() {
            sinks.insert(
                0,
                Box::new(CoverageSink {
                    collector,
                    campaign: self.spec.start.out.clone(),
                    recalled: 0,
                }),
            );
        }
        let mut results = Results::new(self.spec.start.clone(), sinks);
        let (mut recalled, known) = (BTreeMap::new(), &Executions::default());
        let mut resumed = Vec::new();
        if let Some((journal, _)) = self.resumed.take() {
            for run in journal.runs().unavailable()? {
                if !run.progress.is_empty() {
                    recalled.insert(self.spec.start.turn(&run.workload, run.seed), run.clone());
                }
                results.recalled(run);
            }
            let trials = Trials { world: &*world, targets, stop: &|| interrupt.is_set() };
            resumed = findings::recall(journal, &self.spec, trials, &mut results);
        }
        match agent {
            None => {
                let budget = self.deadline()?;
                let trials = Trials { world: &*world, targets, stop: &|| interrupt.is_set() };
                if let Some(collector) = &collector {
                    line_coverage::look_for_python(&mut self.spec, trials, collector);
                }

                self.spec
                    .measure_boots(&TrialWorld::shown(&*world, &results.emitter()), &interrupt);
                runs::execute(&self.spec, trials, recalled, budget, known, &mut results);
            }
            Some(agent) => {
                if let Err(failure) =
                    remote::follow(agent, &self.spec, targets, &interrupt, &mut results)
                {
                    // The campaign can be resumed, but reports must not say that the user pressed Ctrl-C.
                    results.left();
                    results.finish();
                    return Err(failure);
                }
            }
        }
        let cached = TrialWorld::cached(&*world, known);
        let examined: &dyn World = if world.kind() == WorldKind::Exact { &cached } else { &*world };
        self.examine(examined, targets, &interrupt, &resumed, &mut results);
        if interrupt.is_set() {
            results.interrupted();
        }
        // The backend's child processes count towards the campaign's CPU time only after they have exited.
        drop(world);
        Ok(results.finish())
    }

    /// After the last run, re-executes failed runs to rule out errors of the test, to find the faults that each failure
    /// needs, to shrink it, and to measure how often it reproduces.
    fn examine(
        &self,
        world: &dyn World,
        targets: &Targets,
        interrupt: &Interrupt,
        resumed: &[findings::Interrupted],
        results: &mut Results,
    ) {
        let (spec, options) = (&self.spec, &self.spec.options.world);
        let examiner = Examiner { spec, world, options, targets, interrupt, resumed };
        let is_search = matches!(spec.source, Source::Search(_));
        if !is_search && !results.so_far().has_met_failure() {
            return;
        }
        if !interrupt.is_set() && self.whole.is_none() {
            if is_search {
                positive_control::run(
                    spec,
                    Trials { world, targets, stop: &|| interrupt.is_set() },
                    results,
                );
            }
            examiner.recall_known(results);
            examiner.find_causes(results);
            examiner.run_controls(results);
        }
        if !spec.options.no_shrink && !results.is_full() {
            examiner.shrink_findings(results);
        }
        if spec.options.keep_regressions || spec.options.state.is_some() {
            examiner.measure_findings(results);
        }
    }

    /// The end of `--budget`, after which no run starts. All shards of a Slurm or Kubernetes campaign share it.
    fn deadline(&self) -> Result<Option<Instant>, Failure> {
        let Some(mut left) = self.spec.options.budget.map(Duration::from) else { return Ok(None) };
        if let Some(shared) = self.whole.as_deref().map(Expiry::deadline) {
            shared.set_once(left).unavailable()?;
            left = shared.left().map_or(left, |shared| shared.min(left));
        }
        Ok(Instant::now().checked_add(left))
    }

    /// Opens the backend that executes the runs, creates the campaign's folder, and records both in `spec.start`.
    fn open<'t>(
        &mut self,
        targets: &'t Targets,
        coverage: Option<Arc<Collector>>,
    ) -> Result<Box<dyn World + 't>, Failure> {
        let needs = WorldNeeds {
            coverage,
            options: &self.spec.options.world,
            jobs: self.spec.options.jobs,
            run_timeout: self.spec.options.run_timeout.map(Duration::from),
            systems: self.spec.source.systems(),
            sizes: self.spec.source.sizes(),
        };
        self.spec.start.versions.extend(platform::versions(&needs, targets));
        let warnings = platform::warnings(&needs, targets);
        let chosen = !self.spec.start.out.as_os_str().is_empty();
        let (world, out) = needs.open(targets, || match chosen {
            true => Ok(self.spec.start.out.clone()),
            false => folders::create(&self.spec.options.out, &self.spec.start.workload),
        })?;
        self.spec.start.out = out;
        self.spec.start.versions.extend(world.versions());
        self.spec.start.jobs = world.jobs();
        self.spec.start.world = world.name().to_owned();
        let throttled =
            world.throttled().filter(|_| self.spec.start.runs.is_none_or(|runs| runs > 2));
        let mut diagnostics: BTreeSet<_> =
            warnings.into_iter().map(|detail| Diagnostic::ComposeDiffers { detail }).collect();
        if self.whole.is_some() {
            // A resumed shard keeps its stored diagnostics, because its finished runs may come from another machine.
            diagnostics.append(&mut self.spec.start.diagnostics);
        }
        if self.spec.options.engine.is_local() {
            diagnostics.extend(world.warning().map(|detail| Diagnostic::NoNamespaces { detail }));
            diagnostics.extend(throttled.map(|detail| Diagnostic::Throttled { detail }));
        }
        self.spec.start.diagnostics = diagnostics;
        self.spec.start.marks = coverage::marks(&self.spec.source.systems(), targets);
        Ok(world)
    }
}
