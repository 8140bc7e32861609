//! The subcommands whose work depends on the backend, in a build without it.

use super::args::{Command, ReplayArgs};
use super::exit::{ExitCode, Failure};
use super::{mutants, replay, shrink};
use crate::campaign::options::WorldOptions;
use crate::campaign::{Inputs, origin};
use crate::platform::{needs_linux, use_simulator};
use crate::report::folder::read_world;
use chaos::targets::Targets;
use chaos::world::WorldKind;
use std::env;
use std::path::Path;

pub(super) fn command(command: Command, targets: &Targets) -> Result<ExitCode, Failure> {
    match command {
        Command::Replay(mut args) => {
            if let Some(what) = linux_only(&args) {
                return Err(needs_linux(what));
            }
            replay::choose_folder(&mut args)?;
            follow(&mut args.world, &args.what)?;
            origin::enter(&mut args.what, &mut args.out)?;
            let plan = replay::plan(&args, targets)?;
            use_simulator(&mut args.world, [&plan.target], targets)?;
            let finished = match replay::finding(&args, &plan, &Inputs::default(), targets)? {
                Some(finding) => replay::verify(plan, finding, args, targets)?,
                None => replay::repeat(plan, args, None, targets)?,
            };
            Ok(ExitCode::of(&finished))
        }
        Command::Shrink(mut args) => {
            follow(&mut args.world, &args.what)?;
            origin::enter(&mut args.what, &mut args.out)?;
            let plan = shrink::plan(&args, targets)?;
            use_simulator(&mut args.world, [&plan.target], targets)?;
            shrink::shrink(&plan, &args, targets)
        }
        Command::Mutants(mut args) => {
            use_simulator(&mut args.world, [], targets)?;
            mutants::mutants(&args, targets)
        }
        _ => {
            // No option can precede the subcommand.
            let name = env::args_os().nth(1).unwrap_or_default();
            Err(needs_linux(&format!("`chaos {}`", name.display())))
        }
    }
}

fn linux_only(args: &ReplayArgs) -> Option<&'static str> {
    let is_pack = args.what.extension().is_some_and(|it| it == "chaospack") && !args.what.is_dir();
    let asked = [
        (is_pack, "a pack"),
        (args.until.is_some(), "`--until`"),
        (args.rebuild, "`--rebuild`"),
        (args.build_command.is_some(), "`--build-command`"),
        (!args.env.is_empty(), "`--env`"),
    ];
    asked.into_iter().find_map(|(is_asked, what)| is_asked.then_some(what))
}

/// A saved run of real processes moves to the simulator only with `--sim`, because it is another run there.
fn follow(world: &mut WorldOptions, run: &Path) -> Result<(), Failure> {
    world.follow(run);
    match read_world(run) {
        Some(WorldKind::Processes | WorldKind::Exact) if !world.sim => {
            Err(needs_linux("a saved run of real processes"))
        }
        _ => Ok(()),
    }
}
