//! The platform without the backend. The simulator is the default world, and all else exits with 69.

pub use check_target as check_simulated;

use crate::campaign::options::{IsolationOption, WorldOptions};
use crate::campaign::{Failure, WorldNeeds};
use crate::output::print_error;
use anyhow::anyhow;
use chaos::plan::server::Mistake;
use chaos::plan::{TargetKind, TargetPlan};
use chaos::targets::{Subject, Targets};
use chaos::workload::Workload;
use chaos::world::World;
use serde_json::Value;
use std::path::{Path, PathBuf};

/// The keys of a target that describe a server or a test command. Each such target has at least one.
const SERVER_KEYS: [&str; 9] =
    ["run", "compose", "image", "build", "roles", "client", "test", "tests", "templates"];

pub fn needs_linux(what: &str) -> Failure {
    Failure::Unavailable(anyhow!(
        "{what} needs Linux, and this build of chaos has only the simulator.\n\
         Install chaos, with its default features, in a Linux virtual machine or container."
    ))
}

/// The known targets. [`workload_text`] and [`check_target`] reject a server before it is described.
pub fn targets(known: Vec<Subject>) -> Targets {
    Targets::new(known, |_| {
        Err(Mistake { key: "run", message: needs_linux("a server").to_string() })
    })
}

/// What `read` returns, unless it is a Compose file or describes a server. Loading it reports all other errors.
pub fn workload_text(
    file: &Path,
    read: impl FnOnce() -> Result<String, Failure>,
) -> Result<String, Failure> {
    let text = read()?;
    let keys: Value = serde_saphyr::from_str(&text).unwrap_or_default();
    // Compose files have tags and numeric keys, which this parser may reject.
    let has = |key| {
        keys.get(key).is_some() || text.lines().any(|line| line.split(':').next() == Some(key))
    };
    let what = match SERVER_KEYS.iter().find(|key| keys["target"].get(key).is_some()) {
        Some(key) => format!("a target with `{key}`"),
        None if (has("services") || has("include")) && !has("target") => {
            "a Compose project".to_owned()
        }
        None => return Ok(text),
    };
    Err(needs_linux(&format!("{}: {what}", file.display())))
}

/// Rejects a target that the simulator cannot run.
pub fn check_target(plan: &TargetPlan, targets: &Targets) -> Result<(), Failure> {
    let is_system = targets.find(&plan.name).is_some_and(|it| it.system().is_some());
    Err(match plan.kind() {
        TargetKind::Known if !is_system => return Ok(()),
        TargetKind::Known => needs_linux(&format!("the target `{}`", plan.name)),
        TargetKind::Program(_) => needs_linux("a target with `program`"),
        TargetKind::Test(_) => needs_linux("a test command"),
        TargetKind::Commands(_) | TargetKind::Containers(_) => needs_linux("a server"),
    })
}

/// Rejects the world of a saved campaign, unless it is the simulator.
pub fn check_world(world: &WorldOptions) -> Result<(), Failure> {
    if world.sim { Ok(()) } else { Err(needs_linux("a campaign of real processes")) }
}

/// Chooses the simulator, unless a workload would get exact runs on Linux.
pub fn suit(
    world: &mut WorldOptions,
    workloads: &[Workload],
    targets: &Targets,
) -> Result<(), Failure> {
    match workloads.iter().find(|own| own.preemption && !world.sim) {
        Some(own) => Err(needs_linux(&format!("{}: `preemption`", own.name))),
        None => use_simulator(world, workloads.iter().map(|own| &own.target), targets),
    }
}

/// Chooses the simulator and reports that, unless an option or a target needs real processes.
pub fn use_simulator<'a>(
    world: &mut WorldOptions,
    systems: impl IntoIterator<Item = &'a TargetPlan>,
    targets: &Targets,
) -> Result<(), Failure> {
    let options = [
        (world.exact, "`--exact`"),
        (world.isolation != IsolationOption::Auto, "`--isolation`"),
        (world.data_dir.is_some(), "`--data-dir`"),
        (!world.images.is_empty(), "`--images`"),
        (world.machine.needs_exact(), "`--coverage`, `--date`, `--cpus` or `--vary-first`"),
    ];
    if let Some((_, option)) = options.iter().find(|(is_given, _)| *is_given) {
        return Err(needs_linux(option));
    }
    systems.into_iter().try_for_each(|plan| check_target(plan, targets))?;
    if !world.sim {
        print_error(
            "using the simulator (--sim), because real processes need chaos's Linux backend",
        );
    }
    // As with `--sim` on Linux, where shards of the same campaign may run.
    (world.sim, world.machine.dates_from) = (true, None);
    Ok(())
}

pub fn open_exact(_: &WorldNeeds<'_>, _: &Targets) -> Result<Box<dyn World>, Failure> {
    Err(needs_linux("an exact run"))
}

pub fn open_processes(
    _: &WorldNeeds<'_>,
    _: &Targets,
    _: impl FnOnce() -> Result<PathBuf, Failure>,
) -> Result<(Box<dyn World>, PathBuf), Failure> {
    Err(needs_linux("a run in real time"))
}

/// Simulated targets have no images or test templates to add.
pub fn complete(_: &mut Workload, _: &WorldOptions, _: &Path) -> Result<(), Failure> {
    Ok(())
}

/// Simulated targets are no installed programs, and have no versions.
pub fn versions(_: &WorldNeeds<'_>, _: &Targets) -> Vec<String> {
    Vec::new()
}

/// Only containers cause warnings.
pub fn warnings(_: &WorldNeeds<'_>, _: &Targets) -> Vec<String> {
    Vec::new()
}

/// Simulated targets need no other program than chaos.
pub fn programs(_: &TargetPlan, _: &Targets) -> Vec<PathBuf> {
    Vec::new()
}

pub fn kernel_file() -> Option<PathBuf> {
    None
}

pub fn image_files(_: &str) -> std::io::Result<Vec<(PathBuf, PathBuf)>> {
    Err(std::io::Error::other(needs_linux("a container").to_string()))
}
