//! The folder in which a saved run or campaign began. The commands of a user's server name their files from there.

use crate::campaign::failure::{Blame, Failure};
use crate::output::print_error;
use crate::report::folder::{read_origin, read_plan};
use chaos::faults::Fault;
use chaos::plan::TargetPlan;
use chaos::workload::Workload;
use std::env;
use std::path::{Path, PathBuf, absolute};

/// The working directory, if a workload has commands of the user's.
pub fn here(workloads: &[Workload]) -> Option<String> {
    let is_needed = workloads
        .iter()
        .any(|workload| has_commands(&workload.target) || !workload.oracle.invariants.is_empty());
    env::current_dir().ok().filter(|_| is_needed).map(|here| here.display().to_string())
}

/// The origin of a campaign that does not record it: where the relative path `out` leads to its folder.
pub fn above(folder: &Path, out: &Path) -> Option<PathBuf> {
    let folder =
        folder.canonicalize().ok().filter(|folder| out.is_relative() && folder.ends_with(out))?;
    folder.ancestors().nth(out.components().count()).map(Path::to_owned)
}

/// Goes to the origin of a campaign whose folder is still at `out`, as seen from there. One that was moved or copied
/// may have taken its project along.
pub fn return_to(origin: &Path, out: &Path, folder: &mut PathBuf) -> Result<(), Failure> {
    let is_in_place = origin.join(out).canonicalize().ok() == folder.canonicalize().ok();
    if is_in_place && is_elsewhere(origin) { change_to(origin, &mut [folder]) } else { Ok(()) }
}

pub fn warn_if_elsewhere(origin: &Path) {
    if is_elsewhere(origin) {
        print_error(&format!(
            "warning: the campaign began in {}, but goes on with the files of this directory",
            origin.display()
        ));
    }
}

fn is_elsewhere(origin: &Path) -> bool {
    origin.is_dir() && env::current_dir().is_ok_and(|here| here != origin)
}

fn has_commands(target: &TargetPlan) -> bool {
    target.has_user_files()
}

/// Goes to the origin of a saved run, if necessary. `run` and `out` keep their meaning.
pub fn enter(run: &mut PathBuf, out: &mut PathBuf) -> Result<(), Failure> {
    let (Some(origin), Ok(plan)) = (read_origin(run), read_plan(&run.join("plan.json"))) else {
        return Ok(());
    };
    let of_faults = plan.all_faults().flat_map(|fault| match fault {
        Fault::Command(command) => command.heal.iter().chain([&command.run]).collect(),
        _ => Vec::new(),
    });
    go_to(&origin, &[&plan.target], &Vec::from_iter(of_faults), &mut [run, out])
}

/// Goes to the origin of a campaign, if its targets have commands and need it. The paths keep their meaning.
pub fn enter_for(
    origin: Option<&Path>,
    targets: &[&TargetPlan],
    paths: &mut [&mut PathBuf],
) -> Result<(), Failure> {
    let origin = origin.filter(|_| targets.iter().any(|target| has_commands(target)));
    origin.map_or(Ok(()), |origin| go_to(origin, targets, &[], paths))
}

/// The commands of a target, and its Compose files.
pub(super) fn commands(target: &TargetPlan) -> impl Iterator<Item = &String> {
    let commands = target.server().into_iter().flat_map(|server| server.commands());
    let projects = target.server().into_iter().filter_map(|server| server.compose.as_ref());
    commands
        .chain(target.program().unwrap_or_default().iter())
        .chain(projects.flat_map(|it| &it.files))
}

/// The parts of a command that may name a file.
pub(super) fn words(command: &str) -> impl Iterator<Item = &str> {
    command.split([' ', '\n', '=', ';', '"', '\''])
}

/// Goes to the origin if it has files of the targets' commands that are not here. So a project that was moved
/// or copied runs its own files.
fn go_to(
    origin: &Path,
    targets: &[&TargetPlan],
    of_faults: &[&String],
    paths: &mut [&mut PathBuf],
) -> Result<(), Failure> {
    let commands = targets.iter().flat_map(|target| commands(target));
    let words = commands.chain(of_faults.iter().copied()).flat_map(|command| words(command));
    // Commands such as `npm start` name no file.
    let words = words.chain(["package.json", "Cargo.toml", "go.mod", "pyproject.toml", "Makefile"]);
    let known: Vec<&str> = words
        .filter(|it| it.len() > 2 && !it.starts_with('/') && origin.join(it).exists())
        .collect();
    let is_here = match known[..] {
        [] => env::current_dir().is_ok_and(|here| here == origin) || !origin.is_dir(),
        _ => known.iter().all(|word| Path::new(word).exists()),
    };
    if is_here { Ok(()) } else { change_to(origin, paths) }
}

/// Changes the working directory. The paths keep their meaning.
pub fn change_to(origin: &Path, paths: &mut [&mut PathBuf]) -> Result<(), Failure> {
    for path in paths {
        **path = absolute(&**path).usage()?;
    }
    env::set_current_dir(origin).unavailable()?;
    print_error(&format!("nodes start in {}, where the run began", origin.display()));
    Ok(())
}
