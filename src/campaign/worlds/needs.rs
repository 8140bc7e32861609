//! What a command needs from a world (the backend that executes plans), and how the two deterministic backends are opened.

use crate::campaign::config::options::{IsolationOption, WorldOptions};
use crate::campaign::failure::Failure;
use crate::platform;
use crate::report::folder::read_world;
use chaos::plan::{Plan, TargetPlan};
use chaos::targets::Targets;
use chaos::world::sim::Simulator;
use chaos::world::{World, WorldKind};
use chaos_backend_coverage::Collector;
use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// What a command needs from the backend that executes its plans.
pub struct WorldNeeds<'a> {
    pub options: &'a WorldOptions,
    pub jobs: Option<NonZeroUsize>,
    pub run_timeout: Option<Duration>,
    pub systems: Vec<&'a TargetPlan>,
    /// The numbers of nodes of the clusters that will run.
    #[cfg_attr(not(backend), expect(dead_code, reason = "only real clusters are set up by size"))]
    pub sizes: BTreeSet<u16>,
    #[cfg_attr(not(backend), expect(dead_code, reason = "only exact runs record it"))]
    pub coverage: Option<Arc<Collector>>,
}

impl WorldOptions {
    /// Selects the execution mode in which the run at `what` was saved, unless the options already select a mode.
    pub fn follow(&mut self, what: &Path) {
        let named = self.isolation != IsolationOption::Auto || self.data_dir.is_some();
        let known = read_world(what).filter(|_| !named && self.kind() == WorldKind::Processes);
        self.sim |= known == Some(WorldKind::Sim);
        self.exact |= known == Some(WorldKind::Exact);
    }
}

impl<'a> WorldNeeds<'a> {
    /// The needs of a command that executes only this plan and its variants.
    pub fn of(plan: &'a Plan, options: &'a WorldOptions, jobs: Option<NonZeroUsize>) -> Self {
        let (systems, sizes) = (vec![&plan.target], BTreeSet::from([plan.nodes]));
        WorldNeeds { options, jobs, run_timeout: None, systems, sizes, coverage: None }
    }

    /// Opens the simulator or the deterministic backend (`--exact`). None if the options select real processes.
    pub fn deterministic<'t>(
        &self,
        targets: &'t Targets,
    ) -> Result<Option<Box<dyn World + 't>>, Failure> {
        Ok(match self.options.kind() {
            WorldKind::Sim => Some(Box::new(self.simulator(targets)?)),
            WorldKind::Exact => Some(platform::open_exact(self, targets)?),
            WorldKind::Processes => None,
        })
    }

    pub fn simulator<'t>(&self, targets: &'t Targets) -> Result<Simulator<'t>, Failure> {
        self.systems.iter().try_for_each(|plan| platform::check_simulated(plan, targets))?;
        let threads = self.jobs.map_or_else(processors, NonZeroUsize::get);
        Ok(Simulator { targets, threads, run_timeout: self.run_timeout })
    }
}

pub fn processors() -> usize {
    std::thread::available_parallelism().map_or(1, NonZeroUsize::get)
}
