//! Chooses and opens the worlds of real processes and of exact runs.

use super::container::{Manifest, beyond_reach};
use super::containers;
use super::exact::{Exact, Host};
use super::process::launcher::{Habits, LaunchError, Launcher, launcher, storage, unsimulated};
use super::process::{
    Arenas, Isolation, Launchers, Load, MOST_SLOTS, Processes, Throttle, Visible, enter,
    enter_with_ids,
};
use crate::campaign::options::{IsolationOption, WorldOptions};
use crate::campaign::{Blame, Failure, WorldNeeds, processors};
use crate::server::env_files;
use crate::targets::builtin;
use anyhow::{Context, anyhow};
use chaos::plan::TargetPlan;
use chaos::targets::Targets;
use chaos::workload::Workload;
use chaos::world::{Storage, World, WorldKind};
use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::{env, fs};

/// Chooses exact runs for workloads that need them.
pub fn suit(
    world: &mut WorldOptions,
    workloads: &[Workload],
    targets: &Targets,
) -> Result<(), Failure> {
    suit_kernel(world, workloads, targets)?;
    if workloads.iter().any(|own| own.target.has_containers()) {
        containers::suit_ids(world);
    }
    if !world.exact && world.machine.needs_exact() {
        return Err(anyhow!(
            "--coverage, --date, --cpus and --vary-first need exact runs: add --exact, or leave out --real-time"
        ))
        .usage();
    }
    let has_user_files = workloads.iter().any(|own| own.target.has_user_files());
    world.machine.dates_from = world.exact.then(|| world.machine.first_date(has_user_files));
    Ok(())
}

/// Workloads with preemption, or with power cuts or read errors for other software, get exact runs without being asked.
fn suit_kernel(
    world: &mut WorldOptions,
    workloads: &[Workload],
    targets: &Targets,
) -> Result<(), Failure> {
    if world.kind() != WorldKind::Processes || world.isolation != IsolationOption::Auto {
        return Ok(());
    }
    let needs_exact = |own: &&Workload| {
        own.preemption || (own.needs_exact() && storage(&own.target, targets) == Storage::Kernel)
    };
    let exact: Vec<_> = workloads.iter().filter(needs_exact).collect();
    match exact[..] {
        [] => Ok(()),
        [first, ..] if exact.len() < workloads.len() => {
            let name = &first.name;
            Err(anyhow!("{name} needs exact runs: add --exact, or run it by itself")).usage()
        }
        _ => {
            world.exact = true;
            Ok(())
        }
    }
}

/// Accepts every world.
pub fn check_world(_: &WorldOptions) -> Result<(), Failure> {
    Ok(())
}

/// Rejects a target that the simulator cannot run.
pub fn check_simulated(plan: &TargetPlan, targets: &Targets) -> Result<(), Failure> {
    match unsimulated(plan, targets) {
        Some(what) => Err(anyhow!("--sim cannot run {what}: leave --sim out")).usage(),
        None => Ok(()),
    }
}

pub fn open_exact(needs: &WorldNeeds<'_>, targets: &Targets) -> Result<Box<dyn World>, Failure> {
    Ok(Box::new(needs.exact(targets)?))
}

/// See [`WorldNeeds::open`].
pub fn open_processes(
    needs: &WorldNeeds<'_>,
    targets: &Targets,
    folder: impl FnOnce() -> Result<PathBuf, Failure>,
) -> Result<(Box<dyn World>, PathBuf), Failure> {
    let (processes, folder) = needs.processes(targets, folder)?;
    Ok((Box::new(processes), folder))
}

/// Whether its processes could change the host. Containers have copies of their mounts, and the built-in protocols only
/// write to their disks.
fn needs_view(target: &TargetPlan, launcher: &dyn Launcher) -> bool {
    let is_built_in = !target.has_user_files()
        && launcher.software().needs_namespaces().is_none()
        && builtin().find(&target.name).is_some();
    !is_built_in && !target.is_self_contained()
}

fn protect_host(arenas: &Arenas, launchers: &Launchers) -> Result<(), Failure> {
    if !launchers.iter().any(|(target, launcher)| needs_view(target, &**launcher)) {
        return Ok(());
    }
    let programs = launchers.iter().flat_map(|(_, launcher)| launcher.software().programs());
    let programs: Vec<_> = programs.chain(env::current_exe()).collect();
    let mut visible = Visible::new(&programs, &env::var_os("PATH").unwrap_or_default());
    for (target, _) in launchers {
        visible.add_named(target);
    }
    let refused = |why| {
        anyhow!(
            "runs cannot get a private view of your files, so they could change them: {why}. \
             Use exact runs (`chaos kernel`, then `--exact`), or work in a copy and add `--write-through`"
        )
    };
    arenas.protect_host(visible).map_err(refused).unavailable()
}

/// The images under test, and for exact runs the versions that programs print in a guest. In real time, [`World::versions`] has those.
pub fn versions(needs: &WorldNeeds<'_>, targets: &Targets) -> Vec<String> {
    let manifests = needs.manifests(targets);
    let images = manifests.iter().flat_map(|it| it.all_versions()).map(|it| &it.image);
    let images = images.map(|(name, id)| format!("{name} (image {})", id.short()));
    images.chain(needs.printed_versions(targets)).collect()
}

/// The installed programs that chaos starts for a target.
pub fn programs(plan: &TargetPlan, targets: &Targets) -> Vec<PathBuf> {
    launcher(plan, targets).map_or_default(|launcher| launcher.software().programs())
}

/// The kernel of exact runs, if this machine has one.
pub fn kernel_file() -> Option<PathBuf> {
    super::exact::kernel::find(None).ok().map(|kernel| kernel.path)
}

/// What chaos does differently from what the targets' files say.
pub fn warnings(needs: &WorldNeeds<'_>, targets: &Targets) -> Vec<String> {
    let is_real_time = needs.options.kind() == WorldKind::Processes;
    let of = |manifest: Manifest| {
        let limits = if is_real_time { beyond_reach(&manifest) } else { Vec::new() };
        manifest.warnings.into_iter().chain(limits)
    };
    needs.manifests(targets).into_iter().flat_map(of).collect()
}

impl WorldNeeds<'_> {
    /// Opens the world of exact runs.
    pub fn exact(&self, targets: &Targets) -> Result<Exact, Failure> {
        // What is missing is said before the first run.
        let launchers = self.launchers(targets)?;
        let programs: Vec<PathBuf> =
            launchers.iter().flat_map(|(_, it)| it.software().programs()).collect();
        let kernel = super::kernel::find_or_offer().unavailable()?;
        let host = Host::look(self.jobs.map(NonZeroUsize::get)).usage()?;
        let mut exact = Exact::new(kernel, host, &programs, self.run_timeout);
        exact.coverage.clone_from(&self.coverage);
        exact.secrets = env_files::secrets(&self.systems);
        let exact =
            exact.with_images(&self.systems).context("cannot prepare the images").unavailable()?;
        exact.check_host(&self.systems).unavailable()?;
        Ok(exact)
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
        let isolation = match self.options.isolation {
            IsolationOption::Auto => Isolation::Auto,
            IsolationOption::Namespaces => Isolation::Namespaces,
            IsolationOption::Loopback => Isolation::Loopback,
        };
        let arenas = enter(isolation, data_dir).unavailable()?.with_fork_server();
        if let (Some(why), Some(name)) =
            (arenas.loopback(), software().find_map(|it| it.needs_namespaces()))
        {
            return Err(anyhow!(
                "{name} needs network namespaces: {why} (`chaos doctor` shows details)"
            ))
            .unavailable();
        }
        if !self.options.write_through && arenas.loopback().is_none() {
            protect_host(&arenas, &launchers)?;
        }
        for (_, launcher) in &launchers {
            launcher.install().context("cannot unpack the images").unavailable()?;
        }
        let folder = folder()?;
        let mut world =
            Processes::new(arenas, launchers, throttle, self.run_timeout).unavailable()?;
        world.secrets = env_files::secrets(&self.systems);
        Ok((world, folder))
    }

    fn manifests(&self, targets: &Targets) -> Vec<Manifest> {
        let contained = self.systems.iter().filter(|plan| plan.has_containers());
        contained.filter_map(|plan| launcher(plan, targets).ok()?.manifest().cloned()).collect()
    }

    fn printed_versions(&self, targets: &Targets) -> Vec<String> {
        if self.options.kind() != WorldKind::Exact {
            return Vec::new();
        }
        // Opening the world reports this error.
        let Ok(exact) = self.exact(targets) else { return Vec::new() };
        let mut plans = self.systems.clone();
        plans.retain(|plan| launcher(plan, targets).is_ok_and(|it| it.software().has_version()));
        plans.dedup_by_key(|plan| (&plan.name, plan.server()));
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
