//! The *origin*: the working directory in which a saved run or campaign began. The user's commands are relative to it.

use crate::campaign::failure::{Blame, Failure};
use crate::output::print_error;
use crate::report::folder::{read_origin, read_plan};
use chaos::faults::Fault;
use chaos::plan::TargetPlan;
use chaos::workload::Workload;
use std::env;
use std::path::{Path, PathBuf, absolute};

/// The working directory, if a workload runs commands that the user wrote, which may have relative paths.
pub fn here(workloads: &[Workload]) -> Option<String> {
    let is_needed = workloads.iter().any(|workload| {
        has_commands(&workload.target)
            || !workload.oracle.invariants.is_empty()
            || chaos::plan::is_model_program(&workload.oracle.model)
    });
    env::current_dir().ok().filter(|_| is_needed).map(|here| here.display().to_string())
}

/// Infers a campaign's original working directory: the one from which the relative path `out` leads to `folder`.
pub fn above(folder: &Path, out: &Path) -> Option<PathBuf> {
    let folder =
        folder.canonicalize().ok().filter(|folder| out.is_relative() && folder.ends_with(out))?;
    folder.ancestors().nth(out.components().count()).map(Path::to_owned)
}

/// Changes to `origin`, the directory where a campaign began, if its `folder` is still at `origin/out`. A campaign that
/// was moved or copied may have been moved with its project, whose files it should then use.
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

/// Changes to the directory where a saved run began, if its commands need that. `run` and `out` then become absolute.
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

/// Changes to the directory where a campaign began, if its targets' commands need that. `paths` then become absolute.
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
        .chain(&target.scenario)
        .chain(projects.flat_map(|it| &it.files))
}

/// The parts of a command that may name a file.
pub(super) fn words(command: &str) -> impl Iterator<Item = &str> {
    command.split([' ', '\n', '=', ';', '"', '\''])
}

/// Changes to `origin`, the directory where a run began, if the commands name files that exist there but not in the
/// working directory. So a project that was moved or copied runs its own files.
fn go_to(
    origin: &Path,
    targets: &[&TargetPlan],
    of_faults: &[&String],
    paths: &mut [&mut PathBuf],
) -> Result<(), Failure> {
    let commands = targets.iter().flat_map(|target| commands(target));
    let words = commands.chain(of_faults.iter().copied()).flat_map(|command| words(command));
    // Commands such as `npm start` name no file, so the project's manifest is looked for too.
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

/// Changes the working directory, after making `paths` absolute so that they still name the same files.
pub fn change_to(origin: &Path, paths: &mut [&mut PathBuf]) -> Result<(), Failure> {
    for path in paths {
        **path = absolute(&**path).usage()?;
    }
    env::set_current_dir(origin).unavailable()?;
    print_error(&format!("nodes start in {}, where the run began", origin.display()));
    Ok(())
}
