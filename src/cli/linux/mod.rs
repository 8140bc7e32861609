//! The subcommands that need the backend, and what it adds to `replay` and `shrink`.

mod cache;
mod doctor;
mod kernel;
mod node;
mod pack;
mod replay;
mod saved_build;
mod shell;
mod test;
mod verify;
mod why;

use super::args::Command;
use super::exit::{ExitCode, Failure};
use super::say::complain;
use super::{init, mutants, shrink};
use crate::campaign::{origin, test_mode};
use crate::platform::{container, containers, exact};
use chaos::targets::Targets;
use std::process;

/// Runs the command if this process is a part of a cluster. There a panic is a bug of the system under test.
pub(super) fn in_cluster(
    command: &Command,
    targets: &Targets,
    is_builtin: bool,
) -> Option<process::ExitCode> {
    Some(match command {
        Command::Node(args) => node::node(args, targets),
        Command::ForkServer if is_builtin => node::serve_forks(targets),
        Command::ForkServer => ExitCode::Usage.into(),
        Command::Maelstrom { command } => node::maelstrom(command),
        Command::Container { state, command } => container::runtime::main(state, command),
        Command::Inside if process::id() == 1 => {
            exact::guest::main(targets);
            process::ExitCode::FAILURE
        }
        Command::Inside => {
            complain(
                "`chaos inside` is the first process of a machine that `chaos run --exact` starts",
            );
            ExitCode::Usage.into()
        }
        _ => return None,
    })
}

pub(super) fn command(command: Command, targets: &Targets) -> Result<ExitCode, Failure> {
    match command {
        Command::Replay(mut args) => {
            super::replay::choose_folder(&mut args)?;
            let named = args.what.clone();
            pack::unpack_for(&mut args)?;
            args.world.follow(&args.what);
            test_mode::choose_for_file(&mut args.world, &args.what, targets);
            saved_build::hand_over(&args, &named, targets)?;
            origin::enter(&mut args.what, &mut args.out)?;
            replay::replay(args, targets)
        }
        Command::Shrink(mut args) => {
            args.world.follow(&args.what);
            test_mode::choose_for_file(&mut args.world, &args.what, targets);
            origin::enter(&mut args.what, &mut args.out)?;
            replay::restore_environment(&args.what, &args.world);
            let mut plan = shrink::plan(&args, targets)?;
            containers::pin(&mut plan.target, &args.world, &args.out)?;
            shrink::shrink(&plan, &args, targets)
        }
        Command::Mutants(args) => mutants::mutants(&args, targets),
        Command::Init(args) => init::init(&args, targets),
        Command::Describe { file } => init::describe(&file),
        Command::Test(args) => test::test(*args, targets),
        Command::Capture(args) => test::capture(args),
        Command::Why(args) => why::why(args, targets),
        Command::Pack(args) => pack::pack(&args),
        Command::Cache(args) => cache::cache(&args),
        Command::Doctor => doctor::doctor(),
        Command::Kernel(args) => kernel::kernel(&args),
        other => unreachable!("`main` handles {other:?}"),
    }
}
