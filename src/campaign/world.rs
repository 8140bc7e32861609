//! Opens the world that the options name.

use super::failure::{Blame, Failure};
use super::options::{IsolationOption, WorldOptions};
use crate::exact::{EXACT, Exact, Host, kernel};
use crate::process::execute::{Inside, Runner};
use crate::process::{Load, MOST_SLOTS, Processes, Throttle, enter, find_program};
use crate::report::folder::read_world;
use anyhow::{Context, anyhow};
use chaos::plan::TargetPlan;
use chaos::targets::Targets;
use chaos::workload::Workload;
use chaos::world::World;
use chaos::world::sim::{SIMULATION, Simulator};
use chaos_system::{Program, System};
use std::collections::BTreeSet;
use std::fs;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// How many clusters of the nodes that chaos hosts a processor can run at once: they mostly wait.
const HOSTED_CLUSTERS: usize = 12;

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
    /// A saved run is repeated in its own world, unless the options name one.
    pub fn follow(&mut self, what: &Path) {
        let named = self.isolation != IsolationOption::Auto || self.data_dir.is_some();
        let known = read_world(what).filter(|_| !named && !self.sim && !self.exact);
        self.sim |= known.as_deref() == Some(SIMULATION);
        self.exact |= known.as_deref() == Some(EXACT);
    }

    /// Workloads that cut the power of other software get exact runs without being asked.
    pub(super) fn suit(
        &mut self,
        workloads: &[Workload],
        targets: &Targets,
    ) -> Result<(), Failure> {
        if self.sim || self.exact || self.isolation != IsolationOption::Auto {
            return Ok(());
        }
        let cuts_power = |own: &&Workload| {
            own.fault_names().contains("power-cut") && system(&own.target, targets).is_some()
        };
        let exact: Vec<_> = workloads.iter().filter(cuts_power).collect();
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
        let (processes, folder) = self.processes(targets, None, folder)?;
        Ok((Box::new(processes), folder))
    }

    /// Opens the simulator or the world of exact runs, if the options name one.
    pub(super) fn deterministic<'t>(
        &self,
        targets: &'t Targets,
    ) -> Result<Option<Box<dyn World + 't>>, Failure> {
        Ok(match (self.options.sim, self.options.exact) {
            (true, _) => Some(Box::new(self.simulator(targets)?)),
            (false, true) => Some(Box::new(self.exact(targets)?)),
            (false, false) => None,
        })
    }

    /// Opens the world of exact runs.
    pub fn exact(&self, targets: &Targets) -> Result<Exact, Failure> {
        // What is missing is said before the first run.
        let runners = self.runners(targets)?;
        let programs: Vec<PathBuf> = runners.iter().flat_map(|(_, it)| it.programs()).collect();
        let kernel = kernel::find(None).unavailable()?;
        let host = Host::look(self.jobs.map(NonZeroUsize::get)).unavailable()?;
        Ok(Exact::new(kernel, host, &programs, self.run_timeout))
    }

    /// Opens the world of real processes inside a machine of an exact run.
    pub fn open_inside(&self, targets: &Targets, inside: Inside) -> Result<Processes, Failure> {
        Ok(self.processes(targets, Some(inside), || Ok(PathBuf::new()))?.0)
    }

    pub(super) fn simulator<'t>(&self, targets: &'t Targets) -> Result<Simulator<'t>, Failure> {
        if let Some(program) = self.systems.iter().find_map(|system| system.program.as_ref()) {
            let program = program.first().map_or("", String::as_str);
            return Err(anyhow!(
                "--sim cannot run the target's program {program}: leave --sim out"
            ))
            .usage();
        }
        if let Some(system) = self.systems.iter().find_map(|plan| system(plan, targets)) {
            let name = system.name();
            return Err(anyhow!("--sim cannot run {name}: leave --sim out")).usage();
        }
        let threads = self.jobs.map_or_else(processors, NonZeroUsize::get);
        Ok(Simulator { targets, threads, run_timeout: self.run_timeout })
    }

    fn processes(
        &self,
        targets: &Targets,
        inside: Option<Inside>,
        folder: impl FnOnce() -> Result<PathBuf, Failure>,
    ) -> Result<(Processes, PathBuf), Failure> {
        let runners = self.runners(targets)?;
        let systems: Vec<_> = runners.iter().filter_map(|(_, runner)| runner.system()).collect();
        let mut throttle = self.throttle(&systems)?;
        // Spinning takes no time in a guest.
        if self.jobs.is_none()
            && inside.is_none()
            && let Some(load) = Load::measure()
        {
            throttle = throttle.under(&load);
        }
        let data_dir = self.options.data_dir.as_deref();
        if let Some(dir) = data_dir {
            let place = || format!("--data-dir {}", dir.display());
            fs::create_dir_all(dir).with_context(place).usage()?;
        }
        let arenas = enter(self.options.isolation.into(), data_dir).unavailable()?;
        if let (Some(why), Some(system)) = (arenas.loopback(), systems.first()) {
            let name = system.name();
            return Err(anyhow!(
                "{name} needs network namespaces: {why} (`chaos doctor` shows details)"
            ))
            .unavailable();
        }
        let folder = folder()?;
        let world = Processes::new(arenas, runners, throttle, self.run_timeout, inside);
        Ok((world.unavailable()?, folder))
    }

    /// The versions of the programs under test that are installed. Exact runs ask them in a guest.
    pub fn versions(&self, targets: &Targets) -> Vec<String> {
        if !self.options.exact {
            let version = |plan: &&TargetPlan| runner(plan, targets).ok()?.version();
            return self.systems.iter().filter_map(version).collect();
        }
        // Opening the world reports this error.
        let Ok(exact) = self.exact(targets) else { return Vec::new() };
        let mut plans = self.systems.clone();
        plans.retain(|plan| system(plan, targets).is_some_and(|it| it.version().is_some()));
        plans.dedup_by_key(|plan| (&plan.name, &plan.server));
        plans.into_iter().filter_map(|plan| exact.version(plan)).collect()
    }

    fn runners(&self, targets: &Targets) -> Result<Vec<(TargetPlan, Runner)>, Failure> {
        self.systems.iter().map(|plan| Ok(((*plan).clone(), runner(plan, targets)?))).collect()
    }

    /// Rejects `--jobs` above the number of places for clusters.
    fn throttle(&self, systems: &[&dyn System]) -> Result<Throttle, Failure> {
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
                let few = systems.iter().map(|system| system.clusters_per_processor()).min();
                Ok(Throttle::adaptive(processors() * few.unwrap_or(HOSTED_CLUSTERS), places))
            }
        }
    }
}

fn processors() -> usize {
    std::thread::available_parallelism().map_or(1, NonZeroUsize::get)
}

fn system(plan: &TargetPlan, targets: &Targets) -> Option<Arc<dyn System>> {
    targets.of(plan).ok()?.system()
}

/// How the nodes of a target are run: by its own programs, by the program that the workload names, or
/// by this one.
fn runner(plan: &TargetPlan, targets: &Targets) -> Result<Runner, Failure> {
    if let Some(system) = system(plan, targets) {
        let programs = system.programs().into_iter().map(installed);
        return Ok(Runner::System { system, programs: programs.collect::<Result<_, _>>()? });
    }
    let Some(words) = &plan.program else {
        let path = std::env::current_exe().context("the path of chaos itself").unavailable()?;
        return Ok(Runner::Host { path, args: Vec::new() });
    };
    let empty = || anyhow!("the target's program is empty");
    let (word, args) = words.split_first().ok_or_else(empty).usage()?;
    let path =
        find_program(word).with_context(|| format!("the target's program {word}")).usage()?;
    Ok(Runner::Host { path, args: args.to_vec() })
}

/// The path of a program, or how to install it.
fn installed(program: Program) -> Result<(String, PathBuf), Failure> {
    let Program { name, package, folders } = program;
    let elsewhere = folders.iter().map(|folder| folder.join(&name)).find(|path| path.is_file());
    let Some(path) = find_program(&name).ok().or(elsewhere) else {
        let install =
            package.map(|package| format!(": install it, on Debian by `apt install {package}`"));
        let install = install.unwrap_or_default();
        return Err(anyhow!("the program `{name}` was not found{install}")).unavailable();
    };
    Ok((name, path))
}
