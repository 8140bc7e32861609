//! Opens the world that the options name.

use super::failure::Failure;
use super::options::{IsolationOption, WorldOptions};
use super::overtime::RealTime;
use crate::platform;
use crate::report::folder::read_world;
use chaos::plan::{Dimension, Machine, Plan, TargetPlan};
use chaos::targets::Targets;
use chaos::world::sim::Simulator;
use chaos::world::{World, WorldKind};
use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// What a command needs from a world.
pub struct WorldNeeds<'a> {
    pub options: &'a WorldOptions,
    pub jobs: Option<NonZeroUsize>,
    pub run_timeout: Option<Duration>,
    pub systems: Vec<&'a TargetPlan>,
    /// The sizes of clusters.
    #[cfg_attr(not(backend), expect(dead_code, reason = "only real clusters are set up by size"))]
    pub sizes: BTreeSet<u16>,
}

impl WorldOptions {
    /// Gives the plan of an exact run the boot and the machine for its number in a campaign.
    pub fn assign_boot(&self, plan: Plan, number: u64) -> Plan {
        self.assign_shared_boot(plan, number, 1)
    }

    /// The same if at least so many runs share a boot.
    pub(super) fn assign_shared_boot(&self, plan: Plan, number: u64, sharers: u64) -> Plan {
        if !self.exact {
            return plan;
        }
        let boot = plan.boot_in_campaign(number, sharers);
        let plan = self.machine.assign(plan.with_boot(boot), number);
        if number >= sharers || self.machine.vary_first {
            return plan;
        }
        // The date belongs to the boot, which is that of the first run.
        let machine = Machine::of(&plan).without(&[Dimension::Clock]);
        plan.on(machine)
    }

    /// A saved run is repeated in its own world, unless the options name one.
    pub fn follow(&mut self, what: &Path) {
        let named = self.isolation != IsolationOption::Auto || self.data_dir.is_some();
        let known = read_world(what).filter(|_| !named && self.kind() == WorldKind::Processes);
        self.sim |= known == Some(WorldKind::Sim);
        self.exact |= known == Some(WorldKind::Exact);
    }
}

impl WorldNeeds<'_> {
    /// Opens the world, and creates the folder for results as soon as nothing speaks against it.
    /// There must be no other thread, because this process may enter namespaces.
    pub fn open<'t>(
        &self,
        targets: &'t Targets,
        folder: impl FnOnce() -> Result<PathBuf, Failure>,
    ) -> Result<(Box<dyn World + 't>, PathBuf), Failure> {
        match self.deterministic(targets)? {
            Some(world) => Ok((world, folder()?)),
            None => {
                let (world, folder) = platform::open_processes(self, targets, folder)?;
                Ok((Box::new(RealTime::new(world, targets)), folder))
            }
        }
    }

    /// Opens the simulator or the world of exact runs, if the options name one.
    pub(super) fn deterministic<'t>(
        &self,
        targets: &'t Targets,
    ) -> Result<Option<Box<dyn World + 't>>, Failure> {
        Ok(match self.options.kind() {
            WorldKind::Sim => Some(Box::new(self.simulator(targets)?)),
            WorldKind::Exact => Some(platform::open_exact(self, targets)?),
            WorldKind::Processes => None,
        })
    }

    pub(super) fn simulator<'t>(&self, targets: &'t Targets) -> Result<Simulator<'t>, Failure> {
        self.systems.iter().try_for_each(|plan| platform::check_simulated(plan, targets))?;
        let threads = self.jobs.map_or_else(processors, NonZeroUsize::get);
        Ok(Simulator { targets, threads, run_timeout: self.run_timeout })
    }
}

pub fn processors() -> usize {
    std::thread::available_parallelism().map_or(1, NonZeroUsize::get)
}
