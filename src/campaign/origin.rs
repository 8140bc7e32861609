//! The folder in which a saved run began. The commands of a user's server name their files from there.

use super::failure::{Blame, Failure};
use crate::output::print_error;
use crate::report::folder::{read_origin, read_plan};
use std::env;
use std::path::{Path, PathBuf, absolute};

/// Goes to that folder if it has files of the run's commands that are not here. So a project that was moved
/// or copied runs its own files. `run` and `out` keep their meaning.
pub fn enter(run: &mut PathBuf, out: &mut PathBuf) -> Result<(), Failure> {
    let (Some(origin), Ok(plan)) = (read_origin(run), read_plan(&run.join("plan.json"))) else {
        return Ok(());
    };
    let commands = plan.target.server.iter().flat_map(|server| server.commands());
    let commands = commands.chain(plan.target.program.iter().flatten());
    let words = commands.flat_map(|command| command.split([' ', '\n', '=', ';', '"', '\'']));
    // Commands such as `npm start` name no file.
    let words = words.chain(["package.json", "Cargo.toml", "go.mod", "pyproject.toml", "Makefile"]);
    let known: Vec<&str> = words
        .filter(|it| it.len() > 2 && !it.starts_with('/') && origin.join(it).exists())
        .collect();
    let is_here = match known[..] {
        [] => env::current_dir().is_ok_and(|here| here == origin) || !origin.is_dir(),
        _ => known.iter().all(|word| Path::new(word).exists()),
    };
    if !is_here {
        (*run, *out) = (absolute(&*run).usage()?, absolute(&*out).usage()?);
        env::set_current_dir(&origin).unavailable()?;
        print_error(&format!("nodes start in {}, where the run began", origin.display()));
    }
    Ok(())
}
