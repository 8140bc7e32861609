//! The command line. Each subcommand has a file, which parses, calls the module that does the work, and
//! returns an [`ExitCode`]. Those that need the backend are `init` and the ones in `linux`. Without it, `portable` takes
//! the place of both.

mod args;
mod check;
mod exit;
mod export;
mod help;
#[cfg(backend)]
mod init;
#[cfg(backend)]
mod linux;
mod list;
mod logs;
mod manual;
mod merge;
mod mutants;
mod open;
mod pager;
#[cfg(not(backend))]
mod portable;
mod replay;
mod run;
mod say;
mod serve;
mod shrink;

pub use exit::ExitCode;
use exit::Failure;
#[cfg(backend)]
use linux::command as platform_command;
#[cfg(not(backend))]
use portable::command as platform_command;
use say::complain;

use crate::targets::builtin;
use args::{Cli, Command};
use chaos::targets::Targets;
use clap::FromArgMatches;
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
    let cli = match help::command().try_get_matches().and_then(|it| Cli::from_arg_matches(&it)) {
        Ok(cli) => cli,
        Err(error) => return usage(&error),
    };
    #[cfg(backend)]
    if let Some(code) = linux::in_cluster(&cli.command, &targets, more.is_empty()) {
        return code;
    }
    crate::debug_log::start();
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
        Command::Run(args) => run::run(&args, targets),
        Command::Merge(args) => merge::merge(&args),
        Command::Check(args) => check::check(&args),
        Command::Open(args) => open::open(&args),
        Command::Serve(args) => serve::serve(&args),
        Command::Logs(args) => logs::logs(&args),
        Command::Export(args) => export::export(&args),
        Command::List => list::list(targets),
        Command::Schema(args) => manual::schema(&args),
        Command::Completions(args) => manual::completions(&args),
        Command::Help { topic } => manual::help(&topic),
        Command::Man => manual::man(),
        Command::Shard(args) => run::shard(&args, targets),
        Command::Pod(args) => run::pod(&args),
        Command::Agent => run::agent(),
        other => platform_command(other, targets),
    }
}
