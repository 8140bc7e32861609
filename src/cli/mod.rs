//! The command line. Each subcommand has a file, which parses, calls the module that does the work, and
//! returns an [`ExitCode`].

mod args;
mod cache;
mod check;
mod doctor;
mod exit;
mod export;
mod init;
mod kernel;
mod list;
mod logs;
mod manual;
mod merge;
mod mutants;
mod node;
mod open;
mod pack;
mod pager;
mod replay;
mod run;
mod saved_build;
mod say;
mod serve;
mod shell;
mod shrink;
mod test;
mod why;

pub use exit::ExitCode;
use exit::Failure;
use say::complain;

use crate::campaign::origin;
use crate::targets::builtin;
use args::{Cli, Command};
use chaos::targets::Targets;
use clap::Parser;
use clap::error::ErrorKind;
use std::panic::AssertUnwindSafe;
use std::process;

/// Runs the program with additional targets:
///
/// ```no_run
/// fn main() -> std::process::ExitCode {
///     chaos_cli::main(&[])
/// }
/// ```
pub fn main(more: &[&'static dyn chaos_node::Target]) -> process::ExitCode {
    let targets = builtin().with(more);
    let cli = match Cli::try_parse() {
        Ok(cli) => cli,
        Err(error) => return usage(&error),
    };
    // In a node's process, a panic is a bug of the system under test.
    if let Command::Node(args) = cli.command {
        return node::node(&args, &targets);
    }
    if matches!(cli.command, Command::ForkServer) {
        return if more.is_empty() { node::serve_forks(&targets) } else { ExitCode::Usage.into() };
    }
    if let Command::Maelstrom { command } = &cli.command {
        return node::maelstrom(command);
    }
    if let Command::Container { state, command } = &cli.command {
        crate::container::runtime::main(state, command);
    }
    if matches!(cli.command, Command::Inside) {
        if process::id() != 1 {
            complain(
                "`chaos inside` is the first process of a machine that `chaos run --exact` starts",
            );
            return ExitCode::Usage.into();
        }
        crate::exact::guest::main(&targets);
        return process::ExitCode::FAILURE;
    }
    // No state of the command is used after a panic.
    let work = AssertUnwindSafe(|| command(cli.command, &targets));
    let result = std::panic::catch_unwind(work);
    match result {
        Ok(Ok(code)) => code.into(),
        Ok(Err(failure)) => {
            complain(&format!("error: {failure:#}"));
            ExitCode::from(&failure).into()
        }
        Err(_) => {
            complain("this is a bug in chaos, not in the system under test: please report it");
            ExitCode::Bug.into()
        }
    }
}

fn usage(error: &clap::Error) -> process::ExitCode {
    // The output may be closed.
    let _ = error.print();
    match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => ExitCode::Valid.into(),
        _ => ExitCode::Usage.into(),
    }
}

fn command(command: Command, targets: &Targets) -> Result<ExitCode, Failure> {
    match command {
        Command::Init(args) => init::init(&args, targets),
        Command::Describe { file } => init::describe(&file),
        Command::Run(args) => run::run(&args, targets),
        Command::Test(args) => test::test(*args, targets),
        Command::Capture(args) => test::capture(args),
        Command::Merge(args) => merge::merge(&args),
        Command::Replay(mut args) => {
            let named = args.what.clone();
            pack::unpack_for(&mut args)?;
            args.world.follow(&args.what);
            saved_build::hand_over(&args, &named, targets)?;
            origin::enter(&mut args.what, &mut args.out)?;
            replay::replay(args, targets)
        }
        Command::Shrink(mut args) => {
            args.world.follow(&args.what);
            origin::enter(&mut args.what, &mut args.out)?;
            shrink::shrink(&args, targets)
        }
        Command::Why(args) => why::why(args, targets),
        Command::Pack(args) => pack::pack(&args),
        Command::Cache(args) => cache::cache(&args),
        Command::Mutants(args) => mutants::mutants(&args, targets),
        Command::Check(args) => check::check(&args),
        Command::Open(args) => open::open(&args),
        Command::Serve(args) => serve::serve(&args),
        Command::Logs(args) => logs::logs(&args),
        Command::Export(args) => export::export(&args),
        Command::List => list::list(targets),
        Command::Doctor => doctor::doctor(),
        Command::Kernel(args) => kernel::kernel(&args),
        Command::Schema(args) => manual::schema(&args),
        Command::Completions(args) => manual::completions(&args),
        Command::Man => manual::man(),
        Command::Shard(args) => run::shard(&args, targets),
        Command::Pod(args) => run::pod(&args, targets),
        Command::Node(_)
        | Command::ForkServer
        | Command::Maelstrom { .. }
        | Command::Container { .. }
        | Command::Inside => {
            unreachable!("`main` handles this command")
        }
    }
}
