//! Opens the world that the options name.

use super::containers;
use super::failure::{Blame, Failure};
use super::options::WorldOptions;
use crate::container::{Manifest, beyond_reach};
use crate::exact::{Exact, Host, kernel};
use crate::process::launcher::{Habits, LaunchError, launcher, storage, unsimulated};
use crate::process::{
    Isolation, Launchers, Load, MOST_SLOTS, Processes, Throttle, enter, enter_with_ids,
};
use crate::report::folder::read_world;
use anyhow::{Context, anyhow};

use chaos::plan::{Plan, TargetPlan};
use chaos::targets::Targets;
use chaos::workload::Workload;
use chaos::world::sim::Simulator;
use chaos::world::{Storage, World, WorldKind};
use std::collections::BTreeSet;
use std::fs;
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
    pub sizes: BTreeSet<u16>,
}

impl WorldOptions {
    /// Gives the plan of an exact run the boot and the machine for its number in a campaign.
    pub fn assign_boot(&self, plan: Plan, number: u64) -> Plan {
        let boot = plan.boot_in_campaign(number);
        if self.exact { self.machine.assign(plan.with_boot(boot), number) } else { plan }
    }

    /// A saved run is repeated in its own world, unless the options name one.
    pub fn follow(&mut self, what: &Path) {
        let named = self.isolation != Isolation::Auto || self.data_dir.is_some();
        let known = read_world(what).filter(|_| !named && self.kind() == WorldKind::Processes);
        self.sim |= known == Some(WorldKind::Sim);
        self.exact |= known == Some(WorldKind::Exact);
    }

    /// Chooses exact runs for workloads that need them.
    pub(super) fn suit(
        &mut self,
        workloads: &[Workload],
        targets: &Targets,
    ) -> Result<(), Failure> {
        self.suit_kernel(workloads, targets)?;
        if workloads.iter().any(|own| own.target.has_containers()) {
            containers::suit_ids(self);
        }
        if !self.exact && self.machine.needs_exact() {
            return Err(anyhow!("--date, --cpus and --vary-first need exact runs")).usage();
        }
        let has_user_files = workloads.iter().any(|own| own.target.has_user_files());
        self.machine.dates_from = self.exact.then(|| self.machine.first_date(has_user_files));
        Ok(())
    }

    /// Workloads with preemption, or with power cuts or read errors for other software, get exact runs without being asked.
    fn suit_kernel(&mut self, workloads: &[Workload], targets: &Targets) -> Result<(), Failure> {
        if self.kind() != WorldKind::Processes || self.isolation != Isolation::Auto {
            return Ok(());
        }
        let needs_exact = |own: &&Workload| {
            own.preemption
                || (own.needs_exact() && storage(&own.target, targets) == Storage::Kernel)
        };
        let exact: Vec<_> = workloads.iter().filter(needs_exact).collect();
        match exact[..] {
            [] => Ok(()),
            [first, ..] if exact.len() < workloads.len() => {
                let name = &first.name;
                Err(anyhow!("{name} needs exact runs: add --exact, or run it by itself")).usage()
            }
            _ => {
                self.exact = true;
                Ok(())
            }
        }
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
        if let Some(world) = self.deterministic(targets)? {
            return Ok((world, folder()?));
        }
        let (processes, folder) = self.processes(targets, folder)?;
        Ok((Box::new(processes), folder))
    }

    /// Opens the simulator or the world of exact runs, if the options name one.
    pub(super) fn deterministic<'t>(
        &self,
        targets: &'t Targets,
    ) -> Result<Option<Box<dyn World + 't>>, Failure> {
        Ok(match self.options.kind() {
            WorldKind::Sim => Some(Box::new(self.simulator(targets)?)),
            WorldKind::Exact => Some(Box::new(self.exact(targets)?)),
            WorldKind::Processes => None,
        })
    }

    /// Opens the world of exact runs.
    pub fn exact(&self, targets: &Targets) -> Result<Exact, Failure> {
        // What is missing is said before the first run.
        let launchers = self.launchers(targets)?;
        let programs: Vec<PathBuf> =
            launchers.iter().flat_map(|(_, it)| it.software().programs()).collect();
        let kernel = kernel::find(None).unavailable()?;
        let host = Host::look(self.jobs.map(NonZeroUsize::get)).usage()?;
        let exact = Exact::new(kernel, host, &programs, self.run_timeout);
        exact.with_images(&self.systems).context("cannot prepare the images").unavailable()
    }

    pub(super) fn simulator<'t>(&self, targets: &'t Targets) -> Result<Simulator<'t>, Failure> {
        if let Some(what) = self.systems.iter().find_map(|plan| unsimulated(plan, targets)) {
            return Err(anyhow!("--sim cannot run {what}: leave --sim out")).usage();
        }
        let threads = self.jobs.map_or_else(processors, NonZeroUsize::get);
        Ok(Simulator { targets, threads, run_timeout: self.run_timeout })
    }

    fn processes(
        &self,
        targets: &Targets,
        folder: impl FnOnce() -> Result<PathBuf, Failure>,
    ) -> Result<(Processes, PathBuf), Failure> {
        let launchers = self.launchers(targets)?;
        let software = || launchers.iter().map(|(_, launcher)| launcher.software());
        let habits: Vec<Habits> = software().map(|it| it.habits()).collect();
        let mut throttle = self.throttle(&habits)?;
        if self.jobs.is_none()
            && let Some(load) = Load::measure()
        {
            throttle = throttle.under(&load);
        }
        let data_dir = self.options.data_dir.as_deref();
        if let Some(dir) = data_dir {
            let place = || format!("--data-dir {}", dir.display());
            fs::create_dir_all(dir).with_context(place).usage()?;
        }
        let has_containers = self.systems.iter().any(|plan| plan.has_containers());
        let enter = if has_containers { enter_with_ids } else { enter };
        let arenas = enter(self.options.isolation, data_dir).unavailable()?.with_fork_server();
        if let (Some(why), Some(name)) =
            (arenas.loopback(), software().find_map(|it| it.needs_namespaces()))
        {
            return Err(anyhow!(
                "{name} needs network namespaces: {why} (`chaos doctor` shows details)"
            ))
            .unavailable();
        }
        for (_, launcher) in &launchers {
            launcher.install().context("cannot unpack the images").unavailable()?;
        }
        let folder = folder()?;
        let world = Processes::new(arenas, launchers, throttle, self.run_timeout);
        Ok((world.unavailable()?, folder))
    }

    /// The versions of the programs under test that are installed. Exact runs ask them in a guest.
    pub fn versions(&self, targets: &Targets) -> Vec<String> {
        let manifests = self.manifests(targets);
        let images = manifests.iter().flat_map(|it| it.containers.values()).map(|it| &it.image);
        let images = images.map(|(name, id)| format!("{name} (image {})", id.short()));
        images.chain(self.printed_versions(targets)).collect()
    }

    /// What chaos does differently from what the targets' files say.
    pub fn warnings(&self, targets: &Targets) -> Vec<String> {
        let is_real_time = self.options.kind() == WorldKind::Processes;
        let of = |manifest: Manifest| {
            let limits = if is_real_time { beyond_reach(&manifest) } else { Vec::new() };
            manifest.warnings.into_iter().chain(limits)
        };
        self.manifests(targets).into_iter().flat_map(of).collect()
    }

    fn manifests(&self, targets: &Targets) -> Vec<Manifest> {
        let contained = self.systems.iter().filter(|plan| plan.has_containers());
        contained.filter_map(|plan| launcher(plan, targets).ok()?.manifest().cloned()).collect()
    }

    fn printed_versions(&self, targets: &Targets) -> Vec<String> {
        if self.options.kind() != WorldKind::Exact {
            let version = |plan: &&TargetPlan| launcher(plan, targets).ok()?.software().version();
            return self.systems.iter().filter_map(version).collect();
        }
        // Opening the world reports this error.
        let Ok(exact) = self.exact(targets) else { return Vec::new() };
        let mut plans = self.systems.clone();
        plans.retain(|plan| launcher(plan, targets).is_ok_and(|it| it.software().has_version()));
        plans.dedup_by_key(|plan| (&plan.name, &plan.server));
        plans.into_iter().filter_map(|plan| exact.version(plan)).collect()
    }

    fn launchers(&self, targets: &Targets) -> Result<Launchers, Failure> {
        let open = |plan: &&TargetPlan| match launcher(plan, targets) {
            Ok(launcher) => Ok(((*plan).clone(), launcher)),
            Err(error @ LaunchError::Missing(_)) => Err(error).unavailable(),
            Err(error) => Err(error).usage(),
        };
        self.systems.iter().map(open).collect()
    }

    /// Rejects `--jobs` above the number of places for clusters.
    fn throttle(&self, habits: &[Habits]) -> Result<Throttle, Failure> {
        // Each size of cluster has places of its own. Shrinking tries smaller clusters.
        let largest = self.sizes.last().copied().unwrap_or(1);
        let sizes: BTreeSet<u16> =
            self.sizes.iter().copied().chain((1..largest).step_by(2)).collect();
        let places = MOST_SLOTS / sizes.len();
        match self.jobs.map(NonZeroUsize::get) {
            Some(jobs) if jobs > places => {
                Err(anyhow!("--jobs {jobs}: at most {places} clusters can run at once")).usage()
            }
            Some(jobs) => Ok(Throttle::fixed(jobs)),
            None => {
                let per_cpu = habits.iter().map(|it| it.clusters_per_cpu).min().unwrap_or(1);
                let throttle = Throttle::adaptive(processors() * per_cpu, places);
                let is_light = habits.iter().all(|it| it.is_light);
                Ok(if is_light { throttle.light(places) } else { throttle })
            }
        }
    }
}

fn processors() -> usize {
    std::thread::available_parallelism().map_or(1, NonZeroUsize::get)
}
